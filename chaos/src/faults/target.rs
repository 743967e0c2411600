//! Target selection. Targets are chosen when a fault fires, from the status of the nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::join_all;
use stampede_chaos_cluster::Cluster;
use stampede_chaos_history::{NodeRole, wire};
use stampede_chaos_proto::admin::{GetStatusResponse, NodeRole as WireRole};
use stampede_chaos_scenario::{ActionKind, FaultKind, FaultTarget};
use stampede_chaos_util::slowdown::Deadline;

use super::plan::PlannedFault;
use crate::limits;

/// How often to look for a target.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A node, with its role and term when the fault fired.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Target {
    pub node: u16,
    pub role: NodeRole,
    pub term: u64,
}

impl Target {
    fn from_status((node, status): &(u16, GetStatusResponse)) -> Self {
        Self { node: *node, role: wire::node_role(status.role), term: status.term }
    }
}

pub(crate) fn nodes(targets: &[Target]) -> Vec<u16> {
    targets.iter().map(|target| target.node).collect()
}

/// Returns the leader with the highest term, and all other targets.
pub(crate) fn split_leader(targets: &[Target]) -> anyhow::Result<(Target, Vec<Target>)> {
    let leaders = targets.iter().filter(|target| target.role == NodeRole::Leader);
    let leader = *leaders.max_by_key(|target| target.term).context("this fault needs a leader")?;
    Ok((leader, targets.iter().copied().filter(|target| target.node != leader.node).collect()))
}

