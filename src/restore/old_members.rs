//! Check that no old member is running, because two live clusters would sell the same serials.
//!
//! A member that does not respond may still be running, so this check can miss a live cluster. Such
//! a cluster halts when it finds the restore record in its target.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use stampede_backup::Observer;
use stampede_backup::manifest::Member;
use stampede_base::exit::{Code, Failure};
use stampede_base::planted::RestoreBug;
use stampede_base::return_if_planted;
use stampede_config::{Config, tls_dir};
use stampede_net::security::{Dialer, Tls};
use stampede_peers::{Cause, Fault, is_member_running};
use stampede_storage::proto::MemberNode;

use crate::limits::RESTORE_PROBE_TIMEOUT;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OldMember {
    cluster_id: String,
    node_id: u64,
    peer_address: String,
}

impl OldMember {
    pub(super) fn all(cluster_id: &str, nodes: &[MemberNode]) -> BTreeSet<Self> {
        nodes.iter().map(|node| Self::new(cluster_id, node.node_id, &node.peer_address)).collect()
    }

    pub(super) fn listed(cluster_id: &str, members: &[Member]) -> BTreeSet<Self> {
        members
            .iter()
            .map(|member| Self::new(cluster_id, member.node_id, &member.peer_address))
            .collect()
    }

    fn new(cluster_id: &str, node_id: u64, peer_address: &str) -> Self {
        Self { cluster_id: cluster_id.to_owned(), node_id, peer_address: peer_address.to_owned() }
    }
}

/// The ways in which the new node can call the old ones.
pub(super) struct MemberProbe {
    /// TLS and plaintext are both tried, because the old cluster may have used either.
    dialers: Vec<Dialer>,
    /// Peer addresses, each with the address that this node dials instead.
    dialled: Vec<(String, String)>,
}

impl MemberProbe {
    /// Builds the probe. It uses only plaintext if the node's certificates do not exist yet.
    pub(super) fn from_config(config: &Config) -> Self {
        let certificates =
            config.security.tls_dir.as_deref().and_then(|folder| tls_dir::of_node(folder).ok());
        let tls = certificates
            .map(|certificates| Dialer::Node(Tls::new(certificates, config.security.tls)));
        let dialled = config
            .cluster
            .members
            .iter()
            .filter_map(|member| Some((member.peer.clone(), member.dial.clone()?)));
        Self {
            dialers: tls.into_iter().chain([Dialer::Plaintext]).collect(),
            dialled: dialled.collect(),
        }
    }

    /// # Errors
    /// One of `members` responds as a node of its cluster.
    pub(super) async fn check_stopped(
        &self,
        members: &BTreeSet<OldMember>,
        observer: &dyn Observer,
    ) -> Result<(), Failure> {
        return_if_planted!(RestoreBug::IgnoreLiveMembers.is_active(), Ok(()));
        let all_answers = join_all(members.iter().map(|member| self.ask(member))).await;
        for (member, answers) in members.iter().zip(all_answers) {
            let OldMember { cluster_id, node_id, peer_address } = member;
            if answers.contains(&Ok(true)) {
                let message = format!(
                    "node {node_id} of cluster {cluster_id} is still running at {peer_address}"
                );
                return Err(still_running(message));
            }
            let mut faults = answers.iter().filter_map(|answer| answer.as_ref().err());
            let is_identified = answers.contains(&Ok(false));
            if !is_identified && let Some(fault) = faults.find(|fault| fault.cause == Cause::Tls) {
                observer.note(&format!(
                    "warning: a server runs at {peer_address}, the address of old node {node_id}, \
                     but cannot be identified ({fault}); make sure that it is not that node"
                ));
            }
        }
        Ok(())
    }

    async fn ask(&self, member: &OldMember) -> Vec<Result<bool, Fault>> {
        let dialled = self
            .dialled
            .iter()
            .find(|(peer, _)| *peer == member.peer_address)
            .map(|(_, dial)| dial.clone());
        let address = address_override().or(dialled).unwrap_or_else(|| member.peer_address.clone());
        let ask = |dialer| {
            is_member_running(
                &member.cluster_id,
                member.node_id,
                &address,
                dialer,
                RESTORE_PROBE_TIMEOUT,
            )
        };
        join_all(self.dialers.iter().map(ask)).await
    }
}

/// Builds the refusal for any sign that an old cluster is running.
pub(super) fn still_running(message: String) -> Failure {
    let next = "nothing was changed; add --rehearsal for a copy that cannot sell, or stop every \
                old node for good";
    Failure::new(Code::RefusedForSafety, message, next)
}

/// The address that a test or a drill gives for every old member, so that they seem unreachable.
fn address_override() -> Option<String> {
    if cfg!(feature = "drill-controls") {
        std::env::var("STAMPEDE_OLD_MEMBERS_AT").ok()
    } else {
        None
    }
}
