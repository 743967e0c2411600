//! History guard: compares the cluster with the evidence in its backup target, and halts it on a
//! contradiction. It works at every feature level, with or without leases.
//!
//! A node holds its proposals until it has made one comparison, or has found the target
//! unavailable. If consensus doubts the history, because most voters' disks may be old copies, an
//! unavailable target releases nothing. Followers compare too, so a new leader need not wait.
//!
//! The target has only committed entries, and is read before the ledger. So a linearizable read of
//! the ledger sees every entry that the target had, unless the cluster has lost that entry.

use std::pin::pin;
use std::sync::atomic::Ordering;

use stampede_admin::limits::LEASE_TICK;
use stampede_admin::new_cluster::is_new;
use stampede_base::exit::{Code, Failure};
use stampede_storage::LedgerStore as _;
use tokio::time::{Instant, sleep, timeout};

use super::heartbeat::Heartbeat;
use super::log::Log;
use super::task::Task;
use crate::history::{Known, node_failure};
use crate::limits::{
    HISTORY_FIRST_RESPONSE_WAIT, HISTORY_READ_TIMEOUT, LEASE_IDLE_TICK, LEASE_RETRY_DELAY,
};
use crate::location::Location;

#[derive(Default)]
struct Guard {
    compared_at: Option<Instant>,
    /// The history that was read from the target. It is kept until the comparison succeeds, which
    /// needs a leader.
    known: Option<Known>,
    /// When the comparison first failed although this node had a leader.
    undecided_since: Option<Instant>,
    /// Whether the target has contradicted this follower. If so, an outage of the target no longer
    /// releases the node's proposals.
    is_contradicted: bool,
    /// Whether this comparison began after consensus came to doubt the history, and so can end that
    /// doubt.
    answers_doubt: bool,
}

impl Task {
    pub(super) async fn guard_history(&self) {
        let Some(location) = &self.settings.location else { return };
        while !self.node.status().initialized || self.cluster_id().is_empty() {
            sleep(LEASE_TICK).await;
        }
        let mut guard = Guard::default();
        while !self.node.repair().is_halted() {
            if self.has_new_doubt(&guard) {
                guard = Guard { answers_doubt: true, ..Guard::default() };
                self.stats.hints.is_held.store(true, Ordering::Release);
            }
            let checked = self.check(location, &mut guard).await;
            let mut pause = self.settings.poll_interval;
            if checked.is_err() {
                pause = pause.min(LEASE_RETRY_DELAY);
            }
            if !guard.is_contradicted && !self.node.repair().is_halted() {
                self.conclude(checked, &guard);
            }
            // If the comparison only waits for a leader, end the pause as soon as there is one.
            let is_ready = || {
                if guard.is_contradicted {
                    self.node.replica().leader_term().is_some()
                } else {
                    self.can_compare()
                }
            };
            let until = Instant::now() + pause;
            loop {
                let waits = guard.known.is_some() && self.stats.is_held();
                sleep(if waits { LEASE_TICK / 5 } else { pause.min(LEASE_IDLE_TICK) }).await;
                if Instant::now() >= until || waits && is_ready() || self.has_new_doubt(&guard) {
                    break;
                }
            }
        }
    }

    /// A comparison needs a linearizable read.
    fn can_compare(&self) -> bool {
        self.node.health().hears_leader() && !self.node.is_far_behind()
    }

    fn has_new_doubt(&self, guard: &Guard) -> bool {
        !guard.answers_doubt && self.node.replica().doubts_history()
    }

    /// Reads the end of the history in the target, in a time that does not depend on its length.
    async fn read_history(&self, log: &Log) -> Result<Known, Failure> {
        let cluster_id = self.cluster_id();
        let heartbeat = Heartbeat::read(&log.target).await?;
        let heartbeat = heartbeat.filter(|heartbeat| heartbeat.cluster_id == cluster_id);
        let committed = heartbeat.and_then(|heartbeat| heartbeat.committed());
        let near = committed.or(self.node.status().applied).map_or(0, |position| position.index);

        let known = Known::read_end(&log.target, &cluster_id, near).await?;
        let last_index = known.last_index.max(committed.map(|position| position.index));
        Ok(Known { last_index, committed, ..known })
    }

