//! Fitness: the one measure of whether a node can serve.
//!
//! A node keeps timing each [`Step`] of a request, and exchanges the delays with its peers.
//! `measurements` holds the results, and the other modules draw conclusions from them: the
//! `verdict` on slowness, the `reachability` of outside services, `flow_control`, and the forecast
//! of `elections`.
//!
//! This module only decides. `health::probes` does the timed work, and `leadership::hand_over`
//! moves leadership. No safety guarantee depends on any of them.

mod elections;
mod flow_control;
mod measurements;
mod reachability;
mod status;
#[cfg(test)]
mod tests;
mod traffic;
mod verdict;

use std::collections::BTreeSet;
use std::time::Duration;

use self::flow_control::FlowControl;
use self::measurements::Measurements;
use self::reachability::Reachability;
pub use self::reachability::Route;
pub use self::status::{FitnessStatus, Step};
use self::verdict::Verdict;
use crate::limits;
use crate::proto::FitnessReport;

#[derive(Debug, Default)]
pub struct Fitness {
    pub(crate) measured: Measurements,
    reach: Reachability,
    verdict: Verdict,
    flow_control: FlowControl,
    /// A leaky bucket, which fills while an election would be in doubt.
    election_doubt: Duration,
    assessed_at: Duration,
    fails_other_checks: bool,
}

impl Fitness {
    pub(crate) fn new(node_id: u64, election_timeout_min: Duration) -> Self {
        Self { measured: Measurements::new(node_id, election_timeout_min), ..Self::default() }
    }

    /// Keeps this node from ever being slow. Only for the tests that show what the verdict gains;
    /// absent from release builds.
    #[cfg(debug_assertions)]
    pub fn ignore_delays(&mut self) {
        self.verdict.ignores_delays = true;
    }

    /// Records that a step begins. After a failed attempt, the step's time keeps running.
    pub fn begin(&mut self, step: Step) {
        self.measured.begin(step);
    }

    /// Records that a step has succeeded.
    pub fn finish(&mut self, step: Step) {
        // The catch-up after a start is no fault, and must not delay the node's return.
        let has_just_caught_up = self.measured.finish(step);
        if has_just_caught_up {
            self.verdict.acquit();
        }
    }

    /// Records whether the node is unready for any other reason, so that no peer relies on it.
    pub fn set_fails_other_checks(&mut self, fails: bool) {
        self.fails_other_checks = fails;
    }

    /// Draws the conclusions that depend on time. Call it regularly.
    pub(crate) fn assess(&mut self, voters: BTreeSet<u64>, leads: bool) {
        self.measured.set_voters(voters, leads);

        // One long pause of the process must not fill a bucket.
        let elapsed = (self.measured.now - self.assessed_at).min(limits::FITNESS_PEAK_HOLD);
        self.assessed_at = self.measured.now;

        self.control_flow(elapsed);
        self.assess_election(elapsed);
        self.verdict.update(&self.measured, elapsed);
    }

    fn control_flow(&mut self, elapsed: Duration) {
        let Measurements { node_id, voters, backlog_bytes, .. } = &self.measured;
        let own = voters.contains(node_id).then_some((*node_id, *backlog_bytes));
        let peers = self.measured.voter_reports().map(|peer| (peer.node_id, peer.backlog_bytes));
        let backlogs: Vec<_> = peers.chain(own).collect();
        self.flow_control.update(&backlogs, voters.len(), elapsed);
    }

    fn assess_election(&mut self, elapsed: Duration) {
        self.election_doubt = if self.measured.slow_electors().is_empty() {
            self.election_doubt.saturating_sub(elapsed)
        } else {
            (self.election_doubt + elapsed).min(limits::ELECTION_IN_DOUBT_AFTER)
        };
    }

    /// On the leader: returns the slow voters, once they have kept an election in doubt for a
    /// while.
    #[must_use]
    pub fn voters_that_endanger_an_election(&self) -> Vec<u64> {
        let has_lasted = self.election_doubt == limits::ELECTION_IN_DOUBT_AFTER;
        if has_lasted { self.measured.slow_electors() } else { Vec::new() }
    }

    /// Returns the peers that report that they are catching up.
    pub fn peers_catching_up(&self) -> impl Iterator<Item = u64> {
        self.measured.voter_reports().filter(|peer| peer.is_catching_up).map(|peer| peer.node_id)
    }

    pub(crate) fn slow_step(&self) -> Option<Step> {
        self.verdict.slow_step()
    }

    pub(crate) fn report(&self, hears_leader: bool) -> FitnessReport {
        let Self { measured, reach, verdict, .. } = self;
        let ms = |delay: Duration| u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
        let calls = measured.peers.call_delays().map(|(peer, delay)| (peer, ms(delay)));
        let is_slow = verdict.slow_step().is_some();
        let is_unready = is_slow || self.fails_other_checks || self.leaves_gateways_to_peers();

        FitnessReport {
            node_id: measured.node_id,
            step_delays_ms: Step::ALL.map(|step| ms(measured.delay(step))).to_vec(),
            call_delays_ms: calls.collect(),
            is_slow,
            is_catching_up: verdict.is_catching_up(measured),
            commands_per_second: measured.traffic.commands_per_second,
            is_ready: hears_leader && !is_unready,
            backlog_bytes: measured.backlog_bytes,
            uptime_ms: ms(measured.now),
            log_sync_ms: ms(measured.log_sync_delay()),
            ..reach.report(|at| ms(measured.now - at))
        }
    }

    #[must_use]
    pub fn status(&self) -> FitnessStatus {
        let Self { measured, verdict, .. } = self;
        let is_starting = measured.is_starting();
        let is_catching_up = verdict.is_catching_up(measured);
        // Large applies, and reads from a cold cache, are part of catching up.
        let cause = |step: Step| if is_catching_up && step.is_local() { Step::Apply } else { step };

        FitnessStatus {
            delays: Step::ALL.map(|step| measured.delay(step)),
            slow: verdict.slow_step().map(cause),
            is_catching_up,
            is_withdrawn: verdict.is_withdrawn(),
            lacks_target: self.lacks_target(),
            backlog_bytes: measured.backlog_bytes,
            throttle: self.flow_control.throttle,
            lacks_route: self.lacking_routes().next().is_some(),
            leaves_gateways_to_peers: self.leaves_gateways_to_peers(),
            is_election_in_doubt: !self.voters_that_endanger_an_election().is_empty(),
            is_starting,
            covers_lag: !is_starting && measured.voter_reports().next().is_some(),
        }
    }
}
