//! The files of `cluster-config/` that the program carries, so that they match its version.

macro_rules! carried {
    ($path:literal) => {
        include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster-config/", $path))
    };
}

pub(crate) const RULES: &str = carried!("monitoring/rules.yml");
pub(crate) const ALERTS: &str = carried!("monitoring/alerts.yml");
pub const ALERTMANAGER: &str = carried!("monitoring/alertmanager.yml");
/// Prefix of the runbook links in the alerts.
const RUNBOOK_PATH: &str = "runbook_url: runbooks/";

/// File names and their contents.
pub type Files = [(&'static str, &'static str)];

pub const DASHBOARDS: &Files = &[
    ("stampede-overview.json", carried!("monitoring/dashboards/stampede-overview.json")),
    ("stampede-raft.json", carried!("monitoring/dashboards/stampede-raft.json")),
    ("stampede-storage.json", carried!("monitoring/dashboards/stampede-storage.json")),
    ("stampede-api.json", carried!("monitoring/dashboards/stampede-api.json")),
    ("stampede-business.json", carried!("monitoring/dashboards/stampede-business.json")),
    ("stampede-portals.json", carried!("monitoring/dashboards/stampede-portals.json")),
    ("stampede-drill.json", carried!("monitoring/dashboards/stampede-drill.json")),
];

pub const SYSTEMD: &Files = &[
    ("stampede.service", carried!("systemd/stampede.service")),
    ("stampede.sysusers.conf", carried!("systemd/stampede.sysusers.conf")),
    ("stampede.tmpfiles.conf", carried!("systemd/stampede.tmpfiles.conf")),
    ("shared.toml", carried!("systemd/shared.toml")),
    ("node.toml", carried!("systemd/node.toml")),
    ("node.env", carried!("systemd/node.env")),
    ("stampede-verify.service", carried!("systemd/stampede-verify.service")),
    ("stampede-verify.timer", carried!("systemd/stampede-verify.timer")),
    ("stampede-sealer.service", carried!("systemd/stampede-sealer.service")),
    ("stampede-sealer.sysusers.conf", carried!("systemd/stampede-sealer.sysusers.conf")),
    ("stampede-sealer.tmpfiles.conf", carried!("systemd/stampede-sealer.tmpfiles.conf")),
    ("sealer.env", carried!("systemd/sealer.env")),
];

/// `compose.yml` and the files that it needs. The dashboards are written separately.
pub const COMPOSE: &Files = &[
    ("compose.yml", carried!("compose.yml")),
    ("dev-only-serial.key", carried!("dev-only-serial.key")),
    ("containers/balancer.toml", carried!("containers/balancer.toml")),
    ("containers/cluster.toml", carried!("containers/cluster.toml")),
    ("containers/dev-only-metrics.token", carried!("containers/dev-only-metrics.token")),
    ("containers/prometheus.yml", carried!("containers/prometheus.yml")),
    (
        "containers/grafana/datasources/prometheus.yml",
        carried!("containers/grafana/datasources/prometheus.yml"),
    ),
    (
        "containers/grafana/dashboards/stampede.yml",
        carried!("containers/grafana/dashboards/stampede.yml"),
    ),
    ("monitoring/rules.yml", RULES),
    ("monitoring/alerts.yml", ALERTS),
    ("monitoring/alertmanager.yml", ALERTMANAGER),
];

/// Merges the recording rules and the alerts under one `groups:` key.
pub fn rules(runbooks: Option<&str>) -> String {
    let alerts = ALERTS.split_once("\ngroups:\n").map_or(ALERTS, |(_, groups)| groups);
    let all = format!("{RULES}{alerts}");
    match runbooks {
        Some(url) => {
            all.replace(RUNBOOK_PATH, &format!("runbook_url: {}/", url.trim_end_matches('/')))
        }
        None => all,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_dashboard_is_embedded() {
        let folder =
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster-config/monitoring/dashboards");
        let there: BTreeSet<String> = std::fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        assert_eq!(there, DASHBOARDS.iter().map(|(name, _)| (*name).to_owned()).collect());
    }

    #[test]
    fn rules_merge_into_one_list_and_use_the_runbook_url() {
        let plain = rules(None);
        let count =
            |text: &str, line: &str| text.lines().filter(|found| found.starts_with(line)).count();
        assert_eq!(count(&plain, "groups:"), 1);
        assert_eq!(
            count(&plain, "  - name: "),
            count(RULES, "  - name: ") + count(ALERTS, "  - name: ")
        );
        let at = rules(Some("https://wiki/stampede/"));
        assert!(at.contains("runbook_url: https://wiki/stampede/StampedeNoNodeReady.md"), "{at}");
        assert!(!at.contains(RUNBOOK_PATH), "{at}");
    }
}
