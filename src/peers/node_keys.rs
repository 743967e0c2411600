//! Lock-out of removed nodes: the leader records the keys of the members' certificates, and every
//! node refuses the keys that the ledger lists as refused. `storage::access::node_keys` has the
//! rules.
//!
//! The leader asks each member at its address. What a caller claims about itself is never recorded,
//! so a removed machine cannot pass its key off as a member's.

use std::time::Duration;

use futures_util::future::join_all;
use stampede_consensus::{MemberError, MemberStatus, Peers as _};
use stampede_domain::access::node_keys::{NodeKeyChange, Removal};
use stampede_domain::access::{AccessChange, PublicKeyHash};
use stampede_domain::{Caller, LedgerTime};
use stampede_net::errors::{Failure, Reason};
use stampede_net::security::{Acceptor, Certificate, KEY_REFUSED, Remote, Tls, TlsMode};
use stampede_storage::{LedgerStore as _, RocksLedger};
use tokio::time::{Instant, sleep};
use tonic::service::Interceptor;
use tonic::{Request, Status};

use super::{ClusterIdentity, GrpcPeers};
use crate::{ClusterNode, limits};

/// Returns the first instant at which a certificate is no longer valid.
pub const fn expiry_of(certificate: &Certificate) -> LedgerTime {
    LedgerTime(certificate.not_after.saturating_add(1).saturating_mul(1_000))
}

/// Keeps the recorded keys and the refused keys up to date, for as long as the node runs.
pub async fn keep(node: ClusterNode, peers: GrpcPeers, tls: Tls) {
    tokio::join!(publish_refusals(&node, &tls), record_periodically(&node, &peers));
}

async fn publish_refusals(node: &ClusterNode, tls: &Tls) {
    let mut was_refused = false;
    loop {
        let access = node.ledger().access();
        tls.refuse(
            access
                .node_keys
                .0
                .iter()
                .filter(|(_, key)| key.is_refused)
                .map(|(public_key, _)| *public_key),
        );
        let is_refused = access.node_keys.is_refused(&tls.current().own.public_key);
        if !std::mem::replace(&mut was_refused, is_refused) && is_refused && !node.status().removed
        {
            tracing::error!(
                event = "certificate_refused",
                "this node's certificate {KEY_REFUSED}: issue one with a new key"
            );
        }
        sleep(stampede_net::limits::REVOCATION_CHECK_INTERVAL).await;
    }
}

async fn record_periodically(node: &ClusterNode, peers: &GrpcPeers) {
    let mut due = Instant::now();
    loop {
        sleep(limits::PEERS_POLL_INTERVAL).await;
        let access = node.ledger().access();
        let has_newcomer = node
            .status()
            .members
            .iter()
            .any(|member| access.node_keys.key_of(member.node_id).is_none());
        // A leader that is holding back proposals must not add entries to its log.
        if (has_newcomer || Instant::now() >= due) && !node.replica().holds_proposals() {
            due = Instant::now() + limits::NODE_KEY_SURVEY_INTERVAL;
            // Ignore a failure: the key stays unrecorded, so the next round tries again.
            let _ = record(node, peers, stampede_consensus::limits::CALL_DEADLINE_DEFAULT).await;
        }
    }
}

/// On a leader that uses TLS: asks the members for their keys, and records those that are new.
///
/// # Errors
/// See [`MemberError`].
pub async fn record(
    node: &ClusterNode,
    peers: &GrpcPeers,
    within: Duration,
) -> Result<(), MemberError> {
    let Some(tls) = peers.identity().tls().filter(|_| node.replica().leader_term().is_some())
    else {
        return Ok(());
    };
    let deadline = Instant::now() + within;
    let status = node.status();
    let me = status.node_id;
    let ask = |MemberStatus { node_id, peer_address, .. }| async move {
        let (public_key, expires_at) = if node_id == me {
            let certificates = tls.current();
            (certificates.own.public_key, expiry_of(&certificates.own))
        } else {
            let probe = peers.probe(node_id, &peers.moved_to(node_id).unwrap_or(peer_address));
            probe.node_key(limits::NODE_KEY_SURVEY_TIMEOUT.min(within / 4)).await?
        };
        Some(NodeKeyChange { public_key, expires_at, presented_by: Some(node_id) })
    };
    for change in join_all(status.members.into_iter().map(ask)).await.into_iter().flatten() {
        if !node.ledger().access().node_keys.has(&change) {
            let left = deadline.saturating_duration_since(Instant::now());
            match node.change_access(AccessChange::NodeKey(change), None, left).await {
                // The keys are recorded once the upgrade is finalized.
                Err(MemberError::LevelTooLow(_)) => return Ok(()),
                recorded => recorded?,
            }
            let member = change.presented_by;
            let key_hash = hex::encode(&change.public_key[..8]);
            tracing::info!(
                event = "node_key_recorded",
                member,
                key_hash,
                "recorded the key of a member's certificate"
            );
        }
    }
    Ok(())
}

