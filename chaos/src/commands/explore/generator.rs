//! The scenario generator: a seed chooses a cluster, features, traffic and buffer sizes.
//!
//! Each seed leaves out many features, because one feature can keep another from reaching its rare
//! states. Either `faults` or `lasting` adds the schedule.

use anyhow::Context;
use stampede_chaos_scenario::{
    Arrivals, BackEnd, Calls, Faults, Policy, Rate, Scenario, Share, Span,
};

use super::draft::{Draft, configure, use_deployed_profile};
use super::faults;
use super::lasting::{self, Lasting};
use crate::doctor::Host;

const PARTS: &str = include_str!("../../../scenarios/explore/parts.toml");
/// The built-in scenarios from which a disaster is drawn. The plain restore is listed twice,
/// because it can be combined with every feature.
const DISASTERS: [&str; 6] = [
    "restore-from-backup",
    "restore-from-backup",
    "lose-majority",
    "restore-twice",
    "restore-beside-old",
    "revert-all-disks",
];

pub(super) struct Generator {
    parts: Scenario,
    lasting: Lasting,
    disasters: Vec<Scenario>,
    upgrade: Scenario,
    host: Host,
}

impl Generator {
    pub(super) fn new(host: Host) -> anyhow::Result<Self> {
        let parts = toml::from_str(PARTS).context("parsing the parts of explored scenarios")?;
        let lasting = toml::from_str(lasting::PARTS).context("parsing the lasting faults")?;
        let mut disasters = Vec::new();
        for name in DISASTERS {
            let (scenario, _) = Scenario::load(name)?;
            disasters.push(scenario);
        }
        let (upgrade, _) = Scenario::load("rolling-upgrade")?;
        Ok(Self { parts, lasting, disasters, upgrade, host })
    }

    pub(super) fn draw(&self, seed: u64) -> Draft<'_> {
        let bare = Scenario {
            calls: Calls::default(),
            refunds: None,
            documents: None,
            portals: None,
            faults: Faults::default(),
            ..self.parts.clone()
        };
        let mut draft = Draft::new(bare, seed, &self.host);
        draft.scenario.cluster.nodes = draft.pick(&[3, 3, 5]);

        // An earlier choice may exclude later ones, so the rarest come first.
        let has_lasting_faults = draft.chance(35);
        if has_lasting_faults {
            draft.scenario.calls = self.parts.calls;
            self.lasting.choose(&mut draft);
        } else {
            self.choose_disaster(&mut draft);
            self.choose_upgrade(&mut draft);
            choose_network(&mut draft);
        }

        let is_deployed = draft.offer("deployed", 40, deploy);
        if !is_deployed {
            draft.offer("tls", 15, |scenario| scenario.cluster.tls = true);
            choose_backups(&mut draft);
            choose_buffers(&mut draft);
        }
        choose_traffic(&mut draft, has_lasting_faults);
        self.choose_features(&mut draft);

        if draft.scenario.faults.at.is_empty() {
            faults::choose(&mut draft, &self.parts.faults);
        }
        // No single kind is required, because a fault may miss in an arbitrary scenario.
        let kinds = draft.scenario.faults.kinds();
        draft.scenario.required.faults = kinds.map(|kind| (kind, 0)).collect();
        draft
    }

    fn choose_disaster(&self, draft: &mut Draft<'_>) {
        let models: Vec<&Scenario> = self.disasters.iter().collect();
        let model = draft.pick(&models);
        draft.offer("disaster", 25, |scenario| {
            scenario.disaster.clone_from(&model.disaster);
            scenario.phases.faults = model.phases.faults;
            scenario.traffic.think_time_max = model.traffic.think_time_max;
            scenario.traffic.payment_window = model.traffic.payment_window;
            // No buyer pays late, because a late payer would wait out a payment window that is
            // longer than the run.
            scenario.traffic.shares.pay_late = Share::default();
            if let Some(backup) = model.cluster.config.get("backup") {
                scenario.cluster.config.insert("backup".to_owned(), backup.clone());
            }
        });
    }

    /// An upgrade takes the whole fault schedule of `rolling-upgrade`, because its steps have a
    /// fixed order.
    fn choose_upgrade(&self, draft: &mut Draft<'_>) {
        if draft.scenario.disaster.is_some() {
            return;
        }
        draft.offer("upgrade", 12, |scenario| {
            scenario.cluster.nodes = self.upgrade.cluster.nodes;
            scenario.phases = self.upgrade.phases;
            scenario.faults.clone_from(&self.upgrade.faults);
        });
    }

    fn choose_features(&self, draft: &mut Draft<'_>) {
        let parts = &self.parts;
        draft.offer("calls", 60, |scenario| scenario.calls = parts.calls);
        draft.offer("documents", 50, |scenario| scenario.documents = parts.documents);
        draft.offer("refunds", 60, |scenario| {
            scenario.refunds = parts.refunds;
            provoke_refunds(scenario);
        });

        let mut portals = parts.portals;
        if let Some(webhooks) = portals.as_mut().and_then(|portals| portals.webhooks.as_mut()) {
            webhooks.selective = draft.chance(50);
        }
        draft.offer("portals", 60, |scenario| scenario.portals = portals);
    }
}

