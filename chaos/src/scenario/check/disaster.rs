//! Validation of the `[disaster]` table.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::ensure;
use stampede_chaos_history::restore::Complication;

use super::{check_delay, check_series_code, check_span_range};
use crate::{Disaster, DisasterKind, Scenario, limits};

pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(disaster) = &scenario.disaster else { return Ok(()) };
    check_span_range("disaster.at", disaster.at, Duration::ZERO, scenario.phases.faults.get())?;
    // The exported log must reach past the last entry that the restore keeps, so the lag must be at
    // least one export interval.
    check_delay("disaster.lag", disaster.lag, limits::EXPORT_INTERVAL)?;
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
    use crate::tests::assert_refused;

    #[test]
    fn invalid_disaster_is_refused_by_key() {
        let cut = "faults.random = [{ kind = 'isolate-leader', count = 1, lasts = '1s' }]";
        assert_refused(
            "lose-majority",
            &[
                ("cluster.nodes = 2", "lose-majority needs a cluster of at least 3"),
                ("disaster.lag = '0s'", "disaster.lag must be"),
                (cut, "cannot be combined with network faults"),
                ("disaster.floors = ['EM3']", "EM3 is not in traffic.series"),
                ("disaster.successors.EM1 = 'EN1'", "EM1 has a floor"),
                ("disaster.successors.EM2 = 'EM1'", "EM1 is already used"),
                ("disaster.successors.EM2 = 'new'", "disaster.successors: code must be"),
                ("disaster.complication = 'reverted-disks'", "disaster.complication needs"),
                ("cluster.config.backup.serial_leases = true", "serial_leases needs"),
                ("traffic.shares.wrong_entry = '1%'", "a disaster cannot be combined"),
                ("traffic.shares.wrong_settlement = '1%'", "a disaster cannot be combined"),
                ("traffic.shares.lost_notice = '1%'", "cannot be combined with a disaster"),
            ],
        );
    }

    #[test]
    fn leases_and_complications_exclude_floors() {
        let floors = "disaster.floors = ['EM2']";
        let with_leases = format!("{floors}\ncluster.config.backup.serial_leases = true");
        for (name, change, expected) in [
            ("restore-from-backup", with_leases.as_str(), "every series goes on"),
            ("revert-all-disks", floors, "cannot be combined with disaster.complication"),
            (
                "restore-from-backup",
                "disaster.complication = 'earlier-restore'",
                "portals.webhooks",
            ),
            (
                "restore-twice",
                "cluster.config.backup.serial_leases = false",
                "earlier-restore needs",
            ),
        ] {
            assert_refused(name, &[(change, expected)]);
        }
    }
}
