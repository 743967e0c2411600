//! Audit record streams: a finite export for auditors, and an endless event stream for watchers.
//!
//! Both read page by page from the newest state. Records never change, so a slow reader needs no
//! snapshot of its own.

use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use stampede_api::handler::Handler;
use stampede_api::wire::{self, events};
use stampede_consensus::{Consistency, RetryReason};
use stampede_domain::{DrillId, LedgerView as _, Totals};
use stampede_net::errors::{Failure, Reason};
use stampede_peers::ClusterNode;
use stampede_proto::admin;
use stampede_storage::audit::{AuditHash, AuditRecord};
use stampede_storage::codec::decode_audit_record;
use stampede_storage::{LedgerStore, RocksView, StorageError};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tonic::Status;

use crate::limits;

/// Returns the index after the last applied entry, as confirmed by a linearizable read.
///
/// # Errors
/// `POSITION_AHEAD` if `from` is past that index, and the errors of any linearizable read.
pub(crate) async fn end_index(
    handler: &Handler<ClusterNode>,
    from: u64,
    within: Duration,
) -> Result<u64, Failure> {
    let end =
        |view: &RocksView| Ok((view.index().map_or(0, |applied| applied + 1), view.totals()?));
    let (_, (end, totals)) = handler.read(Consistency::Linearizable, within, end).await?;
    if from <= end {
        return Ok(end);
    }
    let message = format!("from_index is {from}, but the next log index is {end}");
    Err(mention_restore(Failure::new(Reason::PositionAhead, message), &totals)
        .with("next_index", end))
}

/// Adds the likely cause to the refusal of a position, if the ledger was restored.
fn mention_restore(failure: Failure, totals: &Totals) -> Failure {
    if !totals.is_restored() {
        return failure;
    }
    // Advise resuming before `at - 1` instead of `at`. A restore may raise the feature level in the
    // entry just before its own, and that entry is not in the old history either.
    let at = totals.restored_at_index;
    let message = format!(
        "{}: the cluster was restored, so resume before log index {}",
        failure.message,
        at - 1
    );
    Failure::new(failure.reason, message).with("restored_at_index", at)
}

/// Checks that `after` is the hash of the record before `from`, so that the client resumes the same
/// history.
///
/// # Errors
/// `POSITION_GONE`.
pub(crate) async fn check_same_history(
    handler: &Handler<ClusterNode>,
    from: u64,
    after: &[u8],
) -> Result<(), Failure> {
    let Some(before) = from.checked_sub(1).filter(|_| !after.is_empty()) else { return Ok(()) };
    let view = handler.node().ledger().view();
    let (page, totals) =
        read_page(handler, move || Ok((view.audit_page(before)?, view.totals()?))).await?;
    if page.first().is_some_and(|record| AuditHash::of(record).as_bytes() == after) {
        return Ok(());
    }
    let message = format!(
        "the ledger's history before log index {from} differs from the one that the client resumes"
    );
    Err(mention_restore(Failure::new(Reason::PositionGone, message), &totals)
        .with("from_index", from))
}

/// Streams the records in `from..end`.
pub(crate) fn export(
    handler: Handler<ClusterNode>,
    from: u64,
    end: u64,
) -> BoxStream<'static, Result<admin::ExportAuditResponse, Status>> {
    let pages = stream::try_unfold(from, move |from| {
        let handler = handler.clone();
        async move {
            if from >= end {
                return Ok(None);
            }
            let view = handler.node().ledger().view();
            let page = read_page(&handler, move || view.audit_page(from))
                .await
                .map_err(|failure| failure.with("next_index", from).status())?;
            let next = from + page.len() as u64;
            let records = (from..end)
                .zip(page)
                .map(|(log_index, record)| admin::ExportAuditResponse { log_index, record });
            Ok::<_, Status>(Some((stream::iter(records.map(Ok).collect::<Vec<_>>()), next)))
        }
    });
    pages.try_flatten().boxed()
}

