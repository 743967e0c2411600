//! Tests of scenario parsing and validation.

use super::*;

/// The shortest scenario, with these further keys.
pub(crate) fn mine(keys: &str) -> String {
    format!("name = 'mine'\nhypothesis = 'it holds'\nphases.faults = '20s'\n{keys}")
}

/// A built-in scenario, with the keys of `change` merged in.
fn changed(name: &str, change: &str) -> Result<Scenario, String> {
    let mut file: toml::Table = Scenario::load(name).unwrap().1.parse().unwrap();
    merge(&mut file, &change.parse().unwrap());
    Scenario::parse(&file.to_string()).map_err(|error| format!("{error:#}"))
}

/// Asserts that each change of a built-in scenario is refused, with these words.
#[track_caller]
pub(crate) fn assert_refused(name: &str, rows: &[(&str, &str)]) {
    for (change, expected) in rows {
        let error = changed(name, change).expect_err(change);
        assert!(error.contains(expected), "{change}: {error}");
    }
}

/// Writes out the values of each table in turn, and then those of all.
pub(crate) fn assert_defaults_can_be_written_out(text: &str) {
    /// The values of each table on their own, each under the path of its table.
    fn parts(whole: &toml::Table) -> Vec<toml::Table> {
        let mut all = vec![whole.clone().into_iter().filter(|(_, it)| !it.is_table()).collect()];
        for (key, value) in whole {
            let inner = value.as_table().map(parts).unwrap_or_default().into_iter();
            all.extend(inner.map(|part| [(key.clone(), part.into())].into_iter().collect()));
        }
        all
    }
    let resolved = |text: &str| {
        let mut scenario = Scenario::parse(text).unwrap();
        scenario.network.back_end = Some(scenario.back_end());
        scenario.required.faults.extend(scenario.required_counts());
        scenario
    };

    let scenario = resolved(text);
    let file: toml::Table = text.parse().unwrap();
    let whole = toml::Table::try_from(&scenario).unwrap();
    for part in parts(&whole) {
        let mut longer = file.clone();
        merge(&mut longer, &part);
        assert_eq!(resolved(&longer.to_string()), scenario, "{part}");
    }
    assert_eq!(resolved(&whole.to_string()), scenario);
}

#[test]
fn writing_out_the_defaults_changes_no_shipped_scenario() {
    let soak = ("soak", include_str!("../../scenarios/soak.toml"));
    for (_, text) in BUILT_IN.into_iter().chain([soak]) {
        assert_defaults_can_be_written_out(text);
    }
}

#[test]
fn first_scenario_of_the_manual_has_six_keys() {
    let page = include_str!("../../../docs/drills/scenarios.md");
    let text = page.split("```").nth(1).unwrap().strip_prefix("toml").unwrap();
    assert_eq!(text.matches(" = ").count(), 6);

    let scenario = Scenario::parse(text).unwrap();
    let Phases { warm_up, settle, .. } = scenario.phases;
    assert_eq!((scenario.cluster.nodes, warm_up.ms(), settle.ms()), (3, 2_000, 6_000));
    assert_eq!(scenario.traffic, Scenario::load("isolate-leader").unwrap().0.traffic);
    assert!(scenario.requires(scenario.faults.at[0].kind));
}

#[test]
fn built_in_scenarios_are_valid_and_match_file_names() {
    for (name, text) in BUILT_IN {
        let scenario = Scenario::parse(text).unwrap_or_else(|error| panic!("{name}: {error:#}"));
        assert_eq!(scenario.name, name);
    }
}

/// V15 compares at least 50 orders and 50 payments from before the faults with as many from after
/// them. The margin allows for buyers who do not pay, and for a last fault that heals late.
#[test]
fn built_in_scenarios_have_enough_orders_around_their_faults() {
    const ORDERS_MIN: u64 = 75;
    const LATE_HEAL_MS: u64 = 1_000;

    for (name, text) in BUILT_IN {
        let Scenario { phases, traffic, faults, bounds, .. } = Scenario::parse(text).unwrap();
        if faults.kinds().next().is_none() {
            continue;
        }

        let unmeasured_ms = bounds.whole_again.ms() + bounds.p99_floor.ms() + LATE_HEAL_MS;
        let after_ms = phases.settle.ms().saturating_sub(unmeasured_ms);
        for period_ms in [phases.warm_up.ms(), after_ms] {
            let orders = period_ms * u64::from(traffic.orders.per_second()) / 1_000;
            assert!(orders >= ORDERS_MIN, "{name}: {orders} orders in {period_ms} ms");
        }
    }
}

