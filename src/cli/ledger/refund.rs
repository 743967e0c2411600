//! `refund list|settle`: lists the refunds due, and records that they were paid out.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use futures_util::future::OptionFuture;
use futures_util::{StreamExt as _, stream};
use serde_json::json;

use super::describe_receipt;
use super::list::each_payment;
use super::payment::{PaymentArgs, reason};
use super::recovery::{WHY_HELD, has_reason};
use crate::cli::Global;
use crate::cli::connection::Call;
use crate::cli::help::examples;
use crate::cli::output::pages::{self, Page, page_size};
use crate::cli::output::{self, Format, Record, counted, note, rupiah};
use crate::cli::values::PeriodArgs;
use crate::input::typed;
use crate::limits::ROWS_IN_FLIGHT;
use crate::operations::exit::{Code, Failure};
use crate::proto::admin::admin_service_client::AdminServiceClient as Client;
use crate::proto::admin::recovery_service_client::RecoveryServiceClient;
use crate::proto::admin::{
    ListHeldRefundsRequest, ListPaymentsRequest, ListRefundsDueRequest, ListRefundsDueResponse, PaymentState,
    SettleRefundRequest, SettleRefundResponse,
};
use crate::proto::v1::{PaymentName, Refund};
use crate::reconciliation::payouts::{self, Payout};

#[derive(Debug, Subcommand)]
pub(crate) enum RefundCommand {
    /// List the refunds due, oldest first, with their reasons and total
    ///
    /// --from and --until select by the time at which a refund became due.
    ///
    /// Before refunding a payment whose order does not exist, confirm the payment and its amount in
    /// the gateway's books. A signed notification can be altered to name such an order, although no
    /// money was received for it.
    #[command(after_help = examples!("stampede refund list -o csv"))]
    List(ListArgs),
    /// Record that a refund was paid out, so that it is no longer due
    ///
    /// This moves no money: pay the refund out first. Repeating the command changes nothing. With a
    /// different reference it is refused, because the refund may have been paid twice.
    #[command(after_help = examples!(
        "stampede refund settle xendit/inv-1 --amount-idr 20000 --reference TRF-001",
        "stampede refund settle --file payouts.csv",
    ))]
    Settle(SettleArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// Only refunds of payments through this gateway
    #[arg(long, value_parser = typed::gateway)]
    gateway: Option<String>,
    /// Only refunds for orders of this account
    #[arg(long)]
    account: Option<String>,
    #[command(flatten)]
    period: PeriodArgs,
    /// Maximum number of refunds; unlimited by default
    #[arg(long, value_name = "COUNT", value_parser = typed::count::<u32>)]
    limit: Option<u32>,
    /// List the refunds that are held after a restore instead. Do not pay these out
    #[arg(long)]
    held: bool,
}

#[derive(Debug, Args)]
#[command(mut_arg("payment", |payment| payment.required(false).required_unless_present("file")))]
pub(crate) struct SettleArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// Amount paid out, in whole rupiah; must equal the refund due
    #[arg(long, value_name = "RUPIAH", required_unless_present = "file", value_parser = typed::rupiah)]
    amount_idr: Option<i64>,
    /// Reference of the transfer in the payer's books, never a person's name or account number
    #[arg(long, required_unless_present = "file")]
    reference: Option<String>,
    /// Settle every payout in a CSV or xlsx file with the columns payment, amount and reference,
    /// and optionally status
    #[arg(long, value_name = "FILE", conflicts_with_all = ["payment", "amount_idr", "reference"])]
    file: Option<PathBuf>,
    /// The file lists refunds that were made at the gateway, so a row is no second payout if the
    /// gateway's notification has already settled its refund
    #[arg(long, requires = "file")]
    at_gateway: bool,
}

const COLUMNS: [&str; 5] = ["payment", "order_id", "amount_idr", "due_at_ms", "reason"];

