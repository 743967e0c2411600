//! The state of the nodes at one time, and the rule for when one of them may be restarted.

use stampede_base::exit::Failure;
use stampede_domain::FeatureLevel;
use stampede_health::assessment::check_quorum_without;
use stampede_health::level;
use stampede_proto::admin::{GetStatusResponse, Member, NodeRole, Problem};

use super::changes::refuse;
use crate::generate::machine::host_of;

/// A node that has responded.
pub(super) struct Node {
    pub(super) host: String,
    pub(super) status: GetStatusResponse,
    /// Its client port passes the health check of a load balancer.
    pub(super) is_ready: bool,
}

pub(super) struct Survey(pub(super) Vec<Node>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restart {
    /// The cluster can spare the member with this id, once it is drained.
    AfterDrain(u64),
    /// The node takes no calls, and the cluster does not need its vote.
    Spare,
    /// The cluster has fewer than three voters, so every restart pauses it.
    WithPause,
    /// The node serves no buyer, and the restart may be what repairs it. A node is in this state
    /// during an election too, so the caller must see it last.
    Unready,
}

impl Survey {
    pub(super) fn node(&self, host: &str) -> Option<&Node> {
        self.0.iter().find(|node| node.host == host)
    }

    /// Returns the status of the member that knows the most.
    pub(super) fn newest(&self) -> Option<&GetStatusResponse> {
        let all = self.0.iter().map(|node| &node.status);
        let formed = all.filter(|status| status.role() != NodeRole::Uninitialized);
        formed.max_by_key(|status| status.committed_index)
    }

    pub(super) fn members(&self) -> &[Member] {
        self.newest().map_or(&[], |status| &status.members)
    }

    pub(super) fn member_hosts(&self) -> Vec<String> {
        let mut hosts = Vec::new();
        for host in self.members().iter().map(|member| host_of(&member.peer_address)) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
        hosts
    }

    pub(super) fn has_leader(&self) -> bool {
        self.0.iter().any(|node| node.status.hears_leader)
    }

    pub(super) fn has_ready_node(&self) -> bool {
        self.0.iter().any(|node| node.is_ready)
    }

    /// Whether a node takes orders. One of an earlier release does so at any feature level.
    pub(super) fn sells(&self) -> bool {
        self.0.iter().any(|node| node.is_ready && level::reported_by(&node.status).is_none())
    }

    /// Returns a node's report that the cluster sells nothing until it is finalized.
    pub(super) fn awaits_finalizing(&self) -> Option<&Problem> {
        self.0.iter().find_map(|node| level::reported_by(&node.status))
    }

    /// Refuses a rolling upgrade of a cluster that sells at a level at which this release does not.
    /// Each upgraded node would refuse its share of the writes, and then no node would sell. If
    /// none sells now, the upgrade may go on, because finalizing needs every member upgraded.
    pub(super) fn check_finalized(&self) -> Result<(), Failure> {
        let levels = self.0.iter().map(|node| FeatureLevel(node.status.level));
        match levels.max() {
            Some(level) if !level.sells() && self.sells() => refuse(
                format!(
                    "the cluster is at feature level {level}, but a rolling upgrade needs level {}",
                    FeatureLevel::SELLING
                ),
                "if the nodes run release 0.6.0 or later, run `stampede upgrade finalize` first, \
                 which cannot be undone; otherwise stop every node with systemctl, run the \
                 installer again, and then finalize",
            ),
            _ => Ok(()),
        }
    }

    pub(super) fn leads(&self, host: &str) -> bool {
        self.node(host).is_some_and(|node| node.status.role() == NodeRole::Leader)
    }

    /// Whether the node does its job. A learner is never ready, and only has to follow the leader.
    pub(super) fn serves(&self, host: &str) -> bool {
        self.node(host).is_some_and(|Node { status, is_ready, .. }| {
            *is_ready || (status.hears_leader && !self.is_voter(status.node_id))
        })
    }

    fn is_voter(&self, id: u64) -> bool {
        self.members().iter().any(|member| member.node_id == id && member.voter)
    }

    /// Decides how the running node of `host` may be restarted.
    pub(super) fn restart(&self, host: &str) -> Result<Restart, Failure> {
        let node = self.node(host);
        let is_there = |member: &&Member| host_of(&member.peer_address) == host;
        let listed = self.members().iter().filter(is_there).map(|member| member.node_id).max();
        let id = node.map(|node| node.status.node_id).or(listed).unwrap_or(0);

        if node.is_none() && self.members().is_empty() {
            return refuse(
                format!("the node of {host} runs, but no member responds at its admin port"),
                "find the cause with `stampede status`; if the cluster is down anyway, stop the \
                 nodes with systemctl, and run the installer again",
            );
        }
        if !self.is_voter(id) {
            return Ok(Restart::Spare);
        }
        let voters = self.members().iter().filter(|member| member.voter).count();
        if voters < 3 {
            return Ok(Restart::WithPause);
        }

        let is_ready = node.is_some_and(|node| node.is_ready);
        let all: Vec<_> = self.0.iter().map(|node| node.status.clone()).collect();
        let cause = match check_quorum_without(id, &all) {
            Err(failure) => failure.message,
            Ok(()) if !self.0.iter().any(|other| other.is_ready && other.host != host) => {
                "no other node is ready at its client port".to_owned()
            }
            Ok(()) if node.is_some_and(|node| node.status.hears_leader) => {
                return Ok(Restart::AfterDrain(id));
            }
            Ok(()) => return Ok(Restart::Spare),
        };

        let responding: Vec<_> =
            all.iter().filter(|status| self.is_voter(status.node_id)).collect();
        let others = responding.iter().filter(|status| status.node_id != id);
        let voting = others.filter(|status| status.hears_leader && status.repair.is_none()).count();
        // A node that hears no leader is part of no quorum.
        let is_cut_off = node.is_some_and(|node| !node.status.hears_leader);
        if !is_ready && (voting > voters / 2 || is_cut_off) {
            return Ok(Restart::Unready);
        }
        refuse(
            format!("a restart of {host} would stop the sales: {cause}"),
            "find the other voters with `stampede status`, and bring them back or replace them first",
        )
    }
}

#[cfg(test)]
pub(super) mod tests {
    use stampede_base::exit::Code;

    use super::*;

    /// Each letter is a voter: ready, ready with a backup problem, drained, without a key, cut off,
    /// or `-` for down.
    pub(in super::super) fn survey(states: &str) -> Survey {
        let member = |(node_id, _)| Member {
            node_id,
            peer_address: format!("n{node_id}:7701"),
            voter: true,
            ..Member::default()
        };
        let members: Vec<_> = (1..).zip(states.chars()).map(member).collect();

        let up = (1..).zip(states.chars()).filter(|(_, state)| *state != '-');
        let nodes = up.map(|(node_id, state)| {
            let problem = Problem {
                cause: "backup".to_owned(),
                description: "no backups".to_owned(),
                ..Problem::default()
            };
            let status = GetStatusResponse {
                problems: Vec::from_iter((state == 'b').then_some(problem)),
                cluster_id: "ours".to_owned(),
                node_id,
                role: NodeRole::Follower.into(),
                members: members.clone(),
                hears_leader: state != 'c',
                level: FeatureLevel::SELLING.0,
                draining: state == 'd',
                other_serial_key: state == 'k',
                ..GetStatusResponse::default()
            };
            Node { host: format!("n{node_id}"), status, is_ready: matches!(state, 'r' | 'b') }
        });
        Survey(nodes.collect())
    }

    fn at_levels(levels: [u32; 3]) -> Survey {
        let mut survey = survey("rrr");
        survey.0.iter_mut().zip(levels).for_each(|(node, level)| node.status.level = level);
        survey
    }

    #[test]
    fn rolling_upgrade_needs_a_level_that_sells() {
        let unfinalized = at_levels([4, 4, 4]);
        let refusal = unfinalized.check_finalized().unwrap_err();
        assert_eq!(refusal.code, Code::RefusedForSafety);
        assert!(refusal.message.contains("level 4, but a rolling upgrade needs level 5"));
        assert!(refusal.next.contains("`stampede upgrade finalize`"));
        assert!(unfinalized.has_ready_node(), "so a restore is refused too");

        let with_lagging_node = at_levels([0, 5, 5]);
        assert!(with_lagging_node.check_finalized().is_ok() && with_lagging_node.sells());
    }

    #[test]
    fn interrupted_upgrade_of_a_stopped_cluster_can_be_resumed() {
        let mut resumed = survey("rr-");
        for node in &mut resumed.0 {
            node.status.level = 4;
            node.status.problems = Vec::from_iter(level::problem(FeatureLevel::FOUR));
        }
        assert!(resumed.check_finalized().is_ok());
        assert!(!resumed.sells() && resumed.has_ready_node());
        assert!(resumed.awaits_finalizing().unwrap().next_step.contains("upgrade finalize"));

        // The second node still runs the earlier release, and sells.
        resumed.0[1].status.problems.clear();
        assert!(resumed.check_finalized().is_err());
    }

    #[test]
    fn stopped_or_unformed_cluster_may_get_another_program() {
        assert!(survey("---").check_finalized().is_ok());

        let mut unformed = at_levels([0, 0, 0]);
        for node in &mut unformed.0 {
            node.status.set_role(NodeRole::Uninitialized);
            node.is_ready = false;
        }
        assert!(unformed.check_finalized().is_ok());
    }

    #[test]
    fn no_restart_takes_the_quorum_or_the_last_ready_node() {
        for (states, expected) in [
            ("rrr", Some(Restart::AfterDrain(1))),
            ("drr", Some(Restart::AfterDrain(1))),
            ("rrrr-", Some(Restart::AfterDrain(1))),
            ("-rr", Some(Restart::Spare)),
            ("r", Some(Restart::WithPause)),
            ("kkk", Some(Restart::Unready)),
            ("krk", Some(Restart::Unready)),
            ("c--", Some(Restart::Unready)),
            ("rr-", None),
            ("rrd", None),
            ("dr-", None),
            ("rkk", None),
            ("rrr--", None),
            ("-r-", None),
            ("---", None),
        ] {
            assert_eq!(survey(states).restart("n1").ok(), expected, "{states}");
        }
    }
}
