//! Short drills for the faults that no other test covers, and for the `suite` command.
//!
//! `make drills` runs the full scenarios, with several seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_history::wire::portals::{Entry, Reaction, Seen};
use stampede_chaos_history::{
    DelimitedReader, FaultEvent, FaultStage, Invoke, NodeRole, Outcome, ProviderStep, Purpose,
    Record, Request, Return, RunFolder, StatusSample,
};
use stampede_chaos_scenario::{BackEnd, Scenario};
use tempfile::TempDir;

use crate::support::coverage::{DEFAULT_DRILL, assert_covers};
use crate::support::output::text;
use crate::support::requires::{has_disks, has_drill_controls, has_groups, has_network};
use crate::support::run_folder::{
    assert_rechecked, history, html_report, refusal_reasons, run_facts, status_samples,
};
use crate::support::scenario::ScenarioBuilder;
use crate::support::{TOOL, machine, node_program, verdict};

/// Light traffic. The guards end a run that hangs.
pub fn base() -> ScenarioBuilder {
    ScenarioBuilder::new("short", "nothing is lost, doubled or wrong, and service comes back")
        .long_election_timeouts()
        .frequent_snapshots()
        .long_deadline()
        .ordinary_traffic("30/s")
        .with("guards = { wall_time = '5min', no_contact = '1min' }")
}

/// A temporary folder that is kept if the test fails.
pub struct Evidence(TempDir);

impl Drop for Evidence {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.disable_cleanup(true);
            eprintln!("the run is kept in {}", self.0.path().display());
        }
    }
}

/// Runs the tool in a new folder, and asserts that it made one run and that safety held in it.
/// Returns the folder and the run in it.
fn run_safely(scenario: &str, arguments: &[&str]) -> (Evidence, PathBuf) {
    node_program();
    let evidence = Evidence(tempfile::tempdir().unwrap());
    let folder = evidence.0.path();
    std::fs::write(folder.join("short.toml"), scenario).unwrap();
    let output = Command::new(TOOL)
        .args(arguments)
        .args(["--fail-on", "safety"])
        .current_dir(folder)
        .output()
        .unwrap();
    let said = text(&output);
    let drills = std::fs::read_dir(folder.join("target/drills")).into_iter().flatten();
    let runs: Vec<PathBuf> = drills.map(|run| run.unwrap().path()).collect();
    let [run] = &runs[..] else { panic!("{runs:?}: {said}") };
    verdict::assert_safe(run, &said);
    assert_eq!(output.status.code(), Some(0), "{said}");
    (evidence, run.clone())
}

/// [`run_safely`] for this scenario, with seed 1.
pub fn run_scenario(scenario: &ScenarioBuilder) -> (Evidence, PathBuf) {
    run_safely(&scenario.to_string(), &["run", "short.toml", "--seed", "1"])
}

/// A drill whose fault phase has this length and these faults.
fn drill(length: &str, faults: &str) -> (Evidence, PathBuf) {
    run_scenario(&base().phases("1s", length, "2s").with(faults))
}

#[test]
fn suite_with_kills_during_leadership_transfers_loses_nothing() {
    // A kill can come too late to interrupt the hand-over, so there are several.
    let times = ["100ms", "2s", "4s", "6s"];
    let scenario = base().phases("1s", "8s", "2s").repeated_fault("kill-handover", &times, "300ms");
    run_safely(&scenario.to_string(), &["suite", "short.toml", "--seeds", "1", "--jobs", "1"]);
}

#[test]
fn leader_crash_during_membership_change_needs_no_operator() {
    if !has_drill_controls() {
        return;
    }
    let scenario = base().phases("1s", "6s", "2s");
    run_scenario(&scenario.required_fault("interrupt-replacement", "100ms", "100ms"));
}

