//! `order place|pay|get|cancel`, and the dispatch of the other `order` commands.
//!
//! Ids are generated and printed before the first attempt, so the user can look up the outcome
//! whatever happens to the connection.

use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand};
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Format, Global, note, terminal};
use stampede_domain::payment::method::PaymentMethod;
use stampede_input::typed;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_proto::v1::{
    CancelOrderRequest, GetOrderRequest, GetOrderResponse, Order, OrderState, PaymentOutcome,
    PlaceOrderRequest, ReadConsistency, RecordPaymentRequest, SerialRange,
};
use strum::IntoEnumIterator;
use uuid::Uuid;

use super::approve::{self, ApproveArgs};
use super::{describe_commit_info, describe_recovery_receipt, list, order_history, payment, void};
use crate::help::examples;
use crate::output::{self, Record, rupiah, short_name};

#[derive(Debug, Subcommand)]
pub(crate) enum OrderCommand {
    /// Place an order, which reserves stamps until it is paid or expires
    #[command(after_help = examples!("stampede order place --series CPN --quantity 2 --account shop.buyer-1"))]
    Place(PlaceArgs),
    /// Record the payment for an order, which issues its stamps
    ///
    /// Repeating the command, at any time, never records a second payment. A payment that cannot
    /// issue stamps (a second payment, a wrong amount, a cancelled order) is recorded as a refund
    /// due: see `stampede refund list`.
    #[command(after_help = examples!(
        "stampede order pay 0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d --gateway manual",
        "stampede order pay 0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d \\",
        "    --gateway xendit --payment-id inv-1 --amount-idr 20000",
    ))]
    Pay(PayArgs),
    /// List orders by id as of one moment, optionally filtered
    #[command(after_help = examples!(
        "stampede order list --state awaiting-payment --limit 20",
        "stampede order list --account shop.buyer-1 --from 2026-10-01 -o csv",
    ))]
    List(list::OrdersArgs),
    /// Show an order's state, price and stamp codes, and every payment that names it
    #[command(after_help = examples!("stampede order get 0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d"))]
    Get(GetArgs),
    /// Show what happened to an order, including the commands that the ledger refused
    #[command(after_help = examples!("stampede order history 0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d"))]
    History {
        /// Order id, even that of a refused order
        order_id: Uuid,
    },
    /// Cancel an unpaid order and release its stamps
    Cancel {
        /// Order id, as printed by `order place`
        order_id: Uuid,
    },
    /// Void a paid order whose stamps are unused; shows what is lost and asks for confirmation
    ///
    /// Only a whole order can be voided, and only within the policy's void window (`stampede
    /// settings get`). Its serial numbers become permanently void. The policy sets the share that
    /// is refunded, which then appears in `stampede refund list --all`.
    #[command(after_help = examples!("stampede order void 0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d --dry-run"))]
    Void(void::VoidArgs),
}

#[derive(Debug, Args)]
pub(crate) struct PlaceArgs {
    /// Series code, such as CPN: see `stampede series list`
    #[arg(long, value_parser = typed::series)]
    series: String,
    /// Number of stamps
    #[arg(long, default_value_t = 1, value_parser = typed::count::<u32>)]
    quantity: u32,
    /// Opaque id of the buyer, never a person's name or number
    #[arg(long, default_value = "cli")]
    account: String,
    /// Order id, a UUID; generated if omitted. Repeating the command with the same id does not
    /// place a second order
    #[arg(long)]
    order_id: Option<Uuid>,
}

/// Gateway name for money that did not come through a gateway.
const MANUAL: &str = "manual";

#[derive(Debug, Args)]
pub(crate) struct PayArgs {
    /// Order id, as printed by `order place`
    order_id: Uuid,
    /// Amount received, in whole rupiah; defaults to the order's price
    #[arg(long, value_name = "RUPIAH", value_parser = typed::rupiah)]
    amount_idr: Option<i64>,
    /// The part of --amount-idr that the buyer paid on top of the price
    #[arg(long, value_name = "RUPIAH", requires = "amount_idr", value_parser = typed::rupiah)]
    fee_idr: Option<i64>,
    /// Gateway that took the money, such as midtrans, or `manual` if there was none. Required: the
    /// gateway may still report the payment, and under a different name it would count as a second
    /// payment and become a refund due
    #[arg(long, value_parser = typed::gateway)]
    gateway: Option<String>,
    /// The payment's id in the gateway's notifications, as in the `payment` field of the
    /// `webhook_notice` log line. The same id means the same payment. For Midtrans it is the
    /// merchant's `order_id`, not Midtrans' `transaction_id`. Optional only with `manual`, where it
    /// defaults to the order id, so that an order has one such payment; money received a second
    /// time needs its own id
    #[arg(long)]
    payment_id: Option<String>,
    /// How the buyer paid, which decides whether the gateway can refund it
    #[arg(long, ignore_case = true, value_parser = PossibleValuesParser::new(PaymentMethod::iter().map(PaymentMethod::name)))]
    method: Option<String>,
    /// Do not ask before recording money that issues no stamps
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    approval: ApproveArgs,
}

