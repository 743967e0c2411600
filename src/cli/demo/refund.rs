//! The demo's first refund: a buyer pays for a cancelled order, and the leader returns the money.
//!
//! The order is issued no stamps, so the user's first purchase still gets the first serial number.

use stampede_base::exit::{Code, Failure};
use stampede_client::connection::{Call, Servers};
use stampede_client::terminal::print_line;
use stampede_proto::admin::refund_service_client::RefundServiceClient;
use stampede_proto::admin::{RefundPolicy, SetRefundPolicyRequest};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_proto::v1::{
    CancelOrderRequest, GetPaymentRequest, PlaceOrderRequest, RecordPaymentRequest,
};
use tokio::time::{Instant, sleep};

use super::gateway::GATEWAY;
use super::{POLL, SERIES, START_TIMEOUT};
use crate::output::rupiah;

const DAILY_CAP_IDR: i64 = 100_000_000;
const PAYMENT_ID: &str = "demo-paid-too-late";

/// Turns automatic refunds on, and returns the payment that is to arrive too late.
pub(super) async fn prepare(
    admins: &Servers,
    clients: &Servers,
) -> Result<RecordPaymentRequest, Failure> {
    let call = Call::write("preparing a refund", "stampede settings get", "stampede demo");
    let policy = RefundPolicy {
        version: 1,
        midtrans: true,
        daily_cap_idr: DAILY_CAP_IDR,
        ..RefundPolicy::default()
    };
    admins
        .send(
            &call,
            RefundServiceClient::set_refund_policy,
            &SetRefundPolicyRequest { policy: Some(policy) },
        )
        .await?;
    let order_id = uuid::Uuid::now_v7().to_string();
    let order = PlaceOrderRequest {
        order_id: order_id.clone(),
        account_id: "demo.late-buyer".to_owned(),
        series_code: SERIES.to_owned(),
        quantity: 2,
    };
    let amount_idr = clients.send(&call, Client::place_order, &order).await?.amount_idr;
    clients
        .send(&call, Client::cancel_order, &CancelOrderRequest { order_id: order_id.clone() })
        .await?;
    let gateway = GATEWAY.to_owned();
    let payment_id = PAYMENT_ID.to_owned();
    let method = "gopay".to_owned();
    Ok(RecordPaymentRequest {
        gateway,
        payment_id,
        order_id,
        amount_idr,
        method,
        ..Default::default()
    })
}

/// Records the payment, and reports when the ledger shows its refund as paid.
pub(super) async fn show(clients: &Servers, payment: &RecordPaymentRequest) -> Result<(), Failure> {
    let look_up = format!("stampede payment get {GATEWAY}/{PAYMENT_ID}");
    print_line(&format!(
        "\nA refund, through a simulated Midtrans inside this demo. No real gateway is \
         called.\n\n\x20 a buyer pays {} for a cancelled order, so a refund is due",
        rupiah(payment.amount_idr)
    ));
    clients
        .send(
            &Call::write("recording the payment", &look_up, "stampede demo"),
            Client::record_payment,
            payment,
        )
        .await?;
    let request = GetPaymentRequest {
        gateway: GATEWAY.to_owned(),
        payment_id: PAYMENT_ID.to_owned(),
        ..Default::default()
    };
    let deadline = Instant::now() + START_TIMEOUT;
    while Instant::now() < deadline {
        let found =
            clients.send(&Call::read("reading the refund"), Client::get_payment, &request).await?;
        if found.payment.and_then(|payment| payment.refund?.settled).is_some() {
            print_line(&format!("  the refund is paid: see `{look_up}`"));
            return Ok(());
        }
        sleep(POLL).await;
    }
    Err(Failure::new(
        Code::Failed,
        "the demo's refund is not paid yet",
        format!("`{look_up}` shows where it is"),
    ))
}
