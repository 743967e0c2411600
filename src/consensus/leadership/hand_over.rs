//! The one rule for who leads: a leader hands over to a voter with a lesser [`Handicap`].
//!
//! So a handicap that all nodes share moves nothing. Some slowness follows the leader's load from
//! node to node, and so a node's hand-overs also back off.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use openraft::Instant as _;
use openraft::type_config::TypeConfigExt;
use stampede_base::planted::{Bug, SilentBug};

use super::Leadership;
use crate::api::{MemberStatus, NodeStatus};
use crate::health::disk_space;
use crate::health::fitness::Step;
use crate::health::timers::Backoff;
use crate::limits;
use crate::types::{ConfigOf, NodeTypes};

/// A reason why a node should not lead, from the least to the most serious.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Handicap {
    /// The node cannot connect to a gateway or a portal.
    Route,
    BackupTarget,
    Drained,
    DiskLow,
    Slow,
    /// The ledger has diverged, or is in repair. Such a node cannot be elected.
    Ledger,
}

impl<T: NodeTypes> Leadership<T> {
    /// Returns a member's worst handicap. Only the leader knows all handicaps of other members.
    pub(crate) fn handicap(&self, node_id: u64) -> Option<Handicap> {
        if self.health.divergence.diverged_at(node_id).is_some() {
            return Some(Handicap::Ledger);
        }

        if node_id == self.replica.id() {
            let fitness = self.health.fitness().status();
            return worst([
                (Handicap::Route, fitness.lacks_route),
                (Handicap::BackupTarget, fitness.lacks_target),
                (Handicap::Drained, self.health.draining.is_local_draining()),
                (Handicap::DiskLow, self.health.low_disks.is_local_low()),
                (Handicap::Slow, fitness.slow.is_some() && !Bug::LeadWithStalledDisk.is_active()),
            ]);
        }

        let peers = self.health.peers();
        let flags = peers.flags_of(node_id);
        let report = peers.report_of(node_id);
        worst([
            (Handicap::BackupTarget, report.is_some_and(|it| it.is_target_failing)),
            (Handicap::Drained, flags.is_draining),
            (Handicap::DiskLow, flags.is_disk_low),
            (Handicap::Slow, report.is_some_and(|it| it.is_slow)),
            (Handicap::Ledger, flags.is_in_repair),
        ])
    }

    /// Applies the rule whenever this node leads. The transfer at shutdown is not made here.
    pub(crate) async fn hand_over_when_unfit(self: Arc<Self>) {
        let mut backoff = Backoff::default();
        while self.replica.is_running() {
            if let Some(term) = self.replica.cluster.my_term() {
                self.lead(term, &mut backoff).await;
                self.replica.cluster.clone().wait_until_lost(self.replica.id(), term).await;
            }
            ConfigOf::<T>::sleep(limits::DISK_POLL_INTERVAL).await;
        }
    }

    /// Returns when this node has begun a hand-over, or no longer leads in `term`.
    async fn lead(&self, term: u64, backoff: &mut Backoff) {
        let since = ConfigOf::<T>::now();
        while self.replica.is_running() && self.replica.cluster.my_term() == Some(term) {
            let status = self.health.status();
            if let Some(handicap) = self.handicap(status.node_id)
                && self.may_hand_over(handicap, backoff)
                && let Some(to) = self.successor(&status, handicap)
            {
                if handicap != Handicap::Drained {
                    backoff.record(self.replica.uptime(), limits::HAND_OVER_RECURS_WITHIN);
                }
                return self.hand_over(term, to, handicap).await;
            }

            // A new leader has not had a response from every voter yet.
            let is_new = since.elapsed() <= self.replica.settings.member_heard_within();
            self.health.low_disks.decide(term, &status, is_new);

            ConfigOf::<T>::sleep(limits::DISK_POLL_INTERVAL).await;
        }
    }

