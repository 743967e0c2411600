//! Start-up calls to other nodes: obtaining a node id with a join token, and checking that the data
//! directory matches the configuration.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use stampede_consensus::proto::{
    AdmitRequest, Admitted, IdentifyResponse, JoinToken, admit_response,
};
use stampede_domain::KeyCheck;
use stampede_net::errors::repeats::Repeats;
use stampede_net::errors::{Effect, Reason, reason_of};
use stampede_net::security::Dialer;
use stampede_storage::data_dir::NodeIdentity;
use stampede_storage::{AppliedMembership, LedgerMeta};
use tokio::time::sleep;
use tonic::Status;

use super::addresses::other_address_message;
use super::client::{DialOverrides, GrpcPeerLink};
use super::fault::{self, Fault};
use super::identity::{Ban, ClusterIdentity};
use super::rejection::Rejection;
use crate::limits;

/// Addresses at which a new node can be reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdvertisedAddresses {
    pub peer: String,
    pub client: String,
}

/// A member's permanent refusal of a joining node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinRefusal {
    pub message: String,
    /// The node has another serial key. Its token is still unused.
    pub is_about_serial_key: bool,
}

/// Asks the members listed in the token, and any leader that they name, until one admits this node.
/// Waits indefinitely while none can, such as without a leader or during another membership change.
///
/// # Errors
/// A member's permanent refusal.
pub async fn request_admission(
    token: &JoinToken,
    joiner: [u8; 16],
    at: &AdvertisedAddresses,
    serial_key_checks: &[KeyCheck],
    dialer: &Dialer,
    dial: &DialOverrides,
) -> Result<Admitted, JoinRefusal> {
    let request = AdmitRequest {
        token_id: token.token_id.clone(),
        secret: token.secret.clone(),
        joiner: joiner.to_vec().into(),
        peer_address: at.peer.clone(),
        client_address: at.client.clone(),
        cluster_id: token.cluster_id.clone(),
        serial_key_checks: serial_key_checks.iter().map(|check| check.to_vec().into()).collect(),
        supported_level: stampede_storage::data_dir::supported_level().0,
    };
    let mut repeats = Repeats::default();
    let mut last_problem = String::new();
    let mut leader = String::new();
    loop {
        let named = std::mem::take(&mut leader);
        // A member that lost its disk also answers `OTHER_CLUSTER`. So give up only if all members
        // answer that way.
        let mut in_other_cluster = Vec::new();
        for address in
            std::iter::once(&named).filter(|named| !named.is_empty()).chain(&token.peer_addresses)
        {
            let problem = match GrpcPeerLink::admit(
                dial.by_peer_address.get(address).unwrap_or(address),
                dialer,
                request.clone(),
                stampede_consensus::limits::CALL_DEADLINE_DEFAULT,
            )
            .await
            {
                Ok(answer) => match answer.result {
                    Some(admit_response::Result::Admitted(admitted)) if admitted.node_id > 0 => {
                        return Ok(admitted);
                    }
                    Some(admit_response::Result::AskLeader(ask)) => {
                        leader = ask.peer_address;
                        "it is not the leader".to_owned()
                    }
                    _ => "its response is invalid".to_owned(),
                },
                Err(status) if reason_of(&status) == Reason::OtherCluster.name() => {
                    in_other_cluster.push(address);
                    status.message().to_owned()
                }
                Err(status) if is_permanent(&status) => {
                    let is_about_serial_key = reason_of(&status) == Reason::OtherSerialKey.name();
                    return Err(JoinRefusal {
                        message: format!("{address}: {}", status.message()),
                        is_about_serial_key,
                    });
                }
                Err(status) if fault::is_connect_error(&status) => {
                    let fault = Fault::from_status(&status);
                    format!("{fault}; {}", fault.cause.next_step())
                }
                Err(status) => status.message().to_owned(),
            };
            last_problem = format!("{address}: {problem}");
            if repeats.is_new(&last_problem) {
                tracing::info!(event = "waiting_for_admission", "not a member yet: {last_problem}");
            }
        }
        if token.peer_addresses.iter().all(|address| in_other_cluster.contains(&address)) {
            return Err(JoinRefusal { message: last_problem, is_about_serial_key: false });
        }
        sleep(limits::JOIN_RETRY_DELAY).await;
    }
}

fn is_permanent(status: &Status) -> bool {
    let reason = reason_of(status);
    let temporary = [Reason::ChangeInProgress, Reason::MembersFull];
    let known = Reason::ALL.iter().find(|known| known.name() == reason);
    known.is_some_and(|known| known.effect() == Effect::None && !temporary.contains(known))
}

/// Checks that this node may use its data directory. The directory must not be a copy from a node
/// that has another address, or from a node that already runs at this address. It must also belong
/// to the cluster of the configured members. Call this function at start-up, before the first vote.
///
/// If the node has a new address, the check waits until a member reports that address as committed.
/// The check fails if no member responds.
///
/// # Errors
/// Describes the problem and the remedy.
pub async fn check_disk(
    identity: &ClusterIdentity,
    at: &str,
    known: &LedgerMeta,
    named: &ConfiguredMembers,
) -> Result<(), String> {
    let NodeIdentity { node_id, .. } = identity.data().identity();
    let Some(me) = known.members().iter().find(|member| member.node_id == node_id) else {
        return Ok(());
    };
    let expected =
        identity.addresses().moved_to(node_id).unwrap_or_else(|| me.peer_address.clone());
    // After a change of address, check the old address too. This disk may be a copy, with the
    // original node still running there.
    let addresses = BTreeSet::from([at, &me.peer_address]);
    if expected == at {
        if let Some(applied) = &known.membership {
            identity.confirm_address(applied);
        }
    } else {
        wait_until_moved(identity, &expected, at, known, named).await?;
    }
    for address in addresses {
        if is_running_at(identity, address).await {
            return Err(format!(
                "node {node_id} is already running at {address}: this disk is a copy of its disk, \
                 and two nodes with one id could vote twice"
            ));
        }
    }
    Ok(())
}