#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    /// Order id, as printed by `order place`
    order_id: Uuid,
    /// Read the node's local state, which may be stale; responds at once, even without a leader
    #[arg(long)]
    stale: bool,
}

pub(crate) async fn run(global: &Global, command: OrderCommand) -> Result<(), Failure> {
    let record = match command {
        OrderCommand::Place(args) => place(global, args).await?,
        OrderCommand::Pay(args) => return pay(global, args).await,
        OrderCommand::List(args) => return list::orders(global, args).await,
        OrderCommand::Get(args) => {
            return get(global, args.order_id, args.stale)
                .await
                .map(|found| show(global.output, found));
        }
        OrderCommand::History { order_id } => return order_history::run(global, order_id).await,
        OrderCommand::Cancel { order_id } => cancel(global, order_id).await?,
        OrderCommand::Void(args) => void::run(global, &args).await?,
    };
    output::print_record(global.output, record);
    Ok(())
}

async fn place(global: &Global, args: PlaceArgs) -> Result<Record, Failure> {
    let order_id = args.order_id.unwrap_or_else(Uuid::now_v7).to_string();
    note!("placing order {order_id}");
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
    let placed = global.servers().send(&call, Client::place_order, &message).await?;
    let mut record = vec![
        ("order_id", json!(order_id)),
        ("amount_idr", json!(placed.amount_idr)),
        ("expires_at_ms", json!(placed.expires_at_ms)),
    ];
    record.extend(describe_commit_info(placed.receipt));
    record.extend(super::describe_present(placed.present));
    let present_order = placed.present.and_then(|present| present.order);
    if present_order.is_some_and(|order| order.state() != OrderState::AwaitingPayment) {
        note!(
            "this order was placed earlier and is no longer awaiting payment: do not charge for it"
        );
    }
    Ok(record)
}

async fn pay(global: &Global, args: PayArgs) -> Result<(), Failure> {
    let Some(gateway) =
        args.gateway.filter(|gateway| gateway == MANUAL || args.payment_id.is_some())
    else {
        let message = "the payment lacks a gateway or id, and would count twice if its gateway \
                       reported it: nothing was changed";
        let next = "add --gateway and --payment-id, as in the gateway's notifications, or \
                    --gateway manual if there was no gateway";
        return Err(Failure::new(Code::Usage, message, next));
    };
    let (payment_id, amount_idr) = match (args.payment_id, args.amount_idr) {
        (Some(payment_id), Some(amount_idr)) => (payment_id, amount_idr),
        (payment_id, amount_idr) => {
            let order = get(global, args.order_id, false).await?.order.unwrap_or_default();
            let payment_id = payment_id.map_or_else(|| default_payment_id(&order), Ok)?;
            (payment_id, amount_idr.unwrap_or(order.amount_idr))
        }
    };
    let fee_idr = args.fee_idr.unwrap_or(0);
    if !args.yes && terminal::is_interactive() {
        confirm_refund(
            global,
            args.order_id,
            (&gateway, &payment_id),
            amount_idr.saturating_sub(fee_idr),
        )
        .await?;
    }
    let order_id = args.order_id.to_string();
    let method = args.method.unwrap_or_default().to_ascii_lowercase();
    let message = RecordPaymentRequest {
        gateway,
        payment_id,
        order_id,
        amount_idr,
        fee_idr,
        method,
        ..Default::default()
    };
    if args.approval.approve {
        return approve::run(
            global,
            (&message.gateway, &message.payment_id),
            approve::payment(&message),
        )
        .await;
    }
    output::print_record(global.output, record_payment(global, &message).await?);
    Ok(())
}

