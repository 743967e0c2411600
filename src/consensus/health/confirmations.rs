//! Confirmations of leadership, for linearizable reads.
//!
//! A read is safe only if a quorum has accepted a request that was sent after the read arrived.
//! openraft matches responses by log id, so it can take the response to an earlier request for the
//! response to a later request without entries. An old, delayed response could then confirm a
//! deposed leader. This module counts each response only for its own request. The simulation test
//! `late_response_does_not_confirm_a_deposed_leader` shows the difference.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

/// The term and the read round in which a request was sent. A later request compares higher.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SentAt {
    term: u64,
    round: u64,
}

#[derive(Default)]
pub(crate) struct Confirmations {
    round: AtomicU64,
    /// The latest request that each peer has accepted.
    accepted: Mutex<BTreeMap<u64, SentAt>>,
}

impl Confirmations {
    /// Returns the number of a new round. Only requests that are sent from now on belong to it.
    pub(crate) fn begin_round(&self) -> u64 {
        self.round.fetch_add(1, Ordering::SeqCst) + 1
    }

    /// Returns the send time for a request of `term`. Call it before the request is sent.
    pub(crate) fn now(&self, term: u64) -> SentAt {
        SentAt { term, round: self.round.load(Ordering::SeqCst) }
    }

    pub(crate) fn record(&self, peer: u64, sent: SentAt) {
        self.accepted
            .lock()
            .entry(peer)
            .and_modify(|latest| *latest = sent.max(*latest))
            .or_insert(sent);
    }

    /// Whether a majority of each voter set has accepted `leader` in `term` since `round` began.
    pub(crate) fn has_quorum(
        &self,
        leader: u64,
        term: u64,
        round: u64,
        voter_sets: &[BTreeSet<u64>],
    ) -> bool {
        let accepted = self.accepted.lock();
        let confirms = |voter: &&u64| {
            **voter == leader
                || accepted.get(voter).is_some_and(|sent| sent.term == term && sent.round >= round)
        };
        voter_sets.iter().all(|voters| 2 * voters.iter().filter(confirms).count() > voters.len())
    }
}