#[test]
fn purchases_are_measured_during_each_grey_failure() {
    if !has_network(BackEnd::Switch) || !has_network(BackEnd::Nftables) {
        return;
    }
    let faults = r#"
        balancer.purchases = { rate = "10/s", succeed = "99%", grace = "0s" }
        faults.at = [
            { kind = "block-ports-follower", at = "0s", lasts = "1s" },
            { kind = "slow-follower", at = "2s", lasts = "1s", delay = "20ms" },
            { kind = "starve-follower", at = "4s", lasts = "1s", delay = "50ms" },
        ]
    "#;
    let (_evidence, run) = drill("5s", faults);

    let verdict: Verdict = verdict::read(&run);
    assert_eq!(verdict.measurements().filter(|(key, _)| key.starts_with("purchases.")).count(), 3);
}

/// The buyers and calls of a built-in scenario, with light traffic in which nothing is rare.
fn with_calls_of(name: &str) -> ScenarioBuilder {
    let built_in = toml::Table::try_from(Scenario::load(name).unwrap().0).unwrap();
    let calls = built_in["calls"].as_table().unwrap();

    let mut scenario = base().with(&format!("[calls]\n{calls}"));
    for (key, share) in built_in["traffic"]["shares"].as_table().unwrap() {
        let percent: f64 = share.as_str().unwrap().trim_end_matches('%').parse().unwrap();
        scenario = scenario.with(&format!(
            "traffic.shares.{key} = '{}%'",
            if percent > 0.0 { percent.max(15.0) } else { 0.0 }
        ));
    }
    scenario.with("traffic = { orders = '60/s', payment_window = '1s' }")
}

#[test]
fn default_drill_sends_every_method_and_command() {
    machine::reserve();
    let scenario = with_calls_of(DEFAULT_DRILL)
        .with_tables_of(DEFAULT_DRILL, &["cluster", "refunds", "documents", "portals"])
        // So that even these few refunds are of every kind, and meet every mishap.
        .with("traffic.policy.void_window = '1min'")
        .with("refunds.shares = { lost_response = '20%', repeated_notice = '30%' }")
        .with("cluster.config.backup.interval = '5s'")
        .phases("3s", "2s", "4s")
        .required_fault("kill-all", "100ms", "100ms");
    let (_evidence, run) = run_scenario(&scenario);
    assert_covers(DEFAULT_DRILL, &run);
    assert_portal_hears_of_an_automatic_refund(&run);
    let made_backup = |node: u16| {
        let log = std::fs::read_to_string(run.join(format!("nodes/node-{node}/stderr.log")));
        log.unwrap().contains("backup_created")
    };
    assert!((1..=3).any(made_backup), "no node made a backup");
}

fn assert_portal_hears_of_an_automatic_refund(run: &Path) {
    let mut announced = BTreeSet::new();
    for entry in DelimitedReader::<Entry>::open(&run.join("portals.bin")).unwrap() {
        let Some(Seen::Delivery(delivery)) = entry.unwrap().seen else { continue };
        let body: serde_json::Value = serde_json::from_slice(&delivery.body).unwrap();
        if body["type"] == "refund.paid" && delivery.reaction() == Reaction::Accepted {
            announced.insert(body["data"]["payment"]["payment_id"].as_str().unwrap().to_owned());
        }
    }
    let is_announced_transfer = |record| {
        let Record::Provider(event) = record else { return false };
        matches!(event.step, ProviderStep::TransferPaid { .. })
            && announced.contains(&*event.payment.payment_id)
    };
    assert!(history(run).any(is_announced_transfer), "{announced:?}");
}

