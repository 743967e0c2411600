//! Peer identity checks: a node accepts calls meant for it from members of its cluster, and a node
//! without a cluster accepts only `init`.

use stampede_consensus::proto::peer_service_client::PeerServiceClient;
use stampede_consensus::proto::{
    DigestRequest, FitnessReport, IdentifyRequest, IdentifyResponse, JoinRequest, VoteRequest,
};
use stampede_proto::admin::{InitRequest, NodeRole};
use stampede_storage::StorageError;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

use crate::support::{TestNode, assert_effect, assert_error, info, ok, start, start_with_series};

pub(crate) async fn peer(node: &TestNode) -> PeerServiceClient<Channel> {
    PeerServiceClient::connect(format!("http://{}", node.peer_address)).await.unwrap()
}

/// A call of node `from` of `cluster` for node `to`; the test's node is 1.
pub(crate) fn call<T>(message: T, cluster: &str, from: &str, to: &str) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("stampede-cluster-id", cluster.parse().unwrap());
    request.metadata_mut().insert("stampede-cluster-name", "other".parse().unwrap());
    request.metadata_mut().insert("stampede-node-id", from.parse().unwrap());
    request.metadata_mut().insert("stampede-to-node-id", to.parse().unwrap());
    request
}

async fn pre_vote(node: &TestNode, cluster: &str, from: &str, to: &str) -> Result<(), Status> {
    let vote = VoteRequest { vote: Some(Default::default()), ..VoteRequest::default() };
    peer(node).await.pre_vote(call(vote, cluster, from, to)).await.map(drop)
}

async fn join(node: &TestNode, cluster: &str, from: &str) -> Result<(), Status> {
    peer(node).await.join(call(JoinRequest {}, cluster, from, "1")).await.map(drop)
}

async fn identify(node: &TestNode, from: &str, to: &str) -> Result<IdentifyResponse, Status> {
    // The caller may not belong to a cluster yet.
    Ok(peer(node).await.identify(call(IdentifyRequest {}, "", from, to)).await?.into_inner())
}

fn init(cluster_name: &str) -> InitRequest {
    InitRequest { cluster_name: cluster_name.to_owned() }
}

#[tokio::test]
async fn cluster_name_defaults_to_the_configured_one() {
    let mut node = start().await;
    node.admin.init(InitRequest::default()).await.unwrap();
    assert_eq!(node.identity.data().identity().cluster_name, "test");
    node.stop().await;
}

#[tokio::test]
async fn node_of_another_cluster_is_refused() {
    let node = start_with_series().await;
    let ours = node.identity.data().identity().cluster_id;
    let status = pre_vote(&node, "another-cluster", "2", "1").await.unwrap_err();
    assert_error(&status, Code::PermissionDenied, "OTHER_CLUSTER");
    assert!(
        status.message().contains("another-cluster") && status.message().contains(&ours),
        "{status:?}"
    );
    let status = join(&node, "another-cluster", "2").await.unwrap_err();
    assert_eq!(info(&status).reason, "OTHER_CLUSTER");
    let status = pre_vote(&node, &ours, "1", "1").await.unwrap_err();
    assert_eq!(info(&status).reason, "SAME_NODE");
    assert!(status.message().contains("which is this node"), "{status:?}");
    node.stop().await;
}

#[tokio::test]
async fn call_meant_for_another_node_is_refused() {
    let node = start_with_series().await;
    let ours = node.identity.data().identity().cluster_id;
    pre_vote(&node, &ours, "2", "1").await.unwrap();
    let status = pre_vote(&node, &ours, "2", "3").await.unwrap_err();
    assert_error(&status, Code::FailedPrecondition, "PEER_REFUSED");
    assert!(
        status.message().contains("node 2 called node 3 at the address of node 1"),
        "{status:?}"
    );
    node.stop().await;
}

#[tokio::test]
async fn only_a_configured_member_can_join_a_node_to_a_cluster() {
    let node = start().await;
    let status = pre_vote(&node, "cluster-x", "2", "1").await.unwrap_err();
    assert_error(&status, Code::FailedPrecondition, "PEER_REFUSED");
    assert!(
        status.message().contains("this node 1 belongs to no cluster: its disk was emptied"),
        "{status:?}"
    );
    assert_eq!(join(&node, "cluster-x", "9").await.unwrap_err().code(), Code::PermissionDenied);
    assert_eq!(node.identity.data().identity().cluster_id, "");
    join(&node, "cluster-x", "2").await.unwrap();
    assert_eq!(node.identity.data().identity().cluster_id, "cluster-x");
    join(&node, "cluster-x", "3").await.expect("the same again is no change");
    // Whatever consensus says to it, the call was admitted.
    pre_vote(&node, "cluster-x", "2", "1").await.unwrap();
    node.stop().await;
}

