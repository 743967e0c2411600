//! REST on a secure cluster, called with curl.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use super::{Ca, secure};
use crate::harness::Cluster;
use crate::support::skip;

const ORDER: &str = "0191b1c2-7a00-7000-8000-000000000001";

/// Returns the status and the JSON of a GET, or of a POST if there is a body.
fn curl(ca: &Ca, url: &str, options: &[&str], body: Option<&Value>) -> (u16, Value) {
    let mut command = Command::new("curl");
    command.args(["--silent", "--show-error", "--noproxy", "*", "--max-time", "60", "--write-out", "%{http_code}"]);
    command.args(["--cacert", &ca.folder("ca.crt"), url]).args(options);
    if let Some(body) = body {
        command.args(["--header", "Content-Type: application/json", "--data", &body.to_string()]);
    }
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let (json, status) = output.stdout.split_at(output.stdout.len() - 3);
    (String::from_utf8_lossy(status).parse().unwrap(), serde_json::from_slice(json).unwrap())
}

/// Creates a key, and returns its header.
fn bearer(cluster: &Cluster, role: &str, name: &str) -> String {
    let file = cluster.path(&format!("{name}.key"));
    cluster.json(None, &["key", "create", role, name, "--file", file.to_str().unwrap()]);
    format!("Authorization: Bearer {}", fs::read_to_string(file).unwrap().trim())
}

#[test]
fn rest_has_the_roles_of_grpc() {
    if Command::new("curl").arg("--version").output().is_err() {
        return skip("curl");
    }
    let (cluster, ca) = secure(1);
    let url = |path: &str| format!("https://{}{path}", cluster.client_address(1));
    let refusal = |(status, problem): (u16, Value)| (status, problem["reason"].as_str().unwrap_or_default().to_owned());
    let (shop, rival, drill) =
        (bearer(&cluster, "portal", "shop"), bearer(&cluster, "portal", "rival"), bearer(&cluster, "drill", "weekly"));
    let (shop, rival, bank) = (["--header", &shop], ["--header", &rival], ca.client("gateway", "bank"));
    let order = json!({ "order_id": ORDER, "account_id": "shop.buyer", "series_code": "CPN", "quantity": 1 });
    let payment = json!({ "gateway": "bank", "payment_id": "p-1", "order_id": ORDER, "amount_idr": 10_000 });

    let place = |options: &[&str]| curl(&ca, &url("/v1/orders"), options, Some(&order));
    assert_eq!(refusal(place(&[])), (401, "CREDENTIALS_INVALID".into()));
    assert_eq!(refusal(place(&rival)), (403, "NOT_PERMITTED".into()));
    assert_eq!(refusal(place(&["--header", &drill])), (403, "NOT_PERMITTED".into()));
    assert_eq!(refusal(place(&["--header", &drill, "--header", "stampede-drill: 7"])), (404, "SERIES_UNKNOWN".into()));
    assert_eq!(refusal(curl(&ca, &url("/v1/orders"), &[], Some(&json!("credentials come first")))).0, 401);
    assert_eq!(place(&shop).0, 200);
    assert_eq!(refusal(curl(&ca, &url("/v1/payments"), &shop, Some(&payment))), (403, "NOT_PERMITTED".into()));
    for version in ["--http1.1", "--http2"] {
        let certificate = [version, "--cert", &format!("{bank}/tls.crt"), "--key", &format!("{bank}/tls.key")];
        let (status, paid) = curl(&ca, &url("/v1/payments"), &certificate, Some(&payment));
        assert_eq!(
            json!([status, paid["outcome"], paid["serials"]["codes"]]),
            json!([200, "applied", []]),
            "a gateway gets no codes"
        );
    }

    let read = |options: &[&str]| curl(&ca, &url(&format!("/v1/orders/{ORDER}")), options, None);
    assert_eq!(refusal(read(&rival)), (404, "ORDER_UNKNOWN".into()));
    let code = read(&shop).1["order"]["serials"]["codes"][0].as_str().unwrap().to_owned();
    for path in [format!("/v1/stamps/{code}"), format!("/v1/stamps/{code}/qr")] {
        assert_eq!(refusal(curl(&ca, &url(&path), &[], None)).0, 401, "{path}");
    }
    for options in [&[][..], &shop] {
        let (status, checked) = curl(&ca, &url(&format!("/verify/api/{code}")), options, None);
        assert_eq!(json!([status, checked["status"], checked["order_id"]]), json!([200, "issued", ""]));
    }
    for path in [format!("/verify/api/{code}"), format!("/v1/orders/{ORDER}"), "/v1/openapi.json".to_owned()] {
        assert_eq!(refusal(curl(&ca, &url(&path).replace("https:", "http:"), &[], None)), (401, "TLS_REQUIRED".into()));
    }
}