/// Waits until every node is up and there is a leader, and returns the targets of each fault. They
/// are all empty if the wait times out.
pub(crate) async fn find(cluster: &Cluster, faults: &[PlannedFault]) -> Vec<Vec<Target>> {
    let until = Deadline::after(limits::TARGET_WAIT_MAX);
    // Leadership is stable before the first fault, so a late status is still true. That fault can
    // therefore hit an overloaded cluster on time.
    let is_first = faults.iter().any(|fault| fault.number == 1);

    loop {
        let statuses = if is_first {
            all_statuses_patiently(cluster).await
        } else {
            all_statuses(cluster).await
        };
        if let Some(statuses) = statuses {
            let targets: Vec<Vec<Target>> =
                faults.iter().map(|fault| choose_in(cluster, fault, &statuses)).collect();
            if targets.iter().all(|targets| !targets.is_empty()) {
                return targets;
            }
        }
        if until.has_passed() {
            return vec![Vec::new(); faults.len()];
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Like [`choose`], with two exceptions. An upgrade or a rollback targets a node that does not run
/// the wanted program yet, and takes the leader last. In an external cluster, only the leader's
/// links become lossy, so that a majority keeps healthy links.
pub(crate) fn choose_in(
    cluster: &Cluster,
    fault: &PlannedFault,
    statuses: &[(u16, GetStatusResponse)],
) -> Vec<Target> {
    let kind = fault.kind();
    if kind.action == ActionKind::LosePackets && cluster.links().is_some() {
        return choose(ActionKind::Slow.on(FaultTarget::Leader), fault.choice, statuses);
    }
    let is_upgrade = kind.action == ActionKind::Upgrade;
    if !(is_upgrade || kind.action == ActionKind::RollBack) || leader(statuses).is_none() {
        return choose(kind, fault.choice, statuses);
    }
    let eligible = statuses
        .iter()
        .filter(|(node, _)| cluster.node(*node).has_previous_program() == is_upgrade);
    eligible
        .map(Target::from_status)
        .min_by_key(|target| target.role == NodeRole::Leader)
        .into_iter()
        .collect()
}

/// The status of every node, or `None` if one does not respond.
pub(crate) async fn all_statuses(cluster: &Cluster) -> Option<Vec<(u16, GetStatusResponse)>> {
    let statuses = cluster.statuses().await;
    (statuses.len() == cluster.nodes().len()).then_some(statuses)
}

async fn all_statuses_patiently(cluster: &Cluster) -> Option<Vec<(u16, GetStatusResponse)>> {
    let polls = cluster
        .nodes()
        .iter()
        .map(|node| async { Some((node.id(), node.status_patiently().await?)) });
    join_all(polls).await.into_iter().collect()
}

/// The leader with the highest term, if any.
pub(crate) fn leader(statuses: &[(u16, GetStatusResponse)]) -> Option<&GetStatusResponse> {
    let leads = |status: &&GetStatusResponse| wire::node_role(status.role) == NodeRole::Leader;
    statuses.iter().map(|(_, status)| status).filter(leads).max_by_key(|status| status.term)
}

/// Chooses the fault's targets. There are none without a leader, because a fault would test nothing
/// in a cluster that is already down.
pub(crate) fn choose(
    kind: FaultKind,
    choice: u32,
    statuses: &[(u16, GetStatusResponse)],
) -> Vec<Target> {
    let all: Vec<Target> = statuses.iter().map(Target::from_status).collect();
    let leads = |target: &&Target| target.role == NodeRole::Leader;
    let Some(leader) = all.iter().filter(leads).max_by_key(|target| target.term) else {
        return Vec::new();
    };
    let among: Vec<Target> = match kind.target {
        FaultTarget::Leader => return vec![*leader],
        FaultTarget::Follower => {
            all.into_iter().filter(|target| target.role == NodeRole::Follower).collect()
        }
        _ => all,
    };
    let hit = kind.nodes_hit(u16::try_from(statuses.len()).unwrap_or(u16::MAX));
    let first = (choice as usize).checked_rem(among.len()).unwrap_or_default();
    // Take `hit` consecutive candidates from `first` on, wrapping around at the end of the list.
    let mut targets: Vec<Target> =
        among.iter().copied().cycle().skip(first).take(hit.into()).collect();
    targets.sort_by_key(|target| target.node);
    targets
}

/// Returns the minimum and the maximum number of nodes that stay unaffected while all faults in
/// `together` are active in a healthy cluster. The number can depend on which node leads.
pub fn nodes_left(together: &[PlannedFault], nodes: u16) -> (usize, usize) {
    let left_under = |leader: u16| {
        let role = |node: u16| if node == leader { WireRole::Leader } else { WireRole::Follower };
        let status = |node: u16| {
            (node, GetStatusResponse { role: role(node).into(), ..GetStatusResponse::default() })
        };
        let statuses: Vec<_> = (1..=nodes).map(status).collect();
        let takes_away = together.iter().filter(|fault| fault.kind().takes_away());
        let away: BTreeSet<u16> = takes_away
            .flat_map(|fault| choose(fault.kind(), fault.choice, &statuses))
            .map(|target| target.node)
            .collect();
        statuses.len() - away.len()
    };
    (1..=nodes)
        .map(left_under)
        .fold((usize::from(nodes), 0), |(fewest, most), left| (left.min(fewest), left.max(most)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(node: u16, role: WireRole, term: u64) -> (u16, GetStatusResponse) {
        (node, GetStatusResponse { role: role.into(), term, ..Default::default() })
    }

    fn nodes_of(name: &str, statuses: &[(u16, GetStatusResponse)]) -> Vec<u16> {
        nodes(&choose(FaultKind::named(name).unwrap(), 5, statuses))
    }

    #[test]
    fn leader_has_highest_term() {
        let statuses = [
            status(1, WireRole::Leader, 4),
            status(2, WireRole::Leader, 5),
            status(3, WireRole::Follower, 5),
        ];
        assert_eq!(nodes_of("kill-leader", &statuses), [2]);
        assert_eq!(nodes_of("kill-follower", &statuses), [3]);
        assert_eq!(nodes_of("kill-all", &statuses), [1, 2, 3]);
    }

    #[test]
    fn minority_keeps_quorum_and_majority_breaks_it() {
        let statuses: Vec<_> = (1..=7)
            .map(|node| {
                status(node, if node == 3 { WireRole::Leader } else { WireRole::Follower }, 4)
            })
            .collect();
        for (kind, of_five, of_seven) in [
            ("kill-minority", vec![1, 2], vec![1, 6, 7]),
            ("isolate-minority", vec![1, 2], vec![1, 6, 7]),
            ("kill-majority", vec![1, 2, 3], vec![1, 2, 6, 7]),
        ] {
            assert_eq!(
                (nodes_of(kind, &statuses[..5]), nodes_of(kind, &statuses)),
                (of_five, of_seven),
                "{kind}"
            );
        }
    }

    #[test]
    fn no_target_without_leader() {
        let statuses = [status(1, WireRole::Candidate, 4), status(2, WireRole::Follower, 4)];
        for kind in FaultKind::all() {
            assert!(nodes_of(kind.name(), &statuses).is_empty(), "{}", kind.name());
        }
    }
}
