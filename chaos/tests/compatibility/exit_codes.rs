//! Exit codes: their numbers, and which one a command ends with.

use stampede_chaos_checks::verdict::Exit;

use crate::support::contract::{self, Facts};
use crate::tool;

#[test]
fn released_exit_codes_keep_their_numbers() {
    let mut today: Facts = (0..=u8::MAX)
        .filter_map(|number| Some(format!("{:?} = {number}", Exit::of(number)?)))
        .collect();
    let drills = tool::released_drills();
    let folder = drills[0].path();
    let mut observe = |case: &str, line: &str| {
        today.insert(format!("{case}: exit {}", tool::run(folder, line).status.code().unwrap()));
    };
    observe("unknown command", "no-such-command");
    observe("unknown scenario", "plan no-such-scenario");
    observe("unknown run", "show no-such-run");
    observe("missing node program", "run smoke --node-binary no-such-program");
    observe("recheck of a run that held", "recheck run");
    tool::edit_facts(folder, tool::require_more_kills);
    observe("recheck of an inconclusive run", "recheck run");
    tool::edit_facts(folder, tool::change_serial_key);
    observe("recheck of a violated run", "recheck run");
    contract::check("exit-codes.txt", &today);
}
