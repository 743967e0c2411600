//! `recover status|resume|receipts|finish`: the steps on a running cluster after a restore.

mod finish;
mod receipts;
mod status;

use std::path::PathBuf;

use clap::Subcommand;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_proto::admin::recovery_service_client::RecoveryServiceClient as Client;
use stampede_proto::admin::{
    GetRecoveryRequest, GetRecoveryResponse, GetStatusRequest, RecoveryState, ResumeTrafficRequest,
};

use super::describe_commit_info;
use crate::help::examples;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum AfterRestoreCommand {
    /// Show what is left to do after a restore, with the commands for it, and what may be lost
    Status,
    /// Accept orders, payments, stampings and voids again, after a restore with --hold
    ///
    /// First redeem the receipts, and record the payouts with `stampede recover finish
    /// --keep-open`. Otherwise a buyer can use a stamp that the lost history used or refunded.
    Resume,
    /// Put lost sales and stampings back from the receipts that portals kept
    ///
    /// The order of the lines does not matter, and the command is safe to repeat. Exits with 12 if
    /// a receipt is refused.
    #[command(after_help = examples!("stampede recover receipts receipts.csv"))]
    Receipts {
        /// One receipt on each line, optionally followed by its account id. Or a CSV file with the
        /// column recovery_receipt, and optionally account_id
        file: PathBuf,
    },
    /// Record the refunds that the lost history paid out, and then release the held refunds
    ///
    /// Give the bank's list of all transfers to buyers from before the recovery point until now.
    /// If automatic refunds were ever on, also give the gateways' lists of refunds and payout
    /// links. Those that the ledger has change nothing. If one is pending or cannot be recorded,
    /// the recovery stays open, and the command exits with 12. It is safe to repeat.
    #[command(after_help = examples!(
        "stampede recover finish --payouts bank.csv --dry-run",
        "stampede recover finish --payouts bank.csv --keep-open",
        "stampede recover finish --no-payouts",
    ))]
    Finish(finish::FinishArgs),
}

pub(crate) async fn run(global: &Global, command: AfterRestoreCommand) -> Result<(), Failure> {
    match command {
        AfterRestoreCommand::Status => status::run(global).await,
        AfterRestoreCommand::Resume => resume(global).await,
        AfterRestoreCommand::Receipts { file } => receipts::run(global, &file).await,
        AfterRestoreCommand::Finish(args) => finish::run(global, &args).await,
    }
}

async fn resume(global: &Global) -> Result<(), Failure> {
    let call =
        Call::write("resuming traffic", "stampede recover status", "stampede recover resume");
    let resumed =
        global.admins().send(&call, Client::resume_traffic, &ResumeTrafficRequest {}).await?;
    output::print_record(global.output, describe_commit_info(resumed.receipt));
    note!("traffic is not held; `stampede recover status` shows what is left to do");
    Ok(())
}

async fn fetch(global: &Global) -> Result<GetRecoveryResponse, Failure> {
    global
        .admins()
        .send(&Call::read("reading the recovery"), Client::get_recovery, &GetRecoveryRequest {})
        .await
}

/// Returns the recovery state, or `None` if the cluster was never restored or the call fails.
/// Callers need the state only for a warning.
pub(super) async fn state(global: &Global) -> Option<RecoveryState> {
    let call = Call::read("reading the status");
    global
        .admins()
        .send(&call, AdminServiceClient::get_status, &GetStatusRequest {})
        .await
        .ok()?
        .recovery
}

/// The reason for holding refunds, worded to follow "They are held," in a message.
pub(super) const WHY_HELD: &str =
    "because the history that a restore lost may have paid them out: see `stampede recover status`";

/// Warns the clerk not to pay while refunds are held. Call this after printing refunds as due.
pub(super) async fn warn_if_refunds_are_held(global: &Global) {
    if state(global).await.is_some_and(|state| state.open || state.rehearsal) {
        note!("warning: pay out no refunds. They are held, {WHY_HELD}");
    }
}

/// Describes a restored cluster that is not back to normal, for `status` and `health`.
pub(crate) fn remark(state: &RecoveryState) -> Option<&'static str> {
    if state.rehearsal {
        Some("this cluster is a rehearsal of a restore, and never sells or stamps")
    } else if state.traffic_held {
        Some(
            "traffic is held since a restore: see `stampede recover status`, and end the hold \
             with `stampede recover resume`",
        )
    } else {
        state.open.then_some(
            "the recovery after a restore is open, so refunds are held: see `stampede recover \
             status`",
        )
    }
}
