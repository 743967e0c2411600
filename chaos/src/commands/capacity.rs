//! The `capacity` command: the scenario of a search, and the plan that the user confirms.

use anyhow::{Context, ensure};
use stampede_chaos_cluster::{Health, Hold};
use stampede_chaos_run::capacity::Goal;
use stampede_chaos_run::limits::{PURCHASE_BYTES, PURCHASE_PEAK_BYTES, STEP_DRAIN_DEADLINE};
use stampede_chaos_scenario::{Scenario, Span};
use stampede_chaos_util::stats::grouped;

use crate::limits;

/// Returns the scenario and its text. The search brings its own buyers and faults, so the scenario
/// has only the cluster, the stock, the clients and the guards.
///
/// # Errors
/// The goal would take away the majority, or a value is out of range.
pub fn scenario(goal: &Goal, nodes: usize, tls: bool) -> anyhow::Result<(Scenario, String)> {
    let Goal { down, purchases_max, .. } = *goal;
    let down_max = nodes.saturating_sub(1) / 2;
    ensure!(
        usize::from(down) <= down_max,
        "--down {down} would take away the majority of {nodes} nodes: pass at most {down_max}"
    );
    ensure!(goal.step >= 2 * goal.p99, "--step must be at least twice --p99");
    let least = goal.purchases_min();
    ensure!(purchases_max >= least, "--max-purchases allows no step: pass at least {least}");

    let wall_time = (goal.step + STEP_DRAIN_DEADLINE) * limits::CAPACITY_STEPS_MAX;
    let wall_time = Span::from(wall_time + limits::CAPACITY_SETTLING_MAX);
    let disk_kib = u64::from(purchases_max) * limits::PURCHASE_FOLDER_KIB + (1 << 20);
    let text = format!(
        r#"name = "capacity"
hypothesis = "no order is lost or issued twice, below the cluster's capacity or above it"
cluster = {{ nodes = {nodes}, tls = {tls} }}
phases = {{ warm_up = "1s", faults = "1s", settle = "0s" }}
bounds.known = "2min"

[traffic]
like = "plain"
stamps_per_order_max = 1
think_time_max = "0s"
notice_delay_max = "0s"
repeat_delay_max = "0s"
accounts = 1000000
payment_window = "10min"

[[traffic.series]]
code = "CAP"
first_number = 1
capacity = {purchases_max}
face_value_idr = 10000
share = "100%"

[clients]
attempt_deadline = "5s"
buyers_in_flight_max = 1000000

[guards]
wall_time = "{wall_time}"
disk = "{disk_kib}KiB"
no_contact = "1min"
"#
    );
    Ok((Scenario::parse(&text).context("the scenario of the search")?, text))
}

/// The plan of a search on an external cluster. `hold` is the way in which nodes are taken down.
#[must_use]
pub fn plan(goal: &Goal, scenario: &Scenario, health: &Health, hold: Option<Hold>) -> String {
    let purchases = grouped(goal.purchases_max.into());
    let [rest_mb, peak_mb] = [PURCHASE_BYTES, PURCHASE_PEAK_BYTES]
        .map(|bytes| grouped((u64::from(goal.purchases_max) * bytes).div_ceil(1_000_000)));
    let ledger = if health.has_drill_ledgers() { "a new drill ledger" } else { "the real ledger" };
    let absent = health.down();
    let mut lines = vec![
        format!("cluster    {:?}, with {} nodes", health.cluster_name(), scenario.cluster.nodes),
        format!(
            "load       steps of {}, which rise until the cluster is overloaded, or to {}/s \
             (--max-rate)",
            Span::from(goal.step),
            grouped(goal.per_s_max.into())
        ),
        format!(
            "data       at most {purchases} orders (--max-purchases) stay in {ledger} for good"
        ),
        format!("           on each node, about {rest_mb} MB, and {peak_mb} MB during compactions"),
    ];

    lines.extend(absent.iter().map(|node| format!("down       node {node} is down already")));
    lines.extend(hold.map(|hold| {
        let count = usize::from(goal.down) - absent.len();
        format!("down       {count} × {}, until the last step has ended", hold.fault())
    }));
    lines.extend(scenario.guards.real_traffic.map(|guard| {
        format!(
            "customers  share the cluster with this load; it stops if over {} of real calls fail \
             or take over 1 s, for {}",
            guard.failing, guard.lasts
        )
    }));
    lines.join("\n")
}
