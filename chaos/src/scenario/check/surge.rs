//! Validation of `[calls.surge]`.

use std::time::Duration;

use anyhow::ensure;

use super::{check_range, check_span_range};
use crate::{Scenario, limits};

pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(surge) = scenario.surge() else { return Ok(()) };
    let phase = scenario.phases.faults;
    let second = Duration::from_secs(1);

    check_range("calls.surge.orders", surge.orders.per_second(), 1, limits::ORDERS_PER_S_MAX)?;
    if let Some(times) = surge.times_capacity {
        check_range("calls.surge.times_capacity", times, 1, limits::SURGE_FACTOR_MAX)?;
    }

    check_span_range("calls.surge.at", surge.at, Duration::ZERO, phase.get())?;
    check_span_range("calls.surge.ramp", surge.ramp, Duration::ZERO, limits::SURGE_PART_MAX)?;
    check_span_range("calls.surge.lasts", surge.lasts, second, limits::SURGE_PART_MAX)?;
    check_span_range(
        "calls.surge.drained_within",
        surge.drained_within,
        second,
        limits::DELAY_MAX,
    )?;
    ensure!(
        surge.drained_by() <= phase,
        "calls.surge: at, ramp, lasts and drained_within add up to {}, but phases.faults is \
         {phase}",
        surge.drained_by()
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn surge_needs_a_rate_and_must_fit_the_fault_phase() {
        let (_, text) = Scenario::load("casn2024-leader-kill").unwrap();

        for (change, expected) in [
            ("calls.surge.times_capacity = 0", "calls.surge.times_capacity must be"),
            ("calls.surge.lasts = '0s'", "calls.surge.lasts must be"),
            ("calls.surge.drained_within = '5min'", "but phases.faults is"),
        ] {
            let mut file: toml::Table = text.parse().unwrap();
            crate::merge(&mut file, &change.parse().unwrap());

            let error = format!("{:#}", Scenario::parse(&file.to_string()).unwrap_err());
            assert!(error.contains(expected), "{error}");
        }
    }
}