async fn record_payment(
    global: &Global,
    message: &RecordPaymentRequest,
) -> Result<Record, Failure> {
    let RecordPaymentRequest { gateway, payment_id, order_id, amount_idr, fee_idr, method, .. } =
        message;
    note!("recording payment {gateway}/{payment_id} of {}", rupiah(*amount_idr));
    let fee = if *fee_idr == 0 { String::new() } else { format!(" --fee-idr {fee_idr}") };
    let method = if method.is_empty() { String::new() } else { format!(" --method {method}") };
    let again = format!(
        "stampede order pay {order_id} --gateway {gateway} --payment-id {payment_id} --amount-idr \
         {amount_idr}{fee}{method}"
    );
    let call =
        Call::write("recording the payment", format!("stampede order get {order_id}"), again);
    let recorded = global.servers().send(&call, Client::record_payment, message).await?;
    let outcome = PaymentOutcome::try_from(recorded.outcome).unwrap_or_default();
    if outcome != PaymentOutcome::Applied {
        let refund = recorded.present.and_then(|present| present.payment?.refund);
        let is_paid =
            refund.is_some_and(|refund| refund.state() == stampede_proto::v1::RefundState::Paid);
        let refund = if is_paid { "its refund is paid" } else { "a refund is due" };
        note!(
            "no stamps were issued and {refund}: `stampede payment get {gateway}/{payment_id}` \
             shows why"
        );
    }
    let mut record = vec![
        ("order_id", json!(order_id)),
        ("gateway", json!(gateway)),
        ("payment_id", json!(payment_id)),
        ("outcome", short_name(outcome.as_str_name(), "PAYMENT_OUTCOME_")),
    ];
    record.extend(describe_serials(recorded.serials));
    record.extend(describe_commit_info(recorded.receipt));
    record.push(describe_recovery_receipt(recorded.recovery_receipt));
    record.extend(super::describe_present(recorded.present));
    Ok(record)
}

/// Asks before recording a payment that would issue no stamps and become a refund due. Such a
/// payment is usually a typing error.
async fn confirm_refund(
    global: &Global,
    order_id: Uuid,
    name: (&str, &str),
    amount_idr: i64,
) -> Result<(), Failure> {
    let why = match get(global, order_id, false).await {
        Ok(found) => why_nothing_is_issued(&found.order.unwrap_or_default(), name, amount_idr),
        Err(failure) if failure.code == Code::NotFound => Some("there is no such order".to_owned()),
        // Skip the question if the caller cannot read the order. A gateway's credentials can record
        // payments, but cannot read orders.
        Err(failure) if failure.code == Code::Denied => None,
        Err(failure) => return Err(failure),
    };
    let Some(why) = why else { return Ok(()) };
    let question = format!(
        "{why}, so {} would issue no stamps and become a refund due. Record it?",
        rupiah(amount_idr)
    );
    if terminal::agrees(&question) {
        return Ok(());
    }
    Err(Failure::new(
        Code::RefusedForSafety,
        "nothing was changed",
        "check the order id and --amount-idr",
    ))
}

fn why_nothing_is_issued(order: &Order, name: (&str, &str), amount_idr: i64) -> Option<String> {
    match &order.paid_by {
        Some(paid) if (paid.gateway.as_str(), paid.payment_id.as_str()) == name => None,
        Some(paid) => {
            Some(format!("the order was already paid by {}/{}", paid.gateway, paid.payment_id))
        }
        None if order.state() == OrderState::Cancelled => Some("the order is cancelled".to_owned()),
        None => (order.amount_idr != amount_idr)
            .then(|| format!("the order costs {}", rupiah(order.amount_idr))),
    }
}

/// Returns the default id of a manual payment.
///
/// # Errors
/// Fails if another payment has already paid the order, because this one would be a second.
fn default_payment_id(order: &Order) -> Result<String, Failure> {
    match &order.paid_by {
        Some(other) if (other.gateway.as_str(), &other.payment_id) != (MANUAL, &order.order_id) => {
            let message = format!(
                "the order was already paid by {}/{}: nothing was changed",
                other.gateway, other.payment_id
            );
            let next = "if money was received twice, record it with its own --gateway and \
                        --payment-id: it becomes a refund due";
            Err(Failure::new(Code::RefusedForSafety, message, next))
        }
        _ => Ok(order.order_id.clone()),
    }
}

