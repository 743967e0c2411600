//! `status` and `health`: node status and overall cluster health, once or repeatedly.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use serde_json::{Value, json};
use stampede_api::wire::waiting::NO_STORES;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::credentials::without_scheme;
use stampede_client::connection::fail_if_denied;
use stampede_client::connection::resolve::recognize;
use stampede_client::limits::{HEALTH_POLL_INTERVAL, HEALTH_POLL_TIMEOUT};
use stampede_client::status::poll_node;
use stampede_client::{Global, note, terminal};
use stampede_health::assessment::{
    assess, backup_warning, health_word, is_uninitialized, prefix_health_word, voters,
};
use stampede_health::{diagnosis, waiting};
use stampede_proto::admin::{GetStatusResponse, HaltCause, NodeRole, Repair};
use stampede_storage::limits::REPAIR_PERIOD_MS;
use tokio::time::{Instant, sleep};

use crate::ledger::recovery;
use crate::output::{self, Record, short_name};
use crate::values;

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// Refresh at this interval until Ctrl-C; each refresh prints an array with -o json, or a
    /// document with -o yaml
    #[arg(long, value_name = "EVERY", num_args = 0..=1, default_missing_value = "2s", value_parser = values::interval)]
    watch: Option<Duration>,
}

#[derive(Debug, Args)]
pub(crate) struct HealthArgs {
    /// Wait up to --timeout until the cluster is healthy
    #[arg(long)]
    wait: bool,
    /// Also succeed if the cluster works but has lost a voter or cannot tolerate a failure
    #[arg(long)]
    allow_degraded: bool,
}

/// Result of polling all `--admin` addresses concurrently.
struct ClusterPoll {
    rows: Vec<Record>,
    statuses: Vec<GetStatusResponse>,
    /// Errors of the nodes that did not respond.
    errors: Vec<(String, Failure)>,
    /// The members that have none of the addresses.
    unasked: BTreeSet<u64>,
}

impl ClusterPoll {
    /// Prints why nodes did not respond, and the problems and repairs that the others report.
    fn print_problems(&self, global: &Global) {
        for (address, failure) in &self.errors {
            note!("{address}: {}", failure.message);
        }
        for problem in diagnosis::distinct_problems(&self.statuses) {
            note!("warning: {}; {}", problem.description, problem.next_step);
        }
        if let Some(warning) = backup_warning(&self.statuses) {
            note!("warning: {warning}");
        }
        if let Some(warning) = global.credentials.expiry_warning() {
            note!("warning: {warning}");
        }
        let newest = self.statuses.iter().max_by_key(|status| status.applied_index);
        if let Some(remark) = newest.and_then(|status| recovery::remark(status.recovery.as_ref()?))
        {
            note!("warning: {remark}");
        }
        for line in self.statuses.iter().flat_map(|status| repair_notes(status, clock::unix_ms())) {
            note!("{line}");
        }
    }

    fn assessment(&self) -> Result<(), Failure> {
        let asked = self.statuses.len() + self.errors.len();
        let assessed = || assess(&self.statuses, asked, &self.unasked);
        if self.statuses.iter().any(waiting::has_stores) {
            return assessed();
        }
        // Every node that responded still has its log and ledger closed. Such a node checks no
        // credentials and knows nothing about the cluster, so the errors of the other nodes decide
        // the exit code.
        fail_if_denied(self.errors.iter().map(|(_, failure)| failure))?;
        match self.errors.first() {
            Some((_, first)) if self.statuses.is_empty() => {
                Err(Failure::new(Code::Unreachable, "no node responded", &first.next))
            }
            _ => assessed().map_err(|failure| Failure { code: Code::Unreachable, ..failure }),
        }
    }
}

/// Prints one row for each `--admin` address.
pub(crate) async fn status(global: &Global, args: &StatusArgs) -> Result<(), Failure> {
    let Some(every) = args.watch else {
        let poll = poll_nodes(global, global.timeout).await;
        output::print_records(global.output, &COLUMNS, poll.rows.clone());
        poll.print_problems(global);
        return prefix_health_word(poll.assessment());
    };
    loop {
        // A short timeout keeps an unresponsive node from delaying the refresh.
        let poll = poll_nodes(global, global.timeout.min(HEALTH_POLL_TIMEOUT)).await;
        if output::print_refresh(global.output, &COLUMNS, poll.rows.clone()).is_err() {
            return Ok(());
        }
        poll.print_problems(global);
        if let Err(failure) = prefix_health_word(poll.assessment()) {
            note!("{}", failure.message);
        }
        sleep(every).await;
    }
}

