//! Cluster identity: the metadata with which this node identifies itself to peers, and the checks
//! of the metadata that peers send.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use stampede_domain::KeyCheck;
use stampede_net::errors::repeats::Repeats;
use stampede_net::errors::{ERROR_DOMAIN, Failure, Reason};
use stampede_net::security::{Dialer, Tls};
use stampede_storage::data_dir::NodeIdentity;
use stampede_storage::{AppliedMembership, DataDir, LedgerMeta, StorageError};
use tokio::sync::watch;
use tonic::Status;
use tonic::metadata::{Ascii, MetadataMap, MetadataValue};
use tonic_types::StatusExt;

use super::addresses::Addresses;
use super::rejection::Rejection;

const CLUSTER_ID: &str = "stampede-cluster-id";
const CLUSTER_NAME: &str = "stampede-cluster-name";
const NODE_ID: &str = "stampede-node-id";
const TO_NODE_ID: &str = "stampede-to-node-id";
const PEER_ADDRESS: &str = "stampede-peer-address";
const ADDRESS_INDEX: &str = "stampede-address-index";

/// The identity stored in the data directory. Clones are cheap.
#[derive(Debug, Clone)]
pub struct ClusterIdentity {
    data: Arc<DataDir>,
    /// The ids of the configured members. Only they may make this node join a cluster.
    members: Arc<[u64]>,
    /// This node's configured peer address, or empty if it is unknown.
    peer_address: Arc<str>,
    addresses: Arc<Addresses>,
    /// Set when a member has permanently rejected this node.
    banned: watch::Sender<Option<Ban>>,
    /// Refusals that were logged. Peers retry many times a second, so repeats are skipped.
    logged: Arc<Mutex<Repeats>>,
    /// Check values of this node's serial keys, or empty if they are unknown.
    pub serial_key_checks: Arc<[bytes::Bytes]>,
    /// Proves this identity to the peers.
    pub(super) dialer: Dialer,
}

/// Permanent rejection by another member, which this node cannot repair by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ban {
    /// This node was removed from its cluster.
    Removed(String),
    /// This node's disk is a copy of another node's.
    Copied(String),
    /// This node's disk belongs to a different cluster from the configured members.
    Foreign(String),
}

/// Id and name of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cluster {
    pub id: String,
    pub name: String,
}

impl fmt::Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.id, self.name)
    }
}

impl Cluster {
    /// Writes the cluster into a call's metadata, replacing any that is there.
    pub(super) fn write_metadata(&self, metadata: &mut MetadataMap) {
        put(metadata, CLUSTER_ID, &self.id);
        put(metadata, CLUSTER_NAME, &self.name);
    }

    /// Writes the metadata of an `Identify` call to node `to` from a caller that has no node id.
    pub(super) fn write_question(&self, metadata: &mut MetadataMap, to: u64) {
        self.write_metadata(metadata);
        put(metadata, TO_NODE_ID, &to.to_string());
    }
}

fn put(metadata: &mut MetadataMap, key: &'static str, value: &str) {
    // Ids and names are validated as ASCII. Anything else is omitted, and the peer refuses the
    // call.
    if let Ok(value) = value.parse::<MetadataValue<Ascii>>() {
        metadata.insert(key, value);
    }
}

/// A caller's claims about itself and about the node that it is calling.
struct Caller<'a> {
    cluster_id: &'a str,
    cluster_name: &'a str,
    node_id: u64,
    to_node_id: u64,
    /// Empty if the caller did not send it.
    peer_address: &'a str,
    /// Log index of a committed membership that records that address, or 0.
    address_index: u64,
}

impl ClusterIdentity {
    /// `members` are the node ids of the configuration.
    #[must_use]
    pub fn new(data: Arc<DataDir>, members: impl IntoIterator<Item = u64>) -> Self {
        let members = members.into_iter().collect();
        let peer_address = Arc::from("");
        Self {
            data,
            members,
            peer_address,
            addresses: Arc::default(),
            banned: watch::Sender::new(None),
            logged: Arc::default(),
            serial_key_checks: Arc::default(),
            dialer: Dialer::Plaintext,
        }
    }

