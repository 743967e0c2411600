//! `order list` and `payment list`: filtered lists from one snapshot of the ledger.

use std::cell::RefCell;
use std::ops::Range;
use std::time::SystemTime;

use clap::{Args, ValueEnum};
use serde_json::json;
use tonic::{Response, Status};

use super::order::short_name;
use super::payment;
use crate::operations::cli::Global;
use crate::operations::cli::connection::{Attempt, Call, Servers};
use crate::operations::cli::exit::Failure;
use crate::operations::cli::output::Record;
use crate::operations::cli::pages::{self, Page, Printed, page_size};
use crate::operations::config::input;
use crate::proto::admin::admin_service_client::AdminServiceClient as Client;
use crate::proto::admin::{ListOrdersRequest, ListPaymentsRequest, PaymentState};
use crate::proto::v1::{Order, OrderState, ReadMark};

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
    #[arg(long)]
    gateway: Option<String>,
    /// Only payments for orders of this account
    #[arg(long)]
    account: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Args)]
struct Common {
    /// Start time, inclusive: 2024-09-02 or 2024-09-02T07:00:00Z (both UTC), or Unix milliseconds
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    from: Option<i64>,
    /// End time, exclusive
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<i64>,
    /// Maximum number of records; unlimited by default
    #[arg(long, value_name = "COUNT")]
    limit: Option<u32>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum OrderStateArg {
    #[value(alias = "awaiting_payment")]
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
    /// A refund is due and has not been paid out
    #[value(alias = "refund_due")]
    RefundDue,
    /// The refund was paid out
    Refunded,
}

/// Numbers of 13 digits, which cover the years 2001 to 2286. Other numbers are probably Unix
/// seconds or dates, such as 20240902, 202409020700 or 20240902070000.
const PLAUSIBLE_UNIX_MS: Range<i64> = 1_000_000_000_000..10_000_000_000_000;

/// Parses a time into Unix milliseconds. The result is positive, because the API treats 0 as
/// unbounded.
fn parse_time(text: &str) -> Result<i64, String> {
    let text = &input::trim(text).to_ascii_uppercase();
    let ms = match text.parse::<i64>() {
        Ok(ms) if PLAUSIBLE_UNIX_MS.contains(&ms) => ms,
        Ok(_) => return Err("must be a date such as 2024-09-02, or Unix milliseconds of 13 digits".to_owned()),
        Err(_) => {
            let midnight = format!("{text}T00:00:00Z");
            let time = humantime::parse_rfc3339_weak(text).or_else(|error| {
                humantime::parse_rfc3339(&midnight).map_err(|_| format!("must be a time such as 2024-09-02T07:00:00Z: {error}"))
            })?;
            let since = time.duration_since(SystemTime::UNIX_EPOCH).map_err(|_| "must be later than 1970".to_owned())?;
            i64::try_from(since.as_millis()).map_err(|_| "is too far in the future".to_owned())?
        }
    };
    if ms > 0 { Ok(ms) } else { Err("must be later than 1970".to_owned()) }
}

pub(crate) async fn orders(global: &Global, args: OrdersArgs) -> Result<(), Failure> {
    let states = args.state.iter().map(|state| match state {
        OrderStateArg::AwaitingPayment => OrderState::AwaitingPayment.into(),
        OrderStateArg::Issued => OrderState::Issued.into(),
        OrderStateArg::Cancelled => OrderState::Cancelled.into(),
        OrderStateArg::Expired => OrderState::Expired.into(),
        OrderStateArg::Voided => OrderState::Voided.into(),
    });
    let mut request = ListOrdersRequest {
        page_size: page_size(args.common.limit),
        page_token: String::new(),
        states: states.collect(),
        account_id: args.account.unwrap_or_default(),
        placed_from_ms: args.common.from.unwrap_or(0),
        placed_until_ms: args.common.until.unwrap_or(0),
    };
    let mut list = List::new(global, "listing orders");
    let columns = ["order_id", "account_id", "series", "quantity", "amount_idr", "state", "placed_at_ms", "paid_by"];
    let page = async |page_token| {
        request.page_token = page_token;
        let page = list.fetch_page(async |to| Client::new(to.channel()).list_orders(to.request(request.clone())).await).await?;
        list.mark = page.mark;
        let records = page.orders.into_iter().map(describe_order).collect();
        Ok(Page { records, next_page_token: page.next_page_token })
    };
    let printed = pages::print(global.output, &columns, args.common.limit, page).await?;
    list.print_summary("orders", printed.as_ref());
    Ok(())
}

pub(crate) async fn payments(global: &Global, args: PaymentsArgs) -> Result<(), Failure> {
    let states = args.state.iter().map(|state| match state {
        PaymentStateArg::Applied => PaymentState::Applied.into(),
        PaymentStateArg::RefundDue => PaymentState::RefundDue.into(),
        PaymentStateArg::Refunded => PaymentState::Refunded.into(),
    });
    let mut request = ListPaymentsRequest {
        page_size: page_size(args.common.limit),
        page_token: String::new(),
        states: states.collect(),
        gateway: args.gateway.unwrap_or_default(),
        recorded_from_ms: args.common.from.unwrap_or(0),
        recorded_until_ms: args.common.until.unwrap_or(0),
        account_id: args.account.unwrap_or_default(),
    };
    let mut list = List::new(global, "listing payments");
    let page = async |page_token| {
        request.page_token = page_token;
        let page =
            list.fetch_page(async |to| Client::new(to.channel()).list_payments(to.request(request.clone())).await).await?;
        list.mark = page.mark;
        let records = page.payments.into_iter().map(|payment| payment::describe(global.output, payment)).collect();
        Ok(Page { records, next_page_token: page.next_page_token })
    };
    let printed = pages::print(global.output, &payment::COLUMNS, args.common.limit, page).await?;
    list.print_summary("payments", printed.as_ref());
    Ok(())
}

/// Paged list, pinned to the node that served the first page and holds the snapshot.
struct List {
    servers: Servers,
    call: Call,
    mark: Option<ReadMark>,
}

impl List {
    fn new(global: &Global, doing: &'static str) -> Self {
        Self { servers: global.admins(), call: Call::read(doing), mark: None }
    }