#[test]
fn every_kind_of_old_request_is_repeated() {
    let faults = "traffic = { prefill = 200, orders = '5/s' }\nfaults.at = [{ kind = \
                  'kill-leader', at = '100ms', lasts = '300ms' }]";
    let (_evidence, run) =
        run_scenario(&with_calls_of("old-data").with(faults).phases("1s", "1s", "2s"));
    let mut old = BTreeSet::new();
    let mut repeated = BTreeSet::new();
    let mut is_prefill = true;
    for record in history(&run) {
        let Record::Invoke(Invoke { request, .. }) = &record else {
            is_prefill &= !matches!(record, Record::Phase { .. });
            continue;
        };
        let json = serde_json::to_value(request).unwrap();
        if is_prefill {
            old.insert(json.to_string());
        } else if old.contains(&json.to_string()) {
            repeated.extend(
                [&json["call"], &json["step"], &json]
                    .map(|it| it["type"].as_str().unwrap_or_default().to_owned()),
            );
        }
    }
    let kinds = "open_series set_policy place_order record_payment cancel_order void_order \
                 stamp_document stamp_from_account record_seal redeem_receipt settle_refund \
                 reverse_payment correct_entry void_for_seller_fault fail_transfer";
    assert_eq!(kinds.split(' ').find(|kind| !repeated.contains(*kind)), None);
    // The phases are too short for the whole sample, so the rest must follow them.
    assert_old_settlements_are_repeated(&run);
}

fn assert_old_settlements_are_repeated(run: &Path) {
    let mut records = history(run);
    let mut sent = BTreeMap::new();
    let mut settled = Vec::new();
    for record in records.by_ref().take_while(|record| !matches!(record, Record::Phase { .. })) {
        match record {
            Record::Invoke(Invoke {
                op,
                request: request @ Request::SettleRefund { .. },
                purpose,
                ..
            }) if purpose != Purpose::Mistake => {
                sent.insert(op, request);
            }
            Record::Return(Return { op, outcome: Outcome::Written(_), .. }) => {
                settled.extend(sent.remove(&op))
            }
            _ => {}
        }
    }
    assert!(settled.len() >= 10, "{settled:?}");
    // The sample has the first hundred, in nearly this order.
    settled.truncate(50);
    for record in records {
        settled.retain(
            |old| !matches!(&record, Record::Invoke(Invoke { request, .. }) if request == old),
        );
    }
    assert_eq!(settled, []);
}

#[test]
fn upgrade_with_a_leader_kill_and_a_rollback_loses_nothing() {
    if !has_drill_controls() {
        return;
    }
    let faults = r#"
        traffic.orders = "15/s"
        [faults]
        at = [
            { kind = "upgrade-node", at = "100ms", lasts = "200ms" },
            { kind = "upgrade-node", at = "2s", lasts = "200ms" },
            { kind = "kill-leader", at = "4s", lasts = "200ms" },
            { kind = "roll-back-node", at = "7s", lasts = "200ms" },
            { kind = "upgrade-node", at = "9s", lasts = "200ms" },
            { kind = "upgrade-node", at = "11s", lasts = "200ms" },
            { kind = "finalize-upgrade", at = "14s" },
        ]
        [required]
        upgrade-node = 4
    "#;
    drill("16s", faults);
}

#[test]
fn certificate_rotation_holds_and_leaves_no_key() {
    // The built-in scenario, with light traffic. One late response would exceed `failed_calls`, so
    // only `make drills` checks that bound.
    let mut built_in: toml::Table =
        toml::from_str(&Scenario::load("certificate-rotation").unwrap().1).unwrap();
    let failed_calls = built_in["bounds"].as_table_mut().unwrap().remove("failed_calls");
    assert_eq!(failed_calls, Some(0.into()));
    built_in.remove("traffic");
    let scenario = ScenarioBuilder::from(built_in)
        .frequent_snapshots()
        .ordinary_traffic("30/s")
        .with("traffic.shares.through_rest = '30%'");

    let (_folder, run) =
        run_safely(&scenario.to_string(), &["run", "short.toml", "--seed", "1", "--keep-data"]);
    assert_eq!(run_facts(&run).problems, Vec::<String>::new());
    let is_effect = |record: &Record| matches!(record, Record::Fault(event) if event.stage == FaultStage::Effective);
    let is_arrival = |record| {
        matches!(
            record,
            Record::Invoke(Invoke {
                purpose: Purpose::Traffic,
                request: Request::PlaceOrder { .. },
                ..
            })
        )
    };
    assert!(
        history(&run).skip_while(|record| !is_effect(record)).any(is_arrival),
        "the load ended before the rotation"
    );
    assert!(
        refusal_reasons(&run).contains("APPROVAL_REQUIRED"),
        "no entry needed the second clerk"
    );
    assert_covers("certificate-rotation", &run);

    let with_keys = Command::new("grep").args(["-rl", "PRIVATE KEY"]).arg(&run).output().unwrap();
    assert_eq!(with_keys.status.code(), Some(1), "{with_keys:?}");
    let config: toml::Table =
        toml::from_str(&std::fs::read_to_string(run.join("nodes/node-1/node.toml")).unwrap())
            .unwrap();
    assert!(!Path::new(config["security"]["tls_dir"].as_str().unwrap()).exists());
}

