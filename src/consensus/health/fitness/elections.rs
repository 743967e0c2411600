//! Forecast of whether an election would succeed.
//!
//! A voter syncs its vote before it responds, and a candidate waits only for an election timeout.
//! A commit may take longer. So a cluster can keep its leader on disks on which it could not elect
//! another, and its operators must learn of that before the leader fails.

use std::time::Duration;

use super::measurements::Measurements;
use crate::proto::FitnessReport;

impl Measurements {
    /// Returns why `candidate` would not get the vote of `voter` in time, if it would not.
    pub(crate) fn obstacle_to_vote(&self, candidate: &FitnessReport, voter: u64) -> Option<String> {
        let is_own_vote = voter == candidate.node_id;
        let round_trip =
            if is_own_vote { Some(Duration::ZERO) } else { candidate.call_delay(voter) };
        let Some(round_trip) = round_trip.filter(|it| *it < self.election_timeout_min) else {
            return Some(format!("its calls do not reach node {voter} in time"));
        };

        let is_late = round_trip + self.sync_of(voter) >= self.election_timeout_min;
        is_late.then(|| format!("node {voter} is slow to sync its log"))
    }

    fn sync_of(&self, node_id: u64) -> Duration {
        if node_id == self.node_id { self.log_sync_delay() } else { self.peers.sync_of(node_id) }
    }

    /// Whether enough other voters to make a majority with this node have had no response from
    /// `leader` for `silence`.
    pub(crate) fn does_majority_miss(&self, leader: u64, silence: Duration) -> bool {
        let peers = self.voter_reports().filter(|peer| peer.call_delay(leader) >= Some(silence));
        peers.count() + 1 > self.voters.len() / 2
    }

    /// Whether the node's log syncs too slowly for it to vote in time.
    pub(crate) fn syncs_too_slowly(&self, node_id: u64) -> bool {
        self.sync_of(node_id) >= self.election_timeout_min
    }

    /// On the leader: returns the voters whose slow syncs would leave the next election without a
    /// majority. That election lacks the leader, unless it cannot do without it.
    pub(super) fn slow_electors(&self) -> Vec<u64> {
        let majority = self.voters.len() / 2 + 1;
        if !self.leads || majority == 1 {
            return Vec::new();
        }

        let mut electors: Vec<u64> = self.voter_reports().map(|peer| peer.node_id).collect();
        if electors.len() < majority {
            electors.push(self.node_id);
        }

        let (slow, prompt): (Vec<u64>, Vec<u64>) =
            electors.into_iter().partition(|voter| self.syncs_too_slowly(*voter));
        if prompt.len() < majority { slow } else { Vec::new() }
    }
}
