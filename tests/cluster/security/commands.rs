//! `cert`, `context`, and the rules of the configuration.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Output};

use serde_json::json;

use super::{configured, manual_block, secure};
use crate::harness::Cluster;
use crate::support::output::{assert_ok, assert_refused};

/// Runs a command line in the cluster's folder, which also holds the contexts.
fn run(cluster: &Cluster, line: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
    command.args(line.split_whitespace()).args(["-o", "json"]).current_dir(cluster.path(""));
    command
        .env_remove("STAMPEDE_CONTEXT")
        .env("STAMPEDE_CONTEXTS_FILE", cluster.path("contexts.toml"))
        .output()
        .unwrap()
}

#[track_caller]
fn assert_says(cluster: &Cluster, line: &str, code: i32, words: &str) {
    assert_refused(&run(cluster, line), code, words);
}

#[test]
fn commands_of_the_manual_make_the_folders_and_never_overwrite_a_key() {
    let cluster = Cluster::new(1);
    let block = manual_block("stampede cert create-ca");
    let lines: Vec<_> = block.lines().filter_map(|line| line.strip_prefix("stampede ")).collect();
    let outputs: Vec<_> = lines.iter().map(|line| assert_ok(&run(&cluster, line))).collect();
    assert_eq!(
        outputs[3][0]["admin"],
        json!(["node1.example:7703", "node2.example:7703", "node3.example:7703"])
    );
    let shown =
        assert_ok(&run(&cluster, "cert inspect certs/node2.example certs/admin-ops/tls.crt"));
    let identities: Vec<_> = shown.as_array().unwrap().iter().map(|row| &row["identity"]).collect();
    assert_eq!(identities, ["spiffe://prod/node", "CA spiffe://prod", "spiffe://prod/admin/ops"]);
    assert_eq!(shown[0]["hosts"], json!(["127.0.0.1", "::1", "localhost", "node2.example"]));

    let keys = || {
        ["ca.key", "node1.example/tls.key", "admin-ops/tls.key"]
            .map(|name| cluster.path(&format!("certs/{name}")))
    };
    assert!(keys().iter().all(|key| key.metadata().unwrap().permissions().mode() & 0o777 == 0o600));
    let before = keys().map(|key| fs::read(key).unwrap());
    lines[..3].iter().for_each(|line| assert_says(&cluster, line, 5, "already exists"));
    for (line, code, cause) in [
        ("cert create-node node4.example:7700", 2, "without a scheme or a port"),
        ("cert create-node ../node", 2, "DNS name"),
        ("cert create-client root ops", 2, "must be one of portal, gateway"),
        ("cert create-client admin a/b", 2, "a-z"),
        ("cert create-client admin new --valid-for 365", 2, "with a unit"),
        ("cert create-client admin new --dir nowhere", 1, "create-ca"),
        ("cert inspect certs/ca.key", 12, "contains no certificate"),
        ("cert inspect /dev/zero", 12, "not a file of at most"),
    ] {
        assert_says(&cluster, line, code, cause);
    }
    assert_eq!(keys().map(|key| fs::read(key).unwrap()), before);

    let renewed = assert_ok(&run(
        &cluster,
        "cert create-node NODE1.example. --overwrite --valid-for 50years",
    ));
    assert_eq!(renewed[0]["expires_at_ms"], outputs[0][0]["expires_at_ms"], "it ends with its CA");
    fs::write(&keys()[1], &before[1]).unwrap();
    assert_says(
        &cluster,
        "cert inspect certs/node1.example",
        12,
        "tls.key is not the key of tls.crt",
    );
}