/// On the leader: makes every peer port refuse a node's certificate, and every other certificate
/// with the same key.
///
/// # Errors
/// `INVALID_FIELD` if a member uses the key, `LEVEL_TOO_LOW`, or those of a change of the cluster.
pub async fn revoke(
    node: &ClusterNode,
    peers: &GrpcPeers,
    certificate: &Certificate,
    caller: Option<Caller>,
    within: Duration,
) -> Result<(), Failure> {
    let deadline = Instant::now() + within;
    let left = || deadline.saturating_duration_since(Instant::now());
    if node.replica().leader_term().is_none() {
        return Err(MemberError::NotLeader { leader: node.status().leader }.into());
    }
    record(node, peers, left()).await?;
    let public_key = certificate.public_key;
    let users: Vec<u64> = node
        .ledger()
        .access()
        .node_keys
        .0
        .get(&public_key)
        .iter()
        .flat_map(|key| &key.users)
        .copied()
        .collect();
    if !users.is_empty() {
        let problem = format!(
            "is in use by {}: first install one with a new key there, or remove the member",
            named(&users)
        );
        return Err(Failure::invalid("certificate", problem));
    }
    let change =
        NodeKeyChange { public_key, expires_at: expiry_of(certificate), presented_by: None };
    Ok(node.change_access(AccessChange::NodeKey(change), caller, left()).await?)
}

fn named(node_ids: &[u64]) -> String {
    let ids: Vec<_> = node_ids.iter().map(u64::to_string).collect();
    format!("{} {}", if ids.len() == 1 { "node" } else { "nodes" }, ids.join(", "))
}

/// Describes whether a member's certificate still opens the peer port after the member's removal.
/// Returns a short name for the case and a sentence for the operator, or `None` if the nodes call
/// each other in plaintext.
pub fn describe_removal(
    ledger: &RocksLedger,
    identity: &ClusterIdentity,
    node_id: u64,
) -> Option<(&'static str, String)> {
    let tls = identity.tls()?;
    let meta = ledger.meta();
    let members = meta.members().iter().map(|member| member.node_id);
    let remaining: Vec<_> = members.filter(|id| *id != node_id).collect();
    let open = |why: &str| {
        format!(
            "warning: the certificate of node {node_id} still opens the peer port, because {why}"
        )
    };
    let by_hand = "revoke it with `stampede key revoke --certificate FILE`";
    Some(match meta.cluster.access.node_keys.removal(node_id, &remaining) {
        Removal::NotRecorded => {
            ("not_recorded", open(&format!("the cluster has no record of it: {by_hand}")))
        }
        Removal::Shared(members) => {
            let next =
                "it is refused as soon as every such member has a certificate with a new key";
            ("shared", open(&format!("it is also that of {}: {next}", named(&members))))
        }
        Removal::Undecided(members) => {
            let next = "it is refused as soon as every member has shown the leader another";
            ("undecided", open(&format!("it may also be that of {}: {next}", named(&members))))
        }
        Removal::Refused => {
            let plaintext = if tls.mode == TlsMode::Require {
                ""
            } else {
                "; warning: the port still accepts plaintext"
            };
            let next = "the machine needs a new one to join again";
            (
                "refused",
                format!(
                    "with its removal, the peer port refuses the certificate of node {node_id}: \
                     {next}{plaintext}"
                ),
            )
        }
    })
}

/// Refuses every call on the peer port that comes with a refused key. The handshake is allowed, so
/// that a removed node can learn of its removal.
#[derive(Clone)]
pub struct PeerGate {
    pub acceptor: Acceptor,
    pub identity: ClusterIdentity,
    pub ledger: RocksLedger,
}

impl Interceptor for PeerGate {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let Acceptor::Node(tls, ..) = &self.acceptor else { return Ok(request) };
        let remote = request
            .extensions()
            .get::<Remote>()
            .ok_or_else(|| Status::internal("the call has no connection"))?;
        let is_refused = |key: &PublicKeyHash| {
            self.ledger.access().node_keys.is_refused(key) && !tls.is_own(key)
        };
        if !remote.public_key().is_some_and(is_refused) {
            return Ok(request);
        }
        let message = format!("the caller's certificate {KEY_REFUSED}");
        self.acceptor.record_denial(remote, &message);
        // A node exits when it is told `MEMBER_REMOVED`, so only a removed node gets that reason. A
        // current member with a refused certificate gets `CREDENTIALS_INVALID`.
        self.identity.check_not_removed(request.metadata(), &self.ledger.meta())?;
        Err(Failure::new(Reason::CredentialsInvalid, message).into())
    }
}
