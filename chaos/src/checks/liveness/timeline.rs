//! Timeline of a run: acknowledged writes, faults, and the periods with a healthy majority. V14
//! checks it, and the verdict and the report show it.

use std::collections::BTreeSet;
use std::ops::Range;

use stampede_chaos_history::{
    OrderId, Outcome, PaymentOutcome, Phase, ProcessStep, Purpose, Request, Text,
};
use stampede_chaos_scenario::FaultKind;
use stampede_chaos_util::hash::Map;

use crate::Evidence;
use crate::evidence::{CallSummary, Fault, Op, OutcomeKind, RequestKind};

pub use stampede_chaos_util::stats::MS;

/// A write pause is attributed to a kill if it begins at most this long after the kill.
const PAUSE_HORIZON_NS: u64 = 10_000 * MS;

/// The time at which a bound that starts at `from_ns` expires.
pub(super) const fn due_ns(from_ns: u64, bound_ms: u64) -> u64 {
    from_ns.saturating_add(bound_ms.saturating_mul(MS))
}

/// A write that got its response from a log position, whether executed or refused there. Refusals
/// count because a healthy cluster also refuses orders for a sold-out series.
#[derive(Debug, Clone, Copy)]
pub struct Acknowledged {
    pub intended_ns: u64,
    pub invoked_ns: u64,
    pub returned_ns: u64,
}

impl Acknowledged {
    /// The latency from the time at which the write was scheduled to be sent.
    #[must_use]
    pub(crate) fn latency_ns(&self) -> u64 {
        self.returned_ns.saturating_sub(self.intended_ns)
    }
}

/// Returns the writes in acknowledgement order.
#[must_use]
pub(crate) fn acknowledged_writes(evidence: &Evidence) -> Vec<Acknowledged> {
    let acknowledged = |call: &&CallSummary| {
        matches!(call.ended, OutcomeKind::Written | OutcomeKind::RefusedThere)
    };
    let to_write = |call: &CallSummary| Acknowledged {
        intended_ns: call.intended_ns,
        invoked_ns: call.invoked_ns,
        returned_ns: call.ended_ns,
    };
    let mut writes: Vec<_> = evidence.moments.iter().filter(acknowledged).map(to_write).collect();
    writes.sort_unstable_by_key(|write| write.returned_ns);
    writes
}

/// The first acknowledgement, from `healthy_ns` on, of a write that was sent after a fault had
/// fired. The write may have been sent before the majority was healthy.
pub(super) fn first_write(writes: &[Acknowledged], fired_ns: u64, healthy_ns: u64) -> Option<u64> {
    let at = writes.partition_point(|write| write.returned_ns < healthy_ns);
    writes[at..].iter().find(|write| write.invoked_ns >= fired_ns).map(|write| write.returned_ns)
}

/// When each order's issue was first acknowledged.
#[must_use]
pub(crate) fn issues(ops: &[Op]) -> Vec<u64> {
    let mut issues: Map<OrderId, u64> = Map::default();
    for op in ops {
        let Request::RecordPayment { order, .. } = op.invoke.request else { continue };
        let Some(answer) = op.known() else { continue };
        if let Outcome::Written(written) = &answer.outcome
            && written.answer.payment_outcome() == Some(PaymentOutcome::Applied)
        {
            let first = issues.entry(order).or_insert(answer.at_ns);
            *first = answer.at_ns.min(*first);
        }
    }
    issues.into_values().collect()
}

/// When the warm-up began. Earlier calls belong to the capacity probe, which saturates the cluster
/// on purpose, so their latency is no baseline.
pub(crate) fn arrivals_start(evidence: &Evidence) -> u64 {
    evidence.phase_start(Phase::WarmUp).unwrap_or(0)
}

/// The time of the last arrival. Buyers arrive whether or not the cluster responds, so any outage
/// before this time shows in their calls.
#[must_use]
pub fn arrivals_end(evidence: &Evidence) -> u64 {
    let is_arrival = |call: &&CallSummary| {
        call.purpose == Purpose::Traffic && call.asked == RequestKind::NewOrder
    };
    evidence.moments.iter().filter(is_arrival).map(|call| call.invoked_ns).max().unwrap_or(0)
}

/// A fault, with the time at which it fired and the time from which a majority was healthy again.
#[derive(Debug, Clone)]
pub(crate) struct Window {
    pub fault: u32,
    pub kind: Text,
    /// Earlier than `fired_ns` if the fault was armed first and triggered later.
    pub injected_ns: u64,
    pub fired_ns: u64,
    /// `None` if a majority was never healthy again.
    pub healthy_ns: Option<u64>,
    /// When its last target was healed, or the injection time if no heal was recorded.
    pub undone_ns: u64,
    pub on_leader: bool,
    /// The number of nodes that the fault hit.
    pub targets: usize,
}