/// Prints the cluster's health with the reason, and exits with the same code as `status`.
pub(crate) async fn health(global: &Global, args: &HealthArgs) -> Result<(), Failure> {
    let deadline = Instant::now() + global.timeout;
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        let poll =
            poll_nodes(global, if args.wait { left.min(HEALTH_POLL_TIMEOUT) } else { left }).await;
        let assessment = poll.assessment();
        let is_good = match &assessment {
            Ok(()) => true,
            Err(failure) => args.allow_degraded && failure.code == Code::Degraded,
        };
        let waits =
            args.wait && !assessment.as_ref().is_err_and(|failure| failure.code == Code::Denied);
        // Stop shortly before the deadline. A poll with no time left would report every node as
        // unreachable.
        if is_good || !waits || Instant::now() + 2 * HEALTH_POLL_INTERVAL >= deadline {
            output::print_record(global.output, health_record(&poll, &assessment));
            poll.print_problems(global);
            return match assessment {
                Err(failure) if !is_good && waits => Err(Failure::new(
                    Code::TimedOut,
                    format!(
                        "not healthy within {}: {}",
                        humantime::format_duration(global.timeout),
                        failure.message
                    ),
                    failure.next,
                )),
                Err(failure) if !is_good => Err(failure),
                _ => Ok(()),
            };
        }
        sleep(HEALTH_POLL_INTERVAL).await;
    }
}

fn health_record(poll: &ClusterPoll, assessment: &Result<(), Failure>) -> Record {
    let voters = voters(&poll.statuses).len();
    let leader =
        poll.statuses.iter().find(|status| status.hears_leader).map(|status| status.leader_id);
    vec![
        ("verdict", json!(health_word(assessment))),
        ("reason", json!(assessment.as_ref().err().map(|failure| &failure.message))),
        ("leader", json!(leader)),
        ("voters", json!(voters)),
        ("asked", json!(poll.statuses.len() + poll.errors.len())),
        ("hear_leader", json!(poll.statuses.iter().filter(|status| status.hears_leader).count())),
    ]
}

async fn poll_nodes(global: &Global, within: Duration) -> ClusterPoll {
    let asked = global
        .admin
        .iter()
        .map(async |address| (address, poll_node(global, address, within).await));
    let responses = join_all(asked).await;
    let statuses: Vec<GetStatusResponse> =
        responses.iter().filter_map(|(_, status)| status.clone().ok()).collect();
    for status in
        statuses.iter().filter(|status| waiting::has_stores(status) && !is_uninitialized(status))
    {
        // Remember the cluster, which may have been initialised from another machine. An error is
        // ignored, because reading the status must not require a writable folder.
        let _optional =
            global.known_clusters.remember(&status.serial_key_checks, &status.cluster_id);
    }

    let mut responding = Vec::new();
    let mut silent = Vec::new();
    for (address, status) in &responses {
        match status {
            Ok(_) => responding.push(without_scheme(address)),
            Err(_) => silent.push(as_configured(without_scheme(address), &statuses).await),
        }
    }
    let unasked = diagnosis::unasked_members(&statuses, &responding, &silent);

    // Only the leader knows how far the others lag.
    let leader =
        statuses.iter().find(|status| status.role() == NodeRole::Leader && status.hears_leader);
    let mut silent_nodes =
        silent.iter().map(|address| diagnosis::silent_node(&statuses, address, silent.len()));
    let mut rows = Vec::new();
    let mut errors = Vec::new();
    for (address, status) in &responses {
        match status {
            Ok(status) if !waiting::has_stores(status) => {
                rows.push(waiting_row(address, status.node_id));
            }
            Ok(status) => rows.push(describe(address, status, leader)),
            Err(failure) => {
                let node_id = silent_nodes.next().flatten().filter(|id| !unasked.contains(id));
                rows.push(failed_row(address, node_id, failure.code));
                errors.push(((*address).clone(), failure.clone()));
            }
        }
    }
    ClusterPoll { rows, statuses, errors, unasked }
}

