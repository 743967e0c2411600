//! `GetCluster`: every member as seen from any one, whatever has failed.

use std::time::Instant;

use stampede_domain::FeatureLevel;
use stampede_proto::admin::MemberContact::{self, Responded, Unreachable};
use stampede_proto::admin::{
    GetClusterRequest, GetClusterResponse, GetNodesRequest, NodeDetails, NodeRole,
};

use super::console;
use super::reports::reports;
use crate::harness::{Cluster, until};
use crate::support::steps::Steps as _;

fn survey(cluster: &Cluster, node: u64) -> GetClusterResponse {
    console(cluster, node, async |client| client.get_cluster(GetClusterRequest {}).await).unwrap()
}

fn survey_when(
    cluster: &Cluster,
    node: u64,
    what: &str,
    holds: impl Fn(&GetClusterResponse) -> bool,
) -> GetClusterResponse {
    let mut last = None;
    until(what, || holds(last.insert(survey(cluster, node))));
    last.unwrap()
}

fn details(cluster: &Cluster) -> Vec<NodeDetails> {
    reports(cluster, async |client| client.get_nodes(GetNodesRequest {}).await).unwrap().nodes
}

fn ids_with_details(cluster: &Cluster) -> Vec<u64> {
    details(cluster).iter().map(|node| node.node_id).collect()
}

fn contacts(seen: &GetClusterResponse) -> Vec<MemberContact> {
    seen.members.iter().map(|member| member.contact()).collect()
}

#[test]
fn any_node_reports_all_members_and_the_calls_that_other_nodes_served() {
    let target = tempfile::tempdir().unwrap();
    let cluster = Cluster::running_with(&[&format!("backup.target={}", target.path().display())]);
    for node in cluster.nodes() {
        let seen = survey_when(
            &cluster,
            node,
            "all members have caught up, and one has seen a backup",
            |seen| {
                let is_whole = contacts(seen) == [Responded; 3]
                    && seen.members.iter().all(|it| it.lag_entries == Some(0));
                is_whole && seen.backup.unwrap().taken_at_ms > 0
            },
        );
        assert_eq!(
            (seen.cluster_name.as_str(), seen.node_id, seen.backup.unwrap().interval_ms),
            ("test", node, 6 * 3_600_000)
        );
        for member in &seen.members {
            let report = member.report.as_ref().unwrap();
            assert_eq!(
                report.role() == NodeRole::Leader,
                member.node_id == seen.leader_id,
                "{seen:?}"
            );
            assert_eq!(report.version, env!("CARGO_PKG_VERSION"));
            assert_eq!(report.level, FeatureLevel::LATEST.0);
            assert_eq!(member.client_address, cluster.client_address(member.node_id));
        }
    }
    let mut seen = survey(&cluster, 1);
    assert!(
        seen.p99_ms.is_none() && seen.orders_per_second.is_none_or(|rate| rate == 0.0),
        "{seen:?}"
    );
    until("node 1 reports the orders that node 2 takes", || {
        cluster.json(Some(2), &["order", "place", "--series", "CPN"]);
        seen = survey(&cluster, 1);
        seen.orders_per_second.is_some_and(|rate| rate > 0.0) && seen.p99_ms.is_some()
    });
    assert_eq!(
        seen.members.iter().map(|member| member.p99_ms).collect::<Vec<_>>(),
        [None, seen.p99_ms, None]
    );

    until(
        "the history of every node has those orders, and the leader has verified a backup",
        || {
            let nodes = details(&cluster);
            let has_orders = |node: &NodeDetails| {
                node.load.iter().any(|sample| sample.orders_per_second > Some(0.0))
            };
            cluster.json(Some(2), &["order", "place", "--series", "CPN"]);
            nodes.iter().filter(|node| has_orders(node)).count() == 3
                && nodes.iter().any(|it| it.backup.unwrap().verified_at_ms > 0)
        },
    );
    for node in details(&cluster) {
        let disk = node.disk.unwrap();
        assert!(
            0 < disk.free_bytes
                && disk.free_bytes <= disk.size_bytes
                && node.certificates.is_empty(),
            "{node:?}"
        );
        let election = node.events.iter().find(|event| event.name == "leader_changed").unwrap();
        assert!(election.fields.iter().any(|field| field.starts_with("leader=")), "{election:?}");
    }
}

#[test]
fn hung_and_dead_members_are_unreachable_and_no_leader_is_needed() {
    let mut cluster = Cluster::running();
    cluster.signal(3, "-STOP");
    until("the others commit an order", || {
        cluster.run("order place --series CPN").status.success()
    });
    let seen = survey_when(&cluster, 1, "node 3 lags", |seen| {
        // If node 3 was the leader, its successor does not know its lag.
        let lags = seen.members[0].lag_entries.is_some() && seen.members[2].lag_entries != Some(0);
        contacts(seen) == [Responded, Responded, Unreachable] && lags
    });
    assert!(
        seen.members[2].problem.contains("no response within") && seen.members[2].report.is_none(),
        "{seen:?}"
    );

    cluster.kill(2);
    let seen = survey_when(&cluster, 1, "there is no leader", |seen| seen.leader_id == 0);
    assert_eq!(contacts(&seen), [Responded, Unreachable, Unreachable]);
    assert!(seen.members.iter().all(|member| member.lag_entries.is_none()), "{seen:?}");
    assert_eq!(ids_with_details(&cluster), [1]);

    cluster.signal(3, "-CONT");
    cluster.start(2);
    survey_when(&cluster, 1, "all are back", |seen| {
        seen.leader_id != 0 && contacts(seen) == [Responded; 3]
    });
}

#[test]
fn many_consoles_share_one_survey() {
    let cluster = Cluster::running();
    let begun = Instant::now();
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| (0..10).for_each(|_| drop(survey(&cluster, 1))));
        }
    });
    let labels =
        "grpc_type=\"unary\",grpc_service=\"stampede.raft.v1.PeerService\",grpc_method=\"Summary\"";
    let asked = || cluster.metric(2, &format!("grpc_server_started_total{{{labels}}}")).unwrap();
    until("node 2 was asked", || asked() > 0);
    assert!(asked() <= 1 + begun.elapsed().as_secs(), "{} calls in {:?}", asked(), begun.elapsed());
}

#[test]
fn node_reports_itself_before_init() {
    let mut cluster = Cluster::new(1);
    cluster.start(1);
    until("the admin port is open", || !cluster.statuses().is_empty());
    let seen = survey(&cluster, 1);
    let report = seen.members[0].report.as_ref().unwrap();
    assert_eq!(
        (seen.leader_id, seen.members.len(), report.role()),
        (0, 1, NodeRole::Uninitialized)
    );
    assert!(report.not_ready.iter().any(|reason| reason.contains("stampede init")), "{report:?}");
    cluster.ok("init --name late");
    survey_when(&cluster, 1, "it leads", |seen| seen.leader_id == 1 && seen.cluster_name == "late");
}
