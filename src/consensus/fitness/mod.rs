//! Outlier detection: the one measure of whether a node can serve.
//!
//! A node keeps timing each [`Step`] of a request, and exchanges the delays with its peers. It is
//! *slow* once a step has stayed far slower than on most nodes, or has stopped. The measure knows
//! no causes, so it also covers faults that nobody foresaw.
//!
//! A slow node *withdraws*, which makes it unready, but only in favour of a ready peer that does
//! much better. So when all nodes are slow, as in a surge, none withdraws.
//!
//! This module only decides. `node::tasks::probes` does the timed work, and
//! `node::tasks::hand_over` moves leadership. No safety guarantee depends on any of them.

mod flow_control;
mod status;
mod target;
#[cfg(test)]
mod tests;
pub(crate) mod timers;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use self::flow_control::FlowControl;
pub use self::flow_control::Throttle;
pub use self::status::{FitnessStatus, Step};
use self::target::TargetAccess;
use self::timers::{Backoff, Stopwatch};
use crate::limits;
use crate::proto::FitnessReport;

#[derive(Debug, Default)]
pub struct Fitness {
    node_id: u64,
    election_timeout_min: Duration,
    /// The time since the node started. All other times use the same clock.
    now: Duration,
    voters: BTreeSet<u64>,
    leads: bool,

    steps: [Stopwatch; Step::ALL.len()],
    /// This node's calls to each peer.
    calls: BTreeMap<u64, Stopwatch>,
    /// Each peer's latest report, and the time of its arrival.
    reports: BTreeMap<u64, (FitnessReport, Duration)>,
    target: TargetAccess,
    fails_other_checks: bool,
    has_caught_up: bool,
    /// The size of the entries that this node has committed, but not applied.
    pub(crate) backlog_bytes: u64,
    flow_control: FlowControl,

    assessed_at: Duration,
    /// A leaky bucket, which fills while a step is too slow, and drains at other times.
    suspicion: Duration,
    /// Set when the bucket is full, and cleared when it is empty.
    slow: Option<Step>,
    /// A second bucket, which fills while a ready peer is far faster at the suspect step.
    disadvantage: Duration,
    withdrawn: Option<Step>,
    /// Some faults show only under traffic, so a node that relapses stays withdrawn for longer.
    recoveries: Backoff,
    has_relapsed: bool,
}

// Measurements.
impl Fitness {
    pub(crate) fn new(node_id: u64, election_timeout_min: Duration) -> Self {
        Self { node_id, election_timeout_min, ..Self::default() }
    }

    pub(crate) fn set_time(&mut self, now: Duration) {
        self.now = now;
    }

    /// Records that a step begins. After a failed attempt, the step's time keeps running.
    pub fn begin(&mut self, step: Step) {
        self.steps[step as usize].start(self.now);
    }

    /// Records that a step has succeeded.
    pub fn finish(&mut self, step: Step) {
        let is_prompt = self.steps[step as usize].in_flight(self.now) <= self.tolerance(step);
        self.steps[step as usize].stop(self.now);

        // The catch-up after a start is no fault, and must not delay the node's return.
        if step == Step::Apply && is_prompt && !std::mem::replace(&mut self.has_caught_up, true) {
            self.steps[Step::Apply as usize] = Stopwatch::default();
            self.suspicion = Duration::ZERO;
            self.slow = None;
            self.withdrawn = None;
        }
    }

    /// Forgets the steps that need a leader. The lack of one says nothing about this node.
    pub(crate) fn record_no_leader(&mut self) {
        self.steps[Step::Leader as usize] = Stopwatch::default();
        self.steps[Step::Write as usize] = Stopwatch::default();
    }

    pub(crate) fn begin_call(&mut self, peer: u64) {
        self.calls.entry(peer).or_default().start(self.now);
    }

    pub(crate) fn finish_call(&mut self, peer: u64) {
        self.calls.entry(peer).or_default().stop(self.now);
    }

    pub(crate) fn forget(&mut self, peer: u64) {
        self.calls.remove(&peer);
        self.reports.remove(&peer);
    }

    /// Records an attempt to write to the backup target. `succeeded` is `None` if the attempt
    /// proves nothing.
    pub fn record_target_write(&mut self, succeeded: Option<bool>, took: Duration) {
        let began = self.now.saturating_sub(took);
        let peers_wrote_at = self.voter_reports().filter_map(|report| {
            let ago = Duration::from_millis(report.target_written_ms_ago?);
            Some(self.now.saturating_sub(ago.saturating_add(self.silence_of(report.node_id))))
        });

        let latest = peers_wrote_at.max();
        self.target = match succeeded {
            None => TargetAccess::Unknown,
            Some(true) => TargetAccess::Written { at: began },
            Some(false) => self.target.after_failure(began, latest),
        };
    }