pub(crate) async fn run(global: &Global, command: RefundCommand) -> Result<(), Failure> {
    match command {
        RefundCommand::List(args) => list(global, args).await,
        RefundCommand::Settle(SettleArgs { file: Some(file), at_gateway, .. }) => settle_file(global, &file, at_gateway).await,
        RefundCommand::Settle(args) => settle(global, args).await,
    }
}

/// Returns the payments of an account that have a refund due.
async fn due_to_account(global: &Global, account_id: String) -> Result<HashSet<PaymentName>, Failure> {
    let (states, mut names) = (vec![PaymentState::RefundDue.into()], HashSet::new());
    let filter = ListPaymentsRequest { account_id, states, ..ListPaymentsRequest::default() };
    each_payment(global, filter, |payment| names.extend(payment.name)).await?;
    Ok(names)
}

async fn list(global: &Global, args: ListArgs) -> Result<(), Failure> {
    let (ListArgs { account, limit, .. }, [from, until]) = (&args, args.period.bounds()?);
    let gateway = args.gateway.clone().filter(|name| !name.is_empty());
    let of_account = OptionFuture::from(account.clone().map(|account| due_to_account(global, account))).await.transpose()?;
    let is_wanted = |refund: &Refund| {
        let name = refund.payment.clone().unwrap_or_default();
        gateway.as_ref().is_none_or(|gateway| *gateway == name.gateway)
            && of_account.as_ref().is_none_or(|names| names.contains(&name))
            && refund.due_at_ms >= from
            && (until == 0 || refund.due_at_ms < until)
    };
    let (limit, is_filtered) = (*limit, gateway.is_some() || account.is_some() || from > 0 || until > 0);
    let (mut left, mut sum, mut withheld) = (limit.map_or(usize::MAX, |limit| limit as usize), 0_i64, 0);
    let page = async |page_token| {
        let message = ListRefundsDueRequest { page_size: page_size(limit.filter(|_| !is_filtered)), page_token };
        let mut page = fetch_page(global, message, args.held).await?;
        page.refunds.retain(is_wanted);
        // Leave out the extra record that is fetched only to detect that there are more.
        sum = page.refunds.iter().take(left).fold(sum, |sum, refund| sum.saturating_add(refund.amount_idr));
        (left, withheld) = (left.saturating_sub(page.refunds.len()), page.refunds_held);
        let records = page.refunds.into_iter().map(|refund| describe(global.output, refund)).collect();
        Ok(Page { records, next_page_token: page.next_page_token })
    };
    let Some(printed) = pages::print(global.output, &COLUMNS, limit, page).await? else { return Ok(()) };
    let more = if printed.has_more { "; these are the oldest, and there are more" } else { "" };
    note!("refunds {}: {}, total {}{more}", if args.held { "held" } else { "due" }, printed.records, rupiah(sum));
    if withheld > 0 {
        note!("warning: this leaves out {}, which --held lists. Refunds are held, {WHY_HELD}", counted(withheld, "refund"));
    } else if args.held && printed.records > 0 {
        note!("warning: do not pay these out. They are held, {WHY_HELD}");
    }
    Ok(())
}

