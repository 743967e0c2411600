//! API keys, revocation, the local socket, and a stock client.

use std::fs;
use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::rest::{ORDER, bearer};
use super::roles::audit;
use super::{configured, manual_block, run_as, secure, start, watches};
use crate::harness::{XENDIT_TOKEN, until};
use crate::support::output::{assert_ok, assert_refused};
use crate::support::skip;
use crate::support::steps::Steps as _;

#[test]
fn revocation_reaches_every_node_and_open_streams_and_no_secret_is_kept() {
    let (mut cluster, ca) = secure(3);
    let file = cluster.path("books.key").display().to_string();
    let anonymous = ca.anonymous();
    let holder = ca.client("auditor", "pem");
    let created = cluster.json(None, &["key", "create", "auditor", "books", "--file", &file]);
    let key = fs::read_to_string(&file).unwrap().trim().to_owned();
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    assert_refused(
        &cluster.stampede(&["key", "create", "auditor", "books", "--file", &file]),
        5,
        "already exists",
    );
    until("all nodes know the key", || cluster.same_digest());
    let credentials =
        [&["--tls-dir", &anonymous, "--api-key-file", &file][..], &["--tls-dir", &holder]];
    let follower = cluster.admin_address(cluster.until_leader() % 3 + 1);
    let streams = credentials
        .map(|flags| cluster.spawn_command(&[&["events", "--admin", &follower], flags].concat()));
    until("both streams are open", || watches(&cluster) == 2);

    let wrong = cluster.path("wrong.key").display().to_string();
    fs::write(
        &wrong,
        format!("{}{}", &key[..key.len() - 1], if key.ends_with('0') { '1' } else { '0' }),
    )
    .unwrap();
    assert_refused(
        &run_as(&cluster, &anonymous, &["series", "list", "--api-key-file", &wrong]),
        4,
        "the API key is unknown",
    );
    assert_refused(&cluster.stampede(&["key", "revoke", "0000000000000000"]), 7, "KEY_UNKNOWN");
    cluster.json(None, &["key", "revoke", created["id"].as_str().unwrap()]);
    cluster.json(None, &["key", "revoke", "--certificate", &holder]);
    for stream in streams {
        let (code, said) = stream.wait();
        assert!(code == Some(4) && said.contains("revoked"), "{code:?}: {said}");
    }
    assert_refused(
        &cluster.stampede(&["key", "revoke", "--certificate", &ca.folder("localhost")]),
        2,
        "is in use by nodes 1, 2",
    );

    cluster.kill(1);
    cluster.start_and_wait(1);
    until("all nodes know the revocations", || cluster.same_digest());
    for (node, flags) in
        cluster.nodes().into_iter().flat_map(|node| credentials.map(|flags| (node, flags)))
    {
        assert_refused(&cluster.stampede_at(node, &[&["status"], flags].concat()), 4, "revoked");
    }
    let listed = cluster.json(None, &["key", "list"]);
    assert_eq!(
        listed.as_array().unwrap().iter().filter(|row| row["revoked"] == true).count(),
        2,
        "{listed}"
    );

    let bundle = cluster.path("bundle.tgz");
    cluster.ok(&format!(
        "debug bundle --unredacted --metrics-apart 100ms --file {}",
        bundle.display()
    ));
    let mut kept = Vec::new();
    flate2::read::GzDecoder::new(fs::File::open(bundle).unwrap()).read_to_end(&mut kept).unwrap();
    let history = serde_json::to_string(&audit(&cluster, &ca.folder("admin-ops"))).unwrap();
    assert!(history.contains("CREATE_KEY") && history.contains("REVOKE_CERTIFICATE"));
    let pages = cluster
        .nodes()
        .into_iter()
        .map(|node| cluster.log(node) + &cluster.http(node, "/metrics").unwrap().1);
    let kept = pages.collect::<String>()
        + &String::from_utf8_lossy(&kept)
        + &history
        + &listed.to_string();
    let private_key = fs::read_to_string(cluster.path("tls/tls.key")).unwrap();
    for secret in [
        &key[30..key.len() - 1],
        private_key.lines().nth(2).unwrap(),
        XENDIT_TOKEN,
        &"07".repeat(32),
    ] {
        assert!(!kept.contains(secret), "{secret}");
    }
}

