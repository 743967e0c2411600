//! Record-by-record exports of one ledger state and of the retained log, for auditors and drills.
//!
//! The `streaming` module limits their duration and concurrency.

use std::ops::ControlFlow;

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use stampede_api::handler::Handler;
use stampede_api::wire;
use stampede_consensus::ExportError;
use stampede_domain::cluster::ClusterCommand;
use stampede_domain::{Change, Command, Totals};
use stampede_net::errors::{Failure, Reason};
use stampede_peers::ClusterNode;
use stampede_proto::admin;
use stampede_proto::admin::scan_ledger_response::Item;
use stampede_storage::codec::decode_audit_record;
use stampede_storage::ledger::RebuildRequests;
use stampede_storage::{CommittedEntry, EntryBody, LedgerScan, StorageError};
use tonic::Status;

use super::audit_stream;
use crate::limits;
use crate::streaming::ResponseSender;

/// Sends the header and then every record. The inner error says why the scan ended early.
pub(crate) fn send_scan(
    scan: &LedgerScan,
    node_id: u64,
    rebuilds: &RebuildRequests,
    sender: &ResponseSender<admin::ScanLedgerResponse>,
) -> Result<Result<(), Status>, StorageError> {
    let send = |item| sender.send_blocking(admin::ScanLedgerResponse { item: Some(item) });
    let meta = scan.meta();
    let scanned_digest = scan.digest()?;
    // Check the indexes against the records only if the digest shows that the records are intact. A
    // drill's scan skips the check: it covers only some records, so its digest differs from
    // `meta.digest`.
    let index_faults = (scanned_digest == meta.digest).then(|| scan.index_faults()).transpose()?;
    if index_faults.as_ref().is_some_and(|faults| !faults.is_empty()) {
        rebuilds.request_rebuild();
    }
    let totals =
        Totals { ledger_time: scan.of_ledger(None).totals()?.ledger_time, ..scan.totals()? };
    let header = Item::Header(admin::ScanHeader {
        node_id,
        applied_index: meta.applied.map_or(0, |applied| applied.index),
        digest: meta.digest.to_string(),
        scanned_digest: scanned_digest.to_string(),
        totals: Some(wire::totals(&totals)),
        index_check: index_faults.map(|faults| admin::IndexCheck {
            faults: faults.iter().map(ToString::to_string).collect(),
        }),
    });
    let mut sent = send(header);
    if sent.is_err() {
        return Ok(sent);
    }
    // Use ledger time instead of the clock, so that all nodes give the same scan of one state.
    let context = totals.refund_context(totals.ledger_time);
    let mut unread = Ok(());
    scan.visit(|record| {
        let item = match record {
            Change::Series(series) => Item::Series(wire::series(&series)),
            Change::Order(order) => Item::Order(wire::order(&order, Vec::new())),
            Change::Payment(payment) => Item::Payment(wire::payment(&payment, None)),
            Change::Refund(refund) => match wire::refund_in(scan.view(), &refund, &context) {
                Ok(refund) => Item::Refund(refund),
                Err(error) => {
                    unread = Err(error);
                    return ControlFlow::Break(());
                }
            },
            // A scan omits corrected entries, which `ListCorrectedEntries` returns.
            Change::ClerkRecord(record) => match &record.approval {
                Some(approval) => Item::Approval(wire::approval(&record.payment, approval)),
                None => return ControlFlow::Continue(()),
            },
            Change::Stamping(stamping) => Item::Stamping(wire::stamping(&stamping)),
            Change::Seals(seals) => Item::Seals(wire::seals(&seals)),
            Change::Policy(policy) => Item::Policy(wire::policy(Some(&policy))),
            Change::Correction(correction) => Item::Correction(wire::correction(&correction)),
            // A scan omits quotas. The client can count unpaid stamps from the orders, and
            // `ListQuotas` returns the limits.
            Change::Quota(_) | Change::QuotaRemoved(_) => return ControlFlow::Continue(()),
            // A scan omits endpoints, which `ListEndpoints` returns.
            Change::Endpoint(_) => return ControlFlow::Continue(()),
            // The header already has the totals. A scan covers only the existing records of one
            // ledger, so removals and other ledgers' records do not belong in it.
            Change::Totals(_)
            | Change::PaymentRemoved(_)
            | Change::RefundRemoved(_)
            | Change::Drill(_) => {
                return ControlFlow::Continue(());
            }
        };
        sent = send(item);
        if sent.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    unread.map(|()| sent)
}

/// Streams the log page by page, up to and including index `until`.
pub(crate) fn export(
    handler: Handler<ClusterNode>,
    first: Vec<CommittedEntry>,
    until: u64,
) -> BoxStream<'static, Result<admin::ExportLogResponse, Status>> {
    let next_page = move |page: Option<Vec<CommittedEntry>>| {
        let handler = handler.clone();
        async move {
            let page = page?;
            let last = page.last()?.position.index;
            let rest = if last >= until {
                Ok(None)
            } else {
                handler.node().export_log(last + 1, limits::EXPORT_ENTRIES_PAGE).await.map(Some)
            };
            let mut responses: Vec<_> = page
                .into_iter()
                .filter(|entry| entry.position.index <= until)
                .map(|entry| Ok(export_response(entry, wire::logged_command)))
                .collect();
            match rest {
                Ok(rest) => Some((stream::iter(responses), rest)),
                Err(error) => {
                    responses.push(Err(export_failure(&handler, error).status()));
                    Some((stream::iter(responses), None))
                }
            }
        }
    };
    stream::unfold(Some(first), next_page).flatten().boxed()
}

/// Streams the entries in `from..end` from the audit trail, with only the commands of the handler's
/// drill.
pub(crate) fn export_of_drill(
    handler: Handler<ClusterNode>,
    from: u64,
    end: u64,
) -> BoxStream<'static, Result<admin::ExportLogResponse, Status>> {
    let drill = handler.drill();
    let records = audit_stream::export(handler.clone(), from, end);
    let own = move |command: &Command| {
        if command.drill == drill {
            wire::logged_action(&command.action)
        } else {
            admin::LoggedCommand::default()
        }
    };
    let convert = move |stored: admin::ExportAuditResponse| {
        let record = decode_audit_record(&stored.record)
            .map_err(|error| handler.stop_for(error).status())?;
        let feature_level = handler.node().level().0;
        Ok(admin::ExportLogResponse { feature_level, ..export_response(record.entry(), own) })
    };
    records.map(move |stored| stored.and_then(&convert)).boxed()
}

pub(crate) fn export_failure(handler: &Handler<ClusterNode>, error: ExportError) -> Failure {
    match error {
        ExportError::Purged { first_index } => {
            Failure::new(Reason::LogPurged, error.to_string()).with("first_index", first_index)
        }
        ExportError::Storage(error) => handler.stop_for(error),
    }
}

fn export_response(
    entry: CommittedEntry,
    convert: impl Fn(&Command) -> admin::LoggedCommand,
) -> admin::ExportLogResponse {
    let mut response = admin::ExportLogResponse {
        log_index: entry.position.index,
        term: entry.position.term,
        ..Default::default()
    };
    let EntryBody::Commands(batch) = entry.body else { return response };

    response.proposed_at_ms = wire::ms(batch.proposed_at.0);
    response.commands = batch.commands.iter().map(convert).collect();
    if let Some(ClusterCommand::RaiseLevel { level }) = batch.cluster {
        response.feature_level = level.0;
    }
    response
}
