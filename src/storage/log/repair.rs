//! Offline repair of a Raft log whose last write is damaged.
//!
//! The repair saves the damaged bytes under `repairs/` in the data directory, records that the node
//! may have lost data, and then truncates the write-ahead log. Each step is atomic and synced, and
//! the copy is named after its contents, so an interrupted repair can simply be repeated.

use std::fs::File;
use std::path::{Path, PathBuf};

use stampede_base::clock;
use stampede_domain::FeatureLevel;

use super::integrity::IntegrityFile;
use super::mark;
use super::recovery::{BadTail, find_bad_tail, verify_without_tail};
use crate::codec::corrupt;
use crate::data_dir::{self, DataDir, NodeIdentity, REPAIRS};
use crate::files::{create_dir_durably, replace_file};
use crate::format::level_of;
use crate::proto::{LogMark, Repair, RepairCause};
use crate::wal::{self, Tail};
use crate::{LogState, StorageError};

/// The examined log of a stopped node. The data directory stays locked until this is dropped.
pub struct LogRepair {
    pub identity: NodeIdentity,
    /// The state of the log without the damaged write.
    pub kept: LogState,
    /// `None` if the log needs no repair.
    pub damaged: Option<DamagedWrite>,
    /// A description of the synced data that the cut would lose, or `None` if no loss is known.
    pub lost: Option<String>,
    mark: LogMark,
    path: PathBuf,
    _lock: File,
}

/// A damaged last write, which extends to the end of its file.
pub struct DamagedWrite {
    pub file: PathBuf,
    pub offset: usize,
    pub bytes: Vec<u8>,
    copy_dir: PathBuf,
    copy_name: String,
}

impl LogRepair {
    /// Reads the whole log in the data directory `path`, and changes nothing.
    ///
    /// # Errors
    /// - [`StorageError::Unusable`] if `path` is not a data directory, or a node is using it.
    /// - [`StorageError::Corrupt`] if the log is damaged anywhere but in its last write.
    pub fn examine(path: &Path) -> Result<Self, StorageError> {
        let not_a_data_dir = || {
            StorageError::Unusable(format!(
                "{} is not a data directory: it has no NODE file",
                path.display()
            ))
        };
        let identity = DataDir::identity_at(path)?.ok_or_else(not_a_data_dir)?;
        let lock = data_dir::lock(path)?;
        let dir = path.join("log");
        if wal::files(&dir)?.is_empty() {
            return Err(corrupt("log", format_args!("{} has no write-ahead log", dir.display())));
        }
        let tail = find_bad_tail(&dir)?;
        tail.as_ref().map_or(Ok(()), BadTail::check_is_last_write)?;
        let damaged = tail
            .filter(|tail| tail.kind == Tail::DamagedLast)
            .map(|tail| DamagedWrite::new(tail, path));
        let kept = verify_without_tail(&dir, |_| Ok(()))?;
        let mark = mark::read(path)?.unwrap_or_default();
        let lost = mark.missing_from(&kept);
        if let (None, Some(lost)) = (&damaged, &lost) {
            return Err(corrupt("log", lost));
        }
        Ok(Self { identity, kept, damaged, lost, mark, path: path.to_owned(), _lock: lock })
    }

    /// Whether it is safe to start the node after a cut. It is safe from feature level 2, because
    /// the node then waits for its peers to repair it.
    pub fn rejoins_safely(&self) -> bool {
        level_of(self.identity.format_version) >= FeatureLevel::TWO
    }

    /// Saves a copy of the damaged write, if there is one, and cuts it from the log.
    ///
    /// # Errors
    /// A file cannot be written. The log is never cut before the copy is durable.
    pub fn cut(&self) -> Result<(), StorageError> {
        let Some(damaged) = &self.damaged else { return Ok(()) };
        create_dir_durably(&damaged.copy_dir)?;
        replace_file(&damaged.copy_dir, &damaged.copy_name, &damaged.bytes, || ())?;
        if self.rejoins_safely() {
            let cause =
                if self.lost.is_some() { RepairCause::LostWrites } else { RepairCause::TornWrite };
            let detail = "`stampede repair log` cut a damaged last write".to_owned();
            let repair = Repair {
                confirmed: true,
                ..Repair::new(cause, detail, clock::unix_ms()).with_mark(&self.mark)
            };
            IntegrityFile::open(&self.path)?.update(|record| record.begin(repair))?;
        }
        mark::replace(&self.path, &self.mark.clone().moved_to(&self.kept))?;
        wal::truncate(&damaged.file, damaged.offset)
    }
}

impl DamagedWrite {
    fn new(BadTail { file, offset, bytes, .. }: BadTail, data_dir: &Path) -> Self {
        let name = file.file_name().unwrap_or_default().display();
        let hash = blake3::hash(&bytes).to_hex();
        let copy_name = format!("{name}-{offset}-{hash:.16}.cut");
        Self { file, offset, bytes, copy_dir: data_dir.join(REPAIRS), copy_name }
    }

    /// The file in which [`LogRepair::cut`] saves the bytes.
    #[must_use]
    pub fn copy(&self) -> PathBuf {
        self.copy_dir.join(&self.copy_name)
    }
}
