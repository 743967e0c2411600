//! The leader's lease: its renewal, an outage of the target, and changes of the target.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde_json::Value;
use stampede_test_support::files::copy;

use super::{FREE, LEASES, Volume, formed, pay, place, placed, start_all, until_status_says};
use crate::backup::{assert_refused, flip_a_bit, kill_all};
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::Steps as _;

fn ceiling(volume: &Volume, series: usize) -> u64 {
    volume.newest()["series"][series]["ceiling"].as_u64().unwrap()
}

#[test]
fn ceiling_stays_ahead_of_sales_across_a_change_of_leader() {
    let volume = Volume::new();
    let mut cluster = formed(3, &volume, &LEASES);
    assert_refused(&place(&cluster, "CPN", 1), 0, &[]);
    let mut promised = 1;
    for (round, quantity) in [9, 9, 5_000, 9, 9, 3_000].into_iter().enumerate() {
        if round == 3 {
            cluster.kill(cluster.until_leader());
        }
        let order = placed(&cluster, "CPN", quantity);
        promised += quantity;
        assert!(ceiling(&volume, 0) >= promised, "{}", volume.newest());
        pay(&cluster, &order);
    }
    volume.until_bounded();
}

#[test]
fn small_series_keeps_half_of_its_stock_above_the_ceiling_and_sells_out() {
    let volume = Volume::new();
    let cluster = formed(1, &volume, &[]);
    cluster.ok("series open SM1 --capacity 100");
    assert_eq!((ceiling(&volume, 0), ceiling(&volume, 1)), (500_000, 50));
    for quantity in [80, 16, 1, 1, 1, 1] {
        pay(&cluster, &placed(&cluster, "SM1", quantity));
    }
    assert_refused(&place(&cluster, "SM1", 1), 1, &["STOCK_EXHAUSTED"]);
    assert_eq!((ceiling(&volume, 0), ceiling(&volume, 1)), (500_000, 100));
}

#[test]
fn default_lease_lets_a_rush_begin_while_the_target_is_away() {
    const HOUR_OF_RUSH_STAMPS: u64 = 2_000 * 2 * 3_600;
    let volume = Volume::new();
    let cluster = formed(1, &volume, &[]);
    cluster.ok("series open RSH --capacity 100000000");
    volume.until_bounded();
    volume.unmount();
    until_status_says(&cluster, &["the serial lease is not kept"]);

    for _ in 0..15 {
        pay(&cluster, &placed(&cluster, "RSH", 10_000));
    }
    let left = cluster.metric(1, "stampede_lease_free_serials{series=\"RSH\"}");
    assert_eq!(cluster.metric(1, "stampede_lease_active"), Some(1));
    assert!(left >= Some(2 * HOUR_OF_RUSH_STAMPS), "{left:?}");
}

#[test]
fn orders_stop_at_the_ceiling_while_the_target_is_away_and_then_resume() {
    let volume = Volume::new();
    let mut cluster = formed(1, &volume, &LEASES);
    volume.until_bounded();
    volume.unmount();
    let status = until_status_says(&cluster, &["the serial lease is not kept", "abandon-leases"]);
    assert!(!status.status.success());
    kill_all(&mut cluster);
    start_all(&mut cluster, &[]);

    let open = placed(&cluster, "CPN", 20);
    let refused = place(&cluster, "CPN", 1);
    assert!(!refused.status.success() && stderr_of(&refused).contains("lease"), "{refused:?}");
    pay(&cluster, &open);
    let metrics = [FREE, "stampede_lease_failing", "stampede_history_unchecked"];
    until("the metrics say so", || {
        metrics.map(|name| cluster.metric(1, name)) == [Some(0), Some(1), Some(1)]
    });

    volume.mount();
    pay(&cluster, &placed(&cluster, "CPN", 1));
    until("the problems are over", || {
        metrics[1..].iter().all(|name| cluster.metric(1, name) == Some(0))
    });
    assert!(ceiling(&volume, 0) > 20);
}

#[test]
fn lease_moves_with_the_target_and_ends_with_the_setting() {
    let first = Volume::new();
    let second = Volume::new();
    let mut cluster = formed(1, &first, &LEASES);
    first.until_bounded();
    kill_all(&mut cluster);

    second.unmount();
    start_all(&mut cluster, &[&second.setting()]);
    pay(&cluster, &placed(&cluster, "CPN", 500));
    assert!(
        first.newest()["is_bounded"] == true && ceiling(&first, 0) >= 500,
        "the old target serves meanwhile"
    );
    second.mount();
    second.until_bounded();
    assert_eq!(
        (&first.newest()["is_bounded"], &first.newest()["continued_in"]),
        (&false.into(), &second.newest()["target"])
    );
    assert!(ceiling(&second, 0) >= ceiling(&first, 0));
    kill_all(&mut cluster);

    start_all(&mut cluster, &["backup.target="]);
    until("the lease has ended", || cluster.metric(1, "stampede_lease_active") == Some(0));
    assert_eq!(second.newest()["is_bounded"], false);
    assert_refused(&place(&cluster, "CPN", 10_000), 0, &[]);
}