pub(crate) async fn get(
    global: &Global,
    order_id: Uuid,
    is_stale: bool,
) -> Result<GetOrderResponse, Failure> {
    let consistency = if is_stale { ReadConsistency::Stale } else { ReadConsistency::Linearizable };
    let message =
        GetOrderRequest { order_id: order_id.to_string(), consistency: consistency.into() };
    let call = Call::read("reading the order");
    global.servers().send(&call, Client::get_order, &message).await
}

async fn cancel(global: &Global, order_id: Uuid) -> Result<Record, Failure> {
    let again = format!("stampede order cancel {order_id}");
    let call = Call::write("cancelling the order", format!("stampede order get {order_id}"), again);
    let message = CancelOrderRequest { order_id: order_id.to_string() };
    let cancelled = global.servers().send(&call, Client::cancel_order, &message).await?;
    let mut record = vec![("order_id", json!(order_id.to_string())), ("state", json!("cancelled"))];
    record.extend(describe_commit_info(cancelled.receipt));
    record.extend(super::describe_present(cancelled.present));
    Ok(record)
}

/// Prints an order and its payments. Table format lists the payments below the order, CSV has only
/// their names, and JSON and YAML nest them in the order.
fn show(format: Format, found: GetOrderResponse) {
    let mut record = describe(found.order.unwrap_or_default());
    let details: Vec<_> = found.payments.iter().map(payment::status::details).collect();
    let mut payments: Vec<_> =
        found.payments.into_iter().map(|one| payment::describe(format, one)).collect();
    let recovery = [
        ("unconfirmed", json!(found.unconfirmed)),
        describe_recovery_receipt(found.recovery_receipt),
    ];
    if found.unconfirmed {
        note!(
            "this order was sold before a restore, so its unused stamps get new codes when they \
             are used"
        );
    }
    if format == Format::Table {
        record.extend(recovery);
        output::print_record(format, record);
        print_payments(payments, details);
        if found.has_more_payments {
            note!(
                "later payments are left out: `stampede payment list --order ORDER_ID` shows them \
                 all"
            );
        }
        return;
    }
    payments.iter_mut().zip(details).for_each(|(payment, details)| payment.extend(details));
    let names = || payments.iter().map(|payment| payment[0].1.clone()).collect();
    record
        .push(("payments", if format == Format::Csv { names() } else { output::array(payments) }));
    record.push(("has_more_payments", json!(found.has_more_payments)));
    record.extend(recovery);
    output::print_record(format, record);
}

/// Prints a table of the payments, followed by each payment's non-empty details.
fn print_payments(mut payments: Vec<Record>, details: Vec<Record>) {
    if payments.is_empty() {
        return;
    }
    payments.iter_mut().for_each(|payment| payment.retain(|(name, _)| *name != "order_id"));
    terminal::print_line("");
    output::print_records(
        Format::Table,
        &payments[0].iter().map(|(name, _)| *name).collect::<Vec<_>>(),
        payments.clone(),
    );
    for (payment, mut details) in payments.into_iter().zip(details) {
        details.retain(|(_, value)| !value.is_null() && *value != json!([]));
        if !details.is_empty() {
            terminal::print_line("");
            output::print_record(
                Format::Table,
                payment.into_iter().take(1).chain(details).collect(),
            );
        }
    }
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
        ("revoked", json!(order.revoked)),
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

#[cfg(test)]
mod tests {
    use stampede_proto::v1::PaymentName;

    use super::*;

    #[test]
    fn default_manual_payment_id_never_makes_a_second_payment() {
        let waits = Order { order_id: "an-order".to_owned(), ..Order::default() };
        let paid_by = |gateway: &str, payment_id: &str| {
            let name =
                PaymentName { gateway: gateway.to_owned(), payment_id: payment_id.to_owned() };
            default_payment_id(&Order { paid_by: Some(name), ..waits.clone() })
        };
        assert_eq!(default_payment_id(&waits), Ok("an-order".to_owned()));
        assert_eq!(paid_by(MANUAL, "an-order"), Ok("an-order".to_owned()), "a repeat");
        for (gateway, payment_id) in
            [("midtrans", "p-1"), (MANUAL, "receipt-1"), ("midtrans", "an-order")]
        {
            let failure = paid_by(gateway, payment_id).unwrap_err();
            assert_eq!(failure.code, Code::RefusedForSafety, "{gateway}/{payment_id}");
        }
    }
}
