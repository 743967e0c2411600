//! A node's readiness: one list of named checks behind `/readyz`, `/startupz` and gRPC health.
//!
//! `/livez` is not here: it succeeds as long as the process responds. It never depends on the
//! quorum, so that the nodes of a leaderless cluster are not restarted one by one.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::{Mutex, MutexGuard};
use stampede_api::wire;
use stampede_backup::leases::LeaseStats;
use stampede_backup::schedule::TargetProblems;
use stampede_base::exit::{Code, Failure};
use stampede_consensus::health::fitness::FitnessStatus;
use stampede_consensus::repair::report::RepairReport;
use stampede_consensus::{NodeStatus, Role};
use stampede_health::limits::READY_APPLY_LAG_ENTRIES_MAX;
use stampede_health::{Check, check, fitness, repairs};

use crate::limits::START_APPLY_LAG_ENTRIES_MAX;
use crate::task_metrics::TaskMetrics;

/// Process state that readiness and the metrics depend on, in addition to the node's status.
#[derive(Debug, Default)]
pub struct Lifecycle {
    is_started: AtomicBool,
    is_stopping: AtomicBool,
    /// Series that were opened with a different serial key from the one this process has.
    series_of_other_keys: Mutex<Vec<String>>,
    /// Check values of the ledger's keys that this process lacks. They are tracked apart from the
    /// series, because a new key has no series yet.
    missing_serial_keys: Mutex<String>,
    /// Problems with the backup target. They degrade the cluster's health, but the node stays
    /// ready.
    backup_problems: Arc<TargetProblems>,
    pub(crate) tasks: TaskMetrics,
}

impl Lifecycle {
    /// All listeners are open.
    pub fn started(&self) {
        self.is_started.store(true, Relaxed);
    }

    /// A graceful shutdown has begun: new requests should go to other nodes.
    pub(crate) fn stopping(&self) {
        self.is_stopping.store(true, Relaxed);
    }

    pub(crate) fn backup_problems(&self) -> Arc<TargetProblems> {
        self.backup_problems.clone()
    }

    pub(crate) fn leases(&self) -> Arc<LeaseStats> {
        self.tasks.leases.clone()
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.is_stopping.load(Relaxed)
    }

    /// Returns true if the list has changed.
    pub(crate) fn set_series_of_other_keys(&self, series: Vec<String>) -> bool {
        let mut known = self.series_of_other_keys();
        let is_new = *known != series;
        *known = series;
        is_new
    }

    /// Returns true if the list has changed.
    pub(crate) fn set_missing_serial_keys(&self, keys: &str) -> bool {
        std::mem::replace(&mut *self.missing_serial_keys.lock(), keys.to_owned()) != keys
    }

    fn series_of_other_keys(&self) -> MutexGuard<'_, Vec<String>> {
        self.series_of_other_keys.lock()
    }
}

/// Names of the [`readiness`] checks.
pub const READINESS: &[&str] = &[
    "started",
    "running",
    "initialized",
    "voter",
    "leader",
    "applied",
    "ledger",
    "disk",
    "serial_key",
    "serving",
    fitness::CHECK,
];