impl Window {
    /// Whether this is a SIGKILL to the leader alone. A graceful stop transfers leadership, and is
    /// another kind of fault.
    #[must_use]
    pub(crate) fn is_leader_kill(&self) -> bool {
        *self.kind == *FaultKind::KILL_LEADER.name() && self.on_leader && self.targets == 1
    }

    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.fault != other.fault
            && self.fired_ns <= other.undone_ns
            && other.fired_ns <= self.undone_ns
    }
}

/// Returns one window for each fault that took effect, in firing order. If faults overlap, nodes
/// that an earlier fault still affects do not count as healthy.
#[must_use]
pub(crate) fn windows(evidence: &Evidence) -> Vec<Window> {
    let health = Health::from_evidence(evidence);
    let window = |fault: &Fault| {
        let injected_ns = fault.injected_ns()?;
        let fired_ns = fault.fired_ns()?;
        let first_ns = fault.spans().next()?.injected_ns;
        Some(Window {
            fault: fault.number,
            kind: fault.name.clone(),
            injected_ns,
            fired_ns,
            healthy_ns: health.first_majority_ns(fired_ns),
            undone_ns: fault.healed_ns().map_or(first_ns, |healed_ns| healed_ns.max(first_ns)),
            on_leader: fault.hit_the_leader(),
            targets: fault.nodes_hit().len(),
        })
    };

    let mut windows: Vec<Window> = evidence.all_faults().iter().filter_map(window).collect();
    windows.sort_by_key(|window| window.fired_ns);
    windows
}

/// The periods in which some node was down and a majority was up.
#[must_use]
pub(crate) fn partial_outages(evidence: &Evidence) -> Vec<Range<u64>> {
    let partial = evidence.facts.majority()..evidence.facts.nodes.len();
    Health::from_evidence(evidence).times_with(&partial, evidence.last_ns)
}

/// The periods in which no majority was up.
pub(crate) fn without_majority(evidence: &Evidence) -> Vec<Range<u64>> {
    Health::from_evidence(evidence).times_with(&(0..evidence.facts.majority()), u64::MAX)
}

/// The number of nodes that were up and reachable, after each change.
struct Health {
    changes: Vec<(u64, usize)>,
    majority: usize,
}

/// What happened to one node.
#[derive(Clone, Copy)]
enum Change {
    Up,
    Down,
    /// The node is alive, but this fault keeps it from the others.
    Isolated(u32),
    Reconnected(u32),
    /// A node in repair may need every other node to finish the repair. So it counts as healthy
    /// only while all nodes are available.
    InRepair,
    Repaired,
}

impl Health {
    fn from_evidence(evidence: &Evidence) -> Self {
        let mut up: BTreeSet<u16> = BTreeSet::new();
        let mut held: BTreeSet<(u16, u32)> = BTreeSet::new();
        let mut in_repair: BTreeSet<u16> = BTreeSet::new();
        let mut changes = Vec::new();
        for (at_ns, node, change) in changes_of(evidence) {
            match change {
                Change::Up => drop(up.insert(node)),
                Change::Down => drop(up.remove(&node)),
                Change::Isolated(fault) => drop(held.insert((node, fault))),
                Change::Reconnected(fault) => drop(held.remove(&(node, fault))),
                Change::InRepair => drop(in_repair.insert(node)),
                Change::Repaired => drop(in_repair.remove(&node)),
            }
            // A node that two faults affect is available only when both are healed.
            let is_held = |node: u16| held.range((node, 0)..=(node, u32::MAX)).next().is_some();
            let available = || up.iter().filter(|node| !is_held(**node));
            let is_complete = available().count() == evidence.facts.nodes.len();
            changes.push((
                at_ns,
                available().filter(|node| is_complete || !in_repair.contains(node)).count(),
            ));
        }
        Self { changes, majority: evidence.facts.majority() }
    }

    /// The periods in which the number of healthy nodes was in `nodes`. The last state lasts until
    /// `end_ns`.
    fn times_with(&self, nodes: &Range<usize>, end_ns: u64) -> Vec<Range<u64>> {
        let ends = self.changes.iter().skip(1).map(|(at_ns, _)| *at_ns).chain([end_ns]);
        let lasting = self.changes.iter().zip(ends).filter(|((_, up), _)| nodes.contains(up));
        lasting.map(|((from_ns, _), to_ns)| *from_ns..to_ns).collect()
    }

