//! `stampede order history`: an order's events, with the commands that the ledger refused.

use serde_json::Value;
use stampede_console::limits::SEARCH_REFUSALS_MAX;
use stampede_proto::admin::GetOrderHistoryRequest;
use stampede_proto::v1;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;

use super::search::story;
use super::{call, console, order_id, pay, place, submit};
use crate::harness::Cluster;
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

/// Runs a command that the ledger must refuse.
fn refuse(cluster: &Cluster, line: &str) {
    let output = cluster.run(line);
    assert!(!output.status.success(), "{line}");
}

/// Returns each event of the order, with its reason if it has one.
fn events(cluster: &Cluster, order: u32) -> Vec<String> {
    let rows = cluster.json(None, &["order", "history", &order_id(order)]);
    let tell = |row: &Value| {
        let words = [&row["event"], &row["reason"]].map(Value::as_str);
        words.into_iter().flatten().collect::<Vec<_>>().join(" ")
    };
    rows.as_array().unwrap().iter().map(tell).collect()
}

#[test]
fn history_shows_refusals_among_the_events_and_survives_a_crash() {
    let mut cluster = one_node();
    let id = order_id(1);
    refuse(&cluster, &format!("order place --series NON --order-id {id}"));
    assert_eq!(events(&cluster, 1), ["order_refused SERIES_UNKNOWN"]);
    assert_eq!(story(&cluster, 1), ["refused Order SERIES_UNKNOWN"]);

    submit(&cluster, [place(1, 1), pay("bank/good", 1, 10_000), pay("bank/again", 1, 10_000)]);
    refuse(&cluster, &format!("order cancel {id}"));
    refuse(&cluster, "refund settle bank/again --amount-idr 9000 --reference t-1");
    let expected = [
        "order_refused SERIES_UNKNOWN",
        "order_placed",
        "payment_recorded",
        "order_issued",
        "payment_recorded refund_due_already_paid",
        "refund_due already_paid",
        "cancellation_refused ORDER_ISSUED",
        "refund_refused REFUND_AMOUNT_WRONG",
    ];
    assert_eq!(events(&cluster, 1), expected);

    cluster.kill(1);
    cluster.start(1);
    cluster.until_leader();
    assert_eq!(events(&cluster, 1), expected);
}

#[test]
fn history_names_no_account_and_no_code() {
    let cluster = one_node();
    submit(&cluster, [place(1, 1), pay("bank/good", 1, 10_000)]);
    let request = GetOrderHistoryRequest { order_id: order_id(1) };
    let history = console(&cluster, 1, async |client| client.get_order_history(request).await);

    let order = history.unwrap().order.unwrap();
    assert_eq!(order.account_id, "");
    assert_eq!(order.serials.unwrap().codes, [""; 0]);
}

#[test]
fn order_that_no_command_names_leads_to_the_logs() {
    let cluster = one_node();
    let output = cluster.stampede(&["order", "history", &order_id(1)]);

    let advice = stderr_of(&output);
    assert!(!output.status.success());
    assert!(advice.contains(&format!("search the nodes' logs for {}", order_id(1))), "{advice}");
}

#[test]
fn flood_of_refusals_hides_no_other_event() {
    let cluster = one_node();
    let cancel = v1::CancelOrderRequest { order_id: order_id(1) };
    let cancel = v1::Command { command: Some(v1::command::Command::CancelOrder(cancel)) };
    let commands = vec![cancel; SEARCH_REFUSALS_MAX + 1];
    let batch = v1::SubmitBatchRequest { batch_id: 0, commands };
    let send = async |channel| IssuanceServiceClient::new(channel).submit_batch(batch).await;
    call(&cluster.client_address(1), send).unwrap();
    submit(&cluster, [place(1, 1)]);

    let shown = events(&cluster, 1);
    assert_eq!(shown.len(), SEARCH_REFUSALS_MAX + 1);
    assert_eq!(shown.last().unwrap(), "order_placed");
    let output = cluster.stampede(&["order", "history", &order_id(1)]);
    assert!(stderr_of(&output).contains("too long to show whole"));
}
