//! Connections that must be refused: each gets a clear error, and changes nothing.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;

use stampede_net::security::Dialer;
use stampede_test_support::block_on;
use stampede_test_support::http::Request;

use super::{Ca, configured, denials, dialer, run_as, secure, start, writes};
use crate::harness::{Cluster, WAIT_TIMEOUT, until};
use crate::support::output::{assert_ok, assert_refused};

const PLACE: [&str; 4] = ["order", "place", "--series", "CPN"];
const VOTE: &str = "/stampede.raft.v1.PeerService/Vote";

/// Returns why a call to the peer port is refused.
fn peer_refusal(cluster: &Cluster, dialer: &Dialer) -> String {
    denials(dialer, &cluster.peer_address(1), &[VOTE])
        .map_or_else(|why| why, |denied| denied[0].as_ref().unwrap().message().to_owned())
}

fn denied(cluster: &Cluster, reason: &str) -> u64 {
    cluster.metric(1, &format!("stampede_access_denied_total{{reason=\"{reason}\"}}")).unwrap()
}

#[test]
fn wrong_certificates_are_refused_by_name() {
    let (cluster, ca) = secure(1);
    let before = writes(&cluster);
    ca.cert(&["create-client", "admin", "brief", "--valid-for", "5s"]);
    let brief = dialer(&ca.folder("admin-brief"));
    let other_ca = Ca::new(cluster.path("other"), "test");
    let foreign = other_ca.client("admin", "ops");
    let assert_denied = |folder: &str, code, cause: &str| {
        assert_refused(&run_as(&cluster, folder, &PLACE), code, cause)
    };
    assert_denied("", 4, "this port requires TLS");
    assert_denied(&ca.anonymous(), 4, "needs a client certificate or an API key");
    assert_denied(&foreign, 3, "was not issued by a CA in our ca.crt");
    assert_denied(&ca.trusted_by(foreign), 3, "does not trust its CA");
    assert_denied(&ca.folder("localhost"), 4, "a node's certificate has no role");

    for (dialer, cause) in [
        (Dialer::Plaintext, "this port requires TLS"),
        (dialer(&ca.anonymous()), "requires a client certificate"),
        (dialer(&ca.folder("admin-ops")), "that of a client, admin ops, not of a node"),
        (dialer(&ca.trusted_by(other_ca.node("localhost"))), "does not trust its CA"),
    ] {
        let refusal = peer_refusal(&cluster, &dialer);
        assert!(refusal.contains(cause), "{refusal}");
    }
    let expired = || {
        denials(&brief, &cluster.admin_address(1), &[])
            .is_err_and(|why| why.contains("which has expired"))
    };
    until("the node refuses the expired certificate", expired);
    assert_denied(&ca.folder("admin-brief"), 4, "tls.crt expired");
    let health = run_as(&cluster, &ca.folder("admin-brief"), &["health"]);
    assert_refused(&health, 4, "stampede cert create-client admin brief --overwrite");
    assert_eq!(writes(&cluster), before);
    assert!(denied(&cluster, "handshake") >= 4 && denied(&cluster, "tls_required") == 2);
}

#[test]
fn trusted_ca_does_not_admit_another_cluster() {
    let (mut cluster, ca) = configured(1);
    let staging = Ca::new(cluster.path("staging"), "staging");
    let both =
        [&ca, &staging].map(|ca| std::fs::read_to_string(ca.folder("ca.crt")).unwrap()).concat();
    std::fs::write(cluster.path("tls/ca.crt"), both).unwrap();
    start(&mut cluster);
    let cause = "the certificate is of cluster staging, not test";
    assert_refused(
        &run_as(&cluster, &ca.trusted_by(staging.client("admin", "ops")), &PLACE),
        4,
        cause,
    );
    assert_eq!(peer_refusal(&cluster, &dialer(&ca.trusted_by(staging.node("localhost")))), cause);
}

