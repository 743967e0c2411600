//! A buyer who pays in time gets the stamps, whatever delays the report. All settings are defaults.

use std::time::Duration;

use serde_json::{Value, json};
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::midtrans::SERVER_KEY;
use stampede_test_support::gateways::script::{Answer, Script};
use stampede_test_support::http::Request;

use crate::harness::{Cluster, XENDIT_TOKEN, until};
use crate::support::notifications::settlement;
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, midtrans_keys};

/// Longer than the window of [`open_series`] and its grace period.
const RESERVATION: Duration = Duration::from_secs(7);

fn open_series(cluster: &Cluster) {
    cluster.json(None, &["series", "open", "FST", "--capacity", "2", "--payment-window", "4s"]);
}

fn place(cluster: &Cluster) -> String {
    let placed = cluster.json(None, &["order", "place", "--series", "FST"]);
    placed["order_id"].as_str().unwrap().to_owned()
}

fn state(cluster: &Cluster, order: &str) -> Value {
    cluster.json(None, &["order", "get", order, "--timeout", "60s"])["state"].clone()
}

fn notify(cluster: &Cluster, gateway: &str, body: &Value) -> u16 {
    let request = Request::post(&cluster.webhook_address(1), &format!("/v1/webhooks/{gateway}"));
    request.json(body).headers(&[("x-callback-token", XENDIT_TOKEN)]).send().unwrap().status
}

fn with_midtrans() -> (Cluster, Gateways) {
    let mut cluster = Cluster::new(1);
    let gateways = Gateways::scripted(Script::default());
    cluster.settings = vec![
        midtrans_keys(&cluster, SERVER_KEY),
        format!("gateways.midtrans_status_address={}", gateways.midtrans),
    ];
    cluster.start_and_wait(1);
    cluster.form();
    open_series(&cluster);
    (cluster, gateways)
}

#[test]
fn outage_across_the_deadline_gives_no_stamps_to_new_buyers() {
    let mut cluster = Cluster::running();
    open_series(&cluster);
    let orders = [(); 2].map(|()| place(&cluster));
    let invoice = |order: &str| {
        json!({
            "id": format!("inv-{order}"), "external_id": order, "status": "PAID",
            "amount": 10_000, "paid_amount": 10_000, "currency": "IDR",
        })
    };

    cluster.kill(2);
    cluster.kill(3);
    assert_eq!(notify(&cluster, "xendit", &invoice(&orders[0])), 503);
    std::thread::sleep(RESERVATION);
    cluster.start(2);
    cluster.start(3);
    until("the orders are held", || (1..=3).any(|node| cluster.log(node).contains("orders_held")));
    let leader = cluster.until_leader();

    // The hold is in the ledger, so the next leader keeps it.
    let other = if leader == 2 { "3" } else { "2" };
    until("another node leads", || {
        cluster.stampede(&["leader", "transfer", "--to", other]).status.success()
    });
    std::thread::sleep(Duration::from_secs(1));
    let newcomer = cluster.stampede(&["order", "place", "--series", "FST"]);
    assert!(stderr_of(&newcomer).contains("STOCK_EXHAUSTED"), "{newcomer:?}");

    assert_eq!(cluster.json(None, &["check", "invariants"])["violations"], json!([]));

    for order in &orders {
        assert_eq!(notify(&cluster, "xendit", &invoice(order)), 200);
        assert_eq!(state(&cluster, order), "issued");
    }
}

#[test]
fn payment_during_an_outage_is_found_by_a_poll() {
    let (mut cluster, gateways) = with_midtrans();
    let order = place(&cluster);
    cluster.kill(1);
    gateways.script().statuses.insert(order.clone(), settlement(&order, "10000.00", SERVER_KEY));
    std::thread::sleep(RESERVATION);

    cluster.start_and_wait(1);
    until("the order is issued", || state(&cluster, &order) == "issued");
}

#[test]
fn throttled_status_api_only_delays_the_stamps_and_holds_no_unpaid_order() {
    let (cluster, gateways) = with_midtrans();
    gateways.script().answer = Some(Answer::Failure(429));
    let paid = place(&cluster);
    let unpaid = place(&cluster);
    // No poll finds a charge with a suffix, so only the remembered notification can.
    let charge = format!("{paid}-2");
    assert_eq!(notify(&cluster, "midtrans", &settlement(&charge, "10000.00", SERVER_KEY)), 503);

    until("the unpaid order has expired", || state(&cluster, &unpaid) == "expired");
    assert_eq!(state(&cluster, &paid), "awaiting_payment");
    let calls = gateways.script().requests.len();
    assert!(calls <= 8, "{calls} calls show no backoff");

    gateways.script().statuses.insert(charge.clone(), settlement(&charge, "10000.00", SERVER_KEY));
    gateways.script().answer = None;
    until("the paid order is issued", || state(&cluster, &paid) == "issued");
}
