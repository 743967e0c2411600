//! Headline statistics of a run, as buyers and operators would have noticed it.
//!
//! The statistics cover everything but the prefill and the capacity probe. So the longest pause
//! includes any time without a healthy majority, which V14 does not count.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::{Phase, ProcessStep};
use stampede_chaos_util::stats::{MS, duration, ms, timestamp};

use super::service::{Service, service_outside_surge};
use super::shares::Shares;
use super::surge::SurgeResults;
use super::timeline::{Acknowledged, arrivals_end};
use crate::Evidence;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunStats {
    /// Orders that were issued in the warm-up and fault phases. The verdict's rate uses this count.
    pub orders_in_traffic: u64,
    /// `None` if no buyer arrived.
    pub longest_pause: Option<WritePause>,
    /// `None` if no node was restarted and became ready.
    pub slowest_restart: Option<Restart>,
    /// Present if the scenario has `[surge]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub surge: Option<SurgeResults>,
    /// Present if the run had a surge, and calls outside it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outside_surge: Option<Service>,
}

/// A time in which no write was acknowledged, or only a few buyers were served.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct WritePause {
    /// When the pause began, measured from the start of the run.
    pub at_ms: f64,
    pub took_ms: f64,
    /// Whether service resumed. If not, `took_ms` is only a lower bound.
    pub resumed: bool,
    /// The kinds of the faults that were active during the pause.
    pub faults: Vec<String>,
    /// The same list. In a verdict of release 0.6, only this one has the faults' true names.
    #[serde(default)]
    pub fault_names: Option<Vec<String>>,
}

/// The time from the start of a node's process to its first response.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Restart {
    pub node: u16,
    /// When the process started, measured from the start of the run.
    pub at_ms: f64,
    pub took_ms: f64,
}

impl RunStats {
    /// `writes` must be in acknowledgement order.
    pub(crate) fn measure(
        evidence: &Evidence,
        writes: &[Acknowledged],
        orders_in_traffic: u64,
    ) -> Self {
        let start_ns =
            evidence.phase_start(Phase::WarmUp).or_else(|| evidence.phase_start(Phase::Faults));
        Self {
            orders_in_traffic,
            longest_pause: start_ns.and_then(|start_ns| longest_pause(evidence, writes, start_ns)),
            slowest_restart: start_ns.and_then(|start_ns| slowest_restart(evidence, start_ns)),
            surge: SurgeResults::measure(evidence),
            outside_surge: service_outside_surge(evidence, writes),
        }
    }

    #[must_use]
    pub fn longest_pause_ms(&self) -> Option<f64> {
        self.longest_pause.as_ref().map(|pause| pause.took_ms)
    }

    #[must_use]
    pub fn slowest_restart_ms(&self) -> Option<f64> {
        self.slowest_restart.map(|restart| restart.took_ms)
    }
}

impl WritePause {
    #[must_use]
    pub fn length_text(&self) -> String {
        let length = duration(self.took_ms);
        if self.resumed { length } else { format!("over {length}") }
    }

    /// Describes when the pause began, and which faults were active.
    #[must_use]
    pub fn circumstances(&self) -> String {
        let names = self.fault_names.as_ref().unwrap_or(&self.faults);
        let faults = if names.is_empty() { "no fault".to_owned() } else { names.join(" and ") };
        let end = if self.resumed { "" } else { "; it outlasted the arrivals" };
        format!("at {}, under {faults}{end}", timestamp(self.at_ms))
    }
}

impl Restart {
    #[must_use]
    pub fn circumstances(&self) -> String {
        format!("node {} at {}", self.node, timestamp(self.at_ms))
    }
}

/// Finds the longest gap between acknowledged writes, or a longer collapse. A gap that begins after
/// the last buyer arrived does not count, because the cluster may be idle then.
fn longest_pause(
    evidence: &Evidence,
    writes: &[Acknowledged],
    start_ns: u64,
) -> Option<WritePause> {
    let arrivals_end_ns = arrivals_end(evidence);
    let times = writes.iter().map(|write| write.returned_ns).filter(|at_ns| *at_ns > start_ns);
    let starts = std::iter::once(start_ns).chain(times.clone());
    let ends = times.chain([evidence.last_ns]);
    let gap = starts
        .zip(ends)
        .map(|(from_ns, until_ns)| from_ns..until_ns.max(from_ns))
        .take_while(|gap| gap.start < arrivals_end_ns)
        .max_by_key(|gap| gap.end - gap.start)?;

    // A collapse is measured in whole seconds, so it must not replace the gap that caused it.
    let shares = Shares::of(evidence);
    let is_longer = |time: &Range<u64>| time.end - time.start > gap.end - gap.start + 1_000 * MS;
    let (resumed, pause) = match shares.longest_collapse().filter(is_longer) {
        Some(collapse) => (collapse.end <= shares.last_arrival_ns, collapse),
        None => (writes.last().is_some_and(|last| last.returned_ns >= gap.end), gap),
    };

    let faults = active_faults(evidence, &pause);
    Some(WritePause {
        at_ms: ms(pause.start),
        took_ms: ms(pause.end - pause.start),
        resumed,
        fault_names: Some(faults.clone()),
        faults,
    })
}

