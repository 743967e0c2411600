//! HTTP routes of the metrics and webhook ports: status codes, and the keys of the JSON answers.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};

use crate::harness::{Cluster, WAIT_TIMEOUT, XENDIT_TOKEN, until};
use crate::support::contract::{self, Facts};
use crate::support::json;

const MIDTRANS_KEY: &str = "key-of-the-test";

/// Returns the status code, and the body if it is JSON.
fn post(address: &str, path: &str, token: &str, body: &str) -> (u16, Value) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let headers = format!("Host: node\r\nConnection: close\r\nX-Callback-Token: {token}\r\nContent-Length: {}", body.len());
    stream.write_all(format!("POST {path} HTTP/1.1\r\n{headers}\r\n\r\n{body}").as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), serde_json::from_str(body).unwrap_or_default())
}

fn probe(cluster: &Cluster, state: &str) -> Facts {
    let paths =
        ["/livez", "/metrics", "/readyz", "/readyz?verbose", "/readyz?exclude=initialized,voter,leader,applied", "/startupz"];
    paths.iter().map(|path| format!("GET {path} ({state}): {}", cluster.http(1, path).unwrap().0)).collect()
}

fn midtrans_notice(order: &str, key: &str) -> String {
    let signature = hex::encode(Sha512::digest(format!("{order}20010000.00{key}")));
    let notice = json!({
        "order_id": order, "status_code": "200", "gross_amount": "10000.00", "signature_key": signature,
        "transaction_status": "settlement", "fraud_status": "accept",
    });
    notice.to_string()
}

#[test]
fn released_routes_answer_as_before() {
    let keys = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&keys, MIDTRANS_KEY).unwrap();
    let mut cluster = Cluster::with_settings(1, &[&format!("gateways.midtrans_keys_file={}", keys.path().display())]);
    cluster.start(1);
    cluster.until_started(1);
    let mut routes = probe(&cluster, "before init");
    cluster.form();
    until("/readyz answers 200", || cluster.http(1, "/readyz").is_some_and(|(code, _)| code == 200));
    routes.extend(probe(&cluster, "ready"));

    let place = || cluster.json(None, &["order", "place", "--series", "CPN"])["order_id"].as_str().unwrap().to_owned();
    let invoice = json!({"id": "invoice-1", "external_id": place(), "status": "PAID", "amount": 10_000}).to_string();
    let order = place();
    let mut answer_keys = Facts::new();
    for (gateway, case, token, body) in [
        ("xendit", "paid", XENDIT_TOKEN, invoice.as_str()),
        ("xendit", "repeated", XENDIT_TOKEN, &invoice),
        ("xendit", "wrong token", "wrong", &invoice),
        ("xendit", "malformed", XENDIT_TOKEN, "{"),
        ("midtrans", "paid", "", &midtrans_notice(&order, MIDTRANS_KEY)),
        ("midtrans", "wrong signature", "", &midtrans_notice(&order, "wrong")),
    ] {
        let path = format!("/v1/webhooks/{gateway}");
        let (code, answer) = post(&cluster.webhook_address(1), &path, token, body);
        routes.insert(format!("POST {path} ({case}): {code} {}", answer["outcome"]));
        answer_keys.extend(json::keys(&format!("POST {path}"), &answer));
    }
    drop(cluster);
    contract::check("http-routes.txt", &routes);
    json::check_keys("http-keys.txt", &answer_keys);
}
