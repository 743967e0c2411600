//! What the API does by its caller, and what an operator finds of a request, on one secure node.

use std::fs;

use serde_json::{Value, json};
use stampede_test_support::has_program;

use super::rest::{ORDER, bearer, curl};
use super::{Ca, secure};
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::programs::curl_command;

#[test]
fn secure_node_serves_portals() {
    if !has_program("curl") {
        return;
    }
    let (cluster, ca) = secure(1);
    let shop = bearer(&cluster, "portal", "shop");
    personal_numbers_are_found_after_each_prefix(&cluster, &ca, &shop);
    repeats_show_each_role_its_own_part(&cluster, &ca, &shop);
    log_knows_each_request(&cluster, &ca, &shop);
    plaintext_gets_no_challenge_and_tls_gets_hsts(&cluster, &ca);

    let large = cluster.path("large.json");
    let url = url(&cluster, "/v1/batches");
    fs::write(&large, " ".repeat(5_000_000)).unwrap();
    let body = format!("@{}", large.display());
    for _ in 0..5 {
        let options = [
            "--http2",
            "-H",
            &shop,
            "-H",
            "Content-Type: application/json",
            "--data-binary",
            &body,
        ];
        assert_eq!(curl(&ca, &url, &options, None).0, 413);
    }
}

fn url(cluster: &Cluster, path: &str) -> String {
    format!("https://{}{path}", cluster.client_address(1))
}

fn order(order_id: &str, account_id: &str) -> Value {
    json!({ "order_id": order_id, "account_id": account_id, "series_code": "CPN", "quantity": 1 })
}

fn personal_numbers_are_found_after_each_prefix(cluster: &Cluster, ca: &Ca, shop: &str) {
    let file = cluster.path("mart.key");
    let create = ["key", "create", "portal", "mart", "--accounts", "m24-"];
    cluster.json(None, &[&create[..], &["--file", file.to_str().unwrap()]].concat());
    let mart = format!("Authorization: Bearer {}", fs::read_to_string(file).unwrap().trim());
    let rows = [
        (shop, "shop.9901010101900001", 400),
        (shop, "shop.1234567890", 200),
        (&mart, "m24-0800-0000-0001", 400),
        (&mart, "m24-1234567890", 200),
        // The answer must not tell whether another portal has this account.
        (&mart, "shop.9901010101900001", 403),
    ];
    for (number, (key, account, status)) in rows.into_iter().enumerate() {
        let order = order(&format!("0191b1c2-7a00-7000-8000-00000000010{number}"), account);
        assert_eq!(
            curl(ca, &url(cluster, "/v1/orders"), &["-H", key], Some(&order)).0,
            status,
            "{account}"
        );
    }
}

fn repeats_show_each_role_its_own_part(cluster: &Cluster, ca: &Ca, shop: &str) {
    let bank = bearer(cluster, "gateway", "bank");
    let post = |key: &str, path: &str, body: &Value| {
        curl(ca, &url(cluster, path), &["-H", key], Some(body)).1
    };
    let payment =
        json!({ "gateway": "bank", "payment_id": "p-1", "order_id": ORDER, "amount_idr": 10_000 });
    post(shop, "/v1/orders", &order(ORDER, "shop.buyer"));
    let first = post(&bank, "/v1/payments", &payment);
    post(shop, &format!("/v1/orders/{ORDER}/void"), &json!({}));
    let again = post(&bank, "/v1/payments", &payment);
    let seen = json!([
        first["present"]["order"],
        again["present"]["order"],
        again["present"]["payment"]["refund"]["state"]
    ]);
    assert_eq!(seen, json!([null, null, "due"]));
    assert_eq!(
        post(shop, "/v1/orders", &order(ORDER, "shop.buyer"))["present"]["order"]["state"],
        "voided"
    );

    let place =
        ["order", "place", "--series", "CPN", "--account", "shop.buyer", "--order-id", ORDER];
    assert!(stderr_of(&cluster.stampede(&place)).contains("no longer awaiting payment"));
    for command in
        [&place[..], &["order", "pay", ORDER, "--gateway", "bank", "--payment-id", "p-1"]]
    {
        let printed = cluster.json(None, command);
        assert_eq!(
            json!([printed["order_state"], printed["refund_state"]]),
            json!(["voided", "due"]),
            "{printed}"
        );
    }
}

/// Returns the status line and the headers, in lower case.
fn head(ca: &Ca, url: &str, options: &[&str]) -> String {
    let mut command = curl_command();
    command.args(["--cacert", &ca.folder("ca.crt"), "-o", "/dev/null", "-D", "-"]);
    String::from_utf8(command.arg(url).args(options).output().unwrap().stdout)
        .unwrap()
        .to_lowercase()
}

/// Returns the log line of the first request id in `text`.
fn line_of(cluster: &Cluster, text: &str) -> Value {
    let id = &text[text.find("req_").unwrap_or_else(|| panic!("no id in {text}"))..][..20];
    until("the log has the id", || cluster.log(1).contains(id));
    serde_json::from_str(cluster.log(1).lines().find(|line| line.contains(id)).unwrap()).unwrap()
}

fn log_knows_each_request(cluster: &Cluster, ca: &Ca, shop: &str) {
    let body = order("0191b1c2-7a00-7000-8000-000000000200", "shop.buyer").to_string();
    let write =
        ["-H", "Content-Type: application/json", "-H", "X-Request-Id: checkout-7", "-d", &body];
    let placed = line_of(
        cluster,
        &head(ca, &url(cluster, "/v1/orders"), &[&write[..], &["-H", shop]].concat()),
    );
    assert!(
        placed["log_index"].as_u64().unwrap() > 0 && placed["caller_request_id"] == "checkout-7",
        "{placed}"
    );
    let denied = line_of(cluster, &head(ca, &url(cluster, "/v1/orders"), &write));
    let read = line_of(cluster, &head(ca, &url(cluster, "/v1/stock"), &["-H", shop]));
    let in_cli = |args: &[&str]| line_of(cluster, &stderr_of(&cluster.stampede(args)));
    let refused = in_cli(&["order", "cancel", ORDER]);
    let at_admin =
        in_cli(&["refund", "settle", "bank/none", "--amount-idr", "1", "--reference", "t-1"]);
    let found = [placed, denied, read, refused, at_admin]
        .map(|line| format!("{} {}", line["method"], line["outcome"]).replace('"', ""));
    let expected = [
        "PlaceOrder OK",
        "PlaceOrder CREDENTIALS_INVALID",
        "GetStock OK",
        "CancelOrder ORDER_VOIDED",
        "SettleRefund REFUND_UNKNOWN",
    ];
    assert_eq!(found, expected);
}

fn plaintext_gets_no_challenge_and_tls_gets_hsts(cluster: &Cluster, ca: &Ca) {
    let url = url(cluster, "/v1/stock");
    let named = ["--http1.1", "-H", "Host: meterai.example"];
    let plain = head(ca, &url.replace("https:", "http:"), &named);
    assert!(
        plain.starts_with("http/1.1 403")
            && !plain.contains("www-authenticate")
            && !plain.contains("strict-"),
        "{plain}"
    );
    let secure = head(ca, &url, &named);
    assert!(
        secure.contains("www-authenticate: bearer")
            && secure.contains("strict-transport-security: max-age="),
        "{secure}"
    );
    assert!(
        !head(ca, &url, &[]).contains("strict-"),
        "it would cover every server on this machine"
    );
}
