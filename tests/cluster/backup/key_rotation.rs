//! Rotation of the serial key: under a running cluster, with keys missing, and across a restore.

use std::fs;
use std::process::Output;

use serde_json::{Value, json};
use stampede_domain::serial_code::{self, SerialKey};
use stampede_domain::{SeriesCode, StampNumber};

use super::restored::{NewCluster, code_of, serial_status, sold};
use super::{Folder, assert_refused, fields, id_of, json_of, save_notice, stdout_of, text};
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

/// A key repeats one byte. This one is the harness's.
const OLD: u8 = 7;
const NEW: u8 = 0xa8;

fn check(key: u8) -> String {
    hex::encode(SerialKey::from_bytes([key; 32]).key_check())
}

fn secret(key: u8) -> String {
    hex::encode([key; 32])
}

fn key_file(cluster: &Cluster, key: u8) -> String {
    let path = cluster.path(&format!("{key}.key"));
    fs::write(&path, secret(key)).unwrap();
    path.to_str().unwrap().to_owned()
}

/// Returns the settings of a node that holds `keys`, in this order.
fn holding(cluster: &Cluster, keys: &[u8]) -> [String; 2] {
    let files: Vec<_> = keys.iter().map(|key| key_file(cluster, *key)).collect();
    [
        format!("serials.key_file={}", files[0]),
        format!("serials.more_key_files={}", files[1..].join(",")),
    ]
}

fn start(cluster: &mut Cluster, node: u64, keys: &[u8]) {
    let [first, more] = holding(cluster, keys);
    cluster.start_with(node, &[&first, &more]);
    cluster.until_started(node);
}

fn restart(cluster: &mut Cluster, node: u64, keys: &[u8]) {
    cluster.kill(node);
    start(cluster, node, keys);
    until("the node has caught up with a leader", || {
        cluster.leader().is_some() && cluster.same_digest()
    });
}

fn rotate(cluster: &Cluster, key: u8) -> Output {
    cluster.stampede(&["serial-key", "rotate", &check(key)])
}

/// Returns an order that has only the code of the series' first stamp, made with `key`.
fn made_with(cluster: &Cluster, key: u8, series: &str) -> Value {
    let said = stderr_of(&cluster.run("serial-key status"));
    let origin = said.lines().find_map(|line| line.strip_prefix("origin: ")).unwrap();
    let origin = uuid::Uuid::parse_str(origin).unwrap().into_bytes();
    let key = SerialKey::from_bytes([key; 32]).for_codes(Some(origin));
    let series = SeriesCode::new(series).unwrap();
    let number = StampNumber::new(0).unwrap();
    json!({"codes": [serial_code::encode(&key, series, number).to_string()]})
}

fn verify_at(cluster: &Cluster, node: u64, order: &Value) -> Output {
    let server = cluster.client_address(node);
    cluster.stampede(&["stamp", "verify", code_of(order), "--server", &server, "-o", "json"])
}

/// Waits for `problem`, because the last attempt of a command may end in a timeout instead.
fn until_fails_with(cluster: &Cluster, args: &[&str], problem: &str) {
    until(problem, || {
        let output = cluster.stampede(&[args, &["--timeout", "1s"]].concat());
        assert!(![Some(0), Some(12)].contains(&output.status.code()), "{output:?}");
        stderr_of(&output).contains(problem)
    });
}

/// Saves the notification of a payment for another system, and returns its path.
fn foreign_notice(cluster: &Cluster) -> String {
    save_notice(cluster, "inv-1", "of-another-system", 10_000)
}

fn notify(cluster: &Cluster, node: u64) -> Value {
    let webhook = cluster.webhook_address(node);
    let replay = ["webhook", "replay", &foreign_notice(cluster), "--webhook", &webhook];
    cluster.json(None, &replay)[0]["outcome"].clone()
}

fn until_notice_is_refused(cluster: &Cluster, node: u64, problem: &str) {
    let webhook = cluster.webhook_address(node);
    let replay = ["webhook", "replay", &foreign_notice(cluster), "--webhook", &webhook];
    until_fails_with(cluster, &replay, problem);
}