    /// Sends this node's peer address with every call, so that peers can detect a copy of its disk
    /// at another address.
    #[must_use]
    pub fn reached_at(self, peer_address: &str) -> Self {
        Self { peer_address: peer_address.into(), ..self }
    }

    #[must_use]
    pub fn with_dialer(self, dialer: Dialer) -> Self {
        Self { dialer, ..self }
    }

    /// Returns this node's certificates, if it calls its peers with them.
    pub const fn tls(&self) -> Option<&Tls> {
        if let Dialer::Node(tls) = &self.dialer { Some(tls) } else { None }
    }

    /// Lets `init` and joins compare serial keys.
    #[must_use]
    pub fn with_serial_keys(self, checks: &[KeyCheck]) -> Self {
        Self {
            serial_key_checks: checks.iter().map(|check| check.to_vec().into()).collect(),
            ..self
        }
    }

    /// Whether a peer with these check values lacks one of this node's serial keys.
    pub fn peer_lacks_a_serial_key(&self, checks: &[bytes::Bytes]) -> bool {
        self.serial_key_checks.iter().any(|ours| !checks.contains(ours))
    }

    /// Whether a peer has none of this node's serial keys. Having only some is normal while a new
    /// key is rolled out.
    pub(super) fn peer_has_other_serial_keys(&self, checks: &[bytes::Bytes]) -> bool {
        self.peer_lacks_a_serial_key(checks)
            && !self.serial_key_checks.iter().any(|ours| checks.contains(ours))
    }

    /// Completes when a member reports that this node can never take part again.
    pub async fn banned(&self) -> Ban {
        let mut banned = self.banned.subscribe();
        let ban = banned.wait_for(Option::is_some).await.ok().and_then(|ban| ban.clone());
        // `self` owns the sender, so the channel cannot close.
        ban.unwrap_or_else(|| unreachable!("the ban channel closed while its sender was alive"))
    }

    /// Bans this node if a member's response says so.
    pub(super) fn ban_if_rejected(&self, status: &Status) {
        let reason = status
            .get_details_error_info()
            .filter(|info| info.domain == ERROR_DOMAIN)
            .map(|info| info.reason);
        let message = status.message().to_owned();
        let ban = match reason.as_deref() {
            Some(reason) if reason == Reason::MemberRemoved.name() => Ban::Removed(message),
            Some(reason) if reason == Reason::DiskCopied.name() => Ban::Copied(message),
            _ => return,
        };
        self.ban(ban);
    }

    pub(super) fn ban(&self, ban: Ban) {
        self.banned.send_replace(Some(ban));
    }

    #[must_use]
    pub fn data(&self) -> &Arc<DataDir> {
        &self.data
    }

    #[must_use]
    pub fn addresses(&self) -> &Addresses {
        &self.addresses
    }

    /// Returns whether this committed membership records this node's address. If it does, later
    /// calls to peers cite the membership's log index as evidence.
    pub fn confirm_address(&self, membership: &AppliedMembership) -> bool {
        let node_id = self.data.identity().node_id;
        let is_recorded = membership
            .members()
            .iter()
            .any(|node| node.node_id == node_id && node.peer_address == *self.peer_address);
        if is_recorded {
            self.addresses.note_recorded_at(membership.index());
        }
        is_recorded
    }

    /// Writes this node's identity into the metadata of a call to node `to`.
    pub(super) fn write_metadata(&self, metadata: &mut MetadataMap, to: u64) {
        let NodeIdentity { node_id, cluster_id, cluster_name, .. } = self.data.identity();
        Cluster { id: cluster_id, name: cluster_name }.write_metadata(metadata);
        put(metadata, NODE_ID, &node_id.to_string());
        put(metadata, TO_NODE_ID, &to.to_string());
        if !self.peer_address.is_empty() {
            put(metadata, PEER_ADDRESS, &self.peer_address);
            metadata.insert(ADDRESS_INDEX, self.addresses.recorded_at().into());
        }
    }