/// Runs the [`READINESS`] checks in order. A repair or a fork fails the check `ledger`.
pub(crate) fn readiness(
    status: &NodeStatus,
    report: &RepairReport,
    fitness: &FitnessStatus,
    lifecycle: &Lifecycle,
) -> Vec<Check> {
    // A node that rebuilds its stores looks like a new learner. The checks below tell the two
    // apart, because a node in repair needs neither `init` nor a promotion.
    let is_in_repair = report.current.is_some();
    // A rolling restart must wait until this node has compared its history with the backup target.
    // If the node became leader before then, it would propose nothing.
    let is_comparing = status.hears_leader && lifecycle.leases().is_held();
    let comparing = is_comparing
        .then(|| "this node is comparing its history with the backup target".to_owned());
    let receiving = status.awaits_snapshot.then(|| "this node is receiving a snapshot".to_owned());
    let ledger_problem = ledger_problem(status, report).or(receiving).or(comparing);
    let lag = status.apply_lag();
    let lag_max =
        if fitness.is_starting { START_APPLY_LAG_ENTRIES_MAX } else { READY_APPLY_LAG_ENTRIES_MAX };
    let others = lifecycle.series_of_other_keys();
    let missing_keys = lifecycle.missing_serial_keys.lock();
    vec![
        check("started", lifecycle.is_started.load(Relaxed), || {
            "listeners are not open yet".to_owned()
        }),
        check("running", status.fatal.is_none() && status.role != Role::Shutdown, || {
            status.fatal.clone().unwrap_or_else(|| "consensus has stopped".to_owned())
        }),
        check("initialized", status.initialized || is_in_repair, || {
            "waiting for `stampede init`; a cluster that was lost must be restored first".to_owned()
        }),
        check("voter", status.role != Role::Learner || is_in_repair, || {
            format!(
                "this node is a learner: run `stampede member promote {}` once it has caught up",
                status.node_id
            )
        }),
        check("leader", status.hears_leader, || {
            if status.leads() {
                "this leader is not in contact with a majority"
            } else {
                "no contact with a leader that reaches both this node and a majority"
            }
            .to_owned()
        }),
        check("applied", fitness.covers_lag || lag <= lag_max, || {
            format!("{lag} committed entries are not yet applied; the limit is {lag_max}")
        }),
        check("ledger", ledger_problem.is_none(), || ledger_problem.unwrap_or_default()),
        // Fails only while other nodes have space: if all disks are low, every node must keep
        // accepting payments.
        check("disk", !status.disk_low || status.refuses_new_orders, || {
            "free disk space is below node.disk_floor, and other nodes have enough".to_owned()
        }),
        check("serial_key", others.is_empty() && missing_keys.is_empty(), || {
            let lacks = format!(
                "serials.key_file and serials.more_key_files lack the ledger's key {missing_keys}"
            );
            if others.is_empty() {
                lacks
            } else {
                format!("series {} was opened with a different key: {lacks}", others.join(", "))
            }
        }),
        check("serving", !status.draining && !lifecycle.is_stopping.load(Relaxed), || {
            "this node is being drained or stopped".to_owned()
        }),
        fitness::check(fitness),
    ]
}

/// Returns why this node's ledger must not serve clients, if there is a reason.
fn ledger_problem(status: &NodeStatus, report: &RepairReport) -> Option<String> {
    if let Some(fork) = &report.fork {
        let Failure { message, next, .. } =
            repairs::fork_failure(Code::Unhealthy, &wire::repairs::fork(fork));
        return Some(format!("{message}; {next}"));
    }
    if let Some(repair) = &report.current {
        let progress = match (repair.is_history_lost, repair.is_waiting) {
            (true, _) => format!("but {}", repairs::HISTORY_LOST),
            (false, _) if !repair.waits_for.is_empty() => {
                let awaited = repair.waits_for.iter().copied().collect();
                format!("and waits for a leader or for {}", repairs::nodes(&awaited))
            }
            (false, true) => "and waits for a leader or for all members".to_owned(),
            (false, false) => "and is catching up".to_owned(),
        };
        return Some(format!("this node is in repair ({}), {progress}", repair.cause.name()));
    }
    if status.ledgers_disagree {
        return Some(format!("{}: {}", repairs::LEDGERS_DISAGREE, repairs::CHOOSE_LEDGER));
    }
    let log_index = status.ledger_differs()?;
    let next = repairs::rebuild_or(&format!("run `stampede member replace {}`", status.node_id));
    Some(format!("the ledger differs from the majority's at log index {log_index}: {next}"))
}

#[cfg(test)]
pub mod tests {
    use stampede_consensus::CurrentRepair;
    use stampede_consensus::MemberStatus;
    use stampede_storage::proto::{Fork, RepairCause};
    use stampede_storage::{LogPosition, StateDigest};

    use super::*;

    /// A voter, without the details that only the leader knows.
    pub fn member(node_id: u64) -> MemberStatus {
        MemberStatus {
            node_id,
            peer_address: String::new(),
            client_address: String::new(),
            voter: true,
            heard: None,
            matched: None,
            clock_ahead_ms: None,
            disk_low: None,
            ledger_differs: None,
        }
    }

    /// A follower that passes every check.
    pub fn healthy() -> NodeStatus {
        NodeStatus {
            node_id: 2,
            role: Role::Follower,
            term: 3,
            voted_for: Some(1),
            leader: Some(1),
            hears_leader: true,
            last_log_index: Some(10),
            committed: Some(LogPosition { term: 3, index: 10 }),
            leader_committed: None,
            applied: Some(LogPosition { term: 3, index: 10 }),
            snapshot: None,
            purged: None,
            digest: StateDigest::default(),
            level: stampede_domain::FeatureLevel::BASE,
            supported_level: stampede_domain::FeatureLevel::LATEST,
            members: Vec::new(),
            joint: false,
            removed: false,
            initialized: true,
            draining: false,
            disk_low: false,
            refuses_new_orders: false,
            awaits_snapshot: false,
            ledgers_disagree: false,
            clocks: None,
            fatal: None,
        }
    }

