//! Draining a node before a planned stop, and moving leadership off it.
//!
//! A drained node still votes, replicates the log and serves requests, so nothing in flight is cut
//! short. It reports itself as not ready, which sends new requests elsewhere. Its append responses
//! tell the leader that it is draining, so a planned leadership transfer avoids it. It can still
//! win an election, or be chosen by a leader with a disk or ledger problem; it then transfers
//! leadership again.
//!
//! The transfer at shutdown, which accepts any successor and has a deadline, is in
//! `operations::node::stop`.

use std::sync::atomic::Ordering;

use openraft::AsyncRuntime;
use openraft::type_config::TypeConfigExt;

use super::Node;
use crate::consensus::health::draining::DrainState;
use crate::consensus::peer_link::{PeerLink, Peers};
use crate::consensus::types::TypeConfig;
use crate::limits;
use crate::storage::{LedgerStore, LogStore};

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    /// Drains this node, or undoes that. A drained leader soon transfers leadership, provided that
    /// some voter would keep it.
    pub fn set_drained(&self, drained: bool) {
        if self.inner.draining.is_drained.swap(drained, Ordering::Relaxed) != drained {
            tracing::info!(event = "drain_set", drained, "an operator changed this node's drain state");
        }
    }

    /// Marks this node as stopping, irreversibly. It still serves requests by passing them to the
    /// leader.
    pub fn begin_stop(&self) {
        self.inner.draining.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Transfers leadership whenever this node is a drained leader. Runs until shutdown begins.
    pub(crate) async fn transfer_leadership_while_drained(self) {
        let DrainState { is_drained, is_stopping, .. } = &*self.inner.draining;
        while !is_stopping.load(Ordering::Relaxed) {
            if is_drained.load(Ordering::Relaxed)
                && let Some(to) = self.pick_transfer_target(&self.status(), |member| self.would_keep_leadership(member))
            {
                match self.transfer_leader(Some(to), self.inner.settings.scaled(limits::TRANSFER_ATTEMPT_TIMEOUT)).await {
                    Ok(leader) => tracing::info!(event = "leadership_handed_over", leader, "leadership transferred"),
                    Err(error) => tracing::warn!(event = "hand_over_failed", %error, "leadership transfer failed"),
                }
            }
            TypeConfig::<RT>::sleep(limits::DRAIN_POLL_INTERVAL).await;
        }
    }
}
