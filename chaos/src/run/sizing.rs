//! Load sizing: scales a scenario's rate to the cluster's capacity, measured before the warm-up.

use std::sync::Arc;

use serde_json::json;
use stampede_chaos_history::{RunFacts, Sizing};
use stampede_chaos_scenario::Scenario;
use stampede_chaos_scenario::limits::CAPACITY_PROBE_LENGTH;
use stampede_chaos_traffic::{Workload, capacity_probe};

use super::Options;
use crate::progress::Progress;

/// Returns the scenario at the rate of this run, and records that rate in `facts`. A scenario that
/// fixes its rate is returned unchanged, without a probe.
pub(crate) async fn size_load(
    options: &Options,
    workload: &Arc<Workload>,
    facts: &mut RunFacts,
    progress: &Progress,
) -> anyhow::Result<Scenario> {
    let scenario = &options.scenario;
    let Some(rate_max) = scenario.probe_rate_max() else { return Ok(scenario.clone()) };
    progress.enter("pace");
    progress.say(&format!(
        "measuring the cluster's capacity for {} s",
        CAPACITY_PROBE_LENGTH.as_secs()
    ));
    let capacity_per_s = capacity_probe::measure_capacity(
        workload,
        scenario,
        rate_max,
        options.seed,
        facts.started_at_ms,
    )
    .await?;
    let sized = scenario.where_served(capacity_per_s);
    let orders_per_s = sized.traffic.orders.per_second();
    let orders_per_s_max = scenario.traffic.orders.per_second();
    let sizing = Sizing { capacity_per_s, orders_per_s, orders_per_s_max };
    progress.say(&format!("load: {sizing}"));
    facts.sizing = Some(sizing);
    facts.plan["buyers"] = json!(sized.buyers());
    facts.plan["surge"] = json!(sized.surge);
    facts.provoked = provoked(&sized);
    Ok(sized)
}

/// The names of the failures of 2024 that a run must provoke. The list depends on the number of
/// buyers.
pub(crate) fn provoked(scenario: &Scenario) -> Vec<String> {
    scenario.provoked().into_iter().map(|failure| failure.name().to_owned()).collect()
}
