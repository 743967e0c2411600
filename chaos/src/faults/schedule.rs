//! The fault scheduler. It yields the next timed fault with those that overlap it, or the faults of
//! a condition that becomes true earlier.
//!
//! Targets are chosen as the faults are yielded. The caller undoes them before it asks for more.

use std::time::Duration;

use stampede_chaos_cluster::Cluster;
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_util::slowdown;
use tokio::time::{Instant, sleep, sleep_until};

use super::condition::Condition;
use super::plan::{Plan, PlannedFault, PlannedWhen};
use super::target::{self, Target};
use crate::limits;

/// A fault and its targets, which are empty if it found none.
pub(crate) struct TargetedFault<'a> {
    pub(crate) fault: &'a PlannedFault,
    /// Delay from now.
    pub(crate) fires_after: Duration,
    pub(crate) targets: Vec<Target>,
}

pub(crate) struct Schedule<'a> {
    phase_start: Instant,
    /// The faults that have not fired, in time order.
    timed: &'a [PlannedFault],
    conditional: Vec<Conditional<'a>>,
    /// When the last fault was undone.
    undone: Option<Instant>,
}

impl<'a> Schedule<'a> {
    pub(crate) fn new(plan: &'a Plan, phase_start: Instant) -> Self {
        let conditional =
            plan.when.iter().map(|when| Conditional::new(when, phase_start)).collect();
        Self { phase_start, timed: &plan.faults, conditional, undone: None }
    }

    /// Waits for the next faults. Returns `None` when nothing can fire any more.
    pub(crate) async fn next(&mut self, cluster: &Cluster) -> Option<Vec<TargetedFault<'a>>> {
        loop {
            let now = Instant::now();
            let due = self.timed.first().map(|fault| self.phase_start + fault.at());
            if due.is_some_and(|due| due <= now) {
                let together = self.take_overlapping();
                let targets = target::find(cluster, together).await;
                let aim = |(fault, targets): (&'a PlannedFault, _)| {
                    let fires_after = fault.at().saturating_sub(together[0].at());
                    TargetedFault { fault, fires_after, targets }
                };
                return Some(together.iter().zip(targets).map(aim).collect());
            }
            if !self.conditional.iter().any(|one| one.is_open(now)) {
                sleep_until(due?).await;
                continue;
            }
            if let Some(statuses) = target::all_statuses(cluster).await
                && let Some(round) = self.fire_condition(&statuses, Instant::now())
            {
                let aimed = aim_round(round, |fault| target::choose_in(cluster, fault, &statuses));
                return Some(aimed);
            }
            sleep(limits::CONDITION_INTERVAL).await;
        }
    }

    /// Takes the next timed fault, and those that overlap it.
    fn take_overlapping(&mut self) -> &'a [PlannedFault] {
        let alone = self.timed.iter().skip(1).position(|fault| fault.beside.is_none());
        let (together, rest) =
            self.timed.split_at(alone.map_or(self.timed.len(), |alone| alone + 1));
        self.timed = rest;
        together
    }

    /// Fires the first condition that is true, and returns the faults of its next round.
    fn fire_condition(
        &mut self,
        statuses: &[(u16, GetStatusResponse)],
        now: Instant,
    ) -> Option<&'a [PlannedFault]> {
        let leader = target::leader(statuses)?;
        let is_apart = |apart: Duration| self.undone.is_none_or(|undone| now >= undone + apart);
        let mut open = self.conditional.iter_mut().filter(|one| one.is_open(now));
        // Evaluate a condition even while it may not fire, so that it can rearm meanwhile.
        let fires = open.find_map(|one| {
            (one.condition.is_true(leader) && is_apart(one.apart)).then_some(one)
        })?;
        let round = &fires.rounds[fires.fired];
        fires.fired += 1;
        fires.condition.fire();
        Some(round.as_slice())
    }

    /// Records when the last faults were undone.
    pub(crate) fn undone(&mut self, at: Instant) {
        self.undone = Some(at);
    }

    /// Returns the faults of the required rounds that did not fire. If a condition never fired, its
    /// first round is included even if no round is required.
    pub(crate) fn missed(&self) -> impl Iterator<Item = &'a PlannedFault> {
        self.conditional.iter().flat_map(|one| {
            let wanted = one.required.max(1).max(one.fired);
            one.rounds[one.fired..wanted].iter().flatten()
        })
    }
}

/// Chooses the targets of all faults of a round at once. A fault for the leader therefore hits the
/// node that leads now, even if leadership changes before the fault fires.
fn aim_round(
    round: &[PlannedFault],
    choose: impl Fn(&PlannedFault) -> Vec<Target>,
) -> Vec<TargetedFault<'_>> {
    round
        .iter()
        .map(|fault| TargetedFault { fault, fires_after: fault.at(), targets: choose(fault) })
        .collect()
}

struct Conditional<'a> {
    condition: Condition<'a>,
    rounds: &'a [Vec<PlannedFault>],
    /// Number of rounds that have fired.
    fired: usize,
    required: usize,
    closes: Instant,
    /// The value of `slowdown::time_lost` when the fault phase began.
    lost_at_start: Duration,
    apart: Duration,
}

