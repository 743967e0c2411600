//! The verdict on a node: whether it is slow, and whether it withdraws. Pure logic, which reads
//! nothing but the measurements.
//!
//! A node is *slow* once a step has stayed far slower than on most nodes, or has stopped. The
//! comparison needs no cause, so it also covers faults that nobody foresaw. It leaves out a delay
//! that may be the fault of the only live peer, and one that the node's own clients cause, since
//! they would follow it to the next node.
//!
//! A slow node *withdraws*, which makes it unready, but only in favour of a ready peer that does
//! much better. So when all nodes are slow, as in a surge, none withdraws.

use std::time::Duration;

use super::measurements::Measurements;
use super::status::Step;
use crate::health::timers::Backoff;
use crate::limits;
use crate::proto::FitnessReport;

#[derive(Debug, Default)]
pub(super) struct Verdict {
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
    #[cfg(debug_assertions)]
    pub(super) ignores_delays: bool,
}

impl Verdict {
    /// `elapsed` is the time since the last call.
    pub(super) fn update(&mut self, measured: &Measurements, elapsed: Duration) {
        let suspect = Step::ALL.into_iter().find(|step| measured.is_too_slow(*step));
        #[cfg(debug_assertions)]
        let suspect = suspect.filter(|_| !self.ignores_delays);

        self.suspicion = match suspect {
            Some(_) if measured.is_disk_stalled() => limits::FITNESS_SLOW_AFTER,
            Some(_) => (self.suspicion + elapsed).min(limits::FITNESS_SLOW_AFTER),
            None => self.suspicion.saturating_sub(elapsed),
        };

        self.disadvantage = if suspect.is_some_and(|step| measured.would_others_serve_better(step))
        {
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
                    self.recoveries.record(measured.now, limits::FITNESS_RELAPSE_WITHIN);
            }
        }

        self.withdrawn = self.slow_step().filter(|_| self.should_withdraw(measured));
    }

    /// Ends the verdict at once, without counting a recovery.
    pub(super) fn acquit(&mut self) {
        self.suspicion = Duration::ZERO;
        self.slow = None;
        self.withdrawn = None;
    }

    pub(super) const fn is_withdrawn(&self) -> bool {
        self.withdrawn.is_some()
    }

    pub(super) fn slow_step(&self) -> Option<Step> {
        self.slow.or(self.withdrawn)
    }

    fn should_withdraw(&self, measured: &Measurements) -> bool {
        let ready = measured.ready_peers().count();
        match (self.slow, self.withdrawn) {
            (Some(_), None) => self.disadvantage == limits::FITNESS_SLOW_AFTER,
            (Some(step), Some(_)) => ready > 0 || measured.hangs_alone(step),
            (None, _) => {
                let is_held = self.has_relapsed && self.recoveries.is_waiting(measured.now);
                is_held && ready > measured.voters.len() / 2
            }
        }
    }

    /// Whether the node works through the entries that it has missed, and nothing else is wrong.
    pub(super) fn is_catching_up(&self, measured: &Measurements) -> bool {
        let is_behind =
            measured.is_starting() && measured.delay(Step::Apply) > measured.tolerance(Step::Apply);
        let is_disk_sound = measured.log_sync_delay() <= measured.tolerance(Step::Disk)
            && measured.delay(Step::Disk) < limits::FITNESS_DELAY_MAX;
        is_behind && is_disk_sound && self.slow_step().is_none_or(Step::is_local)
    }
}

// What the measurements show at one instant.
impl Measurements {
    fn is_too_slow(&self, step: Step) -> bool {
        if self.may_be_peers_fault(step) {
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

    fn would_others_serve_better(&self, step: Step) -> bool {
        let mut peers = self.ready_peers().filter(|peer| self.is_alive(peer));
        self.hangs_alone(step) || peers.any(|peer| self.is_outdone_by(peer, step))
    }

    /// Whether a step has stopped, and is not only slow.
    pub(crate) fn hangs(&self) -> bool {
        let has_stopped = |step| self.delay(step) == limits::FITNESS_DELAY_MAX;
        self.is_disk_stalled() || Step::ALL.into_iter().any(has_stopped)
    }

    /// Whether the step hangs on a follower that gets no reports. Such a node cannot serve, and
    /// leaves its clients to the leader. Its calls prove nothing, because the peers may be down.
    fn hangs_alone(&self, step: Step) -> bool {
        let is_alone = !self.leads && self.voter_reports().next().is_none();
        is_alone && step != Step::Network && self.delay(step) == limits::FITNESS_DELAY_MAX
    }

    fn is_disk_stalled(&self) -> bool {
        self.in_flight(Step::Disk) > limits::DISK_STALL_MAX
    }

    fn is_alive(&self, peer: &FitnessReport) -> bool {
        self.peers.silence_of(peer.node_id) < limits::FITNESS_PEER_ALIVE_WITHIN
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
}
