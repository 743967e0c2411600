//! Start-up calls to other nodes: obtaining a node id with a join token, and checking that the data
//! directory matches the configuration.

use tokio::time::sleep;
use tonic::Status;
use tonic_types::StatusExt;

use super::client::{DialOverrides, GrpcPeerLink};
use super::fault::{self, Fault};
use super::identity::{Ban, ClusterIdentity, disk_copied_message};
use super::repeats::Repeats;
use crate::consensus::LinkError;
use crate::limits;
use crate::proto::raft::{AdmitRequest, Admitted, JoinToken, admit_response};
use crate::storage::LedgerMeta;
use crate::storage::data_dir::NodeIdentity;
use crate::transport::errors::{Effect, Reason};

#[doc(hidden)]
pub use crate::aliases::transport_peers_contact::*;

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

/// Calls [`request_admission`] without a serial key to compare.
///
/// # Errors
/// A member's permanent refusal.
pub async fn present_token(token: &JoinToken, joiner: [u8; 16], at: &AdvertisedAddresses) -> Result<Admitted, String> {
    request_admission(token, joiner, at, &[]).await.map_err(|refusal| refusal.message)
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
    serial_key_check: &[u8],
) -> Result<Admitted, JoinRefusal> {
    let request = AdmitRequest {
        token_id: token.token_id.clone(),
        secret: token.secret.clone(),
        joiner: joiner.to_vec().into(),
        peer_address: at.peer.clone(),
        client_address: at.client.clone(),
        cluster_id: token.cluster_id.clone(),
        serial_key_check: serial_key_check.to_vec().into(),
        supported_level: crate::storage::data_dir::supported_level().0,
    };
    let mut repeats = Repeats::default();
    let mut said = String::new();
    let mut leader = String::new();
    loop {
        let named = std::mem::take(&mut leader);
        // A member that lost its disk knows no cluster, so believe `OTHER_CLUSTER` only from all
        // members.
        let mut of_another = Vec::new();
        for address in std::iter::once(&named).filter(|named| !named.is_empty()).chain(&token.peer_addresses) {
            let told = match GrpcPeerLink::admit(address, request.clone(), limits::CALL_DEADLINE_DEFAULT).await {
                Ok(answer) => match answer.result {
                    Some(admit_response::Result::Admitted(admitted)) if admitted.node_id > 0 => return Ok(admitted),
                    Some(admit_response::Result::AskLeader(ask)) => {
                        leader = ask.peer_address;
                        "it is not the leader".to_owned()
                    }
                    _ => "its response is invalid".to_owned(),
                },
                Err(status) if reason_of(&status) == Reason::OtherCluster.name() => {
                    of_another.push(address);
                    status.message().to_owned()
                }
                Err(status) if is_permanent(&status) => {
                    let is_about_serial_key = reason_of(&status) == Reason::OtherSerialKey.name();
                    return Err(JoinRefusal { message: format!("{address}: {}", status.message()), is_about_serial_key });
                }
                Err(status) if fault::is_connect_error(&status) => {
                    let fault = Fault::of_status(&status);
                    format!("{fault}; {}", fault.cause.next_step())
                }
                Err(status) => status.message().to_owned(),
            };
            said = format!("{address}: {told}");
            if repeats.is_new(&said) {
                tracing::info!(event = "waiting_for_admission", "not a member yet: {said}");
            }
        }
        if token.peer_addresses.iter().all(|address| of_another.contains(&address)) {
            return Err(JoinRefusal { message: said, is_about_serial_key: false });
        }
        sleep(limits::JOIN_RETRY_DELAY).await;
    }
}

fn reason_of(status: &Status) -> String {
    status.get_details_error_info().map(|info| info.reason).unwrap_or_default()
}

fn is_permanent(status: &Status) -> bool {
    let reason = reason_of(status);
    let passes = [Reason::ChangeInProgress, Reason::MembersFull];
    let known = Reason::ALL.iter().find(|known| known.name() == reason);
    known.is_some_and(|known| known.effect() == Effect::None && !passes.contains(known))
}

/// Checks that the data directory is not a copy of another node's, whether that node is at another
/// address or already running at this one, and that it does not belong to a different cluster from
/// the configured members. Call it at start-up, before the first vote.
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
    let members = known.membership.as_ref().and_then(|applied| applied.membership.as_ref());
    let Some(me) = members.and_then(|members| members.nodes.iter().find(|member| member.node_id == node_id)) else {
        return Ok(());
    };
    if me.peer_address != at {
        return Err(match named.compare_cluster(identity).await {
            ClusterMatch::Different(message) => message,
            ClusterMatch::Same | ClusterMatch::Unknown => disk_copied_message(node_id, &me.peer_address, at),
        });
    }
    // This process is not listening yet, so any response at this address is from another process.
    match GrpcPeerLink::new(identity, node_id, at).identify(limits::PEER_CONNECT_TIMEOUT).await {
        Err(LinkError::Refused(message)) if message.contains(super::identity::IS_THIS_NODE) => Err(format!(
            "node {node_id} is already running at {at}: this disk is a copy of its disk, and two nodes with one id could vote \
             twice"
        )),
        _ => Ok(()),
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
    /// Bans this node if the configured members that respond belong to a different cluster from
    /// its data directory. Returns once a member has responded.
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

    async fn compare_cluster(&self, identity: &ClusterIdentity) -> ClusterMatch {
        let ours = identity.data().identity();
        if ours.cluster_id.is_empty() {
            return ClusterMatch::Unknown;
        }
        // One stale address may lead to another cluster, so any member of ours outweighs it.
        let mut found = ClusterMatch::Unknown;
        for (node_id, address) in self.members.iter().filter(|(node_id, _)| *node_id != ours.node_id) {
            let link = GrpcPeerLink::new(identity, *node_id, self.dial.address(*node_id, address));
            let Ok(told) = link.identify(limits::PEER_CONNECT_TIMEOUT).await else { continue };
            if told.cluster_id == ours.cluster_id {
                return ClusterMatch::Same;
            }
            if told.made {
                found = ClusterMatch::Different(format!(
                    "the data directory {} belongs to cluster {} ({}), but the configured node {node_id} at {address} belongs \
                     to cluster {} ({}): give this node its own directory, or correct that address",
                    identity.data().path().display(),
                    ours.cluster_id,
                    ours.cluster_name,
                    told.cluster_id,
                    told.cluster_name
                ));
            }
        }
        found
    }
}