impl<'a> Conditional<'a> {
    fn new(when: &'a PlannedWhen, phase_start: Instant) -> Self {
        Self {
            condition: Condition::new(&when.state),
            rounds: &when.rounds,
            fired: 0,
            required: when.required as usize,
            closes: phase_start + Duration::from_millis(when.within_ms),
            lost_at_start: slowdown::time_lost(),
            apart: Duration::from_millis(when.apart_ms),
        }
    }

    fn is_open(&self, now: Instant) -> bool {
        let mut closes = self.closes;
        if self.fired < self.required {
            // Extend the window by the time lost to other programs, so that a required round can
            // still fire on a busy machine.
            closes += slowdown::time_lost().saturating_sub(self.lost_at_start);
        }
        // The window includes its last instant.
        self.fired < self.rounds.len() && now <= closes
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::{NodeRole as WireRole, Totals};
    use stampede_chaos_scenario::{Scenario, Span};

    use super::*;
    use crate::plan::plan;

    fn at(ms: u64, from: Instant) -> Instant {
        from + Duration::from_millis(ms)
    }

    fn statuses(leader: u16, orders_awaiting_payment: u64) -> Vec<(u16, GetStatusResponse)> {
        let status = |node: u16| {
            let role = if node == leader { WireRole::Leader } else { WireRole::Follower };
            let totals = Some(Totals { orders_awaiting_payment, ..Totals::default() });
            (
                node,
                GetStatusResponse {
                    role: role.into(),
                    node_id: node.into(),
                    totals,
                    ..GetStatusResponse::default()
                },
            )
        };
        (1..=3).map(status).collect()
    }

    /// At most twice within 9 s, a second apart, when 50 orders wait: pause the leader and mute it.
    fn twice() -> Plan {
        let (mut scenario, _) = Scenario::load("paid-and-paused").unwrap();
        let when = &mut scenario.faults.when[0];
        when.times = 2;
        when.required = 2;
        when.within = Some(Span::from_millis(9_000));
        when.apart = Span::from_millis(1_000);
        for threshold in when.state.0.values_mut() {
            threshold.at_least = 50;
            threshold.again_below = None;
        }
        plan(&scenario, 1)
    }

    #[test]
    fn all_faults_of_a_condition_target_leader_at_firing() {
        let plan = twice();
        let start = Instant::now();
        let mut schedule = Schedule::new(&plan, start);
        assert!(schedule.fire_condition(&statuses(2, 49), start).is_none());
        let round = schedule.fire_condition(&statuses(2, 50), start).unwrap();
        let aimed =
            aim_round(round, |fault| target::choose(fault.kind(), fault.choice, &statuses(2, 50)));
        assert_eq!(aimed.iter().map(|one| one.fault.number).collect::<Vec<_>>(), [1, 2]);
        assert!(aimed.iter().all(|one| one.targets.len() == 1 && one.targets[0].node == 2));
        assert!(aimed[1].fires_after >= aimed[0].fires_after);
    }

    #[test]
    fn overlapping_faults_are_yielded_together() {
        let (swarm, _) = Scenario::load("swarm").unwrap();
        let plan = plan(&swarm, 1);
        let mut schedule = Schedule::new(&plan, Instant::now());
        let mut came_out = Vec::new();
        while !schedule.timed.is_empty() {
            let together = schedule.take_overlapping();
            assert!(
                together.iter().skip(1).all(|fault| fault.beside == Some(together[0].number)),
                "{together:?}"
            );
            assert!(together[0].beside.is_none());
            came_out.extend_from_slice(together);
        }
        assert_eq!(came_out, plan.faults);
    }

    #[test]
    fn condition_respects_times_within_and_apart() {
        let plan = twice();
        let start = Instant::now();
        let mut schedule = Schedule::new(&plan, start);
        let mut fires =
            |orders, ms| schedule.fire_condition(&statuses(1, orders), at(ms, start)).is_some();
        assert!(fires(50, 0));
        schedule.undone(at(1_000, start));
        let mut fires =
            |orders, ms| schedule.fire_condition(&statuses(1, orders), at(ms, start)).is_some();
        assert!(!fires(0, 1_500), "it has gone, and may become true again");
        assert!(!fires(50, 1_999) && fires(50, 2_000), "a second after the last was undone");
        assert!(!fires(0, 8_000) && !fires(50, 8_100), "twice is all");

        let mut schedule = Schedule::new(&plan, start);
        assert!(
            schedule.fire_condition(&statuses(1, 50), at(9_001, start)).is_none(),
            "it is too late"
        );
        assert!(schedule.fire_condition(&statuses(1, 50), at(9_000, start)).is_some());
    }

    #[test]
    fn missed_rounds_are_reported() {
        let mut plan = twice();
        let missed = |plan: &Plan, fired: usize| -> Vec<u32> {
            let mut schedule = Schedule::new(plan, Instant::now());
            schedule.conditional[0].fired = fired;
            schedule.missed().map(|fault| fault.number).collect()
        };
        assert_eq!(
            (missed(&plan, 0), missed(&plan, 1), missed(&plan, 2)),
            (vec![1, 2, 3, 4], vec![3, 4], vec![])
        );
        plan.when[0].required = 0;
        assert_eq!(
            (missed(&plan, 0), missed(&plan, 1)),
            (vec![1, 2], vec![]),
            "a condition that never fired is reported too"
        );
    }
}
