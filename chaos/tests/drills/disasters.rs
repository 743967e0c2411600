//! The built-in disasters, shortened and with light traffic.
//!
//! Safety holds only if V24 was conclusive: serials were lost, and others sold afterwards.

use serde_json::{Value, json};
use stampede_chaos_history::RunFolder;
use stampede_chaos_scenario::Scenario;

use crate::scenarios_hold::{base, run_scenario};
use crate::support::coverage::assert_covers;
use crate::support::verdict;

/// Runs the disaster of a built-in scenario with these `changes`, and returns `restore.json`.
fn rehearse(name: &str, changes: &str) -> Value {
    let tables = ["cluster", "disaster", "calls", "documents", "portals"];
    // Buyers think for longer than the lag, so the new cluster gets payments for kept orders.
    let traffic = "traffic = { orders = '20/s', think_time_max = '5s', payment_window = '6s' }";
    // So that even this light traffic loses voids, settlements, stampings and reversals.
    let shares = "
        [traffic.shares]
        void = '25%'
        stamp = '40%'
        fee = '30%'
        second_id = '20%'
        reversal = '15%'
        seller_fault = '5%'
    ";
    let scenario = base()
        .with_tables_of(name, &tables)
        .with(traffic)
        .with(shares)
        .with("disaster.at = '1s'")
        .with(changes);
    // On a busy machine the backup takes long, and the traffic must last until the target is cut
    // off.
    let (_folder, run) = run_scenario(&scenario.phases("3s", "18s", "2s"));
    assert_covers(name, &run);
    if Scenario::load(name).unwrap().0.documents.is_some() {
        let verdict: Value = verdict::read(&run);
        let counts = &verdict["documents"]["counts"];
        assert!(counts["put_back"].as_u64() > Some(0), "{counts}");
    }
    serde_json::from_slice(&std::fs::read(RunFolder::open(&run).unwrap().restore()).unwrap())
        .unwrap()
}

fn commands(restore: &Value) -> Vec<&str> {
    restore["steps"]
        .as_array()
        .unwrap()
        .iter()
        .map(|step| step["command"].as_str().unwrap())
        .collect()
}

#[test]
fn restore_from_backup_continues_above_the_lease() {
    let changes = "
        cluster.config.backup.lease_stamps_min = 150
        calls.account_buyers = '1/s'
        documents.buyers = '2/s'
    ";
    let restore = rehearse("restore-from-backup", changes);
    assert_eq!(restore["bases"]["EM1"], "lease", "{restore}");
    assert_eq!(
        commands(&restore),
        ["recover status", "reconcile", "recover finish", "recover status"]
    );
}

#[test]
fn recovery_from_a_lost_majority_holds_traffic_and_loses_only_what_it_announces() {
    // A settlement must fall within the lag, and this light traffic has few refunds at first.
    let restore = rehearse("lose-majority", "disaster.lag = '3s'");
    assert_eq!(restore["bases"], json!({ "EM1": "floor", "EM2": "sealed" }), "{restore}");
    let during_hold = ["recover status", "recover finish --keep-open", "recover resume"];
    assert!(commands(&restore).starts_with(&during_hold), "{restore}");
}

#[test]
fn old_cluster_prevents_a_restore_or_halts_after_it() {
    let restore = rehearse("restore-beside-old", "");
    assert!(
        restore["refused_beside_old"] == true && restore["spare"]["halted"] == true,
        "{restore}"
    );
}

#[test]
fn second_restore_continues_above_the_first() {
    let restore = rehearse("restore-twice", "");
    assert!(
        restore["bases"]["EM1"] == "lease" && restore["spare"]["sales"][0].is_object(),
        "{restore}"
    );
}

#[test]
fn cluster_on_reverted_disks_halts_and_is_restored_with_retired_series() {
    let restore = rehearse("revert-all-disks", "");
    assert!(restore["bases"]["EM1"] == "sealed" && restore["spare"]["halted"] == true, "{restore}");
}
