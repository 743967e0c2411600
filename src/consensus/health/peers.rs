//! The one view of each peer, which the status, the fitness measure and hand-overs read.
//!
//! It is fed from messages that are sent anyway: the responses to Raft's appends and votes, and the
//! exchange of fitness reports. No safety guarantee depends on it. The evidence for repairs is kept
//! in `replica::gate`, and the peers' clocks in `clock`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::timers::Stopwatch;
use crate::limits;
use crate::proto::{AppendResponse, FitnessReport, VoteResponse};

#[derive(Debug, Default, Clone)]
pub(crate) struct PeerTable {
    /// The time since this node started. All other times use the same clock.
    pub(super) now: Duration,
    peers: BTreeMap<u64, Peer>,
}

#[derive(Debug, Default, Clone)]
struct Peer {
    flags: Flags,
    /// This node's calls to the peer.
    calls: Option<Stopwatch>,
    /// The peer's latest report, and the time of its arrival.
    report: Option<(Arc<FitnessReport>, Duration)>,
}

/// What a peer said of itself in its last response to a Raft message. Only the leader gets these
/// regularly. They do not expire: a disk is assumed to stay low while its node is down, and the
/// node reports any change when it returns.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Flags {
    pub(crate) is_disk_low: bool,
    /// The peer is drained or stopping, is in repair, or replays its log.
    pub(crate) is_draining: bool,
    pub(crate) is_in_repair: bool,
}

impl PeerTable {
    fn entry(&mut self, peer: u64) -> &mut Peer {
        self.peers.entry(peer).or_default()
    }

    pub(crate) fn record_append_response(&mut self, peer: u64, response: &AppendResponse) {
        self.entry(peer).flags = Flags {
            is_disk_low: response.disk_low,
            is_draining: response.draining,
            is_in_repair: response.in_repair,
        };
    }

    pub(crate) fn record_vote_response(&mut self, peer: u64, response: &VoteResponse) {
        self.entry(peer).flags.is_disk_low = response.disk_low;
    }

    pub(super) fn begin_call(&mut self, peer: u64) {
        let now = self.now;
        self.entry(peer).calls.get_or_insert_default().start(now);
    }

    pub(super) fn finish_call(&mut self, peer: u64) {
        let now = self.now;
        self.entry(peer).calls.get_or_insert_default().stop(now);
    }

    pub(super) fn record_report(&mut self, report: FitnessReport) {
        let peer = report.node_id;
        self.entry(peer).report = Some((Arc::new(report), self.now));
    }

    /// Records a report that came in a request, unless the response to a call has overtaken it.
    /// Calls count as prompt while they take less than `prompt_within`.
    pub(super) fn record_pushed_report(&mut self, report: FitnessReport, prompt_within: Duration) {
        let known = self.report_of(report.node_id);
        let is_older = known.is_some_and(|known| known.uptime_ms > report.uptime_ms);
        // Without prompt responses, the lower uptime may mean that the peer has restarted.
        let is_prompt = self.call_delay(report.node_id).is_some_and(|delay| delay < prompt_within);

        if !(is_older && is_prompt) {
            self.record_report(report);
        }
    }

    /// Forgets the exchange of reports with a node that is no member.
    pub(super) fn forget_exchange(&mut self, peer: u64) {
        if let Some(known) = self.peers.get_mut(&peer) {
            known.calls = None;
            known.report = None;
        }
    }

    pub(crate) fn flags_of(&self, peer: u64) -> Flags {
        self.peers.get(&peer).map(|known| known.flags).unwrap_or_default()
    }

    /// The delay of this node's calls to the peer, once it has begun one.
    pub(super) fn call_delay(&self, peer: u64) -> Option<Duration> {
        Some(self.peers.get(&peer)?.calls?.delay(self.now))
    }

    pub(super) fn call_delays(&self) -> impl Iterator<Item = (u64, Duration)> {
        self.peers.keys().filter_map(|peer| Some((*peer, self.call_delay(*peer)?)))
    }

    fn last_report(&self, peer: u64) -> Option<&(Arc<FitnessReport>, Duration)> {
        self.peers.get(&peer)?.report.as_ref()
    }

    pub(crate) fn has_reported(&self, peer: u64) -> bool {
        self.last_report(peer).is_some()
    }

    /// The time since the peer's last report.
    pub(crate) fn silence_of(&self, peer: u64) -> Duration {
        self.last_report(peer).map_or(Duration::MAX, |(_, at)| self.now - *at)
    }

    /// Returns the peer's report, unless the peer is silent.
    pub(crate) fn report_of(&self, peer: u64) -> Option<&FitnessReport> {
        let (report, _) = self.last_report(peer)?;
        (self.silence_of(peer) <= limits::FITNESS_REPORT_AGE_MAX).then_some(report.as_ref())
    }

    /// How long the peer's log takes to sync. A peer without reports is taken to have a fast log.
    pub(super) fn sync_of(&self, peer: u64) -> Duration {
        Duration::from_millis(self.report_of(peer).map_or(0, |report| report.log_sync_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_stays_low_until_it_reports_otherwise() {
        let mut peers = PeerTable::default();
        assert!(!peers.flags_of(2).is_disk_low);

        let low = AppendResponse { disk_low: true, draining: true, ..AppendResponse::default() };
        peers.record_append_response(2, &low);
        assert!(peers.flags_of(2).is_disk_low && !peers.flags_of(3).is_disk_low);

        peers.record_vote_response(2, &VoteResponse::default());
        assert!(!peers.flags_of(2).is_disk_low);
        assert!(peers.flags_of(2).is_draining, "a vote says nothing of a drain");
    }
}
