//! The state of an external cluster before a drill, as its nodes report it.

use std::time::Duration;

use futures_util::future::join_all;
use http_body_util::Empty;
use hyper::body::Bytes;
use hyper_util::client::legacy;
use hyper_util::rt::TokioExecutor;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_client::{NodeAddress, rest_problem};
use stampede_chaos_network::Connector;
use stampede_chaos_proto::admin::{GetStatusRequest, GetStatusResponse, NodeRole, Totals};
use tokio::time::{Instant, sleep, timeout};

use super::{DRILL_IDS, first_status, in_drill, is_unformed, lease, obstacle};
use crate::previous::PREVIOUS_LEVEL;
use crate::{ClusterFile, admin_client, limits};

pub struct Health {
    statuses: Vec<GetStatusResponse>,
    /// The nodes that neither the tool nor the leader can reach.
    down: Vec<u16>,
    /// The error of each other node that gave no status.
    unreachable: Vec<String>,
    /// Whether the cluster file has `test_cluster = true`.
    is_marked_as_test: bool,
    /// The reason why a node's webhook port cannot be used, or `None` if all of these ports work.
    pub webhook_problem: Option<String>,
}

impl Health {
    /// Asks every node for its status, and writes nothing. An unhealthy live cluster is asked again
    /// for a short time, because it may be in an election.
    ///
    /// # Errors
    /// Another drill is running, or no node gives its status.
    pub async fn of(file: &ClusterFile) -> anyhow::Result<Self> {
        // Check the lease first. Otherwise the faults of another drill would be reported as health
        // problems.
        lease::ensure_free(file).await?;
        let end = Instant::now() + limits::HEALTH_WAIT;
        loop {
            let health = Self::ask(file).await?;
            let is_fit = health.problems().is_empty() || health.is_test_cluster();
            let is_ready = is_fit && health.down.is_empty();
            if is_ready || health.obstacle().is_some() || Instant::now() >= end {
                return Ok(health);
            }
            sleep(limits::GUARD_POLL_INTERVAL).await;
        }
    }

    async fn ask(file: &ClusterFile) -> anyhow::Result<Self> {
        let nodes: Vec<_> =
            file.nodes.iter().map(|node| in_drill(&node.address, DRILL_IDS.start)).collect();
        let mut health = Self {
            statuses: Vec::new(),
            down: Vec::new(),
            unreachable: Vec::new(),
            is_marked_as_test: file.is_test_cluster,
            webhook_problem: None,
        };
        let ask = async |node: &NodeAddress| {
            tokio::select! {
                status = first_status(node) => status.map(Some),
                () = wait_reported_down(node.node, &nodes) => Ok(None),
            }
        };
        for (node, asked) in nodes.iter().zip(join_all(nodes.iter().map(ask)).await) {
            match asked {
                Ok(Some(status)) => health.statuses.push(status),
                Ok(None) => health.down.push(node.node),
                Err(error) => health.unreachable.push(format!("{error:#}")),
            }
        }
        anyhow::ensure!(
            !health.statuses.is_empty(),
            "{}",
            health.unreachable.first().map_or("there are no nodes", String::as_str)
        );
        let responding = nodes.iter().filter(|node| health.has_status_of(node));
        health.webhook_problem =
            join_all(responding.map(webhook_problem)).await.into_iter().flatten().next();
        Ok(health)
    }

    /// Finds out whether a run can use REST. Returns the reason if the cluster file turns it off.
    ///
    /// # Errors
    /// A node should serve REST, but does not.
    pub async fn reason_for_no_rest(&self, file: &ClusterFile) -> anyhow::Result<Option<String>> {
        if !file.has_rest {
            return Ok(Some("the cluster file has rest = false".to_owned()));
        }
        let responding = file.nodes.iter().filter(|node| self.has_status_of(&node.address));
        let nodes: Vec<_> =
            responding.map(|node| in_drill(&node.address, DRILL_IDS.start)).collect();
        match join_all(nodes.iter().map(rest_problem)).await.into_iter().flatten().next() {
            Some(problem) => anyhow::bail!(
                "{problem}; if a proxy passes only gRPC, set rest = false in the cluster file"
            ),
            None => Ok(None),
        }
    }

    fn has_status_of(&self, node: &NodeAddress) -> bool {
        self.statuses.iter().any(|status| status.node_id == u64::from(node.node))
    }

    /// The reason why no drill is possible with this file, if there is one.
    #[must_use]
    pub fn obstacle(&self) -> Option<String> {
        obstacle(&self.statuses, DRILL_IDS.start, self.is_marked_as_test)
    }

