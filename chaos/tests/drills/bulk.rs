//! `traffic.bulk`: small versions of the scenario `casn2024-full`.

use std::fs;

use stampede_chaos_checks::verdict::{Objectives, Ruling, Verdict};
use stampede_chaos_report::summary::Summary;
use stampede_chaos_scenario::{Scenario, Span};

use crate::support::output::text;
use crate::support::{machine, node_program, run_command};

/// Returns the verdict, and what the tool printed.
fn drill(orders: u32, change: impl FnOnce(&mut Scenario)) -> (Verdict, String) {
    node_program();
    let (mut scenario, _) = Scenario::load("casn2024-full").unwrap();
    let bulk = scenario.traffic.bulk.as_mut().unwrap();
    // Small batches make the load outlast the warm-up. No machine meets this objective.
    bulk.orders = orders;
    bulk.batch = 4;
    bulk.senders = 2;
    bulk.within = Span::from_millis(1);
    scenario.phases.warm_up = Span::from_millis(1_000);
    scenario.phases.settle = Span::from_millis(1_000);
    // With the default timeouts, unoptimised nodes hold one election after another.
    scenario.cluster.config = "raft = { election_timeout_min = '400ms', election_timeout_max = \
                               '800ms' }"
        .parse()
        .unwrap();
    scenario.required.faults.retain(|kind, _| kind.role() == "leader");
    change(&mut scenario);

    let folder = tempfile::tempdir().unwrap();
    let mut command = run_command(&toml::to_string(&scenario).unwrap(), folder.path());
    let printed = text(&command.output().unwrap());
    let verdict = fs::read(folder.path().join("run/verdict.json")).expect(&printed);
    (serde_json::from_slice(&verdict).unwrap(), printed)
}

#[test]
fn every_order_is_issued_and_stamped_once_and_the_kills_end_with_the_last() {
    machine::reserve();
    let (verdict, printed) = drill(2_003, |scenario| {
        scenario.calls.stamp_bulk = true;
        scenario.traffic.stamps_per_order_min = 2;
        scenario.traffic.stamps_per_order_max = 2;
    });
    let is_busy = verdict.busy_machine_note().is_some();
    let objectives = if is_busy { Objectives::Inconclusive } else { Objectives::Missed };
    assert_eq!(
        (verdict.safety, verdict.objectives),
        (Some(Ruling::Held), Some(objectives)),
        "{printed}"
    );
    assert!(verdict.narrowed.is_empty() && verdict.leader_kills > 0, "{printed}");
    assert!(verdict.calls.unknown + verdict.calls.not_done > 0, "{printed}");
    let bulk = verdict.bulk.unwrap();
    assert_eq!(bulk.issued, 2_003);
    // An issue and two stampings for each order.
    assert_eq!(
        verdict.invariants.iter().find(|finding| finding.id == "V28").unwrap().checked,
        3 * 2_003,
        "{printed}"
    );
    assert!(verdict.fault_times.len() as u64 <= bulk.took_ms / 10_000 + 1, "{printed}");
    assert!(printed.contains(&format!("bulk    {bulk}")), "{printed}");
}

#[test]
fn load_that_outlasts_the_fault_phase_is_inconclusive() {
    machine::reserve();
    let (verdict, printed) = drill(3_963_832, |scenario| {
        scenario.phases.faults = Span::from_millis(1_000);
        scenario.faults.at.truncate(1);
        scenario.cluster.tls = true;
    });
    assert_eq!(Summary::of(&verdict).safety, "inconclusive: V28.bulk_load", "{printed}");
    assert!(
        verdict.bulk.unwrap().issued > 0 && printed.contains("raise phases.faults"),
        "{printed}"
    );
}
