//! REST on a secure cluster, called with curl.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};
use stampede_test_support::has_program;

use super::{Ca, run_as, secure};
use crate::harness::Cluster;
use crate::support::output::{assert_ok, assert_refused};
use crate::support::programs::curl_command;
use crate::support::steps::Steps as _;

pub(super) const ORDER: &str = "0191b1c2-7a00-7000-8000-000000000001";

/// Returns the status and the JSON of a GET, or of a POST if there is a body.
pub(crate) fn curl(ca: &Ca, url: &str, options: &[&str], body: Option<&Value>) -> (u16, Value) {
    let mut command = curl_command();
    command.args(["--write-out", "%{http_code}"]);
    command.args(["--cacert", &ca.folder("ca.crt"), url]).args(options);
    if let Some(body) = body {
        command.args(["--header", "Content-Type: application/json", "--data", &body.to_string()]);
    }
    let output = command.output().unwrap();
    assert_ok(&output);
    let (json, status) = output.stdout.split_at(output.stdout.len() - 3);
    (String::from_utf8_lossy(status).parse().unwrap(), serde_json::from_slice(json).unwrap())
}

/// Creates a key, and returns its header.
pub(crate) fn bearer(cluster: &Cluster, role: &str, name: &str) -> String {
    let file = cluster.path(&format!("{name}.key"));
    cluster.json(None, &["key", "create", role, name, "--file", file.to_str().unwrap()]);
    format!("Authorization: Bearer {}", fs::read_to_string(file).unwrap().trim())
}

#[track_caller]
fn assert_problem((status, problem): (u16, Value), expected: u16, reason: &str) {
    assert!(status == expected && problem["reason"] == reason, "{status}: {problem}");
}

#[test]
fn rest_has_the_roles_of_grpc() {
    if !has_program("curl") {
        return;
    }
    let (cluster, ca) = secure(1);
    let url = |path: &str| format!("https://{}{path}", cluster.client_address(1));
    let shop = bearer(&cluster, "portal", "shop");
    let rival = bearer(&cluster, "portal", "rival");
    let drill = bearer(&cluster, "drill", "weekly");
    let shop = ["--header", &shop];
    let rival = ["--header", &rival];
    let bank = ca.client("gateway", "bank");
    let order = json!({ "order_id": ORDER, "account_id": "shop.buyer", "series_code": "CPN", "quantity": 1 });
    let payment =
        json!({ "gateway": "bank", "payment_id": "p-1", "order_id": ORDER, "amount_idr": 10_000 });

    let place = |options: &[&str]| curl(&ca, &url("/v1/orders"), options, Some(&order));
    assert_problem(place(&[]), 401, "CREDENTIALS_INVALID");
    assert_problem(place(&rival), 403, "NOT_PERMITTED");
    assert_problem(place(&["--header", &drill]), 403, "NOT_PERMITTED");
    assert_problem(
        place(&["--header", &drill, "--header", "stampede-drill: 7"]),
        404,
        "SERIES_UNKNOWN",
    );
    assert_eq!(curl(&ca, &url("/v1/orders"), &[], Some(&json!("credentials come first"))).0, 401);
    assert_eq!(place(&shop).0, 200);
    assert_problem(curl(&ca, &url("/v1/payments"), &shop, Some(&payment)), 403, "NOT_PERMITTED");
    for version in ["--http1.1", "--http2"] {
        let certificate =
            [version, "--cert", &format!("{bank}/tls.crt"), "--key", &format!("{bank}/tls.key")];
        let (status, paid) = curl(&ca, &url("/v1/payments"), &certificate, Some(&payment));
        assert_eq!(
            json!([status, paid["outcome"], paid["serials"]["codes"]]),
            json!([200, "applied", []]),
            "a gateway gets no codes"
        );
    }

    let read = |options: &[&str]| curl(&ca, &url(&format!("/v1/orders/{ORDER}")), options, None);
    assert_problem(read(&rival), 404, "ORDER_UNKNOWN");
    let code = read(&shop).1["order"]["serials"]["codes"][0].as_str().unwrap().to_owned();
    for path in [format!("/v1/stamps/{code}"), format!("/v1/stamps/{code}/qr")] {
        assert_eq!(curl(&ca, &url(&path), &[], None).0, 401, "{path}");
    }
    for options in [&[][..], &shop] {
        let (status, checked) = curl(&ca, &url(&format!("/verify/api/{code}")), options, None);
        assert_eq!(
            json!([status, checked["status"], checked["order_id"]]),
            json!([200, "issued", ""])
        );
    }
    for path in [
        format!("/verify/api/{code}"),
        format!("/v1/orders/{ORDER}"),
        "/v1/openapi.json".to_owned(),
    ] {
        assert_problem(
            curl(&ca, &url(&path).replace("https:", "http:"), &[], None),
            403,
            "TLS_REQUIRED",
        );
    }
}