#[tokio::test]
async fn identify_reports_cluster_to_configured_members() {
    let mut node = start().await;
    assert_eq!(identify(&node, "2", "1").await.unwrap(), IdentifyResponse::default());
    assert_eq!(info(&identify(&node, "9", "1").await.unwrap_err()).reason, "OTHER_CLUSTER");
    assert_eq!(info(&identify(&node, "2", "3").await.unwrap_err()).reason, "PEER_REFUSED");
    join(&node, "cluster-x", "2").await.unwrap();
    let response = identify(&node, "3", "1").await.unwrap();
    assert_eq!(
        (response.cluster_id.as_str(), response.cluster_name.as_str(), response.made),
        ("cluster-x", "other", false)
    );
    node.admin.init(init("other")).await.unwrap();
    node.status_when(|status| status.role() == NodeRole::Leader).await;
    assert!(identify(&node, "2", "1").await.unwrap().made);
    node.stop().await;
}

#[tokio::test]
async fn failure_to_save_identity_stops_the_node() {
    let mut node = start().await;
    // In the way of the file that becomes `NODE`.
    let in_the_way = node.dir.path().join("NODE.tmp");
    std::fs::create_dir(&in_the_way).unwrap();
    let joined = join(&node, "cluster-x", "2").await.unwrap_err();
    let made = node.admin.init(init("test")).await.unwrap_err();
    for status in [joined, made] {
        assert_effect(&status, "STORAGE_FAILED", "unknown");
    }
    let errors = node.take_storage_errors();
    assert!(
        matches!(errors.as_slice(), [StorageError::Io { .. }, StorageError::Io { .. }]),
        "{errors:?}"
    );
    node.stop().await;
}

#[tokio::test]
async fn init_completes_partial_cluster_only_with_the_same_name() {
    let mut node = start().await;
    join(&node, "cluster-x", "2").await.unwrap();
    let status = node.admin.init(init("test")).await.unwrap_err();
    assert_effect(&status, "MEMBERS_INVALID", "none");
    assert!(status.message().contains("cluster-x (other)"), "{status:?}");
    assert_eq!(node.identity.data().identity().cluster_name, "other");
    let made = ok(node.admin.init(init("other")).await);
    assert_eq!(made.cluster_id, "cluster-x");
    node.stop().await;
}

#[tokio::test]
async fn second_init_is_refused() {
    let mut node = start().await;
    let made = ok(node.admin.init(init("test")).await);
    let status = node.status_when(|status| status.role() == NodeRole::Leader).await;
    assert_eq!(status.cluster_id, made.cluster_id);
    let again = node.admin.init(init("test")).await.unwrap_err();
    assert_error(&again, Code::FailedPrecondition, "ALREADY_INITIALIZED");
    node.stop().await;
}

#[tokio::test]
async fn exactly_one_concurrent_init_succeeds() {
    let node = start().await;
    let attempt = || {
        let mut admin = node.admin.clone();
        async move { admin.init(init("test")).await }
    };
    let answers = futures_util::future::join_all((0..8).map(|_| attempt())).await;
    assert_eq!(answers.iter().filter(|answer| answer.is_ok()).count(), 1, "{answers:?}");
    for status in answers.into_iter().filter_map(Result::err) {
        assert_error(&status, Code::FailedPrecondition, "ALREADY_INITIALIZED");
    }
    node.stop().await;
}

#[tokio::test]
async fn fitness_report_is_answered_in_either_call_but_only_within_the_cluster() {
    let node = start_with_series().await;
    let cluster = node.identity.data().identity().cluster_id;
    let report = FitnessReport { node_id: 2, ..FitnessReport::default() };
    let mut peer = peer(&node).await;

    let direct = peer.fitness(call(report.clone(), &cluster, "2", "1")).await.unwrap();
    assert_eq!(direct.into_inner().node_id, 1);

    let request = DigestRequest { log_index: 0, fitness: Some(report.clone()) };
    let carried = peer.digest(call(request, &cluster, "2", "1")).await.unwrap();
    assert_eq!(carried.into_inner().fitness.unwrap().node_id, 1);

    let foreign = peer.fitness(call(report, "another", "2", "1")).await.unwrap_err();
    assert_eq!(info(&foreign).reason, "OTHER_CLUSTER");
    node.stop().await;
}
