//! Writes of the vote, planned so that an election succeeds on a disk that is too slow for it.
//!
//! openraft gives a voter one election timeout to sync its vote and respond. A commit may take
//! longer, so a cluster could keep its leader on disks on which it could never elect one.
//!
//! After a slow sync and a failed election, a node therefore stores its vote for the *next* term.
//! If the same candidate tries again, that vote is already durable, and nobody has to wait. This is
//! safe, because a node that restarts with a later vote only refuses more. The stored term never
//! falls, because a lower one would be evidence of lost data.

use std::time::Duration;

use crate::types::{self, Vote};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum VoteWrite {
    /// Write this vote, and wait for the sync.
    Sync(Vote),
    /// The term and the candidate are durable. Write the vote, but do not wait for the sync.
    Queue(Vote),
    /// The stored vote already covers this one.
    Skip,
}

pub(super) struct VoteWrites {
    stored: Option<Vote>,
    /// A sync of this length endangers an election.
    pub(super) slow_sync: Duration,
    was_slow: bool,
}

impl VoteWrites {
    pub(super) const fn new(stored: Option<Vote>) -> Self {
        Self { stored, slow_sync: Duration::MAX, was_slow: false }
    }

    /// Decides how to store `vote`, which replaces `previous`.
    pub(super) fn plan(&mut self, previous: Option<Vote>, vote: Vote) -> VoteWrite {
        let term = vote.leader_id.term;
        let candidate = vote.leader_id.voted_for;
        if self.stored.is_some_and(|stored| stored.leader_id.term > term) {
            return VoteWrite::Skip;
        }

        let is_durable = self.stored == Some(types::vote(term, candidate, false));
        let is_retry = !vote.committed && previous.is_some_and(|previous| !previous.committed);
        let write = match (self.was_slow, is_durable) {
            (true, true) => VoteWrite::Queue(vote),
            // The candidate 0 marks a restored node.
            (true, false) if is_retry && candidate != 0 => {
                VoteWrite::Sync(types::vote(term + 1, candidate, false))
            }
            _ => VoteWrite::Sync(vote),
        };

        if let VoteWrite::Sync(written) | VoteWrite::Queue(written) = write {
            self.stored = Some(written);
        }
        write
    }

    pub(super) fn record_sync(&mut self, took: Duration) {
        self.was_slow = took >= self.slow_sync;
    }
}

#[cfg(test)]
mod tests {
    use super::VoteWrite::{Queue, Skip, Sync};
    use super::*;
    use crate::types::vote;

    /// Plans each vote in turn, on a disk whose syncs take `sync_ms`.
    fn plans<const N: usize>(sync_ms: u64, votes: [Vote; N]) -> [VoteWrite; N] {
        let mut previous = Some(vote(1, 1, true));
        let mut writes = VoteWrites::new(previous);
        writes.slow_sync = Duration::from_millis(250);

        votes.map(|vote| {
            let write = writes.plan(previous.replace(vote), vote);
            if let Sync(_) = write {
                writes.record_sync(Duration::from_millis(sync_ms));
            }
            write
        })
    }

    #[test]
    fn fast_disk_syncs_every_vote_as_it_is() {
        let votes = [vote(2, 2, false), vote(3, 2, false), vote(4, 2, false), vote(4, 2, true)];
        assert_eq!(plans(2, votes), votes.map(Sync));
    }

    #[test]
    fn slow_disk_makes_a_candidates_third_attempt_wait_for_no_sync() {
        let votes = [vote(2, 2, false), vote(3, 2, false), vote(4, 2, false), vote(4, 2, true)];
        assert_eq!(
            plans(800, votes),
            [Sync(votes[0]), Sync(votes[2]), Queue(votes[2]), Queue(votes[3])]
        );
    }

    #[test]
    fn vote_for_another_candidate_is_synced() {
        let votes = [vote(2, 2, false), vote(3, 2, false), vote(4, 3, false)];
        assert_eq!(plans(800, votes)[2], Sync(vote(5, 3, false)));
    }

    #[test]
    fn stored_term_never_falls() {
        let votes = [vote(2, 2, false), vote(3, 2, false), vote(3, 2, true)];
        assert_eq!(plans(800, votes)[2], Skip);
    }
}