    async fn fetch_page<T>(&mut self, send: impl AsyncFn(&Attempt) -> Result<Response<T>, Status>) -> Result<T, Failure> {
        let keeper = RefCell::default();
        let page = self.servers.call(&self.call, async |to| {
            keeper.replace(vec![to.address().to_owned()]);
            send(&to).await
        });
        let page = page.await?;
        self.servers.addresses = keeper.into_inner();
        Ok(page)
    }

    fn print_summary(&self, what: &str, printed: Option<&Printed>) {
        let (Some(printed), Some(mark)) = (printed, self.mark) else { return };
        let more = if printed.has_more { "; there are more" } else { "" };
        eprintln!("{} {what} as of log index {}{more}", printed.records, mark.read_index);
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
        ("paid_by", json!(order.paid_by.map(|payment| format!("{}/{}", payment.gateway, payment.payment_id)))),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_milliseconds_dates_and_timestamps() {
        assert_eq!(parse_time("1725260400000"), Ok(1_725_260_400_000));
        assert_eq!(parse_time("2024-09-02T07:00:00Z"), Ok(1_725_260_400_000));
        assert_eq!(parse_time("2024-09-02"), Ok(1_725_235_200_000));
        // The API treats 0 as unbounded, so "before 1970" would match everything.
        for bad in ["yesterday", "2024-13-01", "0", "-1", "1970-01-01"] {
            assert!(parse_time(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn rejects_compact_dates_and_unix_seconds() {
        for bad in ["2024", "20240902", "202409020700", "20240902070000", "1725260400"] {
            assert!(parse_time(bad).is_err_and(|why| why.contains("2024-09-02")), "{bad}");
        }
    }
}