    /// Records whether the node is unready for any other reason, so that no peer relies on it.
    pub fn set_fails_other_checks(&mut self, fails: bool) {
        self.fails_other_checks = fails;
    }

    fn delay(&self, step: Step) -> Duration {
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
            let outgoing = self.calls.get(peer).map(|call| call.delay(self.now));
            outgoing.max(self.report_of(*peer).and_then(|it| it.call_delay(self.node_id)))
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
}

// Reports.
impl Fitness {
    pub(crate) fn report(&self, hears_leader: bool) -> FitnessReport {
        let ms = |delay: Duration| u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
        let calls = self.calls.iter().map(|(peer, call)| (*peer, ms(call.delay(self.now))));
        let is_slow = self.slow_step().is_some();

        FitnessReport {
            node_id: self.node_id,
            step_delays_ms: Step::ALL.map(|step| ms(self.delay(step))).to_vec(),
            call_delays_ms: calls.collect(),
            is_slow,
            is_ready: hears_leader && !is_slow && !self.fails_other_checks,
            is_target_failing: self.target.is_failing(),
            target_written_ms_ago: self.target.written_at().map(|at| ms(self.now - at)),
            backlog_bytes: self.backlog_bytes,
            ..FitnessReport::default()
        }
    }

    pub(crate) fn record_report(&mut self, report: FitnessReport) {
        self.reports.insert(report.node_id, (report, self.now));
    }

    /// The time since the peer's last report.
    pub(crate) fn silence_of(&self, peer: u64) -> Duration {
        self.reports.get(&peer).map_or(Duration::MAX, |(_, at)| self.now - *at)
    }

    /// Returns the peer's report, unless the peer is silent or runs a version without reports.
    pub(crate) fn report_of(&self, peer: u64) -> Option<&FitnessReport> {
        let (report, _) = self.reports.get(&peer)?;
        (self.silence_of(peer) <= limits::FITNESS_REPORT_AGE_MAX).then_some(report)
    }

    fn voter_reports(&self) -> impl Iterator<Item = &FitnessReport> {
        self.voters.iter().filter_map(|voter| self.report_of(*voter))
    }
}

// Decisions.
impl Fitness {
    /// Decides whether this node is slow, and whether it withdraws. Call it regularly.
    pub(crate) fn assess(&mut self, voters: BTreeSet<u64>, leads: bool) {
        self.voters = voters;
        self.leads = leads;

        // One long pause of the process must not fill the bucket.
        let elapsed = (self.now - self.assessed_at).min(limits::FITNESS_PEAK_HOLD);
        self.assessed_at = self.now;
        self.control_flow(elapsed);

        let suspect = Step::ALL.into_iter().find(|step| self.is_too_slow(*step));
        self.suspicion = match suspect {
            Some(_) if self.is_disk_stalled() => limits::FITNESS_SLOW_AFTER,
            Some(_) => (self.suspicion + elapsed).min(limits::FITNESS_SLOW_AFTER),
            None => self.suspicion.saturating_sub(elapsed),
        };

        self.disadvantage = if suspect.is_some_and(|step| self.would_others_serve_better(step)) {
            (self.disadvantage + elapsed).min(limits::FITNESS_SLOW_AFTER)
        } else {
            self.disadvantage.saturating_sub(elapsed)
        };

        if self.suspicion == limits::FITNESS_SLOW_AFTER {
            self.slow = suspect.or(self.slow);
        } else if self.suspicion.is_zero() {
            let has_recovered = self.slow.take().is_some();
            if has_recovered && self.withdrawn.is_some() {
                self.has_relapsed =
                    self.recoveries.record(self.now, limits::FITNESS_RELAPSE_WITHIN);
            }
        }

        self.withdrawn = self.slow_step().filter(|_| self.should_withdraw());
    }

    fn control_flow(&mut self, elapsed: Duration) {
        let own = self.voters.contains(&self.node_id).then_some((self.node_id, self.backlog_bytes));
        let peers = self.voter_reports().map(|peer| (peer.node_id, peer.backlog_bytes));
        let backlogs: Vec<_> = peers.chain(own).collect();
        self.flow_control.update(&backlogs, self.voters.len(), elapsed);
    }

    /// Whether a step has stopped, and is not only slow.
    pub(crate) fn hangs(&self) -> bool {
        self.is_disk_stalled() || self.status().delays.contains(&limits::FITNESS_DELAY_MAX)
    }

