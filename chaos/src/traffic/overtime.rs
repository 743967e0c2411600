//! Overtime: buyers who arrive after the planned end, because a busy machine has delayed the
//! faults.
//!
//! Without these buyers, a late fault would hit an idle cluster, and a restored cluster would sell
//! nothing. Overtime lasts until the settling time after the heal is over. It only makes up for the
//! time that other programs took, so a slow cluster on a quiet machine gets no overtime.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::sleep_until;

use crate::{Workload, limits, spawn_buyer};

#[derive(Debug, Default)]
pub struct Overtime {
    planned: OnceLock<PlannedEnd>,
    settled_at: OnceLock<Instant>,
}

#[derive(Debug)]
struct PlannedEnd {
    at: Instant,
    stretched: Deadline,
}

impl Overtime {
    /// Notes that the arrivals begin, and are planned to last for `length`.
    pub fn begin(&self, length: Duration) {
        let stretched = Deadline::after(length);
        self.planned.get_or_init(|| PlannedEnd { at: Instant::now() + length, stretched });
    }

    /// Call this when the faults are healed. Overtime ends at most `settle` from now.
    pub fn end_after(&self, settle: Duration) {
        self.settled_at.get_or_init(|| Instant::now() + settle);
    }

    /// Whether extra buyers should still arrive after the last planned buyer.
    pub(crate) fn is_on(&self) -> bool {
        let Some(planned) = self.planned.get() else { return false };
        let is_needed = self.settled_at.get().is_none_or(|settled_at| {
            *settled_at > planned.at + limits::OVERTIME_MIN && Instant::now() < *settled_at
        });
        is_needed && !planned.stretched.has_passed()
    }
}

/// Starts buyers at the scenario's mean rate for as long as overtime lasts. `start_ms` is the Unix
/// time of the planned end.
pub(crate) async fn run_arrivals(
    workload: &Arc<Workload>,
    scenario: &Arc<Scenario>,
    seed: u64,
    start_ms: u64,
) {
    let start = Instant::now();
    // Skip the numbers that are reserved for the fresh orders after the heal.
    let last_number = scenario.buyers() + limits::FRESH_ORDERS;
    let mut nth: u32 = 0;
    while workload.overtime.is_on() && !workload.history_is_closed() {
        nth += 1;
        let after = Duration::from_secs(nth.into()) / scenario.traffic.orders.per_second().max(1);
        let intended = start + after;
        sleep_until(intended.into()).await;
        // Retries are queuing, so the cluster is not idle. Another buyer would only delay the end
        // of the run.
        if workload.retry_budget.is_exhausted() {
            continue;
        }
        let intended_ms = start_ms + u64::try_from(after.as_millis()).unwrap_or_default();
        spawn_buyer(workload, scenario, seed, last_number + nth, intended, intended_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    #[test]
    fn quiet_machine_gets_no_overtime_however_late_the_heal_is() {
        let overtime = Overtime::default();
        assert!(!overtime.is_on());
        overtime.begin(Duration::ZERO);
        assert!(!overtime.is_on());
        overtime.end_after(HOUR);
        assert!(!overtime.is_on());
    }

    #[test]
    fn busy_machine_gets_overtime_until_a_late_heal_has_settled() {
        for (case, planned_left, settle, expected) in [
            ("late and settling", Duration::ZERO, HOUR, true),
            ("settled", Duration::ZERO, Duration::ZERO, false),
            ("on time", 2 * HOUR, HOUR, false),
        ] {
            let at = Instant::now() + planned_left;
            let planned = PlannedEnd { at, stretched: Deadline::after(3 * HOUR) };
            let overtime = Overtime { planned: planned.into(), settled_at: OnceLock::new() };
            assert!(overtime.is_on(), "the faults are not healed yet");
            overtime.end_after(settle);
            assert_eq!(overtime.is_on(), expected, "{case}");
        }
    }
}
