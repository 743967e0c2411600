//! `refund list|settle`: which payments have no stamps, and why; and that the money went back.

use clap::{Args, Subcommand};
use serde_json::json;

use super::order::describe_receipt;
use super::payment::{PaymentArgs, reason};
use crate::operations::cli::Global;
use crate::operations::cli::connection::Call;
use crate::operations::cli::exit::Failure;
use crate::operations::cli::output::{self, Format, Record, rupiah};
use crate::operations::cli::pages::{self, Page, page_size};
use crate::proto::admin::admin_service_client::AdminServiceClient as Client;
use crate::proto::admin::{ListRefundsDueRequest, SettleRefundRequest};
use crate::proto::v1::Refund;

#[derive(Debug, Subcommand)]
pub(crate) enum RefundCommand {
    /// Which payments have no stamps, and why: what is owed back and not paid out yet, oldest first, and the sum of it
    ///
    /// Before paying back for "no such order", find the payment and its amount in the gateway's books: a signed notice can be
    /// altered into one of such an order, for which no money came.
    List {
        /// At most so many; all if not given
        #[arg(long, value_name = "COUNT")]
        limit: Option<u32>,
    },
    /// Note that a refund was paid out: it is then owed no more
    ///
    /// This moves no money: pay it out first. The same command again changes nothing; with another reference it is refused, because
    /// the money may have gone back twice.
    Settle(SettleArgs),
}

#[derive(Debug, Args)]
pub(crate) struct SettleArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// What was paid out, in whole rupiah: it must be what is owed
    #[arg(long, value_name = "RUPIAH")]
    amount_idr: i64,
    /// The transfer's name in the books of whoever paid it out: never a person's name or account number
    #[arg(long)]
    reference: String,
}

const COLUMNS: [&str; 5] = ["payment", "order_id", "amount_idr", "due_at_ms", "reason"];

pub(crate) async fn run(global: &Global, command: RefundCommand) -> Result<(), Failure> {
    match command {
        RefundCommand::List { limit } => list(global, limit).await,
        RefundCommand::Settle(args) => settle(global, args).await,
    }
}

async fn list(global: &Global, limit: Option<u32>) -> Result<(), Failure> {
    let (call, servers) = (Call::read("listing what is owed back"), global.admins());
    let (mut left, mut sum) = (limit.map_or(usize::MAX, |limit| limit as usize), 0_i64);
    let page = async |page_token| {
        let message = ListRefundsDueRequest { page_size: page_size(limit), page_token };
        let page = servers
            .call(&call, async |to| Client::new(to.channel()).list_refunds_due(to.request(message.clone())).await)
            .await?;
        // The one that only shows that there are more is not printed.
        sum = page.refunds.iter().take(left).fold(sum, |sum, refund| sum.saturating_add(refund.amount_idr));
        left = left.saturating_sub(page.refunds.len());
        let records = page.refunds.into_iter().map(|refund| describe(global.output, refund)).collect();
        Ok(Page { records, next_page_token: page.next_page_token })
    };
    let Some(printed) = pages::print(global.output, &COLUMNS, limit, page).await? else { return Ok(()) };
    let more = if printed.are_more { "; these are the oldest, there are more" } else { "" };
    eprintln!("payments owed back: {}, together {}{more}", printed.records, rupiah(sum));
    Ok(())
}

fn describe(format: Format, refund: Refund) -> Record {
    let reason = reason(format, refund.reason());
    let payment = refund.payment.unwrap_or_default();
    vec![
        ("payment", json!(format!("{}/{}", payment.gateway, payment.payment_id))),
        ("order_id", json!(refund.order_id)),
        ("amount_idr", json!(refund.amount_idr)),
        ("due_at_ms", json!(refund.due_at_ms)),
        ("reason", reason),
    ]
}

async fn settle(global: &Global, args: SettleArgs) -> Result<(), Failure> {
    let SettleArgs { payment, amount_idr, reference } = args;
    let (gateway, payment_id) = payment.name();
    let payment = format!("{gateway}/{payment_id}");
    let again = format!("stampede refund settle {payment} --amount-idr {amount_idr} --reference {reference}");
    let call = Call::write("settling the refund", "stampede refund list", again);
    let message = SettleRefundRequest { gateway, payment_id, amount_idr, reference: reference.clone() };
    let settled = global
        .admins()
        .call(&call, async |to| Client::new(to.channel()).settle_refund(to.request(message.clone())).await)
        .await?;
    let mut record = vec![("payment", json!(payment)), ("amount_idr", json!(amount_idr)), ("reference", json!(reference))];
    record.extend(describe_receipt(settled.receipt));
    output::print_record(global.output, record);
    Ok(())
}
