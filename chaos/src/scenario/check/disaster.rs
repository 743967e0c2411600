//! Validation of the `[disaster]` table.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::ensure;
use stampede_chaos_history::restore::Complication;

use super::{check_series_code, check_span_range};
use crate::{Disaster, DisasterKind, Scenario, limits};

pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(disaster) = &scenario.disaster else { return Ok(()) };
    check_span_range("disaster.at", disaster.at, Duration::ZERO, scenario.phases.faults.get())?;
    // The exported log must reach past the last entry that the restore keeps, so the lag must be at
    // least one export interval.
    check_span_range("disaster.lag", disaster.lag, limits::EXPORT_INTERVAL, limits::DELAY_MAX)?;
    let nodes = scenario.cluster.nodes;
    ensure!(
        disaster.kind != DisasterKind::LoseMajority || nodes >= 3,
        "disaster.kind: lose-majority needs a cluster of at least 3 nodes, but cluster.nodes is \
         {nodes}"
    );

    let mut codes: BTreeSet<&String> =
        scenario.traffic.series.iter().map(|series| &series.code).collect();
    for code in disaster.floors.iter().chain(disaster.successors.keys()) {
        ensure!(codes.contains(code), "disaster: {code} is not in traffic.series");
    }
    for (retired, successor) in &disaster.successors {
        ensure!(
            !disaster.floors.contains(retired),
            "disaster.successors: {retired} has a floor, so it is not retired"
        );
        check_series_code("disaster.successors", successor)?;
        ensure!(
            codes.insert(successor),
            "disaster.successors: the code {successor} is already used"
        );
    }
    check_leases(disaster, scenario.cluster.has_serial_leases())
}

fn check_leases(disaster: &Disaster, has_leases: bool) -> anyhow::Result<()> {
    const SETTING: &str = "cluster.config.backup.serial_leases";
    let has_target = disaster.kind == DisasterKind::LoseAll;
    ensure!(
        has_target || disaster.complication.is_none(),
        "disaster.complication needs disaster.kind = \"lose-all\""
    );
    ensure!(
        has_target || !has_leases,
        "{SETTING} needs disaster.kind = \"lose-all\", which sets a backup target"
    );
    ensure!(
        has_leases || disaster.complication != Some(Complication::EarlierRestore),
        "disaster.complication: earlier-restore needs {SETTING} = true"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Share, Traffic};

    #[test]
    fn invalid_disaster_is_refused_by_key() {
        let (_, text) = Scenario::load("lose-majority").unwrap();
        let floors = "floors = [\"EM1\"]";
        let successors = "successors.EM2 = \"EN2\"";
        for (from, to, expected) in [
            ("nodes = 3", "nodes = 2", "lose-majority needs a cluster of at least 3"),
            ("lag = \"1500ms\"", "lag = \"0s\"", "disaster.lag must be"),
            ("kill-leader", "isolate-leader", "cannot be combined with network faults"),
            (floors, "floors = [\"EM3\"]", "EM3 is not in traffic.series"),
            (successors, "successors.EM1 = \"EN1\"", "EM1 has a floor"),
            (successors, "successors.EM2 = \"EM1\"", "EM1 is already used"),
            (successors, "successors.EM2 = \"new\"", "disaster.successors: code must be"),
            (floors, "complication = \"reverted-disks\"", "disaster.complication needs"),
            ("nodes = 3", "nodes = 3\nconfig.backup.serial_leases = true", "serial_leases needs"),
        ] {
            let error = format!("{:#}", Scenario::parse(&text.replace(from, to)).expect_err(to));
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn corrections_and_lost_notifications_are_refused() {
        let changes: [fn(&mut Traffic); 3] = [
            |traffic| traffic.shares.wrong_entry = Share::from_percent(1),
            |traffic| traffic.shares.wrong_settlement = Share::from_percent(1),
            |traffic| traffic.shares.lost_notice = Share::from_percent(1),
        ];
        for change in changes {
            let (mut scenario, _) = Scenario::load("lose-majority").unwrap();
            change(&mut scenario.traffic);

            let error = crate::validate(&scenario).unwrap_err().to_string();
            assert!(error.contains("disaster"), "{error}");
        }
    }

    #[test]
    fn leases_and_complications_exclude_floors() {
        let floors = "[disaster]\nfloors = [\"EM2\"]";
        for (name, from, to, expected) in [
            ("restore-from-backup", "[disaster]", floors, "every series goes on"),
            (
                "revert-all-disks",
                "[disaster]",
                floors,
                "cannot be combined with disaster.complication",
            ),
            (
                "restore-from-backup",
                "[disaster]",
                "[disaster]\ncomplication = 'earlier-restore'",
                "cannot be combined with portals.webhooks",
            ),
            ("restore-twice", "serial_leases = true", "", "earlier-restore needs"),
        ] {
            let (_, text) = Scenario::load(name).unwrap();
            let error = format!("{:#}", Scenario::parse(&text.replace(from, to)).expect_err(name));
            assert!(error.contains(expected), "{error}");
        }
    }
}
