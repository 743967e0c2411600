//! History guard: compares the cluster with the evidence in its backup target, and halts it on a
//! contradiction. It works at every feature level, with or without leases.
//!
//! A node proposes nothing until it has compared once, or has found the target unavailable. It does
//! so as a follower too, so a change of leader waits for nothing. The target is read before the
//! ledger, and has only committed entries. So a linearizable read sees all that the target showed,
//! unless the cluster has lost it.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::atomic::Ordering;

use stampede_admin::limits::LEASE_TICK;
use stampede_base::exit::{Code, Failure};
use tokio::time::{Instant, sleep, timeout};

use super::log::{Log, in_time};
use super::task::Task;
use crate::catalog;
use crate::history::Known;
use crate::limits::{HISTORY_FIRST_RESPONSE_WAIT, HISTORY_READ_TIMEOUT, LEASE_RETRY_DELAY};
use crate::location::Location;
use crate::target::BACKUPS;

#[derive(Default)]
struct Guard {
    compared_at: Option<Instant>,
    /// The target's history, while it waits for a leader to be compared with.
    known: Option<Known>,
    /// Since when this node has had a leader, and still could not compare.
    undecided_since: Option<Instant>,
    /// The target contradicts this follower. Its absence then excuses nothing.
    is_contradicted: bool,
}

impl Task {
    pub(super) async fn guard_history(&self) {
        let Some(location) = &self.settings.location else { return };
        while !self.node.status().initialized || self.cluster_id().is_empty() {
            sleep(LEASE_TICK).await;
        }
        let mut guard = Guard::default();
        while !self.node.is_halted() {
            let checked = self.check(location, &mut guard).await;
            let mut pause = self.settings.poll_interval;
            if checked.is_err() {
                pause = pause.min(LEASE_RETRY_DELAY);
            }
            if !guard.is_contradicted && !self.node.is_halted() {
                self.conclude(checked, &guard);
            }
            // Evidence that waits for a leader is compared as soon as there is one.
            let is_ready = || {
                if guard.is_contradicted {
                    self.node.leader_term().is_some()
                } else {
                    self.node.hears_leader()
                }
            };
            let until = Instant::now() + pause;
            loop {
                let waits = guard.known.is_some() && self.stats.is_held();
                sleep(if waits { LEASE_TICK / 5 } else { pause }).await;
                if Instant::now() >= until || is_ready() {
                    break;
                }
            }
        }
    }

    /// Succeeds without a comparison while there is no leader.
    async fn check(&self, location: &Location, guard: &mut Guard) -> Result<(), Failure> {
        let log = self.read_or_release(location, guard).await?;
        self.check_mark(&log)?;
        let foreign = log
            .newest
            .iter()
            .filter(|record| record.holder != self.cluster_id())
            .flat_map(|record| &record.series);
        *self.stats.hints.foreign_series.lock() =
            foreign.map(|series| (series.terms.clone(), series.ceiling)).collect();
        let is_old = |at: Instant| {
            self.node.leader_term().is_some() && at.elapsed() >= self.settings.check_interval
        };
        if !guard.compared_at.is_none_or(is_old) {
            return Ok(());
        }
        let known = match guard.known.take() {
            Some(known) => known,
            None => timeout(HISTORY_READ_TIMEOUT, Known::read(&log.target, &self.cluster_id()))
                .await
                .unwrap_or_else(|_| {
                    Err(Failure::new(
                        Code::TimedOut,
                        format!("{location} was not read in time"),
                        "run `stampede backup prune`",
                    ))
                })?,
        };
        let known = guard.known.insert(known);
        if known.cluster_id.is_empty() {
            self.note_foreign_keys(&log).await?;
        }
        if !self.node.hears_leader() {
            guard.undecided_since = None;
            return Ok(());
        }
        match async { self.compare(known, &log).await.and(self.check_record(&log).await) }.await {
            Ok(()) => *guard = Guard { compared_at: Some(Instant::now()), ..Guard::default() },
            Err(failure) if failure.code == Code::RefusedForSafety => guard.is_contradicted = true,
            // The leader has just changed, or the members' ledgers disagree.
            Err(_)
                if guard.undecided_since.get_or_insert_with(Instant::now).elapsed()
                    < HISTORY_FIRST_RESPONSE_WAIT => {}
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    /// Notes the serial keys in another cluster's backups, unless its lease lists all its series.
    async fn note_foreign_keys(&self, log: &Log) -> Result<(), Failure> {
        let mut keys = BTreeSet::new();
        if !log.newest.as_ref().is_some_and(|record| record.is_bounded && record.knows_all_series) {
            let backups =
                in_time(&log.address.location, catalog::read_manifests(&log.target, BACKUPS))
                    .await?;
            for backup in backups.into_iter().filter_map(|(_, backup)| backup.ok()) {
                keys.extend(backup.manifest.key_checks());
            }
        }
        *self.stats.hints.foreign_keys.lock() = keys;
        Ok(())
    }

    /// Reads the lease log. A target that hangs holds the node up only briefly.
    async fn read_or_release(&self, location: &Location, guard: &Guard) -> Result<Log, Failure> {
        let mut read = pin!(self.read_own_target(location));
        if let Ok(log) = timeout(HISTORY_FIRST_RESPONSE_WAIT, &mut read).await {
            return log;
        }
        if !guard.is_contradicted {
            let next = "check the target, and the network or the mount that leads to it";
            self.conclude(
                Err(Failure::new(Code::TimedOut, format!("{location} does not respond"), next)),
                guard,
            );
        }
        read.await
    }

    /// Publishes the result of a check, and ends the hold unless the comparison is still to come.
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
        if ends_hold && self.stats.hints.is_held.swap(false, Ordering::AcqRel) {
            self.node.hold_proposals(false);
        }
    }
}
