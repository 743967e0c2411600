//! Lease log of one target: numbered records, of which only the newest counts.
//!
//! A record is created only if its name is free, so writing the next number is a compare-and-set.
//! Every request gets a timeout, because a request to a hung mount would never return.

use std::path::PathBuf;

use stampede_base::exit::{Code, Failure};
use tokio::time::timeout;

use super::address::Address;
use super::record::Record;
use crate::limits::{BACKUP_MANIFEST_BYTES_MAX, LEASE_DAMAGED_RECORDS_MAX, LEASE_REQUEST_TIMEOUT};
use crate::location::Location;
use crate::target::Target;
use crate::volume::Volume;

const LEASES: &str = "leases";
const PROBE: &str = "leases/probe";
const PROBE_CONTENT: &[u8] = b"This object tests writes.\n";

/// A log as it was read.
pub(super) struct Log {
    pub(super) target: Target,
    pub(super) address: Address,
    /// The highest record number in use, or 0 if the log is empty.
    pub(super) last_number: u64,
    /// The newest record that can be read.
    pub(super) newest: Option<Record>,
    /// Why the record with the highest number cannot be read.
    pub(super) damage: Option<String>,
}

/// The kind of write that a target supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Writes {
    Conditional,
    /// The target ignores or refuses conditional writes, so one writer may overwrite another.
    Plain,
}

pub(super) fn key(number: u64) -> String {
    format!("{LEASES}/{number:020}.json")
}

/// Gives up on `work` after the timeout of a request.
pub(super) async fn in_time<T>(
    location: &Location,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    timeout(LEASE_REQUEST_TIMEOUT, work).await.unwrap_or_else(|_| {
        let message = format!(
            "{location} did not respond within {}",
            humantime::format_duration(LEASE_REQUEST_TIMEOUT)
        );
        Err(Failure::new(
            Code::TimedOut,
            message,
            "check the target, and the network or the mount that leads to it",
        ))
    })
}

/// Opens a target on a blocking thread, so that a hung mount cannot block the runtime.
async fn open_with(
    location: &Location,
    open: impl FnOnce() -> Result<Target, Failure> + Send + 'static,
) -> Result<Target, Failure> {
    let lost = |error| {
        Err(Failure::new(Code::Failed, format!("cannot open {location}: {error}"), "try again"))
    };
    in_time(location, async { tokio::task::spawn_blocking(open).await.unwrap_or_else(lost) }).await
}

impl Log {
    pub(super) async fn at(location: &Location) -> Result<Self, Failure> {
        let owned = location.clone();
        Self::read(open_with(location, move || Target::open(&owned)).await?, location).await
    }

    /// Like [`Self::at`], but creates a missing folder unless its volume is not mounted.
    pub(super) async fn create_at(
        location: &Location,
        data_dir: Option<PathBuf>,
    ) -> Result<Self, Failure> {
        let volume = Volume::new(location.clone(), data_dir);
        Self::read(open_with(location, move || volume.open_or_create()).await?, location).await
    }

    /// `target` must have been opened at `location`.
    async fn read(target: Target, location: &Location) -> Result<Self, Failure> {
        let read = async {
            let address = Address::resolve(location).await;
            // Without an inode, a bare mount point would match the leased folder and seem to have
            // an empty log. A renewal would then write an unbounded record there, and a restore
            // would retire every series.
            if address.lacks_inode() {
                let message = format!("the folder {location} can no longer be read");
                let next = "check that its volume is mounted";
                return Err(Failure::new(Code::Failed, message, next));
            }
            let objects = target.list(LEASES).await?;
            let names = objects.iter().filter_map(|object| {
                object.name.strip_suffix(".json").filter(|name| name.len() == 20)
            });
            // Ignore `u64::MAX`, because no record could be appended after it.
            let numbers: Vec<u64> = names
                .filter_map(|name| name.parse().ok())
                .filter(|number| *number < u64::MAX)
                .collect();
            let last_number = numbers.last().copied().unwrap_or(0);
            let mut log = Self { target, address, last_number, newest: None, damage: None };
            for number in numbers.into_iter().rev().take(LEASE_DAMAGED_RECORDS_MAX) {
                let what = format!("{} in {location}", key(number));
                let bytes = log
                    .target
                    .get_up_to(&key(number), BACKUP_MANIFEST_BYTES_MAX)
                    .await?
                    .unwrap_or_default();
                match Record::decode(&what, number, &bytes) {
                    Ok(record) => return Ok(Self { newest: Some(record), ..log }),
                    Err(damage) => log.damage = log.damage.or(Some(damage)),
                }
            }
            Ok(log)
        };
        in_time(location, read).await
    }