#[test]
fn copy_of_the_target_gets_no_lease_until_the_original_is_abandoned() {
    let volume = Volume::new();
    let mut cluster = formed(1, &volume, &LEASES);
    volume.until_bounded();
    kill_all(&mut cluster);
    let original = volume.0.path("original");
    let name = volume.newest()["target"].as_str().unwrap().to_owned();
    fs::rename(volume.target(), &original).unwrap();
    copy(&original, volume.target());
    let records = volume.records();

    start_all(&mut cluster, &[]);
    until_status_says(
        &cluster,
        &["is not the folder that has the lease", &format!("abandon-leases '{name}'")],
    );
    assert_eq!(volume.records(), records);
    assert_refused(&cluster.run("backup abandon-leases /elsewhere"), 2, &[&name]);
    assert_refused(&cluster.stampede(&["backup", "abandon-leases", &name]), 0, &["safe again"]);
    until("a new lease begins", || {
        volume.newest()["target"] != name.as_str() && volume.newest()["is_bounded"] == true
    });
    pay(&cluster, &placed(&cluster, "CPN", 500));
}

#[test]
fn lost_records_are_written_again_and_an_unknown_damaged_one_stops_renewals() {
    let volume = Volume::new();
    let mut cluster = formed(1, &volume, &LEASES);
    let losses: [fn(&Volume); 2] = [
        |volume| volume.records().iter().for_each(|record| fs::remove_file(record).unwrap()),
        |volume| flip_a_bit(volume.records().last().unwrap()),
    ];
    for lose in losses {
        volume.until_bounded();
        let number = volume.newest()["number"].as_u64().unwrap();
        until("the ledger has the record", || {
            cluster.log(1).contains(&format!("\"record\":{number}"))
        });
        kill_all(&mut cluster);
        lose(&volume);
        start_all(&mut cluster, &[]);
        // A flipped bit may leave valid JSON, so only the number shows a new record.
        until("a new record is written", || volume.newest()["number"].as_u64() > Some(number));
        volume.until_bounded();
    }
    let unknown = volume.target().join(format!("leases/{:020}.json", 99));
    fs::write(&unknown, "{").unwrap();
    until_status_says(&cluster, &["is unreadable", "may be a restore record"]);
    fs::remove_file(unknown).unwrap();
    pay(&cluster, &placed(&cluster, "CPN", 500));
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn leases_wait_for_the_feature_level() {
    let volume = Volume::new();
    let mut cluster = Cluster::with_settings(1, &[&volume.setting()]);
    cluster.start_in(1, &[("STAMPEDE_LEVEL_CAP", "4".as_ref())]);
    cluster.until_started(1);
    cluster.ok("init --name test");
    until_status_says(&cluster, &["sells nothing", "upgrade finalize"]);
    assert!(volume.records().is_empty());

    kill_all(&mut cluster);
    start_all(&mut cluster, &[]);
    cluster.until_leader();
    cluster.ok("upgrade finalize");
    cluster.ok("series open CPN --capacity 1000000");
    volume.until_bounded();
    assert_eq!(ceiling(&volume, 0), 500_000);
}

/// Returns the leader and its successor, for each term that ended because of the target.
fn hand_overs(cluster: &Cluster) -> BTreeMap<u64, (u64, u64)> {
    let mut by_term = BTreeMap::new();
    for node in cluster.nodes() {
        for line in cluster.log(node).lines() {
            let entry: Value = serde_json::from_str(line).unwrap_or_default();
            if entry["event"] == "unfit_hand_over" && entry["cause"] == "backup_target" {
                let [term, to] = ["term", "to"].map(|key| entry[key].as_u64().unwrap());
                by_term.insert(term, (node, to));
            }
        }
    }
    by_term
}

#[test]
fn fault_that_only_leaders_meet_does_not_rotate_the_leadership() {
    let volume = Volume::new();
    let cluster = formed(3, &volume, &LEASES);
    volume.until_bounded();

    // A folder in the heartbeat's place fails a leader's write, but not a follower's test.
    let heartbeat = volume.target().join("heartbeat.json");
    until("the heartbeat cannot be written", || {
        let _ = fs::remove_file(&heartbeat);
        fs::create_dir(&heartbeat).is_ok()
    });
    until("every node has failed as the leader", || {
        let has_failed = |node| cluster.log(node).contains("backup_heartbeat_failed");
        cluster.nodes().into_iter().all(has_failed)
    });

    std::thread::sleep(std::time::Duration::from_secs(2));
    // A busy machine can cause an election, and so one more hand-over.
    let mut stepped_down = BTreeSet::new();
    for (term, (from, to)) in hand_overs(&cluster) {
        assert!(!stepped_down.contains(&to), "node {to} got the lead back after term {term}");
        stepped_down.insert(from);
    }
    assert!(!stepped_down.is_empty());

    pay(&cluster, &placed(&cluster, "CPN", 100));
}
