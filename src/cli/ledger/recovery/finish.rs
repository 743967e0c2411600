//! `recover finish`: records the payouts of the lost history, and then releases the held refunds.
//!
//! A refund that is released although it was paid out is paid a second time. So the recovery stays
//! open unless every transfer in the files is either in the ledger or known to have failed.
//!
//! With `--keep-open`, the command only records the payouts. It does not infer this mode from a
//! hold on traffic, because an operator may end the hold while a clerk types the command.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use serde_json::json;
use stampede_base::exit::{Code, Failure, has_reason};
use stampede_client::connection::Call;
use stampede_client::{Format, Global, note};
use stampede_proto::admin::{FinishRecoveryRequest, GetRecoveryResponse, PayoutEffect};
use stampede_reconciliation::payouts::{self, Mode, Payout, Recorder, RowOutcome};

use super::Client;
use crate::ledger::approve::ApproveArgs;
use crate::ledger::transfers::{self, PayoutFileArgs, RemoteLedger};
use crate::output::progress::Progress;
use crate::output::{self, Record, counted, rupiah};

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("source").required(true).multiple(true))]
#[command(mut_arg("approve", |approve| approve.conflicts_with_all(["dry_run", "no_payouts"])))]
pub(crate) struct FinishArgs {
    /// A CSV or xlsx file with the columns payment, amount, reference and status, as for
    /// `refund settle --file`; may be repeated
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
    /// Record the payouts, and leave the recovery open. This works while traffic is held, so that
    /// refunded stamps are void before a buyer can use them
    #[arg(long, conflicts_with = "no_payouts")]
    keep_open: bool,
    /// Show which transfers the ledger lacks, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    layout: PayoutFileArgs,
    #[command(flatten)]
    approval: ApproveArgs,
}

const COLUMNS: [&str; 9] = [
    "file",
    "row",
    "payment",
    "amount_idr",
    "reference",
    "outcome",
    "loss_idr",
    "message",
    "sheet",
];

const PLACE_THE_ORDERS: &str = "have the portals place the orders that `stampede refund list \
                                --held` shows as unknown, or add --refund-waiting";

const FOLLOW_THE_ROWS: &str = "follow each row's message, and run the command again; \
                               docs/operate/after-a-restore.md has the details";

/// The file that a row came from, and whether that file lists refunds made at a gateway.
#[derive(Clone, Copy)]
struct RowSource<'a> {
    file: &'a Path,
    is_at_gateway: bool,
}

const fn outcome_name(outcome: &RowOutcome) -> &'static str {
    match outcome {
        RowOutcome::Recorded { effect: PayoutEffect::VoidedAndSettled, .. } => "voided_and_settled",
        RowOutcome::Recorded { effect: PayoutEffect::Reversed, .. } => "reversed",
        RowOutcome::Recorded { .. } => "settled",
        RowOutcome::AlreadyRecorded | RowOutcome::AlreadyBounced => "already_recorded",
        RowOutcome::Bounced(_) => "bounced",
        RowOutcome::WouldRecord => "would_record",
        RowOutcome::Approved => "approved",
        RowOutcome::NotPaidOut | RowOutcome::CameBack => "not_paid_out",
        RowOutcome::Pending => "pending",
        RowOutcome::Deferred => "deferred",
        RowOutcome::PaymentUnknown(_) => "payment_unknown",
        RowOutcome::Refused(_) => "refused",
    }
}

/// Says what to do, if the row keeps the recovery open.
fn obstacle(outcome: &RowOutcome) -> Option<&str> {
    match outcome {
        RowOutcome::Pending => {
            Some("wait until the transfer has succeeded or failed, and export the file again")
        }
        RowOutcome::Deferred => {
            Some("a transfer of this payment came back: give the file again after the hold")
        }
        RowOutcome::PaymentUnknown(_) => Some(
            "record its payment first, with `stampede reconcile --apply` or `stampede order pay`",
        ),
        RowOutcome::Refused(why) => Some(why),
        _ => None,
    }
}

