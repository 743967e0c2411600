//! `refund list|settle`: lists the refunds due, and records that they were paid out.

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
    /// List the refunds due, oldest first, with their reasons and total
    ///
    /// Before refunding a payment whose order does not exist, confirm the payment and its amount in
    /// the gateway's books. A signed notification can be altered to name such an order, although no
    /// money was received for it.
    List {
        /// Maximum number of refunds; unlimited by default
        #[arg(long, value_name = "COUNT")]
        limit: Option<u32>,
    },
    /// Record that a refund was paid out, so that it is no longer due
    ///
    /// This moves no money: pay the refund out first. Repeating the command changes nothing. With a
    /// different reference it is refused, because the refund may have been paid twice.
    Settle(SettleArgs),
}

#[derive(Debug, Args)]
pub(crate) struct SettleArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// Amount paid out, in whole rupiah; must equal the refund due
    #[arg(long, value_name = "RUPIAH")]
    amount_idr: i64,
    /// Reference of the transfer in the payer's books, never a person's name or account number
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
    let (call, servers) = (Call::read("listing the refunds due"), global.admins());
    let (mut left, mut sum) = (limit.map_or(usize::MAX, |limit| limit as usize), 0_i64);
    let page = async |page_token| {
        let message = ListRefundsDueRequest { page_size: page_size(limit), page_token };
        let page = servers
            .call(&call, async |to| Client::new(to.channel()).list_refunds_due(to.request(message.clone())).await)
            .await?;
        // Leave out the extra record that is fetched only to detect that there are more.
        sum = page.refunds.iter().take(left).fold(sum, |sum, refund| sum.saturating_add(refund.amount_idr));
        left = left.saturating_sub(page.refunds.len());
        let records = page.refunds.into_iter().map(|refund| describe(global.output, refund)).collect();
        Ok(Page { records, next_page_token: page.next_page_token })
    };
    let Some(printed) = pages::print(global.output, &COLUMNS, limit, page).await? else { return Ok(()) };
    let more = if printed.has_more { "; these are the oldest, and there are more" } else { "" };
    eprintln!("refunds due: {}, total {}{more}", printed.records, rupiah(sum));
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
