//! Collection of evidence from the nodes, during the run and at its end.
//!
//! Statuses and digests go into the history (`watch`), the committed log into `log.bin` (`log`),
//! ledger events into `events.bin` (`events`), and each replica's ledger and books into `scans/`.
//! Each replica's lists and indexes are then compared with its scan (`read_back`).

#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod audit;
mod books;
mod events;
pub mod limits;
mod log;
mod metric;
mod read_back;
mod watch;

use std::time::Duration;

use anyhow::Context;
use futures_util::future::BoxFuture;
use stampede_chaos_cluster::Node;
use stampede_chaos_history::{DelimitedWriter, Record, Recorder, RunFolder};
use stampede_chaos_proto::admin::scan_ledger_response::Item;
use stampede_chaos_proto::admin::{ScanHeader, ScanLedgerRequest};
use stampede_chaos_util::slowdown::timeout;

use log::node_error;

pub use books::save_books;
pub use events::EventTail;
pub use log::{LogFile, LogTail};
pub use metric::{payments_shed, probe_readiness};
pub use read_back::read_back;
pub use watch::{record_logged_repair, recorded_status};
pub use watch::{sample_status, to_sample, watch_footprints, watch_node};

/// Waits for the stop signal, or for its sender to be dropped.
async fn stopped(stop: &mut tokio::sync::watch::Receiver<bool>) {
    drop(stop.wait_for(|stop| *stop).await);
}

fn interval(period: Duration) -> tokio::time::Interval {
    let mut interval = tokio::time::interval(period);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    interval
}

/// Makes a possibly corrupt node return its whole ledger and log. If the node cannot read
/// something, it exits, which ends this call. V13 and V16 check the digest and the entries that it
/// does return, as they do for any replica.
///
/// # Errors
/// The history or `log.bin` cannot be written.
pub fn read_all_data<'a>(
    node: &'a Node,
    recorder: &'a Recorder,
    log: &'a LogFile,
) -> BoxFuture<'a, anyhow::Result<()>> {
    Box::pin(async move {
        if let Ok(Some(header)) = timeout(limits::SCAN_DEADLINE, read_ledger(node)).await {
            let at_ns = recorder.now_ns();
            let log_index = header.applied_index;
            for digest in [header.digest, header.scanned_digest] {
                recorder.record(Record::Digest {
                    at_ns,
                    node: node.id(),
                    log_index,
                    digest: digest.as_str().into(),
                })?;
            }
        }
        // Read the audit trail separately, because a scan does not touch its files.
        let _may_exit = audit::hashes(node, 0).await;
        node_error(log.add_all_of(node).await).map(drop)
    })
}

/// Reads as much of the ledger as the node returns. Returns the header, if it arrived.
async fn read_ledger(node: &Node) -> Option<ScanHeader> {
    let mut items = node.admin_api().scan_ledger(ScanLedgerRequest {}).await.ok()?.into_inner();
    let Item::Header(header) = items.message().await.ok()??.item? else { return None };
    while let Ok(Some(_)) = items.message().await {}
    Some(header)
}

/// Saves one replica's whole ledger.
///
/// # Errors
/// The scan fails, or the file cannot be written.
pub fn scan<'a>(node: &'a Node, folder: &'a RunFolder) -> BoxFuture<'a, anyhow::Result<()>> {
    Box::pin(async move {
        let whole = async {
            let mut writer = DelimitedWriter::create(&folder.scan(node.id()))?;
            let opened =
                timeout(limits::SCAN_DEADLINE, node.admin_api().scan_ledger(ScanLedgerRequest {}))
                    .await;
            let mut items = opened.context("no response")??.into_inner();
            while let Some(item) =
                timeout(limits::SCAN_DEADLINE, items.message()).await.context("no response")??
            {
                writer.write(&item)?;
            }
            writer.finish()?;
            anyhow::Ok(())
        };
        whole.await.with_context(|| format!("scanning node {}", node.id()))
    })
}
