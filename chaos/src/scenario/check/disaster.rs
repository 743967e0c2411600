//! Validation of the `[disaster]` table.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::ensure;

use super::{check_series_code, check_span_range};
use crate::limits;
use crate::scenario::{DisasterKind, FaultEffect, Scenario};

pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(disaster) = &scenario.disaster else { return Ok(()) };
    check_span_range("disaster.at", disaster.at, Duration::ZERO, scenario.phases.faults.get())?;
    // The log that the tool has exported must reach past what is kept.
    check_span_range("disaster.lag", disaster.lag, limits::EXPORT_INTERVAL, limits::DELAY_MAX)?;
    let nodes = scenario.cluster.nodes;
    ensure!(
        disaster.kind != DisasterKind::LoseMajority || nodes >= 3,
        "disaster.kind: lose-majority needs a cluster of at least 3 nodes, but cluster.nodes is {nodes}"
    );
    let changes_members = scenario.faults.kinds().any(|kind| kind.effect() == FaultEffect::LosesDisks);
    ensure!(
        !(changes_members || scenario.needs_network() || scenario.faults.need_disks()),
        "disaster cannot be combined with network faults, network.back_end, disk faults or lost disks"
    );
    let mut codes: BTreeSet<&String> = scenario.traffic.series.iter().map(|series| &series.code).collect();
    for code in disaster.floors.iter().chain(disaster.successors.keys()) {
        ensure!(codes.contains(code), "disaster: {code} is not in traffic.series");
    }
    for (sealed, successor) in &disaster.successors {
        ensure!(!disaster.floors.contains(sealed), "disaster.successors: {sealed} has a floor, so it is not sealed");
        check_series_code("disaster.successors", successor)?;
        ensure!(codes.insert(successor), "disaster.successors: the code {successor} is already used");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_disaster_is_refused_by_key() {
        let (_, text) = Scenario::load("lose-majority").unwrap();
        let floors = "floors = [\"EM1\"]";
        for (from, to, expected) in [
            ("nodes = 3", "nodes = 2", "lose-majority needs a cluster of at least 3"),
            ("lag = \"1500ms\"", "lag = \"0s\"", "disaster.lag must be"),
            ("kill-leader", "isolate-leader", "cannot be combined with network faults"),
            (floors, "floors = [\"EM3\"]", "EM3 is not in traffic.series"),
            (floors, "floors = [\"EM1\"]\nsuccessors.EM1 = \"EN1\"", "EM1 has a floor"),
            (floors, "successors.EM1 = \"EM2\"", "EM2 is already used"),
            (floors, "successors.EM1 = \"new\"", "disaster.successors: code must be"),
        ] {
            let error = format!("{:#}", Scenario::parse(&text.replace(from, to)).expect_err(to));
            assert!(error.contains(expected), "{error}");
        }
    }
}