    /// The first moment, from `from_ns` on, at which a majority was up.
    fn first_majority_ns(&self, from_ns: u64) -> Option<u64> {
        let next = self.changes.partition_point(|(at_ns, _)| *at_ns <= from_ns);
        if next.checked_sub(1).is_some_and(|now| self.changes[now].1 >= self.majority) {
            return Some(from_ns);
        }
        self.changes[next..].iter().find(|(_, up)| *up >= self.majority).map(|(at_ns, _)| *at_ns)
    }
}

/// Returns the changes, sorted by time.
fn changes_of(evidence: &Evidence) -> Vec<(u64, u16, Change)> {
    let mut changes: Vec<(u64, u16, Change)> = Vec::new();
    for event in &evidence.processes {
        match event.step {
            ProcessStep::Ready => changes.push((event.at_ns, event.node, Change::Up)),
            ProcessStep::Exited { .. } => changes.push((event.at_ns, event.node, Change::Down)),
            ProcessStep::Started { .. } => {}
        }
    }
    for span in evidence.spans() {
        // A kind from another version of the tool is treated as a kill.
        let (takes_away, ends) =
            span.kind.map_or((true, true), |kind| (kind.takes_away(), kind.ends()));
        if takes_away && ends {
            // A node is down from the signal on, although its exit is noticed later. It is healthy
            // again from its first response.
            changes.push((span.injected_ns, span.node, Change::Down));
        } else if takes_away {
            changes.push((span.injected_ns, span.node, Change::Isolated(span.fault)));
            let reconnected = Change::Reconnected(span.fault);
            changes.extend(span.healed_ns.map(|healed_ns| (healed_ns, span.node, reconnected)));
        }
    }
    let mut previous: Map<u16, (u64, bool)> = Map::default();
    for sample in &evidence.statuses {
        let is_in_repair = sample.repair.is_in_progress();
        match (
            previous.insert(sample.node, (sample.at_ns, is_in_repair)).unwrap_or_default(),
            is_in_repair,
        ) {
            // The repair began at some time since the previous sample.
            ((before_ns, false), true) => changes.push((before_ns, sample.node, Change::InRepair)),
            ((_, true), false) => changes.push((sample.at_ns, sample.node, Change::Repaired)),
            _ => {}
        }
    }
    changes.sort_by_key(|(at_ns, ..)| *at_ns);
    changes
}