    /// Whether this target is a copy: its newest record names a different target as the place where
    /// it was written.
    pub(super) fn is_copy(&self) -> bool {
        self.newest.as_ref().is_some_and(|record| !record.target.is_same(&self.address))
    }

    /// Whether this log has an intact record `number` that names `target` as the place where it was
    /// written.
    pub(super) async fn has_record(&self, number: u64, target: &Address) -> Result<bool, Failure> {
        let key = key(number);
        let read = self.target.get_up_to(&key, BACKUP_MANIFEST_BYTES_MAX);
        let bytes = in_time(&self.address.location, read).await?.unwrap_or_default();
        Ok(Record::decode(&key, number, &bytes).is_ok_and(|record| record.target.is_same(target)))
    }

    /// Finds out whether the target refuses to create an object that exists.
    ///
    /// # Errors
    /// The target cannot be written at all.
    pub(super) async fn probe(&self) -> Result<Writes, Failure> {
        let location = &self.address.location;
        let create = || in_time(location, self.target.create(PROBE, PROBE_CONTENT.to_vec()));
        match create().await {
            Ok(false) => return Ok(Writes::Conditional),
            Ok(true) => {
                return Ok(if create().await? { Writes::Plain } else { Writes::Conditional });
            }
            Err(failure) if failure.code == Code::TimedOut => return Err(failure),
            Err(_) => {}
        }
        // The error does not show whether the store is down or only lacks conditional writes. Try a
        // plain write, which succeeds only in the second case.
        self.rewrite_probe().await?;
        Ok(if create().await == Ok(false) { Writes::Conditional } else { Writes::Plain })
    }

    /// Makes a plain write that changes nothing of value.
    pub(super) async fn rewrite_probe(&self) -> Result<(), Failure> {
        in_time(&self.address.location, self.target.put(PROBE, PROBE_CONTENT.to_vec())).await
    }

    /// Appends `record`, and returns its number, or `None` if another writer was first.
    ///
    /// `known` is the last record number that the ledger knows. The new number is always above
    /// `known`, so that a number is not used twice if the target has lost records.
    ///
    /// # Errors
    /// The write failed. The record may exist all the same.
    pub(super) async fn append(
        &self,
        record: Record,
        known: u64,
        writes: Writes,
    ) -> Result<Option<u64>, Failure> {
        let number = self.last_number.max(known).saturating_add(1);
        let key = key(number);
        let bytes = Record { number, ..record }.encode();
        let write = async {
            match writes {
                Writes::Conditional => self.target.create(&key, bytes.clone()).await.map(drop)?,
                Writes::Plain if self.target.head(&key).await?.is_some() => {}
                Writes::Plain => self.target.put(&key, bytes.clone()).await?,
            }
            // Read the object back to see who wrote it. A request that is retried after a lost
            // response reports a conflict with its own first attempt.
            let stored = self.target.get_up_to(&key, BACKUP_MANIFEST_BYTES_MAX).await?;
            // A volume may have been mounted or unmounted since the log was read. The record may
            // then be in the wrong folder, so the append does not count.
            let is_in_place = Address::resolve(&self.address.location).await == self.address;
            Ok((is_in_place && stored.is_some_and(|stored| stored == bytes)).then_some(number))
        };
        in_time(&self.address.location, write).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn folder_that_vanishes_after_it_was_opened_is_not_an_empty_log() {
        let volume = tempfile::tempdir().unwrap();
        let folder = volume.path().join("target");
        let location = Location::Folder(folder.clone());
        let target = Target::open_or_create(&location).unwrap();
        assert!(Log::at(&location).await.is_ok());

        std::fs::rename(folder, volume.path().join("unmounted")).unwrap();
        assert!(Log::read(target, &location).await.is_err());
    }
}