/// Returns an admin address as the nodes' configuration spells it, or else as it was typed.
async fn as_configured<'a>(address: &'a str, statuses: &'a [GetStatusResponse]) -> &'a str {
    let known = statuses.iter().flat_map(|status| &status.admin_addresses);
    let configured = known.map(|known| known.address.as_str());
    recognize(address, configured).await.first().copied().unwrap_or(address)
}

const COLUMNS: [&str; 17] = [
    "admin",
    "node",
    "role",
    "term",
    "leader",
    "last",
    "committed",
    "applied",
    "lag",
    "snapshot",
    "digest",
    "disk",
    "version",
    "cluster",
    "drained",
    "timing",
    "repair",
];

fn describe(
    address: &str,
    status: &GetStatusResponse,
    leader: Option<&GetStatusResponse>,
) -> Record {
    let digest: String = status.digest.chars().take(12).collect();
    let known_to = |leader: &GetStatusResponse| {
        leader.members.iter().find(|member| member.node_id == status.node_id).cloned()
    };
    let lag = leader.and_then(known_to).and_then(|member| member.known_lag());
    let has_timing_problem =
        status.problems.iter().any(|problem| problem.cause == diagnosis::TIMING);
    vec![
        ("admin", json!(address)),
        ("node", json!(status.node_id)),
        ("role", role(status)),
        ("term", json!(status.term)),
        ("leader", json!(status.hears_leader.then_some(status.leader_id))),
        ("last", json!(status.last_log_index)),
        ("committed", json!(status.committed_index)),
        ("applied", json!(status.applied_index)),
        ("lag", json!(lag)),
        ("snapshot", json!(status.snapshot_index)),
        ("digest", json!(digest)),
        ("disk", json!(if status.disk_low { "low" } else { "ok" })),
        ("version", json!(status.version)),
        ("cluster", json!(status.cluster_name)),
        ("drained", json!(status.draining)),
        (
            "timing",
            json!((status.round_trip_us > 0).then_some(if has_timing_problem {
                "too_short"
            } else {
                "ok"
            })),
        ),
        ("repair", json!(repair_state(status))),
    ]
}

/// Returns the role to show. Raft lets a leader keep its role without a quorum, although it can
/// commit nothing.
pub(crate) fn role(status: &GetStatusResponse) -> Value {
    if status.role() == NodeRole::Leader && !status.hears_leader {
        return json!("no_quorum");
    }
    short_name(status.role().as_str_name(), "NODE_ROLE_")
}

fn repair_state(status: &GetStatusResponse) -> &str {
    match &status.repair {
        _ if status.fork.is_some_and(|fork| fork.cause() != HaltCause::Nodes) => "halted",
        _ if status.fork.is_some() => "forked",
        Some(repair) if repair.history_lost => "history_lost",
        Some(repair) => &repair.state,
        None => "none",
    }
}

/// Describes the node's repairs that finished within [`REPAIR_PERIOD_MS`], and then its current
/// one.
fn repair_notes(status: &GetStatusResponse, now_ms: u64) -> Vec<String> {
    let id = status.node_id;
    let date = |at_ms: i64| {
        u64::try_from(at_ms).ok().and_then(terminal::date).unwrap_or_else(|| at_ms.to_string())
    };
    let explained = |cause: &str, detail: &str| {
        format!("({cause}){}{detail}", if detail.is_empty() { "" } else { ": " })
    };
    let is_recent = |repair: &&Repair| {
        u64::try_from(repair.finished_at_ms)
            .is_ok_and(|at_ms| at_ms != 0 && now_ms.saturating_sub(at_ms) < REPAIR_PERIOD_MS)
    };
    let finished = status.repairs.iter().filter(is_recent).map(|repair| {
        let why = explained(&repair.cause, &repair.detail);
        format!(
            "node {id} finished repair {} at {} {why}",
            repair.number,
            date(repair.finished_at_ms)
        )
    });
    let current = status.repair.iter().map(|repair| {
        // A node does not record a repair whose only cause is a restart, so the start time may be
        // missing.
        let recorded = status.repairs.last().filter(|last| last.finished_at_ms == 0);
        let since =
            recorded.map_or_else(|| "its start".to_owned(), |last| date(last.started_at_ms));
        format!(
            "node {id} has been in repair since {since} {}",
            explained(&repair.cause, &repair.detail)
        )
    });
    finished.chain(current).collect()
}

