//! Draining a node before a planned stop.
//!
//! A drained node still votes, replicates the log and serves requests, so nothing in flight is cut
//! short. It reports itself as not ready, which sends new requests elsewhere. Its append responses
//! tell the leader that it is draining, so a planned leadership transfer avoids it. It can still
//! win an election, or be chosen by a leader with a disk or ledger problem; it then transfers
//! leadership again (`leadership::hand_over`).
//!
//! A drill may drain the leader of a cluster that is otherwise in service. That drain expires.
//!
//! The transfer at shutdown, which accepts any successor and has a deadline, is in
//! `node::assembly::stop`.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use openraft::type_config::TypeConfigExt;

use super::Leadership;
use super::hand_over::Handicap;
use crate::health::draining::DrainState;
use crate::types::{ConfigOf, NodeTypes};
use crate::{Role, limits};

impl<T: NodeTypes> Leadership<T> {
    /// Drains this node, or undoes that. A drained leader soon transfers leadership, provided that
    /// some voter would keep it.
    pub fn set_drained(&self, drained: bool) {
        let DrainState { is_drained, is_drained_by_drill, .. } = &*self.health.draining;
        let has_changed = is_drained.swap(drained, Ordering::Relaxed) != drained;
        // The operator's decision replaces a drill's.
        if is_drained_by_drill.swap(false, Ordering::Relaxed) || has_changed {
            tracing::info!(
                event = "drain_set",
                drained,
                "an operator changed this node's drain state"
            );
        }
    }

    /// Drains this node for at most [`limits::DRILL_DRAIN_MAX`], or undoes such a drain. Repeating
    /// the call does not extend it.
    ///
    /// # Errors
    /// The reason why a drill may not drain this node now. Undoing never fails.
    pub fn set_drained_by_drill(&self, drained: bool) -> Result<(), String> {
        let flag = &self.health.draining.is_drained_by_drill;
        if drained && !flag.load(Ordering::Relaxed) {
            self.check_drill_may_drain()?;
        }
        if flag.swap(drained, Ordering::Relaxed) != drained {
            tracing::info!(event = "drain_set", drained, "a drill changed its drain of this node");
        }
        Ok(())
    }

    /// Checks that all voters are in service, and that another voter can take over. This node must
    /// be the leader, because only the leader learns from responses which nodes are draining.
    fn check_drill_may_drain(&self) -> Result<(), String> {
        let status = self.health.status();
        let draining = &self.health.draining;
        if status.role != Role::Leader {
            return Err(format!("node {} is not the leader", status.node_id));
        }
        for member in status.members.iter().filter(|member| member.voter) {
            let id = member.node_id;
            let is_draining = if id == status.node_id {
                draining.is_local_draining()
            } else {
                self.health.peers().flags_of(id).is_draining
            };
            if is_draining {
                return Err(format!("node {id} is draining"));
            }
            if member.heard != Some(true) {
                return Err(format!("node {id} does not respond"));
            }
        }
        let successor = self.successor(&status, Handicap::Drained);
        successor.map(drop).ok_or_else(|| "no other voter can take over".to_owned())
    }

    /// Marks this node as stopping, irreversibly. It still serves requests by passing them to the
    /// leader.
    pub fn begin_stop(&self) {
        self.health.draining.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Lets a drill's drain expire. Runs until shutdown begins.
    pub(crate) async fn expire_drill_drains(self: Arc<Self>) {
        let DrainState { is_drained_by_drill, is_stopping, .. } = &*self.health.draining;
        let mut drill_drain_end = None;
        while !is_stopping.load(Ordering::Relaxed) {
            let now = ConfigOf::<T>::now();
            let end = drill_drain_end.unwrap_or(now + limits::DRILL_DRAIN_MAX);
            if now >= end && is_drained_by_drill.swap(false, Ordering::Relaxed) {
                tracing::info!(
                    event = "drain_set",
                    drained = false,
                    "a drill's drain of this node expired"
                );
            }
            drill_drain_end = is_drained_by_drill.load(Ordering::Relaxed).then_some(end);
            ConfigOf::<T>::sleep(limits::DRAIN_POLL_INTERVAL).await;
        }
    }
}
