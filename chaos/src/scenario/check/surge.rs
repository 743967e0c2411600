//! Validation of `[surge]`.

use std::time::Duration;

use anyhow::ensure;

use super::{SECOND, check_delay, check_positive, check_span_range};
use crate::{Scenario, limits};

pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(surge) = scenario.surge else { return Ok(()) };
    let phase = scenario.phases.faults;

    check_positive("surge.orders", surge.orders.per_second(), limits::ORDERS_PER_S_MAX)?;

    check_span_range("surge.at", surge.at, Duration::ZERO, phase.get())?;
    check_span_range("surge.ramp", surge.ramp, Duration::ZERO, limits::SURGE_PART_MAX)?;
    check_span_range("surge.lasts", surge.lasts, SECOND, limits::SURGE_PART_MAX)?;
    check_delay("surge.drained_within", surge.drained_within, SECOND)?;
    ensure!(
        surge.drained_by() <= phase,
        "surge: at, ramp, lasts and drained_within add up to {}, but phases.faults is \
         {phase}",
        surge.drained_by()
    );
    Ok(())
}
