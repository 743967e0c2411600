//! Outlier detection: the one measure of whether a node can serve.
//!
//! A node keeps timing each [`Step`] of a request, and exchanges the delays with its peers. It is
//! *slow* once a step has stayed far slower than on most nodes, or has stopped. The measure knows
//! no causes, so it also covers faults that nobody foresaw.
//!
//! A slow node *withdraws*, which makes it unready, but only in favour of a ready peer that does
//! much better. So when all nodes are slow, as in a surge, none withdraws. Nor does a node that
//! is slow only because it has the traffic, since the traffic would follow it to the next.
//!
//! This module only decides. `health::probes` does the timed work, and
//! `leadership::hand_over` moves leadership. No safety guarantee depends on any of them.

mod elections;
mod flow_control;
mod routes;
mod status;
mod target;
#[cfg(test)]
mod tests;
pub(crate) mod timers;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use self::flow_control::FlowControl;
pub use self::routes::{GATEWAY_ROUTE, PORTAL_ROUTE};
pub use self::status::{FitnessStatus, Step};
use self::target::TargetAccess;
use self::timers::{Backoff, Stopwatch};
use self::traffic::Traffic;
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
    /// The wait for the log to complete a pending write.
    log_write: Stopwatch,
    /// The time that a sync of the log typically takes.
    log_sync: Duration,
    /// A leaky bucket, which fills while an election would be in doubt.
    election_doubt: Duration,
    target: TargetAccess,
    routes: BTreeMap<String, TargetAccess>,
    fails_other_checks: bool,
    has_caught_up: bool,
    /// When this node last got a read index.
    read_index_at: Duration,
    /// The node was cut off from the leader, and has not caught up since.
    is_rejoining: bool,
    traffic: Traffic,
    /// Only tests set this, to compare a run with one in which no node is ever slow.
    pub ignores_delays: bool,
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

        if step == Step::Leader {
            self.read_index_at = self.now;
        }
        if step != Step::Apply || !is_prompt {
            return;
        }

        self.is_rejoining = false;
        // The catch-up after a start is no fault, and must not delay the node's return.
        if !std::mem::replace(&mut self.has_caught_up, true) {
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

    fn log_sync_delay(&self) -> Duration {
        self.log_sync.max(self.log_write.in_flight(self.now))
    }

    /// Records how many commands of its own clients this node has answered since it started, and
    /// how many new orders and batches it has shed.
    pub(crate) fn record_traffic(&mut self, answered: u64, shed: u64) {
        self.traffic.record(self.now, answered, shed);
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
        let latest = self.latest_success(|peer| peer.target_written_ms_ago);
        self.target = match succeeded {
            None => TargetAccess::Unknown,
            Some(true) => TargetAccess::Written { at: began },
            Some(false) => self.target.after_failure(began, latest),
        };
    }

    /// Returns the time of the latest success of any peer. `ms_ago` reads it from a report.
    fn latest_success(&self, ms_ago: impl Fn(&FitnessReport) -> Option<u64>) -> Option<Duration> {
        let successes = self.voter_reports().filter_map(|report| {
            let ago = Duration::from_millis(ms_ago(report)?);
            Some(self.now.saturating_sub(ago.saturating_add(self.silence_of(report.node_id))))
        });
        successes.max()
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
        let reached = self.routes.iter().filter_map(|(route, access)| {
            Some((route.clone(), ms(self.now - access.written_at()?)))
        });
        let is_slow = self.slow_step().is_some();
        let is_unready = is_slow || self.fails_other_checks || self.leaves_gateways_to_peers();

        FitnessReport {
            node_id: self.node_id,
            step_delays_ms: Step::ALL.map(|step| ms(self.delay(step))).to_vec(),
            call_delays_ms: calls.collect(),
            is_slow,
            is_catching_up: self.is_catching_up(),
            commands_per_second: self.traffic.commands_per_second,
            is_ready: hears_leader && !is_unready,
            is_target_failing: self.target.is_failing(),
            target_written_ms_ago: self.target.written_at().map(|at| ms(self.now - at)),
            backlog_bytes: self.backlog_bytes,
            uptime_ms: ms(self.now),
            log_sync_ms: ms(self.log_sync_delay()),
            failing_routes: self.failing_routes().cloned().collect(),
            routes_reached_ms_ago: reached.collect(),
            ..FitnessReport::default()
        }
    }

    pub(crate) fn record_report(&mut self, report: FitnessReport) {
        self.reports.insert(report.node_id, (report, self.now));
    }

    /// Records a report that came in a request, unless the response to a call has overtaken it.
    pub(crate) fn record_pushed_report(&mut self, report: FitnessReport) {
        let known = self.report_of(report.node_id);
        let is_older = known.is_some_and(|known| known.uptime_ms > report.uptime_ms);
        // Without prompt responses, the lower uptime may mean that the peer has restarted.
        let call = self.calls.get(&report.node_id).map(|call| call.delay(self.now));
        let is_prompt = call.is_some_and(|delay| delay < self.election_timeout_min);

        if !(is_older && is_prompt) {
            self.record_report(report);
        }
    }

    pub(crate) fn has_reported(&self, peer: u64) -> bool {
        self.reports.contains_key(&peer)
    }

    /// The time since the peer's last report.
    pub(crate) fn silence_of(&self, peer: u64) -> Duration {
        self.reports.get(&peer).map_or(Duration::MAX, |(_, at)| self.now - *at)
    }

    /// Returns the peer's report, unless the peer is silent.
    pub(crate) fn report_of(&self, peer: u64) -> Option<&FitnessReport> {
        let (report, _) = self.reports.get(&peer)?;
        (self.silence_of(peer) <= limits::FITNESS_REPORT_AGE_MAX).then_some(report)
    }

    fn is_alive(&self, peer: &FitnessReport) -> bool {
        self.silence_of(peer.node_id) < limits::FITNESS_PEER_ALIVE_WITHIN
    }

    /// Returns the peers that report that they are catching up.
    pub fn peers_catching_up(&self) -> impl Iterator<Item = u64> {
        self.voter_reports().filter(|peer| peer.is_catching_up).map(|peer| peer.node_id)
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
        self.is_rejoining &= !leads;

        // One long pause of the process must not fill the bucket.
        let elapsed = (self.now - self.assessed_at).min(limits::FITNESS_PEAK_HOLD);
        self.assessed_at = self.now;
        self.control_flow(elapsed);
        self.assess_election(elapsed);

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

    /// Returns the report of the only live peer, if there is exactly one.
    fn only_peer(&self) -> Option<&FitnessReport> {
        let mut peers = self.voter_reports().filter(|peer| self.is_alive(peer));
        let peer = peers.next().filter(|_| peers.next().is_none())?;

        let others = self.voters.iter().filter(|voter| **voter != self.node_id);
        let mut calls = others.filter_map(|voter| peer.call_delay(*voter));
        let reaches_third_node = calls.any(|call| call <= self.tolerance(Step::Network));
        (!reaches_third_node).then_some(peer)
    }

    /// Whether the delay of `step` may be the fault of the only live peer. Two reports cannot show
    /// which end of a link is slow.
    fn may_be_peers_fault(&self, step: Step) -> bool {
        let Some(peer) = self.only_peer() else { return false };
        match step {
            Step::Disk | Step::Ledger => false,
            Step::Apply => self.backlog_bytes == 0,
            Step::Network | Step::Write => true,
            // Whichever end is at fault, a sound leader can serve, and this follower cannot.
            Step::Leader => {
                let is_cut_off = !self.leads && self.delay(step) > limits::FITNESS_CALL_TIMEOUT;
                let delay = peer.delay(step).max(self.comparable_delay(peer, Step::Apply));
                !is_cut_off || delay >= self.tolerance(step)
            }
        }
    }

    /// Whether this node has far more traffic than `peer`, and `step` waits for the threads that
    /// its clients keep busy. A node that lacks CPU or has a slow log is slow at other steps too.
    fn is_slowed_by_own_clients(&self, peer: &FitnessReport, step: Step) -> bool {
        matches!(step, Step::Ledger | Step::Apply)
            && self.traffic.is_busier_than(self.now, peer.commands_per_second)
    }

    fn is_starting(&self) -> bool {
        !self.has_caught_up || self.is_rejoining
    }

    /// Whether the node works through the entries that it has missed, and nothing else is wrong.
    fn is_catching_up(&self) -> bool {
        let is_behind = self.is_starting() && self.delay(Step::Apply) > self.tolerance(Step::Apply);
        let is_disk_sound = self.log_sync_delay() <= self.tolerance(Step::Disk)
            && self.delay(Step::Disk) < limits::FITNESS_DELAY_MAX;
        is_behind && is_disk_sound && self.slow_step().is_none_or(Step::is_local)
    }

    fn is_too_slow(&self, step: Step) -> bool {
        if self.ignores_delays || self.may_be_peers_fault(step) {
            return false;
        }

        let delay = self.delay(step);
        let hangs = step.is_local() && delay == limits::FITNESS_DELAY_MAX;
        let is_stalled = step == Step::Disk && self.is_disk_stalled();
        if hangs || is_stalled || self.hangs_alone(step) {
            return true;
        }

        // The lower median: of two nodes, the faster one sets the standard.
        let peers = self.voter_reports().filter(|peer| !self.is_slowed_by_own_clients(peer, step));
        let peers = peers.map(|peer| self.comparable_delay(peer, step));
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
        let mut peers = self.ready_peers().filter(|peer| self.is_alive(peer));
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

    /// Returns the peers that can serve. Peers that all fail to reach the leader still call
    /// themselves ready, because none is an outlier.
    fn ready_peers(&self) -> impl Iterator<Item = &FitnessReport> {
        let reaches_leader =
            |peer: &&FitnessReport| peer.delay(Step::Leader) <= limits::FITNESS_CALL_TIMEOUT;
        self.voter_reports().filter(|peer| peer.is_ready).filter(reaches_leader)
    }

    pub(crate) fn slow_step(&self) -> Option<Step> {
        self.slow.or(self.withdrawn)
    }

    #[must_use]
    pub fn status(&self) -> FitnessStatus {
        let is_starting = self.is_starting();
        let is_catching_up = self.is_catching_up();
        // Large applies, and reads from a cold cache, are part of catching up.
        let cause = |step: Step| if is_catching_up && step.is_local() { Step::Apply } else { step };

        FitnessStatus {
            delays: Step::ALL.map(|step| self.delay(step)),
            slow: self.slow_step().map(cause),
            is_catching_up,
            is_withdrawn: self.withdrawn.is_some(),
            lacks_target: self.target == TargetAccess::FailingAlone,
            backlog_bytes: self.backlog_bytes,
            throttle: self.flow_control.throttle,
            lacks_route: self.lacking_routes().next().is_some(),
            leaves_gateways_to_peers: self.leaves_gateways_to_peers(),
            is_election_in_doubt: !self.voters_that_endanger_an_election().is_empty(),
            is_starting,
            covers_lag: !is_starting && self.voter_reports().next().is_some(),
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
