//! API keys, revocations, and the audit record of requests.
//!
//! They do not wait for a level that sells: each is proposed as far as the log can hold it.

use std::time::Duration;

use openraft::type_config::TypeConfigExt;
use stampede_domain::Caller;
use stampede_domain::access::AccessChange;
use stampede_domain::caller::ShortText;
use stampede_domain::cluster::{ClusterCommand, ClusterRefusal};
use stampede_storage::LedgerStore as _;
use stampede_storage::codec::{cluster_command_from_proto, cluster_command_to_proto};
use stampede_storage::proto::ClusterCommand as StoredCommand;

use super::Node;
use crate::api::PeerError;
use crate::membership::plan::MemberError;
use crate::peer_link::PeerLink as _;
use crate::proto::{
    NotLeader, Overloaded, ProposeRequest, ProposeResponse, Proposed, propose_response,
};
use crate::types::{ConfigOf, NodeTypes};

fn held() -> MemberError {
    MemberError::InProgress("the leader holds its proposals".to_owned())
}

impl<T: NodeTypes> Node<T> {
    /// On the leader: creates or revokes a credential. Idempotent.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn change_access(
        &self,
        change: AccessChange,
        caller: Option<Caller>,
        within: Duration,
    ) -> Result<(), MemberError> {
        let deadline = ConfigOf::<T>::now() + within;
        self.membership().catch_up(deadline).await?;
        let command = ClusterCommand::ChangeAccess { change, caller }.storable_at(self.level())?;
        self.membership().propose_cluster_command(command, deadline).await?;
        let applied = self.ledger().meta().cluster.access;
        applied.check_applied(change).map_err(|refusal| ClusterRefusal::Access(refusal).into())
    }

    /// On any node: commits a command that only [records a fact](ClusterCommand::is_record). A
    /// follower forwards it. [`MemberError::InProgress`] means that the leader holds its proposals,
    /// and [`MemberError::LevelTooLow`] that the log keeps no such records yet.
    pub async fn record(
        &self,
        command: ClusterCommand,
        within: Duration,
    ) -> Result<(), MemberError> {
        if !self.replica().is_running() {
            return Err(MemberError::Stopped("consensus has stopped".to_owned()));
        }
        let level = self.level();
        level.require(ClusterCommand::RECORDS_LEVEL)?;
        let command = command.storable_at(level)?;

        let cluster = &self.replica().cluster;
        let no_leader = MemberError::NotLeader { leader: None };
        let Some(leader) = cluster.leader().filter(|_| self.health().hears_leader()) else {
            return Err(no_leader);
        };
        if cluster.is_me(leader) {
            return self.propose_record(command, within).await;
        }
        let Some(member) = cluster.member(leader) else { return Err(no_leader) };
        let request = ProposeRequest {
            commands: Vec::new(),
            record: Some(cluster_command_to_proto(&command)),
            traceparents: Vec::new(),
        };
        match self.replica().links.get(leader, &member).propose(request, within).await {
            Ok(ProposeResponse { result: Some(propose_response::Result::Proposed(_)) }) => Ok(()),
            Ok(ProposeResponse { result: Some(propose_response::Result::Overloaded(_)) }) => {
                Err(held())
            }
            Ok(_) | Err(_) => Err(no_leader),
        }
    }

    /// Proposes the record, unless proposals are held: the leader must not extend its history then.
    async fn propose_record(
        &self,
        command: ClusterCommand,
        within: Duration,
    ) -> Result<(), MemberError> {
        if self.replica().holds_proposals() {
            return Err(held());
        }
        self.membership().propose_cluster_command(command, ConfigOf::<T>::now() + within).await
    }

    /// Proposes what a follower's [`Self::record`] has forwarded.
    pub(super) async fn on_record(
        &self,
        command: StoredCommand,
        within: Duration,
    ) -> Result<ProposeResponse, PeerError> {
        let command = cluster_command_from_proto(command).ok().filter(ClusterCommand::is_record);
        let command = command
            .ok_or_else(|| PeerError::Refused("the forwarded command is no record".to_owned()))?;
        let result = match self.propose_record(command, within).await {
            Err(MemberError::InProgress(_)) => propose_response::Result::Overloaded(Overloaded {}),
            Ok(()) => propose_response::Result::Proposed(Proposed::default()),
            Err(MemberError::NotLeader { leader }) => {
                propose_response::Result::NotLeader(NotLeader { leader_id: leader.unwrap_or(0) })
            }
            Err(error) => return Err(PeerError::Unknown(error.to_string())),
        };
        Ok(ProposeResponse { result: Some(result) })
    }

    /// On the leader: records who asks for a change of the cluster. It does nothing for an
    /// anonymous caller, or if the log cannot hold the record.
    ///
    /// # Errors
    /// See [`MemberError`].
    ///
    /// # Panics
    /// `request` is not a [`ShortText`].
    pub async fn record_request(
        &self,
        request: &str,
        caller: Option<Caller>,
        within: Duration,
    ) -> Result<(), MemberError> {
        let Some(caller) = caller else { return Ok(()) };
        let request = ShortText::new(request).expect("a request is a few words and node ids");
        let record = ClusterCommand::RecordRequest { request, caller };
        let Ok(record) = record.storable_at(self.level()) else { return Ok(()) };
        self.membership().propose_cluster_command(record, ConfigOf::<T>::now() + within).await
    }
}