fn until_not_ready(cluster: &Cluster, node: u64, key: u8) {
    let problem = format!("lack the ledger's key {}", check(key));
    until(&problem, || {
        cluster
            .http(node, "/readyz")
            .is_some_and(|(code, page)| code == 503 && page.contains(&problem))
    });
}

/// Returns a cluster of one node that has sold from `CPN`, rotated its key and sold from `NEW`, and
/// the two orders. `before` runs before the rotation.
fn rotated(before: impl FnOnce(&Cluster)) -> (Cluster, [Value; 2]) {
    let mut cluster = one_node();
    let old = sold(&cluster, "CPN");
    assert_eq!(notify(&cluster, 1), "refund_due");
    restart(&mut cluster, 1, &[OLD, NEW]);
    before(&cluster);
    assert_refused(&rotate(&cluster, NEW), 0, &[]);
    cluster.ok("series open NEW --capacity 10");
    let new = sold(&cluster, "NEW");
    (cluster, [old, new])
}

#[test]
fn rotation_keeps_old_codes_and_foreign_payments_whatever_the_order_of_the_keys() {
    let mut cluster = Cluster::running();
    let old = sold(&cluster, "CPN");
    assert_eq!(notify(&cluster, 1), "refund_due");
    restart(&mut cluster, 1, &[OLD, NEW]);
    restart(&mut cluster, 2, &[NEW, OLD]);
    let keys = cluster.ok("serial-key status");
    assert_eq!(
        keys[1],
        json!({"key_check": check(NEW), "state": "unused", "series": [], "held_by": [1, 2], "missing_on": [3]})
    );
    assert_refused(
        &rotate(&cluster, NEW),
        5,
        &["SERIAL_KEY_MISSING", &format!("node 3 lacks serial key {}", check(NEW))],
    );
    assert_refused(&cluster.stampede_at(2, &["series", "open", "MED", "--capacity", "10"]), 0, &[]);
    cluster.kill(3);
    assert_refused(&rotate(&cluster, NEW), 5, &["the serial keys of node 3 are not known"]);
    start(&mut cluster, 3, &[NEW, OLD]);

    for is_retry in [false, true] {
        let rotated = cluster.json(None, &["serial-key", "rotate", &check(NEW)]);
        assert_eq!(
            fields(&rotated, &["from_key_check", "replayed"]),
            json!([check(OLD), is_retry])
        );
    }
    assert_refused(&rotate(&cluster, OLD), 5, &["SERIAL_KEY_REUSED"]);
    assert_eq!(cluster.ok("series open MED --capacity 10")["replayed"], true);
    cluster.ok("series open AAA --capacity 10");
    let middle = sold(&cluster, "MED");
    let new = sold(&cluster, "AAA");
    assert_eq!(
        [code_of(&middle), code_of(&new)],
        [code_of(&made_with(&cluster, OLD, "MED")), code_of(&made_with(&cluster, NEW, "AAA"))]
    );
    for node in cluster.nodes() {
        let status = |order: &Value| json_of(&verify_at(&cluster, node, order))["status"].clone();
        assert_eq!([&old, &new].map(status), ["issued"; 2]);
        let forged = [(NEW, "CPN"), (OLD, "AAA"), (9, "AAA")];
        let forged = forged.map(|(key, series)| made_with(&cluster, key, series));
        assert_eq!(forged.each_ref().map(status), ["forged"; 3]);
        assert_eq!(
            cluster.json(Some(node), &["order", "get", text(&old, "order_id")])["codes"],
            old["codes"]
        );
        assert_eq!(notify(&cluster, node), "replayed");
    }
    let keys = cluster.ok("serial-key status");
    assert_eq!(fields(&keys[0], &["state", "series"]), json!(["replaced", ["CPN", "MED"]]));
    assert_eq!(fields(&keys[1], &["state", "series"]), json!(["current", ["AAA"]]));

    cluster.ok("series close MED --yes");
    for args in [&["serial-key", "status"][..], &["serial-key", "rotate", &check(NEW)]] {
        let said = stderr_of(&cluster.stampede(args));
        let advised = ["CPN", "MED", "AAA"].map(|code| said.contains(&format!("close {code}")));
        assert_eq!(advised, [true, false, false], "{said}");
    }

    let file = cluster.path("audit.jsonl");
    cluster.json(None, &["audit", "export", file.to_str().unwrap()]);
    cluster.json(None, &["audit", "verify", file.to_str().unwrap()]);
    assert!(
        fs::read_to_string(&file)
            .unwrap()
            .contains(&format!(r#""ROTATE_SERIAL_KEY","from_key_check":"{}""#, check(OLD)))
    );
    let events = cluster.run("events --from 0 --limit 6");
    assert!(
        stdout_of(&events).lines().last().unwrap().contains("serial_key_rotated"),
        "{events:?}"
    );
    let mistaken = cluster.stampede(&["serial-key", "rotate", &secret(NEW)]);
    assert_refused(&mistaken, 2, &["16 hexadecimal digits"]);
    let printed = stderr_of(&mistaken) + &cluster.log(1) + &cluster.log(2);
    assert!(!printed.contains(&secret(NEW)));
}

#[test]
fn node_without_a_key_is_not_ready_and_refuses_what_needs_it() {
    let mut cluster = Cluster::running();
    let old = sold(&cluster, "CPN");
    assert_eq!(notify(&cluster, 1), "refund_due");
    cluster.nodes().into_iter().for_each(|node| restart(&mut cluster, node, &[OLD, NEW]));
    assert_refused(&rotate(&cluster, NEW), 0, &[]);

    restart(&mut cluster, 3, &[OLD]);
    until_not_ready(&cluster, 3, NEW);
    let open = ["series", "open", "NEW", "--capacity", "10"];
    for node in [1, 3] {
        assert_refused(
            &cluster.stampede_at(node, &open),
            5,
            &["OTHER_SERIAL_KEY", "node 3 lacks serial key"],
        );
    }
    cluster.kill(3);
    cluster.json(None, &open);
    let new = sold(&cluster, "NEW");
    start(&mut cluster, 3, &[OLD]);
    let server = cluster.client_address(3);
    let id = text(&new, "order_id");
    until_fails_with(
        &cluster,
        &["stamp", "verify", code_of(&new), "--server", &server],
        &check(NEW),
    );
    until_fails_with(&cluster, &["order", "get", id, "--server", &server], &check(NEW));
    assert_refused(&verify_at(&cluster, 3, &old), 0, &[]);

    restart(&mut cluster, 3, &[NEW]);
    until_not_ready(&cluster, 3, OLD);
    until_notice_is_refused(&cluster, 3, &check(OLD));
    assert_eq!(cluster.ok("refund list --all").as_array().unwrap().len(), 1);

    restart(&mut cluster, 3, &[OLD, NEW]);
    let token = cluster.token();
    let joiner = cluster.add();
    cluster.start_joining(joiner, &token);
    assert_eq!(cluster.wait(joiner).code(), Some(5));
    cluster.assert_logged(joiner, "lacks a serial key");
}

#[test]
fn original_key_is_not_guessed_before_the_first_series() {
    let mut cluster = Cluster::new(1);
    start(&mut cluster, 1, &[NEW, OLD]);
    cluster.ok("init");
    assert_refused(&cluster.run("series open CPN --capacity 10"), 5, &["holds several"]);
    assert_refused(&rotate(&cluster, NEW), 5, &["no series yet"]);
    until_notice_is_refused(&cluster, 1, "holds several");

    cluster.kill(1);
    let [first, more] = holding(&cluster, &[OLD, NEW, OLD]);
    cluster.start_with(1, &[&first, &more]);
    assert_eq!(cluster.wait(1).code(), Some(9));
    assert!(cluster.log(1).contains("holds the same key as another key file"));
}

/// Runs a restore that needs both keys, and starts the new cluster.
fn restore_with_both_keys(args: &[&str]) -> Cluster {
    let mut new = NewCluster::of(1);
    let run = |keys: &[u8]| {
        let [first, more] = holding(&new.cluster, keys);
        new.run(&[args, &["--set", &first, "--set", &more]].concat())
    };
    for (held, missing) in [(OLD, NEW), (NEW, OLD)] {
        assert_refused(&run(&[held]), 12, &["does not hold the serial key", &check(missing)]);
        assert!(!new.data_dir().exists());
    }
    assert_refused(&run(&[NEW, OLD]), 0, &[]);
    start(&mut new.cluster, 1, &[NEW, OLD]);
    let new = new.init();
    assert_eq!(notify(&new, 1), "replayed");
    new.ok("series open NXT --capacity 10 --floor 0");
    assert_eq!(code_of(&sold(&new, "NXT")), code_of(&made_with(&new, NEW, "NXT")));
    new
}

#[test]
fn restore_and_recover_need_every_key_and_undo_no_rotation() {
    let folder = Folder::new();
    let mut before = String::new();
    let (mut old, orders) =
        rotated(|cluster| before = cluster.statuses()[0]["applied"].to_string());
    assert_eq!(folder.json(&old, "create", &[])["later_key_checks"], json!([check(NEW)]));
    let old_file = key_file(&old, OLD);
    let new_file = key_file(&old, NEW);
    folder.refuses(&old, "verify", &["--key-file", &old_file], 12, &[&check(NEW)]);
    folder.json(&old, "verify", &["--key-file", &new_file, "--key-file", &old_file]);
    old.kill(1);

    let data_dir = old.data_dir(1);
    let copy = folder.copy();
    let table: [(&[&str], _); 3] = [
        (&["backup", "restore", folder.arg()], ["issued", "issued"]),
        (&["backup", "restore", copy.arg(), "--through", &before], ["issued", "gap"]),
        (
            &["recover", "apply", "--from", data_dir.to_str().unwrap(), "--confirm", "test"],
            ["issued", "issued"],
        ),
    ];
    for (args, statuses) in table {
        let new = restore_with_both_keys(args);
        assert_eq!(orders.each_ref().map(|order| serial_status(&new, order)), statuses, "{args:?}");
    }
}

#[test]
fn rotation_that_only_the_archive_has_needs_its_key() {
    let folder = Folder::new();
    let (mut old, orders) = rotated(|cluster| _ = folder.json(cluster, "create", &[]));
    old.kill(1);
    let [first, more] = holding(&old, &[OLD, NEW]);
    old.start_with(
        1,
        &[
            &first,
            &more,
            &folder.setting(),
            "backup.archive_interval=1s",
            "backup.serial_leases=false",
        ],
    );
    old.until_leader();
    until("all is archived", || {
        folder.json(&old, "list", &[])[0]["archived_through"] == old.statuses()[0]["applied"]
    });
    old.kill(1);
    let backup = &folder.json(&old, "list", &[])[0];
    let verify = [id_of(backup), "--key-file", &key_file(&old, OLD)];
    folder.refuses(&old, "verify", &verify, 12, &[&check(NEW)]);
    folder.json(&old, "verify", &[&verify[..], &["--no-archive"]].concat());

    let mut new = NewCluster::of(1);
    let restore = ["backup", "restore", folder.arg(), id_of(backup)];
    new.refuses(&restore, 12, &["does not hold the serial key", &check(NEW)]);
    assert!(!new.data_dir().exists());

    new.refuses(&[&restore[..], &["--no-archive"]].concat(), 12, &[&check(NEW)]);

    // Without the archive nothing shows the rotation, and the series is reopened with the old key.
    fs::remove_dir_all(folder.path("audit")).unwrap();
    new.json(&restore);
    start(&mut new.cluster, 1, &[OLD, NEW]);
    let new = new.init();
    assert_eq!(serial_status(&new, &orders[1]), "gap");
    new.ok("series open NEW --capacity 10 --floor 2");
    assert_eq!(serial_status(&new, &orders[1]), "gap");
}
