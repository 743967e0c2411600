//! The files that say who a node is and where its peers are: `NODE` has the format version, node id
//! and cluster, and `ADDRESSES` any member addresses that were set offline.

use std::path::Path;

use parking_lot::Mutex;
use prost::Message;
use stampede_domain::FeatureLevel;

use super::StorageError;
use super::codec::corrupt;
use super::files::{OpenedDir, io, read_file, replace_file, sync_dir};
use super::format::{format_of, level_of};
use crate::proto::{AddressChange, NodeIdentity};

pub(super) const NODE: &str = "NODE";
const ADDRESSES: &str = "ADDRESSES";

#[derive(Debug)]
pub(super) struct IdentityFile {
    dir: OpenedDir,
    /// A copy of the file's contents. Every peer call reads it, so this lock is never held while
    /// the file is written.
    durable: Mutex<NodeIdentity>,
    /// Serialises updates.
    writing: Mutex<()>,
}

impl IdentityFile {
    /// `found` is the file's contents, or the default if there is no file yet.
    pub(super) fn new(dir: OpenedDir, found: NodeIdentity) -> Self {
        Self { dir, durable: Mutex::new(found), writing: Mutex::new(()) }
    }

    pub(super) const fn dir(&self) -> &OpenedDir {
        &self.dir
    }

    pub(super) fn get(&self) -> NodeIdentity {
        self.durable.lock().clone()
    }

    /// Durably replaces the contents with the result of `change`. It writes nothing if the contents
    /// stay the same. Blocks.
    pub(super) fn update(
        &self,
        change: impl FnOnce(NodeIdentity) -> Result<NodeIdentity, StorageError>,
        before_rename: impl FnOnce(),
    ) -> Result<(), StorageError> {
        let _one_at_a_time = self.writing.lock();
        let new = change(self.get())?;
        if new != self.get() {
            replace_file(self.dir.checked_path()?, NODE, &new.encode_to_vec(), before_rename)?;
            *self.durable.lock() = new;
        }
        Ok(())
    }

    /// The level that a program must support to open the directory.
    pub(super) fn pledged_level(&self) -> FeatureLevel {
        level_of(self.durable.lock().format_version)
    }

    /// Raises the directory's format version to the version of `level`, and never lowers it.
    /// Blocks.
    pub(super) fn pledge(&self, level: FeatureLevel) -> Result<(), StorageError> {
        self.update(
            |old| {
                Ok(NodeIdentity { format_version: old.format_version.max(format_of(level)), ..old })
            },
            || (),
        )
    }
}

impl AddressChange {
    /// Returns the addresses that were set offline in the data directory `dir`, for this cluster.
    ///
    /// # Errors
    /// The file is unreadable or corrupt.
    pub fn load(dir: &Path, cluster_id: &str) -> Result<Option<Self>, StorageError> {
        let path = dir.join(ADDRESSES);
        let Some(bytes) = read_file(&path)? else { return Ok(None) };
        let change = Self::decode(bytes.as_slice())
            .map_err(|error| corrupt(&path.display().to_string(), error))?;
        Ok((change.cluster_id == cluster_id).then_some(change))
    }

    /// Replaces the addresses that were set offline, and syncs them. Blocks.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save(&self, dir: &Path) -> Result<(), StorageError> {
        replace_file(dir, ADDRESSES, &self.encode_to_vec(), || ())
    }

    /// # Errors
    /// The file does not exist or cannot be removed.
    pub fn remove(dir: &Path) -> Result<(), StorageError> {
        std::fs::remove_file(dir.join(ADDRESSES)).map_err(io("remove ADDRESSES"))?;
        sync_dir(dir)
    }
}
