//! Early election after the death of the leader's process or machine.
//!
//! openraft makes a follower wait for the leader's lease and then for its own election timeout.
//! This module starts a Pre-Vote sooner, which succeeds only once a quorum has seen the same signs:
//!
//! - A dead process closes its connections, and its machine refuses new ones.
//! - A dead machine is silent towards a majority for the minimum election timeout.
//!
//! A follower that sees either gives up the lease, as in a leadership transfer. If the leader is
//! silent towards this node alone, the node waits for the lease to end. No read relies on the
//! lease, so a mistake could cost only an election.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::Instant as _;
use openraft::raft::TransferLeaderRequest;
use openraft::type_config::TypeConfigExt;

use super::Leadership;
use crate::limits;
use crate::peer_link::PeerLink as _;
use crate::types::{ConfigOf, InstantOf, NodeTypes, vote};

impl<T: NodeTypes> Leadership<T> {
    /// Reports that an AppendEntries stream to this node has broken.
    pub fn on_append_broken(self: &Arc<Self>) {
        if !self.is_probing.swap(true, Ordering::AcqRel) {
            let this = self.clone();
            drop(ConfigOf::<T>::spawn(async move {
                this.replace_leader_if_dead().await;
                this.is_probing.store(false, Ordering::Release);
            }));
        }
    }

    /// Whether this node hears again from a leader that it took for dead, for example because a
    /// firewall rejected connections for a while. openraft does not renew the leader's lease within
    /// the term, so this node must refuse other candidates itself.
    pub(crate) fn hears_leader_again(&self) -> bool {
        let Some((term, at)) = *self.gave_up.lock() else { return false };
        let settings = &self.replica.settings;
        let now = ConfigOf::<T>::now();
        // Contact within one heartbeat of the probe does not count. This node may still have been
        // responding to the dead leader's last append.
        let is_renewal =
            |heard| heard > at + settings.heartbeat && now <= heard + self.silence_max();
        self.replica.log.term() == term && self.health.leader_contact.last().is_some_and(is_renewal)
    }

    async fn replace_leader_if_dead(&self) -> Option<()> {
        let cluster = &self.replica.cluster;
        let heartbeat = self.replica.settings.heartbeat;
        let (leader, term) = cluster.current().filter(|(leader, _)| !cluster.is_me(*leader))?;
        let link = self.replica.links.get(leader, &cluster.member(leader)?);
        if !link.refuses_connections(heartbeat).await {
            return None;
        }
        tracing::info!(
            event = "leader_down",
            leader,
            term,
            "the leader refuses connections: not waiting for its lease"
        );
        self.give_up_lease(leader, term).await?;
        self.wait_for_turn(leader, term).await?;
        self.replica.raft.trigger().elect(true).await.ok()
    }

    async fn give_up_lease(&self, leader: u64, term: u64) -> Option<()> {
        *self.gave_up.lock() = Some((term, ConfigOf::<T>::now()));
        // End the lease by simulating a leadership transfer. The target is another node, so no
        // election starts here. If the vote has changed meanwhile, the request has no effect.
        let transfer = TransferLeaderRequest::new(vote(term, leader, true), leader, None);
        self.replica.raft.handle_transfer_leader(transfer).await.ok()?.ok()
    }

    /// How long a leader may be silent before this node takes it for dead.
    fn silence_max(&self) -> Duration {
        let settings = &self.replica.settings;
        limits::LEADER_SILENCE_MIN
            .clamp(settings.election_timeout_min, settings.election_timeout_max)
    }

