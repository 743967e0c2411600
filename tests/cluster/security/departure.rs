//! The list of all who have access, and the end of a colleague's or a portal's access.

use std::ffi::OsStr;
use std::fs;
use std::process::Output;

use serde_json::{Value, json};
use stampede_test_support::receiver::Receiver;

use super::{configured, repository_file, run_as, secure};
use crate::harness::{Cluster, until};
use crate::support::drill_controls::set_clock;
use crate::support::output::{assert_ok, assert_refused};
use crate::support::steps::Steps as _;

const READ: [&str; 2] = ["series", "list"];

/// Runs each command of the manual's checklist, and returns its arguments and its output.
fn checklist(cluster: &Cluster) -> impl Iterator<Item = (String, Output)> {
    let manual = repository_file("docs/operate/security.md");
    let (_, section) = manual.split_once("\n## A departure\n").unwrap();
    let (section, _) = section.split_once("\n## ").unwrap();
    let lines = section.lines().filter_map(|line| line.trim().strip_prefix("stampede "));
    let lines: Vec<String> = lines.map(str::to_owned).collect();

    lines.into_iter().map(move |line| {
        let mut command = cluster.client();
        command.current_dir(cluster.path("")).args(line.split(' ')).args(["-o", "json"]);
        let output = command.output().unwrap();
        (line, output)
    })
}

/// Returns the rows of one name, without those that stand for the revocation of the name.
fn rows_of<'a>(listed: &'a Value, name: &str) -> Vec<&'a Value> {
    let is_credential = |row: &Value| !row["id"].as_str().unwrap().starts_with("valid from");
    let rows = listed.as_array().unwrap().iter();
    rows.filter(|row| row["name"] == name && is_credential(row)).collect()
}

pub(super) fn until_seen(cluster: &Cluster, name: &str) {
    until(&format!("a certificate of {name} is listed"), || {
        let listed = cluster.json(None, &["key", "list"]);
        rows_of(&listed, name).iter().any(|row| row["credential"] == "certificate")
    });
}

/// Returns the credential, the role, whether it was used and whether it is revoked, for each row.
fn summary(listed: &Value, name: &str) -> Value {
    let mut rows = rows_of(listed, name);
    rows.sort_by_key(|row| row["role"].to_string());
    let summary = rows.iter().map(|row| {
        json!([row["credential"], row["role"], row["last_used_at_ms"].is_u64(), row["revoked"]])
    });
    summary.collect()
}

