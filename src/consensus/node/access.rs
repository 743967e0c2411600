//! API keys, revocations, and the audit record of operators' requests. All need feature level 1.

use std::time::Duration;

use openraft::AsyncRuntime;
use openraft::type_config::TypeConfigExt;

use super::Node;
use crate::consensus::members::MemberError;
use crate::consensus::peer_link::{PeerLink, Peers};
use crate::consensus::types::TypeConfig;
use crate::domain::caller::ShortText;
use crate::domain::{Caller, FeatureLevel, LedgerTime};
use crate::storage::access::{AccessChange, AccessRefusal};
use crate::storage::cluster::ClusterRefusal;
use crate::storage::{ClusterCommand, LedgerStore, LogStore};

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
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
        let deadline = TypeConfig::<RT>::now() + within;
        self.inner.reads.catch_up(deadline).await.map_err(|error| self.member_error_from_read(&error))?;
        self.level().require(FeatureLevel::ONE)?;
        self.propose_cluster_command(ClusterCommand::ChangeAccess { change, caller }, deadline).await?;
        // The change took effect if repeating it now would succeed and change nothing.
        let applied = self.inner.ledger.meta().cluster.access;
        let mut repeated = (*applied).clone();
        let refusal = repeated.apply(change, LedgerTime(0)).err().or((repeated != *applied).then_some(AccessRefusal::KeysFull));
        refusal.map_or(Ok(()), |refusal| Err(ClusterRefusal::Access(refusal).into()))
    }

    /// On the leader: records who asks for a change of the cluster. It does nothing for an
    /// anonymous caller, or at feature level 0.
    ///
    /// # Errors
    /// See [`MemberError`].
    ///
    /// # Panics
    /// `request` is not a [`ShortText`].
    pub async fn record_request(&self, request: &str, caller: Option<Caller>, within: Duration) -> Result<(), MemberError> {
        let Some(caller) = caller.filter(|_| self.level() >= FeatureLevel::ONE) else { return Ok(()) };
        let request = ShortText::new(request).expect("a request is a few words and node ids");
        self.propose_cluster_command(ClusterCommand::RecordRequest { request, caller }, TypeConfig::<RT>::now() + within).await
    }
}
