//! Low-disk state of the voters, and the leader's decision whether to accept new orders.
//!
//! Every committed entry is written to every voter's disk, so new orders must stop before a
//! majority of the disks is full. The remaining space is for the payments, stamps and refunds of
//! existing orders. Each node checks its own disk and reports the result in each append and vote
//! response. The leader decides for the cluster and sends its decision with each append. A node
//! that reports nothing runs a version without this feature and counts as not low.
//!
//! See also `operations::disk_floor` (computes the minimum), `node::tasks::disk_floor` (the
//! periodic check) and [`FirstFailure`](crate::raft::first_failure::FirstFailure) (a disk that
//! fills up anyway stops its node).

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::limits;

#[derive(Debug, Default)]
pub(crate) struct LowDiskState {
    local: AtomicBool,
    /// Peers whose last response reported a low disk. Entries do not expire: a disk is assumed to
    /// stay low while its node is down, and the node reports any change when it returns.
    peers: Mutex<BTreeSet<u64>>,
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

    /// Records the disk state in a response from `peer`.
    pub(crate) fn record_peer(&self, peer: u64, is_low: bool) {
        let mut peers = self.peers.lock();
        if is_low {
            peers.insert(peer)
        } else {
            peers.remove(&peer)
        };
    }

    pub(crate) fn is_peer_low(&self, peer: u64) -> bool {
        self.peers.lock().contains(&peer)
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
}

/// The leader's view of one voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Voter {
    pub(crate) node_id: u64,
    pub(crate) is_low: bool,
    /// The voter has responded recently. Always true for the leader.
    pub(crate) is_reachable: bool,
    /// Log entries that the voter may lack.
    pub(crate) lag: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LowDiskAction {
    AcceptOrders,
    RejectOrders,
    TransferLeadershipTo(u64),
}

/// Decides whether the leader accepts new orders, rejects them or transfers leadership.
///
/// Only reachable voters count as having space, because an unreachable one may be low by the time
/// it returns. `may_hand_over` is false shortly after an earlier leadership transfer.
pub(crate) fn decide(me: u64, voters: &[Voter], may_hand_over: bool) -> LowDiskAction {
    if !voters.iter().any(|voter| voter.is_low) {
        return LowDiskAction::AcceptOrders;
    }
    let with_space: Vec<&Voter> =
        voters.iter().filter(|voter| voter.is_reachable && !voter.is_low).collect();
    if with_space.iter().any(|voter| voter.node_id == me) {
        let is_majority = with_space.len() > voters.len() / 2;
        return if is_majority { LowDiskAction::AcceptOrders } else { LowDiskAction::RejectOrders };
    }
    // The leader's own disk is low. A transfer can help only if a majority of the voters has space.
    // Unreachable voters count here, because another leader may be able to reach them.
    if voters.iter().filter(|voter| !voter.is_low).count() <= voters.len() / 2 {
        return LowDiskAction::RejectOrders;
    }
    let able = with_space.iter().filter(|voter| voter.lag <= limits::TRANSFER_LAG_ENTRIES_MAX);
    match able.min_by_key(|voter| voter.lag) {
        Some(voter) if may_hand_over => LowDiskAction::TransferLeadershipTo(voter.node_id),
        _ => LowDiskAction::RejectOrders,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: u64 = 1;
    const BEHIND: u64 = limits::TRANSFER_LAG_ENTRIES_MAX + 1;

    fn voter(node_id: u64, is_low: bool) -> Voter {
        Voter { node_id, is_low, is_reachable: true, lag: 0 }
    }

    /// Builds one voter per element of `low`, this node first.
    fn voters<const N: usize>(low: [bool; N]) -> [Voter; N] {
        let mut node_id = 0;
        low.map(|is_low| {
            node_id += 1;
            voter(node_id, is_low)
        })
    }

    #[test]
    fn orders_are_accepted_while_a_majority_including_the_leader_has_space() {
        for (low, expected) in [
            ([false, false, false], LowDiskAction::AcceptOrders),
            ([false, true, false], LowDiskAction::AcceptOrders),
            ([true, false, false], LowDiskAction::TransferLeadershipTo(2)),
            ([false, true, true], LowDiskAction::RejectOrders),
            ([true, true, false], LowDiskAction::RejectOrders),
            ([true, true, true], LowDiskAction::RejectOrders),
        ] {
            assert_eq!(decide(ME, &voters(low), true), expected, "{low:?}");
        }
        assert_eq!(
            decide(ME, &voters([true]), true),
            LowDiskAction::RejectOrders,
            "a single node has no transfer target"
        );
        assert_eq!(
            decide(ME, &voters([false, true, true, false, false]), true),
            LowDiskAction::AcceptOrders
        );
        assert_eq!(
            decide(ME, &voters([false, true]), true),
            LowDiskAction::RejectOrders,
            "a majority of two is both"
        );
    }

    #[test]
    fn low_leader_transfers_to_the_least_lagging_voter_with_space() {
        let behind = Voter { lag: BEHIND, ..voter(2, false) };
        assert_eq!(
            decide(ME, &[voter(ME, true), behind, voter(3, false)], true),
            LowDiskAction::TransferLeadershipTo(3)
        );
        let slow = Voter { lag: 5, ..voter(2, false) };
        assert_eq!(
            decide(ME, &[voter(ME, true), slow, voter(3, false)], true),
            LowDiskAction::TransferLeadershipTo(3)
        );
        let both_behind = [voter(ME, true), behind, Voter { node_id: 3, ..behind }];
        assert_eq!(decide(ME, &both_behind, true), LowDiskAction::RejectOrders);
        assert_eq!(
            decide(ME, &voters([true, false, false]), false),
            LowDiskAction::RejectOrders,
            "a transfer was tried recently"
        );
    }

    #[test]
    fn unreachable_voter_matters_only_when_another_is_low() {
        let silent = Voter { is_reachable: false, ..voter(2, false) };
        assert_eq!(
            decide(ME, &[voter(ME, false), silent, voter(3, true)], true),
            LowDiskAction::RejectOrders
        );
        assert_eq!(
            decide(ME, &[voter(ME, false), silent, voter(3, false)], true),
            LowDiskAction::AcceptOrders
        );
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

    #[test]
    fn peer_stays_low_until_it_reports_otherwise() {
        let disks = LowDiskState::default();
        assert!(!disks.is_peer_low(2));
        disks.record_peer(2, true);
        assert!(disks.is_peer_low(2) && !disks.is_peer_low(3));
        disks.record_peer(2, false);
        assert!(!disks.is_peer_low(2));
    }
}