#[test]
fn error_names_the_key_and_what_it_may_be() {
    assert_refused(
        "smoke",
        &[
            ("phases.cool_down = '3s'", "unknown key `cool_down`"),
            ("phases.warm_up = '2'", "not a duration"),
            ("phases.warm_up = 2", "phases.warm_up"),
            ("provokes = ['out-of-ink']", "out-of-ink"),
            ("cluster.cpu = '0.5%'", "cluster.cpu must be 1% to 100%, but is 0.5%"),
            ("traffic.like = 'sunday'", "`sunday`; expected one of "),
            ("traffic.shares.cancl = '3%'", "cancl"),
            ("traffic.payment_window = '10ms'", "traffic.payment_window must be 1s to"),
            ("traffic.repeat_delay_max = '10min'", "guards.wall_time must be 10m"),
            ("traffic.reconcile = true", "traffic.reconcile needs"),
            ("traffic.times_capacity = 0", "traffic.times_capacity: must be above 0 and at most"),
            ("traffic.times_capacity = 11", "or false for a fixed rate, but is 11"),
            ("traffic.times_capacity = nan", "must be above 0"),
            ("traffic.times_capacity = '30%'", "must be above 0"),
            ("surge.times_capacity = true", "must be above 0"),
            ("surge.lasts = '0s'", "surge.lasts must be"),
            ("surge.drained_within = '5min'", "but phases.faults is"),
            ("calls.stamp_bulk = true", "needs [traffic.bulk]"),
            ("required.snapshot_instals = 1", "snapshot_instals"),
            ("required.kill-leader = 100", "required.kill-leader"),
            ("guards.quorum_margin = 2", "guards.quorum_margin must be 0 to 1, but is 2"),
            ("guards.no_contact = '10ms'", "guards.no_contact must be 1s to"),
            ("guards.money_at_risk = { above_idr = 1, lasts = '5s', after = '1s' }", "after"),
            ("guards.money_at_risk = { above_idr = 1, lasts = '5h' }", "lasts must be 0s to 4h"),
        ],
    );
}

#[test]
fn optional_keys_take_effect() {
    let with = |change| changed("smoke", change).unwrap();
    assert!(with("cluster.cpu = '20%'").needs_groups());
    assert_eq!(with("required.snapshot_installs = 2").required.snapshot_installs, 2);
    assert_eq!(with("guards.quorum_margin = 1").guards.nodes_left_min(3), Some(3));
    assert_eq!(with("").guards.nodes_left_min(3), None);
}

#[test]
fn traffic_preset_fills_omitted_keys() {
    let (bridge, _) = Scenario::load("bridge").expect("built in");
    let (pause, _) = Scenario::load("pause-leader").expect("built in");
    assert_ne!(bridge.traffic.orders, pause.traffic.orders);
    assert_eq!(
        Shares { through_rest: Share::from_percent(30), ..bridge.traffic.shares },
        pause.traffic.shares
    );

    let plain = with_faults("traffic.like = 'plain'").unwrap().traffic;
    assert_eq!((plain.shares, plain.policy, plain.audit_interval), (Shares::default(), None, None));
}

#[test]
fn fault_parameters_and_cluster_size_are_validated() {
    assert!(
        with_fault("slow-leader", "delay = \"5ms\"")
            .is_ok_and(|scenario| scenario.faults.need_network())
    );
    for (kind, more, expected) in [
        ("slow-leader", "", "needs a value for delay"),
        ("clock-ahead-leader", "", "needs a value for offset"),
        ("clock-ahead-leader", "offset = \"25h\"", "faults.at.offset must be"),
        ("kill-leader", "offset = \"1h\"", "does not take offset"),
        ("crash-leader", "", "needs a value for point"),
        ("crash-leader", "point = \"log.append\"", "is not a crash point"),
        ("kill-leader", "point = \"log.append.before_done\"", "does not take point"),
        ("slow-leader", "delay = \"5min\"", "faults.at.delay must be"),
        ("mute-leader", "delay = \"5ms\"", "does not take delay"),
        ("majorities-ring", "", "needs a cluster of at least 5"),
        ("kill-minority", "", "needs a cluster of at least 5"),
    ] {
        let error = with_fault(kind, more).expect_err(kind);
        assert!(error.contains(expected), "{error}");
    }
}

