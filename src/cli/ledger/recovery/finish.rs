//! `recover finish`: records the payouts of the lost history, and then releases the held refunds.
//!
//! A refund that is released although it was paid out is paid a second time. So the recovery stays
//! open unless every transfer in the files is either in the ledger or known to have failed.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use futures_util::{StreamExt as _, stream};
use serde_json::json;

use super::{Client, has_reason};
use crate::cli::Global;
use crate::cli::connection::Call;
use crate::cli::output::{self, Format, Record, counted, note, rupiah};
use crate::limits::ROWS_IN_FLIGHT;
use crate::operations::exit::{Code, Failure};
use crate::proto::admin::{
    FinishRecoveryRequest, GetRecoveryResponse, PayoutEffect, RecordLostPayoutRequest, SettleRefundRequest,
};
use crate::proto::v1::issuance_service_client::IssuanceServiceClient;
use crate::proto::v1::{GetPaymentRequest, Payment, ReversalKind};
use crate::reconciliation::payouts::{self, Payout};

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("source").required(true).multiple(true))]
pub(crate) struct FinishArgs {
    /// A CSV or xlsx file with the columns payment, amount and reference, and optionally status, as
    /// for `refund settle --file`; may be repeated
    #[arg(long, value_name = "FILE", group = "source")]
    payouts: Vec<PathBuf>,
    /// Such a file of refunds that were made at a gateway, whose notifications may have recorded
    /// them under other references; may be repeated
    #[arg(long, value_name = "FILE", group = "source")]
    gateway_payouts: Vec<PathBuf>,
    /// Promise that no refund was paid out since the recovery point. If one was, it is paid twice
    #[arg(long, group = "source", conflicts_with_all = ["payouts", "gateway_payouts"])]
    no_payouts: bool,
    /// Finish although payments still wait for their orders. They become refunds due
    #[arg(long)]
    refund_waiting: bool,
    /// Show which transfers the ledger lacks, and change nothing
    #[arg(long)]
    dry_run: bool,
}

const COLUMNS: [&str; 8] = ["file", "row", "payment", "amount_idr", "reference", "outcome", "loss_idr", "message"];

struct Transfer<'a> {
    file: &'a Path,
    is_at_gateway: bool,
    payout: Payout,
}

/// The result of one row.
#[derive(Debug)]
enum Verdict {
    Recorded { effect: PayoutEffect, loss_idr: i64 },
    AlreadyRecorded,
    WouldRecord,
    NotPaidOut,
    Pending,
    PaymentUnknown,
    Refused(String),
}

impl Verdict {
    const fn name(&self) -> &'static str {
        match self {
            Self::Recorded { effect: PayoutEffect::VoidedAndSettled, .. } => "voided_and_settled",
            Self::Recorded { effect: PayoutEffect::Reversed, .. } => "reversed",
            Self::Recorded { .. } => "settled",
            Self::AlreadyRecorded => "already_recorded",
            Self::WouldRecord => "would_record",
            Self::NotPaidOut => "not_paid_out",
            Self::Pending => "pending",
            Self::PaymentUnknown => "payment_unknown",
            Self::Refused(_) => "refused",
        }
    }

    /// Says what to do, if the row keeps the recovery open.
    fn obstacle(&self) -> Option<&str> {
        match self {
            Self::Pending => Some("wait until the transfer has succeeded or failed, and export the file again"),
            Self::PaymentUnknown => Some("record its payment first, with `stampede reconcile --apply` or `stampede order pay`"),
            Self::Refused(why) => Some(why),
            Self::Recorded { .. } | Self::AlreadyRecorded | Self::WouldRecord | Self::NotPaidOut => None,
        }
    }
}