    /// Returns this node's identity to a node of the same cluster, or to a configured member that
    /// is about to create a cluster.
    ///
    /// # Errors
    /// `OTHER_CLUSTER` or `PEER_REFUSED`.
    pub fn identify(&self, metadata: &MetadataMap) -> Result<NodeIdentity, Failure> {
        let caller = Caller::from_metadata(metadata);
        let ours = self.data.identity();
        let is_of_cluster = !ours.cluster_id.is_empty() && caller.cluster_id == ours.cluster_id;
        let admitted = check_not_self(&caller, &ours)
            .and_then(|()| check_recipient(&caller, &ours))
            .and_then(|()| if is_of_cluster { Ok(()) } else { self.check_configured(&caller) });
        admitted.inspect_err(|failure| self.log(failure)).map(|()| ours)
    }

    fn check_configured(&self, caller: &Caller<'_>) -> Result<(), Failure> {
        if self.members.contains(&caller.node_id) {
            return Ok(());
        }
        let message =
            format!("node {} is not a member in this node's configuration", caller.node_id);
        Err(Failure::new(Reason::OtherCluster, message))
    }

    /// Admits a call from a member of this cluster to this node.
    ///
    /// A node without a cluster admits no calls. Either the cluster has not been created yet, or
    /// this node has lost its disk, and with it the votes and acknowledgements that it gave under
    /// its id.
    ///
    /// `known` is the state that this node has applied. Nothing newer is used, so a leader that is
    /// being removed is still accepted until its removal is committed and applied.
    ///
    /// # Errors
    /// `OTHER_CLUSTER`, naming both clusters, `PEER_REFUSED`, `MEMBER_REMOVED` or `DISK_COPIED`.
    pub fn admit(&self, metadata: &MetadataMap, known: &LedgerMeta) -> Result<(), Failure> {
        let caller = Caller::from_metadata(metadata);
        let ours = self.data.identity();
        check_caller(&caller, &ours)
            .and_then(|()| {
                if ours.cluster_id.is_empty() {
                    Err(no_cluster_failure(&caller, &ours))
                } else {
                    Ok(())
                }
            })
            .and_then(|()| check_not_removed(&caller, &ours, known))
            .and_then(|()| {
                self.addresses.check(
                    caller.node_id,
                    caller.peer_address,
                    caller.address_index,
                    known,
                )
            })
            .inspect_err(|failure| self.log(failure))
    }

    /// # Errors
    /// `MEMBER_REMOVED` if the caller says that it is a removed member of this cluster.
    pub(super) fn check_not_removed(
        &self,
        metadata: &MetadataMap,
        known: &LedgerMeta,
    ) -> Result<(), Failure> {
        let caller = Caller::from_metadata(metadata);
        let ours = self.data.identity();
        if caller.cluster_id == ours.cluster_id {
            check_not_removed(&caller, &ours, known)
        } else {
            Ok(())
        }
    }

    /// Handles the call with which `init` joins this node to a cluster. The node must have no
    /// cluster yet, or already belong to that same cluster.
    ///
    /// # Errors
    /// Those of [`Self::admit`], or the result of `stop_for` if the identity cannot be saved.
    pub async fn join(
        &self,
        metadata: &MetadataMap,
        stop_for: impl FnOnce(StorageError) -> Failure,
    ) -> Result<(), Failure> {
        let caller = Caller::from_metadata(metadata);
        let ours = self.data.identity();
        check_caller(&caller, &ours)
            .and_then(|()| self.check_configured(&caller))
            .inspect_err(|failure| self.log(failure))?;
        let cluster =
            Cluster { id: caller.cluster_id.to_owned(), name: caller.cluster_name.to_owned() };
        let adopted = self.adopt(cluster).await;
        adopted.map_err(|error| match error {
            // A concurrent `Init` or a peer has meanwhile joined this node to a different cluster.
            StorageError::Unusable(already) => Failure::new(Reason::OtherCluster, already),
            error => stop_for(error),
        })
    }

    fn log(&self, failure: &Failure) {
        if self.logged.lock().is_new(&failure.message) {
            tracing::warn!(event = "peer_refused", "{}", failure.message);
        }
    }

    /// Binds this node to a cluster, durably.
    pub(super) async fn adopt(&self, cluster: Cluster) -> Result<(), StorageError> {
        let data = self.data.clone();
        let Cluster { id, name } = cluster.clone();
        let bound = tokio::task::spawn_blocking(move || data.set_cluster(&id, &name)).await;
        bound.map_err(|error| StorageError::Io {
            operation: "save the identity",
            cause: error.to_string(),
        })??;
        let Cluster { id, name } = cluster;
        tracing::info!(
            event = "cluster_joined",
            cluster_id = id,
            cluster_name = name,
            "this node has joined a cluster"
        );
        Ok(())
    }
}

