//! State folder, which keeps a replay from one verification to the next.
//!
//! ```text
//! STAMPEDE-VERIFIED  the log index and audit head of the last run that passed; empty before one
//! LOCK
//! replay/            the replayed ledger, which may be ahead of that index or behind it
//! discarded/         a replay that is being removed
//! ```

use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use crate::codec::corrupt;
use crate::data_dir::lock;
use crate::files::{io, list_dir, read_file, remove_dir, replace_file, sync_dir};
use crate::{AuditHash, LedgerMeta, StorageError};

const VERIFIED: &str = "STAMPEDE-VERIFIED";
const DISCARDED: &str = "discarded";

/// An audit head and its log index.
#[derive(Clone, Copy)]
pub(super) struct Head {
    pub(super) index: u64,
    pub(super) hash: AuditHash,
}

impl Head {
    pub(super) fn from_meta(meta: &LedgerMeta) -> Option<Self> {
        meta.applied.map(|applied| Self { index: applied.index, hash: meta.audit_head })
    }

    fn parse(line: &[u8]) -> Option<Self> {
        let (index, hash) = str::from_utf8(line).ok()?.trim_end().split_once(' ')?;
        Some(Self {
            index: index.parse().ok()?,
            hash: AuditHash(hex::decode(hash).ok()?.try_into().ok()?),
        })
    }
}

pub(super) struct StateDir {
    path: PathBuf,
    _lock: File,
}

impl StateDir {
    /// Locks `path`, which must be missing, empty or a state folder.
    pub(super) fn open(path: &Path) -> Result<Self, StorageError> {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(path)
            .map_err(io("create the state folder"))?;
        let names = list_dir(path)?;
        if !names.iter().any(|name| name == VERIFIED) {
            if let Some(name) = names.iter().find(|name| *name != "lost+found") {
                return Err(StorageError::Unusable(format!(
                    "{} is not a state folder: it contains {name}",
                    path.display()
                )));
            }
            File::create_new(path.join(VERIFIED)).map_err(io("create a file"))?;
            sync_dir(path)?;
        }
        let lock = lock(path)?;
        remove_dir(&path.join(DISCARDED))?;
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    pub(super) fn replay_dir(&self) -> PathBuf {
        self.path.join("replay")
    }

    pub(super) fn verified(&self) -> Result<Option<Head>, StorageError> {
        let line = read_file(&self.path.join(VERIFIED))?.filter(|line| !line.is_empty());
        line.map(|line| {
            Head::parse(&line).ok_or_else(|| corrupt(VERIFIED, "it is not a log index and a hash"))
        })
        .transpose()
    }

    pub(super) fn set_verified(&self, Head { index, hash }: Head) -> Result<(), StorageError> {
        replace_file(&self.path, VERIFIED, format!("{index} {hash}\n").as_bytes(), || ())
    }

    /// Removes the replay, which must be closed. Its folder is renamed first, so that a crash
    /// cannot leave a partly deleted replay for the next run.
    pub(super) fn discard_replay(&self) -> Result<(), StorageError> {
        fs::rename(self.replay_dir(), self.path.join(DISCARDED))
            .map_err(io("rename a directory"))?;
        sync_dir(&self.path)?;
        remove_dir(&self.path.join(DISCARDED))
    }
}
