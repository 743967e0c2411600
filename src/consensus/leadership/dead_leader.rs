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

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::raft::TransferLeaderRequest;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use openraft::{AsyncRuntime, Instant as _};
use parking_lot::Mutex;
use stampede_storage::{LedgerStore, LogStore};

use crate::limits;
use crate::node::Node;
use crate::peer_link::{PeerLink, Peers};
use crate::types::{TypeConfig, vote};

pub(crate) struct LeaderProbe<RT: AsyncRuntime> {
    is_running: AtomicBool,
    /// The term in which this node last gave up a leader's lease, and when it did so.
    gave_up: Mutex<Option<(u64, InstantOf<TypeConfig<RT>>)>>,
}

impl<RT: AsyncRuntime> Default for LeaderProbe<RT> {
    fn default() -> Self {
        Self { is_running: AtomicBool::new(false), gave_up: Mutex::default() }
    }
}

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    /// Reports that an AppendEntries stream to this node has broken.
    pub fn on_append_broken(&self) {
        if !self.inner.leader_probe.is_running.swap(true, Ordering::AcqRel) {
            let node = self.clone();
            drop(TypeConfig::<RT>::spawn(async move {
                node.replace_leader_if_dead().await;
                node.inner.leader_probe.is_running.store(false, Ordering::Release);
            }));
        }
    }

    /// Whether this node hears again from a leader that it took for dead, for example because a
    /// firewall rejected connections for a while. openraft does not renew the leader's lease within
    /// the term, so this node must refuse other candidates itself.
    pub(crate) fn hears_leader_again(&self) -> bool {
        let Some((term, at)) = *self.inner.leader_probe.gave_up.lock() else { return false };
        let settings = &self.inner.settings;
        let now = TypeConfig::<RT>::now();
        // Contact within one heartbeat of the probe does not count. This node may still have been
        // responding to the dead leader's last append.
        let is_renewal =
            |heard| heard > at + settings.heartbeat && now <= heard + self.silence_max();
        self.inner.log.term() == term && self.inner.leader_contact.last().is_some_and(is_renewal)
    }

    async fn replace_leader_if_dead(&self) -> Option<()> {
        let leadership = self.leadership();
        let heartbeat = self.inner.settings.heartbeat;
        let (leader, term) =
            leadership.current().filter(|(leader, _)| !leadership.is_me(*leader))?;
        let link = self.inner.links.get(leader, &leadership.member(leader)?);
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
        self.inner.raft.trigger().elect(true).await.ok()
    }

    async fn give_up_lease(&self, leader: u64, term: u64) -> Option<()> {
        *self.inner.leader_probe.gave_up.lock() = Some((term, TypeConfig::<RT>::now()));
        // End the lease by simulating a leadership transfer. The target is another node, so no
        // election starts here. If the vote has changed meanwhile, the request has no effect.
        let transfer = TransferLeaderRequest::new(vote(term, leader, true), leader, None);
        self.inner.raft.handle_transfer_leader(transfer).await.ok()?.ok()
    }

    /// How long a leader may be silent before this node takes it for dead.
    fn silence_max(&self) -> Duration {
        let settings = &self.inner.settings;
        limits::LEADER_SILENCE_MIN
            .clamp(settings.election_timeout_min, settings.election_timeout_max)
    }

    /// Campaigns whenever the leader has been silent for too long. A node that has just started
    /// counts from then.
    pub(crate) async fn replace_silent_leaders(self) {
        let heartbeat = self.inner.settings.heartbeat;
        self.inner.gate.started().await;
        let earliest = TypeConfig::<RT>::now();

        let mut handled = None;
        while self.is_running() {
            let heard = self.last_heard();
            if handled.replace(heard) == Some(heard) {
                TypeConfig::<RT>::sleep(heartbeat).await;
                continue;
            }

            let early = earliest.max(heard + self.silence_max());
            let lease_end = earliest.max(heard + self.inner.settings.election_timeout_max);
            let is_early = early < lease_end
                && self.is_silent_until(heard, early).await
                && self.does_majority_miss_leader();
            if is_early {
                // Without the lease, openraft's own timer is due, and would campaign out of turn.
                self.inner.raft.runtime_config().elect(false);
                self.replace_silent_leader(heard, true).await;
            }

            if self.is_silent_until(heard, lease_end).await {
                self.replace_silent_leader(heard, false).await;
            }
            if is_early {
                self.allow_elections();
            }
        }
    }

    /// Waits until `deadline`, unless the leader has been heard again. Returns whether it is still
    /// silent then.
    async fn is_silent_until(
        &self,
        heard: InstantOf<TypeConfig<RT>>,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> bool {
        if self.last_heard() != heard {
            return false;
        }

        TypeConfig::<RT>::sleep_until(deadline).await;
        // If this node woke late, it was stalled itself, and the leader may have been too.
        deadline.elapsed() < self.inner.settings.heartbeat && self.is_leader_silent_since(heard)
    }

    /// openraft does not renew a lease that was given up within the term. So one follower's bad
    /// link must not be enough for that.
    fn does_majority_miss_leader(&self) -> bool {
        // A peer may have begun its call one interval late, and its report may be one interval old.
        let silence = self.silence_max().saturating_sub(5 * limits::FITNESS_INTERVAL / 2);
        self.other_leader().is_some_and(|leader| self.fitness().does_majority_miss(leader, silence))
    }

    fn last_heard(&self) -> InstantOf<TypeConfig<RT>> {
        self.inner.leader_contact.last().unwrap_or(self.inner.started)
    }

    fn is_leader_silent_since(&self, heard: InstantOf<TypeConfig<RT>>) -> bool {
        let Some(leader) = self.other_leader() else { return false };
        // A leader that sent a report after its next heartbeat was overdue is late, and not dead.
        let overdue = heard.elapsed().saturating_sub(2 * self.inner.settings.heartbeat);
        self.last_heard() == heard && self.fitness().silence_of(leader) >= overdue
    }

    async fn replace_silent_leader(
        &self,
        heard: InstantOf<TypeConfig<RT>>,
        has_lease: bool,
    ) -> Option<()> {
        let (leader, term) = self.leadership().current()?;
        if has_lease {
            self.give_up_lease(leader, term).await?;
        }
        self.wait_for_turn(leader, term).await?;

        self.is_leader_silent_since(heard).then_some(())?;
        self.inner.raft.trigger().elect(true).await.ok()
    }

    /// Waits for this node's turn to campaign, so that the voters do not split the vote. Returns
    /// `None` if this node should not campaign against the leader of `term` after all.
    async fn wait_for_turn(&self, leader: u64, term: u64) -> Option<()> {
        let me = self.inner.settings.node_id;
        let membership = self.leadership().membership();
        let voters = || membership.voter_ids().filter(|voter| *voter != leader);
        let turn = self.inner.settings.heartbeat / 2;
        let round = turn * u32::try_from(voters().count()).ok()?;
        let rank = u32::try_from(voters().position(|voter| voter == me)?).ok()?;

        // A new leader responds only once it has applied its log, so a voter that is behind lets
        // the others go first. So does a voter with a handicap.
        for step in limits::CAMPAIGN_LAG_STEPS_ENTRIES {
            if self.status().apply_lag() <= step && self.handicap(me).is_none() {
                break;
            }
            TypeConfig::<RT>::sleep(round).await;
        }
        TypeConfig::<RT>::sleep(turn * rank + turn / 2).await;

        let is_needed = self.leadership().current() == Some((leader, term));
        (is_needed && self.may_campaign() && !self.inner.draining.is_local_draining()).then_some(())
    }
}
