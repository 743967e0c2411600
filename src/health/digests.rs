//! Comparison of the replicas' state digests, at the newest log index that all of them have.

use std::collections::BTreeMap;

use stampede_admin::limits::DIGESTS_LISTED_MAX;
use stampede_base::exit::{Code, Failure};
use stampede_proto::admin::Fork;

use super::repairs;

/// Digests reported by one node.
#[derive(Debug, Clone)]
pub struct Replica {
    pub node_id: u64,
    pub cluster_id: String,
    /// By log index.
    pub digests: BTreeMap<u64, String>,
    pub fork: Option<Fork>,
}

pub fn newest_common(replicas: &[Replica]) -> Option<u64> {
    let (first, others) = replicas.split_first()?;
    let is_known_to_all =
        |index: &&u64| others.iter().all(|other| other.digests.contains_key(*index));
    first.digests.keys().rev().find(is_known_to_all).copied()
}

/// # Errors
/// The history has forked, a replica differs at `index`, or fewer than the `asked` nodes could be
/// compared.
pub fn compare(replicas: &[Replica], index: Option<u64>, asked: usize) -> Result<(), Failure> {
    let [first, others @ ..] = replicas else {
        return Err(Failure::new(
            Code::Unreachable,
            "no node responded",
            "check that the nodes are running, or specify others with --admin",
        ));
    };
    if let Some(other) = others.iter().find(|other| other.cluster_id != first.cluster_id) {
        let message =
            format!("nodes {} and {} belong to different clusters", first.node_id, other.node_id);
        return Err(Failure::new(
            Code::Unhealthy,
            message,
            "pass only the nodes of one cluster to --admin",
        ));
    }
    // Check for a fork first. Its digests differ too, but blaming the minority would be wrong,
    // because the minority may hold the true history.
    if let Some(fork) = replicas.iter().find_map(|replica| replica.fork.as_ref()) {
        return Err(repairs::fork_failure(Code::VerificationFailed, fork));
    }
    let Some(index) = index else {
        let message =
            format!("the nodes have none of their last {DIGESTS_LISTED_MAX} log indexes in common");
        return Err(Failure::new(
            Code::Unhealthy,
            message,
            "check `stampede status`, and retry when all nodes have caught up",
        ));
    };
    if let Some(message) = difference(replicas, index) {
        return Err(Failure::new(
            Code::VerificationFailed,
            message,
            "stop sending traffic to the diverged nodes, preserve every node's data, and report \
             this",
        ));
    }
    let silent = asked - replicas.len();
    if silent > 0 {
        let message = format!(
            "{silent} of {asked} nodes did not respond; the others have identical ledgers at log \
             index {index}"
        );
        return Err(Failure::new(Code::Unhealthy, message, "restore those nodes, then retry"));
    }
    if others.is_empty() {
        let message = "a comparison needs at least two nodes";
        return Err(Failure::new(
            Code::Usage,
            message,
            "pass the admin addresses of all members to --admin",
        ));
    }
    Ok(())
}

/// Describes which nodes differ from the majority, if any do.
fn difference(replicas: &[Replica], index: u64) -> Option<String> {
    let mut holders: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for replica in replicas {
        holders.entry(replica.digests.get(&index)?).or_default().push(replica.node_id);
    }
    if holders.len() == 1 {
        return None;
    }
    let most = holders.values().map(Vec::len).max().unwrap_or(0);
    if most * 2 <= replicas.len() {
        let all: Vec<String> = replicas.iter().map(|replica| replica.node_id.to_string()).collect();
        return Some(format!(
            "nodes {} have different ledgers at log index {index}",
            all.join(", ")
        ));
    }
    let odd =
        holders.values().filter(|nodes| nodes.len() < most).flatten().map(ToString::to_string);
    Some(format!(
        "node {} has diverged from the majority's ledger at log index {index}",
        odd.collect::<Vec<_>>().join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replica(node_id: u64, digests: &[(u64, &str)]) -> Replica {
        let digests =
            digests.iter().map(|(index, digest)| (*index, (*digest).to_owned())).collect();
        Replica { node_id, cluster_id: "c".to_owned(), digests, fork: None }
    }

    fn failure(replicas: &[Replica], asked: usize) -> Option<(Code, String)> {
        compare(replicas, newest_common(replicas), asked)
            .err()
            .map(|failure| (failure.code, failure.message))
    }

    #[test]
    fn compares_at_newest_common_index() {
        let all = [
            replica(1, &[(4, "a"), (5, "b"), (6, "c")]),
            replica(2, &[(5, "b")]),
            replica(3, &[(4, "a"), (5, "b")]),
        ];
        assert_eq!((newest_common(&all), failure(&all, 3)), (Some(5), None));
        let code = |replicas: &[Replica], asked| failure(replicas, asked).map(|(code, _)| code);
        assert_eq!(code(&all, 4), Some(Code::Unhealthy), "one node did not respond");
        assert_eq!(code(&[], 1), Some(Code::Unreachable));
        assert_eq!(code(&all[..1], 1), Some(Code::Usage));
        assert_eq!(
            code(&[replica(1, &[(4, "a")]), replica(2, &[(9, "b")])], 2),
            Some(Code::Unhealthy),
            "nothing in common"
        );
        let stranger = Replica { cluster_id: "other".to_owned(), ..replica(4, &[(5, "b")]) };
        assert_eq!(code(&[all[0].clone(), stranger], 2), Some(Code::Unhealthy));
    }

    #[test]
    fn fork_is_not_called_divergence() {
        let fork = Some(Fork { node_id: 2, other_node_id: 1, log_index: 4, ..Fork::default() });
        let all = [
            replica(1, &[(5, "b")]),
            Replica { fork, ..replica(2, &[(5, "x")]) },
            replica(3, &[(5, "b")]),
        ];
        assert_eq!(
            failure(&all, 3),
            Some((Code::VerificationFailed, repairs::fork_message(2, 1, 4)))
        );
    }

    #[test]
    fn diverged_node_is_named() {
        let all = [replica(1, &[(5, "b")]), replica(2, &[(5, "x")]), replica(3, &[(5, "b")])];
        let named = (
            Code::VerificationFailed,
            "node 2 has diverged from the majority's ledger at log index 5".to_owned(),
        );
        assert_eq!(failure(&all, 3), Some(named));
        let named = (
            Code::VerificationFailed,
            "nodes 1, 2 have different ledgers at log index 5".to_owned(),
        );
        assert_eq!(failure(&all[..2], 2), Some(named));
    }
}
