//! `order place|pay|get|cancel`.
//!
//! Ids are made here, before the first send, and told at once: whatever happens to the connection, the caller can ask.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use uuid::Uuid;

use super::{list, void};
use crate::operations::cli::Global;
use crate::operations::cli::connection::Call;
use crate::operations::cli::exit::{Code, Failure};
use crate::operations::cli::output::{self, Record, rupiah};
use crate::proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use crate::proto::v1::{
    CancelOrderRequest, GetOrderRequest, GetOrderResponse, Order, OrderState, PaymentOutcome, PlaceOrderRequest,
    ReadConsistency, Receipt, RecordPaymentRequest, SerialRange,
};

#[derive(Debug, Subcommand)]
pub(crate) enum OrderCommand {
    /// Order stamps: they are kept for the order until it is paid, or its time is up
    Place(PlaceArgs),
    /// Note that the money for an order came, which gives it its stamps
    ///
    /// The same command again, at any time, is the same payment and not a second one. Money that can bring no stamps (a second
    /// payment, another amount, a cancelled order) is taken down, and owed back: see `stampede refund list`.
    Pay(PayArgs),
    /// All orders, or those that a filter names, by their id, as of one moment
    List(list::OrdersArgs),
    /// One order: its state, what it costs, who paid it, and the codes of its stamps
    Get(GetArgs),
    /// Give up an order that is not paid yet; its stamps are free for others
    Cancel {
        /// As `order place` told it
        order_id: Uuid,
    },
    /// Take back a paid order of which no stamp is used: says what is lost, and asks
    ///
    /// Only a whole order, and only so long after its issue as the policy allows (`stampede settings get`). Its serial numbers
    /// are void for ever. The policy says what part of the money is paid back; that part then stands in `stampede refund list`.
    Void(void::VoidArgs),
}

#[derive(Debug, Args)]
pub(crate) struct PlaceArgs {
    /// Code of the series that the stamps are of, such as CPN: see `stampede series list`
    #[arg(long)]
    series: String,
    /// How many stamps
    #[arg(long, default_value_t = 1)]
    quantity: u32,
    /// Who buys: an opaque id, never a person's name or number
    #[arg(long, default_value = "cli")]
    account: String,
    /// Id of the order, a UUID; made if not given. With the same id the same again is one order, not a second
    #[arg(long)]
    order_id: Option<Uuid>,
}

/// The gateway of money that came through none.
const MANUAL: &str = "manual";

#[derive(Debug, Args)]
pub(crate) struct PayArgs {
    /// As `order place` told it
    order_id: Uuid,
    /// What came, in whole rupiah; what the order costs if not given
    #[arg(long, value_name = "RUPIAH")]
    amount_idr: Option<i64>,
    /// Who took the money, such as midtrans; `manual` if it came through no gateway. It must be said: a gateway may yet tell of what
    /// it took, and under another name that is a second payment, which is owed back
    #[arg(long)]
    gateway: Option<String>,
    /// What the gateway's notices name the payment, as `payment` of the log line `webhook_notice` has it: the same id is the same
    /// payment. Midtrans' is the merchant's `order_id`, not Midtrans' `transaction_id`. Only of `manual` it can be left out, and is
    /// the order's id then, so that an order has one such payment; money that came a second time needs an id of its own
    #[arg(long)]
    payment_id: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    /// As `order place` told it
    order_id: Uuid,
    /// What the asked node has applied, at once, even without a leader
    #[arg(long)]
    stale: bool,
}

pub(crate) async fn run(global: &Global, command: OrderCommand) -> Result<(), Failure> {
    let record = match command {
        OrderCommand::Place(args) => place(global, args).await?,
        OrderCommand::Pay(args) => pay(global, args).await?,
        OrderCommand::List(args) => return list::orders(global, args).await,
        OrderCommand::Get(args) => describe(get(global, args.order_id, args.stale).await?.order.unwrap_or_default()),
        OrderCommand::Cancel { order_id } => cancel(global, order_id).await?,
        OrderCommand::Void(args) => void::run(global, &args).await?,
    };
    output::print_record(global.output, record);
    Ok(())
}

