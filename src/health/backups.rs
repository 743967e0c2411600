//! Backup problems in a node's status, and their effect on the cluster's health.

use stampede_backup::leases::LEASE_FAILING;
use stampede_base::exit::{Code, Failure};
use stampede_proto::admin::{GetStatusResponse, NodeRole, Problem};

use super::clocks::WRONG_TIME;
use super::fitness::{ELECTION_IN_DOUBT, NO_ROUTE};

pub(super) const CAUSE: &str = "backup";

pub fn problem(node_id: u64, failure: Failure) -> Problem {
    let description = format!("backups on node {node_id}: {}", failure.message);
    Problem { cause: CAUSE.to_owned(), peer_id: node_id, description, next_step: failure.next }
}

/// The causes of the problems that keep sales from being backed up.
pub const CAUSES: [&str; 2] = [CAUSE, LEASE_FAILING];

/// Whether the problem makes a cluster degraded, although all of its voters are sound.
pub fn degrades(problem: &Problem) -> bool {
    let cause = problem.cause.as_str();
    CAUSES.contains(&cause) || [NO_ROUTE, ELECTION_IN_DOUBT, WRONG_TIME].contains(&cause)
}

/// Reports a healthy cluster as degraded if a node reports a problem that [`degrades`] it. A
/// problem of the cluster itself takes precedence. The leader's report is preferred, because a
/// follower may see only a consequence of the problem.
pub(super) fn add_to(
    health: Result<(), Failure>,
    answers: &[GetStatusResponse],
) -> Result<(), Failure> {
    let reports = answers
        .iter()
        .filter_map(|status| Some((status, status.problems.iter().find(|it| degrades(it))?)));
    let Some((_, problem)) = reports.min_by_key(|(status, _)| status.role() != NodeRole::Leader)
    else {
        return health;
    };
    degrade(health, problem)
}

/// Adds a problem that makes a healthy cluster degraded.
pub(super) fn degrade(health: Result<(), Failure>, problem: &Problem) -> Result<(), Failure> {
    match health {
        Ok(()) => Err(Failure::new(Code::Degraded, &problem.description, &problem.next_step)),
        Err(failure) if failure.code == Code::Degraded => Err(Failure {
            message: format!("{}; also, {}", failure.message, problem.description),
            ..failure
        }),
        Err(failure) => Err(failure),
    }
}