/// Applies the settings of `stampede generate cluster` with a backup target.
fn deploy(scenario: &mut Scenario) {
    scenario.cluster.tls = true;
    use_deployed_profile(scenario);
    // A scenario with a disaster already has its backup settings.
    if scenario.disaster.is_none() {
        schedule_backups(scenario, true);
    }
}

fn choose_backups(draft: &mut Draft<'_>) {
    if draft.scenario.disaster.is_none() {
        let has_leases = draft.chance(50);
        draft.offer("backups", 40, |scenario| schedule_backups(scenario, has_leases));
    }
}

fn schedule_backups(scenario: &mut Scenario, has_leases: bool) {
    configure(scenario, "backup", "interval", "5s");
    configure(scenario, "backup", "archive_interval", "1s");
    configure(scenario, "backup", "serial_leases", has_leases);
}

fn provoke_refunds(scenario: &mut Scenario) {
    configure(scenario, "refunds", "request_timeout", "1s");
    configure(scenario, "refunds", "retry_interval", "1s");
    configure(scenario, "refunds", "per_second", 1_000);
    // Two refunds of half the price fit into one payment, so the provider would pay a duplicate
    // instead of refusing it.
    scenario.traffic.policy =
        Some(Policy { void_refund_percent: 50, void_window: Span::from_millis(600_000) });
    let shares = &mut scenario.traffic.shares;
    shares.void = Share::from_percent(35);
    shares.wrong_amount = Share::from_percent(5);
    // If the clerk settled refunds too, few would be left for the nodes to pay.
    shares.settle_refund = Share::default();
}

fn choose_network(draft: &mut Draft<'_>) {
    let back_end = draft.pick(&[BackEnd::Switch, BackEnd::Switch, BackEnd::Nftables]);
    draft.offer(back_end.name(), 12, |scenario| scenario.network.back_end = Some(back_end));
}

fn choose_traffic(draft: &mut Draft<'_>, has_lasting_faults: bool) {
    draft.offer("rest", 40, |scenario| {
        scenario.traffic.shares.through_rest = Share::from_percent(30);
    });
    draft.offer("reversals", 50, |scenario| {
        let shares = &mut scenario.traffic.shares;
        shares.fee = Share::from_percent(20);
        shares.second_id = Share::from_percent(20);
        shares.reversal = Share::from_percent(4);
        shares.seller_fault = Share::from_percent(2);
    });
    draft.offer("corrections", 50, |scenario| {
        scenario.traffic.shares.wrong_entry = Share::from_percent(2);
        scenario.traffic.shares.wrong_settlement = Share::from_percent(5);
    });
    draft.offer("lost-notices", 15, |scenario| {
        scenario.traffic.shares.lost_notice = Share::from_percent(3);
        scenario.traffic.reconcile = true;
    });
    draft.scenario.traffic.shares.through_stream = Share::from_percent(draft.pick(&[0, 40, 80]));
    draft.scenario.traffic.shares.repeated_notice = Share::from_percent(draft.pick(&[2, 10, 50]));
    draft.scenario.traffic.shares.repeated_order = Share::from_percent(draft.pick(&[0, 4, 30]));
    draft.scenario.clients.deadline_on_wire = Share::from_percent(draft.pick(&[0, 50]));

    // A scenario with a disaster always gets this rate, because the checks of a restore need steady
    // sales in the lost history.
    let mut rate = "150/s";
    if has_lasting_faults {
        // The load is light and steady, so that overload cannot be mistaken for an outage.
        rate = "30/s";
    } else if draft.scenario.disaster.is_none() {
        rate = draft.pick(&["60/s", "100/s", "150/s"]);
        draft.scenario.traffic.arrivals = draft.pick(&[Arrivals::Steady, Arrivals::Casn2024]);
        draft.scenario.traffic.accounts = draft.pick(&[50, 10_000]);
        draft.scenario.traffic.repeat_delay_max = Span::from_millis(draft.pick(&[1_000, 4_000]));
    }
    draft.scenario.traffic.orders =
        Rate::try_from(rate.to_owned()).expect("each rate has its unit");
}

