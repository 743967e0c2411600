//! Isolation detection, so that a partitioned node fails fast.
//!
//! A follower is isolated when, for longer than an election takes, it has had no contact with a
//! leader that reaches both it and a quorum. A leader is isolated when it has had no contact with a
//! quorum for that long. An isolated node rejects requests at once, so that clients try another
//! node instead of waiting for a leader. New requests check here; requests that already wait are
//! aborted by [`IsolationDetector::watch`].
//!
//! A follower that regains contact with the same leader is *held down*, like a flapping route in a
//! router: it counts as isolated for one more detection time. Otherwise a request admitted between
//! two partitions would wait until the second partition is detected. Two short silences in a row
//! count as one partition, even if they were process stalls. That mistake costs a client one retry
//! on another node.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::{InstantOf, WatchReceiverOf};
use openraft::{AsyncRuntime, Instant};
use parking_lot::{Mutex, MutexGuard};

use crate::limits;
use crate::raft::cluster_view::{LeaderContact, has_quorum_contact};
use crate::types::TypeConfig;

pub(crate) struct IsolationDetector<RT: AsyncRuntime> {
    metrics: WatchReceiverOf<TypeConfig<RT>, RaftMetrics<TypeConfig<RT>>>,
    leader_contact: Arc<LeaderContact<RT>>,
    /// Half of the detection time. An outage is noticed after one half without contact, and counts
    /// as isolation after the second half.
    half_timeout: Duration,
    outage: Mutex<Option<Outage<RT>>>,
}

/// A period without leader contact, as observed by requests.
///
/// It starts at the first request that finds no leader, not at the last contact: a former leader or
/// a newly joined node has had no leader contact for a long time without being isolated.
struct Outage<RT: AsyncRuntime> {
    since: InstantOf<TypeConfig<RT>>,
    last: InstantOf<TypeConfig<RT>>,
    /// The term in which the outage began.
    term: u64,
}

impl<RT: AsyncRuntime> IsolationDetector<RT> {
    pub(crate) fn new(
        metrics: WatchReceiverOf<TypeConfig<RT>, RaftMetrics<TypeConfig<RT>>>,
        leader_contact: Arc<LeaderContact<RT>>,
        election_timeout_max: Duration,
    ) -> Self {
        let half_timeout = limits::ISOLATED_AFTER_ELECTION_TIMEOUTS / 2 * election_timeout_max;
        Self { metrics, leader_contact, half_timeout, outage: Mutex::default() }
    }

    /// Whether this node is in contact with a leader or, as leader, with a quorum.
    ///
    /// Contact normally ends the outage. A follower keeps the outage if the term is unchanged, and
    /// the outage either reached isolation or was seen recently. The link may be flapping then, and
    /// the next silence must count towards the same outage. Otherwise detection would start again
    /// with each silence, and might never finish.
    fn check_contact(&self) -> bool {
        let (leads, term) = {
            let metrics = self.metrics.borrow_watched();
            (has_quorum_contact(&metrics, self.half_timeout), metrics.current_term)
        };
        let has_contact = leads || self.leader_contact.is_within(self.half_timeout);
        if has_contact {
            let may_flap = |outage: &Outage<RT>| {
                !leads
                    && outage.term == term
                    && (self.reached_isolation(outage) || self.is_recent(outage))
            };
            self.outage().take_if(|outage| !may_flap(outage));
        }
        has_contact
    }

    fn reached_isolation(&self, outage: &Outage<RT>) -> bool {
        outage.last > outage.since + self.half_timeout
    }

    /// Whether contact was regained less than the detection time ago.
    fn is_recent(&self, outage: &Outage<RT>) -> bool {
        outage.last.elapsed() < 2 * self.half_timeout
    }

    fn outage(&self) -> MutexGuard<'_, Option<Outage<RT>>> {
        self.outage.lock()
    }

    pub(crate) fn is_held_down(&self) -> bool {
        self.outage()
            .as_ref()
            .is_some_and(|outage| self.reached_isolation(outage) && self.is_recent(outage))
    }

    pub(crate) fn is_isolated(&self) -> bool {
        if self.check_contact() {
            return self.is_held_down();
        }
        let now = TypeConfig::<RT>::now();
        let term = self.metrics.borrow_watched().current_term;
        let mut outage = self.outage();
        // If no request saw the outage for a whole request deadline, the present silence counts as
        // a new outage.
        let is_same_outage = |outage: &&Outage<RT>| {
            outage.last.elapsed() <= limits::CALL_DEADLINE_DEFAULT || self.is_recent(outage)
        };
        let (since, term) = outage
            .as_ref()
            .filter(is_same_outage)
            .map_or((now, term), |outage| (outage.since, outage.term));
        *outage = Some(Outage { since, last: now, term });
        since.elapsed() > self.half_timeout
    }

    /// Aborts waiting requests while this node is isolated. It checks for contact even when no
    /// request waits, so that failures in two separate elections do not count as one long outage.
    pub(crate) async fn watch(
        &self,
        has_waiters: impl Fn() -> bool + Send,
        abort_waiters: impl Fn() + Send,
        stopped: &AtomicBool,
    ) {
        while !stopped.load(Ordering::Acquire) {
            TypeConfig::<RT>::sleep(self.half_timeout / 4).await;
            if !self.check_contact() && has_waiters() && self.is_isolated() {
                abort_waiters();
            }
        }
    }
}
