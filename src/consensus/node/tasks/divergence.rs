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
//! A node may be unable to collect a majority's digests itself. So its peers also tell it what they
//! have found, and give it no vote.
//!
//! If no majority agrees, the correct ledger is unknown. All nodes keep serving, and report the
//! disagreement. The leader sends no snapshot and promotes no node, because a copy would make its
//! ledger count twice in the comparison.
//!
//! This check misses a corrupt record until a command modifies that record (see `storage::digest`).
//! `check invariants`, in contrast, reads every record. A diverged node that restarts takes itself
//! out of service again after its first comparison.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use openraft::AsyncRuntime;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use stampede_storage::{LedgerStore, LogStore, StateDigest};

use crate::limits;
use crate::node::Node;
use crate::node::repair::inspect_all;
use crate::peer_link::{PeerLink, Peers};
use crate::proto::{DigestRequest, FitnessReport};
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
    while node.is_running() {
        let next_round = TypeConfig::<RT>::now() + limits::DIGEST_INTERVAL;
        compare_digests(&node).await;
        TypeConfig::<RT>::sleep_until(next_round).await;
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
            // A member that lags or is down is skipped in this round.
            let response = link
                .digest(
                    DigestRequest { log_index, fitness: None },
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
    node.inner.divergence.record_round(me, log_index, &membership, &held, leads);
    node.rebuild_if_diverged(&others);
    node.abort_requests_if_diverged();
}

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    pub(in crate::node) fn learn_of_divergence(&self, report: &FitnessReport) {
        let gate = &self.inner.gate;
        // After a fork the minority may be right, and a member that was given up has no say.
        if gate.fork().is_some() || gate.check_peer(report.node_id).is_err() {
            return;
        }

        let me = self.inner.settings.node_id;
        self.inner.divergence.record_report(me, report, gate.is_rebuilding());
        self.abort_requests_if_diverged();
    }

    /// Aborts the admitted requests, which would otherwise be served from the diverged ledger.
    fn abort_requests_if_diverged(&self) {
        if self.ledger_differs() {
            self.inner.proposer.abort_waiters();
            self.inner.reads.abort_waiters();
        }
    }
}
