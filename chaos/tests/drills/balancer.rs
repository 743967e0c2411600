//! `balancer.program`: a short drill through real nginx with the generated file.

use std::path::Path;

use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_history::balancer::{ANY_NODE, BalancerLog};
use stampede_chaos_history::{Record, Request, RunFolder};
use stampede_chaos_scenario::{BackEnd, BalancerProgram};

use crate::scenarios_hold::{base, run_scenario};
use crate::support::requires::{has_balancer, has_network};
use crate::support::run_folder::history;
use crate::support::verdict;

pub const PURCHASES: &str = r#"
[balancer]
program = "nginx"
purchases = { rate = "10/s", succeed = "99%", grace = "0s", wait_max = "4s" }
"#;

/// Asserts that the history has one notification for each purchase, and that all had this result.
pub fn assert_notified_once(run: &Path, is_acknowledged: bool) {
    let log = BalancerLog::read(&RunFolder::open(run).unwrap()).unwrap().unwrap();
    assert!(!log.purchases.is_empty());
    for purchase in &log.purchases {
        assert_eq!(purchase.acknowledged, Some(is_acknowledged), "{purchase:?}");
    }

    let is_notification = |record: &Record| {
        let Record::Invoke(call) = record else { return false };
        call.node == ANY_NODE && matches!(call.request, Request::RecordPayment { .. })
    };
    assert_eq!(history(run).filter(is_notification).count(), log.purchases.len());
}

#[test]
fn nginx_delivers_every_notification_while_a_machine_is_dead() {
    if !has_network(BackEnd::Nftables) || !has_balancer(BalancerProgram::Nginx) {
        return;
    }
    // The fault hits a follower. On a busy machine, an election could outlast every attempt.
    let fault = r#"
        cluster.tls = true
        traffic.orders = "10/s"
        faults.at = [{ kind = "dead-machine-follower", at = "0s", lasts = "3s" }]
    "#;
    let scenario = base().phases("1s", "4s", "2s").with(PURCHASES).with(fault);

    let (_evidence, run) = run_scenario(&scenario);

    assert_notified_once(&run, true);
    let verdict: Verdict = verdict::read(&run);
    let of_fault = verdict.measurements().filter(|(key, _)| key.ends_with(".01"));
    let bounds: Vec<_> = of_fault.map(|(key, measurement)| (key, measurement.bound)).collect();
    assert_eq!(
        bounds,
        [("notifications.01", 100.0), ("purchases.01", 0.0), ("wait_max.01", 4_000.0)]
    );
}