fn with_faults(tables: &str) -> Result<Scenario, String> {
    Scenario::parse(&mine(tables)).map_err(|error| format!("{error:#}"))
}

/// A scenario with one timed fault, which has the keys in `more` too.
fn with_fault(kind: &str, more: &str) -> Result<Scenario, String> {
    with_faults(&format!("[[faults.at]]\nkind = '{kind}'\nat = '1s'\nlasts = '1s'\n{more}"))
}

#[test]
fn interrupted_replacement_needs_crash_points_and_takes_the_leader_down() {
    assert!(with_fault("interrupt-replacement", "").unwrap().faults.need_controls());
    let error = with_fault("interrupt-replacement", "[guards]\nquorum_margin = 0").unwrap_err();
    assert!(error.contains("the leader down too"), "{error}");
}

#[test]
fn lasts_is_one_value_or_a_range_and_optional_if_nothing_is_undone() {
    let random = |keys: &str| {
        let scenario = with_faults(&format!("faults.random = [{{ count = 1, kind = {keys} }}]"))?;
        Ok::<_, String>(scenario.faults.random[0].lasts().to_string())
    };
    for (keys, expected) in [
        ("'kill-leader', lasts = '2s'", "2s"),
        ("'kill-leader', lasts = '1s..2s'", "1s..2s"),
        ("'kill-leader', lasts_min = '1s', lasts_max = '2s'", "1s..2s"),
        ("'finalize-upgrade'", "0s"),
    ] {
        assert_eq!(random(keys).unwrap(), expected);
    }
    for (keys, expected) in [
        ("'kill-leader'", "kill-leader needs a value for lasts"),
        ("'kill-leader', lasts = '2s..1s'", "put the shorter time first"),
        ("'kill-leader', lasts = '1..2s'", "is not a duration"),
        ("'kill-leader', lasts = '1s', lasts_max = '2s'", "give either lasts, or"),
    ] {
        let error = random(keys).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn one_of_each_timed_kind_is_required_by_default() {
    let required = |tables: &str| -> Vec<(&str, u32)> {
        let faults = "faults.at = [{ kind = 'kill-leader', at = '1s', lasts = '1s', every = '9s' }]
            faults.random = [
                { kind = 'pause-leader', count = 2, lasts = '1s' },
                { kind = 'drain-leader', count = 0, lasts = '1s' },
            ]";
        let counts = with_faults(&format!("{faults}\n{tables}")).unwrap().required_counts();
        counts.into_iter().map(|(kind, count)| (kind.name(), count)).collect()
    };
    assert_eq!(required(""), [("kill-leader", 1), ("pause-leader", 1)]);
    assert_eq!(required("required.kill-leader = 3"), [("kill-leader", 3), ("pause-leader", 1)]);
    assert_eq!(required("required.kill-leader = 0"), [("pause-leader", 1)]);
    assert_eq!(required("traffic.bulk = {}"), []);
    assert!(Scenario::load("paid-and-paused").unwrap().0.required_counts().is_empty());
}

#[test]
fn faults_choose_their_back_end() {
    let back_end = |kinds: [&str; 2]| {
        let [first, second] = kinds.map(|kind| format!("{{ at = '1s', lasts = '1s', {kind} }}"));
        with_faults(&format!("faults.at = [{first}, {second}]")).map(|it| it.back_end())
    };
    let dead = "kind = 'dead-machine'";
    let slow = "kind = 'slow-follower', delay = '5ms'";

    assert_eq!(back_end([slow, slow]), Ok(BackEnd::Proxies));
    assert_eq!(back_end([dead, dead]), Ok(BackEnd::Nftables));
    assert_eq!(back_end([dead, slow]), Ok(BackEnd::Switch));
    assert!(back_end([dead, "kind = 'reset-leader'"]).unwrap_err().contains("of its own"));
}

#[test]
fn lost_disk_can_be_combined_with_network_faults() {
    assert!(
        with_fault("lose-disk-follower", "").is_ok_and(|scenario| !scenario.faults.need_disks())
    );
    let cut = "[[faults.at]]\nkind = \"isolate-leader\"\nat = \"9s\"\nlasts = \"1s\"\n";
    for network in [cut, "[network]\nback_end = \"switch\"\n"] {
        assert!(with_fault("lose-disk-follower", network).unwrap().needs_network());
    }
    let error = with_fault("lose-disk-follower", "offset = \"1h\"").expect_err("it has none");
    assert!(error.contains("lose-disk-follower does not take offset"), "{error}");
}

#[test]
fn limit_must_match_fault_kind() {
    let cpu = "limit = { cpu = \"10%\" }";
    let memory = "limit = { memory = \"32MiB\" }";
    let descriptors = "limit = { descriptors = 4 }";
    assert!(
        with_fault("limit-cpu-leader", cpu)
            .is_ok_and(|one| one.faults.need_groups() && !one.faults.need(Mechanism::Descriptors))
    );
    assert!(with_fault("limit-memory-follower", memory).is_ok_and(|one| one.faults.need_groups()));
    assert!(
        with_fault("limit-descriptors-leader", descriptors)
            .is_ok_and(|one| one.faults.need(Mechanism::Descriptors))
    );
    for (kind, limit, expected) in [
        ("limit-cpu-leader", "", "limit-cpu-leader needs a value for limit"),
        ("kill-leader", cpu, "kill-leader does not take limit"),
        ("limit-cpu-leader", memory, "limit-cpu-leader does not take limit.memory"),
        ("limit-memory-leader", descriptors, "limit-memory-leader does not take limit.descriptors"),
        (
            "limit-cpu-follower",
            "limit = { cpu = \"0.5%\" }",
            "faults.at.limit.cpu must be 1% to 100%, but is 0.5%",
        ),
        (
            "limit-memory-leader",
            "limit = { memory = \"4KiB\" }",
            "faults.at.limit.memory (bytes) must be 1048576 to",
        ),
        (
            "limit-descriptors-leader",
            "limit = { descriptors = 257 }",
            "faults.at.limit.descriptors must be 0 to 256",
        ),
        ("limit-cpu-leader", "limit = { disk = \"10%\" }", "unknown name `disk`"),
    ] {
        let error = with_fault(kind, limit).expect_err(kind);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn rates_follow_the_capacity_up_to_their_limits() {
    let (scenario, _) = Scenario::load("casn2024-leader-kill").unwrap();
    let rates = |capacity| {
        let sized = scenario.where_served(capacity);
        assert_eq!(sized.probe_rate_max(), None, "`shrink` relies on fixed rates");
        [sized.traffic.orders, sized.surge.unwrap().orders].map(Rate::per_second)
    };
    assert_eq!([0, 1_000, u32::MAX].map(rates), [[1, 1], [300, 3_000], [2_400, 12_000]]);
    assert_eq!(rates(scenario.probe_rate_max().unwrap().per_second()), rates(u32::MAX));

    let (fixed, _) = Scenario::load("smoke").expect("built in");
    assert_eq!(fixed.where_served(1), fixed);
}

#[test]
fn provoked_failures_combine_traffic_and_declared_ones() {
    use FailureOf2024::{BurnedStamp, PaidButNoQuota, PaidTwice, Unknown};
    let provoked = |keys| with_faults(keys).unwrap().provoked().into_iter().collect::<Vec<_>>();
    assert_eq!(provoked(""), [PaidButNoQuota, PaidTwice, Unknown]);
    assert_eq!(
        provoked("traffic = { orders = '5/s', shares.settle_refund = '0%' }"),
        [PaidButNoQuota],
        "two double payments may both meet an order that was not issued"
    );
    let named = provoked("provokes = ['burned-stamp']");
    assert_eq!(named, [PaidButNoQuota, PaidTwice, BurnedStamp, Unknown]);
}

#[test]
fn conditions_and_their_overlapping_faults_are_validated() {
    let with = |key: &str, value: &str| {
        let text =
            BUILT_IN.iter().find(|(name, _)| *name == "paid-and-paused").expect("built in").1;
        assert!(text.contains(key), "the scenario has no {key}");
        Scenario::parse(&text.replacen(key, value, 1)).map_err(|error| format!("{error:#}"))
    };
    assert!(
        with("times = 4", "times = 4\nwithin = \"15s\"")
            .is_ok_and(|scenario| scenario.faults.need_network())
    );
    let with_fault = |kind: &str, more: &str| {
        let first = "[[faults.when.faults]]\n";
        with(first, &format!("{first}kind = \"{kind}\"\nlasts = \"1s\"\n{more}\n{first}"))
    };
    assert!(with_fault("kill-follower", "").is_ok());
    for (refused, expected) in [
        (with("orders_awaiting_payment", "orders_awaiting"), "orders_awaiting"),
        (with("orders_awaiting_payment = { at_least = 50 }", ""), "names no measure"),
        (with("at_least = 50", "at_least = 0"), "at_least must be 1 to"),
        (
            with("at_least = 50", "at_least = 50, again_below = 51"),
            "again_below must be 1 to 50, but is 51",
        ),
        (with("at_least = 50", "at_least = 50, at_most = 90"), "at_most"),
        (with("times = 4", "times = 0"), "faults.when.times must be 1 to"),
        (with("required = 2", "required = 5"), "faults.when.required must be 0 to 4, but is 5"),
        (
            with("times = 4", "times = 4\nwithin = \"23s\""),
            "faults.when.within must be at most 15s 900ms",
        ),
        (with("apart = \"3s\"", "apart = \"3s\"\npause = \"1s\""), "pause"),
        (with("lasts = \"2s\"", "lasts = \"9s\""), "faults.when.faults.lasts must be 0s to 8s"),
        (with_fault("pause-follower", ""), "pause-leader and pause-follower overlap"),
        (
            with_fault("slow-leader", "delay = \"5ms\""),
            "mute-leader-to-one and slow-leader overlap",
        ),
        (
            with("kind = \"mute-leader-to-one\"", "kind = \"bridge\""),
            "bridge must be the only fault",
        ),
    ] {
        let error = refused.expect_err(expected);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn beside_faults_need_hosts_of_another_group() {
    let with = |kind: &str, lasts: &str| {
        with_faults(&format!(
            "faults.random = [
                {{ kind = 'isolate-leader', count = 2, lasts = '1s..{lasts}' }},
                {{ kind = '{kind}', count = 2, lasts = '1s', beside = true }},
            ]"
        ))
    };
    assert!(with("kill-follower", "2s").is_ok());
    for (kind, lasts, expected) in [
        (
            "mute-leader",
            "2s",
            "each of 2 faults needs its own host, but only 0 can overlap with mute-leader",
        ),
        ("kill-follower", "9s", "faults.random.lasts must be 0s to 8s, but is 9s"),
    ] {
        let error = with(kind, lasts).expect_err(kind);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn packet_faults_need_switch_and_valid_parameters() {
    let with = |back_end: &str, kind: &str, more: &str| {
        with_fault(kind, &format!("{more}\n[network]\nback_end = '{back_end}'"))
    };
    let lossy = "packets = { loss = \"20%\" }";
    let corrupt = "packets = { corrupt = \"1%\", bytes_per_s = \"64KiB\" }";
    assert!(
        with("switch", "lossy-links", &format!("{lossy}\ndelay = \"5ms\""))
            .is_ok_and(|one| one.needs_network())
    );
    assert!(with("switch", "corrupt-links", corrupt).is_ok());
    assert!(with("nftables", "mute-leader", "").is_ok());
    for (back_end, kind, more, expected) in [
        (
            "proxies",
            "lossy-links",
            lossy,
            "lossy-links is not supported by network.back_end \"proxies\"",
        ),
        ("proxies", "dead-machine", "", "on local nodes, it needs \"nftables\""),
        ("nftables", "slow-leader", "delay = \"5ms\"", "slow-leader is not supported"),
        (
            "switch",
            "reset-leader",
            "",
            "reset-leader is not supported by network.back_end \"switch\"",
        ),
        ("switch", "lossy-links", "", "lossy-links needs a value for packets"),
        ("switch", "lossy-links", corrupt, "needs packets.loss above 0%"),
        ("switch", "corrupt-links", lossy, "needs packets.corrupt above 0%"),
        (
            "switch",
            "slow-leader",
            &format!("delay = \"5ms\"\n{lossy}"),
            "slow-leader does not take packets",
        ),
        (
            "switch",
            "lossy-links",
            "packets = { loss = \"51%\" }",
            "packets.loss must be 0% to 50%, but is 51%",
        ),
        (
            "switch",
            "lossy-links",
            "packets = { loss = \"1%\", bytes_per_s = \"1KiB\" }",
            "bytes_per_s (bytes) must be 16384",
        ),
        ("switch", "lossy-links", "packets = { los = \"1%\" }", "unknown key `los`"),
        ("hub", "mute-leader", "", "unknown name `hub`"),
    ] {
        let error = with(back_end, kind, more).expect_err(kind);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn invalid_series_code_is_rejected() {
    let (_, text) = Scenario::load("casn2024-leader-kill").unwrap();
    for code in ["ILO", "em1", "EM", "EMÉ"] {
        let error = Scenario::parse(&text.replace("EM1", code)).unwrap_err().to_string();
        assert!(error.contains("traffic.series: code"), "{error}");
    }
}

#[test]
fn stay_max_covers_longest_delays() {
    let (mut smoke, _) = Scenario::load("smoke").expect("built in");
    // The buyer thinks for 100 ms, and pays up to 1 s after a window of 4 s and a grace period of
    // 2 s. The notification comes after 150 ms and again 2 s later.
    assert_eq!(smoke.stay_max(), Duration::from_millis(9_250));
    smoke.traffic.shares.pay_late = Share::default();
    assert_eq!(smoke.stay_max(), Duration::from_millis(2_250));
}

#[test]
fn tls_changes_nothing_else_and_a_rotation_needs_it() {
    let (mut smoke, text) = Scenario::load("smoke").unwrap();
    smoke.cluster.tls = true;
    assert_eq!(Scenario::with_tls(&text).unwrap().0, smoke);
    assert_refused("certificate-rotation", &[("cluster.tls = false", "needs cluster.tls")]);
}

#[test]
fn reconciliation_needs_the_proxies() {
    let change = "traffic = { reconcile = true, shares.lost_notice = '3%' }";
    assert_refused("isolate-leader-switch", &[(change, "network.back_end")]);
}

#[test]
fn rest_is_off_by_default_and_allowed_in_an_upgrade() {
    let uses_rest = |name| Scenario::load(name).unwrap().0.traffic.uses_rest();
    assert!(!uses_rest("bridge"));
    assert!(uses_rest("rolling-upgrade"));
}

#[test]
fn invalid_bulk_loads_and_repeats_are_rejected() {
    assert_refused(
        "casn2024-full",
        &[
            ("traffic.bulk.orders = 0", "traffic.bulk.orders must be"),
            ("traffic.stamps_per_order_max = 300", "times traffic.stamps_per_order_max"),
            ("traffic.bulk.batch = 1001", "traffic.bulk.batch"),
            ("traffic.bulk.senders = 0", "traffic.bulk.senders"),
            ("traffic.bulk.series = 'C2024'", "traffic.bulk.series"),
            ("traffic.bulk.series = 'EM1'", "choose another code"),
            ("traffic.shares.lost_notice = '5%'", "lost notifications"),
            (
                "faults.at = [{ kind = 'kill-all', at = '0s', lasts = '1s', every = '0s' }]",
                "at.every",
            ),
            ("required.kill-leader = 46", "only 45 are planned"),
            ("calls.stamp_bulk = true\ntraffic.stamps_per_order_max = 5", "order_max must be"),
            ("calls.stamp_bulk = true\ntraffic.bulk.orders = 7000000", "times traffic.bulk.orders"),
        ],
    );
    changed("casn2024-full", "calls.stamp_bulk = true").unwrap();
}

#[test]
fn invalid_refunds_are_rejected() {
    assert_refused(
        "refund-rush",
        &[
            ("refunds.at_least = 0", "refunds.at_least must be"),
            ("refunds.stall_max = '5s'", "refunds.stall_max must be"),
            ("refunds.low_balance = '1min'", "refunds.low_balance must be"),
            ("refunds.daily_cap_idr = 10000", "refunds.daily_cap_idr must be 60000"),
            ("refunds.shares.bounce = '60%'", "refunds.shares.bounce must be at most 50%"),
            ("refunds.shares.lagging_status = '0%'", "must be set together"),
            ("refunds.status_lag = '30s'", "refunds.status_lag must be"),
            ("cluster.config.refunds.request_timeout = '20s'", "stalled_status hides a refund for"),
            ("refunds.shares.bounces = '2%'", "bounces"),
            ("traffic.shares.lost_notice = '4%'", "traffic.shares.lost_notice"),
            ("network.back_end = 'switch'", "cannot reach the provider"),
        ],
    );
    assert_refused("smoke", &[("refunds.shares.lagging_status = '5%'", "must be set together")]);
}

#[test]
fn nodes_allow_for_the_lag_of_the_refund_provider() {
    for name in ["refund-rush", "refund-restore"] {
        let (mut scenario, _) = Scenario::load(name).unwrap();
        let times = scenario.refund_times();
        let lag = scenario.refunds.unwrap().status_lag.unwrap().get();
        assert!(lag > 2 * times.request_timeout, "{name}");
        assert!(lag < times.status_lag, "{name}");

        scenario.refunds.as_mut().unwrap().status_lag = None;
        assert_eq!(scenario.refund_times().status_lag.as_millis(), 100);
        scenario.cluster.config = toml::from_str("refunds.status_lag = '7s'").unwrap();
        assert_eq!(scenario.refund_times().status_lag.as_secs(), 7);
    }
}

#[test]
fn refund_scenarios_require_what_they_ask_for() {
    let required = |name| Scenario::load(name).unwrap().0.required_refunds();
    let rush = required("refund-rush");
    let restore = required("refund-restore");
    assert_eq!(
        (rush["due"], rush["lost_response"], rush["bounce"], rush["daily_cap"], rush.len()),
        (10_000, 1, 1, 1, 23)
    );
    assert!(
        restore.contains_key("lost_and_looked_up") && !restore.contains_key("bounce"),
        "{restore:?}"
    );
    assert!(required("smoke").is_empty());
}

#[test]
fn invalid_documents_are_rejected() {
    assert_refused(
        "stamp-documents",
        &[
            ("documents.sealers = 1", "documents.sealers must be 2 to"),
            ("documents.buyers = '0/s'", "documents.buyers"),
            ("documents.buyers = '9000/s'", "documents.buyers"),
            ("documents.shares.preview = '90%'", "together must be at most 100%"),
            ("documents.shares.previews = '1%'", "previews"),
            ("network.back_end = 'switch'", "the sealers cannot reach"),
        ],
    );
    assert!(with_fault("kill-sealer", "").unwrap_err().contains("kill-sealer needs [documents]"));
}

#[test]
fn document_scenario_requires_what_it_asks_for() {
    let (mut scenario, _) = Scenario::load("stamp-documents").unwrap();
    let required = scenario.required_documents();
    assert!(
        ["two_stamps", "interrupted", "retried", "leader_kills"]
            .iter()
            .all(|name| required[*name] == 1),
        "{required:?}"
    );
    scenario.required.faults.values_mut().for_each(|count| *count = 0);
    assert_eq!(scenario.required_documents().len(), required.len() - 3);
    assert!(Scenario::load("smoke").unwrap().0.required_documents().is_empty());
}

#[test]
fn portals_are_checked() {
    for (name, change, expected) in [
        ("portal-webhooks", "portals.count = 2", "portals.count of at least 3"),
        ("portal-webhooks", "portals.account_quota = 10000", "portals.account_quota"),
        ("portal-webhooks", "portals.webhooks.errors = '97%'", "together must be below 100%"),
        ("casn2024-leader-kill", "portals.account_quota = 3", "order that many stamps"),
        ("noisy-portal", "portals.flood.batch = 0", "portals.flood.batch"),
        (
            "noisy-portal",
            "traffic.shares.through_stream = '1%'",
            "only gRPC calls carry a portal's key",
        ),
    ] {
        assert_refused(name, &[(change, expected)]);
    }
}

#[test]
fn error_names_an_invisible_character() {
    let why = Scenario::parse("[cluster]\nnodes =\u{a0}3").unwrap_err().to_string();
    assert!(why.contains("line 2 has the invisible character U+00A0"), "{why}");
}
