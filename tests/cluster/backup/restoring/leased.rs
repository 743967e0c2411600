//! Restores above the ceilings of serial leases, and the marks that they leave.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::{Value, json};

use super::super::restored::{NewCluster, restore, serial_status, sold, started};
use super::super::{assert_refused, backed_up, dir_of, fields, text};
use super::{
    LEASES, archiving, end_of, gap, number_of, run_cut_off, sell_number, successor, until_archived,
};
use crate::harness::until;
use crate::support::steps::Steps as _;

#[test]
fn restore_continues_above_the_ceilings_and_open_orders_can_be_paid() {
    let (mut old, folder) = archiving(&LEASES);
    sold(&old, "CPN");
    let unpaid = old.ok("order place --series CPN");
    until_archived(&old, &folder);
    old.kill(1);
    old.start_with(1, &["backup.archive_interval=0s"]);
    old.until_leader();
    old.ok("series open NEW --capacity 1000");
    let lost = [sold(&old, "CPN"), sold(&old, "NEW")];
    old.kill(1);
    // A target of release 0.3.0 has none.
    let _ = fs::remove_file(folder.path("heartbeat.json"));

    let (new, _own) = successor(&LEASES);
    new.refuses(&restore(&folder, &["--floor", "CPN=50"]), 5, &["too low", "leased"]);
    assert!(!new.data_dir().exists());
    let restored = new.json(&restore(&folder, &[]));
    for series in ["CPN", "NEW"] {
        assert_eq!(
            [&gap(&restored, series)["basis"], &gap(&restored, series)["sealed"]],
            [&json!("lease"), &json!(false)]
        );
    }
    assert_eq!([&restored["knows_all_series"], &restored["needs_new_key"]], [true, false]);
    let new = started(new);
    assert_eq!(lost.each_ref().map(|order| serial_status(&new, order)), ["gap", "gap"]);
    new.json(None, &["order", "pay", text(&unpaid, "order_id"), "--gateway", "manual"]);
    assert_eq!(
        number_of(&new, &new.json(None, &["order", "get", text(&unpaid, "order_id")])),
        end_of(&restored, "CPN")
    );
    assert_eq!(sell_number(&new, "NEW"), end_of(&restored, "NEW"));
    new.ok("series open NXT --capacity 10");
    new.ok("check invariants");
}

#[test]
fn restore_to_an_earlier_point_stops_the_series_again() {
    let (mut old, folder) = archiving(&LEASES);
    let unpaid = old.ok("order place --series CPN");
    until_archived(&old, &folder);
    let now = UNIX_EPOCH + Duration::from_millis(stampede_base::clock::unix_ms());
    let point = humantime::format_rfc3339_millis(now).to_string();
    old.ok("series close CPN --yes");
    old.ok("series open NEW --capacity 1000");
    old.ok("series pause NEW");
    until_archived(&old, &folder);
    old.kill(1);

    let (new, _own) = successor(&LEASES);
    new.json(&restore(&folder, &["--until", &point]));
    let new = started(new);

    for (series, reason) in [("CPN", "SERIES_CLOSED"), ("NEW", "SERIES_PAUSED")] {
        assert_refused(&new.run(&format!("order place --series {series}")), 1, &[reason]);
    }
    let paid = new.json(None, &["order", "pay", text(&unpaid, "order_id"), "--gateway", "manual"]);
    assert_eq!(paid["outcome"], "applied");
    new.ok("series resume NEW");
    sell_number(&new, "NEW");
    new.ok("check invariants");
}