    fn may_hand_over(&self, handicap: Handicap, backoff: &Backoff) -> bool {
        if self.health.draining.is_stopping.load(Ordering::Relaxed) {
            return false;
        }

        let now = self.replica.uptime();
        let hangs = self.health.fitness().measured.hangs();
        match handicap {
            _ if SilentBug::HandOverOnce.is_active() && backoff.since_last(now) <= now => false,
            Handicap::Drained => !SilentBug::LeadWhileDrained.is_active(),
            Handicap::Ledger => true,
            // A leader that sells nothing must not wait out a long backoff.
            Handicap::DiskLow => backoff.since_last(now) >= limits::DISK_LOW_TRANSFER_INTERVAL,
            Handicap::Slow if hangs => backoff.since_last(now) >= limits::FITNESS_BACKOFF_MIN,
            Handicap::Slow | Handicap::BackupTarget => !backoff.is_waiting(now),
            Handicap::Route => backoff.since_last(now) >= limits::ROUTE_HAND_OVER_INTERVAL,
        }
    }

    /// On a leader with `handicap`: returns the best voter that would lead better.
    pub(super) fn successor(&self, status: &NodeStatus, handicap: Handicap) -> Option<u64> {
        if handicap == Handicap::DiskLow && !disk_space::may_majority_have_space(status) {
            return None;
        }
        self.pick_transfer_target(status, |member| self.would_lead_better(member, handicap))
    }

    fn would_lead_better(&self, member: &MemberStatus, handicap: Handicap) -> bool {
        if self.handicap(member.node_id) >= Some(handicap) {
            return false;
        }

        let peers = self.health.peers();
        let fitness = self.health.fitness();
        let Some(report) = peers.report_of(member.node_id) else {
            // Without a recent report of the member, only a plain case justifies a transfer.
            return match handicap {
                Handicap::Route | Handicap::BackupTarget => false,
                Handicap::Slow => fitness.slow_step().is_some_and(Step::is_local),
                Handicap::Drained | Handicap::DiskLow | Handicap::Ledger => true,
            };
        };

        // A verdict follows the measurements with a delay, so compare the present values too. A
        // peer that is unready may hold back writes for the same reason as this node.
        let is_faster = |step| {
            fitness.measured.is_outdone_by(report, step) && (step != Step::Write || report.is_ready)
        };
        match handicap {
            Handicap::Route => fitness.has_better_routes(report),
            Handicap::BackupTarget => report.target_written_ms_ago.is_some(),
            Handicap::Slow => fitness.slow_step().is_some_and(is_faster),
            Handicap::Drained | Handicap::DiskLow | Handicap::Ledger => true,
        }
    }

    async fn hand_over(&self, term: u64, to: u64, handicap: Handicap) {
        self.record_hand_over(term, to, handicap);

        let within = self.replica.settings.scaled(limits::TRANSFER_ATTEMPT_TIMEOUT);
        match self.transfer_to(to, term, ConfigOf::<T>::now() + within).await {
            Ok(leader) => {
                tracing::info!(event = "leadership_handed_over", leader, "leadership transferred");
            }
            Err(error) => {
                tracing::warn!(event = "hand_over_failed", %error, "leadership transfer failed");
            }
        }
    }

    fn record_hand_over(&self, term: u64, to: u64, handicap: Handicap) {
        let slow = self.health.fitness().slow_step();
        let other_cause = if handicap == Handicap::Route { "route" } else { "backup_target" };
        match handicap {
            Handicap::Drained => {}
            Handicap::DiskLow => {
                self.replica.metrics.disk_low_step_downs.add(1);
                tracing::warn!(
                    event = "disk_low_hand_over",
                    term,
                    to,
                    "leader is low on disk space: stepping down"
                );
            }
            Handicap::Slow if slow == Some(Step::Disk) => {
                self.replica.metrics.disk_stall_step_downs.add(1);
                tracing::warn!(event = "disk_stalled", term, to, "disk stalled: stepping down");
            }
            Handicap::Slow | Handicap::BackupTarget | Handicap::Route => tracing::warn!(
                event = "unfit_hand_over",
                term,
                to,
                cause = slow.map_or(other_cause, Step::name),
                "another node is fitter to lead: stepping down"
            ),
            Handicap::Ledger => tracing::warn!(
                event = "ledger_hand_over",
                term,
                to,
                "leader's ledger differs from the majority's: stepping down"
            ),
        }
    }
}

fn worst<const N: usize>(handicaps: [(Handicap, bool); N]) -> Option<Handicap> {
    handicaps.into_iter().filter_map(|(handicap, applies)| applies.then_some(handicap)).max()
}
