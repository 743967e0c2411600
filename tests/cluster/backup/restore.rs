//! `backup restore`: a new cluster from a backup and its archive, which never sells a serial twice.

use std::fs;

use serde_json::{Value, json};

use super::restored::{NewCluster, code_of, restore, serial_status, sold, started};
use super::{
    Folder, assert_refused, backed_up, flip_a_bit, id_of, json_lines, kill_all, stdout_of, text,
    truncate,
};
use crate::harness::{Cluster, until};
use crate::support::output::{assert_ok, stderr_of};
use crate::support::steps::{Steps as _, one_node, one_node_with};

#[test]
fn restored_cluster_seals_its_series_and_explains_the_lost_serials() {
    let mut old = Cluster::running();
    let kept = sold(&old, "CPN");
    let unpaid = old.ok("order place --series CPN --quantity 1");
    let folder = backed_up(&old);
    let lost = sold(&old, "CPN");
    old.ok("series open NEW --capacity 10");
    let lost_with_its_series = sold(&old, "NEW");
    let cursors = event_cursors(&old, "0", 7);
    let old_id = old.json(None, &["backup", "verify", folder.arg()])["cluster_id"].clone();
    kill_all(&mut old);

    let mut new = NewCluster::of(3).restoring_node(2);
    let restored = new.json(&restore(&folder, &[]));
    assert_eq!(
        restored["gaps"],
        json!([{"series": "CPN", "first_number": 2, "end_number": 1_000_000, "sealed": true, "basis": "sealed"}])
    );
    assert_eq!(
        (&restored["old_cluster_id"], &restored["orders_awaiting_payment"]),
        (&old_id, &json!(1))
    );
    assert_ne!(restored["cluster_id"], old_id);
    new.start();
    assert_refused(
        &new.cluster.stampede_at(1, &["init"]),
        1,
        &["member 2", "holds a restored ledger"],
    );
    let mut new = new.init();

    assert_eq!(serial_status(&new, &kept), "issued");
    assert_eq!(
        [&lost, &lost_with_its_series].map(|order| serial_status(&new, order)),
        ["gap", "gap"]
    );
    assert_refused(&new.stampede(&["stamp", "get", code_of(&lost)]), 7, &["genuine", "restored"]);
    assert_refused(&new.run("order place --series CPN --quantity 1"), 1, &["STOCK_EXHAUSTED"]);
    let paid = new.pay(text(&unpaid, "order_id"));
    assert_eq!(paid["outcome"], "refund_due_no_stock");
    assert_refused(&new.run("series open NEW --capacity 10"), 1, &["FLOOR_REQUIRED"]);
    new.ok("series open NEW --capacity 10 --floor 2");
    assert_ne!(code_of(&sold(&new, "NEW")), code_of(&lost_with_its_series));
    assert_eq!(serial_status(&new, &lost_with_its_series), "gap");

    // The fourth event is the last that the backup has.
    assert_eq!(
        events(&new, &cursors[3], 2).iter().map(|it| &it["event"]).collect::<Vec<_>>(),
        ["history_restored", "serials_skipped"]
    );
    for cursor in &cursors[4..] {
        let output = new.stampede(&["events", "--from", cursor, "--limit", "1"]);
        let said = stderr_of(&output);
        assert!(
            !output.status.success()
                && said.contains("POSITION_")
                && said.contains("the cluster was restored"),
            "{said}"
        );
    }
    let file = new.path("audit.jsonl");
    let file = file.to_str().unwrap();
    new.json(None, &["audit", "export", file]);
    new.json(None, &["audit", "verify", file, "--known-head", text(&restored, "kept_audit_head")]);
    assert!(
        fs::read_to_string(file)
            .unwrap()
            .contains(r#""end_number":1000000,"first_number":2,"floor":1000000"#)
    );
    new.ok("check invariants");

    // An old node at the address of a new one.
    new.kill(3);
    new.wipe_disk(3);
    fs::rename(old.data_dir(3), new.data_dir(3)).unwrap();
    new.start(3);
    assert_eq!(new.wait(3).code(), Some(22));
    assert!(new.log(3).contains(old_id.as_str().unwrap()), "the log names both clusters");
    sold(&new, "NEW");
}

fn events(cluster: &Cluster, from: &str, count: usize) -> Vec<Value> {
    let output = cluster.stampede(&["events", "--from", from, "--limit", &count.to_string()]);
    assert_ok(&output);
    json_lines(&stdout_of(&output))
}

fn event_cursors(cluster: &Cluster, from: &str, count: usize) -> Vec<String> {
    events(cluster, from, count)
        .iter()
        .map(|event| event["next"].as_str().unwrap().to_owned())
        .collect()
}

/// Sells three orders of two stamps. The backup has none of them, and each ends a segment.
fn archived_sales() -> (Cluster, Folder, Vec<Value>) {
    let folder = Folder::new();
    let mut old = one_node_with(&[
        &folder.setting(),
        "backup.archive_interval=1s",
        "backup.serial_leases=false",
    ]);
    until("the first backup exists", || !folder.names("backups").is_empty());
    for _ in 0..3 {
        old.buy(2);
        let applied = old.statuses()[0]["applied"].clone();
        until("the sale is archived", || {
            folder.json(&old, "list", &[])[0]["archived_through"] == applied
        });
    }
    let payments = events(&old, "0", 7)
        .into_iter()
        .filter(|event| event["event"] == "payment_recorded")
        .collect();
    old.kill(1);
    (old, folder, payments)
}

#[test]
fn archive_is_restored_to_its_end_or_to_a_time_and_can_prove_a_floor_wrong() {
    let (_old, folder, payments) = archived_sales();
    let whole = NewCluster::of(1);
    let restored = whole.json(&restore(&folder.copy(), &["--floor", "cpn=100"]));
    assert_eq!(restored["kept_through"], payments[2]["log_index"]);
    assert_eq!(
        restored["gaps"],
        json!([{"series": "CPN", "first_number": 6, "end_number": 100, "sealed": false, "basis": "floor"}])
    );
    let whole = started(whole);
    assert_eq!(whole.json(None, &["stamp", "get", code_of(&sold(&whole, "CPN"))])["number"], 100);

    let first_paid =
        chrono::DateTime::from_timestamp_millis(payments[0]["ledger_time_ms"].as_i64().unwrap())
            .unwrap();
    let in_jakarta = format!(
        "{:?}",
        first_paid.with_timezone(&chrono::FixedOffset::east_opt(7 * 3600).unwrap())
    );
    let earlier = NewCluster::of(1);
    let refusals: [(&[&str], _, &[&str]); 6] = [
        (&["--no-archive", "--floor", "CPN=2"], 5, &["too low", "below 6"]),
        (&["--until", &in_jakarta, "--floor", "CPN=5"], 5, &["too low", "below 6"]),
        (&["--floor", "CPN=1000001"], 5, &["beyond its end"]),
        (&["--floor", "ZZZ=1"], 5, &["ZZZ", "series open --floor"]),
        (&["--until", "2024-09-02T07:00:00Z"], 7, &["starts after that time"]),
        (&["--through", "999"], 7, &["before 999"]),
    ];
    for (flags, code, words) in refusals {
        earlier.refuses(&restore(&folder, flags), code, words);
        assert!(!earlier.data_dir().exists(), "{flags:?}");
    }
    let restored =
        earlier.json(&restore(&folder.copy(), &["--until", &in_jakarta, "--floor", "CPN=6"]));
    assert_eq!(
        (&restored["kept_through"], &restored["discarded_payments"]),
        (&payments[0]["log_index"], &json!(2))
    );
    assert_eq!(
        restored["gaps"],
        json!([{"series": "CPN", "first_number": 2, "end_number": 6, "sealed": false, "basis": "floor"}])
    );

    let alone = NewCluster::of(1).json(&restore(&folder.copy(), &["--no-archive"]));
    let counted =
        alone["kept_through"].as_u64().unwrap() + alone["discarded_entries"].as_u64().unwrap();
    assert_eq!(json!(counted), payments[2]["log_index"], "the archived records count as lost");

    flip_a_bit(&folder.path(&format!("audit/{}", folder.names("audit").last().unwrap())));
    let damaged = NewCluster::of(1);
    let output = damaged.run(&restore(&folder, &[]));
    assert_refused(&output, 12, &["audit segment", "truncated or altered", "--through"]);
    let said = stderr_of(&output);
    let intact = said.split_whitespace().last().unwrap();
    assert_eq!(
        damaged.json(&restore(&folder, &["--through", intact]))["kept_through"].to_string(),
        intact
    );
}

#[test]
fn damaged_or_foreign_backup_is_refused_by_name_and_leaves_nothing() {
    let mut old = one_node();
    let folder = Folder::new();
    let new = NewCluster::of(1);
    old.buy(2);
    let backup = folder.json(&old, "create", &[]);
    old.kill(1);
    let refused = |flags: &[&str], words: &[&str]| {
        let before = folder.contents();
        new.refuses(&restore(&folder, flags), 12, words);
        assert!(!new.data_dir().exists() && folder.contents() == before, "{words:?}");
    };
    refused(&["--cluster-id", "0191b0a0-0000-7000-8000-000000000000"], &["foreign"]);
    new.cluster.write_key("08");
    refused(&[], &["does not hold the serial key"]);
    new.cluster.write_key("07");
    let (name, table) = folder.newest_table(id_of(&backup));
    flip_a_bit(&table);
    refused(&[], &[&name, "altered"]);
    truncate(&table);
    refused(&[], &[&name, "truncated"]);
    truncate(&folder.manifest_path(id_of(&backup)));
    refused(&[], &["manifest", "truncated or altered"]);
}

#[test]
fn killed_restore_cannot_be_started_and_can_be_repeated() {
    let mut old = one_node();
    let mut new = NewCluster::of(1);
    let order = sold(&old, "CPN");
    let folder = backed_up(&old);
    old.kill(1);
    let args = restore(&folder, &[]);
    let points = [
        "data_dir.create.after_log",
        "ledger.apply.before_answer",
        "snapshot.build.before_rename",
        "log.purge.before_done",
        "data_dir.set_cluster.after_rename",
    ];
    for point in points {
        let killed = new.command(&args).env("STAMPEDE_CRASH_POINT", point).output().unwrap();
        assert_eq!(killed.status.code(), None, "{point}");
        new.cluster.start(1);
        assert_eq!(new.cluster.wait(1).code(), Some(22), "{point}");
    }
    assert!(
        new.cluster.log(1).contains("unfinished restore")
            && !new.cluster.log(1).contains("replace the node")
    );
    new.json(&args);
    new.refuses(&args, 5, &["is not empty", "nothing was changed"]);
    new.start();
    // It waits for `init` across a restart too.
    new.cluster.kill(1);
    new.start();
    assert_eq!(new.cluster.statuses()[0]["role"], "uninitialized");
    let mut new = new.init();
    assert_refused(&new.run("init"), 5, &["ALREADY_INITIALIZED"]);
    new.kill(1);
    new.start(1);
    new.until_leader();
    assert_eq!(serial_status(&new, &order), "issued");
}
