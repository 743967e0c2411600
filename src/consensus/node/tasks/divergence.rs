//! Replica divergence detection (G8 in `docs/concepts/guarantees.md`).
//!
//! Each member periodically asks all others for their state digest at its own applied index. The
//! digest of a majority of the voters is taken as correct, so at most a minority can differ.
//!
//! A node with a different digest takes itself out of service: it rejects reads and commands, and
//! steps down if it is the leader. It still replicates the log and votes, which need no ledger, so
//! the cluster keeps its quorum. From feature level 2, the node then rebuilds itself
//! (`node::repair`).
//!
//! If no majority agrees, the correct ledger is unknown. All nodes keep serving, and report the
//! disagreement. The leader sends no snapshot and promotes no node, because a copy would make its
//! ledger count twice in the comparison.
//!
//! This check misses a corrupt record until a command modifies that record (see `storage::digest`).
//! `check invariants`, in contrast, reads every record. A diverged node that restarts takes itself
//! out of service again after its first comparison.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use openraft::AsyncRuntime;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use stampede_storage::{LedgerStore, LogStore, StateDigest};

use super::disk_stall::most_up_to_date_voter;
use crate::limits;
use crate::node::Node;
use crate::node::repair::inspect_all;
use crate::peer_link::{PeerLink, Peers};
use crate::proto::DigestRequest;
use crate::types::{Member, TypeConfig};

/// Runs until the node stops.
pub(crate) async fn run<RT, L, S, P>(node: Node<RT, L, S, P>)
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    let mut next_round = TypeConfig::<RT>::now();
    let mut handed_over_in = None;
    while !node.inner.stopped.load(Ordering::Acquire) {
        if TypeConfig::<RT>::now() >= next_round {
            next_round = TypeConfig::<RT>::now() + limits::DIGEST_INTERVAL;
            compare_digests(&node).await;
        }
        let term = node
            .leadership()
            .my_term()
            .filter(|term| node.ledger_differs() && handed_over_in != Some(*term));
        let to = most_up_to_date_voter(&node.inner.raft.metrics().borrow_watched(), |voter| {
            node.inner.divergence.diverged_at(voter).is_none()
        });
        if let Some((term, to)) = term.zip(to) {
            tracing::warn!(
                event = "ledger_hand_over",
                term,
                to,
                "leader's ledger differs from the majority's: stepping down"
            );
            // At most once per term: openraft cannot undo a transfer within the term.
            handed_over_in = Some(term);
            if node.inner.raft.trigger().transfer_leader(to).await.is_err() {
                return;
            }
        }
        TypeConfig::<RT>::sleep(limits::DISK_POLL_INTERVAL).await;
    }
}

/// Runs one round: compares all members' digests at this node's applied index.
pub(crate) async fn compare_digests<RT, L, S, P>(node: &Node<RT, L, S, P>)
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    let me = node.inner.settings.node_id;
    let own = node.inner.ledger.meta();
    let Some(log_index) = own.applied.map(|applied| applied.index) else { return };
    let membership =
        node.inner.raft.server_metrics().borrow_watched().membership_config.membership().clone();
    let leads = node.leadership().my_term().is_some();
    let ask = |(node_id, member): (&u64, &Member)| {
        let node_id = *node_id;
        let link = node.inner.links.get(node_id, member);
        async move {
            // A member that lags, is down or runs an older version is skipped in this round.
            let response = link
                .digest(
                    DigestRequest { log_index },
                    node.inner.settings.scaled(limits::DIGEST_TIMEOUT),
                )
                .await
                .ok()?;
            let digest = <[u8; 32]>::try_from(response.digest.as_ref()).ok()?;
            Some((node_id, StateDigest::from_bytes(digest)))
        }
    };
    let digests =
        join_all(membership.nodes().filter(|(node_id, _)| **node_id != me).map(ask)).await;
    let held: BTreeMap<_, _> = digests.into_iter().flatten().chain([(me, own.digest)]).collect();
    // Digests also differ after a fork, and then the minority may be right. So compare the
    // histories before any node is taken as diverged.
    let others = if held.values().all(|digest| *digest == own.digest) {
        BTreeMap::new()
    } else {
        inspect_all(node).await
    };
    if node.inner.gate.fork().is_some() {
        return;
    }
    node.inner.divergence.record_round(log_index, &membership, &held, leads);
    node.rebuild_if_diverged(&others);
    if node.ledger_differs() {
        // Abort the admitted requests, which would otherwise be served from the diverged ledger.
        node.inner.proposer.abort_waiters();
        node.inner.reads.abort_waiters();
    }
}
