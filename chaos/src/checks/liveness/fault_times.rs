//! Detection and recovery times of each fault, measured from when it had hit all its targets:
//!
//! - *detected*: the first call that ended *unknown* or *not done*, or the first sign of a new
//!   leader, whichever came first. A client that gives up by itself counts as having noticed.
//! - *new leader*: the first leader status or write response with a higher term than the one in
//!   which the fault fired.
//! - *writes*: the first acknowledgement, once a majority was healthy, of a write that was sent
//!   after the fault.
//! - *recovered*: the time from which such writes are as fast as V14 requires, and stay so while
//!   the fault lasts, or the first write if that came later.
//!
//! The next fault ends the measurement, and whatever has not happened by then has no value. These
//! times are only reported. V14 enforces the bounds, in [`super::recovery`].

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stampede_chaos_history::NodeRole;
use stampede_chaos_util::stats::{MS, Spread, ms};

use super::recovery::{self, Latency, WINDOW_NS};
use super::timeline::{self, Acknowledged, Window};
use crate::Evidence;
use crate::evidence::{Fault, OutcomeKind};

/// The step by which the search for normal latency moves its one-second window. It is also the
/// resolution of *recovered*.
const STEP_NS: u64 = 100 * MS;

/// The times of one planned fault, in milliseconds. Fields with `after` count from `injected_ms`,
/// the others from the start of the run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct FaultTimes {
    pub fault: u32,
    pub kind: String,
    /// The nodes that it hit or, if it hit none, its intended targets.
    pub nodes: Vec<u16>,
    /// The role of the first target when the fault fired, or leader if any target was the leader.
    pub role: String,
    /// When the last of its targets was hit. `None`: it found no target.
    pub injected_ms: Option<f64>,
    /// `None` if the fault was not seen to take effect.
    pub effective_ms: Option<f64>,
    pub healed_ms: Option<f64>,
    pub detected_after_ms: Option<f64>,
    pub new_leader_after_ms: Option<f64>,
    pub writes_after_ms: Option<f64>,
    pub recovered_after_ms: Option<f64>,
}

/// The times of all faults of one kind.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct KindTimes {
    pub kind: String,
    pub planned: u64,
    pub landed: u64,
    pub detected_ms: Option<Spread>,
    pub new_leader_ms: Option<Spread>,
    pub writes_ms: Option<Spread>,
    pub recovered_ms: Option<Spread>,
}

/// Returns the times of each fault, ordered by its number. `writes` must be in acknowledgement
/// order.
#[must_use]
pub fn fault_times(evidence: &Evidence, writes: &[Acknowledged]) -> Vec<FaultTimes> {
    let faults = evidence.all_faults();
    let impact = Impact::new(evidence, writes);
    let windows = timeline::windows(evidence);
    let fired: BTreeSet<u64> = faults.iter().filter_map(Fault::injected_ns).collect();
    let times = |fault: &Fault| {
        let hit = fault.nodes_hit();
        let mut times = FaultTimes {
            fault: fault.number,
            kind: fault.name.to_string(),
            nodes: Vec::from_iter(if hit.is_empty() { fault.targets() } else { hit }),
            role: fault.role().name().into(),
            injected_ms: fault.injected_ns().map(ms),
            effective_ms: fault.effective_ns().map(ms),
            healed_ms: fault.healed_ns().map(ms),
            ..FaultTimes::default()
        };
        if let (Some(fired_ns), Some(_)) = (fault.injected_ns(), fault.effective_ns()) {
            let until_ns = fired.range(fired_ns + 1..).next().copied().unwrap_or(u64::MAX);
            let window = windows.iter().find(|window| window.fault == fault.number);
            impact.fill(&mut times, fired_ns, until_ns, fault.terms().max().unwrap_or(0), window);
        }
        times
    };
    faults.iter().map(times).collect()
}