    pub(crate) fn in_repair(is_waiting: bool, is_history_lost: bool) -> RepairReport {
        let cause = RepairCause::OldCopy;
        let detail = String::new();
        let waits_for = Vec::new();
        let current = CurrentRepair { cause, detail, is_waiting, waits_for, is_history_lost };
        RepairReport { current: Some(current), ..RepairReport::default() }
    }

    fn failing(status: &NodeStatus, lifecycle: &Lifecycle) -> Vec<&'static str> {
        readiness(status, &RepairReport::default(), &FitnessStatus::default(), lifecycle)
            .into_iter()
            .filter(|check| !check.is_ok)
            .map(|check| check.name)
            .collect()
    }

    #[test]
    fn each_problem_fails_only_its_own_check() {
        let lifecycle = Lifecycle::default();
        assert_eq!(failing(&healthy(), &lifecycle), ["started"]);
        lifecycle.started();
        let far_behind = Some(LogPosition { term: 3, index: 11 + READY_APPLY_LAG_ENTRIES_MAX });
        let differs = |node_id| vec![MemberStatus { ledger_differs: Some(7), ..member(node_id) }];
        let table: [(NodeStatus, &[&str]); 13] = [
            (healthy(), &[]),
            (NodeStatus { role: Role::Learner, ..healthy() }, &["voter"]),
            (NodeStatus { fatal: Some("disk".to_owned()), ..healthy() }, &["running"]),
            (
                NodeStatus { initialized: false, leader: None, hears_leader: false, ..healthy() },
                &["initialized", "leader"],
            ),
            (NodeStatus { hears_leader: false, ..healthy() }, &["leader"]),
            (NodeStatus { committed: far_behind, ..healthy() }, &["applied"]),
            (NodeStatus { leader_committed: far_behind, ..healthy() }, &["applied"]),
            (NodeStatus { members: differs(2), ..healthy() }, &["ledger"]),
            (NodeStatus { awaits_snapshot: true, ..healthy() }, &["ledger"]),
            (NodeStatus { members: differs(3), ..healthy() }, &[]),
            (NodeStatus { disk_low: true, ..healthy() }, &["disk"]),
            (NodeStatus { disk_low: true, refuses_new_orders: true, ..healthy() }, &[]),
            (NodeStatus { draining: true, ..healthy() }, &["serving"]),
        ];
        for (status, expected) in table {
            assert_eq!(failing(&status, &lifecycle), expected, "{status:?}");
        }
        assert!(lifecycle.set_series_of_other_keys(vec!["CPN".to_owned()]));
        assert_eq!(failing(&healthy(), &lifecycle), ["serial_key"]);
        assert!(lifecycle.set_series_of_other_keys(Vec::new()));
        lifecycle.stopping();
        assert_eq!(failing(&healthy(), &lifecycle), ["serving"]);
    }

    #[test]
    fn repair_or_fork_fails_only_the_ledger_check_and_says_why() {
        let lifecycle = Lifecycle::default();
        lifecycle.started();
        let rebuilding = NodeStatus { role: Role::Learner, initialized: false, ..healthy() };
        let differs = NodeStatus {
            members: vec![MemberStatus { ledger_differs: Some(7), ..member(2) }],
            ..healthy()
        };
        let fork = Some(Fork { node_id: 2, other_node_id: 1, log_index: 6, ..Fork::default() });
        for (status, report, why) in [
            (healthy(), in_repair(true, false), "in repair (old_copy), and waits"),
            (rebuilding, in_repair(false, false), "in repair (old_copy), and is catching up"),
            (healthy(), in_repair(true, true), "history is lost"),
            (healthy(), RepairReport { fork, ..RepairReport::default() }, "the history has forked"),
            (differs, RepairReport { fork, ..in_repair(true, false) }, "the history has forked"),
        ] {
            let failed: Vec<_> = readiness(&status, &report, &FitnessStatus::default(), &lifecycle)
                .into_iter()
                .filter(|it| !it.is_ok)
                .collect();
            assert!(
                matches!(&failed[..], [Check { name: "ledger", detail, .. }] if detail.contains(why)),
                "{failed:?}"
            );
        }
    }

    #[test]
    fn readiness_names_match_checks_in_order() {
        let names: Vec<&str> = readiness(
            &healthy(),
            &RepairReport::default(),
            &FitnessStatus::default(),
            &Lifecycle::default(),
        )
        .into_iter()
        .map(|check| check.name)
        .collect();
        assert_eq!(names, READINESS);
    }
}
