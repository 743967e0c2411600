//! The run of one seed: start, inject faults under load, heal, write at every node, resolve every
//! unknown outcome, wait for convergence and scan all replicas.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;
use std::time::Duration;

use openraft::AsyncRuntime;
use stampede_testkit::runtime::{SimRuntime, run_seeded};

use crate::cluster::Cluster;
use crate::directed::is_served;
use crate::swarm::Swarm;
use crate::workload::Workload;
use crate::world::{Violation, World, elapsed, sleep};
use crate::{members, schedule};

/// Virtual time after the heal within which all nodes must agree and serve.
const CONVERGES_WITHIN: Duration = Duration::from_secs(10);
/// Interval between checks for convergence.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub struct Report {
    pub seed: u64,
    pub violations: Vec<Violation>,
    pub counts: BTreeMap<&'static str, u64>,
    pub virtual_time: Duration,
    /// The BLAKE3 hash of the trace, and its line count.
    pub trace_digest: (String, u64),
    pub trace_tail: Vec<String>,
    pub acknowledged: usize,
}

/// Runs `seed` with the faults that it draws.
pub fn run_seed(seed: u64) -> Report {
    run(seed, Swarm::draw)
}

/// Runs `seed` with the faults of `plan`.
pub fn run(seed: u64, plan: impl FnOnce(&World) -> Swarm) -> Report {
    let keeps_trace = std::env::var_os("STAMPEDE_SIM_TRACE").is_some();
    let world = World::new(seed, keeps_trace);
    let swarm = plan(&world);
    capture_panics();
    let lived = catch_unwind(AssertUnwindSafe(|| {
        run_seeded(seed, simulate(Cluster::new(world.clone(), swarm)))
    }));
    let (acknowledged, virtual_time) = lived.unwrap_or_default();
    let mut violations = world.violations();
    let panics = PANICS.with_borrow_mut(std::mem::take);
    violations.extend(panics.into_iter().map(|detail| Violation { name: "Panicked", detail }));
    Report {
        seed,
        violations,
        counts: world.counts(),
        virtual_time,
        trace_digest: world.trace_digest(),
        trace_tail: world.trace_text(),
        acknowledged,
    }
}

thread_local! {
    /// Panics of this thread's run. The runtime swallows a task's panic, but the run must report
    /// it.
    static PANICS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

fn capture_panics() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let usual = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            PANICS.with_borrow_mut(|panics| panics.push(panic.to_string()));
            usual(panic);
        }));
    });
    PANICS.with_borrow_mut(Vec::clear);
}

async fn simulate(cluster: Cluster) -> (usize, Duration) {
    let workload = Workload::new(cluster.clone());
    cluster.initialize().await;
    SimRuntime::spawn(cluster.clone().sample());
    workload.open().await;

    let until = elapsed() + cluster.swarm.duration;
    for _ in 0..cluster.swarm.clients {
        SimRuntime::spawn(workload.clone().serve(until));
    }
    let replacement = members::Replacement::start(&cluster);
    schedule::inject_faults(cluster.clone(), &workload, until).await;
    while elapsed() < until && !cluster.world.is_violated() {
        sleep(POLL_INTERVAL).await;
    }

    if !cluster.world.is_violated() {
        cluster.heal_all().await;
        replacement.finish(&cluster, elapsed() + CONVERGES_WITHIN).await;
        settle(&cluster, &workload).await;
    }
    (workload.oracle.acknowledged(), elapsed())
}

/// Checks after the heal that the cluster serves, every unknown outcome is resolved, and all
/// replicas agree with each other and with the oracle.
pub async fn settle(cluster: &Cluster, workload: &Workload) {
    let deadline = elapsed() + CONVERGES_WITHIN;
    for node_id in cluster.members() {
        while !is_served(workload, node_id, Duration::from_secs(1)).await {
            if cluster.world.is_violated() || is_over(cluster, deadline, "NotServing", node_id) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    }
    // The leader learns at its next poll that the disks have free space again.
    while cluster.running().iter().any(|(_, node, _)| node.status().refuses_new_orders) {
        if cluster.world.is_violated() || is_over(cluster, deadline, "StillRefusingOrders", 0) {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
    // Wait for the clients' calls in flight, after which the state no longer changes.
    while workload.oracle.in_flight() > 0 {
        if cluster.world.is_violated() || is_over(cluster, deadline, "StillInFlight", 0) {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
    for command in workload.oracle.unknowns() {
        if workload.call_with_retries(command.clone()).await.is_none() {
            cluster.world.violate("StaysUnknown", format!("{command:?}"));
            return;
        }
    }
    while !has_converged(cluster) {
        if cluster.world.is_violated() || is_over(cluster, deadline, "NotConverged", 0) {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
    scan(cluster, workload);
}

fn is_over(cluster: &Cluster, deadline: Duration, name: &'static str, node_id: u64) -> bool {
    let is_over = elapsed() > deadline;
    let states = || {
        cluster
            .running()
            .iter()
            .map(|(_, node, _)| (node.status(), node.repair().report().current))
            .collect::<Vec<_>>()
    };
    if is_over {
        cluster.world.violate(
            name,
            format!("n{node_id}, {:?} after the heal: {:#?}", CONVERGES_WITHIN, states()),
        );
    }
    is_over
}

fn has_converged(cluster: &Cluster) -> bool {
    let statuses = cluster.statuses();
    let first = &statuses[0];
    statuses.len() == cluster.members().len()
        && cluster.running().iter().all(|(_, node, _)| node.repair().report().current.is_none())
        && statuses.iter().all(|status| {
            status.leader.is_some()
                && !status.refuses_new_orders
                && (status.term, status.leader) == (first.term, first.leader)
                && status.applied.map(|applied| applied.index) == status.last_log_index
                && (status.applied, status.committed) == (first.applied, first.applied)
        })
}

/// Checks every record of every replica.
fn scan(cluster: &Cluster, workload: &Workload) {
    let members = cluster.members();
    let first = cluster.ledger(members[0]).contents();
    for node_id in members.iter().copied() {
        let ledger = cluster.ledger(node_id);
        let contents = ledger.contents();
        cluster.checks.ledger(node_id, &contents);
        workload.oracle.final_scan(node_id, &contents);
        if contents != first {
            cluster.world.violate(
                "ReplicasDiffer",
                format!("n{node_id} and n{} hold different records", members[0]),
            );
        }
        if let Err(why) = ledger.verify_digest() {
            cluster.world.violate("DigestWrong", format!("n{node_id}: {why}"));
        }
        if let Err(why) = ledger.verify_audit() {
            cluster.world.violate("AuditRecordWrong", format!("n{node_id}: {why}"));
        }
    }
    let mut entries = BTreeMap::new();
    for node_id in members {
        for record in cluster.log(node_id).durable_records() {
            let bytes = entries.entry(record.index).or_insert_with(|| record.bytes.clone());
            if *bytes != record.bytes {
                cluster.world.violate(
                    "LogsDiffer",
                    format!("n{node_id} holds another entry at index {}", record.index),
                );
            }
        }
    }
}
