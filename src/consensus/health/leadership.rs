//! Who leads, as far as this node knows, and where everybody is.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::{RaftMetrics, RaftServerMetrics};
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::{InstantOf, WatchReceiverOf};
use openraft::{AsyncRuntime, Instant, ServerState};
use parking_lot::Mutex;

use crate::consensus::api::RetryReason;
use crate::consensus::types::{Member, TypeConfig};

pub(crate) struct Leadership<RT: AsyncRuntime> {
    metrics: WatchReceiverOf<TypeConfig<RT>, RaftServerMetrics<TypeConfig<RT>>>,
}

impl<RT: AsyncRuntime> Clone for Leadership<RT> {
    fn clone(&self) -> Self {
        Self { metrics: self.metrics.clone() }
    }
}

impl<RT: AsyncRuntime> Leadership<RT> {
    pub(crate) fn new(metrics: WatchReceiverOf<TypeConfig<RT>, RaftServerMetrics<TypeConfig<RT>>>) -> Self {
        Self { metrics }
    }

    /// The leader and its term.
    pub(crate) fn current(&self) -> Option<(u64, u64)> {
        let metrics = self.metrics.borrow_watched();
        let leader = metrics.current_leader?;
        // A node can know its own vote as leader for a moment after it stepped down.
        if leader == metrics.id && metrics.state != ServerState::Leader {
            return None;
        }
        Some((leader, metrics.vote.leader_id.term))
    }

    pub(crate) fn leader(&self) -> Option<u64> {
        self.current().map(|(leader, _)| leader)
    }

    /// Where a call that was not done for this reason may find help: not at a leader that cannot lead.
    pub(crate) fn worth_asking(&self, reason: RetryReason) -> Option<u64> {
        self.leader().filter(|_| reason != RetryReason::NoLeader)
    }

    pub(crate) fn is_me(&self, node_id: u64) -> bool {
        self.metrics.borrow_watched().id == node_id
    }

    /// The term in which this node leads.
    pub(crate) fn my_term(&self) -> Option<u64> {
        self.current().filter(|(leader, _)| self.is_me(*leader)).map(|(_, term)| term)
    }

    pub(crate) fn member(&self, node_id: u64) -> Option<Member> {
        self.metrics.borrow_watched().membership_config.get_node(&node_id).cloned()
    }

    /// Something may have changed since the last call. False: consensus has stopped.
    pub(crate) async fn changed(&mut self) -> bool {
        self.metrics.changed().await.is_ok()
    }

    /// Returns when `leader` no longer leads in `term`, or consensus has stopped.
    pub(crate) async fn lost(mut self, leader: u64, term: u64) {
        while self.current() == Some((leader, term)) && self.changed().await {}
    }

    /// Returns when the leader is another one than `known`. False: consensus has stopped, there will be none.
    pub(crate) async fn other_than(mut self, known: Option<u64>) -> bool {
        while self.leader() == known {
            if !self.changed().await {
                return false;
            }
        }
        true
    }
}

/// As leader: a majority has answered within this time.
pub(crate) fn hears_a_majority<RT: AsyncRuntime>(metrics: &RaftMetrics<TypeConfig<RT>>, within: Duration) -> bool {
    if metrics.state != ServerState::Leader {
        return false;
    }
    // openraft counts a leader's own voice only together with another's.
    let is_alone = metrics.membership_config.membership().voter_ids().eq([metrics.id]);
    is_alone || metrics.last_quorum_acked.is_some_and(|acked| acked.elapsed() <= within)
}

/// As leader: that member has answered a heartbeat within this time.
pub(crate) fn has_answered<RT: AsyncRuntime>(metrics: &RaftMetrics<TypeConfig<RT>>, node_id: u64, within: Duration) -> bool {
    last_answer(metrics, node_id).is_some_and(|last| last.elapsed() <= within)
}

/// As leader: when the last heartbeat was sent that this member has answered.
pub(crate) fn last_answer<RT: AsyncRuntime>(
    metrics: &RaftMetrics<TypeConfig<RT>>,
    node_id: u64,
) -> Option<InstantOf<TypeConfig<RT>>> {
    metrics.heartbeat.as_ref()?.get(&node_id)?.map(|last| *last)
}

/// When a leader was last heard, and followed, here: openraft knows it, and does not tell. And for how long that leader had then
/// heard nothing of this node, or of a majority.
pub(crate) struct LeaderHeard<RT: AsyncRuntime>(Mutex<Option<(InstantOf<TypeConfig<RT>>, Duration)>>);

impl<RT: AsyncRuntime> Default for LeaderHeard<RT> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<RT: AsyncRuntime> LeaderHeard<RT> {
    pub(crate) fn now(&self, unanswered: Duration) {
        *self.0.lock() = Some((TypeConfig::<RT>::now(), unanswered));
    }

    /// Each has heard the other: otherwise the leader is of no use to this node's callers.
    pub(crate) fn within(&self, duration: Duration) -> bool {
        let heard = self.0.lock();
        heard.is_some_and(|(at, unanswered)| at.elapsed() <= duration && unanswered <= duration)
    }
}