/// The observations of clients and nodes, each sorted by time.
struct Impact<'a> {
    evidence: &'a Evidence,
    /// End times of calls that were unknown or not done.
    failed_ns: Vec<u64>,
    /// Times at which a term was seen to have a leader, with that term.
    led: Vec<(u64, u64)>,
    writes: &'a [Acknowledged],
    /// The latency that V14 counts as normal. `None` if there is no baseline.
    quick_ns: Option<u64>,
}

impl<'a> Impact<'a> {
    fn new(evidence: &'a Evidence, writes: &'a [Acknowledged]) -> Self {
        let calls = || evidence.moments.iter().filter(|call| call.ended_ns != u64::MAX);
        let broken = calls()
            .filter(|call| matches!(call.ended, OutcomeKind::Unknown | OutcomeKind::NotDone));
        let mut broken_ns: Vec<u64> = broken.map(|call| call.ended_ns).collect();
        broken_ns.sort_unstable();
        let leaders = evidence.statuses.iter().filter(|sample| sample.role == NodeRole::Leader);
        let written = calls().filter(|call| call.is_written());
        let answers =
            written.filter_map(|call| Some((call.known_ns, evidence.log.entry(call.index)?.term)));
        let mut led: Vec<(u64, u64)> =
            leaders.map(|sample| (sample.at_ns, sample.term)).chain(answers).collect();
        led.sort_unstable();
        let quick_ns = recovery::normal_latency_ns(evidence, writes);
        Self { evidence, failed_ns: broken_ns, led, writes, quick_ns }
    }

    fn fill(
        &self,
        times: &mut FaultTimes,
        fired_ns: u64,
        until_ns: u64,
        term: u64,
        window: Option<&Window>,
    ) {
        let after = |at_ns: u64| ms(at_ns - fired_ns);
        let broken_ns = self.failed_ns[self.failed_ns.partition_point(|at_ns| *at_ns < fired_ns)..]
            .first()
            .copied();
        let led = &self.led[self.led.partition_point(|(at_ns, _)| *at_ns < fired_ns)..];
        let led_ns = led.iter().find(|(_, seen)| *seen > term).map(|(at_ns, _)| *at_ns);
        let in_time = |at_ns: &u64| *at_ns < until_ns;
        let broken_ns = broken_ns.filter(in_time);
        let led_ns = led_ns.filter(in_time);
        times.detected_after_ms = broken_ns.into_iter().chain(led_ns).min().map(after);
        times.new_leader_after_ms = led_ns.map(after);
        let Some(window @ &Window { healthy_ns: Some(healthy_ns), .. }) = window else { return };
        let write_ns = timeline::first_write(self.writes, fired_ns, healthy_ns);
        let Some(write_ns) = write_ns.filter(in_time) else { return };
        times.writes_after_ms = Some(after(write_ns));
        times.recovered_after_ms = self
            .fast_from(window, healthy_ns, until_ns)
            .map(|quick_ns| after(quick_ns.max(write_ns)));
    }

    /// When latency was back to normal. `None` if it was not, or the rate is too low to tell.
    fn fast_from(&self, window: &Window, healthy_ns: u64, until_ns: u64) -> Option<u64> {
        let last_ns = self.writes.last()?.returned_ns.min(until_ns.saturating_sub(WINDOW_NS));
        let starts_ns = (healthy_ns..=last_ns).step_by(usize::try_from(STEP_NS).ok()?);
        match recovery::latency_after(self.evidence, self.writes, window, starts_ns, self.quick_ns?)
        {
            Latency::BackAt(start_ns) => Some(start_ns),
            Latency::Slow | Latency::Unknown => None,
        }
    }
}