    /// Whether the cluster has the commands that are newer than the previous release.
    #[must_use]
    pub fn is_above_previous_level(&self) -> bool {
        self.statuses.iter().any(|status| status.level > PREVIOUS_LEVEL)
    }

    /// Whether the drill cannot harm customers of this cluster. The cluster file must say so, and
    /// the real ledger must be empty. An empty ledger alone is not enough, because a production
    /// cluster has one until its first sale.
    #[must_use]
    pub fn is_test_cluster(&self) -> bool {
        let is_unused =
            |totals: Totals| Totals { ledger_time_ms: 0, ..totals } == Totals::default();
        let is_empty = self.statuses.iter().all(|status| status.real_totals.is_some_and(is_unused));
        self.is_marked_as_test && (is_empty || is_unformed(&self.statuses))
    }

    pub fn has_drill_ledgers(&self) -> bool {
        !is_unformed(&self.statuses)
    }

    #[must_use]
    pub fn cluster_name(&self) -> &str {
        self.statuses.iter().map(|status| status.cluster_name.as_str()).max().unwrap_or_default()
    }

    /// The nodes that neither the tool nor the leader can reach.
    #[must_use]
    pub fn down(&self) -> &[u16] {
        &self.down
    }

    /// Takes the nodes that are down out of the file, so that a run neither calls nor starts them.
    ///
    /// # Errors
    /// Another node gave no status. It may be serving, so the run would have to check it.
    pub fn leave_out_down(&self, file: &mut ClusterFile) -> anyhow::Result<()> {
        if let Some(error) = self.unreachable.first() {
            anyhow::bail!("{error}. A run leaves out only a node that the leader reports as down");
        }
        file.nodes.retain(|node| !self.down.contains(&node.address.node));
        file.absent.clone_from(&self.down);
        Ok(())
    }

    /// Everything that keeps the cluster from being healthy, apart from the nodes that are down.
    #[must_use]
    pub fn problems(&self) -> Vec<String> {
        let is_down = |id: u64| self.down.iter().any(|down| u64::from(*down) == id);
        let node_problems = self.statuses.iter().flat_map(|status| {
            let flags = [
                (
                    !matches!(status.role(), NodeRole::Leader | NodeRole::Follower),
                    "is no active voter",
                ),
                (!status.hears_leader, "has no leader"),
                (status.draining, "is drained"),
                (status.disk_low, "is low on disk space"),
                (status.ledger_differs, "has a ledger that differs from the others"),
                (status.other_serial_key, "lacks a serial key"),
                (
                    status.apply_lag_entries > limits::HEALTHY_LAG_ENTRIES_MAX,
                    "is behind in applying the log",
                ),
            ];
            let flagged = flags
                .into_iter()
                .filter(|(is_set, _)| *is_set)
                .map(|(_, what)| format!("node {} {what}", status.node_id));
            // A note on timing is advice on the configuration, not a failure.
            let reported = status.problems.iter();
            let reported =
                reported.filter(|problem| problem.cause != "timing" && !is_down(problem.peer_id));
            let reported =
                reported.map(|problem| format!("node {}: {}", status.node_id, problem.description));
            flagged.chain(reported)
        });
        let leaders = self.statuses.iter().filter(|status| status.role() == NodeRole::Leader);
        let followers = leaders.flat_map(|leader| &leader.members);
        let behind = followers
            .filter(|member| !is_down(member.node_id))
            .filter(|member| !member.heard || member.lag_entries > limits::HEALTHY_LAG_ENTRIES_MAX);
        let behind = behind
            .map(|member| format!("node {} is not keeping up with the leader", member.node_id));
        self.unreachable.iter().cloned().chain(node_problems).chain(behind).collect()
    }
}

/// Waits until a leader does not hear the node `id`. The node first gets time to answer by itself.
async fn wait_reported_down(id: u16, nodes: &[NodeAddress]) {
    let reports_it = |status: &GetStatusResponse| {
        let mut unheard = status.members.iter().filter(|member| !member.heard);
        status.role() == NodeRole::Leader && unheard.any(|member| member.node_id == u64::from(id))
    };
    loop {
        sleep(limits::SILENCE_UNTIL_DOWN).await;
        let others = nodes.iter().filter(|node| node.node != id);
        let statuses = others.map(|node| status_within(node, limits::SILENCE_UNTIL_DOWN));
        if join_all(statuses).await.iter().flatten().any(reports_it) {
            return;
        }
    }
}