impl<'a> Caller<'a> {
    fn from_metadata(metadata: &'a MetadataMap) -> Self {
        let text = |key: &'static str| {
            metadata.get(key).and_then(|value| value.to_str().ok()).unwrap_or("")
        };
        Self {
            cluster_id: text(CLUSTER_ID),
            cluster_name: text(CLUSTER_NAME),
            // Node ids start at 1, so 0 matches no member.
            node_id: text(NODE_ID).parse().unwrap_or(0),
            to_node_id: text(TO_NODE_ID).parse().unwrap_or(0),
            peer_address: text(PEER_ADDRESS),
            address_index: text(ADDRESS_INDEX).parse().unwrap_or(0),
        }
    }
}

/// Checks that the call is meant for this node, and comes from another node of a cluster that this
/// node belongs to or could join.
fn check_caller(caller: &Caller<'_>, ours: &NodeIdentity) -> Result<(), Failure> {
    let refuse = |message| Err(Failure::new(Reason::OtherCluster, message));
    check_not_self(caller, ours)?;
    if caller.cluster_id.is_empty() {
        return refuse(format!("node {} does not belong to a cluster yet", caller.node_id));
    }
    if !ours.cluster_id.is_empty() && caller.cluster_id != ours.cluster_id {
        return refuse(format!(
            "node {} belongs to cluster {} ({}), but this node {} belongs to cluster {} ({})",
            caller.node_id,
            caller.cluster_id,
            caller.cluster_name,
            ours.node_id,
            ours.cluster_id,
            ours.cluster_name
        ));
    }
    check_recipient(caller, ours)
}

fn check_not_self(caller: &Caller<'_>, ours: &NodeIdentity) -> Result<(), Failure> {
    // A caller with this node's id suggests a copied disk. But if the call was meant for another
    // node, or comes from another cluster, the cause is a stale address. The other checks refuse
    // such a call.
    let is_foreign = !caller.cluster_id.is_empty()
        && !ours.cluster_id.is_empty()
        && caller.cluster_id != ours.cluster_id;
    if caller.node_id != ours.node_id || caller.to_node_id != ours.node_id || is_foreign {
        return Ok(());
    }
    let message = format!(
        "the caller claims to be node {}, which is this node: one of the two disks is a copy",
        ours.node_id
    );
    Err(Rejection::SameNode.failure(message))
}

fn check_recipient(caller: &Caller<'_>, ours: &NodeIdentity) -> Result<(), Failure> {
    if caller.to_node_id == ours.node_id {
        return Ok(());
    }
    let message = format!(
        "node {} called node {} at the address of node {}: the address or its DNS record is out \
         of date",
        caller.node_id, caller.to_node_id, ours.node_id
    );
    Err(Rejection::WrongRecipient.failure(message))
}

/// Checks that the caller has not been removed.
fn check_not_removed(
    caller: &Caller<'_>,
    ours: &NodeIdentity,
    known: &LedgerMeta,
) -> Result<(), Failure> {
    if known.was_removed(caller.node_id) {
        let message = format!(
            "node {} was removed from cluster {} ({}), and its id is never reused",
            caller.node_id, ours.cluster_id, ours.cluster_name
        );
        return Err(Failure::new(Reason::MemberRemoved, message));
    }
    Ok(())
}

fn no_cluster_failure(caller: &Caller<'_>, ours: &NodeIdentity) -> Failure {
    let message = format!(
        "node {} of cluster {} ({}) called, but this node {} belongs to no cluster: its disk was \
         emptied, or it was not running when the cluster was created; it must not vote under an \
         id that may have voted before: run `stampede member replace {} --with HOST:PORT` with \
         its peer address to create a token for a new member, then start it with `stampede node \
         --join TOKEN` and without node.id",
        caller.node_id, caller.cluster_id, caller.cluster_name, ours.node_id, ours.node_id
    );
    Rejection::NoCluster.failure(message)
}
