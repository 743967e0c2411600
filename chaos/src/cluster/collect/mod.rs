//! What the nodes say of themselves while the run lasts, and what they hold at its end.
//!
//! Status and digests go into the history (`watch`), the committed log into `log.bin` (`log`), the whole ledger of every
//! replica into `scans/`.

mod events;
mod log;
mod metric;
mod watch;

use std::time::Duration;

use anyhow::Context;

use crate::cluster::Node;
use crate::history::{DelimitedWriter, Record, Recorder, RunFolder};
use crate::limits;
use crate::proto::admin::scan_ledger_response::Item;
use crate::proto::admin::{ScanHeader, ScanLedgerRequest};
use log::ReadError;

pub use events::EventTail;
pub use log::{LogFile, LogTail};
pub use metric::payments_shed;
pub use watch::{note_status, sample_status, watch_footprints, watch_node};

/// Also when nobody is left who could say it.
async fn stopped(stop: &mut tokio::sync::watch::Receiver<bool>) {
    drop(stop.wait_for(|stop| *stop).await);
}

fn interval(period: Duration) -> tokio::time::Interval {
    let mut interval = tokio::time::interval(period);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    interval
}

/// Has a node that may be damaged show its whole ledger and all of its log. What it cannot read ends it, and this with it; what it
/// does show is judged as the others' is: the digest of its records by V13, its entries by V16.
///
/// # Errors
/// The history or `log.bin` cannot be written.
pub async fn read_through(node: &Node, recorder: &Recorder, log: &LogFile) -> anyhow::Result<()> {
    if let Ok(Some(header)) = tokio::time::timeout(limits::SCAN_DEADLINE, read_ledger(node)).await {
        let (at_ns, log_index) = (recorder.now_ns(), header.applied_index);
        for digest in [header.digest, header.scanned_digest] {
            recorder.record(Record::Digest { at_ns, node: node.id(), log_index, digest: digest.as_str().into() })?;
        }
    }
    match log.add_all_of(node).await {
        Ok(()) | Err(ReadError::Node(_)) => Ok(()),
        Err(ReadError::File(error)) => Err(error).context("writing log.bin"),
    }
}

/// As far as the node gives it: the header, if it came so far.
async fn read_ledger(node: &Node) -> Option<ScanHeader> {
    let mut items = node.admin().scan_ledger(ScanLedgerRequest {}).await.ok()?.into_inner();
    let Item::Header(header) = items.message().await.ok()??.item? else { return None };
    while let Ok(Some(_)) = items.message().await {}
    Some(header)
}

/// One replica's whole ledger.
///
/// # Errors
/// The node does not give it, or the file cannot be written.
pub async fn scan(node: &Node, folder: &RunFolder) -> anyhow::Result<()> {
    let whole = async {
        let mut writer = DelimitedWriter::create(&folder.scan(node.id()))?;
        let mut items = node.admin().scan_ledger(ScanLedgerRequest {}).await?.into_inner();
        while let Some(item) = items.message().await? {
            writer.write(&item)?;
        }
        writer.finish()?;
        anyhow::Ok(())
    };
    tokio::time::timeout(limits::SCAN_DEADLINE, whole)
        .await
        .context("no answer")?
        .with_context(|| format!("scanning node {}", node.id()))
}