fn failed_row(address: &str, node_id: Option<u64>, code: Code) -> Record {
    let known = |column: &str| match column {
        "admin" => json!(address),
        "node" => json!(node_id),
        "role" if code == Code::Denied => json!("denied"),
        "role" => json!("unreachable"),
        _ => json!(null),
    };
    COLUMNS.map(|column| (column, known(column))).to_vec()
}

fn waiting_row(address: &str, node_id: u64) -> Record {
    let known = |column: &str| match column {
        "admin" => json!(address),
        "node" => json!(node_id),
        "role" => json!("waiting"),
        "repair" => json!(NO_STORES),
        _ => json!(null),
    };
    COLUMNS.map(|column| (column, known(column))).to_vec()
}

#[cfg(test)]
mod tests {
    use stampede_proto::admin::{Fork, Member, RepairStatus};

    use super::*;

    fn node(hears_leader: bool) -> GetStatusResponse {
        let members =
            (1..=3).map(|node_id| Member { node_id, voter: true, ..Member::default() }).collect();
        GetStatusResponse {
            role: NodeRole::Follower.into(),
            cluster_id: "a".to_owned(),
            applied_index: 5,
            digest: "d1".to_owned(),
            leader_id: 1,
            hears_leader,
            members,
            ..GetStatusResponse::default()
        }
    }

    #[test]
    fn leader_without_a_quorum_is_not_shown_as_a_leader() {
        for (has_quorum, shown) in [(true, "leader"), (false, "no_quorum")] {
            let status = GetStatusResponse { role: NodeRole::Leader.into(), ..node(has_quorum) };
            assert!(describe("a:1", &status, None).contains(&("role", json!(shown))));
        }
    }

    #[test]
    fn repair_column_shows_the_worst_state() {
        let repair = |history_lost| {
            Some(RepairStatus {
                state: "waiting".to_owned(),
                history_lost,
                ..RepairStatus::default()
            })
        };
        for (repair, fork, expected) in [
            (None, None, "none"),
            (repair(false), None, "waiting"),
            (repair(true), None, "history_lost"),
            (repair(true), Some(Fork::default()), "forked"),
        ] {
            let row = describe("a:1", &GetStatusResponse { repair, fork, ..node(true) }, None);
            assert_eq!(row.last().unwrap(), &("repair", json!(expected)));
        }
    }

    #[test]
    fn notes_cover_the_current_repair_and_those_of_the_last_day() {
        let cause = "torn_write".to_owned();
        let detail = "a zeroed tail".to_owned();
        let past = |number, started_at_ms, finished_at_ms| Repair {
            number,
            cause: cause.clone(),
            detail: detail.clone(),
            started_at_ms,
            finished_at_ms,
        };
        let repairs = vec![past(1, 500, 1_000), past(2, 1_500, 2_000), past(3, 3_000, 0)];
        let repair = Some(RepairStatus { cause, detail, ..RepairStatus::default() });
        let repairing = GetStatusResponse { node_id: 2, repair, repairs, ..node(true) };
        assert_eq!(
            repair_notes(&repairing, REPAIR_PERIOD_MS + 1_000),
            [
                "node 2 finished repair 2 at 1970-01-01T00:00:02Z (torn_write): a zeroed tail",
                "node 2 has been in repair since 1970-01-01T00:00:03Z (torn_write): a zeroed tail",
            ]
        );
        let repair = Some(RepairStatus { cause: "restart".to_owned(), ..RepairStatus::default() });
        let restarted = GetStatusResponse { node_id: 2, repair, ..node(true) };
        assert_eq!(
            repair_notes(&restarted, 0),
            ["node 2 has been in repair since its start (restart)"]
        );
    }

    #[test]
    fn lag_comes_from_the_leader() {
        let member = |node_id, lag_entries| Member {
            node_id,
            lag_entries,
            heard: true,
            ..Member::default()
        };
        let leader = GetStatusResponse {
            role: NodeRole::Leader.into(),
            members: vec![member(1, 0), member(2, 7)],
            ..node(true)
        };
        let row = describe("a:1", &GetStatusResponse { node_id: 2, ..node(true) }, Some(&leader));
        assert_eq!(row.iter().find(|(name, _)| *name == "lag").unwrap().1, json!(7));
        assert!(row.iter().map(|(name, _)| *name).eq(COLUMNS));
        assert!(
            failed_row("a:1", None, Code::Unreachable).iter().map(|(name, _)| *name).eq(COLUMNS)
        );
    }
}
