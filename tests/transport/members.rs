//! Join tokens and membership changes on a single-node cluster. The other members exist only in its
//! log.

use stampede_consensus::proto::{AdmitRequest, VoteRequest, admit_response};
use stampede_domain::{FeatureLevel, KeyCheck};
use stampede_proto::admin::member_service_client::MemberServiceClient;
use stampede_proto::admin::{
    CreateJoinTokenRequest, CreateJoinTokenResponse, ListMembersRequest, PromoteMemberRequest,
    RemoveMemberRequest, ReplaceMemberRequest, TransferLeaderRequest, TriggerSnapshotRequest,
};
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::identity::{call, peer};
use crate::support::{
    TestNode, assert_effect, channel, effect, info, ok, start, start_with_series,
};

const SECRET: &[u8] = &[7; 32];
const AN_HOUR_MS: i64 = 3_600_000;
/// A closed port.
const ELSEWHERE: &str = "127.0.0.1:1";

async fn members(node: &TestNode) -> MemberServiceClient<Channel> {
    MemberServiceClient::new(channel(&node.admin_address).await)
}

async fn issue(
    node: &TestNode,
    token: u8,
    valid_for_ms: i64,
) -> Result<CreateJoinTokenResponse, Status> {
    let request = CreateJoinTokenRequest {
        token_id: vec![token; 16],
        secret_blake3: blake3::hash(SECRET).as_bytes().to_vec(),
        valid_for_ms,
    };
    Ok(members(node).await.create_join_token(request).await?.into_inner())
}

fn admit_request(node: &TestNode, token: u8, joiner: u8) -> AdmitRequest {
    AdmitRequest {
        serial_key_checks: Vec::new(),
        token_id: vec![token; 16].into(),
        secret: SECRET.to_vec().into(),
        joiner: vec![joiner; 16].into(),
        peer_address: ELSEWHERE.to_owned(),
        client_address: ELSEWHERE.to_owned(),
        cluster_id: node.identity.data().identity().cluster_id,
        supported_level: FeatureLevel::LATEST.0,
    }
}

async fn admit(node: &TestNode, request: AdmitRequest) -> Result<u64, Status> {
    let answer = peer(node).await.admit(request).await?.into_inner();
    let Some(admit_response::Result::Admitted(admitted)) = answer.result else {
        panic!("it leads: {answer:?}")
    };
    assert_eq!(admitted.cluster_id, node.identity.data().identity().cluster_id);
    Ok(admitted.node_id)
}

fn code_and_reason(refused: Result<impl std::fmt::Debug, Status>) -> (Code, String) {
    let status = refused.expect_err("refused");
    assert_eq!(effect(&status), "none", "{status:?}");
    (status.code(), info(&status).reason)
}

#[tokio::test]
async fn token_admits_one_node_idempotently() {
    let node = start_with_series().await;
    let issued = issue(&node, 1, AN_HOUR_MS).await.unwrap();
    assert_eq!(issued.peer_addresses.join(","), node.peer_address);
    assert_eq!(
        issue(&node, 1, AN_HOUR_MS).await.unwrap().expires_at_ms,
        issued.expires_at_ms,
        "the same again is no change"
    );

    let wrong_secret = AdmitRequest { secret: vec![8; 32].into(), ..admit_request(&node, 1, 1) };
    let refused = (Code::PermissionDenied, "TOKEN_REFUSED".to_owned());
    assert_eq!(code_and_reason(admit(&node, wrong_secret).await), refused);
    assert_eq!(code_and_reason(admit(&node, admit_request(&node, 2, 1)).await), refused);
    let elsewhere = AdmitRequest { cluster_id: "another".to_owned(), ..admit_request(&node, 1, 1) };
    assert_eq!(code_and_reason(admit(&node, elsewhere).await).1, "OTHER_CLUSTER");
    for bad in [
        AdmitRequest { joiner: vec![1; 15].into(), ..admit_request(&node, 1, 1) },
        AdmitRequest { peer_address: "nowhere".to_owned(), ..admit_request(&node, 1, 1) },
    ] {
        assert_eq!(code_and_reason(admit(&node, bad).await).1, "INVALID_FIELD");
    }
    assert_eq!(code_and_reason(issue(&node, 3, 1).await).1, "INVALID_FIELD", "a minute at least");

    assert_eq!(admit(&node, admit_request(&node, 1, 1)).await.unwrap(), 2);
    assert_eq!(admit(&node, admit_request(&node, 1, 1)).await.unwrap(), 2, "the same node again");
    assert_eq!(
        code_and_reason(admit(&node, admit_request(&node, 1, 2)).await),
        refused,
        "another by the same token"
    );
    let listed = ok(members(&node).await.list_members(ListMembersRequest {}).await);
    let roles: Vec<_> =
        listed.members.iter().map(|member| (member.node_id, member.voter)).collect();
    assert_eq!(roles, [(1, true), (2, false)]);
    assert_eq!(listed.tokens.iter().map(|token| token.node_id).collect::<Vec<_>>(), [2]);
    node.stop().await;
}

