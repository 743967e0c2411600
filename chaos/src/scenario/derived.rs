//! Derived defaults: the keys of other tables whose default depends on a feature.
//!
//! The default `refunds.stall_max`, for example, suits only nodes that retry quickly. Each rule
//! looks only at values, never at which keys a file has, so writing out a default changes nothing.

use toml::{Table, Value, toml};

use crate::{Disaster, DisasterKind, Multiple, Scenario, Span, Surge, merge};

pub(crate) fn all(scenario: &Scenario) -> Table {
    let mut all = Table::new();
    by_table(scenario).iter().for_each(|(_, keys)| merge(&mut all, keys));
    all
}

/// Returns the derived defaults, each with the table that causes them. Later ones win.
pub(crate) fn by_table(scenario: &Scenario) -> Vec<(&'static str, Table)> {
    let mut defaults = Vec::new();

    if scenario.refunds.is_some() {
        let mut keys = toml! {
            [cluster.config.refunds]
            request_timeout = "2s"
            retry_interval = "1s"
            per_second = 1000
        };
        if scenario.disaster.is_some() {
            merge(&mut keys, &toml! { traffic.shares.settle_refund = "0%" });
        }
        defaults.push(("refunds", keys));
    }

    if scenario.traffic.bulk.is_some() {
        // Single calls wait behind the batches.
        defaults.push(("traffic.bulk", toml! { clients.attempt_deadline = "2s" }));
    }

    if let Some(surge) = scenario.surge {
        defaults.push(("surge", for_surge(surge, scenario)));
    }

    let has_program = scenario.balancer_program().is_some();
    if has_program || scenario.purchases().is_some() {
        // A whole purchase must fit in the deadline.
        let keys = toml! {
            balancer.purchases = {}
            clients.attempt_deadline = "2s"
            cluster.tls = has_program
        };
        defaults.push(("balancer.purchases", keys));
    }

    if scenario.portals.is_some_and(|portals| portals.flood.is_some()) {
        // A stream carries no portal's key.
        let keys = toml! {
            traffic.shares.through_stream = "0%"
            clients.attempt_deadline = "5s"
        };
        defaults.push(("portals.flood", keys));
    }

    if let Some(disaster) = &scenario.disaster {
        defaults.push(("disaster", for_disaster(disaster, scenario)));
    }

    defaults
}

fn for_surge(surge: Surge, scenario: &Scenario) -> Table {
    // The deadline must outlast the surge's queues, or retries would multiply its load.
    let mut keys = toml! {
        [clients]
        attempt_deadline = "2s"
        connection_calls_max = 256
        buyers_in_flight_max = 50000
    };

    if surge.times_capacity != Multiple::OFF {
        merge(&mut keys, &toml! { traffic.times_capacity = 0.3 });
    }

    if scenario.portals.is_some_and(|portals| portals.webhooks.is_some()) {
        // An event from the start of the peak is due when the queue must have drained.
        let bound = Span::from(surge.lasts.get().saturating_add(surge.drained_within.get()));
        let bound = bound.to_string();
        merge(&mut keys, &toml! { portals.webhooks.surge_delivered_within = bound });
    }
    keys
}

fn for_disaster(disaster: &Disaster, scenario: &Scenario) -> Table {
    // Buyers think for longer than the lag, so the new cluster gets payments for kept orders.
    let mut keys = toml! { traffic = { think_time_max = "6s", payment_window = "12s" } };

    // Some series must stay on sale after the disaster.
    if !disaster.successors.is_empty() {
        return keys;
    }
    match disaster.kind {
        DisasterKind::LoseAll if disaster.floors.is_empty() => {
            let leases = toml! {
                [cluster.config.backup]
                archive_interval = "1s"
                serial_leases = true
            };
            merge(&mut keys, &leases);
        }
        DisasterKind::LoseAll => {}
        DisasterKind::LoseMajority => {
            let first = scenario.traffic.series.iter().take(1);
            let floors: Vec<String> = first.map(|series| series.code.clone()).collect();
            merge(&mut keys, &toml! { disaster.floors = floors });
        }
    }
    keys
}

impl Scenario {
    /// Returns a line of TOML for each key that has a derived default, with its value in this
    /// scenario.
    #[must_use]
    pub fn derived_settings(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let values = Value::try_from(self).expect("a scenario is a TOML table");
        list(&all(self), &values, "", &mut lines);
        lines
    }
}

/// Adds a line for each key of `keys`, at any depth, with its value in `values`.
fn list(keys: &Table, values: &Value, prefix: &str, lines: &mut Vec<String>) {
    for (key, default) in keys {
        let Some(value) = values.get(key) else { continue };
        match default {
            Value::Table(keys) => list(keys, value, &format!("{prefix}{key}."), lines),
            _ => lines.push(format!("{prefix}{key} = {value}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::tests::{assert_defaults_can_be_written_out, mine};
    use crate::{Scenario, Span};

    fn with(tables: &str) -> Scenario {
        Scenario::parse(&mine(tables)).unwrap_or_else(|error| panic!("{tables}: {error}"))
    }

    #[test]
    fn empty_table_turns_its_feature_on() {
        for tables in [
            "[refunds]",
            "[documents]",
            "[portals]",
            "[portals.webhooks]",
            "[portals.flood]",
            "[traffic.bulk]",
            "[surge]",
            "[surge]\n[portals.webhooks]",
            "[balancer.purchases]",
            "[disaster]",
            "[disaster]\nkind = 'lose-majority'",
            "[refunds]\n[documents]\n[portals.webhooks]\n[disaster]",
        ] {
            assert_ne!(with(tables), with(""), "{tables}");
            assert_defaults_can_be_written_out(&mine(tables));
        }
    }

    #[test]
    fn given_key_wins_and_is_listed() {
        assert_eq!(
            with("[refunds]\n[cluster.config.refunds]\nper_second = 7").derived_settings().concat(),
            [
                "cluster.config.refunds.per_second = 7",
                "cluster.config.refunds.request_timeout = \"2s\"",
                "cluster.config.refunds.retry_interval = \"1s\"",
            ]
            .concat()
        );
    }

    #[test]
    fn surge_has_the_default_drills_settings_unless_its_rate_is_fixed() {
        let (default_drill, _) = Scenario::load("casn2024-leader-kill").unwrap();
        let scaled = with("[surge]\n[portals.webhooks]");
        assert_eq!((scaled.surge, scaled.portals), (default_drill.surge, default_drill.portals));
        assert_eq!(scaled.traffic.times_capacity, default_drill.traffic.times_capacity);
        assert_eq!(with("surge.times_capacity = false").probe_rate_max(), None);

        let webhooks = with("surge.lasts = '3s'\n[portals.webhooks]").portals.unwrap().webhooks;
        assert_eq!(webhooks.unwrap().surge_delivered_within, Some(Span::from_millis(13_000)));
    }

    #[test]
    fn real_load_balancer_gets_purchases_and_tls() {
        let scenario = with("balancer.program = 'nginx'");

        assert!(scenario.purchases().is_some() && scenario.cluster.tls);
        assert!(!with("[balancer.purchases]").cluster.tls);
    }

    #[test]
    fn a_series_stays_on_sale_after_a_disaster() {
        assert!(with("[disaster]").cluster.has_serial_leases());
        assert!(!with("disaster.floors = ['EM2']").cluster.has_serial_leases());
        assert!(with("disaster.kind = 'lose-majority'").disaster.unwrap().floors.contains("EM1"));
    }
}
