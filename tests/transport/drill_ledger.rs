//! Calls and notifications for a drill's ledger, beside real ones with the same ids.

use futures_util::{StreamExt as _, TryStreamExt as _};
use stampede_gateways::{Outcome, Source};
use stampede_proto::admin::drill_ledger_service_client::DrillLedgerServiceClient;
use stampede_proto::admin::{
    ExportLogRequest, GetStatusRequest, GetWebhookSecretRequest, ListOrdersRequest,
    ListRefundsDueRequest, OpenSeriesRequest, Totals, TriggerSnapshotRequest, WatchLedgerRequest,
};
use stampede_proto::v1::{
    GetOrderRequest, PlaceOrderRequest, RecordPaymentRequest, SerialStatus, VerifySerialRequest,
};
use stampede_test_support::sales::{order_request, payment_request};
use tokio::time::{sleep, timeout};
use tonic::{Code, Request};

use crate::gateways::{
    ORDER, invoice, midtrans, midtrans_notice, paid, send_to, start_with_order, status_and_outcome,
};
use crate::support::{TEST_TIMEOUT, TOKEN, TestNode, channel, info, ok, series, start_with_series};

const REAL: &str = "";
const DRILL: &str = "7";

fn of<T>(drill: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if drill != REAL {
        request.metadata_mut().insert("stampede-drill", drill.parse().unwrap());
    }
    request
}

fn order(account: &str) -> PlaceOrderRequest {
    order_request(ORDER, account, "AAA", 2)
}

fn payment(id: &str) -> RecordPaymentRequest {
    payment_request("bank", id, ORDER, 20_000)
}

/// A node with one unpaid order in the real ledger, and one with the same id in the drill's.
async fn start() -> TestNode {
    let mut node = start_with_order().await;
    node.admin.open_series(of(DRILL, series("AAA"))).await.unwrap();
    node.client.place_order(of(DRILL, order("tester"))).await.unwrap();
    node
}

async fn first_code(node: &mut TestNode, drill: &str) -> String {
    let request = GetOrderRequest { order_id: ORDER.into(), ..GetOrderRequest::default() };
    let order = ok(node.client.get_order(of(drill, request)).await).order.unwrap();
    order.serials.unwrap().codes.remove(0)
}

async fn verify(node: &mut TestNode, drill: &str, code: &str) -> SerialStatus {
    let request = VerifySerialRequest { code: code.into(), ..VerifySerialRequest::default() };
    ok(node.client.verify_serial(of(drill, request)).await).status()
}

async fn totals(node: &mut TestNode, drill: &str) -> Totals {
    ok(node.admin.get_status(of(drill, GetStatusRequest {})).await).totals.unwrap()
}

/// Money received, refunds due, and the accounts of all orders.
async fn books(node: &mut TestNode, drill: &str) -> (i64, usize, Vec<String>) {
    let totals = totals(node, drill).await;
    let due =
        ok(node.admin.list_refunds_due(of(drill, ListRefundsDueRequest::default())).await).refunds;
    let orders = ok(node.admin.list_orders(of(drill, ListOrdersRequest::default())).await).orders;
    (totals.received_idr, due.len(), orders.into_iter().map(|order| order.account_id).collect())
}

#[tokio::test]
async fn neither_ledger_shows_the_other() {
    let mut node = start().await;
    for id in ["once", "twice"] {
        node.client.record_payment(of(DRILL, payment(id))).await.unwrap();
    }
    assert_eq!(books(&mut node, REAL).await, (0, 0, vec!["portal-1".to_owned()]));
    assert_eq!(books(&mut node, DRILL).await, (40_000, 1, vec!["tester".to_owned()]));
    assert_eq!(books(&mut node, "8").await, (0, 0, Vec::new()));

    let real = ok(node.client.record_payment(payment("once")).await);
    assert!(!real.receipt.unwrap().replayed && real.serials.is_some());
    let status = ok(node.admin.get_status(of(DRILL, GetStatusRequest {})).await);
    assert_eq!((status.drill_id, status.real_totals.unwrap().received_idr), (7, 20_000));

    // The real order and its payment, and the drill's order and two payments.
    for (drill, commands, other) in [(REAL, 3, "tester"), (DRILL, 4, "portal-1")] {
        let events = ok(node.admin.watch_ledger(of(drill, WatchLedgerRequest::default())).await);
        let entries = events
            .try_filter_map(async |answer| Ok(answer.entry))
            .take(commands)
            .try_collect::<Vec<_>>();
        let shown = format!("{:?}", timeout(TEST_TIMEOUT, entries).await.unwrap().unwrap());
        assert!(
            shown.contains("once")
                && shown.contains("twice") == (drill == DRILL)
                && !shown.contains(other),
            "{shown}"
        );
    }
    let log = ok(node.admin.export_log(of(DRILL, ExportLogRequest { from_index: 1 })).await);
    let shown = format!("{:?}", log.try_collect::<Vec<_>>().await.unwrap());
    assert!(shown.contains("tester") && !shown.contains("portal-1"), "{shown}");
}