/// Summarises the times by kind of fault, sorted by name.
#[must_use]
pub fn by_kind(times: &[FaultTimes]) -> Vec<KindTimes> {
    let mut kinds: BTreeMap<&str, Vec<&FaultTimes>> = BTreeMap::new();
    for fault in times {
        kinds.entry(&fault.kind).or_default().push(fault);
    }
    let summarise = |(kind, faults): (&str, Vec<&FaultTimes>)| {
        let spread = |time: fn(&FaultTimes) -> Option<f64>| {
            Spread::of(faults.iter().copied().filter_map(time))
        };
        KindTimes {
            kind: kind.to_owned(),
            planned: faults.len() as u64,
            landed: faults.iter().filter(|fault| fault.effective_ms.is_some()).count() as u64,
            detected_ms: spread(|fault| fault.detected_after_ms),
            new_leader_ms: spread(|fault| fault.new_leader_after_ms),
            writes_ms: spread(|fault| fault.writes_after_ms),
            recovered_ms: spread(|fault| fault.recovered_after_ms),
        }
    };
    kinds.into_iter().map(summarise).collect()
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::FaultStage;
    use stampede_chaos_history::{FaultEvent, Outcome, StatusSample, WriteAnswer};

    use super::*;
    use crate::evidence::CallSummary;
    use crate::fixtures::{self, call, place, status, three_nodes, unknown, written};

    /// A write with its send and response times in milliseconds.
    fn write(sent_ms: u64, ended_ms: u64, outcome: Outcome) -> CallSummary {
        CallSummary::of(&call(sent_ms, [sent_ms * MS, ended_ms * MS], place(3), outcome))
    }

    fn times(evidence: &Evidence) -> Vec<FaultTimes> {
        fault_times(evidence, &timeline::acknowledged_writes(evidence))
    }

    fn done() -> Outcome {
        written(0, WriteAnswer::Cancelled)
    }

    fn event(fault: u32, stage: FaultStage, at_ms: u64) -> FaultEvent {
        fixtures::stage(fault, "kill-leader", 1, stage, at_ms * MS)
    }

    /// The leader is killed at 1 s. Nothing is acknowledged until a leader of term 2 responds at
    /// 1.4 s, and responses are slow until 2 s.
    fn a_kill() -> Evidence {
        let before = (0..100).map(|nth| write(nth * 10, nth * 10 + 5, done()));
        let broken = write(1_010, 1_030, unknown());
        let slow = (0..30).map(|nth| write(1_050 + nth, 1_400 + nth * 20, done()));
        let after = (0..200).map(|nth| write(2_000 + nth * 10, 2_005 + nth * 10, done()));
        let in_term_2 =
            |at_ms: u64, node, role| StatusSample { role, term: 2, ..status(node, at_ms * MS) };

        let mut evidence = three_nodes();
        evidence.facts.bounds.p99_floor_ms = 20;
        evidence.moments = before.chain([broken]).chain(slow).chain(after).collect();
        evidence.faults = vec![
            event(1, FaultStage::Injected, 1_000),
            event(1, FaultStage::Effective, 1_004),
            event(1, FaultStage::Healed, 3_000),
        ];
        evidence.statuses =
            vec![in_term_2(1_200, 3, NodeRole::Candidate), in_term_2(1_300, 2, NodeRole::Leader)];
        evidence.last_ns = 5_000 * MS;
        evidence
    }

    /// A second fault follows at 1.35 s.
    fn two_kills() -> Evidence {
        let mut evidence = a_kill();
        evidence.faults.push(event(2, FaultStage::Injected, 1_350));
        evidence.faults.push(event(2, FaultStage::Effective, 1_351));
        evidence
    }

    #[test]
    fn leader_kill_has_detection_election_and_recovery_times() {
        let impact = times(&a_kill());
        let expected = FaultTimes {
            fault: 1,
            kind: "kill-leader".into(),
            nodes: vec![1],
            role: "leader".into(),
            injected_ms: Some(1_000.0),
            effective_ms: Some(1_004.0),
            healed_ms: Some(3_000.0),
            detected_after_ms: Some(30.0),
            new_leader_after_ms: Some(300.0),
            writes_after_ms: Some(400.0),
            // The last slow response came at 1.98 s, and the search moves in steps of 0.1 s.
            recovered_after_ms: Some(1_000.0),
        };
        assert_eq!(impact, [expected]);
    }

    #[test]
    fn next_fault_ends_the_measurement() {
        let first = &times(&two_kills())[0];
        assert_eq!((first.new_leader_after_ms, first.writes_after_ms), (Some(300.0), None));
    }

    #[test]
    fn ineffective_fault_has_no_recovery_times() {
        let mut evidence = a_kill();
        evidence.faults.retain(|event| event.stage != FaultStage::Effective);
        evidence.faults.push(FaultEvent { node: 0, ..event(2, FaultStage::Planned, 4_000) });
        let impact = times(&evidence);
        assert_eq!((impact[0].injected_ms, impact[0].detected_after_ms), (Some(1_000.0), None));
        assert_eq!((impact[1].injected_ms, impact[1].nodes.len()), (None, 0));
        let kinds = by_kind(&impact);
        assert_eq!((kinds[0].planned, kinds[0].landed, kinds[0].detected_ms), (2, 0, None));
    }

    #[test]
    fn faults_are_summarised_by_kind() {
        let of = |kind: &str, detected: f64| FaultTimes {
            kind: kind.into(),
            effective_ms: Some(1.0),
            detected_after_ms: Some(detected),
            ..FaultTimes::default()
        };
        let kinds = by_kind(&[
            of("pause-leader", 9.0),
            of("a-kind-of-tomorrow", 5.0),
            of("pause-leader", 3.0),
        ]);
        assert_eq!(
            kinds.iter().map(|kind| kind.kind.as_str()).collect::<Vec<_>>(),
            ["a-kind-of-tomorrow", "pause-leader"]
        );
        assert_eq!(kinds[1].detected_ms, Some(Spread { count: 2, p50: 3.0, p95: 9.0, max: 9.0 }));
    }

    #[test]
    fn role_is_that_of_the_first_target_or_leader() {
        let role = |steps: &[(FaultStage, NodeRole)]| {
            let events = steps
                .iter()
                .map(|(stage, role)| FaultEvent { role: *role, ..event(1, *stage, 1_000) });
            times(&Evidence { faults: events.collect(), ..Evidence::default() })[0].role.clone()
        };
        use FaultStage::{Injected, Planned};
        use NodeRole::{Follower, Leader};
        assert_eq!(role(&[(Planned, Follower), (Injected, Follower)]), "follower");
        assert_eq!(
            role(&[(Injected, Follower), (Injected, Leader), (Injected, Follower)]),
            "leader"
        );
        assert_eq!(role(&[(Planned, Follower), (Planned, Leader)]), "follower");
    }

    #[test]
    fn measurement_includes_its_start_and_excludes_the_next_fault() {
        let mut evidence = a_kill();
        evidence.moments.push(write(990, 1_000, unknown()));
        assert_eq!(times(&evidence)[0].detected_after_ms, Some(0.0));
        let led_at = |at_ms, term| {
            let mut evidence = two_kills();
            evidence.statuses =
                vec![StatusSample { role: NodeRole::Leader, term, ..status(0, at_ms * MS) }];
            times(&evidence)[0].new_leader_after_ms
        };
        assert_eq!(
            [led_at(1_000, 2), led_at(1_349, 2), led_at(1_350, 2)],
            [Some(0.0), Some(349.0), None]
        );
        assert_eq!(led_at(1_200, 1), None, "its own term");
    }

    #[test]
    fn first_write_counts_once_a_majority_is_healthy() {
        let first = |ended_ms: u64| {
            let mut evidence = a_kill();
            // Node 3 is ready 200 ms after the kill.
            evidence.processes[2].at_ns = 1_200 * MS;
            evidence.moments.push(write(1_001, ended_ms, done()));
            times(&evidence)[0].writes_after_ms
        };
        assert_eq!(
            [first(1_100), first(1_199), first(1_200)],
            [Some(400.0), Some(400.0), Some(200.0)]
        );
    }
}
