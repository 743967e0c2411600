//! The built-in refund scenarios, shortened and with light traffic.
//!
//! Safety holds only if V30 was conclusive: each mishap that the scenario asks for happened.

use std::path::Path;

use serde_json::Value;

use crate::scenarios_hold::{base, run_scenario};
use crate::support::coverage::assert_covers;
use crate::support::run_folder::{assert_rechecked, html_report};
use crate::support::scenario::ScenarioBuilder;
use crate::support::{machine, verdict};

/// A built-in scenario without its faults and bounds, and with time for unoptimised nodes.
fn shortened(name: &str) -> ScenarioBuilder {
    let tables = ["cluster", "traffic", "refunds", "disaster"];
    let changes = "
        cluster.config.refunds = { request_timeout = '2s', per_second = 20 }
        traffic.orders = '15/s'
        [refunds]
        at_least = 60
        status_lag = '4500ms'
        stall_max = '90s'
        shares.temporary_refusal = '10%'
    ";
    base().with_tables_of(name, &tables).with(changes)
}

/// The `refunds` of `verdict.json`, after asserting that all were paid.
fn all_paid(run: &Path) -> Value {
    let verdict: Value = verdict::read(run);
    let refunds = &verdict["refunds"];
    assert!(refunds["due"].as_u64() >= Some(60) && refunds["paid"] == refunds["due"], "{refunds}");
    assert!(refunds["last_paid_ms"].as_u64() > Some(0), "{refunds}");
    refunds.clone()
}

#[test]
fn refunds_are_paid_once_through_a_kill_and_a_partition() {
    machine::reserve();
    // So that even these few refunds meet every mishap.
    let mishaps = "
        traffic.orders = '8/s'
        [refunds]
        daily_cap_idr = 300000
        notice_delay_max = '2s'
        [refunds.shares]
        lost_request = '8%'
        slow_request = '8%'
        lost_response = '10%'
        failed_transfer = '20%'
        bounce = '20%'
        expired_link = '30%'
        stalled_status = '12%'
        mistyped_address = '80%'
    ";
    let scenario = shortened("refund-rush").with(mishaps).phases("2s", "12s", "2s");
    let scenario = scenario.required_fault("kill-leader", "2s", "500ms").required_fault(
        "isolate-leader",
        "7s",
        "2s",
    );
    let (_folder, run) = run_scenario(&scenario);
    let refunds = all_paid(&run);
    assert_covers("refund-rush", &run);
    assert!(html_report(&run).contains("refunds paid"));

    assert_rechecked(&run, 0, &format!("refunds {0} of {0} paid", refunds["due"]));
    assert_eq!(all_paid(&run), refunds);
}

#[test]
fn restore_in_the_middle_of_payouts_pays_none_twice() {
    machine::reserve();
    // On a busy machine the backup takes long, and the traffic must last until the target is cut
    // off.
    let scenario = shortened("refund-restore").with("disaster.at = '2s'").phases("3s", "18s", "2s");
    // A stalled status would keep the recovery open for another twenty seconds.
    let shares = "refunds.shares = { stalled_status = '0%', mistyped_address = '50%' }";
    let (_folder, run) = run_scenario(&scenario.with(shares));
    let refunds = all_paid(&run);
    assert_covers("refund-restore", &run);
    assert!(refunds["counts"]["lost_and_looked_up"].as_u64() > Some(0), "{refunds}");
}