    /// Whether the step hangs on a follower that gets no reports. Such a node cannot serve, and
    /// leaves its clients to the leader. Its calls prove nothing, because the peers may be down.
    fn hangs_alone(&self, step: Step) -> bool {
        let is_alone = !self.leads && self.voter_reports().next().is_none();
        is_alone && step != Step::Network && self.delay(step) == limits::FITNESS_DELAY_MAX
    }

    fn is_disk_stalled(&self) -> bool {
        self.steps[Step::Disk as usize].in_flight(self.now) > limits::DISK_STALL_MAX
    }

    fn is_too_slow(&self, step: Step) -> bool {
        let delay = self.delay(step);
        let hangs = step.is_local() && delay == limits::FITNESS_DELAY_MAX;
        let is_stalled = step == Step::Disk && self.is_disk_stalled();
        if hangs || is_stalled || self.hangs_alone(step) {
            return true;
        }

        // The lower median: of two nodes, the faster one sets the standard.
        let peers = self.voter_reports().map(|report| self.comparable_delay(report, step));
        let mut delays: Vec<Duration> = peers.chain([delay]).collect();
        delays.sort_unstable();
        self.is_far_slower(step, delays[(delays.len() - 1) / 2])
    }

    pub(crate) fn is_outdone_by(&self, peer: &FitnessReport, step: Step) -> bool {
        self.is_far_slower(step, self.comparable_delay(peer, step))
    }

    /// The peer's delay to compare with this node's `step`. The local steps count as one, because
    /// the same load queues at different steps on the leader and on a follower.
    fn comparable_delay(&self, peer: &FitnessReport, step: Step) -> Duration {
        let local = Step::ALL.into_iter().filter(|step| step.is_local());
        let local = local.map(|step| peer.delay(step)).max().unwrap_or_default();
        match step {
            Step::Network | Step::Leader => peer.delay(step),
            Step::Write if !self.leads => local.max(peer.delay(step)),
            // The followers' writes wait for the leader, so they cannot excuse it.
            Step::Disk | Step::Ledger | Step::Apply | Step::Write => local,
        }
    }

    /// Whether the step takes long enough to harm clients, and several times as long as `other`.
    fn is_far_slower(&self, step: Step, other: Duration) -> bool {
        let delay = self.delay(step);
        delay > self.tolerance(step) && delay / limits::FITNESS_OUTLIER_FACTOR > other
    }

    fn tolerance(&self, step: Step) -> Duration {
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

    fn would_others_serve_better(&self, step: Step) -> bool {
        let is_alive = |peer: &&FitnessReport| {
            self.silence_of(peer.node_id) < limits::FITNESS_PEER_ALIVE_WITHIN
        };
        let mut peers = self.ready_peers().filter(is_alive);
        self.hangs_alone(step) || peers.any(|peer| self.is_outdone_by(peer, step))
    }

    fn should_withdraw(&self) -> bool {
        let ready = self.ready_peers().count();
        match (self.slow, self.withdrawn) {
            (Some(_), None) => self.disadvantage == limits::FITNESS_SLOW_AFTER,
            (Some(step), Some(_)) => ready > 0 || self.hangs_alone(step),
            (None, _) => {
                let is_held = self.has_relapsed && self.recoveries.is_waiting(self.now);
                is_held && ready > self.voters.len() / 2
            }
        }
    }

    fn ready_peers(&self) -> impl Iterator<Item = &FitnessReport> {
        self.voter_reports().filter(|report| report.is_ready)
    }

    /// Whether the peer's calls reach a majority, which it needs to win an election.
    pub(crate) fn reaches_majority(&self, peer: &FitnessReport) -> bool {
        let delays = self.voters.iter().filter_map(|voter| peer.call_delay(*voter));
        let reached = delays.filter(|delay| *delay < self.election_timeout_min).count();
        reached + 1 > self.voters.len() / 2
    }

    pub(crate) fn slow_step(&self) -> Option<Step> {
        self.slow.or(self.withdrawn)
    }

    #[must_use]
    pub fn status(&self) -> FitnessStatus {
        FitnessStatus {
            delays: Step::ALL.map(|step| self.delay(step)),
            slow: self.slow_step(),
            is_withdrawn: self.withdrawn.is_some(),
            lacks_target: self.target == TargetAccess::FailingAlone,
            backlog_bytes: self.backlog_bytes,
            throttle: self.flow_control.throttle,
            is_starting: !self.has_caught_up,
            covers_lag: self.has_caught_up && self.voter_reports().next().is_some(),
        }
    }
}

impl FitnessReport {
    fn delay(&self, step: Step) -> Duration {
        Duration::from_millis(self.step_delays_ms.get(step as usize).copied().unwrap_or(0))
    }

    fn call_delay(&self, to: u64) -> Option<Duration> {
        self.call_delays_ms.get(&to).copied().map(Duration::from_millis)
    }
}