fn active_faults(evidence: &Evidence, during: &Range<u64>) -> Vec<String> {
    let spans = evidence.spans();
    let active = spans
        .iter()
        .filter(|span| span.injected_ns < during.end && during.start <= *span.times().end());
    let kinds: BTreeSet<String> = active.map(|span| span.name.to_string()).collect();
    kinds.into_iter().collect()
}

fn slowest_restart(evidence: &Evidence, start_ns: u64) -> Option<Restart> {
    let mut starting: BTreeMap<u16, u64> = BTreeMap::new();
    let mut restarts = Vec::new();
    for event in evidence.processes.iter().filter(|event| event.at_ns > start_ns) {
        let started_ns = starting.remove(&event.node);
        match event.step {
            ProcessStep::Started { .. } => {
                starting.insert(event.node, event.at_ns);
            }
            ProcessStep::Ready => restarts.extend(started_ns.map(|started_ns| Restart {
                node: event.node,
                at_ms: ms(started_ns),
                took_ms: ms(event.at_ns.saturating_sub(started_ns)),
            })),
            ProcessStep::Exited { .. } => {}
        }
    }
    restarts.into_iter().max_by(|a, b| a.took_ms.total_cmp(&b.took_ms))
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{ProcessEvent, Purpose};

    use super::*;
    use crate::evidence::CallSummary;
    use crate::fixtures::{call, fault, place, unknown};

    /// Buyers arrive from 10 s to 15 s. The leader is killed at 10.1 s, and every node at 11 s.
    fn two_kills() -> Evidence {
        let mut last_arrival = call(1, [15_000 * MS; 2], place(3), unknown());
        last_arrival.invoke.purpose = Purpose::Traffic;
        Evidence {
            phases: vec![(10_000 * MS, Phase::WarmUp)],
            moments: vec![CallSummary::of(&last_arrival)],
            faults: [
                fault(1, "kill-leader", 1, 10_100 * MS..10_500 * MS),
                fault(2, "kill-all", 1, 11_000 * MS..14_000 * MS),
            ]
            .concat(),
            last_ns: 41_000 * MS,
            ..Evidence::default()
        }
    }

    fn pause_text(acknowledged_ms: &[u64]) -> String {
        let writes: Vec<Acknowledged> = acknowledged_ms
            .iter()
            .map(|at_ms| Acknowledged { intended_ns: 0, invoked_ns: 0, returned_ns: at_ms * MS })
            .collect();
        let pause = RunStats::measure(&two_kills(), &writes, 0).longest_pause.unwrap();
        format!("{} {}", pause.length_text(), pause.circumstances())
    }

    #[test]
    fn longest_pause_covers_every_fault_but_no_idle_time() {
        assert_eq!(
            pause_text(&[1, 10_100, 10_363, 11_001, 14_364, 15_005, 40_000]),
            "3.36 s at 11.001 s, under kill-all"
        );
    }

    #[test]
    fn pause_without_an_end_lasts_until_the_history_ends() {
        assert_eq!(
            pause_text(&[10_100, 11_000]),
            "over 30 s at 11.000 s, under kill-all; it outlasted the arrivals"
        );
    }

    #[test]
    fn restart_is_timed_from_the_start_that_became_ready() {
        let started = ProcessStep::Started { pid: 1 };
        let mut evidence = two_kills();
        for (at_ms, node, step) in [
            (1, 1, started),
            (9_000, 1, ProcessStep::Ready),
            (11_000, 2, started),
            (11_500, 2, ProcessStep::Exited { code: None, signal: Some(9) }),
            (12_000, 2, started),
            (12_100, 1, started),
            (12_200, 1, ProcessStep::Ready),
            (14_000, 2, ProcessStep::Ready),
        ] {
            evidence.processes.push(ProcessEvent { at_ns: at_ms * MS, node, step });
        }
        assert_eq!(
            RunStats::measure(&evidence, &[], 0).slowest_restart,
            Some(Restart { node: 2, at_ms: 12_000.0, took_ms: 2_000.0 })
        );
    }
}