#[tokio::test]
async fn test_stamp_is_never_valid_and_a_drill_cannot_verify_a_real_one() {
    let mut node = start().await;
    for drill in [REAL, DRILL] {
        node.client.record_payment(of(drill, payment("once"))).await.unwrap();
    }
    let real = first_code(&mut node, REAL).await;
    let test = first_code(&mut node, DRILL).await;
    assert_eq!(verify(&mut node, REAL, &real).await, SerialStatus::Issued);
    assert_eq!(verify(&mut node, REAL, &test).await, SerialStatus::Test);
    assert_eq!(verify(&mut node, DRILL, &test).await, SerialStatus::Issued);
    assert_eq!(verify(&mut node, DRILL, &real).await, SerialStatus::Forged);
}

#[tokio::test]
async fn webhook_secret_opens_only_its_own_drill() {
    let mut node = start().await;
    let mut service = DrillLedgerServiceClient::new(channel(&node.admin_address).await);
    assert_eq!(
        service.get_webhook_secret(GetWebhookSecretRequest {}).await.unwrap_err().code(),
        Code::InvalidArgument
    );
    let secret = ok(service.get_webhook_secret(of(DRILL, GetWebhookSecretRequest {})).await).secret;
    let notice = midtrans_notice(&secret, ORDER, "200", "20000.00", "settlement");
    let address = node.webhook_address.clone();
    let post = async |route, token, body: &str| {
        status_and_outcome(&send_to(&address, route, token, body.to_owned()).await)
    };
    let invoice = invoice("inv-1", ORDER, "PAID").to_string();

    assert_eq!(midtrans(&node, notice.clone()).await, "401 forged");
    assert_eq!(post("xendit", &secret, &invoice).await, "401 forged");
    assert_eq!(post("drill/8/midtrans", "", &notice).await, "401 forged");
    assert_eq!(post("drill/7/midtrans", "", &paid(ORDER, "20000.00")).await, "401 forged");
    assert_eq!(post("drill/7/xendit", TOKEN, &invoice).await, "401 forged");
    assert_eq!(post("drill/7/midtrans", "", &notice).await, "200 recorded");
    assert_eq!(post("drill/7/xendit", &secret, &invoice).await, "200 refund_due");
    assert_eq!((books(&mut node, REAL).await.0, books(&mut node, DRILL).await.0), (0, 40_000));
    assert_eq!(Source::ALL.map(|source| node.notices.of(source, Outcome::Recorded)), [0, 0]);
}

#[tokio::test]
async fn unpaid_order_of_a_drill_expires() {
    let mut node = start_with_series().await;
    node.admin
        .open_series(of(DRILL, OpenSeriesRequest { payment_window_ms: 1_000, ..series("AAA") }))
        .await
        .unwrap();
    node.client.place_order(of(DRILL, order("tester"))).await.unwrap();
    let expired = async {
        while totals(&mut node, DRILL).await.orders_expired == 0 {
            sleep(std::time::Duration::from_millis(50)).await;
        }
    };
    timeout(TEST_TIMEOUT, expired).await.unwrap();
    assert_eq!(node.totals().await.orders_expired, 0);
}

/// A call that was meant for a drill must never fall through to the real ledger.
#[tokio::test]
async fn bad_id_or_another_method_is_refused() {
    let mut node = start_with_series().await;
    for id in ["0", "-1", "seven", " ", "18446744073709551616"] {
        assert_eq!(
            node.client.place_order(of(id, order("tester"))).await.unwrap_err().code(),
            Code::InvalidArgument,
            "{id:?}"
        );
    }
    let refused = node
        .admin
        .trigger_snapshot(of(DRILL, TriggerSnapshotRequest::default()))
        .await
        .unwrap_err();
    assert_eq!(info(&refused).reason, "NOT_PERMITTED");
    assert_eq!(books(&mut node, REAL).await, (0, 0, Vec::new()));
}