/// Streams the events from index `from` until the node stops.
pub(crate) fn watch(
    handler: Handler<ClusterNode>,
    from: u64,
    stop: watch::Receiver<bool>,
) -> BoxStream<'static, Result<admin::WatchLedgerResponse, Status>> {
    let pages = stream::try_unfold((from, stop), move |(from, mut stop)| {
        let handler = handler.clone();
        async move {
            let responses = tokio::select! {
                biased;
                // A dropped sender is not a stop signal.
                Ok(_) = stop.wait_for(|stop| *stop) => Err(Failure::new(Reason::Draining, "the node is stopping")),
                responses = next_events(&handler, from) => responses,
            };
            let responses =
                responses.map_err(|failure| failure.with("next_index", from).status())?;
            let next = responses.last().map_or(from, |last| last.next_index);
            Ok::<_, Status>(Some((stream::iter(responses.into_iter().map(Ok)), (next, stop))))
        }
    });
    pages.try_flatten().boxed()
}

/// Returns the next page of events, or a progress marker if the log is idle for a while or its new
/// entries have no events.
async fn next_events(
    handler: &Handler<ClusterNode>,
    from: u64,
) -> Result<Vec<admin::WatchLedgerResponse>, Failure> {
    match timeout(limits::WATCH_PROGRESS_INTERVAL, handler.node().applied(from)).await {
        Ok(true) => {}
        Ok(false) => return Err(Failure::new(Reason::NodeStopped, "consensus has stopped")),
        // Either the log is idle or this node is partitioned. Only a quorum read can tell which.
        Err(_) => {
            if end_index(handler, from, limits::WATCH_PROGRESS_INTERVAL).await? == from {
                return Ok(vec![progress_marker(from, Vec::new())]);
            }
        }
    }
    let view = handler.node().ledger().view();
    let drill = handler.drill();
    let (next_index, next_after, mut responses) = read_page(handler, move || {
        let page = view.audit_page(from)?;
        let decoded = page
            .iter()
            .map(|record| Ok(watch_response(record, &decode_audit_record(record)?, drill)));
        let decoded: Result<Vec<_>, StorageError> = decoded.collect();
        let next_after = page.last().map_or_else(Vec::new, |record| record_hash(record));
        Ok((
            from + page.len() as u64,
            next_after,
            decoded?.into_iter().flatten().collect::<Vec<_>>(),
        ))
    })
    .await?;
    if responses.last().is_none_or(|last| last.next_index < next_index) {
        responses.push(progress_marker(next_index, next_after));
    }
    Ok(responses)
}

/// Builds a progress marker. `next_after` is empty if no record was added since the last response.
fn progress_marker(next_index: u64, next_after: Vec<u8>) -> admin::WatchLedgerResponse {
    admin::WatchLedgerResponse { next_index, entry: None, next_after }
}

fn record_hash(stored: &[u8]) -> Vec<u8> {
    AuditHash::of(stored).as_bytes().to_vec()
}

fn watch_response(
    stored: &[u8],
    record: &AuditRecord,
    drill: Option<DrillId>,
) -> Option<admin::WatchLedgerResponse> {
    let events = events(record, drill);
    let entry = admin::LedgerEntry {
        log_index: record.position.index,
        term: record.position.term,
        ledger_time_ms: wire::ms(record.ledger_time.0),
        events,
    };
    let next_index = record.position.index + 1;
    (!entry.events.is_empty()).then(|| admin::WatchLedgerResponse {
        next_index,
        entry: Some(entry),
        next_after: record_hash(stored),
    })
}

async fn read_page<T: Send + 'static>(
    handler: &Handler<ClusterNode>,
    read: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
) -> Result<T, Failure> {
    // Checked for every page, because the ledger may diverge after the stream has started.
    if handler.node().health().doubts_ledger() {
        return Err(Failure::new(Reason::LedgerDiffers, RetryReason::LedgerDiffers.to_string()));
    }
    handler
        .look_up_page(Instant::now() + stampede_consensus::limits::CALL_DEADLINE_DEFAULT, read)
        .await
}