#[test]
fn second_restore_continues_above_the_first_and_knows_its_series() {
    let (mut old, folder) = archiving(&LEASES);
    sold(&old, "CPN");
    until_archived(&old, &folder);
    old.kill(1);
    let (first, _first_target) = successor(&LEASES);
    let first_id = first.json(&restore(&folder, &[]))["cluster_id"].clone();
    let mut first = started(first);
    first.ok("series open CPB --capacity 1000");
    let sold_first = ["CPN", "CPB"].map(|series| sell_number(&first, series));

    let (second, _second_target) = successor(&LEASES);
    second.refuses(&restore(&folder, &[]), 5, &[first_id.as_str().unwrap(), "still running"]);
    first.kill(1);
    let restored = second.json(&restore(&folder, &["--discard-later-sales"]));
    assert_eq!(
        fields(&restored, &["earlier_restores", "needs_new_key"]),
        json!([[first_id], false])
    );
    let second = started(second);
    for (series, earlier) in ["CPN", "CPB"].into_iter().zip(sold_first) {
        assert!(sell_number(&second, series) > earlier + 1, "{series}");
    }
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn trial_restore_is_refused_beside_an_idle_cluster_that_it_cannot_reach() {
    // Without an archive only the heartbeat shows the cluster, and it has its longest interval.
    let (mut old, folder) = archiving(&[]);
    old.kill(1);
    let heartbeat = folder.path("heartbeat.json");
    let _ = fs::remove_file(&heartbeat);
    old.start_with(1, &["backup.archive_interval=0s"]);
    until("there is a heartbeat", || heartbeat.exists());

    let new = NewCluster::of(1);
    let output = run_cut_off(&new, &restore(&folder, &[]));
    assert_refused(&output, 5, &["has just written", "--rehearsal"]);
    assert!(!new.data_dir().exists());
    assert!(folder.names("leases").is_empty());
    sold(&old, "CPN");

    old.kill(1);
    let last: Value = serde_json::from_slice(&fs::read(&heartbeat).unwrap()).unwrap();
    fs::File::open(&heartbeat).unwrap().set_modified(UNIX_EPOCH).unwrap();
    assert_eq!(new.json(&restore(&folder, &[]))["last_heard_at_ms"], last["written_at_ms"]);
}

#[test]
fn archived_write_counts_as_heard_even_if_it_is_not_kept() {
    let (mut old, folder) = archiving(&[]);
    let heartbeat = folder.path("heartbeat.json");
    until("there is a heartbeat", || heartbeat.exists());
    let before_the_sale = fs::read(&heartbeat).unwrap();
    sold(&old, "CPN");
    until_archived(&old, &folder);
    old.kill(1);
    fs::write(&heartbeat, before_the_sale).unwrap();

    let whole = NewCluster::of(1).json(&restore(&folder, &["--rehearsal"]));
    let part = NewCluster::of(1).json(&restore(&folder, &["--rehearsal", "--no-archive"]));
    assert_eq!(whole["last_heard_at_ms"], whole["kept_through_at_ms"]);
    assert_eq!(part["last_heard_at_ms"], whole["kept_through_at_ms"]);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn old_cluster_that_could_not_be_reached_never_sells_above_the_gap() {
    let (old, folder) = archiving(&LEASES);
    sold(&old, "CPN");
    until_archived(&old, &folder);
    let (new, _own) = successor(&LEASES);
    old.signal(1, "-STOP");
    let output = run_cut_off(&new, &restore(&folder, &["-o", "json"]));
    old.signal(1, "-CONT");
    assert_refused(&output, 0, &[]);
    let restored: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(gap(&restored, "CPN")["basis"], "lease");
    until("the old cluster has stopped selling", || {
        !old.run("order place --series CPN --timeout 1s").status.success()
    });
    assert_eq!(sell_number(&started(new), "CPN"), end_of(&restored, "CPN"));
}

#[test]
fn restore_that_is_killed_after_its_mark_is_repeated_without_a_flag() {
    for settings in [&LEASES[..], &[]] {
        let (mut old, folder) = archiving(settings);
        sold(&old, "CPN");
        until_archived(&old, &folder);
        old.kill(1);
        let (new, _own) = successor(settings);
        let args = restore(&folder, if settings.is_empty() { &["--floor", "CPN=50"] } else { &[] });
        let records = folder.names("leases").len();
        let killed = new
            .command(&args)
            .env("STAMPEDE_CRASH_POINT", "data_dir.set_cluster.after_rename")
            .output()
            .unwrap();
        assert!(killed.status.code().is_none() && folder.names("leases").len() > records);
        new.refuses(&restore(&folder, &["--floor", "CPN=1"]), 5, &["too low"]);

        let restored = new.json(&args);
        assert_eq!(
            gap(&restored, "CPN")["basis"],
            if settings.is_empty() { "floor" } else { "lease" }
        );
        assert_eq!(fields(&restored, &["earlier_restores", "needs_new_key"]), json!([[], false]));
        assert_eq!(sell_number(&started(new), "CPN"), end_of(&restored, "CPN"));
    }
}

#[test]
fn copy_of_a_target_proves_nothing_once_the_original_is_gone() {
    let (mut old, folder) = archiving(&LEASES);
    sold(&old, "CPN");
    until_archived(&old, &folder);
    old.kill(1);
    let copy = folder.copy();
    fs::remove_dir_all(folder.arg()).unwrap();
    let output = NewCluster::of(1).run(&restore(&copy, &["-o", "json"]));
    assert_refused(&output, 0, &["is retired, because", "is a copy"]);
    assert_eq!(gap(&serde_json::from_slice(&output.stdout).unwrap(), "CPN")["basis"], "sealed");
}

#[test]
fn recover_finds_the_leases_through_the_ledger() {
    let (mut old, folder) = archiving(&LEASES);
    sold(&old, "CPN");
    old.kill(1);
    let dir = dir_of(&old, 1);
    let before = folder.names("leases");
    let planned = old.json(None, &["recover", "plan", "--from", &dir]);
    assert_eq!((&gap(&planned, "CPN")["basis"], folder.names("leases")), (&json!("lease"), before));
    let (new, _own) = successor(&LEASES);
    let recovered = new.json(&["recover", "apply", "--from", &dir, "--confirm", "test"]);
    assert_eq!(recovered["gaps"], planned["gaps"]);
    assert_eq!(sell_number(&started(new), "CPN"), end_of(&planned, "CPN"));
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn rehearsal_runs_beside_the_cluster_marks_nothing_and_never_sells() {
    let (old, folder) = archiving(&LEASES);
    let order = sold(&old, "CPN");
    until_archived(&old, &folder);
    let copy = NewCluster::of(1);
    let rehearsed = copy.json(&restore(&folder, &["--rehearsal"]));
    assert_eq!(fields(&rehearsed, &["rehearsal", "marked_targets"]), json!([true, []]));
    let mut copy = started(copy);
    assert_eq!(serial_status(&copy, &order), "issued");
    assert_refused(&copy.run("order place --series CPN"), 5, &["REHEARSAL"]);
    sold(&old, "CPN");

    let of_copy = backed_up(&copy);
    copy.kill(1);
    let before = rehearsed["kept_through"].to_string();
    for flags in [&[][..], &["--through", &before]] {
        let again =
            run_cut_off(&NewCluster::of(1), &restore(&of_copy, &[flags, &["-o", "json"]].concat()));
        assert_refused(&again, 0, &["can never sell"]);
    }
    sold(&old, "CPN");
}
