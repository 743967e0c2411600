//! A drill that hurts disks is killed: none stays frozen or mounted.

use stampede_chaos::host::undo::scan;

use super::drill::Drill;
use super::moments::Moments;
use crate::support::requires::has_disks;
use crate::support::{node_program, shared, until, watchdog_of};

/// Every disk there is, hurt all the time.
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
    fn of_disks() -> Self {
        node_program();
        Self::start(STALLS, None)
    }
}

#[test]
fn of_a_drill_that_was_killed_nothing_stays() {
    let _machine = shared();
    if !has_disks() {
        return;
    }
    let mut drill = Drill::of_disks();
    drill.until("a disk stood still", Drill::is_frozen);
    Moments::from_printed_seed().wait(0..500);
    drill.tool.kill().unwrap();
    drill.tool.wait().unwrap();
    // It has looked for a while whether anything more shows itself.
    until("the watchdog is done", || watchdog_of(&drill.run).is_none());
    assert_eq!(scan(&drill.run).unwrap(), Vec::<String>::new());
}

/// The disks are made one after the other, then the nodes are started: each is in the journal before it is there.
#[test]
fn of_a_drill_that_was_killed_while_it_was_prepared_nothing_stays() {
    let _machine = shared();
    if !has_disks() {
        return;
    }
    let mut moments = Moments::from_printed_seed();
    for begun in 1..=6 {
        let mut drill = Drill::of_disks();
        drill.until("so much had begun", |drill| drill.has_begun(begun));
        moments.wait(0..10);
        drill.tool.kill().unwrap();
        drill.tool.wait().unwrap();
        until("the watchdog is done", || watchdog_of(&drill.run).is_none());
        assert_eq!(scan(&drill.run).unwrap(), Vec::<String>::new(), "{begun}");
    }
}

#[test]
fn of_a_drill_that_was_killed_with_its_watchdog_heal_leaves_nothing() {
    let _machine = shared();
    if !has_disks() {
        return;
    }
    let mut moments = Moments::from_printed_seed();
    // While disks are made; and two moments in which others are hurt or not.
    for after_ms in [0..500, 500..3_500, 3_500..6_000] {
        let mut drill = Drill::of_disks();
        drill.until("it had begun", |drill| drill.has_begun(1));
        moments.wait(after_ms);
        drill.kill_both();
        drill.heal();
    }
}

#[test]
fn a_disk_that_stood_still_when_tool_and_watchdog_were_killed_is_thawed_by_heal() {
    let _machine = shared();
    if !has_disks() {
        return;
    }
    let stall = "[[faults.at]]\nkind = \"stall-disk-follower\"\nat = \"100ms\"\nlasts = \"8s\"\n";
    let mut drill = Drill::start(stall, None);
    drill.until("a disk stood still", Drill::is_frozen);
    Moments::from_printed_seed().wait(100..500);
    drill.kill_both();
    assert!(drill.is_frozen(), "nobody is left to thaw it");
    drill.heal();
}
