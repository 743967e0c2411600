//! The `guards.quorum_margin` check, which refuses faults that would leave too few nodes.
//!
//! It counts the nodes that are healthy by their own current status, not those that the plan
//! expects. A node that is still restarting, or has lost its leader, does not count.

use std::collections::BTreeSet;

use stampede_chaos_cluster::Cluster;
use stampede_chaos_history::{NodeRole, wire};
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::{ActionKind, FaultKind, Guards};
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::sleep;

use super::POLL_INTERVAL;
use super::schedule::TargetedFault;
use crate::limits;

/// Returns the reason if the faults may not fire. A degraded cluster first gets `TARGET_WAIT_MAX`
/// to recover.
pub(crate) async fn refusal(
    cluster: &Cluster,
    guards: &Guards,
    aimed: &[TargetedFault<'_>],
) -> Option<String> {
    let nodes = u16::try_from(cluster.size()).ok()?;
    let needed = guards.nodes_left_min(nodes)?;
    let until = Deadline::after(limits::TARGET_WAIT_MAX);
    loop {
        let healthy = healthy_nodes(&cluster.statuses().await);
        let left = remaining_count(&healthy, aimed, cluster.links().is_some());
        if left >= usize::from(needed) {
            return None;
        }
        if healthy.len() == cluster.nodes().len() || until.has_passed() {
            let names: Vec<&str> = aimed.iter().map(|one| one.fault.name()).collect();
            let names = names.join(" and ");
            let healthy = healthy.len();
            return Some(format!(
                "guards.quorum_margin: {names} would leave {left} of {nodes} nodes ({healthy} \
                 healthy); {needed} must remain"
            ));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The voters that are neither draining nor in repair. A follower must also be in contact with a
/// leader, and a leader with a majority.
pub fn healthy_nodes(statuses: &[(u16, GetStatusResponse)]) -> BTreeSet<u16> {
    let takes_part = |status: &GetStatusResponse| {
        let role = wire::node_role(status.role);
        let is_available = status.hears_leader && !status.draining && status.repair.is_none();
        matches!(role, NodeRole::Leader | NodeRole::Follower) && is_available
    };
    statuses.iter().filter(|(_, status)| takes_part(status)).map(|(node, _)| *node).collect()
}

/// How many healthy nodes remain with all the faults active. In an external cluster, a node with
/// impaired links does not count, because the impairment may keep it from taking part.
fn remaining_count(
    healthy: &BTreeSet<u16>,
    aimed: &[TargetedFault<'_>],
    is_external: bool,
) -> usize {
    let impairs = |kind: FaultKind| {
        is_external && matches!(kind.action, ActionKind::Slow | ActionKind::LosePackets)
    };
    let takes_away =
        aimed.iter().filter(|one| one.fault.kind().takes_away() || impairs(one.fault.kind()));
    let away: BTreeSet<u16> =
        takes_away.flat_map(|one| &one.targets).map(|target| target.node).collect();
    healthy.difference(&away).count()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use stampede_chaos_proto::admin::{NodeRole as WireRole, RepairStatus};
    use stampede_chaos_scenario::{Action, Fault, FaultTarget, Packets, Span};

    use super::*;
    use crate::plan::PlannedFault;
    use crate::target::Target;

    #[test]
    fn leaderless_draining_or_repairing_node_is_not_healthy() {
        let status = |role: WireRole, hears_leader| GetStatusResponse {
            role: role.into(),
            hears_leader,
            ..GetStatusResponse::default()
        };
        let follower = || status(WireRole::Follower, true);
        let statuses = [
            (1, status(WireRole::Leader, true)),
            (2, follower()),
            (3, status(WireRole::Follower, false)),
            (4, GetStatusResponse { draining: true, ..follower() }),
            (5, status(WireRole::Learner, true)),
            (6, status(WireRole::Candidate, false)),
            (7, GetStatusResponse { repair: Some(RepairStatus::default()), ..follower() }),
        ];
        assert_eq!(healthy_nodes(&statuses), BTreeSet::from([1, 2]));
    }

    #[test]
    fn overlapping_faults_count_each_node_once() {
        // The listed nodes stand in for the target.
        let fault = |action| PlannedFault {
            number: 1,
            fault: Fault { action, target: FaultTarget::Leader },
            at_ms: 0,
            lasts_ms: 0,
            choice: 0,
            beside: None,
        };
        let left_by = |there: &[u16], faults: &[(Action, &[u16])]| {
            let planned: Vec<PlannedFault> =
                faults.iter().map(|(action, _)| fault(*action)).collect();
            let target = |node: &u16| Target { node: *node, role: NodeRole::Leader, term: 1 };
            let aimed: Vec<TargetedFault<'_>> = planned
                .iter()
                .zip(faults)
                .map(|(fault, (_, nodes))| TargetedFault {
                    fault,
                    fires_after: Duration::ZERO,
                    targets: nodes.iter().map(target).collect(),
                })
                .collect();
            remaining_count(&there.iter().copied().collect(), &aimed, true)
        };
        let pause = Action::Pause;
        let mute = Action::Mute;
        let kill = Action::Kill;
        let lossy = Action::LosePackets { packets: Packets::default(), delay: None };
        let slow = Action::Slow { delay: Span::from_millis(5) };
        assert_eq!(left_by(&[1, 2, 3], &[(pause, &[1])]), 2);
        assert_eq!(left_by(&[1, 2, 3], &[(pause, &[1]), (mute, &[1])]), 2, "one node, twice");
        assert_eq!(left_by(&[1, 2, 3], &[(pause, &[1]), (kill, &[2])]), 1);
        assert_eq!(left_by(&[1, 2], &[(pause, &[1])]), 1, "one is already unhealthy");
        assert_eq!(left_by(&[1, 2], &[(lossy, &[1])]), 1, "an external node with lossy links");
        assert_eq!(left_by(&[1, 2], &[(pause, &[3])]), 2, "and it is the one that is hit");
        assert_eq!(left_by(&[1, 2, 3], &[(kill, &[1, 2, 3])]), 0);
        assert_eq!(left_by(&[1, 2, 3], &[(Action::LoseTailInOutage, &[1, 2, 3])]), 0);
        assert_eq!(left_by(&[1, 2, 3], &[(slow, &[1])]), 2, "an external node with slow links");
        assert_eq!(left_by(&[1, 2, 3], &[(Action::Drain, &[1])]), 3, "a drained node is available");
        assert_eq!(left_by(&[1, 2, 3], &[(pause, &[])]), 3, "it found no target");
    }
}
