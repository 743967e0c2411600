//! Scenarios of release 0.6.0 and earlier, whose keys and defaults differ from today's.
//!
//! A user's file is refused, with the change to make. The file of a stored run is translated, so
//! that it means what it meant in that run.

mod faults;

use anyhow::{Context, bail, ensure};
use toml::{Table, Value, toml};

use crate::traffic::Preset;
use crate::{DisasterKind, Scenario, Share, derived, merge};

/// Each former key, and what replaces it.
const REPLACED: [(&str, &str); 4] = [
    ("calls.surge", "[surge], and add times_capacity = false for a fixed rate"),
    ("calls.balancer", "[balancer]"),
    ("traffic.capacity_share", "traffic.times_capacity, such as 0.3 for 30%"),
    ("traffic.times_served", ORDINARY_SURGE),
];
const ORDINARY_SURGE: &str = "[surge] with buyers = \"ordinary\" and times_capacity";

/// The keys that `[traffic]` needed without `like`. It then had no other behaviour.
const PLAIN_KEYS: &str = "arrivals orders stamps_per_order_min stamps_per_order_max accounts \
                          payment_window think_time_max notice_delay_max repeat_delay_max series";

/// A table with all of these keys derived no defaults.
const MAIN_KEYS: [(&str, &str); 6] = [
    ("refunds", "at_least transfer_delay_max notice_delay_max stall_max"),
    ("traffic.bulk", "orders series batch senders within"),
    ("surge", "at ramp lasts orders drained_within"),
    ("balancer.purchases", "rate succeed grace"),
    ("portals.flood", "times_capacity orders batch senders others_keep"),
    ("disaster", "kind at lag"),
];

/// The mean rate of `arrivals = "surge"`, as a share of its peak.
const SURGE_MEAN: f64 = 2.45 / 3.0;

fn find<'a>(file: &'a Table, path: &str) -> Option<&'a Value> {
    let mut keys = path.split('.');
    let top = file.get(keys.next()?)?;
    keys.try_fold(top, |value, key| value.get(key))
}

fn has_all(file: &Table, table: &str, keys: &str) -> bool {
    keys.split(' ').all(|key| find(file, &format!("{table}.{key}")).is_some())
}

fn take(file: &mut Table, table: &str, key: &str) -> Option<Value> {
    file.get_mut(table)?.as_table_mut()?.remove(key)
}

fn has_surge_arrivals(file: &Table) -> bool {
    find(file, "traffic.arrivals").and_then(Value::as_str) == Some("surge")
}

/// Refuses a user's file that has a former key, or whose traffic would now be a different one.
pub(crate) fn refuse_former_keys(file: &Table) -> anyhow::Result<()> {
    if let Some((old, new)) = REPLACED.iter().find(|(old, _)| find(file, old).is_some()) {
        bail!("{old} has been replaced: write {new}");
    }
    ensure!(
        !has_surge_arrivals(file),
        "traffic.arrivals = \"surge\" has been replaced: write {ORDINARY_SURGE}"
    );

    if let Some(Value::Table(given)) = file.get("traffic")
        && !given.contains_key("like")
        && has_all(file, "traffic", PLAIN_KEYS)
    {
        let mut ordinary = Preset::Ordinary.additions();
        merge(&mut ordinary, given);
        ensure!(
            ordinary == *given,
            "traffic.like now has the default \"ordinary\", which adds behaviours that this \
             file leaves out: write like = \"plain\" to go without them, or like = \"ordinary\""
        );
    }
    Ok(())
}

/// Returns a stored file with today's keys, and with each default of its time written out.
pub(crate) fn upgrade(mut file: Table) -> anyhow::Result<Table> {
    faults::upgrade_faults(&mut file);
    for table in ["surge", "balancer"] {
        let moved = take(&mut file, "calls", table);
        file.extend(moved.map(|keys| (table.to_owned(), keys)));
    }
    upgrade_rates(&mut file)?;
    if find(&file, "traffic.like").is_none() {
        merge(&mut file, &toml! { traffic.like = "plain" });
    }
    if find(&file, "portals.webhooks").is_some() && file.contains_key("surge") {
        // No run is this long.
        merge(&mut file, &toml! { portals.webhooks.surge_delivered_within = "1day" });
    }

    let given: Scenario = file.clone().try_into()?;
    let mut whole = Table::try_from(&given)?;
    merge(&mut whole, &node_defaults(&given));
    for (table, defaults) in derived::by_table(&given) {
        if MAIN_KEYS.iter().any(|(name, keys)| *name == table && !has_all(&file, table, keys)) {
            merge(&mut whole, &defaults);
        }
    }
    merge(&mut whole, &file);
    Ok(whole)
}

