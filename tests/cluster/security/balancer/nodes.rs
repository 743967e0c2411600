//! Real nodes and a sealer behind a balancer.

use std::fs;
use std::process::Command;

use http_body_util::BodyExt as _;
use hyper::client::conn::{http1, http2};
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::runtime::Runtime;

use super::{Balancer, Ca, PROGRAMS, has_programs, status};
use crate::harness::{Cluster, free_port, until};
use crate::integrating::sealer::Sealer;
use crate::security::rest::{ORDER, bearer, curl};
use crate::security::{run_as, secure};
use crate::support::output::assert_ok;

fn order() -> Value {
    json!({ "order_id": ORDER, "account_id": "shop.buyer", "series_code": "CPN", "quantity": 1 })
}

/// Returns the keys of `[servers]`. The first node and the first sealer are down.
fn servers(cluster: &Cluster, sealer: &Sealer) -> String {
    let down = format!("127.0.0.1:{}", free_port());
    format!(
        "attempt_timeout = '30s'
        sealers = ['{down}', '{}']
        nodes = [
            {{ client = '{down}', webhook = '{down}', admin = '{down}' }},
            {{ client = '{}', webhook = '{}', admin = '{}' }},
        ]",
        sealer.address,
        cluster.client_address(1),
        cluster.webhook_address(1),
        cluster.admin_address(1),
    )
}

/// Buys, stamps and verifies as the portal whose header is `key`. Every step is idempotent.
fn assert_purchase(cluster: &Cluster, ca: &Ca, balancer: &Balancer, key: &str) {
    let Balancer { public, portals, .. } = balancer;
    let orders = format!("https://{portals}/v1/orders");
    assert_eq!(curl(ca, &orders, &[], Some(&order())).0, 401, "the balancer has no identity");
    assert_eq!(curl(ca, &orders, &["--header", key], Some(&order())).0, 200);

    let token = fs::read_to_string(cluster.path("xendit.tokens")).unwrap();
    let token = format!("x-callback-token: {}", token.trim());
    let paid = json!({ "id": "inv-1", "external_id": ORDER, "status": "PAID", "amount": 10_000 });
    let paid = paid.to_string();
    let notify_from = |source| {
        let options = ["--interface", source, "--header", &token, "--data", &paid];
        status(ca, public, "/v1/webhooks/xendit", &options)
    };
    assert_eq!(notify_from("127.0.0.2"), 403);
    assert_eq!(notify_from("127.0.0.1"), 200);

    let letter = concat!("@", env!("CARGO_MANIFEST_DIR"), "/examples/letter.pdf");
    let upload = ["-H", key, "-H", "Content-Type: application/pdf", "--data-binary", letter];
    assert_eq!(status(ca, portals, "/v1/accounts/shop.buyer/documents", &upload), 200);
    assert_eq!(status(ca, portals, "/v1/events", &["--header", key]), 200);

    let (_, read) = curl(ca, &format!("{orders}/{ORDER}"), &["--http1.1", "--header", key], None);
    let code = read["order"]["serials"]["codes"][0].as_str().unwrap();
    let (_, checked) = curl(ca, &format!("https://{public}/verify/api/{code}"), &[], None);
    assert_eq!(checked["status"], "stamped");
    assert_eq!(status(ca, public, &format!("/verify/{code}"), &[]), 200);
}

/// Calls would succeed even if no check ever passed, because HAProxy then uses all servers.
fn until_health_checks_pass(haproxy: &Balancer) {
    let url = format!("http://{}/metrics", haproxy.status);
    until("the client port, the webhook port and the sealer pass their checks", || {
        let page = Command::new("curl").args(["--noproxy", "*", &url]).output().unwrap().stdout;
        let second_server_passed = r#"2",state="L7OK"} 1"#;
        String::from_utf8(page).unwrap().matches(second_server_passed).count() == 3
    });
}

#[test]
fn every_outside_caller_passes_with_its_own_identity() {
    if !has_programs() {
        return;
    }
    let (cluster, ca) = secure(1);
    let sealer = Sealer::secure(&cluster);
    let key = bearer(&cluster, "portal", "shop");
    let key_file = cluster.path("shop.key").display().to_string();
    let certificate = ca.client("portal", "shop");

    for program in PROGRAMS {
        let balancer = Balancer::start(program, &ca, &servers(&cluster, &sealer));
        if program == "haproxy" {
            until_health_checks_pass(&balancer);
        }
        assert_eq!(balancer.readiness(), 200, "{program}");
        assert_purchase(&cluster, &ca, &balancer, &key);

        let Balancer { portals, client, admin, .. } = &balancer;
        let with_key = ["order", "get", ORDER, "--server", portals, "--api-key-file", &key_file];
        assert_ok(&run_as(&cluster, &ca.anonymous(), &with_key));
        assert_ok(&run_as(&cluster, &certificate, &["order", "get", ORDER, "--server", client]));
        assert_ok(&run_as(&cluster, &certificate, &["series", "list", "--admin", admin]));

        let other_name = format!("tls_name = 'other.example'\n{}", servers(&cluster, &sealer));
        let balancer = Balancer::start(program, &ca, &other_name);
        let refused = status(&ca, &balancer.public, "/verify/", &[]);
        assert!(matches!(refused, 502 | 503), "{program} must verify the node: {refused}");
        assert_ne!(balancer.readiness(), 200, "{program} reaches no node");
    }
}

fn probe() -> Request<String> {
    Request::get("http://node/readyz").header("host", "node").body(String::new()).unwrap()
}

#[test]
fn unready_node_asks_its_clients_to_reconnect() {
    let cluster = Cluster::running();
    let runtime = Runtime::new().unwrap();
    let connect = |address| TokioIo::new(runtime.block_on(TcpStream::connect(address)).unwrap());
    until("the node is ready", || cluster.is_serving(1));

    let stream = connect(cluster.client_address(1));
    let (mut multiplexed, connection) =
        runtime.block_on(http2::handshake(TokioExecutor::new(), stream)).unwrap();
    let http2 = runtime.spawn(connection);
    let response = runtime.block_on(multiplexed.send_request(probe())).unwrap();
    assert_eq!(response.status(), StatusCode::OK);
    drop(response);

    let pooled = [cluster.client_address(1), cluster.webhook_address(1)].map(|address| {
        let (mut sender, connection) =
            runtime.block_on(http1::handshake(connect(address))).unwrap();
        runtime.spawn(connection);
        assert_eq!(
            runtime.block_on(sender.send_request(probe())).unwrap().status(),
            StatusCode::OK
        );
        sender
    });

    cluster.json(None, &["drain", "1"]);

    for mut sender in pooled {
        until("a response announces the close, and no request fails before it", || {
            runtime.block_on(sender.ready()).unwrap();
            let (head, body) = runtime.block_on(sender.send_request(probe())).unwrap().into_parts();
            runtime.block_on(body.collect()).unwrap();

            let is_last = head.headers.get("connection").is_some_and(|value| value == "close");
            is_last && head.status == StatusCode::SERVICE_UNAVAILABLE
        });
    }
    until("the node has sent GOAWAY", || http2.is_finished());
    runtime.block_on(http2).unwrap().expect("the connection ends without an error");
}