/// Replaces the only node by a cluster that is restored from `target`, and holds traffic.
fn restore_in_place(cluster: &mut Cluster, target: &str) {
    cluster.kill(1);
    cluster.wipe_disk(1);
    let mut restore = Command::new(env!("CARGO_BIN_EXE_stampede"));
    restore
        .args(["backup", "restore", target, "--yes", "--hold"])
        .args(cluster.command(1).get_args().skip(1));
    assert_ok(&restore.output().unwrap());
    cluster.start_and_wait(1);
    cluster.json(None, &["init"]);
    cluster.until_leader();
}

#[test]
fn portal_redeems_only_its_own_genuine_receipts_and_each_step_has_its_role() {
    if !has_program("curl") {
        return;
    }
    let (mut cluster, ca) = secure(1);
    let address = cluster.client_address(1);
    let target = cluster.path("backups").display().to_string();
    let shop = bearer(&cluster, "portal", "shop");
    let rival = bearer(&cluster, "portal", "rival");
    let post = |key: &str, path: &str, body: Value| {
        curl(&ca, &format!("https://{address}/v1/{path}"), &["--header", key], Some(&body))
    };
    cluster.json(None, &["backup", "create", &target]);
    post(
        &shop,
        "orders",
        json!({ "order_id": ORDER, "account_id": "shop.buyer", "series_code": "CPN", "quantity": 1 }),
    );
    let sale = cluster.pay(ORDER)["recovery_receipt"].clone();
    let (_, stamped) = post(
        &shop,
        &format!("orders/{ORDER}/stamps"),
        json!({ "document_sha256": "ab".repeat(32) }),
    );
    let receipt = stamped["recovery_receipt"].as_str().unwrap();
    restore_in_place(&mut cluster, &target);

    let redeem = |key: &str, body: Value| post(key, "receipts", body);
    let altered = format!(
        "{}{}{}",
        &receipt[..20],
        if &receipt[20..21] == "A" { "B" } else { "A" },
        &receipt[21..]
    );
    for text in [&altered, &receipt[..receipt.len() - 4], ""] {
        assert_problem(redeem(&shop, json!({ "recovery_receipt": text })), 400, "INVALID_FIELD");
    }
    assert_problem(redeem(&rival, json!({ "recovery_receipt": receipt })), 403, "NOT_PERMITTED");
    assert_problem(
        redeem(&rival, json!({ "recovery_receipt": sale, "account_id": "shop.buyer" })),
        403,
        "NOT_PERMITTED",
    );
    assert_refused(&cluster.stampede(&["order", "get", ORDER]), 7, "ORDER_UNKNOWN");
    let (status, redeemed) = redeem(&shop, json!({ "recovery_receipt": receipt }));
    assert_eq!(
        json!([status, redeemed["code"], redeemed["receipt"]["replayed"]]),
        json!([200, stamped["code"], false])
    );
    assert_problem(redeem(&rival, json!({ "recovery_receipt": sale })), 404, "ORDER_UNKNOWN");
    cluster.json(
        None,
        &["stamp", "verify", stamped["code"].as_str().unwrap(), "--sha256", &"ab".repeat(32)],
    );

    let [operator, clerk, auditor] =
        ["operator", "clerk", "auditor"].map(|role| ca.client(role, "any"));
    for (allowed, denied, command) in
        [(&operator, &clerk, &["resume"][..]), (&clerk, &operator, &["finish", "--no-payouts"])]
    {
        let command = [&["recover"], command].concat();
        assert_refused(&run_as(&cluster, denied, &command), 4, "NOT_PERMITTED");
        assert_ok(&run_as(&cluster, allowed, &command));
    }
    for folder in [&operator, &clerk, &auditor] {
        assert_eq!(assert_ok(&run_as(&cluster, folder, &["recover", "status"]))["open"], false);
    }
    cluster.json(None, &["check", "invariants"]);
}
