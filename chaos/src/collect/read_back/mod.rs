//! Read-back of one replica: its lists and indexes must return the records of its scan.
//!
//! The checker compares the scan with every acknowledged write, and the books with the log. A list
//! that agrees with the scan and the books therefore also agrees with the responses. Lists of the
//! whole ledger are read in full. A look-up by key takes one call, so only a sample of the keys is
//! read, and each node gets a different sample. The node itself has already compared every index
//! entry with its records, to produce the scan's header.

mod expected;
mod lookup;
mod reader;
mod rows;

use anyhow::{Context, ensure};
use futures_util::future::BoxFuture;
use stampede_chaos_cluster::Node;
use stampede_chaos_history::RunFolder;
use stampede_chaos_history::final_state::ReadBack;
use stampede_chaos_proto::admin::Totals;

use expected::Expected;
use reader::Reader;

use crate::books::is_denied_by_role;

/// Compares the node's lists and look-ups with its saved scan and books. In a live drill it reads
/// only the drill's own ledger.
///
/// # Errors
/// The scan cannot be read, a call fails, or a write makes the comparison meaningless.
pub fn read_back<'a>(
    node: &'a Node,
    folder: &'a RunFolder,
) -> BoxFuture<'a, anyhow::Result<ReadBack>> {
    Box::pin(async move {
        let report = compare(node, folder.clone()).await;
        report.with_context(|| format!("reading the records of node {} back", node.id()))
    })
}

async fn compare(node: &Node, folder: RunFolder) -> anyhow::Result<ReadBack> {
    let status = node.status_patiently().await.context("no response")?;
    let is_live = status.drill_id != 0;
    let id = node.id();
    let expected = tokio::task::spawn_blocking(move || Expected::read(&folder, id)).await??;
    let scanned_totals = expected.totals;
    let reader = Reader::connect(&node.address());
    let mut report = ReadBack::default();
    for (lookup, rows) in expected.into_lookups() {
        let method = lookup.method().to_owned();
        let is_left_out = is_live && lookup.needs_real_ledger();
        if is_left_out || report.skipped.contains(&method) {
            continue;
        }
        match reader.read(&lookup).await {
            Ok(returned) => {
                report.compared += 1;
                let difference = returned.difference_from(&rows);
                report.differences.extend(difference.map(|text| format!("{lookup} {text}")));
            }
            Err(status) if is_denied_by_role(node, &status) => report.skipped.push(method),
            Err(status) => anyhow::bail!("{lookup} failed: {}", status.message()),
        }
    }
    if let Some(first) = report.differences.first() {
        let status = node.status_patiently().await.context("no response")?;
        ensure!(
            without_time(status.totals.unwrap_or_default()) == without_time(scanned_totals),
            "the ledger changed after its scan, which may be why {first}"
        );
    }
    Ok(report)
}

fn without_time(totals: Totals) -> Totals {
    Totals { ledger_time_ms: 0, ..totals }
}
