//! `refund settle --file`: records the payouts in a bank's or a gateway's file.

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::{Global, note};
use stampede_input::table::Location;
use stampede_reconciliation::payouts::{Mode, Payout, Recorder, RowOutcome};

use crate::ledger::approve::ApproveArgs;
use crate::ledger::has_reason;
use crate::ledger::transfers::{self, PayoutFileArgs, RemoteLedger};
use crate::output::progress::Progress;
use crate::output::{self, Record, counted, rupiah};

const COLUMNS: [&str; 7] =
    ["row", "payment", "amount_idr", "reference", "outcome", "message", "sheet"];

#[derive(Debug, Args)]
#[command(mut_arg("columns", |columns| columns.requires("file").conflicts_with("reference")))]
#[command(mut_arg("all_paid", |all_paid| all_paid.requires("file").conflicts_with("reference")))]
pub(super) struct FileArgs {
    /// Settle every payout in a CSV or xlsx file with the columns payment, amount, reference and
    /// status. A transfer that failed or came back makes its refund due again
    #[arg(long, value_name = "FILE", conflicts_with_all = ["payment", "amount_idr", "reference"])]
    pub(super) file: Option<PathBuf>,
    /// The file lists refunds that were made at the gateway, so a row is no second payout if the
    /// gateway's notification has already settled its refund
    #[arg(long, requires = "file")]
    at_gateway: bool,
    #[command(flatten)]
    layout: PayoutFileArgs,
}

fn interrupted(row: Location, failure: Failure) -> Failure {
    let next = if has_reason(&failure, "RECOVERY_OPEN") {
        "pay nothing more out, and give this file to `stampede recover finish --payouts`: see \
         `stampede recover status`"
    } else {
        "other rows may be unrecorded too: run the command again, which is safe"
    };
    Failure::new(failure.code, format!("{row}: {}", failure.message), next)
}

/// Records the payouts in `file`. Continues after a row that the ledger refuses, but stops if the
/// cluster does not respond.
pub(super) async fn run(
    global: &Global,
    file: &Path,
    args: &FileArgs,
    approval: ApproveArgs,
) -> Result<(), Failure> {
    let unusable = |why| {
        Failure::new(
            Code::Usage,
            format!("{}: {why}", file.display()),
            "nothing was settled; correct the file",
        )
    };
    let payouts = args.layout.read(file, false).map_err(unusable)?;
    let mode = if approval.approve { Mode::Approve } else { Mode::Record };
    let global = &global.keeping_connections();
    let recorder = Recorder::new(RemoteLedger::new(global), mode, false);
    let progress = Progress::for_items("recording", "rows", payouts.len() as u64);
    let (outcomes, stopped) =
        recorder.run(&payouts, |_| args.at_gateway, || progress.advance(1)).await;
    progress.finish();

    let rows = || outcomes.iter().map(|(index, outcome)| (&payouts[*index], outcome));
    output::print_records(global.output, &COLUMNS, rows().map(describe).collect());

    let payouts_with = |wanted| {
        rows().filter(move |(_, outcome)| outcome_name(outcome) == wanted).map(|(payout, _)| payout)
    };
    let sum = |wanted| {
        rupiah(
            payouts_with(wanted)
                .filter_map(|payout| payout.amount_idr)
                .fold(0, i64::saturating_add),
        )
    };
    let all = counted(payouts.len(), "row");
    if approval.approve {
        let count = payouts_with("approved").count();
        let sum = sum("approved");
        note!(
            "{count} of {all} approved, total {sum}: another clerk now runs the same command \
             without --approve"
        );
    } else {
        note!("{} of {all} settled now, total {}", payouts_with("settled").count(), sum("settled"));
    }
    if let bounced @ 1.. = payouts_with("bounced").count() {
        note!(
            "warning: {} came back: `stampede refund list` shows what is due again",
            counted(bounced, "transfer")
        );
    }
    if let Some((index, failure)) = stopped {
        return Err(interrupted(payouts[index].location, failure));
    }
    let next = "follow each row's message, and pay none of those refunds again until then: its \
                money may have left";
    match payouts_with("refused").count() {
        0 => Ok(()),
        refused => Err(Failure::new(
            Code::VerificationFailed,
            format!("the ledger refused {}", counted(refused, "row")),
            next,
        )),
    }
}

const fn outcome_name(outcome: &RowOutcome) -> &'static str {
    match outcome {
        RowOutcome::Recorded { .. } => "settled",
        RowOutcome::AlreadyRecorded => "already_settled",
        RowOutcome::Bounced(_) => "bounced",
        RowOutcome::AlreadyBounced => "already_bounced",
        RowOutcome::NotPaidOut | RowOutcome::Pending | RowOutcome::WouldRecord => "not_paid_out",
        RowOutcome::Approved => "approved",
        RowOutcome::CameBack
        | RowOutcome::Deferred
        | RowOutcome::PaymentUnknown(_)
        | RowOutcome::Refused(_) => "refused",
    }
}

fn describe((payout, outcome): (&Payout, &RowOutcome)) -> Record {
    let message = outcome.message(payout);
    let sheet = payout.location.sheet;
    let result = vec![
        ("outcome", json!(outcome_name(outcome))),
        ("message", json!(message)),
        ("sheet", json!(sheet)),
    ];
    [transfers::describe(payout), result].concat()
}
