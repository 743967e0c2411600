//! `refund`: lists the unpaid refunds, and takes a clerk's steps in paying one.

mod attempt;
mod claim;
mod file;
mod list;

use clap::{Args, Subcommand};
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_input::typed;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{SettleRefundRequest, SettleRefundResponse};
use stampede_reconciliation::payouts::settlement_entry;

pub(super) use self::list::each_refund;
use stampede_client::Global;
use stampede_client::connection::Call;

use super::approve::{self, ApproveArgs};
use super::describe_commit_info;
use super::payment::PaymentArgs;
use super::payment::undo::{self, Undo, UndoArgs};
use crate::help::examples;
use crate::output::{self, Record};

#[derive(Debug, Subcommand)]
pub(crate) enum RefundCommand {
    /// List the refunds to pay by hand, oldest first, with their reasons and total
    ///
    /// It leaves out those that are claimed, disputed, in doubt or paid automatically. --from and
    /// --until select by the time at which a refund became due.
    ///
    /// Before refunding a payment whose order does not exist, confirm the payment and its amount in
    /// the gateway's books. A signed notification can be altered to name such an order, although no
    /// money was received for it.
    #[command(after_help = examples!("stampede refund list -o csv", "stampede refund list --state in-flight"))]
    List(list::ListArgs),
    /// Reserve refunds before paying them by hand, and print what to pay
    ///
    /// Without a payment, it claims what `refund list` shows with the same filters. Neither another
    /// clerk nor the leader can then pay or settle them. A claim lasts until `refund settle` or
    /// `refund unclaim`. A refund in doubt must be claimed by name, and needs your confirmation.
    #[command(after_help = examples!("stampede refund claim --limit 200 -o csv", "stampede refund claim xendit/inv-1"))]
    Claim(claim::ClaimArgs),
    /// End claims whose transfers were not made, so that others can pay those refunds
    #[command(after_help = examples!("stampede refund unclaim --batch monday-1", "stampede refund unclaim xendit/inv-1"))]
    Unclaim(claim::UnclaimArgs),
    /// Record that a refund was paid out, so that it is no longer due
    ///
    /// This moves no money: pay the refund out first. Repeating the command changes nothing. With a
    /// different reference it is refused, because the refund may have been paid twice.
    #[command(after_help = examples!(
        "stampede refund settle xendit/inv-1 --amount-idr 20000 --reference TRF-001",
        "stampede refund settle --file payouts.csv",
    ))]
    Settle(SettleArgs),
    /// Record that a refund's transfer failed or came back, so that it is due again
    ///
    /// Its reference can never settle the refund again.
    #[command(after_help = examples!("stampede refund bounce xendit/inv-1 --reference TRF-001"))]
    Bounce(UndoArgs),
    /// Hand a refund to the leader, which checks it at its gateway and pays it automatically
    ///
    /// Use it once the obstacle is gone, or to release the refund of an unknown order. Never use it
    /// for a refund that was paid by hand. It clears a doubt too, so check such a refund at its
    /// gateway first.
    #[command(after_help = examples!("stampede refund retry xendit/inv-1"))]
    Retry(attempt::RetryArgs),
    /// Give up an automatic attempt that its gateway will never pay
    ///
    /// The buyer may have the money even if the gateway's dashboard shows nothing yet. First have
    /// the gateway confirm that it will never pay the attempt's key, which `payment get` shows. The
    /// refund then waits for a clerk. The attempt's last request must be ten minutes old.
    #[command(after_help = examples!("stampede refund abandon xendit/inv-1 --attempt 1"))]
    Abandon(attempt::AbandonArgs),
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
    #[arg(long, required_unless_present = "file", value_parser = typed::reference)]
    reference: Option<String>,
    #[command(flatten)]
    from_file: file::FileArgs,
    #[command(flatten)]
    approval: ApproveArgs,
}

pub(crate) async fn run(global: &Global, command: RefundCommand) -> Result<(), Failure> {
    match command {
        RefundCommand::List(args) => list::run(global, args).await,
        RefundCommand::Claim(args) => claim::claim(global, args).await,
        RefundCommand::Unclaim(args) => claim::unclaim(global, args).await,
        RefundCommand::Bounce(args) => undo::run(global, args, Undo::Payout).await,
        RefundCommand::Retry(args) => attempt::retry(global, &args).await,
        RefundCommand::Abandon(args) => attempt::abandon(global, args).await,
        RefundCommand::Settle(args) => match &args.from_file.file {
            Some(path) => file::run(global, path, &args.from_file, args.approval).await,
            None => settle(global, args).await,
        },
    }
}

async fn send(
    global: &Global,
    message: &SettleRefundRequest,
) -> Result<SettleRefundResponse, Failure> {
    let SettleRefundRequest { gateway, payment_id, amount_idr, reference } = message;
    let again = format!(
        "stampede refund settle {gateway}/{payment_id} --amount-idr {amount_idr} --reference \
         {reference}"
    );
    let call = Call::write(
        "settling the refund",
        format!("stampede payment get {gateway}/{payment_id}"),
        again,
    );
    global.admins().send(&call, Client::settle_refund, message).await
}

fn describe_payout(payout: &SettleRefundRequest) -> Record {
    let payment = format!("{}/{}", payout.gateway, payout.payment_id);
    vec![
        ("payment", json!(payment)),
        ("amount_idr", json!(payout.amount_idr)),
        ("reference", json!(payout.reference)),
    ]
}

async fn settle(global: &Global, args: SettleArgs) -> Result<(), Failure> {
    let (gateway, payment_id) = args.payment.name();
    let amount_idr = args.amount_idr.unwrap_or_default();
    let message = SettleRefundRequest {
        gateway,
        payment_id,
        amount_idr,
        reference: args.reference.unwrap_or_default(),
    };
    if args.approval.approve {
        return approve::run(
            global,
            (&message.gateway, &message.payment_id),
            settlement_entry(&message),
        )
        .await;
    }
    let mut record = describe_payout(&message);
    let settled = send(global, &message).await?;
    record.extend(
        [describe_commit_info(settled.receipt), super::describe_present(settled.present)].concat(),
    );
    output::print_record(global.output, record);
    Ok(())
}