#[test]
fn member_is_replaced_over_tls_and_slow_links() {
    // With roles, the log also records who asked for each membership change.
    let faults = r#"
        faults.at = [
            { kind = "lose-disk-follower", at = "100ms", lasts = "200ms" },
            { kind = "slow-leader", at = "200ms", lasts = "4s", delay = "10ms", beside = true },
        ]
    "#;
    let scenario = base().phases("1s", "6s", "2s").with(faults);
    let (_folder, run) =
        run_safely(&scenario.to_string(), &["run", "short.toml", "--seed", "1", "--tls"]);
    let kept = std::fs::read_to_string(RunFolder::open(&run).unwrap().scenario()).unwrap();
    assert!(Scenario::parse(&kept).unwrap().cluster.tls, "`shrink` starts from this file");
}

#[test]
fn power_cuts_lose_nothing() {
    if !has_disks() {
        return;
    }
    let scenario = base()
        .phases("1s", "9s", "2s")
        .required_fault("power-cut-leader", "100ms", "200ms")
        .required_fault("power-cut-follower", "3s", "200ms")
        .required_fault("power-cut-all", "6s", "200ms");
    run_scenario(&scenario);
}

#[test]
fn out_of_memory_kill_loses_nothing() {
    if !has_groups() {
        return;
    }
    let faults = r#"
        [faults]
        at = [
            { kind = "limit-memory-follower", at = "100ms", lasts = "1500ms", limit = { memory = "16MiB" } },
            { kind = "limit-memory-leader", at = "4s", lasts = "1500ms", limit = { memory = "16MiB" } },
        ]
    "#;
    drill("8s", faults);
}

#[test]
fn one_way_isolated_leader_is_replaced_before_the_heal() {
    // A deaf leader still sends heartbeats. It pauses them for 1.6 s in every 3.2 s, just long
    // enough for one election, so a split vote or a late timer costs a whole cycle. The cut lasts
    // for seven.
    let faults = r#"
        traffic.orders = "10/s"
        [faults]
        at = [
            { kind = "mute-leader", at = "100ms", lasts = "8s" },
            { kind = "deafen-leader", at = "9s", lasts = "24s" },
        ]
    "#;
    let (_folder, run) = drill("33s", faults);
    for kind in ["mute-leader", "deafen-leader"] {
        assert!(
            leader_was_replaced(kind, history(&run)),
            "the leader was not replaced during {kind}"
        );
    }
}

/// `lost-notices` with less traffic, and with more incidents among it.
#[test]
fn reconciliation_recovers_the_payments_of_an_outage() {
    let traffic = r#"
        [traffic]
        think_time_max = "2s"
        notice_retry_max = "1s"
        reconcile = true

        [traffic.shares]
        through_webhook = "70%"
        fee = "40%"
        second_id = "40%"
        reversal = "20%"
        wrong_entry = "10%"
        wrong_settlement = "30%"
        seller_fault = "5%"
        lost_notice = "10%"
    "#;
    let (_folder, run) = run_scenario(
        &base().with(traffic).phases("3s", "6s", "2s").required_fault("kill-all", "1s", "3s"),
    );
    let verdict: Verdict = verdict::read(&run);
    assert!(verdict.payments_recovered > Some(0), "{:?}", verdict.payments_recovered);
    let totals = status_samples(&run).filter_map(|sample| sample.totals).last().unwrap();
    assert!(totals.fees_idr > 0 && totals.reversals > 0 && totals.corrections > 0, "{totals:?}");
    assert!(refusal_reasons(&run).contains("TRANSFER_FAILED"), "no transfer failed");
}

