//! Clean-up after a killed drill whose nodes are in control groups: no group remains.

use std::path::Path;

use stampede_chaos_host::undo::scan;

use super::drill::{Drill, OBEDIENT_NODE, STUBBORN_NODE};
use super::kill_delays::KillDelays;
use crate::support::requires::has_groups;

/// Nodes in control groups of their own.
const GROUPED: &str = r#"
[[faults.random]]
kind = "limit-cpu-leader"
count = 8
lasts_min = "1s"
lasts_max = "1s"
limit = { cpu = "10%" }
"#;

impl Drill {
    fn with_groups(program: &str) -> Self {
        Self::start(GROUPED, Some(program))
    }
}

/// Counts the run's control groups in all of the machine's hierarchies.
fn groups(run: &Path) -> usize {
    scan(run).unwrap().iter().filter(|left| left.contains("the control group")).count()
}

#[test]
fn watchdog_removes_control_groups() {
    if !has_groups() {
        return;
    }
    let mut drill = Drill::with_groups(STUBBORN_NODE);
    drill.until("three nodes were in their groups", Drill::is_up);
    assert!(groups(&drill.run) >= 3, "{:?}", scan(&drill.run));
    drill.tool.kill_and_await_watchdog(&drill.run);
    assert_eq!(scan(&drill.run).unwrap(), Vec::<String>::new());
}

#[test]
fn heal_removes_control_groups() {
    if !has_groups() {
        return;
    }
    let mut delays = KillDelays::from_printed_seed();
    // Kill once when everything is up, and then while groups are created and nodes start.
    for after_ms in [None, Some(0..2), Some(2..5), Some(5..10), Some(10..20)] {
        let mut drill =
            Drill::with_groups(if after_ms.is_none() { STUBBORN_NODE } else { OBEDIENT_NODE });
        match after_ms.clone() {
            None => drill.until("three nodes were in their groups", Drill::is_up),
            Some(after_ms) => {
                drill.until("it had begun", |drill| drill.has_begun(1));
                delays.wait(after_ms);
            }
        }
        drill.kill_both();
        assert!(after_ms.is_some() || groups(&drill.run) >= 3);
        drill.heal();
    }
}