async fn status_within(node: &NodeAddress, deadline: Duration) -> Option<GetStatusResponse> {
    let mut admin = admin_client(&node.admin, &node.door);
    let response = timeout(deadline, admin.get_status(GetStatusRequest {})).await;
    Some(response.ok()?.ok()?.into_inner())
}

/// Asks each node of the file once for its id.
pub(crate) async fn reported_ids(file: &ClusterFile) -> Vec<Option<u16>> {
    let ask = async |address: NodeAddress| {
        let status = status_within(&address, ADMIN_DEADLINE).await?;
        u16::try_from(status.node_id).ok().filter(|id| *id > 0)
    };
    join_all(file.nodes.iter().map(|node| ask(in_drill(&node.address, DRILL_IDS.start)))).await
}

/// Returns the reason why the node's webhook port cannot be used. A node listens on that port only
/// if it has a gateway's secret. A proxy such as Docker's accepts the connection even if the node
/// does not listen, so the probe waits for an HTTP response, of any status.
async fn webhook_problem(node: &NodeAddress) -> Option<String> {
    if node.webhook.is_empty() {
        return Some(format!("node {} has no webhook address", node.node));
    }
    let client = legacy::Client::builder(TokioExecutor::new())
        .build::<_, Empty<Bytes>>(Connector(node.door.for_webhooks()));
    let ask = async {
        anyhow::Ok(
            timeout(ADMIN_DEADLINE, client.get(format!("http://{}/", node.webhook).parse()?))
                .await??,
        )
    };
    ask.await.err().map(|error| {
        format!("the webhook port of node {} does not respond: {}", node.node, error.root_cause())
    })
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::Member;

    use super::*;

    fn health(change: impl FnOnce(&mut GetStatusResponse)) -> Health {
        let members = vec![Member { node_id: 2, heard: true, ..Member::default() }];
        let role = NodeRole::Leader.into();
        let mut status = GetStatusResponse {
            node_id: 1,
            role,
            hears_leader: true,
            members,
            ..GetStatusResponse::default()
        };
        status.drill_id = DRILL_IDS.start;
        status.level = 5;
        change(&mut status);
        Health {
            statuses: vec![status],
            down: Vec::new(),
            unreachable: Vec::new(),
            is_marked_as_test: true,
            webhook_problem: None,
        }
    }

    #[test]
    fn each_problem_names_its_node() {
        assert_eq!(health(|_| {}).problems(), [""; 0]);
        assert_eq!(health(|status| status.draining = true).problems(), ["node 1 is drained"]);
        assert_eq!(
            health(|status| status.members[0].heard = false).problems(),
            ["node 2 is not keeping up with the leader"]
        );
        assert_eq!(health(|status| status.members[0].lag_entries = u64::MAX).problems().len(), 1);
    }

    #[tokio::test]
    async fn rest_is_left_out_only_if_the_file_says_so() {
        // Nothing listens on this port.
        let node = "[[nodes]]\nid = 1\nclient = '127.0.0.1:1'\nadmin = '127.0.0.1:1'";
        let file = |keys: &str| {
            ClusterFile::parse(format!("{keys}\n{node}"), std::path::Path::new(".")).unwrap()
        };
        let current = health(|_| {});
        assert!(
            current
                .reason_for_no_rest(&file("rest = false"))
                .await
                .unwrap()
                .unwrap()
                .contains("rest = false")
        );
        let error = current.reason_for_no_rest(&file("")).await.unwrap_err().to_string();
        assert!(
            error.contains("node 1 does not serve REST") && error.contains("set rest = false"),
            "{error}"
        );
    }

    #[test]
    fn new_commands_need_a_finalized_upgrade() {
        let at = |level| health(|status| status.level = level).is_above_previous_level();
        assert_eq!([0, 5, 6].map(at), [false, false, true]);
    }

    #[test]
    fn cluster_with_orders_or_money_is_no_test_cluster() {
        let with = |totals| health(|status| status.real_totals = Some(totals)).is_test_cluster();
        assert!(with(Totals::default()));
        assert!(
            !with(Totals { orders_expired: 1, ..Totals::default() })
                && !with(Totals { received_idr: 1, ..Totals::default() })
        );
    }

    #[test]
    fn empty_or_unformed_cluster_is_a_test_cluster_only_if_its_file_says_so() {
        let empty = health(|status| status.real_totals = Some(Totals::default()));
        let unformed = health(|status| status.role = NodeRole::Uninitialized.into());
        for marked in [empty, unformed] {
            assert!(marked.is_test_cluster());
            assert!(!Health { is_marked_as_test: false, ..marked }.is_test_cluster());
        }
    }
}
