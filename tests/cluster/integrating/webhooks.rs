//! Tests of webhook notifications from payment gateways, which may arrive at any node.

use serde_json::{Value, json};
use stampede_test_support::has_program;
use stampede_test_support::http::Request;

use crate::harness::{Cluster, XENDIT_TOKEN, until};
use crate::support::notifications::{self, settlement};
use crate::support::output::stderr_of;
use crate::support::programs::type_at_terminal;
use crate::support::steps::{Steps as _, midtrans_keys};

/// Posts an invoice callback to one node. Returns the command's exit code, the response and the
/// standard error.
fn post(
    cluster: &Cluster,
    node: u64,
    timeout: &str,
    invoice: &Value,
) -> (Option<i32>, Value, String) {
    let headers = json!({ "x-callback-token": XENDIT_TOKEN });
    replay(
        cluster,
        node,
        timeout,
        &json!({ "gateway": "xendit", "headers": headers, "body": invoice.to_string() }),
    )
}

fn replay(
    cluster: &Cluster,
    node: u64,
    timeout: &str,
    notice: &Value,
) -> (Option<i32>, Value, String) {
    let flags = format!("--timeout {timeout} -o json");
    let sent = notifications::replay(cluster, node, &notice.to_string(), &flags);
    let stderr = stderr_of(&sent);
    (
        sent.status.code(),
        serde_json::from_slice::<Value>(&sent.stdout).unwrap_or_default()[0].clone(),
        stderr,
    )
}

/// Posts an invoice once, as a gateway does, and asserts that the node asks for a retry.
fn assert_asked_to_retry(cluster: &Cluster, node: u64, invoice: &Value) {
    let request = Request::post(&cluster.webhook_address(node), "/v1/webhooks/xendit");
    let reply = request.header("x-callback-token", XENDIT_TOKEN).json(invoice).send().unwrap();
    assert_eq!(reply.status, 503, "{reply:?}");
}

fn invoice(id: &str, order: &Value) -> Value {
    json!({ "id": id, "external_id": order, "status": "PAID", "amount": 10_000 })
}

#[test]
fn notification_at_follower_is_idempotent_across_failover() {
    let mut cluster = Cluster::running();
    let order = &cluster.json(None, &["order", "place", "--series", "CPN"])["order_id"];
    let leader = cluster.until_leader();
    let followers = cluster.others(leader);
    let (code, row, _) = post(&cluster, followers[0], "60s", &invoice("inv-1", order));
    assert_eq!((code, &row["outcome"]), (Some(0), &json!("recorded")), "{row}");
    let order = order.as_str().unwrap();
    let issued = cluster.json(Some(followers[1]), &["order", "get", order]);
    assert_eq!((&issued["state"], &issued["paid_by"]), (&json!("issued"), &json!("xendit/inv-1")));

    cluster.kill(leader);
    until("another leads", || cluster.leader().is_some());
    for node in &followers {
        let (code, row, _) = post(&cluster, *node, "60s", &invoice("inv-1", &json!(order)));
        assert_eq!((code, &row["outcome"]), (Some(0), &json!("replayed")), "{row}");
    }
    assert_eq!(cluster.json(None, &["order", "get", order])["codes"], issued["codes"]);
}

#[test]
fn notification_for_unknown_order_names_its_refund() {
    let cluster = Cluster::running();
    let (code, row, _) = post(&cluster, 1, "60s", &invoice("inv-1", &json!("of-another-system")));
    assert!(code == Some(0) && row["payment"].is_string(), "{row}");
    assert_eq!(cluster.json(None, &["refund", "list", "--all"])[0]["payment"], row["payment"]);
}