/// Whether a node with this node's id responds at `address`. This process is not listening yet, so
/// any such node is a duplicate.
async fn is_running_at(identity: &ClusterIdentity, address: &str) -> bool {
    let link = GrpcPeerLink::new(identity, identity.data().identity().node_id, address);
    link.identify_or_fault(limits::PEER_CONNECT_TIMEOUT)
        .await
        .is_err_and(|fault| fault.rejection == Some(Rejection::SameNode))
}

/// Waits until the members have committed this node's move from `old` to `new`.
async fn wait_until_moved(
    identity: &ClusterIdentity,
    old: &str,
    new: &str,
    known: &LedgerMeta,
    named: &ConfiguredMembers,
) -> Result<(), String> {
    if let ClusterMatch::Different(message) = named.compare_cluster(identity).await {
        return Err(message);
    }
    let node_id = identity.data().identity().node_id;
    let mut repeats = Repeats::default();
    loop {
        let memberships =
            named.survey(identity, known).await.into_iter().filter_map(|member| member.membership);
        let Some(newest) = memberships.max_by_key(AppliedMembership::index) else {
            return Err(other_address_message(node_id, old, new));
        };
        let is_current = newest.index() >= known.membership_index();
        if is_current && identity.confirm_address(&newest) {
            return Ok(());
        }
        let recorded = newest
            .members()
            .iter()
            .find(|member| member.node_id == node_id)
            .map(|me| me.peer_address.as_str());
        let Some(recorded) = (if is_current { recorded } else { Some(old) }) else {
            return Err(format!(
                "node {node_id} is no longer a member of its cluster, at {old} or any other \
                 address"
            ));
        };
        let message = other_address_message(node_id, recorded, new);
        if is_running_at(identity, recorded).await {
            return Err(message);
        }
        if repeats.is_new(&message) {
            tracing::warn!(
                event = "waiting_for_address",
                "waiting for the cluster to record this address: {message}"
            );
        }
        sleep(limits::PEERS_POLL_INTERVAL).await;
    }
}

/// The configured members, and the addresses at which to call them.
#[derive(Debug, Clone, Default)]
pub struct ConfiguredMembers {
    /// Node id and peer address of each member.
    pub members: Vec<(u64, String)>,
    pub dial: DialOverrides,
}

/// The cluster that the configured members report, compared with this node's.
enum ClusterMatch {
    Same,
    Different(String),
    Unknown,
}

impl ConfiguredMembers {
    /// Asks the configured members for their cluster, and bans this node if its data directory
    /// belongs to a different cluster. Returns once a member has responded.
    pub async fn watch_for_foreign_disk(self, identity: ClusterIdentity) {
        let me = identity.data().identity().node_id;
        if self.members.iter().all(|(node_id, _)| *node_id == me) {
            return;
        }
        loop {
            match self.compare_cluster(&identity).await {
                ClusterMatch::Same => return,
                ClusterMatch::Different(message) => return identity.ban(Ban::Foreign(message)),
                ClusterMatch::Unknown => sleep(limits::JOIN_RETRY_DELAY).await,
            }
        }
    }

    /// Asks the other members about themselves, both at their configured addresses and at their
    /// addresses in the applied membership. Returns only the responses from this node's cluster.
    pub async fn survey(
        &self,
        identity: &ClusterIdentity,
        known: &LedgerMeta,
    ) -> Vec<IdentifyResponse> {
        let ours = identity.data().identity();
        let applied =
            known.members().iter().map(|member| (member.node_id, member.peer_address.clone()));
        let others: BTreeSet<(u64, String)> = self
            .members
            .iter()
            .cloned()
            .chain(applied)
            .filter(|(node_id, _)| *node_id != ours.node_id)
            .collect();
        let link = |(node_id, address): (u64, String)| {
            GrpcPeerLink::new(identity, node_id, self.dial.address(node_id, &address))
        };
        let asked = others
            .into_iter()
            .map(link)
            .map(|link| async move { link.identify(limits::JOIN_TIMEOUT).await });
        join_all(asked)
            .await
            .into_iter()
            .flatten()
            .filter(|member| member.cluster_id == ours.cluster_id)
            .collect()
    }

    async fn compare_cluster(&self, identity: &ClusterIdentity) -> ClusterMatch {
        let ours = identity.data().identity();
        if ours.cluster_id.is_empty() {
            return ClusterMatch::Unknown;
        }
        // A single stale address may lead to another cluster. So one member of our own cluster is
        // enough to decide on `Same`.
        let mut found = ClusterMatch::Unknown;
        for (node_id, address) in
            self.members.iter().filter(|(node_id, _)| *node_id != ours.node_id)
        {
            let link = GrpcPeerLink::new(identity, *node_id, self.dial.address(*node_id, address));
            let Ok(peer) = link.identify(limits::PEER_CONNECT_TIMEOUT).await else { continue };
            if peer.cluster_id == ours.cluster_id {
                return ClusterMatch::Same;
            }
            if peer.made {
                found = ClusterMatch::Different(format!(
                    "the data directory {} belongs to cluster {} ({}), but the configured node \
                     {node_id} at {address} belongs to cluster {} ({}): give this node its own \
                     directory, or correct that address",
                    identity.data().path().display(),
                    ours.cluster_id,
                    ours.cluster_name,
                    peer.cluster_id,
                    peer.cluster_name
                ));
            }
        }
        found
    }
}