pub(super) async fn run(global: &Global, args: &FinishArgs) -> Result<(), Failure> {
    let (payouts, sources) = read(args)?;
    let recovery = super::fetch(global).await?;
    // Check this before recording any payout. A payment whose order is still missing has a refund
    // due, and the ledger would mistake a payout of that payment for this refund.
    check_ready(&recovery, args)?;
    let mode = match (args.dry_run, args.approval.approve) {
        (true, _) => Mode::DryRun,
        (_, true) => Mode::Approve,
        _ => Mode::Record,
    };
    let mut recorder = Recorder::new(RemoteLedger::new(global), mode, true);
    if args.keep_open && recovery.state.is_some_and(|state| state.traffic_held) {
        recorder = recorder.during_hold();
    }
    let progress = Progress::for_items("recording", "rows", payouts.len() as u64);
    let (outcomes, stopped) =
        recorder.run(&payouts, |index| sources[index].is_at_gateway, || progress.advance(1)).await;
    progress.finish();
    let left = outcomes.values().filter_map(obstacle).count();
    let completion = match stopped {
        Some((_, failure)) => Err(Failure {
            next: format!("the command is safe to repeat; {}", failure.next),
            ..failure
        }),
        None if args.keep_open => check_none_refused(outcomes.values()),
        None => finish(global, args, left, mode).await,
    };
    let rows: Vec<Record> = outcomes
        .iter()
        .map(|(index, outcome)| describe(sources[*index], &payouts[*index], outcome))
        .collect();
    let is_finished = completion.is_ok() && mode == Mode::Record && !args.keep_open;
    if matches!(global.output, Format::Json | Format::Yaml) {
        let record = vec![
            ("finished", json!(is_finished)),
            ("dry_run", json!(args.dry_run)),
            ("payouts", output::array(rows)),
        ];
        output::print_record(global.output, record);
    } else if !args.no_payouts {
        output::print_records(global.output, &COLUMNS, rows);
    }
    completion?;
    if left > 0 {
        note!(
            "warning: {} cannot be recorded yet, and no stamp is voided for such a row",
            counted(left, "transfer")
        );
    }
    note!("{}", next_step(mode, args.keep_open));
    Ok(())
}

const fn next_step(mode: Mode, keep_open: bool) -> &'static str {
    match mode {
        Mode::Record if keep_open => {
            "no refund was released: take the steps that `stampede recover status` lists, and \
             give these files again in the last one"
        }
        Mode::Record => {
            "the recovery is finished: `stampede refund list` shows the refunds that are still due"
        }
        Mode::Approve => {
            "approved, and not yet recorded: another clerk now runs the same command without \
             --approve"
        }
        Mode::DryRun if keep_open => {
            "nothing was changed; run the command without --dry-run to record the payouts"
        }
        Mode::DryRun => {
            "nothing was changed; run the command without --dry-run to finish the recovery"
        }
    }
}

fn read(args: &FinishArgs) -> Result<(Vec<Payout>, Vec<RowSource<'_>>), Failure> {
    let files = args
        .payouts
        .iter()
        .map(|file| (file, false))
        .chain(args.gateway_payouts.iter().map(|file| (file, true)));
    let mut all = Vec::new();
    let mut sources = Vec::new();
    for (file, is_at_gateway) in files {
        let next = "nothing was changed; correct the file, or pass --no-payouts if there were none";
        let unusable = |why| Failure::new(Code::Usage, format!("{}: {why}", file.display()), next);
        all.extend(args.layout.read(file, true).map_err(unusable)?);
        sources.resize(all.len(), RowSource { file, is_at_gateway });
    }
    payouts::relate(&mut all).map_err(|rows| {
        let [first, second] =
            rows.map(|at| format!("{} of {}", all[at].location, sources[at].file.display()));
        let message = format!("{first} and {second} {}", payouts::UNCLEAR);
        Failure::new(
            Code::Usage,
            message,
            "nothing was changed; give the oldest file first, and each transfer its own reference",
        )
    })?;
    Ok((all, sources))
}