#[test]
fn stalled_handshakes_block_nobody_and_denials_are_logged_at_a_bounded_rate() {
    let (cluster, ca) = secure(1);
    let addresses = [
        cluster.client_address(1),
        cluster.admin_address(1),
        cluster.peer_address(1),
        cluster.webhook_address(1),
    ];
    let stall = |(address, start): (&String, &[u8])| {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
        stream.write_all(start).unwrap();
        stream
    };
    let stalled: Vec<_> = addresses
        .iter()
        .flat_map(|address| [(address, &[][..]), (address, &[0x16, 3, 1, 2])])
        .map(stall)
        .collect();
    // The default timeout is too short to wait for the stalled handshakes one after another.
    let placed = cluster.json(None, &["order", "place", "--series", "CPN"]);
    cluster.pay(placed["order_id"].as_str().unwrap());
    for mut stream in stalled {
        let closed = stream
            .read_to_end(&mut Vec::new())
            .err()
            .is_none_or(|error| error.kind() == std::io::ErrorKind::ConnectionReset);
        assert!(closed, "the node closes it");
    }
    let calls = ["/stampede.v1.IssuanceService/PlaceOrder"; 200];
    denials(&dialer(&ca.client("verifier", "kiosk")), &cluster.client_address(1), &calls).unwrap();
    assert_eq!(denied(&cluster, "not_permitted"), 200);
    until("the denial is logged", || {
        cluster.log(1).contains("verifier kiosk may not call PlaceOrder")
    });
    assert_eq!(cluster.log(1).matches("verifier kiosk").count(), 1);
}

/// Returns the status of a GET over HTTPS.
fn https_get(trusted: &str, address: &str, path: &str) -> Result<u16, String> {
    block_on(async {
        let tcp =
            tokio::net::TcpStream::connect(address).await.map_err(|error| error.to_string())?;
        let secured = dialer(trusted).secure(tcp, "localhost", false).await;
        let stream = secured.map_err(|error| error.to_string())?;

        let sent = Request::get(address, path).send_on(stream).await;
        sent.map(|reply| reply.status).map_err(|error| error.to_string())
    })
}

#[test]
fn http_ports_serve_https_and_the_webhook_port_reloads_its_own_certificate() {
    let (mut cluster, ca) = configured(1);
    let [public, renewed] = ["public", "renewed"].map(|name| Ca::new(cluster.path(name), name));
    let folder = public.node("localhost");
    cluster.settings[1] = format!("gateways.tls_dir={folder}");
    cluster.start(1);
    let get = |ca: &Ca, address: String, path| https_get(&ca.anonymous(), &address, path);
    until("the node has started", || get(&ca, cluster.metrics_address(1), "/startupz") == Ok(200));
    assert_eq!(cluster.http(1, "/metrics"), Some((400, "This port requires HTTPS.\n".to_owned())));
    assert_eq!(get(&public, cluster.webhook_address(1), "/"), Ok(404));
    assert!(get(&ca, cluster.webhook_address(1), "/").unwrap_err().contains("not issued by a CA"));
    let new = renewed.node("localhost");
    for name in ["tls.crt", "tls.key"] {
        std::fs::copy(Path::new(&new).join(name), Path::new(&folder).join(name)).unwrap();
    }
    until("the new certificate is served", || {
        get(&renewed, cluster.webhook_address(1), "/") == Ok(404)
    });
    cluster.form();
    until("gRPC health works in plaintext", || cluster.is_serving(1));
}

#[test]
fn node_joins_with_its_certificate_and_a_stranger_is_refused_with_the_reason() {
    let (mut cluster, _ca) = secure(1);
    let node = cluster.add();
    let token = cluster.token();
    let stranger = Ca::new(cluster.path("other"), "test").node("localhost");
    let mut command = cluster.command(node);
    command.args(["--join", &token, "--set", &format!("security.tls_dir={stranger}")]);
    cluster.start_as(node, command);
    until("it says why", || cluster.log(node).contains("not issued by a CA in our ca.crt"));
    assert_eq!(cluster.members().len(), 1);
    cluster.kill(node);
    cluster.start_joining(node, &token);
    cluster.until_caught_up(2);
    assert_ok(&cluster.stampede(&["member", "promote", "2"]));
    assert_eq!(cluster.voters(), [1, 2]);
}