#[test]
fn checklist_of_the_manual_ends_all_access_of_a_colleague() {
    let (cluster, ca) = secure(3);
    fs::create_dir(cluster.path("prod.secrets")).unwrap();
    std::os::unix::fs::symlink(ca.anonymous(), cluster.path("prod.secrets/certs")).unwrap();
    let file = |name: &str| cluster.path(name).display().to_string();
    let with_key =
        |key: &str| run_as(&cluster, &ca.anonymous(), &["series", "list", "--api-key-file", key]);

    // The leaver has credentials in three roles, and has made a key and an endpoint as an admin.
    let admin = ca.client("admin", "leaver");
    let unused = ca.client("auditor", "leaver");
    let colleague = ca.client("clerk", "stayer");
    let own_key = file("own.key");
    let spare_key = file("spare.key");
    let receiver = Receiver::plain(|_| Some(200));
    cluster.json(None, &["key", "create", "clerk", "leaver", "--file", &own_key]);
    for command in [
        &["key", "create", "operator", "spare", "--file", &spare_key][..],
        &["portal", "webhook", "set", "leaver", &receiver.url, "--allow-network", "127.0.0.1"],
    ] {
        assert_ok(&run_as(&cluster, &admin, command));
    }
    until_seen(&cluster, "leaver");

    let mut steps = checklist(&cluster);
    let mut step = |expected: &str| {
        let (line, output) = steps.next().unwrap();
        assert!(line.starts_with(expected), "the manual has `{line}`");
        assert_ok(&output)
    };
    let access = |is_revoked: bool| {
        json!([
            ["certificate", "admin", true, is_revoked],
            ["certificate", "auditor", false, is_revoked],
            ["api_key", "clerk", false, is_revoked],
        ])
    };

    let listed = step("key list");
    assert_eq!(summary(&listed, "leaver"), access(false));
    let mut certificates = rows_of(&listed, "leaver");
    certificates.retain(|row| row["credential"] == "certificate");
    assert!(certificates.iter().all(|row| row["expires_at_ms"].is_u64()), "{listed}");

    let revoked = step("key revoke");
    assert_eq!(revoked["keys"].as_array().unwrap().len(), 1);
    assert_eq!(revoked["webhook_disabled"], true);
    until("all nodes know the revocation", || cluster.same_digest());
    for output in
        [run_as(&cluster, &admin, &READ), run_as(&cluster, &unused, &READ), with_key(&own_key)]
    {
        assert_refused(&output, 4, "leaver is revoked");
    }

    step("audit export");
    let history = fs::read_to_string(cluster.path("audit.jsonl")).unwrap();
    let entries = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let created: Vec<Value> = entries
        .map(|entry| entry["cluster"].clone())
        .filter(|entry| entry["command"] == "CREATE_KEY" && entry["caller"]["name"] == "leaver")
        .collect();
    assert_eq!(created[0]["holder"]["name"], "spare");
    assert_ok(&with_key(&spare_key));
    cluster.json(None, &["key", "revoke", created[0]["key_id"].as_str().unwrap()]);
    until("all nodes know that too", || cluster.same_digest());
    assert_refused(&with_key(&spare_key), 4, "spare is revoked");

    assert_eq!(step("portal webhook list")[0]["state"], "disabled");

    let listed = step("key list");
    assert_eq!(summary(&listed, "leaver"), access(true));
    assert_eq!(summary(&listed, "stayer"), json!([["certificate", "clerk", false, false]]));
    assert_ok(&run_as(&cluster, &colleague, &READ));
    assert!(steps.next().is_none(), "the manual has a step that this test lacks");
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn level_five_disables_the_webhook_and_keeps_the_use_of_certificates_for_later() {
    let (mut cluster, ca) = configured(1);
    cluster.start_in(1, &[("STAMPEDE_LEVEL_CAP", OsStr::new("5"))]);
    cluster.until_started(1);
    cluster.form();
    cluster.kill(1);
    cluster.start_and_wait(1);
    cluster.until_leader();

    let receiver = Receiver::plain(|_| Some(200));
    let set = ["portal", "webhook", "set", "shop", &receiver.url, "--allow-network", "127.0.0.1"];
    cluster.json(None, &set);
    assert_ok(&run_as(&cluster, &ca.client("clerk", "desk"), &READ));

    assert_refused(&cluster.stampede(&["key", "revoke", "--name", "shop"]), 5, "LEVEL_TOO_LOW");
    assert_eq!(cluster.json(None, &["key", "list"]), json!([]));
    let revoked = cluster.json(None, &["key", "revoke", "--role", "portal", "--name", "shop"]);
    assert_eq!(revoked["webhook_disabled"], true);

    cluster.json(None, &["upgrade", "finalize"]);
    until_seen(&cluster, "desk");
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn node_that_is_cut_off_for_minutes_serves_no_stale_read() {
    let (mut cluster, ca) = secure(3);
    let clerk = ca.client("clerk", "desk");
    let order = cluster.buy(1);
    until("all nodes have the order", || cluster.same_digest());
    let address = cluster.client_address(1);
    let read = ["order", "get", &order, "--stale", "--server", &address, "--timeout", "3s"];
    let is_served = |cluster: &Cluster| run_as(cluster, &clerk, &read).status.success();
    until("the node checks credentials", || is_served(&cluster));

    [2, 3].into_iter().for_each(|node| cluster.kill(node));
    until("the node has no leader", || {
        cluster.statuses().first().is_some_and(|status| status["leader"].is_null())
    });
    until("the node still serves stale reads", || is_served(&cluster));

    set_clock(&cluster, 1, 6 * 60 * 1_000);
    until("the node stops serving them", || !is_served(&cluster));
    assert_refused(&run_as(&cluster, &clerk, &read), 8, "cannot check credentials");
    assert_eq!(cluster.statuses().len(), 1, "it can still be diagnosed");

    [2, 3].into_iter().for_each(|node| cluster.start(node));
    until("the node serves them again", || is_served(&cluster));
}