pub(super) async fn run(global: &Global, args: &FinishArgs) -> Result<(), Failure> {
    let transfers = read(args)?;
    // Before any payout: one for a payment that lacks its order would be taken for that refund.
    check_ready(&super::fetch(global).await?, args)?;
    let mut verdicts = Vec::new();
    let outcome = record_and_finish(global, args, &transfers, &mut verdicts).await;
    let rows: Vec<Record> = transfers.iter().zip(&verdicts).map(|(transfer, verdict)| describe(transfer, verdict)).collect();
    let is_finished = outcome.is_ok() && !args.dry_run;
    if matches!(global.output, Format::Json | Format::Yaml) {
        let record = vec![("finished", json!(is_finished)), ("dry_run", json!(args.dry_run)), ("payouts", output::array(rows))];
        output::print_record(global.output, record);
    } else if !args.no_payouts {
        output::print_records(global.output, &COLUMNS, rows);
    }
    outcome?;
    if is_finished {
        note!("the recovery is finished: `stampede refund list` shows the refunds that are still due");
    } else {
        note!("nothing was changed; run the command without --dry-run to finish the recovery");
    }
    Ok(())
}

fn read(args: &FinishArgs) -> Result<Vec<Transfer<'_>>, Failure> {
    let files = args.payouts.iter().map(|file| (file, false)).chain(args.gateway_payouts.iter().map(|file| (file, true)));
    let mut transfers = Vec::new();
    for (file, is_at_gateway) in files {
        let next = "nothing was changed; correct the file, or pass --no-payouts if there were none";
        let unusable = |why| Failure::new(Code::Usage, format!("{}: {why}", file.display()), next);
        let payouts = payouts::read(file, |remark| note!("note: {remark}")).map_err(unusable)?;
        transfers.extend(payouts.into_iter().map(|payout| Transfer { file, is_at_gateway, payout }));
    }
    Ok(transfers)
}

fn check_ready(recovery: &GetRecoveryResponse, args: &FinishArgs) -> Result<(), Failure> {
    let refuse = |message: &str, next| Err(Failure::new(Code::RefusedForSafety, message, next));
    match recovery.state {
        None => refuse("this cluster was never restored", "check --admin, or settle refunds with `stampede refund settle`"),
        Some(state) if state.rehearsal && !args.dry_run => {
            refuse("this cluster is a rehearsal, whose recovery never finishes", "check --admin, or add --dry-run")
        }
        Some(state) if state.traffic_held && !args.dry_run => refuse(
            "traffic is still held, so the lost orders and payments cannot have arrived",
            "run `stampede recover resume`, and take the steps that `stampede recover status` lists",
        ),
        Some(_) if recovery.payments_waiting > 0 && !args.refund_waiting => refuse(
            &format!(
                "the order is still missing for {} of {}, which would be refunded instead of issuing stamps",
                counted(recovery.payments_waiting, "payment"),
                rupiah(recovery.payments_waiting_idr)
            ),
            "have the portals place the orders that `stampede refund list --held` shows as unknown, or add --refund-waiting",
        ),
        Some(_) => Ok(()),
    }
}

