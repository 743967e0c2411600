//! A node's fitness as a readiness check, and as problems in its status.

use std::time::Duration;

use stampede_base::exit::Failure;
use stampede_consensus::health::fitness::FitnessStatus;
use stampede_proto::admin::Problem;

use super::{Check, backups, repairs};

/// The name of the readiness check.
pub const CHECK: &str = "fit";
/// The `cause` of the problem that a slow node reports.
pub(super) const CAUSE: &str = "unfit";
/// The `cause` with which a node's peers report that it is catching up. They do so because its own
/// ports open only after the replay of its log.
pub(super) const CATCHING_UP: &str = "catching_up";
/// The `cause` of the problem that a drained leader reports, if no voter can take over.
pub const NO_SUCCESSOR: &str = "no_successor";
/// The `cause` of the problem of a node that lacks a route. That node is still a sound voter.
pub(crate) const NO_ROUTE: &str = "no_route";
/// The `cause` of the problem that a leader reports if slow disks would endanger an election.
pub(crate) const ELECTION_IN_DOUBT: &str = "election_in_doubt";
const CHECK_ROUTE: &str = "check its DNS, its routes and its firewall, and any list of allowed \
                           addresses at the other end";

pub fn check(fitness: &FitnessStatus) -> Check {
    let step = fitness.slow.filter(|_| fitness.is_withdrawn);
    let slowness = step.map(|step| match fitness.is_catching_up {
        true => "this node is catching up".to_owned(),
        false => format!("this node {}: {}", step.symptom(), step.next_step()),
    });
    let lack_of_route = || format!("this node cannot connect to a gateway: {CHECK_ROUTE}");
    let detail = slowness.or_else(|| fitness.leaves_gateways_to_peers.then(lack_of_route));
    super::check(CHECK, detail.is_none(), || detail.unwrap_or_default())
}

pub fn slowness(node_id: u64, fitness: &FitnessStatus) -> Option<Problem> {
    if fitness.is_catching_up {
        // `health` takes only this cause to mean that a node is unhealthy.
        return Some(Problem { cause: CAUSE.to_owned(), ..catching_up(node_id) });
    }
    fitness.slow.map(|step| Problem {
        cause: CAUSE.to_owned(),
        peer_id: node_id,
        description: format!("node {node_id} {}", step.symptom()),
        next_step: step.next_step().to_owned(),
    })
}

pub fn catching_up(node_id: u64) -> Problem {
    Problem {
        cause: CATCHING_UP.to_owned(),
        peer_id: node_id,
        description: format!("node {node_id} is catching up"),
        next_step: "wait for it with `stampede health --wait`; if it stays behind, check its CPU \
                    and its network"
            .to_owned(),
    }
}

/// The problem of a node that alone cannot write to the backup target.
pub fn lack_of_target(node_id: u64, failure: Failure) -> Problem {
    let message = format!(
        "{}; other nodes can write to the target, so this one is unfit to lead",
        failure.message
    );
    backups::problem(node_id, Failure { message, ..failure })
}

pub fn lack_of_routes(node_id: u64, routes: &[String]) -> Option<Problem> {
    (!routes.is_empty()).then(|| Problem {
        cause: NO_ROUTE.to_owned(),
        peer_id: node_id,
        description: format!(
            "node {node_id} cannot connect to {}, although other nodes can",
            routes.join(" or ")
        ),
        next_step: CHECK_ROUTE.to_owned(),
    })
}

/// `slow` has the voters that do not sync within `timeout`.
pub fn election_in_doubt(slow: &[u64], timeout: Duration) -> Option<Problem> {
    Some(Problem {
        cause: ELECTION_IN_DOUBT.to_owned(),
        peer_id: *slow.first()?,
        description: format!(
            "an election would be in doubt, because a sync of the log takes longer than \
             raft.election_timeout_min ({timeout:?}) on {}",
            repairs::nodes(&slow.iter().copied().collect())
        ),
        next_step: "keep the leader running; repair the slow disks, or set a raft.profile with \
                    longer timeouts and restart the followers first"
            .to_owned(),
    })
}

pub fn lack_of_successor(node_id: u64, why: &str) -> Problem {
    Problem {
        cause: NO_SUCCESSOR.to_owned(),
        peer_id: node_id,
        description: format!("node {node_id} keeps the lead: {why}"),
        next_step: "remove that cause before you stop it".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_that_catches_up_reports_the_cause_that_earlier_releases_know() {
        let fitness = FitnessStatus { is_catching_up: true, ..FitnessStatus::default() };

        let problem = slowness(3, &fitness).unwrap();

        assert_eq!(problem.cause, "unfit");
        assert_eq!(problem.description, "node 3 is catching up");
    }
}