/// Small buffers make a short run flush, purge and catch up as a long one does.
fn choose_buffers(draft: &mut Draft<'_>) {
    let entries: i64 = draft.pick(&[200, 500, 1_500]);
    draft.offer("snapshots", 70, |scenario| faults::snapshot_every(scenario, entries));
    draft.offer("small-memory", 50, |scenario| {
        configure(scenario, "node", "storage_memory", "32MiB");
    });
    draft.offer("small-appends", 30, |scenario| {
        configure(scenario, "raft", "append_entries_max", 16);
    });
    let in_flight: i64 = draft.pick(&[1, 2, 8]);
    configure(&mut draft.scenario, "raft", "entries_in_flight_max", in_flight);
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use stampede_chaos_faults::conflicts;
    use stampede_chaos_scenario::{FaultAt, FaultKind, validate};

    use super::*;

    const SEEDS: u64 = 3_000;

    fn generator() -> Generator {
        Generator::new(Host::default()).unwrap()
    }

    #[test]
    fn every_seed_gives_a_short_valid_scenario_whose_schedule_can_be_kept() {
        let generator = generator();
        for seed in 0..SEEDS {
            let scenario = generator.draw(seed).scenario;
            validate(&scenario).unwrap_or_else(|error| panic!("seed {seed}: {error:#}"));
            let length_s = scenario.traffic_length().as_secs();
            let expected_s = if scenario.balancer.is_some() { 70..=90 } else { 20..=40 };
            assert!(expected_s.contains(&length_s), "seed {seed}: {length_s} s");

            assert!(conflicts::find(&scenario, seed).is_empty(), "seed {seed}");
        }
    }

    /// A draft silently drops an invalid change. Without this test, a new validation rule could
    /// keep a feature from ever being explored.
    #[test]
    fn seeds_reach_every_fault_and_feature_and_combine_them() {
        let generator = generator();
        let drafts: Vec<_> = (0..SEEDS).map(|seed| generator.draw(seed)).collect();
        let kinds: BTreeSet<_> =
            drafts.iter().flat_map(|draft| draft.scenario.faults.kinds()).collect();
        assert_eq!(kinds, FaultKind::all().collect());
        for together in [
            "disaster calls documents refunds portals",
            "deployed calls documents refunds portals reversals corrections rest",
            "backups snapshots refunds",
            "snapshots small-memory small-appends lost-notices",
            "tls documents portals",
            "upgrade documents refunds portals",
            "upgrade deployed rest reversals",
            "disaster deployed reversals",
            "lasting-faults deployed documents refunds portals",
            "lasting-faults deployed haproxy nftables",
            "lasting-faults nginx snapshots",
            "switch",
            "nftables",
        ] {
            let has_all =
                |draft: &Draft<'_>| together.split(' ').all(|name| draft.features.contains(&name));
            assert!(drafts.iter().any(has_all), "{together}");
        }

        let schedules = || drafts.iter().map(|draft| &draft.scenario.faults);
        let has = |faults: &Faults, part: FaultAt| {
            faults.at.iter().any(|fault| FaultAt { at: part.at, ..*fault } == part)
        };
        let mut pairs = schedules().flat_map(|faults| faults.at.windows(2));
        assert!(pairs.any(|pair| pair[0].kind.action.loses_disk() && pair[1].beside));

        for part in &generator.parts.faults.when {
            assert!(schedules().any(|faults| faults.when.contains(part)), "{part:?}");
        }

        let lasting = &generator.lasting;
        for part in lasting.grey_failures.iter().chain(&lasting.total_failures) {
            assert!(schedules().any(|faults| has(faults, *part)), "{part:?}");
        }
        for part in &lasting.replacements {
            assert!(
                schedules().any(|faults| has(faults, *part) && faults.need_network()),
                "{part:?}"
            );
        }
    }

    #[test]
    fn deployed_settings_match_the_template_of_generated_clusters() {
        let template = include_str!("../../../../cluster-config/systemd/shared.toml");
        let template: toml::Table = toml::from_str(template).unwrap();
        let mut scenario = generator().parts;

        deploy(&mut scenario);

        for section in ["raft", "backup"] {
            for (key, value) in template[section].as_table().unwrap() {
                assert_eq!(scenario.cluster.config[section].get(key), Some(value), "{key}");
            }
        }
        assert_eq!(scenario.cluster.tls, template["security"].get("tls_dir").is_some());
    }

    #[test]
    fn seed_determines_the_scenario_and_its_file_reads_back() {
        let generator = generator();
        for seed in 0..100 {
            let text = toml::to_string(&generator.draw(seed).scenario).unwrap();
            let read = Scenario::parse(&text).unwrap();
            assert_eq!(read, generator.draw(seed).scenario);
            assert_ne!(read, generator.draw(seed + 1).scenario);
        }
    }

    #[test]
    fn host_gets_only_the_faults_that_it_can_inject() {
        let generator = Generator::new(Host::with_only_signals()).unwrap();
        for seed in 0..200 {
            let scenario = generator.draw(seed).scenario;
            assert_eq!(crate::doctor::back_ends_of(&scenario).len(), 1, "seed {seed}");
            assert!(!scenario.faults.at.is_empty(), "seed {seed}");
        }
    }
}
