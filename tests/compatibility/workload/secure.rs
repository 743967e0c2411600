//! A cluster with TLS that was restored from a backup, and the commands that manage its
//! credentials.

use std::fs;

use hyper_util::client::legacy::connect::HttpConnector;
use serde_json::json;
use stampede_config::tls_dir;
use stampede_domain::serial_code::SerialKey;
use stampede_net::security::{Connector, Dialer};
use stampede_test_support::block_on;
use tonic::transport::{Channel, Endpoint};
use tonic::{Response, Status};

use super::Client;
use crate::harness::{Cluster, until};
use crate::support::json::assert_same_values;

pub(crate) const CONTEXTS: &str = "contexts.toml";
/// The folders, inside the cluster's, with the certificates and with the serial and API keys.
pub(crate) const FILES: [&str; 2] = ["certs", "keys"];
pub(crate) const READS: [&str; 3] = ["key list", "serial-key status", "context list"];

/// The certificates of a fixture must outlast the project.
pub(crate) const LIFETIME: &str = "--valid-for 100years";
/// The rounds that rotate the serial key, each to a key that repeats the round's number.
const ROUNDS: [u8; 2] = [2, 3];

/// Creates the certificates and the serial keys, and configures the cluster with them.
pub(crate) fn create_files(client: &mut Client) {
    for command in ["create-ca test", "create-node localhost", "create-client admin ops"] {
        client.run(&format!("cert {command} --dir {} {LIFETIME}", client.file("certs")));
    }
    fs::create_dir(client.file("keys")).unwrap();
    for round in ROUNDS {
        fs::write(client.file(&format!("keys/serial-{round}.key")), hex::encode([round; 32]))
            .unwrap();
    }
    configure(&mut client.cluster);
}

pub(crate) fn configure(cluster: &mut Cluster) {
    let keys =
        ROUNDS.map(|round| cluster.path(&format!("keys/serial-{round}.key")).display().to_string());
    cluster.settings = vec![
        format!("security.tls_dir={}", cluster.path("certs/localhost").display()),
        "security.metrics_tls=false".to_owned(),
        format!("serials.more_key_files={}", keys.join(",")),
    ];
    cluster.tls_dir = Some(cluster.path("certs/admin-ops"));
}

/// The first series needs a node with one serial key.
pub(crate) fn use_one_serial_key(cluster: &mut Cluster) {
    cluster.settings.retain(|setting| !setting.starts_with("serials."));
}

/// Trades the first round on one cluster, and restores its backup into another with TLS. `start`
/// starts one of the new nodes, and `settings` are what it adds to their membership.
///
/// Also returns commands that are safe to repeat.
pub(crate) fn restore(
    start: &mut dyn FnMut(&mut Client, u64),
    settings: &[&str],
) -> (Client, Vec<String>) {
    let mut lost = Cluster::new(3);
    lost.nodes().into_iter().for_each(|node| lost.start(node));
    let mut lost = super::initialise(lost);
    let retries = super::trade(&mut lost, 1);
    let target = lost.file("backups");
    lost.run(&format!("backup create {target}"));
    lost.cluster.nodes().into_iter().for_each(|node| lost.cluster.kill(node));

    let mut client = Client { is_restored: true, ..Client::new(Cluster::new(3)) };
    create_files(&mut client);
    let settings: String = settings.iter().map(|setting| format!(" --set {setting}")).collect();
    client.run(&format!(
        "backup restore {target} --yes --no-hold --floor AA1=1050 {}{settings}",
        client.node_arguments(1)
    ));
    client.cluster.nodes().into_iter().for_each(|node| start(&mut client, node));
    client.cluster.nodes().into_iter().for_each(|node| client.cluster.until_started(node));
    client.run(&format!("init --wait --admin {}", client.cluster.admin_address(1)));
    client.run("health --wait");
    until("every node has the restored ledger", || client.cluster.same_digest());
    // Refunds are held until then.
    client.run("recover finish --no-payouts");
    (client, retries)
}

/// Rotates the serial key, and leaves one valid and one revoked API key and client certificate. The
/// context `test` has the valid key.
pub(crate) fn manage_access(client: &mut Client, round: u8) {
    client.run(&format!(
        "serial-key rotate {}",
        hex::encode(SerialKey::from_bytes([round; 32]).key_check())
    ));
    let certs = client.file("certs");
    let accounts = "--accounts buy --share-accounts";
    for name in ["valid", "revoked"] {
        let file = client.file(&format!("keys/{name}-{round}.key"));
        let key = client.run(&format!("key create portal {name}-{round} {accounts} --file {file}"));
        client.run(&format!("cert create-client clerk {name}-{round} --dir {certs} {LIFETIME}"));
        if name == "valid" {
            client.run(&format!(
                "context set test --hosts node1.example --tls-dir {certs} --api-key-file {file}"
            ));
        } else {
            client.run(&format!("key revoke {}", key["id"].as_str().unwrap()));
            client.run(&format!("key revoke --certificate {certs}/clerk-{name}-{round}"));
        }
    }
}

/// Checks that the credentials of [`manage_access`] have their rights, and the revoked ones none.
pub(crate) fn check_access(client: &mut Client, rounds: &[u8]) {
    let certs = client.file("certs");
    let read = "stamp balance buyer";
    for round in rounds {
        for (name, exit_code) in [("valid", 0), ("revoked", 4)] {
            let key = client.file(&format!("keys/{name}-{round}.key"));
            client.run_expecting(
                exit_code,
                &format!("{read} --tls-dir {certs} --api-key-file {key}"),
            );
            client.run_expecting(
                exit_code,
                &format!("{read} --tls-dir {certs}/clerk-{name}-{round}"),
            );
        }
    }
    // The released CA still issues certificates that the nodes accept.
    client.run(&format!("cert create-client auditor new --dir {certs} --overwrite"));
    client.run(&format!("{read} --tls-dir {certs}/auditor-new"));

    let context =
        json!({"name": "test", "server": ["node1.example:7700"], "admin": ["node1.example:7703"]});
    assert_same_values("context list", &json!([context]), &client.run("context list"));
    // The variables still give the addresses. The context's key is a portal's, for the accounts
    // `buy*`.
    let admin = client.cluster.tls_dir.take();
    client.run(&format!("{read} --context test"));
    client.run_expecting(4, "stamp balance other --context test");
    client.cluster.tls_dir = admin;
}

/// Makes one gRPC call as the admin, which must succeed.
pub(crate) fn call<T>(
    cluster: &Cluster,
    address: &str,
    send: impl AsyncFnOnce(Channel) -> Result<Response<T>, Status>,
) -> T {
    let folder = cluster.tls_dir.as_ref().unwrap();
    let trusted = tls_dir::certificates(&folder.join("ca.crt")).unwrap();
    let pair = tls_dir::key_pair(folder).unwrap();
    let connector =
        Connector::Tcp(HttpConnector::new(), Dialer::of_client(&trusted, Some(&pair)).unwrap());
    block_on(async {
        let endpoint = Endpoint::from_shared(format!("http://{address}")).unwrap();
        send(endpoint.connect_with_connector(connector).await.unwrap()).await.unwrap().into_inner()
    })
}
