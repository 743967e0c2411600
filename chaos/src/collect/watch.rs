//! Periodic sampling of each node's status, digests and resource use.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use stampede_chaos_client::limits::STATUS_INTERVAL;
use stampede_chaos_cluster::limits::STATUS_DEADLINE;
use stampede_chaos_cluster::{Cluster, Node};
use stampede_chaos_history::cluster::repair::RepairSample;
use stampede_chaos_history::{
    Appended, HistoryClosed, RealTotals, Record, Recorder, StatusSample, Text, wire,
};
use stampede_chaos_proto::admin::{GetStatusResponse, IndexDigest, ListDigestsRequest};
use stampede_chaos_util::slowdown::timeout;
use tokio::sync::{Mutex, watch};

use super::{interval, stopped};
use crate::limits;

/// Samples one node's status and digests until `stop`.
///
/// # Errors
/// The history can no longer be written.
pub fn watch_node(
    cluster: Arc<Cluster>,
    node: u16,
    recorder: Recorder,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, Result<(), HistoryClosed>> {
    Box::pin(async move {
        let node = cluster.node(node);
        let mut statuses = interval(STATUS_INTERVAL);
        let mut digests = interval(limits::DIGEST_INTERVAL);
        let mut next_digest = 0;
        loop {
            tokio::select! {
                () = stopped(&mut stop) => return Ok(()),
                _ = statuses.tick() => sample_status(node, &recorder).await?,
                _ = digests.tick() => next_digest = sample_digests(node, &recorder, next_digest).await?,
            }
        }
    })
}

/// Samples the resource use of all nodes until `stop`.
///
/// # Errors
/// The history can no longer be written.
pub async fn watch_footprints(
    cluster: Arc<Cluster>,
    recorder: Recorder,
    mut stop: watch::Receiver<bool>,
) -> Result<(), HistoryClosed> {
    let mut ticks = interval(limits::FOOTPRINT_INTERVAL);
    loop {
        tokio::select! {
            () = stopped(&mut stop) => return Ok(()),
            _ = ticks.tick() => {}
        }
        for node in cluster.nodes() {
            if let Some(taken) = node.footprint().await {
                recorder.record(Record::Footprint {
                    at_ns: recorder.now_ns(),
                    node: node.id(),
                    taken,
                })?;
            }
        }
    }
}

/// # Errors
/// The history can no longer be written.
pub async fn sample_status(node: &Node, recorder: &Recorder) -> Result<(), HistoryClosed> {
    recorded_status(node, recorder).await.map(drop)
}

/// Asks for a node's status, and records it if the node responds.
pub async fn recorded_status(
    node: &Node,
    recorder: &Recorder,
) -> Result<Option<GetStatusResponse>, HistoryClosed> {
    in_turn(&node.sampling, node.status(), |status| record_status(node.id(), status, recorder))
        .await
}

/// Records a status sample which says that the node has logged a repair. Periodic sampling could
/// miss a repair that only a restart caused: the status does not list such a repair, and it can end
/// between two samples.
pub async fn record_logged_repair(node: &Node, recorder: &Recorder) -> Result<(), HistoryClosed> {
    let record = |status: &GetStatusResponse| {
        let mut sample = to_sample(node.id(), status, recorder.now_ns());
        sample.repair.is_logged = true;
        recorder.record(Record::Status(Box::new(sample)))
    };
    in_turn(&node.sampling, node.status_patiently(), record).await.map(drop)
}

/// Runs one status call at a time for a node. The checker assumes that samples are recorded in the
/// order in which the node made them, but the responses to overlapping calls can arrive in any
/// order.
async fn in_turn<T>(
    turn: &Mutex<()>,
    call: impl Future<Output = Option<T>>,
    record: impl FnOnce(&T) -> Result<(), HistoryClosed>,
) -> Result<Option<T>, HistoryClosed> {
    let _turn = turn.lock().await;
    call.await.map(|response| record(&response).map(|()| response)).transpose()
}

/// Records a status that the node has just returned.
///
/// # Errors
/// The history can no longer be written.
pub(crate) fn record_status(
    node: u16,
    status: &GetStatusResponse,
    recorder: &Recorder,
) -> Result<(), HistoryClosed> {
    let at_ns = recorder.now_ns();
    if let Some(totals) = status.real_totals.as_ref().map(wire::totals) {
        recorder.record(Record::RealTotals(Box::new(RealTotals {
            at_ns,
            node,
            log_index: status.applied_index,
            totals,
        })))?;
    }
    recorder.record(Record::Status(Box::new(to_sample(node, status, at_ns))))
}

#[must_use]
pub fn to_sample(node: u16, status: &GetStatusResponse, at_ns: u64) -> StatusSample {
    StatusSample {
        at_ns,
        node,
        role: wire::node_role(status.role),
        term: status.term,
        voted_for: status.voted_for,
        leader: status.leader_id,
        last_log_index: status.last_log_index,
        committed_index: status.committed_index,
        applied_index: status.applied_index,
        snapshot_index: status.snapshot_index,
        purged_index: status.purged_index,
        digest: status.digest.as_str().into(),
        totals: status.totals.as_ref().map(wire::totals),
        member: Appended(status.node_id),
        installed_index: Appended(status.installed_snapshot_index),
        uptime_ms: Appended(status.uptime_ms),
        repair: RepairSample::from_status(status),
    }
}

/// Returns the index at which to resume.
///
/// # Errors
/// The history can no longer be written.
async fn sample_digests(
    node: &Node,
    recorder: &Recorder,
    from_index: u64,
) -> Result<u64, HistoryClosed> {
    let mut admin = node.admin_api();
    let request = admin.list_digests(ListDigestsRequest { from_index });
    let Ok(Ok(response)) = timeout(STATUS_DEADLINE, request).await else {
        return Ok(from_index);
    };
    let digests = response.into_inner().digests;
    let newest = digests.last().map(|digest| digest.log_index);
    for (log_index, digest) in digests_to_keep(&digests) {
        recorder.record(Record::Digest {
            at_ns: recorder.now_ns(),
            node: node.id(),
            log_index,
            digest,
        })?;
    }
    // The index never moves back, even if a restarted node is now behind it.
    Ok(newest.map_or(from_index, |newest| newest + 1))
}

/// Selects the digests to record: those at multiples of `DIGEST_STRIDE`, and the newest. A node
/// must have a digest for every index that it applied. If it skips indexes, the first skipped index
/// is recorded with an empty digest, so that the omission shows.
fn digests_to_keep(digests: &[IndexDigest]) -> Vec<(u64, Text)> {
    let newest = digests.last().map(|digest| digest.log_index);
    let is_kept = |index: u64| index.is_multiple_of(limits::DIGEST_STRIDE) || Some(index) == newest;
    let mut kept = Vec::new();
    let mut next = digests.first().map_or(0, |digest| digest.log_index);
    for IndexDigest { log_index, digest } in digests {
        if *log_index > next {
            kept.push((next, Text::default()));
        }
        if is_kept(*log_index) {
            kept.push((*log_index, digest.as_str().into()));
        }
        next = log_index + 1;
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn slow_response_is_not_recorded_after_a_newer_one() {
        let turn = Mutex::default();
        let committed = &std::cell::Cell::new(80);
        let recorded = &std::cell::RefCell::new(Vec::new());
        let sample = |delay_ms| {
            let call = async move {
                let index = committed.replace(committed.get() + 1);
                tokio::time::sleep(std::time::Duration::from_millis(delay_ms)).await;
                Some(index)
            };
            in_turn(&turn, call, |index| {
                recorded.borrow_mut().push(*index);
                Ok(())
            })
        };
        tokio::try_join!(sample(20), sample(0)).unwrap();
        assert_eq!(*recorded.borrow(), [80, 81]);
    }

    #[test]
    fn omitted_index_is_kept_with_empty_digest() {
        let listed = |indexes: &[u64]| {
            let digests = indexes
                .iter()
                .map(|index| IndexDigest { log_index: *index, digest: format!("{index:x}") });
            let kept = digests_to_keep(&digests.collect::<Vec<_>>());
            kept.into_iter().map(|(index, digest)| (index, digest.to_string())).collect::<Vec<_>>()
        };
        let own = |index: u64| (index, format!("{index:x}"));
        assert_eq!(listed(&[3, 4, 5, 6, 7, 8, 9]), [own(4), own(8), own(9)]);
        assert_eq!(listed(&[3, 4, 6, 7, 8]), [own(4), (5, String::new()), own(8)]);
        assert_eq!(listed(&[]), []);
    }
}
