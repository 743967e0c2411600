//! Whether this node is cut off: for longer than elections take it has heard no leader, or none that hears it and a majority; as
//! leader, it has heard no majority. Its callers are told at once, to go elsewhere, and do not wait for one: those who come ask here,
//! those who wait already are told by [`watch`].
//!
//! A follower that hears the same leader again is held down for as long as a cut takes to be found out, as routers do with a route
//! that flaps: whoever came in the moments between two cuts would wait for the second one to show. Two short silences
//! in a row count as a cut, also where they were stalls of a process: it costs callers an attempt at another node.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::{InstantOf, WatchReceiverOf};
use openraft::{AsyncRuntime, Instant};
use parking_lot::{Mutex, MutexGuard};

use super::leadership::{LeaderHeard, hears_a_majority};
use crate::consensus::types::TypeConfig;
use crate::limits;

pub(crate) struct CutOff<RT: AsyncRuntime> {
    metrics: WatchReceiverOf<TypeConfig<RT>, RaftMetrics<TypeConfig<RT>>>,
    leader_heard: Arc<LeaderHeard<RT>>,
    /// Half of it until it is noticed, half from then on.
    patience: Duration,
    noticed: Mutex<Option<Noticed<RT>>>,
}

/// As far as callers have asked. (Who led, or has only just heard of its cluster, has not heard a leader for long and need not be
/// cut off: the time counts from the first who asked in vain.)
struct Noticed<RT: AsyncRuntime> {
    since: InstantOf<TypeConfig<RT>>,
    last: InstantOf<TypeConfig<RT>>,
    /// When it began.
    term: u64,
}

impl<RT: AsyncRuntime> CutOff<RT> {
    pub(crate) fn new(
        metrics: WatchReceiverOf<TypeConfig<RT>, RaftMetrics<TypeConfig<RT>>>,
        leader_heard: Arc<LeaderHeard<RT>>,
        election_timeout_max: Duration,
    ) -> Self {
        let patience = limits::CUT_OFF_AFTER_ELECTIONS / 2 * election_timeout_max;
        Self { metrics, leader_heard, patience, noticed: Mutex::default() }
    }

    /// What was noticed is over then, unless it is the same leader that this node was cut off from, or has only just missed: behind
    /// a link that flaps, the next silence is the same cut. Callers would wait for it to be found out anew each time, or never.
    fn hears(&self) -> bool {
        let (leads, term) = {
            let metrics = self.metrics.borrow_watched();
            (hears_a_majority(&metrics, self.patience), metrics.current_term)
        };
        let hears = leads || self.leader_heard.within(self.patience);
        if hears {
            let may_flap =
                |noticed: &Noticed<RT>| !leads && noticed.term == term && (self.was_cut(noticed) || self.is_fresh(noticed));
            self.noticed().take_if(|noticed| !may_flap(noticed));
        }
        hears
    }

    fn was_cut(&self, noticed: &Noticed<RT>) -> bool {
        noticed.last > noticed.since + self.patience
    }

    /// The leader has been heard again for less long than a cut takes to be found out.
    fn is_fresh(&self, noticed: &Noticed<RT>) -> bool {
        noticed.last.elapsed() < 2 * self.patience
    }

    fn noticed(&self) -> MutexGuard<'_, Option<Noticed<RT>>> {
        self.noticed.lock()
    }

    pub(crate) fn is_held_down(&self) -> bool {
        self.noticed().as_ref().is_some_and(|noticed| self.was_cut(noticed) && self.is_fresh(noticed))
    }

    pub(crate) fn is_so(&self) -> bool {
        if self.hears() {
            return self.is_held_down();
        }
        let (now, term) = (TypeConfig::<RT>::now(), self.metrics.borrow_watched().current_term);
        let mut noticed = self.noticed();
        // One that nobody noticed for as long as a call waits may have been two.
        let is_one = |noticed: &&Noticed<RT>| noticed.last.elapsed() <= limits::CALL_DEADLINE_DEFAULT || self.is_fresh(noticed);
        let (since, term) = noticed.as_ref().filter(is_one).map_or((now, term), |noticed| (noticed.since, noticed.term));
        *noticed = Some(Noticed { since, last: now, term });
        since.elapsed() > self.patience
    }

    /// Has those who wait turned away. Looks also while nobody does: who asked in vain in one election, and next in another, asked in two.
    pub(crate) async fn watch(
        self: Arc<Self>,
        is_waited_for: impl Fn() -> bool + Send,
        turn_away: impl Fn() + Send,
        stopped: Arc<AtomicBool>,
    ) {
        while !stopped.load(Ordering::Acquire) {
            TypeConfig::<RT>::sleep(self.patience / 4).await;
            if !self.hears() && is_waited_for() && self.is_so() {
                turn_away();
            }
        }
    }
}
