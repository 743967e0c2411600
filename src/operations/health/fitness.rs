//! A node's fitness as a readiness check, and as problems in its status.

use stampede_base::exit::Failure;
use stampede_consensus::fitness::FitnessStatus;
use stampede_proto::admin::Problem;

use super::{Check, backups};

/// The name of the readiness check.
pub(crate) const CHECK: &str = "fit";
/// The `cause` of the problem that a slow node reports.
pub(super) const CAUSE: &str = "unfit";

pub(crate) fn check(fitness: &FitnessStatus) -> Check {
    let step = fitness.slow.filter(|_| fitness.is_withdrawn);
    let detail = step.map(|step| format!("this node {}: {}", step.symptom(), step.next_step()));
    super::check(CHECK, detail.is_none(), || detail.unwrap_or_default())
}

pub(crate) fn slowness(node_id: u64, fitness: &FitnessStatus) -> Option<Problem> {
    fitness.slow.map(|step| Problem {
        cause: CAUSE.to_owned(),
        peer_id: node_id,
        description: format!("node {node_id} {}", step.symptom()),
        next_step: step.next_step().to_owned(),
    })
}

/// The problem of a node that alone cannot write to the backup target.
pub(crate) fn lack_of_target(node_id: u64, failure: Failure) -> Problem {
    let message = format!(
        "{}; other nodes can write to the target, so this one is unfit to lead",
        failure.message
    );
    backups::problem(node_id, Failure { message, ..failure })
}