    /// Checks that the target can end a doubt. An empty or foreign one contradicts no history.
    fn require_evidence(&self, known: &Known, log: &Log) -> Result<(), Failure> {
        let has_lease = log.newest.as_ref().is_some_and(|it| it.holder == self.cluster_id());
        let has_sold_nothing = is_new(&self.node.ledger().view()).unwrap_or(false);
        if known.last_index.is_some() || has_lease || has_sold_nothing {
            return Ok(());
        }
        let message = format!("{} holds nothing of this cluster", log.address.location);
        Err(Failure::new(Code::NotFound, message, "mount or name the target that it last used"))
    }

    /// Reads the lease log, and compares the histories if a comparison is due. While there is no
    /// leader, or this node is far behind, it succeeds without comparing.
    async fn check(&self, location: &Location, guard: &mut Guard) -> Result<(), Failure> {
        let log = self.read_or_release(location, guard).await?;
        self.halt_if_restored(&log)?;
        let is_old = |at: Instant| {
            self.node.replica().leader_term().is_some()
                && at.elapsed() >= self.settings.check_interval
        };
        if !guard.compared_at.is_none_or(is_old) {
            return Ok(());
        }
        let known = match guard.known.take() {
            Some(known) => known,
            None => timeout(HISTORY_READ_TIMEOUT, self.read_history(&log)).await.unwrap_or_else(
                |_| {
                    Err(Failure::new(
                        Code::TimedOut,
                        format!("{location} was not read in time"),
                        "run `stampede backup prune`",
                    ))
                },
            )?,
        };
        if self.node.replica().doubts_history() {
            self.require_evidence(&known, &log)?;
        }
        let known = guard.known.insert(known);
        if !self.can_compare() {
            guard.undecided_since = None;
            return Ok(());
        }
        match async { self.compare(known, &log).await.and(self.check_record(&log).await) }.await {
            Ok(()) => {
                if guard.answers_doubt {
                    let trusted = self.node.repair().trust_history().await;
                    trusted.map_err(|error| node_failure(error.into()))?;
                }
                *guard = Guard { compared_at: Some(Instant::now()), ..Guard::default() };
            }
            Err(failure) if failure.code == Code::RefusedForSafety => guard.is_contradicted = true,
            // Retry for a while: the leader may just have changed, or the ledgers may disagree.
            Err(_)
                if guard.undecided_since.get_or_insert_with(Instant::now).elapsed()
                    < HISTORY_FIRST_RESPONSE_WAIT => {}
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    /// Reads the lease log. If the target is slow to respond, that counts as a failure while the
    /// read continues, unless the target has already contradicted this node.
    async fn read_or_release(&self, location: &Location, guard: &Guard) -> Result<Log, Failure> {
        let mut read = pin!(self.read_own_target(location));
        let mut wait = HISTORY_FIRST_RESPONSE_WAIT;
        loop {
            if let Ok(log) = timeout(wait, &mut read).await {
                return log;
            }
            if !guard.is_contradicted {
                let message = format!("{location} does not respond");
                let next = "check the target, and the network or the mount that leads to it";
                self.conclude(Err(Failure::new(Code::TimedOut, message, next)), guard);
            }
            // An operator may end a doubt during the read.
            wait = LEASE_RETRY_DELAY;
        }
    }

    /// Publishes the result of a check. Releases the node's proposals if the check failed or a
    /// comparison has succeeded, unless the history is in doubt.
    fn conclude(&self, checked: Result<(), Failure>, guard: &Guard) {
        let ends_hold = checked.is_err() || guard.compared_at.is_some();
        let before =
            std::mem::replace(&mut *self.stats.check_failure.lock(), checked.clone().err());
        if let (None, Err(Failure { message, next, .. })) = (before, checked) {
            tracing::warn!(
                event = "history_unchecked",
                reason = message,
                next,
                "the history is not compared with the target"
            );
        }
        if ends_hold && !self.node.replica().doubts_history() {
            self.stats.hints.is_held.store(false, Ordering::Release);
            self.node.replica().hold_proposals(false);
        }
    }
}
