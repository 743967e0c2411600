//! A short drill with each operator mistake, and with a member that is given up.

use stampede_chaos_history::FaultStage;

use crate::scenarios_hold::{base, run_scenario};
use crate::support::requires::has_disks;
use crate::support::run_folder::fault_events;

const KINDS: [&str; 7] = [
    "denied-folder-all",
    "missing-folder-majority",
    "late-mount-all",
    "lost-snapshots-all",
    "no-space-majority",
    "read-only-leader",
    "give-up-member",
];

#[test]
fn cluster_sells_again_after_each_mistake_and_without_a_lost_member() {
    if !has_disks() {
        return;
    }
    let mut scenario = base().phases("1s", "20s", "3s");
    for (position, kind) in KINDS.into_iter().enumerate() {
        let at = format!("{}ms", 100 + position * 2_500);
        scenario = scenario.required_fault(kind, &at, "100ms");
    }
    let (_folder, run) = run_scenario(&scenario);
    for stage in [FaultStage::Effective, FaultStage::Healed] {
        let events = fault_events(&run).filter(|event| event.stage == stage);
        let mut kinds: Vec<String> = events.map(|event| event.kind.as_str().to_owned()).collect();
        kinds.dedup();
        assert_eq!(kinds, KINDS, "{stage:?}");
    }
}
