//! Statistics for `top`: node state and rates, computed from two consecutive samples.

use std::time::{Duration, Instant};

use stampede_base::metrics::quantile;
use stampede_input::metrics_page::MetricsPage;
use stampede_proto::admin::{GetStatusResponse, Member, NodeRole};

use crate::cluster::status::role;

/// Labels that select unary client calls.
const UNARY_CLIENT_CALLS: [&str; 2] =
    ["grpc_service=\"stampede.v1.IssuanceService\"", "grpc_type=\"unary\""];

/// Status and metrics of one node at one time.
#[derive(Debug, Clone)]
pub(super) struct Sample {
    pub(super) address: String,
    /// `None` if the node did not respond.
    pub(super) response: Option<(GetStatusResponse, MetricsPage)>,
    pub(super) at: Instant,
}

/// Statistics of one node between two samples. Unknown values are `None`.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct NodeStats {
    /// Node id, or the address if the node did not respond.
    pub(super) name: String,
    pub(super) role: String,
    pub(super) term: Option<u64>,
    pub(super) applied: Option<u64>,
    /// Entries that the leader does not know to be replicated on the node.
    pub(super) lag: Option<u64>,
    /// Commands that the node responded to, per second.
    pub(super) commands_per_second: Option<f64>,
    pub(super) p99: Option<Duration>,
    /// Commands waiting to be proposed.
    pub(super) queued: Option<u64>,
    pub(super) disk_free_bytes: Option<u64>,
    /// Free fraction of the disk.
    pub(super) disk_free_share: Option<f64>,
}

/// Ledger statistics, from the node with the highest applied index.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ClusterStats {
    pub(super) name: String,
    pub(super) leader: Option<u64>,
    pub(super) orders_per_second: Option<f64>,
    pub(super) issued_per_second: Option<f64>,
    pub(super) stock_free: Option<u64>,
    pub(super) refunds_due: Option<u64>,
    pub(super) paid_not_issued: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Stats {
    pub(super) cluster: ClusterStats,
    pub(super) nodes: Vec<NodeStats>,
}

/// Computes the statistics. Both samples must list the same nodes in the same order.
pub(super) fn compute_stats(before: &[Sample], now: &[Sample]) -> Stats {
    let leader = now
        .iter()
        .filter_map(|sample| sample.response.as_ref())
        .find(|(status, _)| status.role() == NodeRole::Leader);
    let leader = leader.map(|(status, _)| status);
    let nodes = before.iter().zip(now).map(|(before, now)| node(before, now, leader)).collect();
    Stats { cluster: cluster(before, now), nodes }
}

fn node(before: &Sample, now: &Sample, leader: Option<&GetStatusResponse>) -> NodeStats {
    let Some((status, page)) = &now.response else {
        return NodeStats {
            name: now.address.clone(),
            role: "unreachable".to_owned(),
            ..NodeStats::default()
        };
    };
    let earlier = before.response.as_ref().map(|(_, page)| page);
    let seconds = now.at.duration_since(before.at).as_secs_f64();
    let known = leader
        .and_then(|leader| leader.members.iter().find(|member| member.node_id == status.node_id));
    let buckets =
        |page: &MetricsPage| page.buckets("grpc_server_handling_seconds", &UNARY_CLIENT_CALLS);
    let p99 = earlier.and_then(|earlier| quantile(0.99, &buckets(earlier), &buckets(page)));
    let free = page.sum("stampede_storage_disk_free_bytes");
    let size = page.sum("stampede_storage_disk_size_bytes");
    NodeStats {
        name: status.node_id.to_string(),
        role: role(status).as_str().unwrap_or_default().to_owned(),
        term: Some(status.term),
        applied: Some(status.applied_index),
        lag: known.and_then(Member::known_lag),
        commands_per_second: earlier.and_then(|earlier| {
            rate(earlier, page, "stampede_raft_commands_answered_total", seconds)
        }),
        p99: p99.map(Duration::from_secs_f64),
        queued: page.sum("stampede_raft_proposals_queued_commands").map(whole),
        disk_free_bytes: free.map(whole),
        disk_free_share: free
            .zip(size)
            .filter(|(_, size)| *size > 0.0)
            .map(|(free, size)| free / size),
    }
}