/// Translates the three keys that scaled a rate to the capacity.
fn upgrade_rates(file: &mut Table) -> anyhow::Result<()> {
    let is_surge_scaled = file.contains_key("surge") && find(file, "surge.orders").is_none();
    let times = if let Some(share) = take(file, "traffic", "capacity_share") {
        let share: Share = share.try_into().context("traffic.capacity_share")?;
        Some(f64::from(share.ppm()) / f64::from(Share::WHOLE))
    } else if let Some(peak) = take(file, "traffic", "times_served") {
        Some(peak.try_into::<f64>().context("traffic.times_served")? * SURGE_MEAN)
    } else {
        is_surge_scaled.then_some(0.3)
    };

    let has_multiple = is_surge_scaled || find(file, "surge.times_capacity").is_some();
    if file.contains_key("surge") && (times.is_none() || !has_multiple) {
        merge(file, &toml! { surge.times_capacity = false });
    }
    let times = times.map_or(Value::Boolean(false), Value::Float);
    merge(file, &toml! { traffic.times_capacity = times });

    if has_surge_arrivals(file) {
        let curve = toml! {
            traffic.arrivals = "curve"
            curve.points = [[0, 1], [15, 1], [40, 3], [100, 3]]
        };
        merge(file, &curve);
    }
    Ok(())
}

/// The settings that the nodes had where today's tool derives others.
fn node_defaults(scenario: &Scenario) -> Table {
    let mut keys = Table::new();
    if scenario.refunds.is_some() {
        keys = toml! {
            [cluster.config.refunds]
            request_timeout = "20s"
            retry_interval = "1min"
            per_second = 10
        };
    }
    if scenario.disaster.as_ref().is_some_and(|disaster| disaster.kind == DisasterKind::LoseAll) {
        let backup = toml! {
            [cluster.config.backup]
            archive_interval = "10s"
            serial_leases = false
        };
        merge(&mut keys, &backup);
    }
    keys
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::mine;
    use crate::{Arrivals, Span};

    /// Also checks that `shrink` can write the scenario, and that its file means the same.
    fn stored(keys: &str) -> Scenario {
        let scenario = Scenario::parse_former(&mine(keys)).unwrap();
        assert_eq!(Scenario::parse(&toml::to_string(&scenario).unwrap()).unwrap(), scenario);
        scenario
    }

    #[test]
    fn former_key_is_refused_with_its_replacement() {
        for (keys, expected) in [
            ("[calls.surge]", "write [surge]"),
            ("[calls.balancer.purchases]", "write [balancer]"),
            ("traffic.capacity_share = '30%'", "write traffic.times_capacity"),
            ("traffic.times_served = 3", ORDINARY_SURGE),
            ("traffic.arrivals = 'surge'", ORDINARY_SURGE),
        ] {
            let error = Scenario::parse(&mine(keys)).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn complete_traffic_without_a_preset_is_refused_if_its_meaning_would_change() {
        let plain = include_str!("../../../scenarios/traffic/plain.toml");
        let keys = plain.replace("[[series]]", "[[traffic.series]]");
        let with = |like: &str| Scenario::parse(&mine(&format!("[traffic]\n{like}\n{keys}")));

        assert!(with("").unwrap_err().to_string().contains("write like = \"plain\""));
        assert_eq!(with("like = 'plain'").unwrap(), stored(&format!("[traffic]\n{keys}")));
    }

    #[test]
    fn stored_rates_scale_as_they_did() {
        for (keys, expected) in [
            ("[calls.surge]", (300, Some(3_000))),
            ("calls.surge.orders = '9000/s'", (9_000, Some(9_000))),
            ("calls.surge = { orders = '9000/s', times_capacity = 2 }", (9_000, Some(9_000))),
            ("traffic.capacity_share = '50%'\ncalls.surge.orders = '9000/s'", (500, Some(9_000))),
            ("traffic.arrivals = 'surge'\ntraffic.times_served = 3", (2_450, None)),
        ] {
            let sized = stored(&format!("traffic.orders = '9000/s'\n{keys}")).where_served(1_000);
            let peak = sized.surge.map(|surge| surge.orders.per_second());
            assert_eq!((sized.traffic.orders.per_second(), peak), expected, "{keys}");
        }
        assert_eq!(stored("traffic.arrivals = 'surge'").traffic.arrivals, Arrivals::Curve);
    }

    #[test]
    fn stored_file_keeps_the_defaults_of_its_time() {
        assert_eq!(stored("").traffic.policy, None);
        assert!(stored("traffic.like = 'ordinary'").traffic.policy.is_some());

        assert!(stored("[disaster]").cluster.has_serial_leases());
        let complete = stored("disaster = { kind = 'lose-all', at = '4s', lag = '3s' }");
        assert!(!complete.cluster.has_serial_leases());
        assert_eq!(complete.traffic.think_time_max, Span::from_millis(100));

        let timeout_s = |keys| stored(keys).refund_times().request_timeout.as_secs();
        let complete = "[refunds]\nat_least = 1\ntransfer_delay_max = '1s'\n\
                        notice_delay_max = '1s'\nstall_max = '45s'";
        assert_eq!(["[refunds]", complete].map(timeout_s), [2, 20]);
    }
}
