//! Life cycle of credentials: expiry, last use, revocation by name, and their audit trail.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::{Value, json};
use stampede_config::tls_dir;
use stampede_net::security::Certificate;
use stampede_test_support::has_program;

use super::roles::audit;
use super::{Ca, configured, denials, dialer, run_as, secure, watches};
use crate::harness::{Cluster, until};
use crate::support::drill_controls::{jump_clocks, set_clock};
use crate::support::output::{assert_ok, assert_refused, elements, stderr_of};
use crate::support::steps::Steps as _;

const UNKNOWN_ORDER: &str = "0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d";

/// An API key's id and file.
struct Key {
    id: String,
    file: String,
}

fn create(cluster: &Cluster, file: &str, args: &[&str]) -> Key {
    let file = cluster.path(file).display().to_string();
    let created = cluster.json(None, &[&["key", "create", "--file", &file], args].concat());
    Key { id: created["id"].as_str().unwrap().to_owned(), file }
}

fn run_with(cluster: &Cluster, key: &Key, args: &[&str]) -> Output {
    run_as(
        cluster,
        cluster.path("certs").to_str().unwrap(),
        &[args, &["--api-key-file", &key.file]].concat(),
    )
}

fn row(cluster: &Cluster, key: &Key) -> Value {
    elements(&cluster.ok("key list")).find(|row| row["id"] == key.id).unwrap().clone()
}

fn key_hash(folder: &str) -> String {
    let chain = tls_dir::certificates(&Path::new(folder).join("tls.crt")).unwrap();
    hex::encode(&Certificate::parse(&chain[0]).unwrap().public_key[..8])
}

fn of_cluster<'a>(lines: &'a [Value], command: &'a str) -> impl Iterator<Item = &'a Value> {
    lines.iter().map(|line| &line["cluster"]).filter(move |fields| fields["command"] == command)
}

pub(super) fn copy_folder(cluster: &Cluster, from: &str, name: &str) -> String {
    fs::create_dir(cluster.path(name)).unwrap();
    for file in tls_dir::FILES {
        fs::copy(Path::new(from).join(file), cluster.path(name).join(file)).unwrap();
    }
    cluster.path(name).display().to_string()
}

