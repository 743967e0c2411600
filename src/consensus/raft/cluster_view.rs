//! This node's view of the current leader, the members' addresses and recent contact.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::{WatchReceiver as _, WatchSender as _};
use openraft::metrics::{RaftMetrics, RaftServerMetrics};
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::{InstantOf, WatchReceiverOf};
use openraft::{AsyncRuntime, Instant, ServerState};
use parking_lot::Mutex;

use crate::api::RetryReason;
use crate::types::{Member, StoredMembership, TypeConfig};

type ServerMetrics<RT> = WatchReceiverOf<TypeConfig<RT>, RaftServerMetrics<TypeConfig<RT>>>;

pub(crate) struct ClusterView<RT: AsyncRuntime> {
    metrics: ServerMetrics<RT>,
    /// The same, but without the last contact, which changes with every append that a follower
    /// gets.
    changes: ServerMetrics<RT>,
}

impl<RT: AsyncRuntime> Clone for ClusterView<RT> {
    fn clone(&self) -> Self {
        Self { metrics: self.metrics.clone(), changes: self.changes.clone() }
    }
}

impl<RT: AsyncRuntime> ClusterView<RT> {
    /// Follows `metrics` until Raft stops.
    pub(crate) fn start(metrics: ServerMetrics<RT>) -> Self {
        let without_contact = |metrics: &ServerMetrics<RT>| RaftServerMetrics {
            last_leader_contact: None,
            ..metrics.borrow_watched().clone()
        };
        let (sender, changes) = TypeConfig::<RT>::watch_channel(without_contact(&metrics));

        let mut source = metrics.clone();
        drop(TypeConfig::<RT>::spawn(async move {
            while source.changed().await.is_ok() {
                sender.send_if_different(without_contact(&source));
            }
        }));
        Self { metrics, changes }
    }

    pub(crate) fn membership(&self) -> Arc<StoredMembership> {
        self.metrics.borrow_watched().membership_config.clone()
    }

    /// The leader and its term.
    pub(crate) fn current(&self) -> Option<(u64, u64)> {
        let metrics = self.metrics.borrow_watched();
        let leader = metrics.current_leader?;
        // A node's vote can still name it as leader for a moment after it steps down.
        if leader == metrics.id && metrics.state != ServerState::Leader {
            return None;
        }
        Some((leader, metrics.vote.leader_id.term))
    }

    pub(crate) fn leader(&self) -> Option<u64> {
        self.current().map(|(leader, _)| leader)
    }

    /// The leader to suggest to a client whose request failed for `reason`. A leader without a
    /// quorum is not suggested.
    pub(crate) fn leader_hint(&self, reason: RetryReason) -> Option<u64> {
        self.leader().filter(|_| reason != RetryReason::NoLeader)
    }

    pub(crate) fn is_me(&self, node_id: u64) -> bool {
        self.metrics.borrow_watched().id == node_id
    }

    /// The current term, if this node is the leader.
    pub(crate) fn my_term(&self) -> Option<u64> {
        self.current().filter(|(leader, _)| self.is_me(*leader)).map(|(_, term)| term)
    }

    pub(crate) fn member(&self, node_id: u64) -> Option<Member> {
        self.metrics.borrow_watched().membership_config.get_node(&node_id).cloned()
    }

    /// Waits for a possible change since the last call. Returns false if Raft has stopped.
    pub(crate) async fn changed(&mut self) -> bool {
        self.changes.changed().await.is_ok()
    }

    pub(crate) async fn wait_until_stopped(mut self) {
        while self.changed().await {}
    }

    /// Waits until `leader` is no longer the leader of `term`, or Raft has stopped.
    pub(crate) async fn wait_until_lost(mut self, leader: u64, term: u64) {
        while self.current() == Some((leader, term)) && self.changed().await {}
    }

    /// Waits until the leader differs from `known`. Returns false if Raft has stopped.
    pub(crate) async fn wait_for_other_leader(mut self, known: Option<u64>) -> bool {
        while self.leader() == known {
            if !self.changed().await {
                return false;
            }
        }
        true
    }
}

/// Whether this node is the leader and a quorum has responded within `within`.
pub(crate) fn has_quorum_contact<RT: AsyncRuntime>(
    metrics: &RaftMetrics<TypeConfig<RT>>,
    within: Duration,
) -> bool {
    if metrics.state != ServerState::Leader {
        return false;
    }
    // openraft records a quorum acknowledgement only when another voter responds, so a single voter
    // needs a special case.
    let is_alone = metrics.membership_config.membership().voter_ids().eq([metrics.id]);
    is_alone || metrics.last_quorum_acked.is_some_and(|acked| acked.elapsed() <= within)
}

/// On the leader: whether the member has acknowledged a heartbeat within `within`.
pub(crate) fn has_recent_ack<RT: AsyncRuntime>(
    metrics: &RaftMetrics<TypeConfig<RT>>,
    node_id: u64,
    within: Duration,
) -> bool {
    last_ack(metrics, node_id).is_some_and(|last| last.elapsed() <= within)
}

/// On the leader: the send time of the last heartbeat that the member acknowledged.
pub(crate) fn last_ack<RT: AsyncRuntime>(
    metrics: &RaftMetrics<TypeConfig<RT>>,
    node_id: u64,
) -> Option<InstantOf<TypeConfig<RT>>> {
    metrics.heartbeat.as_ref()?.get(&node_id)?.map(|last| *last)
}

/// This node's last contact with a leader. openraft records the arrival of an append, but the
/// instant here is that of the response. The duration comes from that append: how long the leader
/// had been waiting for a response from this node or from a quorum.
pub(crate) struct LeaderContact<RT: AsyncRuntime>(
    Mutex<Option<(InstantOf<TypeConfig<RT>>, Duration)>>,
);

impl<RT: AsyncRuntime> Default for LeaderContact<RT> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<RT: AsyncRuntime> LeaderContact<RT> {
    pub(crate) fn record(&self, unanswered: Duration) {
        *self.0.lock() = Some((TypeConfig::<RT>::now(), unanswered));
    }

    pub(crate) fn last(&self) -> Option<InstantOf<TypeConfig<RT>>> {
        self.0.lock().map(|(at, _)| at)
    }

    /// Whether there was contact in both directions within `duration`. With one direction only, the
    /// leader cannot serve this node's clients.
    pub(crate) fn is_within(&self, duration: Duration) -> bool {
        let heard = self.0.lock();
        heard.is_some_and(|(at, unanswered)| at.elapsed() <= duration && unanswered <= duration)
    }
}