/// Refuses if the recovery is not ready for this command. `FinishRecovery` makes the same checks,
/// but it is called only after the payouts are recorded.
fn check_ready(recovery: &GetRecoveryResponse, args: &FinishArgs) -> Result<(), Failure> {
    let refuse = |message: &str, next| Err(Failure::new(Code::RefusedForSafety, message, next));
    match recovery.state {
        None => refuse(
            "this cluster was never restored",
            "check --admin, or settle refunds with `stampede refund settle`",
        ),
        Some(state) if state.rehearsal && !args.dry_run => refuse(
            "this cluster is a rehearsal, whose recovery never finishes",
            "check --admin, or add --dry-run",
        ),
        Some(state) if state.traffic_held && !args.dry_run && !args.keep_open => refuse(
            "traffic is still held, so the lost orders and payments cannot have arrived",
            "record any payouts now by adding --keep-open, which voids the refunded stamps; then \
             run `stampede recover resume`, and take the steps that `stampede recover status` \
             lists",
        ),
        Some(_) if recovery.payments_waiting > 0 && !args.refund_waiting => refuse(
            &format!(
                "the order is still missing for {} of {}, which would be refunded instead of \
                 issuing stamps",
                counted(recovery.payments_waiting, "payment"),
                rupiah(recovery.payments_waiting_idr)
            ),
            PLACE_THE_ORDERS,
        ),
        Some(_) => Ok(()),
    }
}

/// With `--keep-open`, fails only if the ledger refused a row, because a clerk must act on that
/// now. Other unrecorded rows can wait for a later step of the recovery.
fn check_none_refused<'a>(outcomes: impl Iterator<Item = &'a RowOutcome>) -> Result<(), Failure> {
    let refused = outcomes.filter(|outcome| matches!(outcome, RowOutcome::Refused(_))).count();
    if refused == 0 {
        return Ok(());
    }
    let message = format!("the ledger refused {}", counted(refused, "transfer"));
    Err(Failure::new(Code::VerificationFailed, message, FOLLOW_THE_ROWS))
}

/// Finishes the recovery. Fails if `left`, the number of unaccounted transfers, is not 0.
async fn finish(
    global: &Global,
    args: &FinishArgs,
    left: usize,
    mode: Mode,
) -> Result<(), Failure> {
    if left > 0 {
        let message = format!(
            "the recovery was not finished: the ledger cannot account for {}",
            counted(left, "transfer")
        );
        return Err(Failure::new(Code::VerificationFailed, message, FOLLOW_THE_ROWS));
    }
    if mode != Mode::Record {
        return Ok(());
    }
    // Check again, because a gateway may meanwhile have reported a payment whose order is missing.
    check_ready(&super::fetch(global).await?, args)?;
    let call =
        Call::write("finishing the recovery", "stampede recover status", "repeat the command");
    let request = FinishRecoveryRequest { refund_waiting: args.refund_waiting };
    match global.admins().send(&call, Client::finish_recovery, &request).await {
        Err(failure)
            if has_reason(&failure, "RECOVERY_OPEN") && failure.code == Code::RefusedForSafety =>
        {
            Err(Failure { next: PLACE_THE_ORDERS.to_owned(), ..failure })
        }
        result => result.map(drop),
    }
}

fn describe(source: RowSource<'_>, payout: &Payout, outcome: &RowOutcome) -> Record {
    let loss_idr = match outcome {
        RowOutcome::Recorded { loss_idr, .. } => Some(loss_idr),
        _ => None,
    };
    let message = obstacle(outcome).map(str::to_owned).or_else(|| outcome.message(payout));
    let result = vec![
        ("outcome", json!(outcome_name(outcome))),
        ("loss_idr", json!(loss_idr)),
        ("message", json!(message)),
        ("sheet", json!(payout.location.sheet)),
    ];
    [vec![("file", json!(source.file.display().to_string()))], transfers::describe(payout), result]
        .concat()
}