/// The longest time without an acknowledged write around each leader kill, in nanoseconds. A kill
/// that overlaps another fault is skipped, because the stall cannot be attributed.
#[must_use]
pub(crate) fn write_pauses(evidence: &Evidence, writes: &[Acknowledged]) -> Vec<u64> {
    let windows = windows(evidence);
    let traffic_end_ns = evidence.phase_start(Phase::Heal).unwrap_or(evidence.last_ns);
    let mut pauses = Vec::new();
    let is_alone = |window: &Window| !windows.iter().any(|other| window.overlaps(other));
    let left_majority = |window: &Window| window.healthy_ns == Some(window.fired_ns);
    let counts =
        |window: &Window| window.is_leader_kill() && left_majority(window) && is_alone(window);
    for (at, window) in windows.iter().enumerate().filter(|(_, window)| counts(window)) {
        let next_ns = windows.get(at + 1).map_or(u64::MAX, |next| next.fired_ns);
        let until_ns =
            next_ns.min(traffic_end_ns).min(window.fired_ns.saturating_add(PAUSE_HORIZON_NS));
        // Start from the last acknowledgement before the kill, so that a stall that spans the kill
        // counts in full.
        let from =
            writes.partition_point(|write| write.returned_ns <= window.fired_ns).saturating_sub(1);
        let around = writes[from..]
            .iter()
            .take_while(|write| write.returned_ns <= until_ns)
            .map(|write| write.returned_ns);
        let times: Vec<u64> = around.collect();
        let pause = times.windows(2).map(|pair| pair[1] - pair[0]).max();
        // If no write was acknowledged before `until_ns`, the pause lasted at least until then.
        let open_end = times.last().map_or(0, |last| until_ns.saturating_sub(*last));
        pauses.extend(pause.into_iter().chain((times.len() < 2).then_some(open_end)).max());
    }
    pauses
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::cluster::repair::RepairSample;
    use stampede_chaos_history::{FaultEvent, ProcessEvent, StatusSample};

    use super::*;
    use crate::fixtures::{
        ORDER, call, exited, fault, pay, place, placed_at, ready, status, three_nodes, unknown,
        written,
    };

    fn write(at_ns: u64) -> Acknowledged {
        Acknowledged { intended_ns: at_ns, invoked_ns: at_ns, returned_ns: at_ns }
    }

    /// Three nodes that are ready from the start, and again at the given events.
    fn evidence(faults: Vec<FaultEvent>, ready_again: &[ProcessEvent]) -> Evidence {
        let mut evidence = Evidence { faults, last_ns: 300, ..three_nodes() };
        evidence.processes.extend(ready_again);
        evidence
    }

    #[test]
    fn majority_is_healthy_when_two_of_three_are_back() {
        let hits = (1..=3).flat_map(|node| fault(1, "kill-all", node, 100 + u64::from(node)..220));
        let evidence = evidence(hits.collect(), &[ready(1, 200), ready(3, 210), ready(2, 220)]);
        let window = &windows(&evidence)[0];
        assert_eq!((window.fired_ns, window.healthy_ns, window.targets), (103, Some(210), 3));
    }

    #[test]
    fn node_in_repair_counts_only_while_every_node_is_up() {
        let exit = |node| exited(node, 90, None, Some(9));
        let healthy_ns = |causes: [&str; 2]| {
            let faults = fault(1, "lose-tail-in-outage", 2, 100..290).to_vec();
            let mut evidence = evidence(
                faults,
                &[exit(1), exit(2), exit(3), ready(2, 110), ready(3, 120), ready(1, 250)],
            );
            for (at_ns, cause) in [80, 130, 200].into_iter().zip(["", causes[0], causes[1]]) {
                let repair = RepairSample { cause: cause.into(), ..RepairSample::default() };
                evidence.statuses.push(StatusSample { repair, ..status(2, at_ns) });
            }
            windows(&evidence)[0].healthy_ns
        };
        assert_eq!(
            [["lost_writes"; 2], ["lost_writes", ""], ["", ""]].map(healthy_ns),
            [Some(250), Some(200), Some(120)]
        );
    }

    #[test]
    fn minority_fault_keeps_the_majority_healthy() {
        for kind in FaultKind::all().filter(|kind| kind.nodes_left(3) >= 2) {
            let evidence = evidence(fault(1, kind.name(), 1, 100..200).to_vec(), &[]);
            assert_eq!(windows(&evidence)[0].healthy_ns, Some(100), "{}", kind.name());
        }
    }

    #[test]
    fn isolated_node_is_back_when_the_partition_heals() {
        let cut = fault(1, "isolate-leader", 1, 100..150);
        let evidence = evidence(cut.to_vec(), &[]);
        let outage = partial_outages(&evidence).pop();
        assert_eq!(outage, Some(100..150));
    }

    #[test]
    fn node_under_two_faults_is_back_when_both_heal() {
        let pause = fault(1, "pause-leader", 1, 100..150);
        let mute = fault(2, "mute-leader", 1, 110..200);
        let evidence = evidence([pause, mute].concat(), &[]);
        let after_start =
            partial_outages(&evidence).into_iter().filter(|outage| outage.start >= 100);
        let (starts, ends): (Vec<u64>, Vec<u64>) =
            after_start.map(|outage| (outage.start, outage.end)).unzip();
        assert_eq!((starts.first(), ends.last()), (Some(&100), Some(&200)));
    }

    #[test]
    fn majority_returns_when_enough_overlapping_faults_heal() {
        // The leader is paused and one follower is dead, so two of three are down until the leader
        // resumes.
        let pause = fault(1, "pause-leader", 1, 100..150);
        let kill = fault(2, "kill-follower", 2, 120..190);
        let evidence = evidence([pause, kill].concat(), &[ready(2, 190)]);
        let healthy: Vec<_> =
            windows(&evidence).iter().map(|window| (window.fault, window.healthy_ns)).collect();
        assert_eq!(healthy, [(1, Some(100)), (2, Some(150))]);
    }

    #[test]
    fn node_restarted_while_isolated_is_still_down() {
        let isolate = fault(1, "isolate-follower", 2, 100..250);
        let kill = fault(2, "kill-follower", 2, 120..190);
        let other = fault(3, "kill-leader", 1, 195..260);
        let evidence = evidence([isolate, kill, other].concat(), &[ready(2, 190), ready(1, 260)]);
        assert_eq!(windows(&evidence)[2].healthy_ns, Some(250));
    }

    #[test]
    fn windows_are_in_firing_order() {
        // Conditional faults have the higher numbers, whenever they fire.
        let by_condition = fault(7, "pause-leader", 1, 100..110);
        let timed = fault(1, "pause-leader", 1, 200..210);
        let evidence = evidence([timed, by_condition].concat(), &[]);
        assert_eq!(
            windows(&evidence).iter().map(|window| window.fault).collect::<Vec<_>>(),
            [7, 1]
        );
    }

    #[test]
    fn overlapped_leader_kill_has_no_write_pause() {
        let kill = fault(1, "kill-leader", 1, 100..150);
        let pauses = |other_ns: Range<u64>| {
            let other = fault(2, "pause-follower", 2, other_ns);
            let evidence = evidence([kill.clone(), other].concat(), &[ready(1, 150)]);
            write_pauses(&evidence, &[90, 130, 135, 140, 180].map(write))
        };
        assert_eq!(pauses(160..170), [40]);
        assert!(pauses(140..170).is_empty() && pauses(80..110).is_empty());
    }

    #[test]
    fn slow_node_counts_as_healthy() {
        let slow = fault(1, "slow-leader", 1, 100..150);
        let kill = fault(2, "kill-follower", 2, 120..190);
        let evidence = evidence([slow, kill].concat(), &[ready(2, 190)]);
        assert_eq!(windows(&evidence)[1].healthy_ns, Some(120));
    }

    #[test]
    fn killed_node_is_down_until_it_responds() {
        let kill = fault(1, "kill-follower", 2, 100..130);
        let outages: Vec<_> = partial_outages(&evidence(kill.to_vec(), &[ready(2, 150)]));
        let mut late = outages.into_iter().filter(|outage| outage.start >= 100);
        assert_eq!((late.next(), late.next()), (Some(100..150), None));
    }

    #[test]
    fn pause_lasts_until_the_next_write_or_the_end() {
        let kill = fault(1, "kill-leader", 1, 100..150);
        let evidence = evidence(kill.to_vec(), &[ready(1, 150)]);
        let pauses = |times: &[u64]| {
            write_pauses(&evidence, &times.iter().map(|at_ns| write(*at_ns)).collect::<Vec<_>>())
        };
        assert_eq!(
            [pauses(&[90, 130]), pauses(&[90, 130, 135]), pauses(&[90]), pauses(&[])],
            [[40], [40], [210], [0]]
        );
    }

    #[test]
    fn issue_time_is_the_first_acknowledgement() {
        use stampede_chaos_history::WriteAnswer;
        let paid = |outcome| written(5, WriteAnswer::Recorded { outcome, serials: None });
        let applied = || paid(PaymentOutcome::Applied);
        let other = Request::RecordPayment {
            payment: crate::fixtures::name("two"),
            order: [2; 16],
            amount_idr: 1,
            details: None,
        };
        let ops = [
            call(1, [10, 60], pay("one"), applied()),
            call(2, [10, 50], pay("one"), applied()),
            call(3, [10, 70], pay("one"), applied()),
            call(4, [10, 20], pay("two"), paid(PaymentOutcome::AlreadyPaid)),
            call(5, [10, 30], pay("one"), unknown()),
            call(6, [10, 20], place(3), placed_at(5)),
            call(7, [10, 90], other, applied()),
            call(
                8,
                [10, 20],
                Request::CancelOrder { order: ORDER },
                written(5, WriteAnswer::Cancelled),
            ),
        ];
        let mut issued = issues(&ops);
        issued.sort_unstable();
        assert_eq!(issued, [50, 90]);
    }

    #[test]
    fn last_new_order_ends_the_arrivals() {
        let summary = |at_ns, purpose, request| {
            let mut op = call(1, [at_ns, at_ns], request, unknown());
            op.invoke.purpose = purpose;
            CallSummary::of(&op)
        };
        let summaries = vec![
            summary(10, Purpose::Traffic, place(3)),
            summary(20, Purpose::Retry, place(3)),
            summary(30, Purpose::Traffic, pay("one")),
        ];
        assert_eq!(arrivals_end(&Evidence { moments: summaries, ..Evidence::default() }), 10);
        assert_eq!(arrivals_end(&Evidence::default()), 0);
    }

    #[test]
    fn endless_pause_counts_as_ten_seconds() {
        let kill = fault(1, "kill-leader", 1, 100..150);
        let evidence =
            Evidence { last_ns: 60_000 * MS, ..evidence(kill.to_vec(), &[ready(1, 150)]) };
        assert_eq!(write_pauses(&evidence, &[write(100)]), [10_000 * MS]);
    }
}