fn cluster(before: &[Sample], now: &[Sample]) -> ClusterStats {
    let furthest = |samples: &[Sample]| {
        let answers =
            samples.iter().filter_map(|sample| Some((sample.at, sample.response.clone()?)));
        answers.max_by_key(|(_, (status, _))| status.applied_index)
    };
    let Some((at, (status, page))) = furthest(now) else { return ClusterStats::default() };
    let earlier = furthest(before);
    let per_second = |name| {
        let (earlier_at, (_, earlier)) = earlier.as_ref()?;
        rate(earlier, &page, name, at.saturating_duration_since(*earlier_at).as_secs_f64())
    };
    ClusterStats {
        name: status.cluster_name.clone(),
        leader: status.hears_leader.then_some(status.leader_id),
        orders_per_second: per_second("stampede_orders"),
        issued_per_second: per_second("stampede_serials_issued_total"),
        stock_free: page.sum("stampede_stock_free_serials").map(whole),
        refunds_due: page.sum("stampede_refunds_due_orders").map(whole),
        paid_not_issued: page.sum("stampede_paid_not_issued_orders").map(whole),
    }
}

/// Returns the increase per second. A decrease counts as 0: it means that the node restarted, or
/// that the sample comes from a lagging node.
fn rate(before: &MetricsPage, now: &MetricsPage, name: &str, seconds: f64) -> Option<f64> {
    let increase = now.sum(name)? - before.sum(name).unwrap_or(0.0);
    (seconds > 0.0).then_some(increase.max(0.0) / seconds)
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "counts and bytes are non-negative integers"
)]
fn whole(value: f64) -> u64 {
    value.max(0.0) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(at: Instant, node_id: u64, role: NodeRole, applied: u64, page: &str) -> Sample {
        let members = vec![Member { node_id: 2, lag_entries: 4, heard: true, ..Member::default() }];
        let status = GetStatusResponse {
            node_id,
            role: role.into(),
            applied_index: applied,
            hears_leader: true,
            leader_id: 1,
            cluster_name: "rush".to_owned(),
            members,
            ..GetStatusResponse::default()
        };
        Sample {
            address: format!("node-{node_id}:7703"),
            response: Some((status, MetricsPage::parse(page))),
            at,
        }
    }

    #[test]
    fn rates_span_two_samples_and_use_the_most_advanced_node() {
        let start = Instant::now();
        let later = start + Duration::from_secs(2);
        let silent = |at| Sample { address: "node-3:7703".to_owned(), response: None, at };
        let leader_before =
            "stampede_orders{state=\"a\"} 10\nstampede_raft_commands_answered_total 5\n";
        let before = [
            sample(start, 1, NodeRole::Leader, 10, leader_before),
            sample(start, 2, NodeRole::Follower, 9, "stampede_orders{state=\"a\"} 9\n"),
            silent(start),
        ];
        let leader_now = "stampede_orders{state=\"a\"} 30\n\
                          stampede_raft_commands_answered_total 25\n\
                          stampede_storage_disk_free_bytes 25\n\
                          stampede_storage_disk_size_bytes 100\n";
        let now = [
            sample(later, 1, NodeRole::Leader, 30, leader_now),
            sample(later, 2, NodeRole::Follower, 26, "stampede_orders{state=\"a\"} 26\n"),
            silent(later),
        ];
        let stats = compute_stats(&before, &now);
        assert_eq!((stats.cluster.name.as_str(), stats.cluster.leader), ("rush", Some(1)));
        assert_eq!(stats.cluster.orders_per_second, Some(10.0));
        let [leader, follower, gone] = &stats.nodes[..] else { panic!("{stats:?}") };
        assert_eq!((leader.commands_per_second, leader.disk_free_share), (Some(10.0), Some(0.25)));
        assert_eq!(
            (follower.role.as_str(), follower.lag, follower.commands_per_second),
            ("follower", Some(4), None)
        );
        assert_eq!(
            (gone.name.as_str(), gone.role.as_str(), gone.term),
            ("node-3:7703", "unreachable", None)
        );
    }
}