async fn place(global: &Global, args: PlaceArgs) -> Result<Record, Failure> {
    let order_id = args.order_id.unwrap_or_else(Uuid::now_v7).to_string();
    eprintln!("placing order {order_id}");
    let again = format!(
        "stampede order place --order-id {order_id} --series {} --quantity {} --account {}",
        args.series, args.quantity, args.account
    );
    let call = Call::write("placing the order", format!("stampede order get {order_id}"), again);
    let message = PlaceOrderRequest {
        order_id: order_id.clone(),
        account_id: args.account,
        series_code: args.series,
        quantity: args.quantity,
    };
    let placed = global
        .servers()
        .call(&call, async |to| Client::new(to.channel()).place_order(to.request(message.clone())).await)
        .await?;
    let mut record = vec![
        ("order_id", json!(order_id)),
        ("amount_idr", json!(placed.amount_idr)),
        ("expires_at_ms", json!(placed.expires_at_ms)),
    ];
    record.extend(describe_receipt(placed.receipt));
    Ok(record)
}

async fn pay(global: &Global, args: PayArgs) -> Result<Record, Failure> {
    let Some(gateway) = args.gateway.filter(|gateway| gateway == MANUAL || args.payment_id.is_some()) else {
        let message =
            "the payment has no name, and would count twice if its gateway told of it under another: nothing was changed";
        let next =
            "add --gateway and --payment-id, as the gateway's notices name it; or --gateway manual, if it came through none";
        return Err(Failure::new(Code::Usage, message, next));
    };
    let (payment_id, amount_idr) = match (args.payment_id, args.amount_idr) {
        (Some(payment_id), Some(amount_idr)) => (payment_id, amount_idr),
        (payment_id, amount_idr) => {
            let order = get(global, args.order_id, false).await?.order.unwrap_or_default();
            let payment_id = payment_id.map_or_else(|| only_payment(&order), Ok)?;
            (payment_id, amount_idr.unwrap_or(order.amount_idr))
        }
    };
    eprintln!("recording payment {gateway}/{payment_id} of {}", rupiah(amount_idr));
    let again =
        format!("stampede order pay {} --gateway {gateway} --payment-id {payment_id} --amount-idr {amount_idr}", args.order_id);
    let call = Call::write("recording the payment", format!("stampede order get {}", args.order_id), again);
    let message = RecordPaymentRequest {
        gateway: gateway.clone(),
        payment_id: payment_id.clone(),
        order_id: args.order_id.to_string(),
        amount_idr,
    };
    let recorded = global
        .servers()
        .call(&call, async |to| Client::new(to.channel()).record_payment(to.request(message.clone())).await)
        .await?;
    let outcome = PaymentOutcome::try_from(recorded.outcome).unwrap_or_default();
    if outcome != PaymentOutcome::Applied {
        eprintln!("it brings no stamps, and is owed back: `stampede payment get {gateway}/{payment_id}` says why");
    }
    let mut record = vec![
        ("order_id", json!(args.order_id.to_string())),
        ("gateway", json!(gateway)),
        ("payment_id", json!(payment_id)),
        ("outcome", short_name(outcome.as_str_name(), "PAYMENT_OUTCOME_")),
    ];
    record.extend(describe_serials(recorded.serials));
    record.extend(describe_receipt(recorded.receipt));
    Ok(record)
}

/// The id of a payment by hand that was given none.
///
/// # Errors
/// Another payment has paid the order: this one would be a second.
fn only_payment(order: &Order) -> Result<String, Failure> {
    match &order.paid_by {
        Some(other) if (other.gateway.as_str(), &other.payment_id) != (MANUAL, &order.order_id) => {
            let message = format!("the order is paid already, by {}/{}: nothing was changed", other.gateway, other.payment_id);
            let next = "if money came a second time, name that payment with --gateway and --payment-id: it is then owed back";
            Err(Failure::new(Code::RefusedForSafety, message, next))
        }
        _ => Ok(order.order_id.clone()),
    }
}

