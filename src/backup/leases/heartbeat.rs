//! Heartbeat: an object in the backup target that the leader keeps rewriting, so that a restore can
//! tell that even an idle cluster is running.
//!
//! A reader waits for the object to change, and gives up when the change is overdue. The object's
//! age is measured by the target's own clock, so no two clocks are compared. An unchanged object
//! proves nothing: the cluster may be cut off from its target, or may run a release that has no
//! heartbeat.
//!
//! A follower tries a write just as often, so the cluster knows which nodes could lead.
//!
//! The heartbeat also lists the voters that are in step with the leader, and is rewritten as soon
//! as they change. With that list, a majority that has rebooted can go on without an absent member.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use stampede_base::exit::Failure;
use stampede_consensus::repair::in_step::InStep;
use stampede_storage::LogPosition;
use tokio::time::{Instant, sleep, sleep_until};

use super::log::in_time;
use super::task::Task;
use crate::limits::{
    BACKUP_MANIFEST_BYTES_MAX, BACKUP_POLL_INTERVAL, HEARTBEAT_FAILURE_MEMORY, HEARTBEAT_GRACE,
    HEARTBEAT_INTERVALS_MISSED, HEARTBEAT_SILENT_WAIT_MAX, LEASE_IDLE_TICK, LEASE_POLL_MAX,
    LEASE_RETRY_DELAY,
};
use crate::location::Location;
use crate::manifest::VERSION;
use crate::markers::Marker;
use crate::target::Target;
use crate::{Observer, catalog};

const HEARTBEAT: &str = "heartbeat.json";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    version: u32,
    pub cluster_id: String,
    pub node_id: u64,
    /// The time by the node's clock. Unlike the object's modification time, it survives a copy.
    pub written_at_ms: u64,
    interval_ms: u64,
    /// Two parts of [`InStep`]. Release 0.6.0 and earlier wrote neither.
    #[serde(default)]
    term: u64,
    #[serde(default)]
    in_step: BTreeMap<u64, u64>,
}

impl Heartbeat {
    /// Returns the last log index that the writer knew to be committed, with the writer's term.
    pub(super) fn committed(&self) -> Option<LogPosition> {
        Some(LogPosition { term: self.term, index: self.in_step.values().max()?.checked_sub(1)? })
    }

    /// Returns `None` if the heartbeat is missing or damaged. Damage must not stop a restore.
    pub async fn read(target: &Target) -> Result<Option<Self>, Failure> {
        let bytes = target.get_up_to(HEARTBEAT, BACKUP_MANIFEST_BYTES_MAX).await?;
        Ok(bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok()))
    }

    /// Waits for the heartbeat in `target` to change, and returns the new heartbeat. Returns `None`
    /// once the change is overdue.
    pub async fn wait_for_next(
        target: &Target,
        observer: &dyn Observer,
    ) -> Result<Option<Self>, Failure> {
        let Some(last) = Self::read(target).await? else { return Ok(None) };
        // Reading the target's clock takes a write. If that fails, treat the heartbeat as new.
        let age = in_time(target.location(), age_in(target)).await.unwrap_or_default();
        let wait = last.lifetime().saturating_sub(age);
        if wait >= HEARTBEAT_SILENT_WAIT_MAX {
            let seconds = wait.as_secs();
            observer.note(&format!(
                "waiting {seconds}s to see whether the cluster of {target} is still running"
            ));
        }
        let deadline = Instant::now() + wait;
        loop {
            let is_overdue = Instant::now() >= deadline;
            let next = Self::read(target).await?.filter(|next| *next != last);
            if next.is_some() || is_overdue {
                return Ok(next);
            }
            sleep_until(deadline.min(Instant::now() + BACKUP_POLL_INTERVAL)).await;
        }
    }

    /// The time within which a running cluster replaces this heartbeat.
    fn lifetime(&self) -> Duration {
        let interval = Duration::from_millis(self.interval_ms).min(LEASE_POLL_MAX);
        interval * HEARTBEAT_INTERVALS_MISSED + HEARTBEAT_GRACE
    }
}

