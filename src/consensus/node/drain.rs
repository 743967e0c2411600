//! Nodes that are to be stopped: who they are, and that none of them leads.
//!
//! A drained node votes, keeps the log, and answers whoever still calls it, so that nothing in flight is cut short; it is not ready,
//! which sends new calls elsewhere. It tells the leader with each answer to an append, and an orderly hand-over passes it by. It may
//! still win an election, or be handed the office by a leader in trouble with its disk or its ledger: then it hands over again.
//!
//! Left to others: the hand-over of a stop, which takes any successor and ends in time (`operations::node::stop`).

use std::sync::atomic::Ordering;

use openraft::AsyncRuntime;
use openraft::type_config::TypeConfigExt;

use super::Node;
use crate::consensus::health::draining::Draining;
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
    /// Drains this node, or takes that back. A leader hands over soon after, if a voter can take over that will stay.
    pub fn set_drained(&self, drained: bool) {
        if self.inner.draining.is_drained.swap(drained, Ordering::Relaxed) != drained {
            tracing::info!(event = "drain_set", drained, "an operator has drained this node, or taken that back");
        }
    }

    /// This node is about to stop, which nothing takes back. Calls go on working: they go to whoever leads.
    pub fn begin_stop(&self) {
        self.inner.draining.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Until its stop begins.
    pub(crate) async fn hand_over_while_drained(self) {
        let Draining { is_drained, is_stopping, .. } = &*self.inner.draining;
        while !is_stopping.load(Ordering::Relaxed) {
            if is_drained.load(Ordering::Relaxed)
                && let Some(to) = self.successor(&self.status(), |member| self.would_stay(member))
            {
                match self.transfer_leader(Some(to), limits::HAND_OVER_TRY_WITHIN).await {
                    Ok(leader) => tracing::info!(event = "leadership_handed_over", leader, "another node leads"),
                    Err(error) => tracing::warn!(event = "hand_over_failed", %error, "leadership has not moved"),
                }
            }
            TypeConfig::<RT>::sleep(limits::DRAIN_LOOK_INTERVAL).await;
        }
    }
}
