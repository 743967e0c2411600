//! A node's measurements of its own work, beside the reports of its peers.

use std::collections::BTreeSet;
use std::time::Duration;

use super::status::Step;
use super::traffic::Traffic;
use crate::health::peers::PeerTable;
use crate::health::timers::Stopwatch;
use crate::limits;
use crate::proto::FitnessReport;

#[derive(Debug, Default)]
pub(crate) struct Measurements {
    pub(super) node_id: u64,
    pub(super) election_timeout_min: Duration,
    /// The time since the node started. All other times use the same clock.
    pub(super) now: Duration,
    pub(super) voters: BTreeSet<u64>,
    pub(super) leads: bool,
    pub(super) peers: PeerTable,
    pub(super) traffic: Traffic,
    /// The size of the entries that this node has committed, but not applied.
    pub(crate) backlog_bytes: u64,

    steps: [Stopwatch; Step::ALL.len()],
    /// The wait for the log to complete a pending write.
    log_write: Stopwatch,
    /// The time that a sync of the log typically takes.
    log_sync: Duration,
    has_caught_up: bool,
    /// When this node last got a read index.
    read_index_at: Duration,
    /// The node was cut off from the leader, and has not caught up since.
    is_rejoining: bool,
}

impl Measurements {
    pub(super) fn new(node_id: u64, election_timeout_min: Duration) -> Self {
        Self { node_id, election_timeout_min, ..Self::default() }
    }

    /// Moves on to the instant at which `peers` was copied.
    pub(crate) fn observe(&mut self, peers: PeerTable) {
        self.now = peers.now;
        self.peers = peers;
    }

    pub(super) fn set_voters(&mut self, voters: BTreeSet<u64>, leads: bool) {
        self.voters = voters;
        self.leads = leads;
        self.is_rejoining &= !leads;
    }

    pub(super) fn begin(&mut self, step: Step) {
        self.steps[step as usize].start(self.now);
    }

    /// Returns whether this ends the catch-up after the node's start.
    pub(super) fn finish(&mut self, step: Step) -> bool {
        let is_prompt = self.in_flight(step) <= self.tolerance(step);
        self.steps[step as usize].stop(self.now);

        if step == Step::Leader {
            self.read_index_at = self.now;
        }
        if step != Step::Apply || !is_prompt {
            return false;
        }

        self.is_rejoining = false;
        let is_first = !std::mem::replace(&mut self.has_caught_up, true);
        if is_first {
            self.steps[Step::Apply as usize] = Stopwatch::default();
        }
        is_first
    }

    pub(super) fn in_flight(&self, step: Step) -> Duration {
        self.steps[step as usize].in_flight(self.now)
    }

    /// Forgets the steps that need a leader. The lack of one says nothing about this node.
    pub(crate) fn record_no_leader(&mut self) {
        self.steps[Step::Leader as usize] = Stopwatch::default();
        self.steps[Step::Write as usize] = Stopwatch::default();

        // An election takes less time, and must not make all nodes unready in a surge.
        self.is_rejoining |= self.now > self.read_index_at + limits::FITNESS_DELAY_MAX;
    }

    /// Records the log's typical sync time, whether it has completed a write since the last call,
    /// and whether it has more.
    pub(crate) fn record_log(&mut self, sync: Duration, has_completed: bool, is_pending: bool) {
        self.log_sync = sync;
        if has_completed {
            self.log_write.stop(self.now);
        }
        if is_pending {
            self.log_write.start(self.now);
        }
    }

    pub(super) fn log_sync_delay(&self) -> Duration {
        self.log_sync.max(self.log_write.in_flight(self.now))
    }

    /// Records how many commands of its own clients this node has answered since it started, and
    /// how many new orders and batches it has shed.
    pub(crate) fn record_traffic(&mut self, answered: u64, shed: u64) {
        self.traffic.record(self.now, answered, shed);
    }

    pub(super) fn is_starting(&self) -> bool {
        !self.has_caught_up || self.is_rejoining
    }

    pub(super) fn delay(&self, step: Step) -> Duration {
        let own = self.steps[step as usize].delay(self.now);
        match step {
            Step::Network => self.network_delay(),
            Step::Write if self.leads => own.max(self.majority_wait()),
            Step::Disk | Step::Ledger | Step::Apply | Step::Leader | Step::Write => own,
        }
    }

    /// The delay within which this node and the rest of a majority can call each other.
    fn network_delay(&self) -> Duration {
        let both_ways = |peer: &u64| {
            let outgoing = self.peers.call_delay(*peer);
            outgoing.max(self.peers.report_of(*peer).and_then(|it| it.call_delay(self.node_id)))
        };

        let mut calls: Vec<Duration> = self.voters.iter().filter_map(both_ways).collect();
        calls.sort_unstable();
        calls.truncate(self.voters.len() / 2);
        calls.pop().unwrap_or_default()
    }

    /// How long a majority of the voters has to wait for this node, their leader.
    fn majority_wait(&self) -> Duration {
        let wait = |peer: &FitnessReport| peer.delay(Step::Leader).max(peer.delay(Step::Write));

        let mut waits: Vec<Duration> = self.voter_reports().map(wait).collect();
        waits.sort_unstable();
        waits.into_iter().nth_back(self.voters.len() / 2).unwrap_or_default()
    }

    pub(super) fn tolerance(&self, step: Step) -> Duration {
        // Operators choose a longer election timeout for slower machines and networks.
        let tolerance = self
            .election_timeout_min
            .clamp(limits::FITNESS_TOLERANCE_MIN, limits::FITNESS_TOLERANCE_MAX);
        match step {
            Step::Network => tolerance * limits::FITNESS_NETWORK_TOLERANCE_PERCENT / 100,
            Step::Disk | Step::Ledger | Step::Apply | Step::Leader => tolerance,
            // A write passes through all the other steps.
            Step::Write => tolerance * limits::FITNESS_WRITE_TOLERANCE_FACTOR,
        }
    }

    pub(super) fn voter_reports(&self) -> impl Iterator<Item = &FitnessReport> {
        self.voters.iter().filter_map(|voter| self.peers.report_of(*voter))
    }

    /// Returns the peers that can serve. Peers that all fail to reach the leader still call
    /// themselves ready, because none is an outlier.
    pub(super) fn ready_peers(&self) -> impl Iterator<Item = &FitnessReport> {
        let reaches_leader =
            |peer: &&FitnessReport| peer.delay(Step::Leader) <= limits::FITNESS_CALL_TIMEOUT;
        self.voter_reports().filter(|peer| peer.is_ready).filter(reaches_leader)
    }

    /// Returns the time of the latest success of any peer. `ms_ago` reads it from a report.
    pub(super) fn latest_success(
        &self,
        ms_ago: impl Fn(&FitnessReport) -> Option<u64>,
    ) -> Option<Duration> {
        let successes = self.voter_reports().filter_map(|report| {
            let ago = Duration::from_millis(ms_ago(report)?);
            Some(self.now.saturating_sub(ago.saturating_add(self.peers.silence_of(report.node_id))))
        });
        successes.max()
    }
}

impl FitnessReport {
    pub(super) fn delay(&self, step: Step) -> Duration {
        Duration::from_millis(self.step_delays_ms.get(step as usize).copied().unwrap_or(0))
    }

    pub(super) fn call_delay(&self, to: u64) -> Option<Duration> {
        self.call_delays_ms.get(&to).copied().map(Duration::from_millis)
    }
}
