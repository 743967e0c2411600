//! Cluster bootstrap: `init` joins every member to the cluster before there is a log.
//!
//! Members join this way only during the bootstrap. Later, a node that missed the bootstrap would
//! look the same as a node that lost its disk. A node that lost its disk must not rejoin under its
//! id, because it could vote and acknowledge a second time. So all members must be running when the
//! cluster is created, and `init` names any that is not.
//!
//! First, all members are asked which cluster they belong to. So no member joins while another is
//! down, and a later `init` at any member can complete an interrupted one. Then the members join in
//! the order of their ids. If two `init` calls race, the member with the lowest id decides: it
//! joins only one cluster, so the losing call fails before any member has joined its cluster.

use futures_util::future::try_join_all;
use stampede_consensus::LinkError;
use stampede_net::errors::{Failure, Reason};
use stampede_storage::StorageError;
use stampede_storage::proto::MemberNode;

use super::identity::Cluster;
use super::{ClusterIdentity, GrpcPeerLink};
use crate::limits;

/// Chooses the cluster for `members`: the one that some already belong to, or else a new one.
/// Changes nothing.
///
/// # Errors
/// `ALREADY_INITIALIZED`, or `MEMBERS_INVALID` naming a member that is unreachable or in conflict.
pub async fn choose_cluster(
    identity: &ClusterIdentity,
    members: &[MemberNode],
    name: String,
) -> Result<Cluster, Failure> {
    let ours = identity.data().identity();
    let others = members.iter().filter(|member| member.node_id != ours.node_id);
    let others = try_join_all(others.map(|member| identify(identity, member))).await?;
    let ours = (ours.node_id, Cluster { id: ours.cluster_id, name: ours.cluster_name });
    let mut bound =
        std::iter::once(ours).chain(others).filter(|(_, cluster)| !cluster.id.is_empty());
    let Some((member, cluster)) = bound.next() else {
        return Ok(Cluster { id: uuid::Uuid::now_v7().to_string(), name });
    };
    if let Some((other, another)) = bound.find(|(_, another)| *another != cluster) {
        let message = format!(
            "member {member} belongs to cluster {cluster}, but member {other} belongs to cluster \
             {another}"
        );
        return Err(Failure::new(Reason::MembersInvalid, message));
    }
    if cluster.name != name {
        let message = format!(
            "member {member} already belongs to cluster {cluster}: run init again with that name, \
             not {name}"
        );
        return Err(Failure::new(Reason::MembersInvalid, message));
    }
    Ok(cluster)
}

async fn identify(
    identity: &ClusterIdentity,
    member: &MemberNode,
) -> Result<(u64, Cluster), Failure> {
    let MemberNode { node_id, peer_address, .. } = member;
    let response =
        GrpcPeerLink::new(identity, *node_id, peer_address).identify(limits::JOIN_TIMEOUT).await;
    let response = response
        .map_err(|error| Failure::new(Reason::MembersInvalid, failure_message(member, error)))?;
    let cluster = Cluster { id: response.cluster_id, name: response.cluster_name };
    if response.restored {
        let message = format!(
            "member {node_id} at {peer_address} holds a restored ledger: run init on that node, \
             with all other members on empty data directories"
        );
        return Err(Failure::new(Reason::MembersInvalid, message));
    }
    if response.made {
        let message = format!(
            "member {node_id} at {peer_address} belongs to cluster {cluster}, which is already \
             initialised"
        );
        return Err(Failure::new(Reason::AlreadyInitialized, message));
    }
    if identity.peer_lacks_a_serial_key(&response.serial_key_checks) {
        let me = identity.data().identity().node_id;
        let message = format!(
            "member {node_id} at {peer_address} has a different serial key from member {me}: give \
             every node the same serials.key_file and serials.more_key_files, and restart those \
             that had others"
        );
        return Err(Failure::new(Reason::MembersInvalid, message));
    }
    Ok((*node_id, cluster))
}

/// Durably joins all `members`, including this node, to `cluster`.
///
/// # Errors
/// `ALREADY_INITIALIZED` or `MEMBERS_INVALID` if no member has joined, otherwise `INIT_INCOMPLETE`.
/// The result of `stop_for` if this node's identity cannot be saved.
pub async fn join_members(
    identity: &ClusterIdentity,
    members: &[MemberNode],
    cluster: &Cluster,
    stop_for: impl Fn(StorageError) -> Failure,
) -> Result<(), Failure> {
    let me = identity.data().identity().node_id;
    let mut members: Vec<&MemberNode> = members.iter().collect();
    members.sort_unstable_by_key(|member| member.node_id);
    for (joined_count, member) in members.into_iter().enumerate() {
        let joined = if member.node_id == me {
            match identity.adopt(cluster.clone()).await {
                Err(StorageError::Unusable(already)) => Err(LinkError::Refused(already)),
                adopted => adopted.map_err(&stop_for).map(Ok)?,
            }
        } else {
            let link = GrpcPeerLink::new(identity, member.node_id, &member.peer_address);
            link.join(cluster, limits::JOIN_TIMEOUT).await.map(drop)
        };
        joined.map_err(|error| {
            Failure::new(failure_reason(joined_count, &error), failure_message(member, error))
        })?;
    }
    Ok(())
}

/// Chooses the error reason when a member fails to join. `joined_count` members have joined before
/// it. If any member may have joined, the reason is `InitIncomplete`, whose effect is unknown.
fn failure_reason(joined_count: usize, error: &LinkError) -> Reason {
    match (joined_count, error) {
        // The member belonged to no other cluster a moment ago, so another `init` won the race.
        (0, LinkError::Refused(_)) => Reason::AlreadyInitialized,
        (0, LinkError::Unreachable(_)) => Reason::MembersInvalid,
        _ => Reason::InitIncomplete,
    }
}

fn failure_message(member: &MemberNode, error: LinkError) -> String {
    let MemberNode { node_id, peer_address, .. } = member;
    match error {
        LinkError::Refused(why) => {
            format!("member {node_id} at {peer_address} refused to join: {why}")
        }
        LinkError::Unreachable(why) | LinkError::NoAnswer(why) => {
            format!(
                "member {node_id} at {peer_address} does not respond ({why}), and init needs \
                 every member"
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use stampede_net::errors::Effect;

    use super::*;

    #[test]
    fn join_failure_has_no_effect_only_if_no_member_joined() {
        let refused = || LinkError::Refused("of another cluster".to_owned());
        let unreachable = || LinkError::Unreachable("no connection".to_owned());
        let no_answer = || LinkError::NoAnswer("in time".to_owned());
        let table = [
            (0, refused(), Reason::AlreadyInitialized, Effect::None),
            (0, unreachable(), Reason::MembersInvalid, Effect::None),
            // The request may have arrived.
            (0, no_answer(), Reason::InitIncomplete, Effect::Unknown),
            (1, refused(), Reason::InitIncomplete, Effect::Unknown),
            (1, unreachable(), Reason::InitIncomplete, Effect::Unknown),
            (2, no_answer(), Reason::InitIncomplete, Effect::Unknown),
        ];
        for (joined_count, error, expected, effect) in table {
            let reason = failure_reason(joined_count, &error);
            assert_eq!(reason, expected, "{error} after {joined_count}");
            assert_eq!(reason.effect(), effect, "{reason:?}");
        }
    }
}
