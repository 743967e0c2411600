//! Adaptation of an explored scenario to a machine that other programs keep busy.
//!
//! A node that waits for a core longer than the election timeout cannot stay leader, and the run
//! would explore nothing but elections. The changes are part of the scenario's file, so a repeat of
//! the run has them too.

use anyhow::Context;
use stampede_chaos_host::contention::Meter;
use stampede_chaos_scenario::Rate;
use stampede_chaos_util::slowdown::is_busy;

use super::draft::{Draft, use_deployed_profile};
use crate::limits;

pub(super) fn current_slowdown() -> anyhow::Result<f64> {
    let summary = Meter::start().and_then(Meter::finish).context("measuring the machine's load")?;
    Ok(summary.peak)
}

pub(super) fn adapt(draft: &mut Draft<'_>, slowdown: f64) {
    if !is_busy(slowdown) {
        return;
    }
    draft.offer("busy-machine", 100, |scenario| {
        use_deployed_profile(scenario);
        // A scenario with a disaster keeps its order rate, because the checks of a restore need
        // many sales in the lost history.
        if scenario.disaster.is_none() {
            let rate =
                Rate::try_from(limits::BUSY_ORDER_RATE.to_owned()).expect("the rate has its unit");
            scenario.traffic.orders = scenario.traffic.orders.min(rate);
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::doctor::Host;
    use crate::explore::generator::Generator;

    #[test]
    fn only_a_busy_machine_gets_long_timeouts_and_it_keeps_its_faults() {
        let generator = Generator::new(Host::default()).unwrap();
        for seed in 0..100 {
            let mut draft = generator.draw(seed);
            let drawn = draft.scenario.clone();
            adapt(&mut draft, 1.0);
            assert_eq!(draft.scenario, drawn);

            adapt(&mut draft, 3.0);
            let raft = &draft.scenario.cluster.config["raft"];
            assert_eq!(raft["profile"].as_str(), Some("zone"), "seed {seed}");
            assert_eq!(draft.scenario.faults, drawn.faults);
        }
    }
}