/// Returns the age of the heartbeat by the target's clock.
async fn age_in(target: &Target) -> Result<Duration, Failure> {
    let mut marker = Marker::for_clock(target);
    let now_ms = marker.write().await?;
    marker.remove().await;
    let object = target.head(HEARTBEAT).await?;
    let written_at_ms = object.map_or(now_ms, |object| object.modified_at_ms);
    Ok(Duration::from_millis(now_ms.saturating_sub(written_at_ms)))
}

/// The object that an attempt wrote. The node's role may change during the attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Written {
    Heartbeat,
    /// A follower's test.
    Probe,
    /// The target is not this cluster's.
    Nothing,
}

/// The memory of a failure as the leader. Only a heartbeat or time ends it.
#[derive(Default)]
struct Doubt {
    until: Option<Instant>,
}

impl Doubt {
    fn raise(&mut self, now: Instant) {
        self.until = Some(now + HEARTBEAT_FAILURE_MEMORY);
    }

    /// Records a write, and returns whether it shows that this node could write heartbeats.
    fn record(&mut self, written: Written, now: Instant) -> bool {
        self.until.take_if(|until| written == Written::Heartbeat || now > *until);
        written != Written::Nothing && self.until.is_none()
    }
}

impl Task {
    pub(super) async fn send_heartbeats(&self) {
        let Some(location) = &self.settings.location else { return };
        let interval = self.settings.poll_interval;
        let mut was_failing = false;
        let mut doubt = Doubt::default();
        loop {
            if self.node.repair().is_halted() || self.stats.is_held() {
                sleep(LEASE_IDLE_TICK).await;
                continue;
            }

            let leads = self.node.replica().leader_term().is_some();
            let began = Instant::now();
            let sent = in_time(location, self.send_heartbeat(location)).await;
            if leads && sent.is_err() {
                doubt.raise(began);
            }

            let succeeded = match sent {
                Ok(written) => doubt.record(written, began).then_some(true),
                Err(_) => Some(false),
            };
            self.node.health().fitness().record_target_write(succeeded, began.elapsed());
            *self.stats.write_failure.lock() = sent.clone().err();

            if leads
                && !was_failing
                && let Err(Failure { message, next, .. }) = &sent
            {
                tracing::warn!(
                    event = "backup_heartbeat_failed",
                    reason = message,
                    next,
                    "the backup target does not show that this cluster is running"
                );
            }
            was_failing = leads && sent.is_err();

            let pause = match sent {
                Ok(Written::Heartbeat | Written::Probe) => interval,
                Ok(Written::Nothing) | Err(_) => interval.min(LEASE_RETRY_DELAY),
            };
            let next = began + pause;
            // A new leader writes its first heartbeat at once, and so does a leader whose voters in
            // step have changed.
            let is_working = matches!(sent, Ok(Written::Heartbeat | Written::Probe));
            while Instant::now() < next && self.node.replica().leader_term().is_some() == leads {
                sleep_until(next.min(Instant::now() + LEASE_IDLE_TICK)).await;
                if is_working && self.node.repair().is_heartbeat_due() {
                    break;
                }
            }
        }
    }

    /// Reads the heartbeat for a repair that waits for an absent member.
    pub(super) async fn offer_heartbeats(&self) {
        let Some(location) = &self.settings.location else { return };
        loop {
            let Some(request) = self.node.repair().wanted_heartbeat() else {
                sleep(LEASE_IDLE_TICK).await;
                continue;
            };

            let read =
                async { Heartbeat::read(&self.read_own_target(location).await?.target).await };
            // The history guard reports a failure of the target.
            let heartbeat = in_time(location, read).await.ok().flatten();
            let own = heartbeat.filter(|heartbeat| heartbeat.cluster_id == self.cluster_id());
            let in_step = own.map(|own| InStep {
                term: own.term,
                written_at_ms: own.written_at_ms,
                entries: own.in_step,
            });
            self.node.repair().offer_heartbeat(request, in_step);
            sleep(LEASE_RETRY_DELAY).await;
        }
    }