#[test]
fn followers_record_the_use_of_keys_and_exports_and_a_survivor_still_gives_a_backup() {
    let (mut cluster, ca) = secure(3);
    let [used, idle] =
        ["used.key", "idle.key"].map(|file| create(&cluster, file, &["auditor", "books"]));
    until("all nodes know the keys", || cluster.same_digest());
    let leader = cluster.until_leader();
    let auditor = ca.client("auditor", "books");
    let follower = leader % 3 + 1;
    let at_follower = ["--admin", &cluster.admin_address(follower)];
    for _ in 0..5 {
        assert_ok(&run_with(&cluster, &used, &[&["series", "list"][..], &at_follower].concat()));
    }
    until("the use is recorded", || row(&cluster, &used)["last_used_at_ms"].is_u64());
    let last_use = row(&cluster, &used);
    let [export, backup, survivor] =
        ["own.jsonl", "backup", "survivor"].map(|name| cluster.path(name).display().to_string());
    for command in [
        &["audit", "export", &export][..],
        &["check", "invariants"],
        &["backup", "create", &backup],
    ] {
        assert_ok(&run_with(&cluster, &used, &[command, &at_follower].concat()));
    }
    assert!(
        fs::read_to_string(&export).unwrap().contains("export the audit trail"),
        "the record precedes the data"
    );

    let socket = format!("unix:{}", cluster.data_dir(follower).join("admin.sock").display());
    let leader = cluster.until_leader();
    if leader != follower {
        let rescue =
            cluster.run(&format!("key create admin rescue --admin {socket} --timeout 60s"));
        assert_refused(&rescue, 8, &format!("the leader is node {leader}"));
    }

    cluster.nodes().into_iter().for_each(|node| cluster.kill(node));
    cluster.start_and_wait(follower);
    cluster.json(None, &["backup", "create", &survivor, "--stale", "--admin", &socket]);
    assert!(
        cluster
            .log(follower)
            .lines()
            .any(|line| line.contains("export_not_recorded") && line.contains("admin uid-"))
    );
    assert_eq!(cluster.metric(follower, "stampede_exports_not_recorded_total"), Some(1));
    cluster.others(follower).into_iter().for_each(|node| cluster.start(node));
    until("the cluster is whole", || cluster.same_digest() && cluster.leader().is_some());

    assert_eq!(row(&cluster, &used), last_use);
    assert_eq!(row(&cluster, &idle)["last_used_at_ms"], Value::Null);
    let lines = audit(&cluster, &auditor);
    // An entry whose outcome was unknown is repeated, but no call has one of its own.
    assert!((1..5).contains(&of_cluster(&lines, "RECORD_KEY_USE").count()));
    let mut requests: Vec<_> = of_cluster(&lines, "RECORD_REQUEST")
        .map(|it| json!([it["request"], it["caller"]["credential_id"]]))
        .collect();
    requests.dedup();
    let by_key = ["export the audit trail", "scan the ledger", "take a backup"]
        .map(|request| json!([request, used.id]));
    assert_eq!(
        requests,
        [&by_key[..], &[json!(["export the audit trail", key_hash(&auditor)])]].concat()
    );
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn expired_key_is_refused_and_its_stream_ends() {
    let (cluster, _ca) = secure(1);
    for (flag, value) in
        [("--expires", "2020-01-01"), ("--valid-for", "0s"), ("--valid-for", "101years")]
    {
        assert_refused(
            &cluster.stampede(&["key", "create", "clerk", "a", flag, value]),
            2,
            "between 1 second and 100 years",
        );
    }
    let lasting =
        create(&cluster, "lasting.key", &["clerk", "a", "--expires", "2099-01-01 07:00 WIB"]);
    assert_eq!(row(&cluster, &lasting)["expires_at_ms"], 4_070_908_800_000_u64);
    let short = create(&cluster, "short.key", &["auditor", "books", "--valid-for", "1h"]);
    let has_metric = |key: &Key| {
        let series = format!("stampede_api_key_expiry_timestamp_seconds{{key_id=\"{}\"", key.id);
        cluster.http(1, "/metrics").unwrap().1.contains(&series)
    };
    assert!(has_metric(&short) && row(&cluster, &short)["expired"] == false);
    let anonymous = cluster.path("certs").display().to_string();
    let stream =
        cluster.spawn_command(&["events", "--tls-dir", &anonymous, "--api-key-file", &short.file]);
    until("the stream is open", || watches(&cluster) == 1);

    jump_clocks(&cluster, 2 * 60 * 60 * 1_000);
    let (code, ended) = stream.wait();
    assert!(code == Some(4) && ended.contains("expired at"), "{code:?}: {ended}");
    let cause = format!("the API key {} of auditor books expired at", short.id);
    assert_refused(&run_with(&cluster, &short, &["series", "list"]), 4, &cause);
    assert_ok(&run_with(&cluster, &lasting, &["series", "list"]));
    assert!(!has_metric(&short) && has_metric(&lasting));
}

#[test]
fn keys_of_one_name_are_one_person_whom_one_command_revokes() {
    let (cluster, ca) = secure(1);
    let certificate = ca.client("clerk", "leaver");
    let colleague = ca.client("clerk", "stayer");
    let [first, second] =
        ["first.key", "second.key"].map(|file| create(&cluster, file, &["clerk", "leaver"]));
    let namesake = create(&cluster, "namesake.key", &["auditor", "leaver"]);
    for key in [&first, &second] {
        let placed = cluster.json(None, &["order", "place", "--series", "CPN"]);
        assert_ok(&run_with(
            &cluster,
            key,
            &["order", "pay", placed["order_id"].as_str().unwrap(), "--gateway", "manual"],
        ));
    }
    let lines = audit(&cluster, &ca.folder("admin-ops"));
    let commands = lines
        .iter()
        .flat_map(|line| line["commands"].as_array().unwrap())
        .filter(|it| it["caller"]["role"] == "clerk");
    assert_eq!(
        commands.map(|it| it["caller"]["credential_id"].as_str().unwrap()).collect::<Vec<_>>(),
        [&first.id, &second.id]
    );
    cluster.json(None, &["settings", "set", "--second-clerk-above-idr", "1"]);
    let pay =
        format!("order pay {UNKNOWN_ORDER} --gateway manual --payment-id p --amount-idr 5000");
    let pay: Vec<_> = pay.split(' ').collect();
    assert_ok(&run_with(&cluster, &first, &[&pay[..], &["--approve"]].concat()));
    assert_refused(&run_with(&cluster, &second, &pay), 5, "APPROVAL_REQUIRED");
    assert_ok(&run_as(&cluster, &colleague, &pay));
    cluster.json(None, &["settings", "set", "--second-clerk-above-idr", "off"]);
    assert_ok(&run_with(&cluster, &first, &["refund", "claim", "manual/p", "--yes"]));
    assert_ok(&run_with(
        &cluster,
        &second,
        &["refund", "settle", "manual/p", "--amount-idr", "5000", "--reference", "t"],
    ));

    let revoke = |name| {
        cluster.stampede(&["key", "revoke", "--role", "clerk", "--name", name, "-o", "json"])
    };
    assert_refused(&revoke("laever"), 0, "knows no credentials of clerk laever");
    assert_refused(&cluster.stampede(&["key", "revoke", "--role", "clerk"]), 2, "--name");
    let revoked = revoke("Leaver");
    assert_eq!(assert_ok(&revoked)["keys"].as_array().unwrap().len(), 2);
    assert!(
        stderr_of(&revoked).contains("auditor leaver is another holder")
            && !stderr_of(&revoked).contains("knows no")
    );
    let read = ["refund", "list"];
    let assert_ended = |cluster: &Cluster| {
        for output in [
            run_with(cluster, &first, &read),
            run_with(cluster, &second, &read),
            run_as(cluster, &certificate, &read),
        ] {
            assert_refused(&output, 4, "of clerk leaver is revoked");
        }
        assert_ok(&run_with(cluster, &namesake, &read));
        assert_ok(&run_as(cluster, &colleague, &read));
    };
    assert_ended(&cluster);
    let kept = key_hash(&certificate);
    let again = ca.create_client(&cluster, "clerk leaver --overwrite");
    assert_refused(&again, 5, "clerk leaver is revoked");
    assert_eq!(key_hash(&certificate), kept);
    assert_ok(&run_with(&cluster, &create(&cluster, "new.key", &["clerk", "leaver"]), &read));
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn name_is_usable_again_for_a_certificate_that_is_issued_later() {
    let (mut cluster, ca) = configured(1);
    cluster.start_and_wait(1);
    set_clock(&cluster, 1, -66 * 60 * 1_000);
    cluster.form();
    cluster.json(None, &["key", "revoke", "--role", "portal", "--name", "shop"]);
    set_clock(&cluster, 1, 0);
    assert_ok(&ca.create_client(&cluster, "portal shop"));
    assert_ok(&run_as(&cluster, &ca.folder("portal-shop"), &["series", "list"]));
}

#[test]
fn revocation_of_a_folder_takes_all_its_certificates_and_none_of_another_cluster() {
    let (cluster, ca) = secure(1);
    let folder = ca.client("clerk", "desk");
    let earlier = copy_folder(&cluster, &folder, "earlier");
    ca.cert(&["create-client", "clerk", "desk", "--overwrite"]);
    let revoke =
        |path: &str| cluster.stampede(&["key", "revoke", "--certificate", path, "-o", "json"]);
    let staging = Ca::new(cluster.path("staging"), "staging").client("clerk", "desk");
    assert_refused(&revoke(&staging), 2, "revoking: certificate is of cluster staging, not test");
    let twin = Ca::new(cluster.path("twin"), "test").client("clerk", "desk");
    assert_refused(&revoke(&twin), 2, "is not from a CA that this cluster trusts");
    assert_refused(&revoke(&ca.anonymous()), 2, "holds no client's certificate");
    let stray = Path::new(&folder).join("stray.pem");
    fs::copy(cluster.path("certs/admin-ops/tls.crt"), &stray).unwrap();
    assert_refused(&revoke(&folder), 2, "different holders");
    let listed = cluster.json(None, &["key", "list"]);
    assert!(listed.as_array().unwrap().iter().all(|row| row["revoked"] == false), "{listed}");

    fs::copy(Path::new(&twin).join("tls.crt"), &stray).unwrap();
    let revoked = revoke(&folder);
    assert_eq!(assert_ok(&revoked)["files"].as_array().unwrap().len(), 2);
    assert!(stderr_of(&revoked).contains("stray.pem is not revoked"));
    for folder in [&folder, &earlier] {
        assert_refused(&run_as(&cluster, folder, &["refund", "list"]), 4, "is revoked");
    }

    ca.cert(&["create-node", "localhost", "--overwrite"]);
    assert_refused(&revoke(&ca.folder("localhost")), 2, "one at a time");

    let own = ca.client("admin", "self");
    let earlier = copy_folder(&cluster, &own, "earlier-admin");
    ca.cert(&["create-client", "admin", "self", "--overwrite"]);
    for role in [&["--role", "admin"][..], &[]] {
        let revoke_name = [&["key", "revoke", "--name", "self"][..], role].concat();
        assert_refused(&run_as(&cluster, &own, &revoke_name), 5, "--yes");
    }
    let revoke_own = ["key", "revoke", "--certificate", &own];
    assert_refused(&run_as(&cluster, &own, &revoke_own), 5, "--yes");
    assert_ok(&run_as(&cluster, &own, &["key", "list"]));
    assert_ok(&run_as(&cluster, &own, &[&revoke_own[..], &["--yes"]].concat()));
    for folder in [&own, &earlier] {
        assert_refused(&run_as(&cluster, folder, &["key", "list"]), 4, "is revoked");
    }
}

#[test]
fn script_revokes_its_own_key_only_with_yes() {
    let (cluster, _ca) = secure(1);
    let key = create(&cluster, "own.key", &["admin", "self"]);

    assert_refused(&run_with(&cluster, &key, &["key", "revoke", &key.id]), 5, "--yes");
    assert_ok(&run_with(&cluster, &key, &["key", "list"]));

    assert_ok(&run_with(&cluster, &key, &["key", "revoke", &key.id, "--yes"]));
    assert_refused(&run_with(&cluster, &key, &["key", "list"]), 4, "revoked");
}

#[test]
fn mistakes_with_keys_are_named() {
    if !has_program("curl") {
        return;
    }
    let (cluster, ca) = secure(1);
    let fast = create(&cluster, "fast.key", &["portal", "shopfast"]);
    let bank = create(&cluster, "bank.key", &["gateway", "bank"]);
    let reverse =
        ["payment", "reverse", "xendit/p", "--kind", "chargeback", "--reference", "r", "--yes"];
    assert_refused(
        &run_with(&cluster, &bank, &reverse),
        4,
        "may do this only for payments of the gateway bank",
    );
    assert_refused(
        &run_with(&cluster, &fast, &["order", "place", "--series", "CPN"]),
        4,
        "such as shopfast.buyer-1",
    );
    cluster.buy(1);

    let key = fs::read_to_string(&fast.file).unwrap().trim().to_owned();
    let admin = ca.folder("admin-ops");
    let as_admin = |flag: &str, value: &str| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--noproxy", "*", "--write-out", " %{http_code}", flag, value])
            .current_dir(&admin);
        curl.args(["--cacert", "ca.crt", "--cert", "tls.crt", "--key", "tls.key"]);
        let output = curl
            .arg(format!("https://{}/v1/accounts/cli/balance", cluster.client_address(1)))
            .output()
            .unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    assert!(as_admin("--header", "Authorization: Bearer of-a-proxy").ends_with(" 200"));
    assert!(as_admin("--header", &format!("Authorization: bearer  {key}")).ends_with(" 403"));
    let forms = [
        "Authorization: KEY",
        "Authorization: Bearer \"KEY\"",
        "Authorization: Token KEY",
        "X-API-Key: KEY",
    ];
    for (flag, form) in forms
        .map(|form| ("--header", form))
        .into_iter()
        .chain([("--user", "KEY:"), ("--user", "shop:KEY")])
    {
        let body = as_admin(flag, &form.replace("KEY", &key));
        assert!(
            body.ends_with(" 401")
                && body.contains("authorization: Bearer stampede_")
                && !body.contains(&key),
            "{body}"
        );
    }
}

#[test]
fn anonymous_denials_leave_room_in_the_log_for_a_revoked_key() {
    let (cluster, ca) = secure(1);
    let key = create(&cluster, "leaked.key", &["clerk", "desk"]);
    cluster.json(None, &["key", "revoke", &key.id]);
    let paths: Vec<_> = stampede_net::methods::all()
        .filter(|(service, _)| service.starts_with("stampede."))
        .map(|(service, method)| format!("/{service}/{}", method.name))
        .collect();
    denials(
        &dialer(&ca.anonymous()),
        &cluster.admin_address(1),
        &paths.iter().map(String::as_str).collect::<Vec<_>>(),
    )
    .unwrap();
    assert_refused(&run_with(&cluster, &key, &["refund", "list"]), 4, "is revoked");
    until("both lines are logged", || {
        let log = cluster.log(1);
        log.contains(&format!("the API key {} of clerk desk is revoked", key.id))
            && log.contains("denials_not_logged")
    });
}
