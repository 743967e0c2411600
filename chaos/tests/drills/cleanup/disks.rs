//! Clean-up after a killed drill with disk faults: no disk stays frozen or mounted.

use stampede_chaos_host::undo::scan;

use super::drill::Drill;
use super::kill_delays::KillDelays;
use crate::support::node_program;
use crate::support::requires::has_disks;

/// Back-to-back disk faults.
const STALLS: &str = r#"
[[faults.random]]
kind = "stall-disk-follower"
count = 8
lasts_min = "1s"
lasts_max = "1s"

[[faults.random]]
kind = "power-cut-follower"
count = 8
lasts_min = "500ms"
lasts_max = "500ms"
"#;

impl Drill {
    fn with_disks() -> Self {
        node_program();
        Self::start(STALLS, None)
    }
}

#[test]
fn watchdog_cleans_up_disks() {
    if !has_disks() {
        return;
    }
    let mut drill = Drill::with_disks();
    drill.until("a disk was frozen", Drill::is_frozen);
    KillDelays::from_printed_seed().wait(0..500);
    drill.tool.kill_and_await_watchdog(&drill.run);
    assert_eq!(scan(&drill.run).unwrap(), Vec::<String>::new());
}

/// The tool creates the disks one by one and then starts the nodes. It journals each step first.
#[test]
fn watchdog_cleans_up_after_a_kill_during_setup() {
    if !has_disks() {
        return;
    }
    let mut delays = KillDelays::from_printed_seed();
    for begun in 1..=6 {
        let mut drill = Drill::with_disks();
        drill.until("so much had begun", |drill| drill.has_begun(begun));
        delays.wait(0..10);
        drill.tool.kill_and_await_watchdog(&drill.run);
        assert_eq!(scan(&drill.run).unwrap(), Vec::<String>::new(), "{begun}");
    }
}

#[test]
fn heal_cleans_up_disks() {
    if !has_disks() {
        return;
    }
    let mut delays = KillDelays::from_printed_seed();
    // Kill once while the disks are created, and twice at random times in the run.
    for after_ms in [0..500, 500..3_500, 3_500..6_000] {
        let mut drill = Drill::with_disks();
        drill.until("it had begun", |drill| drill.has_begun(1));
        delays.wait(after_ms);
        drill.kill_both();
        drill.heal();
    }
}

#[test]
fn heal_thaws_a_frozen_disk() {
    if !has_disks() {
        return;
    }
    let stall = "[[faults.at]]\nkind = \"stall-disk-follower\"\nat = \"100ms\"\nlasts = \"8s\"\n";
    let mut drill = Drill::start(stall, None);
    drill.until("a disk was frozen", Drill::is_frozen);
    KillDelays::from_printed_seed().wait(100..500);
    drill.kill_both();
    assert!(drill.is_frozen(), "no process is left to thaw it");
    drill.heal();
}