    /// Writes one heartbeat, or on a follower tests that it could.
    async fn send_heartbeat(&self, location: &Location) -> Result<Written, Failure> {
        let log = self.read_own_target(location).await?;
        let identity = self.source.identity();
        // The target counts as this cluster's if this cluster holds its lease. The owner file
        // decides only if there is no lease record, because a restored cluster may hold the lease
        // in a target that its predecessor owns.
        let holder = match &log.newest {
            Some(record) => Some(record.holder.clone()),
            None => catalog::read_owner(&log.target).await?.map(|owner| owner.cluster_id),
        };
        if holder.as_ref() != Some(&identity.cluster_id) {
            return Ok(Written::Nothing);
        }
        let Some(in_step) = self.node.repair().voters_in_step() else {
            log.rewrite_probe().await?;
            return Ok(Written::Probe);
        };

        let began = Instant::now();
        let interval = self.settings.poll_interval;
        let heartbeat = Heartbeat {
            version: VERSION,
            cluster_id: identity.cluster_id,
            node_id: identity.node_id,
            written_at_ms: in_step.written_at_ms,
            interval_ms: u64::try_from(interval.as_millis()).unwrap_or(u64::MAX),
            term: in_step.term,
            in_step: in_step.entries.clone(),
        };
        let encoded = serde_json::to_vec_pretty(&heartbeat).expect("a string and integers");
        log.target.put(HEARTBEAT, encoded).await?;
        self.node.repair().record_heartbeat(&in_step, interval.saturating_sub(began.elapsed()));
        Ok(Written::Heartbeat)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::fs::{self, File};
    use std::path::Path;
    use std::time::UNIX_EPOCH;

    use stampede_base::clock;

    use super::*;

    /// A cluster that writes its next heartbeat as soon as the reader says that it waits.
    struct Writer<'a> {
        folder: &'a Path,
        clock_ms: Cell<u64>,
    }

    impl Writer<'_> {
        fn write(&self) {
            self.clock_ms.set(self.clock_ms.get() + 1);
            let heartbeat = Heartbeat {
                version: VERSION,
                cluster_id: "a".to_owned(),
                node_id: 1,
                written_at_ms: self.clock_ms.get(),
                interval_ms: 10_000,
                term: 1,
                in_step: BTreeMap::new(),
            };
            let encoded = serde_json::to_vec(&heartbeat).unwrap();
            fs::write(self.folder.join(HEARTBEAT), encoded).unwrap();
        }
    }

    impl Observer for Writer<'_> {
        fn note(&self, _text: &str) {
            self.write();
        }
    }

    #[test]
    fn only_a_heartbeat_or_time_ends_the_doubt_after_a_failure() {
        let now = Instant::now();
        let mut doubt = Doubt::default();
        assert!(doubt.record(Written::Probe, now));
        assert!(!doubt.record(Written::Nothing, now));

        // A leader that steps down during its next attempt writes only the probe.
        doubt.raise(now);
        for written in [Written::Probe, Written::Nothing, Written::Probe] {
            assert!(!doubt.record(written, now));
        }
        assert!(doubt.record(Written::Heartbeat, now));
        assert!(doubt.record(Written::Probe, now));

        doubt.raise(now);
        assert!(doubt.record(Written::Probe, now + 2 * HEARTBEAT_FAILURE_MEMORY));
    }

    #[tokio::test]
    async fn only_the_clock_of_the_target_shortens_the_wait() {
        for clock_ms in [0, 2 * clock::unix_ms()] {
            let folder = tempfile::tempdir().unwrap();
            let file = folder.path().join(HEARTBEAT);
            let target = Target::open(&Location::Folder(folder.path().to_owned())).unwrap();
            let writer = Writer { folder: folder.path(), clock_ms: Cell::new(clock_ms) };
            let next = || Heartbeat::wait_for_next(&target, &writer);
            assert_eq!(next().await, Ok(None));
            writer.write();
            assert!(next().await.unwrap().is_some());

            File::open(&file).unwrap().set_modified(UNIX_EPOCH).unwrap();
            assert_eq!(next().await, Ok(None));
            // A folder at the clock marker's path makes the write fail, as a read-only target
            // would.
            fs::create_dir(folder.path().join("clock")).unwrap();
            assert!(next().await.unwrap().is_some());

            fs::write(&file, "{").unwrap();
            assert_eq!(next().await, Ok(None));
        }
    }
}