#[test]
fn local_socket_gives_access_when_all_credentials_are_lost() {
    let (mut cluster, ca) = secure(1);
    cluster.json(None, &["key", "revoke", "--certificate", &ca.folder("admin-ops"), "--yes"]);
    assert_refused(&cluster.stampede(&["key", "list"]), 4, "revoked");
    let socket = cluster.data_dir(1).join("admin.sock");
    let file = cluster.path("rescue.key").display().to_string();
    assert_eq!(socket.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    cluster.tls_dir = None;
    cluster.ok(&format!("key create admin rescue --file {file} --admin unix:{}", socket.display()));
    assert_ok(&run_as(&cluster, &ca.anonymous(), &["key", "list", "--api-key-file", &file]));
    let lines = audit(&cluster, &ca.client("auditor", "books"));
    assert!(lines.iter().any(|line| line["cluster"]["caller"]["credential"] == "local_socket"));
    cluster.send_sigterm(1);
    assert!(cluster.wait(1).success() && !socket.exists());
}

#[test]
fn portal_key_can_own_the_accounts_from_before_roles() {
    let (cluster, ca) = secure(1);
    cluster.buy(1);
    let order = cluster.json(None, &["order", "list"])[0]["order_id"].as_str().unwrap().to_owned();
    for (name, accounts, code) in [("all", "", 0), ("some", "cl", 0), ("others", "web-", 7)] {
        let saved = cluster.path(name);
        let create = ["key", "create", "portal", name, "--accounts", accounts, "--share-accounts"];
        fs::write(&saved, cluster.stampede(&create).stdout).unwrap();
        let got = run_as(
            &cluster,
            &ca.anonymous(),
            &["order", "get", &order, "--api-key-file", saved.to_str().unwrap()],
        );
        assert_refused(&got, code, "");
    }
}

#[test]
fn grpcurl_connects_as_the_manual_says() {
    if Command::new("grpcurl").arg("-version").output().is_err() {
        return skip("grpcurl");
    }
    let (cluster, ca) = secure(1);
    bearer(&cluster, "portal", "shop");
    let with_key =
        manual_block("grpcurl").replace("node1.example:7700", &cluster.client_address(1));
    let header = r#"-H "authorization: Bearer $(cat shop.key)""#;
    let folder = ca.client("portal", "shop");
    let run = |script: &str| {
        Command::new("sh").args(["-c", script]).current_dir(cluster.path("")).output().unwrap()
    };
    let anonymous = run(&with_key.replace(header, ""));
    // The details are readable only if reflection describes them.
    for said in [
        "needs a client certificate or an API key",
        r#""reason": "CREDENTIALS_INVALID""#,
        r#""effect": "none""#,
    ] {
        assert_refused(&anonymous, 64 + 16, said);
    }
    for script in [
        with_key.replace(header, &format!("-cert {folder}/tls.crt -key {folder}/tls.key")),
        with_key,
    ] {
        assert!(assert_ok(&run(&script)).to_string().contains("20000"));
    }
}

#[test]
fn node_that_missed_a_change_of_keys_checks_no_credentials() {
    let (mut cluster, ca) = secure(3);
    let stolen = ca.client("clerk", "desk");
    let file = cluster.path("new.key").display().to_string();
    cluster.kill(1);
    cluster.json(None, &["key", "revoke", "--certificate", &stolen]);
    cluster.json(None, &["key", "create", "clerk", "new", "--file", &file]);
    [2, 3].into_iter().for_each(|node| cluster.kill(node));
    cluster.start_and_wait(1);
    let client = cluster.client_address(1);
    let anonymous = ca.anonymous();
    let read = ["order", "get", ORDER, "--stale", "--server", &client, "--timeout", "3s"];
    let as_both = |cluster: &_| {
        [
            run_as(cluster, &stolen, &read),
            run_as(cluster, &anonymous, &[&read[..], &["--api-key-file", &file]].concat()),
        ]
    };
    as_both(&cluster).iter().for_each(|output| assert_refused(output, 8, "has not caught up"));
    assert_eq!(cluster.statuses().len(), 1, "it can still be diagnosed");
    [2, 3].into_iter().for_each(|node| cluster.start(node));
    until("it has caught up", || cluster.same_digest() && cluster.leader().is_some());
    let [revoked, new] = as_both(&cluster);
    assert_refused(&revoked, 4, "revoked");
    assert_refused(&new, 7, "ORDER_UNKNOWN");
}

#[test]
fn renewed_certificate_leaves_its_predecessor_to_revoke() {
    let (cluster, ca) = secure(1);
    let folder = ca.client("clerk", "desk");
    let stolen = super::dialer(&folder);
    let renewed = ca.create_client(&cluster, "clerk desk --overwrite");
    let advice = String::from_utf8(renewed.stderr).unwrap();
    cluster.ok(advice.split_once("run: stampede ").unwrap().1);
    let denied = super::denials(
        &stolen,
        &cluster.client_address(1),
        &["/stampede.v1.IssuanceService/RecordPayment"],
    )
    .unwrap();
    assert!(denied[0].as_ref().unwrap().message().contains("revoked"));
    assert_ok(&run_as(&cluster, &folder, &["refund", "list"]));
}

#[test]
fn revoked_certificate_is_archived_before_the_command_succeeds() {
    let (mut cluster, ca) = configured(1);
    let target = cluster.path("backups").display().to_string();
    cluster.settings.push(format!("backup.target={target}"));
    start(&mut cluster);
    until("the first backup exists", || cluster.log(1).contains("backup_created"));
    let before = cluster.json(None, &["audit", "head"])["log_index"].as_u64().unwrap();

    // This is the caller's own certificate, so the command cannot try a second time.
    let own = ca.folder("admin-ops");
    let revoked = cluster.json(None, &["key", "revoke", "--certificate", &own, "--yes"]);
    cluster.kill(1);

    assert_eq!(revoked["backed_up"], true);
    let archived = cluster.json(None, &["backup", "list", &target])[0]["archived_through"].as_u64();
    assert!(archived > Some(before), "{archived:?} is not after {before}");
}