pub(crate) async fn get(global: &Global, order_id: Uuid, is_stale: bool) -> Result<GetOrderResponse, Failure> {
    let consistency = if is_stale { ReadConsistency::Stale } else { ReadConsistency::Linearizable };
    let message = GetOrderRequest { order_id: order_id.to_string(), consistency: consistency.into() };
    let call = Call::read("reading the order");
    global.servers().call(&call, async |to| Client::new(to.channel()).get_order(to.request(message.clone())).await).await
}

async fn cancel(global: &Global, order_id: Uuid) -> Result<Record, Failure> {
    let again = format!("stampede order cancel {order_id}");
    let call = Call::write("cancelling the order", format!("stampede order get {order_id}"), again);
    let message = CancelOrderRequest { order_id: order_id.to_string() };
    let cancelled = global
        .servers()
        .call(&call, async |to| Client::new(to.channel()).cancel_order(to.request(message.clone())).await)
        .await?;
    let mut record = vec![("order_id", json!(order_id.to_string())), ("state", json!("cancelled"))];
    record.extend(describe_receipt(cancelled.receipt));
    Ok(record)
}

fn describe(order: Order) -> Record {
    let state = OrderState::try_from(order.state).unwrap_or_default();
    let paid_by = order.paid_by.map(|name| format!("{}/{}", name.gateway, name.payment_id));
    let mut record = vec![
        ("order_id", json!(order.order_id)),
        ("state", short_name(state.as_str_name(), "ORDER_STATE_")),
        ("account_id", json!(order.account_id)),
        ("series", json!(order.series_code)),
        ("quantity", json!(order.quantity)),
        ("amount_idr", json!(order.amount_idr)),
        ("placed_at_ms", json!(order.placed_at_ms)),
        ("expires_at_ms", json!(order.expires_at_ms)),
        ("paid_by", json!(paid_by)),
        ("stamped", json!(order.stamped)),
    ];
    record.extend(describe_serials(order.serials));
    record
}

fn describe_serials(serials: Option<SerialRange>) -> Record {
    vec![
        ("first_number", json!(serials.as_ref().map(|range| range.first_number))),
        ("codes", json!(serials.map(|range| range.codes).unwrap_or_default())),
    ]
}

pub(crate) fn describe_receipt(receipt: Option<Receipt>) -> Record {
    let receipt = receipt.unwrap_or_default();
    let position = receipt.position.unwrap_or_default();
    vec![
        ("log_index", json!(position.log_index)),
        ("offset", json!(position.offset)),
        ("replayed", json!(receipt.replayed)),
        ("term", json!(receipt.term)),
    ]
}

/// `ORDER_STATE_ISSUED` is `issued`.
pub(crate) fn short_name(name: &str, prefix: &str) -> Value {
    json!(name.strip_prefix(prefix).unwrap_or(name).to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::v1::PaymentName;

    #[test]
    fn an_order_has_one_payment_by_hand_and_none_beside_another() {
        let paid_by = |gateway: &str, payment_id: &str| {
            let name = PaymentName { gateway: gateway.to_owned(), payment_id: payment_id.to_owned() };
            only_payment(&Order { order_id: "an-order".to_owned(), paid_by: Some(name), ..Order::default() })
        };
        let waits = Order { order_id: "an-order".to_owned(), ..Order::default() };
        assert_eq!(only_payment(&waits), Ok("an-order".to_owned()));
        assert_eq!(paid_by(MANUAL, "an-order"), Ok("an-order".to_owned()), "the same again");
        for (gateway, payment_id) in [("midtrans", "p-1"), (MANUAL, "receipt-1"), ("midtrans", "an-order")] {
            assert_eq!(paid_by(gateway, payment_id).unwrap_err().code, Code::RefusedForSafety, "{gateway}/{payment_id}");
        }
    }
}
