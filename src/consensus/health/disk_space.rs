//! Low-disk state of this node, and the leader's decision whether to accept new orders.
//!
//! Every committed entry is written to every voter's disk, so new orders must stop before a
//! majority of the disks is full. The remaining space is for the payments, stamps and refunds of
//! existing orders. Each node checks its own disk and reports the result in each append and vote
//! response. The leader decides for the cluster and sends its decision with each append. A node
//! that has not reported yet counts as not low.
//!
//! See also `node::free_space` (computes the minimum), `leadership::hand_over` (the
//! periodic check) and [`FirstFailure`](crate::raft::first_failure::FirstFailure) (a disk that
//! fills up anyway stops its node).

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crate::api::NodeStatus;

#[derive(Debug, Default)]
pub(crate) struct LowDiskState {
    local: AtomicBool,
    /// The leader's last decision, packed as `term << 1 | rejects_new_orders`.
    decision: AtomicU64,
}

impl LowDiskState {
    pub(crate) fn set_local_low(&self, is_low: bool) {
        self.local.store(is_low, Ordering::Relaxed);
    }

    pub(crate) fn is_local_low(&self) -> bool {
        self.local.load(Ordering::Relaxed)
    }

    /// Records whether the leader of `term`, possibly this node, rejects new orders. A decision
    /// from an earlier term is ignored. Returns true if the decision changed.
    pub(crate) fn record_decision(&self, term: u64, refuses: bool) -> bool {
        let decision = (term << 1) | u64::from(refuses);
        let before = self.decision.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |old| {
            (term >= (old >> 1)).then_some(decision)
        });
        before.is_ok_and(|before| before & 1 != decision & 1)
    }

    /// The term whose leader rejects new orders, if any.
    pub(crate) fn rejecting_term(&self) -> Option<u64> {
        let decision = self.decision.load(Ordering::Relaxed);
        (decision & 1 == 1).then_some(decision >> 1)
    }

    /// On the leader of `term`: decides whether new orders are accepted, and logs a change.
    /// A leader that `is_new` counts every voter as reachable.
    pub(crate) fn decide(&self, term: u64, status: &NodeStatus, is_new: bool) {
        let voters = || status.members.iter().filter(|member| member.voter);
        let low = voters().filter(|voter| voter.disk_low == Some(true));
        let low = low.map(|voter| voter.node_id).collect();
        let silent = voters().filter(|voter| !is_new && voter.heard != Some(true));
        let silent = silent.map(|voter| voter.node_id).collect();

        let refuses = !accepts_orders(status.node_id, voters().count(), &low, &silent);
        if !self.record_decision(term, refuses) {
            return;
        }

        let list =
            |ids: BTreeSet<u64>| ids.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
        let low = list(low);
        let silent = list(silent);
        if refuses {
            tracing::error!(
                event = "new_orders_refused",
                low,
                silent,
                "too few nodes have enough disk space: rejecting new orders"
            );
        } else {
            tracing::info!(
                event = "new_orders_taken",
                low,
                silent,
                "enough nodes have disk space: accepting new orders again"
            );
        }
    }
}

/// Once any voter is low, a silent voter does not count as having space, because it may be low by
/// the time it returns.
fn accepts_orders(leader: u64, voters: usize, low: &BTreeSet<u64>, silent: &BTreeSet<u64>) -> bool {
    let with_space = voters - low.union(silent).count();
    low.is_empty() || (!low.contains(&leader) && with_space > voters / 2)
}

/// Whether another leader might accept new orders. Silent voters count here, because that leader
/// may be able to reach them.
pub(crate) fn may_majority_have_space(status: &NodeStatus) -> bool {
    let voters = || status.members.iter().filter(|member| member.voter);
    voters().filter(|voter| voter.disk_low != Some(true)).count() > voters().count() / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_are_accepted_while_a_majority_including_the_leader_has_space() {
        let table: [(usize, &[u64], &[u64], bool); 10] = [
            (3, &[], &[], true),
            (3, &[2], &[], true),
            (3, &[1], &[], false),
            (3, &[2, 3], &[], false),
            (3, &[1, 2, 3], &[], false),
            (1, &[1], &[], false),
            (2, &[2], &[], false),
            (5, &[2, 3], &[], true),
            // A silent voter matters only when another is low.
            (3, &[], &[2], true),
            (3, &[3], &[2], false),
        ];
        for (voters, low, silent, expected) in table {
            let low = low.iter().copied().collect();
            let silent = silent.iter().copied().collect();
            assert_eq!(accepts_orders(1, voters, &low, &silent), expected, "{low:?}, {silent:?}");
        }
    }

    #[test]
    fn decision_from_an_earlier_term_is_ignored() {
        let disks = LowDiskState::default();
        assert_eq!(disks.rejecting_term(), None);
        assert!(disks.record_decision(5, true));
        assert!(!disks.record_decision(5, true), "unchanged");
        assert!(!disks.record_decision(4, false), "earlier term");
        assert_eq!(disks.rejecting_term(), Some(5));
        assert!(disks.record_decision(6, false));
        assert!(!disks.record_decision(5, true), "earlier term");
        assert_eq!(disks.rejecting_term(), None);
    }
}
