//! Exit codes. The commands of `workload` and `json_output` also check the codes that need a
//! cluster.

use std::process::Command;

use stampede_base::exit::Code;
use strum::IntoEnumIterator;

use crate::PROGRAM;
use crate::harness::free_port;
use crate::support::contract::{self, Facts};

#[test]
fn released_exit_codes_keep_their_numbers() {
    let mut today: Facts =
        Code::iter().map(|code| format!("{code:?} = {}", code.number())).collect();
    for (case, arguments) in [
        ("success", "version"),
        ("unknown command", "no-such-command"),
        ("missing argument", "order get"),
        ("no node listens", &format!("status --admin 127.0.0.1:{}", free_port())),
        ("unknown configuration key", "config validate --set no.such_key=1"),
        ("node without configuration", "node"),
    ] {
        let output = Command::new(PROGRAM).args(arguments.split(' ')).output().unwrap();
        today.insert(format!("{case}: exit {}", output.status.code().unwrap()));
    }
    contract::check("exit-codes.txt", &today);
}