#[test]
fn gateway_is_asked_to_retry_until_majority_returns() {
    let mut cluster = Cluster::running();
    let order = &cluster.json(None, &["order", "place", "--series", "CPN"])["order_id"];
    let survivor =
        cluster.nodes().into_iter().find(|node| Some(*node) != cluster.leader()).unwrap();
    let others = cluster.others(survivor);
    for node in &others {
        cluster.kill(*node);
    }
    assert_asked_to_retry(&cluster, survivor, &invoice("inv-1", order));
    let (code, answer, stderr) = post(&cluster, survivor, "4s", &invoice("inv-1", order));
    assert_eq!((code, &answer["status"]), (Some(3), &json!(503)), "not taken: {stderr}");
    let may_come_again = [r#""effect":"retry""#, r#""effect":"unknown""#]
        .iter()
        .any(|effect| stderr.contains(effect));
    assert!(stderr.contains(r#""outcome":"unavailable""#) && may_come_again, "{stderr}");
    for node in others {
        cluster.start(node);
    }
    let (code, row, _) = post(&cluster, survivor, "60s", &invoice("inv-1", order));
    assert_eq!(code, Some(0), "{row}");
    let found = cluster.json(None, &["order", "get", order.as_str().unwrap()]);
    assert_eq!((&found["state"], &found["paid_by"]), (&json!("issued"), &json!("xendit/inv-1")));
}

#[test]
fn payment_recorded_by_runbook_matches_later_notification() {
    const KEY: &str = "SB-server-key-of-the-test";
    let keys = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(keys.path(), KEY).unwrap();
    let cluster =
        Cluster::running_with(&[&format!("gateways.midtrans_keys_file={}", keys.path().display())]);
    let order = cluster.place(1);
    let tell = |fraud_status: &str| {
        let mut body = settlement(&order, "10000.00", KEY);
        body["fraud_status"] = fraud_status.into();
        replay(&cluster, 1, "60s", &json!({ "gateway": "midtrans", "body": body.to_string() })).1
            ["outcome"]
            .clone()
    };
    assert_eq!(tell("a-word-of-next-year"), "unknown");

    until("it is logged", || cluster.log(1).contains("\"event\":\"webhook_notice\""));
    let log = cluster.log(1);
    let noted = log.lines().find(|line| line.contains("\"event\":\"webhook_notice\"")).unwrap();
    let noted: Value = serde_json::from_str(noted).unwrap();
    let (gateway, payment_id) = noted["payment"].as_str().unwrap().split_once('/').unwrap();
    let runbook = include_str!(
        "../../../cluster-config/monitoring/runbooks/StampedePaymentNoticesUnrecorded.md"
    );
    let command =
        runbook.lines().find_map(|line| line.strip_prefix("stampede order pay ")).unwrap();
    let words = command.split(' ').map(|word| match word {
        "ORDER_ID" => noted["order"].as_str().unwrap(),
        "GATEWAY" => gateway,
        "PAYMENT_ID" => payment_id,
        "RUPIAH" => "10000",
        word => word,
    });
    let words: Vec<&str> = ["order", "pay"].into_iter().chain(words).collect();
    assert_eq!(cluster.json(None, &words)["outcome"], "applied");

    assert_eq!(tell("accept"), "replayed");
    assert_eq!(cluster.json(None, &["refund", "list"]), json!([]), "stamps, or money: never both");
}

#[test]
fn replay_goes_on_after_a_stuck_line_and_lists_it() {
    const KEY: &str = "SB-server-key-of-the-test";
    let mut cluster = Cluster::new(1);
    let keys = midtrans_keys(&cluster, &format!("\u{feff}{KEY}\r\n"));
    cluster.start_with(
        1,
        &[
            &keys,
            &format!("gateways.midtrans_status_address=127.0.0.1:{}", crate::harness::free_port()),
        ],
    );
    cluster.until_started(1);
    cluster.form();
    let order = &cluster.json(None, &["order", "place", "--series", "CPN"])["order_id"];
    let stuck = settlement("shop-1", "10000.00", KEY);
    let saved = json!([
        {"gateway": "midtrans", "body": stuck},
        {"gateway": "xendit", "headers": {"X-Callback-Token": [XENDIT_TOKEN]}, "body": invoice("inv-1", order)},
    ]);
    let saved = format!("\u{feff}{saved:#}");
    let sent = notifications::replay(&cluster, 1, &saved, "--timeout=1s -ojson");
    let rows = serde_json::from_slice::<Value>(&sent.stdout).unwrap();
    let said = stderr_of(&sent);
    assert_eq!([&rows[0]["outcome"], &rows[1]["outcome"]], ["unavailable", "recorded"], "{said}");
    assert!(sent.status.code() == Some(12) && said.contains("first lines: 2)"), "{said}");
}

#[test]
fn terminal_asks_before_recording_money_that_issues_nothing() {
    if !has_program("script") {
        return;
    }
    let cluster = Cluster::running();
    let order = cluster.place(1);
    let pay = |amount: &str, reply: &str| {
        let server = cluster.client_address(1);
        let payment = format!("--gateway bank --payment-id p-{amount} --amount-idr {amount}");
        let (code, screen) =
            type_at_terminal(&format!("order pay {order} {payment} --server {server}"), reply);
        (code, screen.contains("the order costs Rp10 000"))
    };
    assert_eq!(pay("1000", "\n"), (5, true));
    assert_eq!(cluster.json(None, &["payment", "list"]), json!([]));
    assert_eq!(pay("1000", "y\n"), (0, true));
    assert_eq!(pay("10000", ""), (0, false));
}
