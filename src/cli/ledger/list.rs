//! `order list` and `payment list`: filtered lists from one snapshot of the ledger.

use std::cell::RefCell;

use clap::{Args, ValueEnum};
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::{Call, Servers, clients};
use stampede_client::{Global, note};
use stampede_input::typed;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::refund_service_client::RefundServiceClient;
use stampede_proto::admin::{
    CorrectedEntry, ListCorrectedEntriesRequest, ListOrdersRequest, ListPaymentsRequest,
    PaymentState,
};
use stampede_proto::v1::{Order, OrderState, Payment, ReadMark};
use tonic::{Request, Response, Status};

use super::{payment, recovery};
use crate::output::pages::{self, ListPage, Printed, page_size};
use crate::output::progress::Progress;
use crate::output::{Record, counted, short_name};
use crate::values::PeriodArgs;

#[derive(Debug, Args)]
pub(crate) struct OrdersArgs {
    /// Only orders in this state; may be repeated
    #[arg(long, ignore_case = true)]
    state: Vec<OrderStateArg>,
    /// Only orders of this account
    #[arg(long)]
    account: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Args)]
pub(crate) struct PaymentsArgs {
    /// Only payments in this state; may be repeated
    #[arg(long, ignore_case = true)]
    state: Vec<PaymentStateArg>,
    /// Only payments through this gateway
    #[arg(long, value_parser = typed::gateway)]
    gateway: Option<String>,
    /// Only payments for this order
    #[arg(long, value_name = "ORDER_ID")]
    order: Option<uuid::Uuid>,
    /// Only payments for orders of this account
    #[arg(long)]
    account: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Args)]
