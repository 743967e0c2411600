//! Leader task that issues the orders whose payments arrived ahead of them after a restore.
//!
//! A gateway may repeat a notification before the portal has placed the lost order again. The
//! ledger then records a refund due, which is held while the recovery is open. Once the order
//! exists, this task proposes to apply the payment. The ledger checks the proposal again.

use stampede_base::planted::RestoreBug;
use stampede_domain as domain;
use stampede_domain::recovery::RecoveryCommand;
use stampede_domain::{Command, LedgerView as _, Order, Outcome, Place, RefundReason};
use stampede_net::errors::OnStorageError;
use stampede_peers::ClusterNode;
use stampede_storage::{LedgerStore as _, RocksView, StorageError};

use crate::limits;

/// Runs until `closed` completes.
pub(super) async fn run(
    node: ClusterNode,
    on_storage_error: OnStorageError,
    closed: impl Future<Output = ()>,
) {
    let mut closed = std::pin::pin!(closed);
    let mut searched = None;
    while tokio::time::timeout(limits::EARLY_PAYMENT_POLL_INTERVAL, &mut closed).await.is_err() {
        let view = node.ledger().view();
        let is_open = view.totals().is_ok_and(|totals| totals.recovery.open.is_some());
        if !is_open
            || searched == view.index()
            || !node.status().leads()
            || RestoreBug::RefundEarlyPayment.is_active()
        {
            continue;
        }
        let index = view.index();
        // The panic hook has already logged any panic.
        let Ok(found) = tokio::task::spawn_blocking(move || commands_for(&view)).await else {
            return;
        };
        match found {
            Ok(commands) if commands.is_empty() => searched = index,
            // The result can be ignored, because the next search finds any payment that is left.
            Ok(commands) => {
                drop(node.submit(commands, stampede_consensus::limits::CALL_DEADLINE_DEFAULT).await)
            }
            Err(error) => on_storage_error(&error),
        }
    }
}

/// Returns at most one batch of commands that would issue an order now.
fn commands_for(view: &RocksView) -> Result<Vec<Command>, StorageError> {
    let totals = view.totals()?;
    let level = view.feature_level()?;
    let next = Place { log_index: view.index().unwrap_or_default() + 1, offset: 0 };
    let mut after =
        totals.recovery.open.map(|open| Place { log_index: open.since_index, offset: 0 });
    let mut commands = Vec::new();
    while after.is_some() && commands.len() < stampede_domain::limits::BATCH_COMMANDS_MAX {
        let page =
            view.refunds_due(after, stampede_domain::limits::BATCH_COMMANDS_MAX - commands.len())?;
        after = page.last().map(|refund| refund.due);
        for refund in page {
            if refund.reason == RefundReason::OrderUnknown
                && view.get::<Order>(&refund.order)?.is_some()
            {
                let command = RecoveryCommand::ReapplyPayment { payment: refund.payment }.into();
                let outcome =
                    domain::apply(view, level, next, totals.ledger_time, &command)?.reply.outcome;
                commands.extend(matches!(outcome, Outcome::Recovery(_)).then_some(command));
            }
        }
    }
    Ok(commands)
}
