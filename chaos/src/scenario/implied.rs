//! Implied settings: the keys of other tables that a feature's defaults rely on.
//!
//! The default `refunds.stall_max`, for example, suits only nodes that retry quickly. A table
//! implies such settings if it omits one of its main keys. A table with all of them implies
//! nothing, so a complete scenario, such as a serialised one, means exactly what it says.

use toml::{Table, toml};

use crate::{Disaster, DisasterKind, Scenario, merge};

/// Returns the settings that `file` implies. `scenario` is the same file, read without them.
pub(crate) fn settings(file: &Table, scenario: &Scenario) -> Table {
    let mut implied = Table::new();
    let mut imply = |settings: Table| merge(&mut implied, &settings);

    let refund_keys = ["at_least", "transfer_delay_max", "notice_delay_max", "stall_max"];
    if omits_any(file, "refunds", &refund_keys) {
        imply(toml! {
            [cluster.config.refunds]
            request_timeout = "2s"
            retry_interval = "1s"
            per_second = 1000
        });
        if scenario.disaster.is_some() {
            imply(toml! { traffic.shares.settle_refund = "0%" });
        }
    }

    if omits_any(file, "traffic.bulk", &["orders", "series", "batch", "senders", "within"]) {
        // Single calls wait behind the batches.
        imply(toml! { clients.attempt_deadline = "2s" });
    }

    if omits_any(file, "calls.surge", &["at", "ramp", "lasts", "orders", "drained_within"]) {
        // The deadline must outlast the surge's queues, or retries would multiply its load.
        imply(toml! {
            [clients]
            attempt_deadline = "2s"
            connection_calls_max = 256
            buyers_in_flight_max = 50000
        });
    }
    if omits_any(file, "calls.surge", &["orders"]) {
        imply(toml! { calls.surge.times_capacity = 3 });
        if scenario.traffic.times_served.is_none() {
            imply(toml! { traffic.capacity_share = "30%" });
        }
    }

    let has_program = scenario.balancer_program().is_some();
    let lacks_purchases = has_program && omits_any(file, "calls.balancer", &["purchases"]);
    let purchase_keys = ["rate", "succeed", "grace"];
    if lacks_purchases || omits_any(file, "calls.balancer.purchases", &purchase_keys) {
        // A whole purchase must fit in the deadline.
        imply(toml! {
            calls.balancer.purchases = {}
            clients.attempt_deadline = "2s"
            cluster.tls = has_program
        });
    }

    let flood_keys = ["times_capacity", "orders", "batch", "senders", "others_keep"];
    if omits_any(file, "portals.flood", &flood_keys) {
        // A stream carries no portal's key.
        imply(toml! {
            traffic.shares.through_stream = "0%"
            clients.attempt_deadline = "5s"
        });
    }

    if let Some(disaster) = &scenario.disaster
        && omits_any(file, "disaster", &["kind", "at", "lag"])
    {
        // Buyers think for longer than the lag, so the new cluster gets payments for kept orders.
        imply(toml! { traffic = { think_time_max = "6s", payment_window = "12s" } });
        imply(series_after(disaster, scenario));
    }

    implied
}

/// Returns settings that keep a series on sale after the disaster, unless the scenario has its own.
fn series_after(disaster: &Disaster, scenario: &Scenario) -> Table {
    if !disaster.floors.is_empty() || !disaster.successors.is_empty() {
        return Table::new();
    }

    match disaster.kind {
        DisasterKind::LoseAll => toml! {
            [cluster.config.backup]
            archive_interval = "1s"
            serial_leases = true
        },
        DisasterKind::LoseMajority => {
            let first = scenario.traffic.series.iter().take(1);
            let floors: Vec<String> = first.map(|series| series.code.clone()).collect();
            toml! { disaster.floors = floors }
        }
    }
}

/// Whether `file` has the table at the dotted `path`, and that table lacks one of `keys`.
fn omits_any(file: &Table, path: &str, keys: &[&str]) -> bool {
    let table = path.split('.').try_fold(file, |table, name| table.get(name)?.as_table());
    table.is_some_and(|table| keys.iter().any(|key| !table.contains_key(*key)))
}

#[cfg(test)]
mod tests {
    use crate::{Scenario, Share};

    fn with(tables: &str) -> Scenario {
        let text = format!(
            "name = 'mine'
            hypothesis = 'it holds'
            phases = {{ warm_up = '2s', faults = '20s', settle = '6s' }}
            [cluster]
            nodes = 3
            [traffic]
            like = 'ordinary'
            {tables}"
        );
        Scenario::parse(&text).unwrap_or_else(|error| panic!("{tables}: {error:#}"))
    }

    #[test]
    fn empty_table_turns_its_feature_on_and_survives_serialisation() {
        for tables in [
            "[refunds]",
            "[documents]",
            "[portals]",
            "[portals.webhooks]",
            "[portals.flood]",
            "[traffic.bulk]",
            "[calls.surge]",
            "[calls.balancer.purchases]",
            "[disaster]",
            "[refunds]\n[documents]\n[portals.webhooks]\n[disaster]",
        ] {
            let scenario = with(tables);
            let text = toml::to_string(&scenario).unwrap();

            assert_ne!(scenario, with(""), "{tables}");
            assert_eq!(Scenario::parse(&text).unwrap(), scenario, "{tables}");
        }
    }

    #[test]
    fn given_key_wins_over_an_implied_one() {
        let scenario = with("[refunds]\n[cluster.config.refunds]\nper_second = 7");

        assert_eq!(scenario.cluster.config["refunds"]["per_second"].as_integer(), Some(7));
        assert_eq!(scenario.refund_times().request_timeout.as_secs(), 2);
    }

    #[test]
    fn complete_table_implies_nothing() {
        for tables in [
            "[refunds]\nat_least = 1\ntransfer_delay_max = '1s'\nnotice_delay_max = '1s'\n\
             stall_max = '45s'",
            "[disaster]\nkind = 'lose-all'\nat = '4s'\nlag = '3s'",
        ] {
            assert_eq!(Scenario { refunds: None, disaster: None, ..with(tables) }, with(""));
        }
    }

    #[test]
    fn surge_follows_the_capacity_unless_it_has_a_rate() {
        let (default_drill, _) = Scenario::load("casn2024-leader-kill").unwrap();
        let scaled = with("[calls.surge]");
        assert_eq!(scaled.surge(), default_drill.surge());
        assert_eq!(scaled.traffic.capacity_share, Some(Share::from_percent(30)));

        let fixed = with("[calls.surge]\norders = '900/s'");
        assert_eq!(fixed.surge().unwrap().times_capacity, None);
        assert_eq!(fixed.traffic.capacity_share, None);
    }

    #[test]
    fn real_load_balancer_gets_purchases_and_tls() {
        let scenario = with("[calls.balancer]\nprogram = 'nginx'");

        assert!(scenario.balancer().unwrap().purchases.is_some());
        assert!(scenario.cluster.tls);
        assert!(!with("[calls.balancer.purchases]").cluster.tls);
    }

    #[test]
    fn a_series_stays_on_sale_after_a_disaster() {
        assert!(with("[disaster]").cluster.has_serial_leases());
        assert!(!with("[disaster]\nfloors = ['EM2']").cluster.has_serial_leases());

        let recovery = with("[disaster]\nkind = 'lose-majority'").disaster.unwrap();
        assert!(recovery.floors.contains("EM1"));
    }
}