#[tokio::test]
async fn peer_that_reports_no_serial_key_lacks_the_nodes_key() {
    let node = start().await;
    let identity = node.identity.clone().with_serial_keys(&[KeyCheck::default()]);
    assert!(identity.peer_lacks_a_serial_key(&[]));
    assert!(!identity.peer_lacks_a_serial_key(&[KeyCheck::default().to_vec().into()]));
    node.stop().await;
}

#[tokio::test]
async fn member_is_accepted_only_at_its_address_and_until_removed() {
    let node = start_with_series().await;
    let cluster = node.identity.data().identity().cluster_id;
    issue(&node, 1, AN_HOUR_MS).await.unwrap();
    assert_eq!(admit(&node, admit_request(&node, 1, 1)).await.unwrap(), 2);
    let votes = async |address: &str| {
        let vote = VoteRequest { vote: Some(Default::default()), ..VoteRequest::default() };
        let mut request = call(vote, &cluster, "2", "1");
        request.metadata_mut().insert("stampede-peer-address", address.parse().unwrap());
        peer(&node).await.pre_vote(request).await
    };
    votes(ELSEWHERE).await.unwrap();
    let copied = votes("127.0.0.1:2").await.unwrap_err();
    assert_eq!(info(&copied).reason, "DISK_COPIED");
    assert!(
        copied.message().contains("node 2 is a member at 127.0.0.1:1, not at 127.0.0.1:2"),
        "{copied:?}"
    );

    let remove = |dry_run| RemoveMemberRequest { node_id: 2, dry_run };
    let planned = ok(members(&node).await.remove_member(remove(true)).await).plan.unwrap();
    assert!(!planned.was_done);
    votes(ELSEWHERE).await.expect("a dry run changes nothing");
    members(&node).await.remove_member(remove(false)).await.unwrap();
    let removed = votes(ELSEWHERE).await.unwrap_err();
    assert_eq!(info(&removed).reason, "MEMBER_REMOVED");
    // The removed node adds the next step when it exits. A peer never advises deleting data.
    assert!(
        removed.message().contains("node 2 was removed") && !removed.message().contains("empty"),
        "{removed:?}"
    );
    let again = ok(members(&node).await.remove_member(remove(false)).await).plan.unwrap();
    assert!(again.was_done);
    assert_eq!(
        code_and_reason(admit(&node, admit_request(&node, 1, 1)).await).1,
        "TOKEN_REFUSED",
        "its token went with it"
    );
    issue(&node, 2, AN_HOUR_MS).await.unwrap();
    assert_eq!(admit(&node, admit_request(&node, 2, 1)).await.unwrap(), 3, "an id is given once");
    node.stop().await;
}

#[tokio::test]
async fn invalid_membership_changes_are_refused() {
    let mut node = start_with_series().await;
    issue(&node, 1, AN_HOUR_MS).await.unwrap();
    admit(&node, admit_request(&node, 1, 1)).await.unwrap();
    let mut client = members(&node).await;
    let promote = PromoteMemberRequest { node_id: 2, dry_run: false };
    let behind = client.promote_member(promote).await.unwrap_err();
    assert_eq!(info(&behind).reason, "MEMBER_BEHIND");
    assert!(behind.message().contains("node 2 does not answer the leader"), "{behind:?}");
    let alone =
        client.remove_member(RemoveMemberRequest { node_id: 1, dry_run: false }).await.unwrap_err();
    assert_eq!(info(&alone).reason, "QUORUM_AT_RISK");
    assert!(alone.message().contains("leaves 0 voters, quorum 1"), "{alone:?}");
    let unknown = PromoteMemberRequest { node_id: 9, dry_run: true };
    assert_eq!(code_and_reason(client.promote_member(unknown).await).1, "MEMBER_UNKNOWN");
    let itself = ReplaceMemberRequest { old_node_id: 2, new_node_id: 2, dry_run: true };
    assert_eq!(code_and_reason(client.replace_member(itself).await).1, "INVALID_FIELD");
    let nobody = RemoveMemberRequest { node_id: 0, dry_run: true };
    assert_eq!(code_and_reason(client.remove_member(nobody).await).1, "INVALID_FIELD");
    let unchanged =
        node.admin.transfer_leader(TransferLeaderRequest { to_node_id: 1 }).await.unwrap();
    assert_eq!(unchanged.into_inner().leader_id, 1);
    for (to_node_id, who) in [(2, "has no vote"), (9, "is no member")] {
        let refused =
            code_and_reason(node.admin.transfer_leader(TransferLeaderRequest { to_node_id }).await);
        assert_eq!(refused, (Code::FailedPrecondition, "NOT_ELIGIBLE".to_owned()), "{who}");
    }
    node.stop().await;
}

#[tokio::test]
async fn uninitialised_node_refuses_member_and_snapshot_calls() {
    let mut node = start().await;
    let refused = members(&node).await.list_members(ListMembersRequest {}).await.unwrap_err();
    assert_effect(&refused, "NOT_LEADER", "retry");
    let request = AdmitRequest { cluster_id: String::new(), ..admit_request(&node, 1, 1) };
    assert_eq!(code_and_reason(admit(&node, request).await).1, "OTHER_CLUSTER");
    let snapshot = code_and_reason(node.admin.trigger_snapshot(TriggerSnapshotRequest {}).await);
    assert_eq!(snapshot, (Code::FailedPrecondition, "NOTHING_APPLIED".to_owned()));
    node.stop().await;
}
