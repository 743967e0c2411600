//! A short drill with each operator mistake, and with a member that is given up.

use stampede_chaos_history::{FaultStage, Record};

use crate::scenarios_hold::{base, run_scenario};
use crate::support::requires::has_disks;
use crate::support::run_folder::history;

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
        let mut kinds = Vec::new();
        for record in history(&run) {
            if let Record::Fault(event) = record
                && event.stage == stage
            {
                kinds.push(event.kind.as_str().to_owned());
            }
        }
        kinds.dedup();
        assert_eq!(kinds, KINDS, "{stage:?}");
    }
}
