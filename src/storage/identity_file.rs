//! The `NODE` file of a data directory: its format version, node id and cluster.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use prost::Message;

use super::StorageError;
use super::files::replace_file;
use super::format::{format_of, level_of};
use crate::domain::FeatureLevel;
use crate::proto::storage::NodeIdentity;

pub(super) const NODE: &str = "NODE";

#[derive(Debug)]
pub(super) struct IdentityFile {
    dir: PathBuf,
    /// The contents on disk. Every peer call reads them, so this is never locked during a write.
    durable: Mutex<NodeIdentity>,
    /// Serialises updates.
    writing: Mutex<()>,
}

impl IdentityFile {
    /// `found` is the file's contents, or the default if there is no file yet.
    pub(super) fn new(dir: &Path, found: NodeIdentity) -> Self {
        Self { dir: dir.to_owned(), durable: Mutex::new(found), writing: Mutex::new(()) }
    }

    pub(super) fn get(&self) -> NodeIdentity {
        self.durable.lock().clone()
    }

    /// Durably replaces the contents with the result of `change`, unless they are equal. Blocks.
    pub(super) fn update(
        &self,
        change: impl FnOnce(NodeIdentity) -> Result<NodeIdentity, StorageError>,
        before_rename: impl FnOnce(),
    ) -> Result<(), StorageError> {
        let _one_at_a_time = self.writing.lock();
        let new = change(self.get())?;
        if new != self.get() {
            replace_file(&self.dir, NODE, &new.encode_to_vec(), before_rename)?;
            *self.durable.lock() = new;
        }
        Ok(())
    }

    /// The level that a program must support to open the directory.
    pub(super) fn pledged_level(&self) -> FeatureLevel {
        level_of(self.durable.lock().format_version)
    }

    /// Raises the format to that of `level`, if it is lower. Blocks.
    pub(super) fn pledge(&self, level: FeatureLevel) -> Result<(), StorageError> {
        self.update(|old| Ok(NodeIdentity { format_version: old.format_version.max(format_of(level)), ..old }), || ())
    }
}