/// Whether another node led in a later term during the fault, going only by the order of the
/// records.
fn leader_was_replaced(kind: &str, history: impl Iterator<Item = Record>) -> bool {
    let mut cut = None;
    for record in history {
        match record {
            Record::Fault(event) if event.kind.as_str() == kind => {
                let is_on = matches!(event.stage, FaultStage::Injected | FaultStage::Effective);
                cut = is_on.then_some((event.node, event.term));
            }
            Record::Status(says)
                if says.role == NodeRole::Leader
                    && cut.is_some_and(|(node, term)| says.node != node && says.term > term) =>
            {
                return true;
            }
            _ => {}
        }
    }
    false
}

#[test]
fn replacement_needs_another_leader_in_a_later_term() {
    let kind = "deafen-leader";
    let role = NodeRole::Leader;
    let cut = |stage| {
        Record::Fault(FaultEvent {
            at_ns: 0,
            fault: 1,
            stage,
            kind: kind.into(),
            node: 1,
            role,
            term: 2,
        })
    };
    let leads = |node, term| {
        Record::Status(Box::new(StatusSample { node, role, term, ..StatusSample::default() }))
    };
    assert!(leader_was_replaced(kind, [cut(FaultStage::Injected), leads(2, 3)].into_iter()));
    let stays =
        [cut(FaultStage::Injected), leads(1, 3), leads(2, 1), cut(FaultStage::Healed), leads(2, 4)];
    assert!(!leader_was_replaced(kind, stays.into_iter()));
}

/// The table `[portals]` of a built-in scenario, with light traffic.
fn with_portals_of(name: &str) -> ScenarioBuilder {
    base().with_tables_of(name, &["portals"]).with("traffic.payment_window = '1s'")
}

fn portal_results(run: &Path) -> serde_json::Value {
    verdict::read::<serde_json::Value>(run)["portals"].take()
}

/// Safety holds only if V32 and V33 were conclusive: each mishap and each refusal occurred.
#[test]
fn portals_get_their_events_through_leader_kills() {
    machine::reserve();
    let scenario = with_portals_of("portal-webhooks").phases("1s", "5s", "2s");
    // A busy cluster may be without a leader, so the kill is tried twice and must take effect once.
    let scenario = scenario.repeated_fault("kill-leader", &["500ms", "3s"], "300ms");
    let (_folder, run) = run_scenario(&scenario);
    assert_covers("portal-webhooks", &run);
    let results = portal_results(&run);
    let delivered: Vec<&String> = results["delivery_ms"].as_object().unwrap().keys().collect();
    assert_eq!(delivered, ["portal-1", "portal-2", "portal-3", "portal-4"], "{results}");
    assert!(history(&run).any(|record| matches!(record, Record::Present { .. })));

    assert_rechecked(&run, 0, "safety      held");
    assert_eq!(portal_results(&run), results);
    std::fs::remove_file(run.join("portals.bin")).unwrap();
    assert_rechecked(&run, 2, "portals.bin");
}

/// The shares are objectives, so they are only required to be reported.
#[test]
fn noisy_portal_is_held_to_its_quota() {
    machine::reserve();
    let flood = "traffic.shares.through_stream = '0%'\nportals.portal_quota = 300\nportals.flood \
                 = { orders = '3000/s', senders = 8 }";
    let (_folder, run) =
        run_scenario(&with_portals_of("noisy-portal").with(flood).phases("1s", "3s", "1s"));
    let results = portal_results(&run);
    assert!(results["counts"]["PORTAL_QUOTA_EXCEEDED"].as_u64() > Some(100), "{results}");
    assert_eq!(results["flood"]["others"].as_array().map(Vec::len), Some(3), "{results}");
    assert!(html_report(&run).contains("least rate kept by a portal"));
}
