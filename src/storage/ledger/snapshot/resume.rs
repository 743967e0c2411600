//! Cache of received tables, from which an interrupted snapshot transfer resumes.
//!
//! Each table is a hard link named after its hash, so it also serves a newer snapshot. Nothing
//! depends on the cache being durable or intact: a table that this process has not hashed is hashed
//! before it is used.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Instant;

use parking_lot::Mutex;

use super::loss::find_file;
use super::{RocksSnapshot, hash_file, is_table, remove};
use crate::files::{create_dir, io, list_dir};
use crate::proto::SnapshotFile;
use crate::{StorageError, limits};

/// The cache's directory.
pub(super) const RECEIVED_TABLES: &str = "incoming-tables";

pub(super) struct ReceivedTables {
    dir: PathBuf,
    /// This lock is also held while the directory changes, but never while a file is read.
    state: Mutex<State>,
}

struct State {
    /// The keys of the tables that this process has hashed.
    verified: HashSet<String>,
    used_at: Instant,
}

fn key_of(table: &SnapshotFile) -> String {
    format!("{:x}-{}", table.blake3, table.size_bytes)
}

impl ReceivedTables {
    pub(super) fn new(snapshots_dir: &Path) -> Self {
        let state = State { verified: HashSet::new(), used_at: Instant::now() };
        Self { dir: snapshots_dir.join(RECEIVED_TABLES), state: Mutex::new(state) }
    }

    /// Adds a table in `dir` that is verified and synced.
    pub(super) fn keep(&self, table: &SnapshotFile, dir: &Path) -> Result<(), StorageError> {
        let mut state = self.state.lock();
        let key = key_of(table);
        create_dir(&self.dir)?;
        remove_file(&self.dir.join(&key))?;
        fs::hard_link(dir.join(&table.name), self.dir.join(&key))
            .map_err(io("link a snapshot's file"))?;
        state.verified.insert(key);
        state.used_at = Instant::now();
        Ok(())
    }

    /// Hard-links each table that this node already has into the directory of `incoming`. It looks
    /// in the cache and in the node's `own` snapshot. Returns the files that must still be
    /// transferred.
    pub(super) fn link_into(
        &self,
        incoming: &RocksSnapshot,
        own: Option<&RocksSnapshot>,
    ) -> Result<Vec<SnapshotFile>, StorageError> {
        let dir = incoming.dir();
        let files = &incoming.manifest().files;
        self.retain(&files.iter().map(key_of).collect())?;
        let own = own.iter().flat_map(|own| {
            own.manifest().files.iter().map(|file| (key_of(file), own.dir().join(&file.name)))
        });
        let own: HashMap<String, PathBuf> = own.collect();
        let mut missing = Vec::new();
        for file in files {
            if !is_table(file) || !self.link(file, own.get(&key_of(file)), &dir)? {
                missing.push(file.clone());
            }
        }
        Ok(missing)
    }

    /// Returns false if there is no intact copy of the table.
    fn link(
        &self,
        table: &SnapshotFile,
        own: Option<&PathBuf>,
        dir: &Path,
    ) -> Result<bool, StorageError> {
        let key = key_of(table);
        let target = dir.join(&table.name);
        let cached = self.dir.join(&key);
        let is_verified = self.state.lock().verified.contains(&key);
        if is_verified {
            return Ok(fs::hard_link(cached, target).is_ok());
        }
        for source in [Some(&cached), own].into_iter().flatten() {
            if fs::hard_link(source, &target).is_ok()
                && hash_file(&target, &table.name).is_ok_and(|found| found == *table)
            {
                return self.keep(table, dir).map(|()| true);
            }
            remove_file(&target)?;
        }
        Ok(false)
    }

    /// Removes every table that is not in `keys`, so that the cache never outgrows one snapshot.
    fn retain(&self, keys: &HashSet<String>) -> Result<(), StorageError> {
        let mut state = self.state.lock();
        state.verified.retain(|key| keys.contains(key));
        state.used_at = Instant::now();
        create_dir(&self.dir)?;
        list_dir(&self.dir)?
            .iter()
            .filter(|key| !keys.contains(*key))
            .try_for_each(|key| remove_file(&self.dir.join(key)))
    }

    pub(super) fn clear(&self) {
        let mut state = self.state.lock();
        state.verified.clear();
        if !matches!(find_file(&self.dir), Ok(None)) {
            remove(&self.dir);
        }
    }

    /// Clears a cache that has been unused for too long. A transfer may never resume, for example
    /// if the next leader can send log entries instead.
    pub(super) fn clear_if_abandoned(&self, now: Instant) {
        let unused_for = now.saturating_duration_since(self.state.lock().used_at);
        if unused_for > limits::SNAPSHOT_RESUME_TIMEOUT {
            self.clear();
        }
    }
}

fn remove_file(path: &Path) -> Result<(), StorageError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(io("remove a received table")(error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}