/// Appends a verdict for each transfer. Goes on after a refusal, and stops if the cluster does not
/// answer.
async fn record_and_finish(
    global: &Global,
    args: &FinishArgs,
    transfers: &[Transfer<'_>],
    verdicts: &mut Vec<Verdict>,
) -> Result<(), Failure> {
    let mut results =
        stream::iter(transfers).map(|transfer| account_for(global, transfer, args.dry_run)).buffered(ROWS_IN_FLIGHT);
    while let Some(result) = results.next().await {
        let interrupted = |it: Failure| Failure { next: format!("the command is safe to repeat; {}", it.next), ..it };
        verdicts.push(result.map_err(interrupted)?);
    }
    let left = verdicts.iter().filter_map(Verdict::obstacle).count();
    if left > 0 {
        let message = format!("the recovery was not finished: the ledger cannot account for {}", counted(left, "transfer"));
        let next = "follow each row's message, and run the command again; docs/operate/after-a-restore.md has the details";
        return Err(Failure::new(Code::VerificationFailed, message, next));
    }
    if args.dry_run {
        return Ok(());
    }
    // A gateway may have delivered another payment meanwhile.
    check_ready(&super::fetch(global).await?, args)?;
    let call = Call::write("finishing the recovery", "stampede recover status", "repeat the command");
    global.admins().send(&call, Client::finish_recovery, &FinishRecoveryRequest {}).await.map(drop)
}

async fn account_for(global: &Global, transfer: &Transfer<'_>, is_dry_run: bool) -> Result<Verdict, Failure> {
    let payout = &transfer.payout;
    if !payout.is_paid {
        return Ok(if payout.is_pending { Verdict::Pending } else { Verdict::NotPaidOut });
    }
    match record(global, transfer, is_dry_run).await {
        Err(failure) if has_reason(&failure, "PAYMENT_UNKNOWN") => Ok(Verdict::PaymentUnknown),
        Err(failure) if matches!(failure.code, Code::Failed | Code::NotFound) => Ok(Verdict::Refused(failure.message)),
        other => other,
    }
}

async fn record(global: &Global, transfer: &Transfer<'_>, is_dry_run: bool) -> Result<Verdict, Failure> {
    let SettleRefundRequest { gateway, payment_id, amount_idr, reference } = transfer.payout.request.clone();
    if is_dry_run || transfer.is_at_gateway {
        let message =
            GetPaymentRequest { gateway: gateway.clone(), payment_id: payment_id.clone(), ..GetPaymentRequest::default() };
        let call = Call::read("reading the payment");
        let found = global.servers().send(&call, IssuanceServiceClient::get_payment, &message).await?;
        let verdict = predict(transfer, &found.payment.unwrap_or_default());
        if is_dry_run || matches!(verdict, Verdict::AlreadyRecorded) {
            return Ok(verdict);
        }
    }
    let call =
        Call::write("recording the payout", format!("stampede payment get {gateway}/{payment_id}"), "repeat the command");
    let message = RecordLostPayoutRequest { gateway, payment_id, amount_idr, reference };
    let recorded = global.admins().send(&call, Client::record_lost_payout, &message).await?;
    Ok(if recorded.receipt.is_some_and(|receipt| receipt.replayed) {
        Verdict::AlreadyRecorded
    } else {
        Verdict::Recorded { effect: recorded.effect(), loss_idr: recorded.loss_idr }
    })
}

fn predict(transfer: &Transfer<'_>, paid: &Payment) -> Verdict {
    let SettleRefundRequest { amount_idr, reference, .. } = &transfer.payout.request;
    let mut reversals = paid.reversals.iter().filter(|it| it.kind() == ReversalKind::Refund && it.amount_idr == *amount_idr);
    if reversals.any(|reversal| transfer.is_at_gateway || reversal.reference == *reference) {
        return Verdict::AlreadyRecorded;
    }
    match paid.refund.as_ref().and_then(|refund| Some((refund.amount_idr, &refund.settled.as_ref()?.reference))) {
        None => Verdict::WouldRecord,
        Some(settled) if settled == (*amount_idr, reference) => Verdict::AlreadyRecorded,
        Some((amount, other)) => Verdict::Refused(format!("its refund was settled by transfer {other} of {}", rupiah(amount))),
    }
}

fn describe(Transfer { file, payout, .. }: &Transfer<'_>, verdict: &Verdict) -> Record {
    let SettleRefundRequest { gateway, payment_id, amount_idr, reference } = &payout.request;
    let values = [
        json!(file.display().to_string()),
        json!(payout.row),
        json!(format!("{gateway}/{payment_id}")),
        json!(amount_idr),
        json!(reference),
        json!(verdict.name()),
        json!(if let Verdict::Recorded { loss_idr, .. } = verdict { Some(loss_idr) } else { None }),
        json!(verdict.obstacle()),
    ];
    COLUMNS.into_iter().zip(values).collect()
}