struct Common {
    #[command(flatten)]
    period: PeriodArgs,
    /// Maximum number of records; unlimited by default
    #[arg(long, value_name = "COUNT", value_parser = typed::count::<u32>)]
    limit: Option<u32>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum OrderStateArg {
    AwaitingPayment,
    Issued,
    Cancelled,
    Expired,
    Voided,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum PaymentStateArg {
    /// The payment backs issued stamps
    Applied,
    /// A refund is not paid yet. It may be in flight, so pay only what `refund claim` prints
    RefundDue,
    /// The refund was paid out
    Refunded,
    /// Money that was not owed went back at the gateway
    Reversed,
}

pub(crate) async fn orders(global: &Global, args: OrdersArgs) -> Result<(), Failure> {
    let states = args.state.iter().map(|state| match state {
        OrderStateArg::AwaitingPayment => OrderState::AwaitingPayment.into(),
        OrderStateArg::Issued => OrderState::Issued.into(),
        OrderStateArg::Cancelled => OrderState::Cancelled.into(),
        OrderStateArg::Expired => OrderState::Expired.into(),
        OrderStateArg::Voided => OrderState::Voided.into(),
    });
    let [from, until] = args.common.period.bounds()?;
    let mut request = ListOrdersRequest {
        page_size: page_size(args.common.limit),
        page_token: String::new(),
        states: states.collect(),
        account_id: args.account.unwrap_or_default(),
        placed_from_ms: from,
        placed_until_ms: until,
    };
    let mut list = List::new(global, "listing orders", "orders");
    let columns = [
        "order_id",
        "account_id",
        "series",
        "quantity",
        "amount_idr",
        "state",
        "placed_at_ms",
        "paid_by",
    ];
    let page = async |page_token| {
        request.page_token = page_token;
        let page = list.fetch_page(Client::list_orders, &request).await?;
        list.read_position = page.mark;
        let records = page.orders.into_iter().map(describe_order).collect();
        Ok(list.page_to_print(records, page.next_page_token))
    };
    let printed = pages::print(global.output, &columns, args.common.limit, page).await?;
    list.print_summary("order", printed.as_ref());
    Ok(())
}

pub(crate) async fn payments(global: &Global, args: PaymentsArgs) -> Result<(), Failure> {
    let states = args.state.iter().map(|state| match state {
        PaymentStateArg::Applied => PaymentState::Applied.into(),
        PaymentStateArg::RefundDue => PaymentState::RefundDue.into(),
        PaymentStateArg::Refunded => PaymentState::Refunded.into(),
        PaymentStateArg::Reversed => PaymentState::Reversed.into(),
    });
    let [from, until] = args.common.period.bounds()?;
    let mut request = ListPaymentsRequest {
        page_size: page_size(args.common.limit),
        page_token: String::new(),
        states: states.collect(),
        gateway: args.gateway.unwrap_or_default(),
        recorded_from_ms: from,
        recorded_until_ms: until,
        account_id: args.account.unwrap_or_default(),
        order_id: args.order.map(|order| order.to_string()).unwrap_or_default(),
        ..ListPaymentsRequest::default()
    };
    let mut list = List::new(global, "listing payments", "payments");
    let mut is_any_due = false;
    let mut is_any_taken = false;
    let page = async |page_token| {
        request.page_token = page_token;
        let page = list.fetch_page(Client::list_payments, &request).await?;
        list.read_position = page.mark;
        for refund in page.payments.iter().flat_map(|payment| &payment.refund) {
            is_any_due |= refund.settled.is_none();
            is_any_taken |= payment::status::is_not_for_a_clerk(refund);
            is_any_taken |= payment::status::is_in_doubt(refund);
        }
        let records = page
            .payments
            .into_iter()
            .map(|payment| payment::describe(global.output, payment))
            .collect();
        Ok(list.page_to_print(records, page.next_page_token))
    };
    let printed = pages::print(global.output, &payment::COLUMNS, args.common.limit, page).await?;
    list.print_summary("payment", printed.as_ref());
    if is_any_taken {
        note!(
            "warning: some of these refunds are in doubt, claimed, held or paid automatically. \
             Pay only from `stampede refund list`"
        );
    }
    if is_any_due {
        recovery::warn_if_refunds_are_held(global).await;
    }
    Ok(())
}

/// Calls `take` for every payment that matches. Returns the log index at which they were read.
pub(super) async fn each_payment(
    global: &Global,
    filter: ListPaymentsRequest,
    mut take: impl FnMut(Payment),
) -> Result<u64, Failure> {
    let mut list = List::new(global, "listing payments", "payments");
    let mut request = ListPaymentsRequest { page_size: page_size(None), ..filter };
    loop {
        let page = list.fetch_page(Client::list_payments, &request).await?;
        list.progress.advance(page.payments.len() as u64);
        page.payments.into_iter().for_each(&mut take);
        if page.next_page_token.is_empty() {
            return Ok(page.mark.unwrap_or_default().read_index);
        }
        request.page_token = page.next_page_token;
    }
}

/// Returns the corrected entries whose repeats the ledger refuses.
pub(super) async fn corrected_entries(global: &Global) -> Result<Vec<CorrectedEntry>, Failure> {
    let mut list = List::new(global, "listing corrected entries", "entries");
    let mut request =
        ListCorrectedEntriesRequest { page_size: page_size(None), ..Default::default() };
    let mut entries = Vec::new();
    loop {
        let page = list.fetch_page(RefundServiceClient::list_corrected_entries, &request).await?;
        list.progress.advance(page.entries.len() as u64);
        entries.extend(page.entries);
        if page.next_page_token.is_empty() {
            return Ok(entries);
        }
        request.page_token = page.next_page_token;
    }
}

/// Paged list, pinned to the node that served the first page and holds the snapshot.
pub(super) struct List {
    servers: Servers,
    call: Call,
    read_position: Option<ReadMark>,
    pub(super) progress: Progress,
}

impl List {
    pub(super) fn new(global: &Global, doing: &'static str, noun: &'static str) -> Self {
        Self {
            servers: global.admins(),
            call: Call::read(doing),
            read_position: None,
            progress: Progress::for_unknown_total(doing, noun),
        }
    }

    pub(super) async fn fetch_page<C: clients::Client, Q: Clone, T>(
        &mut self,
        method: impl AsyncFn(&mut C, Request<Q>) -> Result<Response<T>, Status>,
        message: &Q,
    ) -> Result<T, Failure> {
        let serving_node = RefCell::default();
        let page = self.servers.call(&self.call, async |to| {
            serving_node.replace(vec![to.address().to_owned()]);
            method(&mut C::over(to.channel()), to.request(message.clone())).await
        });
        let page = page.await?;
        self.servers.addresses = serving_node.into_inner();
        Ok(page)
    }

    fn page_to_print(&self, records: Vec<Record>, next_page_token: String) -> ListPage {
        self.progress.advance(records.len() as u64);
        let page = ListPage { records, next_page_token };
        page.clear_progress(&self.progress);
        page
    }

    fn print_summary(&self, what: &str, printed: Option<&Printed>) {
        self.progress.finish();
        let (Some(printed), Some(position)) = (printed, self.read_position) else { return };
        let more = if printed.has_more { "; there are more" } else { "" };
        note!("{} as of log index {}{more}", counted(printed.records, what), position.read_index);
    }
}

fn describe_order(order: Order) -> Record {
    let state = order.state().as_str_name();
    vec![
        ("order_id", json!(order.order_id)),
        ("account_id", json!(order.account_id)),
        ("series", json!(order.series_code)),
        ("quantity", json!(order.quantity)),
        ("amount_idr", json!(order.amount_idr)),
        ("state", short_name(state, "ORDER_STATE_")),
        ("placed_at_ms", json!(order.placed_at_ms)),
        (
            "paid_by",
            json!(
                order.paid_by.map(|payment| format!("{}/{}", payment.gateway, payment.payment_id))
            ),
        ),
    ]
}
