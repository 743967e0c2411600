//! Readiness and status of a node that waits without stores.

use stampede_api::wire::waiting::{NO_STORES, WaitingNode};
use stampede_proto::admin::{GetStatusResponse, Problem, RepairStatus};

use super::Check;

/// The `cause` that a node reports if it will start once its files are put back.
const FILES_DAMAGED: &str = "files_damaged";
/// The `cause` that a node reports if only a rebuild can help it.
const REBUILD_NEEDED: &str = "rebuild_needed";

fn problem(node: &WaitingNode) -> Problem {
    let rebuild = "it is rebuilt as soon as it reaches a leader, so keep its files";
    let (cause, next_step) = if node.resumes_if_whole {
        // The storage error in the description may already say to put the files back.
        let undo = "the node starts by itself once any moved or unmounted files are back (never \
                    use an older copy)";
        (FILES_DAMAGED, format!("{undo}; otherwise {rebuild}"))
    } else {
        (REBUILD_NEEDED, rebuild.to_owned())
    };
    let description = node.description();
    Problem { cause: cause.to_owned(), peer_id: node.node_id, description, next_step }
}

pub fn readiness(node: &WaitingNode) -> Vec<Check> {
    let Problem { description, next_step, .. } = problem(node);
    vec![Check { name: "started", is_ok: false, detail: format!("{description}; {next_step}") }]
}

/// Builds a status for a waiting node, so that it can be assessed with the other nodes. Only
/// `node_id`, `repair` and `problems` are filled in.
pub fn status(node: &WaitingNode) -> GetStatusResponse {
    let repair = RepairStatus {
        state: NO_STORES.to_owned(),
        cause: node.cause.clone(),
        ..RepairStatus::default()
    };
    GetStatusResponse {
        node_id: node.node_id,
        repair: Some(repair),
        problems: vec![problem(node)],
        ..GetStatusResponse::default()
    }
}

pub fn has_stores(status: &GetStatusResponse) -> bool {
    status.repair.as_ref().is_none_or(|repair| repair.state != NO_STORES)
}

pub(super) fn resumes_if_whole(status: &GetStatusResponse) -> bool {
    status.problems.iter().any(|problem| problem.cause == FILES_DAMAGED)
}