    /// Campaigns whenever the leader has been silent for too long. A node that has just started
    /// counts from then.
    pub(crate) async fn replace_silent_leaders(self: Arc<Self>) {
        let heartbeat = self.replica.settings.heartbeat;
        self.replica.gate.started().await;
        let earliest = ConfigOf::<T>::now();

        let mut handled = None;
        while self.replica.is_running() {
            let heard = self.last_heard();
            if handled.replace(heard) == Some(heard) {
                ConfigOf::<T>::sleep(heartbeat).await;
                continue;
            }

            let early = earliest.max(heard + self.silence_max());
            let lease_end = earliest.max(heard + self.replica.settings.election_timeout_max);
            let is_early = early < lease_end
                && self.is_silent_until(heard, early).await
                && self.does_majority_miss_leader();
            if is_early {
                // Without the lease, openraft's own timer is due, and would campaign out of turn.
                self.replica.raft.runtime_config().elect(false);
                self.replace_silent_leader(heard, true).await;
            }

            if self.is_silent_until(heard, lease_end).await {
                self.replace_silent_leader(heard, false).await;
            }
            if is_early {
                self.replica.allow_elections();
            }
        }
    }

    /// Waits until `deadline`, unless the leader has been heard again. Returns whether it is still
    /// silent then.
    async fn is_silent_until(&self, heard: InstantOf<T>, deadline: InstantOf<T>) -> bool {
        if self.last_heard() != heard {
            return false;
        }

        ConfigOf::<T>::sleep_until(deadline).await;
        // If this node woke late, it was stalled itself, and the leader may have been too.
        deadline.elapsed() < self.replica.settings.heartbeat && self.is_leader_silent_since(heard)
    }

    /// openraft does not renew a lease that was given up within the term. So one follower's bad
    /// link must not be enough for that.
    fn does_majority_miss_leader(&self) -> bool {
        // A peer may have begun its call one interval late, and its report may be one interval old.
        let silence = self.silence_max().saturating_sub(5 * limits::FITNESS_INTERVAL / 2);
        let Some(leader) = self.replica.other_leader() else { return false };
        self.health.fitness().measured.does_majority_miss(leader, silence)
    }

    fn last_heard(&self) -> InstantOf<T> {
        self.health.leader_contact.last().unwrap_or(self.replica.started)
    }

    fn is_leader_silent_since(&self, heard: InstantOf<T>) -> bool {
        let Some(leader) = self.replica.other_leader() else { return false };
        // A leader that sent a report after its next heartbeat was overdue is late, and not dead.
        let overdue = heard.elapsed().saturating_sub(2 * self.replica.settings.heartbeat);
        self.last_heard() == heard && self.health.peers().silence_of(leader) >= overdue
    }

    async fn replace_silent_leader(&self, heard: InstantOf<T>, has_lease: bool) -> Option<()> {
        let (leader, term) = self.replica.cluster.current()?;
        if has_lease {
            self.give_up_lease(leader, term).await?;
        }
        self.wait_for_turn(leader, term).await?;

        self.is_leader_silent_since(heard).then_some(())?;
        self.replica.raft.trigger().elect(true).await.ok()
    }

    /// Waits for this node's turn to campaign, so that the voters do not split the vote. Returns
    /// `None` if this node should not campaign against the leader of `term` after all.
    async fn wait_for_turn(&self, leader: u64, term: u64) -> Option<()> {
        let me = self.replica.id();
        let membership = self.replica.cluster.membership();
        let voters = || membership.voter_ids().filter(|voter| *voter != leader);
        let turn = self.replica.settings.heartbeat / 2;
        let round = turn * u32::try_from(voters().count()).ok()?;
        let rank = u32::try_from(voters().position(|voter| voter == me)?).ok()?;

        // A new leader responds only once it has applied its log, so a voter that is behind lets
        // the others go first. So does a voter with a handicap.
        for step in limits::CAMPAIGN_LAG_STEPS_ENTRIES {
            if self.health.status().apply_lag() <= step && self.handicap(me).is_none() {
                break;
            }
            ConfigOf::<T>::sleep(round).await;
        }
        ConfigOf::<T>::sleep(turn * rank + turn / 2).await;

        let is_needed = self.replica.cluster.current() == Some((leader, term));
        (is_needed && self.replica.may_campaign() && !self.health.draining.is_local_draining())
            .then_some(())
    }
}