#[test]
fn context_replaces_all_flags() {
    let (cluster, ca) = secure(1);
    let server = cluster.client_address(1);
    let admin = cluster.admin_address(1);
    assert_says(&cluster, "context set prod --tls-dir nowhere", 4, "nowhere/ca.crt");
    assert_ok(&run(
        &cluster,
        &format!(
            "context set prod --server https://{server} --admin {admin} --tls-dir certs/admin-ops"
        ),
    ));
    assert_ok(&run(&cluster, "key create portal shop --file shop.key"));
    let second = format!(
        "context set shop --server {server} --admin {admin} --tls-dir certs --api-key-file \
         shop.key"
    );
    assert_says(&cluster, &second, 0, "select it with `stampede context use shop`");
    assert_says(&cluster, &format!("series list --admin {server}"), 1, "call it on the admin port");
    assert_says(
        &cluster,
        &format!("order place --series CPN --server {admin}"),
        1,
        "call it on the client port",
    );
    let repeated = run(&cluster, "init --portal-limit 5.000");
    assert_refused(
        &repeated,
        5,
        "has no limits: run `stampede portal quota set --portal-limit 5000`",
    );
    assert_eq!(
        assert_ok(&run(&cluster, "portal quota list"))[0]["version"],
        0,
        "an existing cluster gets no limits"
    );
    assert_eq!(cluster.data_dir(1).metadata().unwrap().permissions().mode() & 0o777, 0o700);
    assert_ok(&run(&cluster, "order place --series CPN"));
    assert_says(&cluster, "order place --series CPN --context shop", 4, "portal shop may");
    assert_ok(&run(&cluster, "context use shop"));
    assert_ok(&run(&cluster, "order place --series CPN --account shop.1"));
    assert_ok(&run(&cluster, &format!("refund list --tls-dir {}", ca.client("clerk", "desk"))));
    assert_says(&cluster, &format!("status --context none --admin {admin}"), 4, "requires TLS");
    let anonymous =
        run(&cluster, &format!("status --context none --admin {admin} --tls-dir certs"));
    assert_eq!(
        serde_json::from_slice::<serde_json::Value>(&anonymous.stdout).unwrap()[0]["role"],
        "denied"
    );
    assert_says(
        &cluster,
        &format!("top --looks 1 --context none --admin {admin}"),
        4,
        "requires TLS",
    );
    assert_says(&cluster, "status --context prdo", 7, "no context \"prdo\"");
    assert_eq!(assert_ok(&run(&cluster, "context delete shop"))[0]["current"], false);
    fs::write(cluster.path("contexts.toml"), "current = ").unwrap();
    assert_says(&cluster, &format!("status --admin {admin}"), 9, "contexts.toml");
    assert_ok(&run(&cluster, "version"));
    fs::remove_file(cluster.path("contexts.toml")).unwrap();
    std::os::unix::fs::symlink("contexts.toml", cluster.path("contexts.toml")).unwrap();
    assert_says(&cluster, &format!("status --admin {admin}"), 9, "cannot read the contexts");
}

#[test]
fn write_names_the_context_that_it_takes_its_address_from() {
    let (cluster, _ca) = secure(1);
    let server = cluster.client_address(1);
    let admin = cluster.admin_address(1);
    let flags = format!("--server {server} --admin {admin} --tls-dir certs/admin-ops");
    // Nothing listens on port 1.
    let closed = "127.0.0.1:1";
    let others = format!("--sealer {closed} --webhook {closed}");
    assert_ok(&run(&cluster, &format!("context set prod {flags} {others}")));
    assert_ok(&run(&cluster, &format!("context set other --server {closed}")));

    let notes = |line: &str| {
        let stderr = String::from_utf8(run(&cluster, line).stderr).unwrap();
        let notes = stderr.lines().filter(|line| line.starts_with("context "));
        notes.collect::<Vec<_>>().join("\n")
    };

    let order = assert_ok(&run(&cluster, "order place --series CPN"));
    let order_id = order["order_id"].as_str().expect("the output is still JSON");
    let letter = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/letter.pdf");
    fs::copy(letter, cluster.path("letter.pdf")).unwrap();
    fs::write(cluster.path("saved.jsonl"), r#"{"gateway":"xendit","headers":{},"body":"{}"}"#)
        .unwrap();

    let pay = format!("order pay {order_id} --gateway manual");
    let stamp = format!("stamp apply {order_id} --file letter.pdf --out stamped.pdf");
    for (line, action) in [
        ("order place --series CPN", "placing the order"),
        (pay.as_str(), "recording the payment"),
        ("portal quota set --portal-limit 5000", "setting the quota"),
        (stamp.as_str(), "stamping the PDF"),
        ("webhook replay saved.jsonl --timeout 1s", "replaying the notifications"),
    ] {
        assert_eq!(notes(line), format!("context prod: {action}"), "{line}");
    }

    assert_eq!(notes(&format!("order get {order_id}")), "");
    assert_eq!(notes(&format!("{stamp} --preview")), "");
    assert_eq!(notes(&format!("order place --series CPN --context none {flags}")), "");
    assert_eq!(notes(&format!("order place --series CPN --context other {flags}")), "");
}

#[test]
fn listener_beyond_loopback_needs_tls_and_roles_or_insecure() {
    let (cluster, _ca) = configured(1);
    let validate = |settings: &str| {
        let settings: String =
            settings.split_whitespace().map(|setting| format!(" --set {setting}")).collect();
        run(
            &cluster,
            &format!(
                "config validate --config shared.toml --config node-1.toml --set \
                 listen.admin=0.0.0.0:1{settings}"
            ),
        )
    };
    for (settings, code, said) in [
        ("", 9, "require TLS with security.tls_dir"),
        ("security.insecure=true", 0, "neither encrypted nor authenticated"),
        ("security.tls_dir=tls", 0, "is valid"),
        ("security.tls_dir=tls security.tls=prefer", 9, "accepts plaintext"),
        ("security.tls_dir=tls security.roles=open", 9, "callers without credentials"),
        ("security.tls_dir=tls security.tls=accept security.insecure=true", 0, "accepts plaintext"),
        ("security.tls=accept security.insecure=true", 9, "requires security.tls_dir"),
        ("security.tls_dir=certs/admin-ops", 9, "is not a node's"),
        ("security.tls_dir=certs", 9, "cannot read certs/tls.crt"),
    ] {
        assert_refused(&validate(settings), code, said);
    }
}