async fn fetch_page(global: &Global, message: ListRefundsDueRequest, is_held: bool) -> Result<ListRefundsDueResponse, Failure> {
    let (call, servers) = (Call::read("listing the refunds due"), global.admins());
    if !is_held {
        return servers.send(&call, Client::list_refunds_due, &message).await;
    }
    let message = ListHeldRefundsRequest { page_size: message.page_size, page_token: message.page_token };
    let page = servers.send(&call, RecoveryServiceClient::list_held_refunds, &message).await?;
    Ok(ListRefundsDueResponse { refunds: page.refunds, next_page_token: page.next_page_token, ..Default::default() })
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

async fn send(global: &Global, message: &SettleRefundRequest) -> Result<SettleRefundResponse, Failure> {
    let SettleRefundRequest { gateway, payment_id, amount_idr, reference } = message;
    let again = format!("stampede refund settle {gateway}/{payment_id} --amount-idr {amount_idr} --reference {reference}");
    let call = Call::write("settling the refund", "stampede refund list", again);
    global.admins().send(&call, Client::settle_refund, message).await
}

fn describe_payout(payout: &SettleRefundRequest) -> Record {
    let payment = format!("{}/{}", payout.gateway, payout.payment_id);
    vec![("payment", json!(payment)), ("amount_idr", json!(payout.amount_idr)), ("reference", json!(payout.reference))]
}

async fn settle(global: &Global, args: SettleArgs) -> Result<(), Failure> {
    let ((gateway, payment_id), amount_idr) = (args.payment.name(), args.amount_idr.unwrap_or_default());
    let message = SettleRefundRequest { gateway, payment_id, amount_idr, reference: args.reference.unwrap_or_default() };
    let mut record = describe_payout(&message);
    record.extend(describe_receipt(send(global, &message).await?.receipt));
    output::print_record(global.output, record);
    Ok(())
}

fn interrupted(row: u64, failure: Failure) -> Failure {
    let next = if has_reason(&failure, "RECOVERY_OPEN") {
        "pay nothing more out, and give this file to `stampede recover finish --payouts`: see `stampede recover status`"
    } else {
        "rows from there on may be unsettled: run the command again, which is safe"
    };
    Failure::new(failure.code, format!("row {row}: {}", failure.message), next)
}

/// Goes on after a row that the ledger refuses, and stops when the cluster does not answer.
async fn settle_file(global: &Global, file: &Path, is_at_gateway: bool) -> Result<(), Failure> {
    let unusable =
        |why| Failure::new(Code::Usage, format!("{}: {why}", file.display()), "nothing was settled; correct the file");
    let payouts = payouts::read(file, |remark| note!("note: {remark}")).map_err(unusable)?;
    let is_reversed = async |payout: &Payout| {
        let name = (payout.request.gateway.clone(), payout.request.payment_id.clone());
        super::payment::fetch(global, name).await.map(|paid| payout.is_reversal_of(&paid))
    };
    let attempt = async |payout: &Payout| OptionFuture::from(payout.is_paid.then(|| send(global, &payout.request))).await;
    let mut results = stream::iter(&payouts).map(attempt).buffered(ROWS_IN_FLIGHT).zip(stream::iter(&payouts));
    let (mut records, mut settled, mut sum, mut refused, mut stopped) = (Vec::new(), 0, 0_i64, 0, None);
    while let Some((result, payout)) = results.next().await {
        let (outcome, message) = match result {
            None => ("not_paid_out", None),
            Some(Ok(response)) if response.receipt.is_some_and(|receipt| receipt.replayed) => ("already_settled", None),
            Some(Ok(_)) => {
                (settled, sum) = (settled + 1, sum.saturating_add(payout.request.amount_idr));
                ("settled", None)
            }
            Some(Err(failure)) if is_at_gateway && failure.code == Code::Failed && is_reversed(payout).await? => {
                ("already_settled", None)
            }
            Some(Err(failure)) if matches!(failure.code, Code::Failed | Code::NotFound) => {
                refused += 1;
                ("refused", Some(failure.message))
            }
            Some(Err(failure)) => {
                stopped = Some(interrupted(payout.row, failure));
                break;
            }
        };
        records.push(
            [
                vec![("row", json!(payout.row))],
                describe_payout(&payout.request),
                vec![("outcome", json!(outcome)), ("message", json!(message))],
            ]
            .concat(),
        );
    }
    output::print_records(global.output, &["row", "payment", "amount_idr", "reference", "outcome", "message"], records);
    note!("{settled} of {} settled now, total {}", counted(payouts.len(), "row"), rupiah(sum));
    let next = "check each at the bank, because its money has left: it may be a wrong or a second refund";
    let refusals = (refused > 0)
        .then(|| Failure::new(Code::VerificationFailed, format!("the ledger refused {}", counted(refused, "row")), next));
    stopped.or(refusals).map_or(Ok(()), Err)
}
