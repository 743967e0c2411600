//! Start-up of a node's stores: detects lost data, and prepares the directory for its repair.
//!
//! The order is always the same: record the evidence in `INTEGRITY`, keep the damaged bytes, cut
//! them, and only then lower the mark. After a crash at any step, the node either finds the same
//! evidence again or finds the record. Consensus does the rest (`docs/concepts/disk-faults.md`).

use std::sync::Arc;

use stampede_base::clock;
use stampede_base::planted::{self, DiskBug};

use super::kept_files::KeptFiles;
use crate::codec::corrupt;
use crate::data_dir::check_no_gap;
use crate::format::level_of;
use crate::log::integrity::IntegrityFile;
use crate::log::recovery::{self, BadTail};
use crate::log::{OpenedLog, mark};
use crate::proto::{Integrity, LogMark, Repair, RepairCause};
use crate::{
    DataDir, LedgerStore as _, LogPosition, MemoryBudget, NoRepair, OpenError, RepairPolicy,
    RocksLedger, RocksLog, StorageError, wal,
};

/// Every method blocks. Cheap to clone.
#[derive(Clone)]
pub struct SelfRepair {
    data: Arc<DataDir>,
    integrity: Arc<IntegrityFile>,
    policy: RepairPolicy,
}

impl SelfRepair {
    pub fn new(data: Arc<DataDir>, policy: RepairPolicy) -> Result<Self, StorageError> {
        Ok(Self { integrity: Arc::new(IntegrityFile::open(data.path())?), data, policy })
    }

    pub fn record(&self) -> Integrity {
        self.integrity.get()
    }

    /// The commit position in the log's mark, which outlives a corrupt store.
    pub fn committed(&self) -> Result<Option<LogPosition>, StorageError> {
        Ok(mark::read(self.data.path())?.and_then(|mark| mark.committed))
    }

    fn check(&self, record: &Integrity) -> Result<(), NoRepair> {
        let identity = self.data.identity();
        self.policy.check(record, identity.node_id, level_of(identity.format_version))
    }

    /// Returns the recorded repair that the node must carry out, if there is one.
    ///
    /// # Errors
    /// It may not, and so must not start.
    pub fn due(&self) -> Result<Option<Repair>, OpenError> {
        let record = self.record();
        let Some(repair) = record.unfinished() else { return Ok(None) };
        let error = match repair.cause() {
            RepairCause::OldCopy => StorageError::Unusable(repair.detail.clone()),
            _ => corrupt(&self.data.path().display().to_string(), &repair.detail),
        };
        match self.check(&record) {
            Ok(()) => Ok(Some(repair.clone())),
            // The node takes no part in Raft anyway, and must run to report the fork.
            Err(NoRepair::Forked) => Ok(None),
            Err(obstacle) => Err(OpenError::NotRepaired { error, obstacle }),
        }
    }

    /// Records a repair, unless the policy forbids it. Nothing changes then.
    pub fn begin(
        &self,
        cause: RepairCause,
        detail: String,
    ) -> Result<Result<(), NoRepair>, StorageError> {
        let repair = Repair::new(cause, detail, clock::unix_ms())
            .with_mark(&mark::read(self.data.path())?.unwrap_or_default());
        let mut planned = self.record();
        planned.begin(repair.clone());
        if let Err(obstacle) = self.check(&planned) {
            return Ok(Err(obstacle));
        }
        self.integrity.update(|record| record.begin(repair)).map(Ok)
    }

    /// Replaces the stores with empty ones, for the repair with this number.
    pub fn set_aside(&self, number: u64, spare_bytes: u64) -> Result<(), StorageError> {
        let path = self.data.path();
        let mark = mark::read(self.data.path())?.unwrap_or_default();
        let update = |change: &dyn Fn(&mut Repair)| {
            self.integrity.update(|it| it.repairs.last_mut().map_or((), change))
        };
        update(&|repair| repair.had_synced(mark.term, mark.synced))?;
        let kept = KeptFiles::create(path, number)?;
        kept.move_stores()?;
        kept.make_room(spare_bytes)?;
        self.data.create_stores()?;
        mark::replace(path, &LogMark { members: mark.members.clone(), ..LogMark::default() })?;
        update(&|repair| repair.must_set_aside = false)
    }

    /// Opens the stores of a starting node.
    ///
    /// # Errors
    /// [`OpenError::Other`] with [`StorageError::Corrupt`] means that only new stores can help.
    pub fn open_stores(&self, memory: MemoryBudget) -> Result<(RocksLog, RocksLedger), OpenError> {
        if planted::disables_repair() {
            return self.data.open_log_and_ledger(memory);
        }
        let log = self.open_log(memory)?;
        let ledger = self.data.open_ledger(memory)?;
        match check_no_gap(&log.read_state()?, &ledger.meta()) {
            Ok(()) => Ok((log, ledger)),
            Err(gap) => Err(OpenError::Gap(gap)),
        }
    }

    fn open_log(&self, memory: MemoryBudget) -> Result<RocksLog, OpenError> {
        self.data.require_log()?;
        let path = self.data.path();
        let found = mark::read(self.data.path())?;
        // Releases that wrote no mark did not record their starts either.
        let is_mark_lost = found.is_none() && !self.record().starts.is_empty();
        let mark = found.filter(|_| !DiskBug::IgnoreLostTail.is_active()).unwrap_or_default();
        let tail = recovery::find_bad_tail(&self.data.log_path())?;
        if let Some(tail) = &tail {
            self.cut(tail, &mark)?;
        }
        let log = OpenedLog::open(&self.data.log_path(), memory)?;
        match mark.missing_from(&log.state) {
            _ if tail.is_some() => {}
            // The last start recorded this loss, and crashed before it lowered the mark.
            Some(_)
                if self
                    .record()
                    .unfinished()
                    .is_some_and(|it| it.clone().with_mark(&mark) == *it) => {}
            Some(lost) => self.begin_for_loss(lost)?,
            None if is_mark_lost || mark.tail_dropped => {
                let detail = if is_mark_lost {
                    "the log's mark is missing or damaged"
                } else {
                    "the log had a bad tail"
                };
                // Nothing is known to be lost, so a node that may not repair itself goes on.
                let _declined = self.begin(RepairCause::TornWrite, detail.to_owned())?;
            }
            None => {}
        }
        Ok(log.start(path, mark, (self.integrity.clone(), self.policy))?)
    }

    fn begin_for_loss(&self, lost: String) -> Result<(), OpenError> {
        let error = corrupt("log", &lost);
        self.begin(RepairCause::LostWrites, lost)?
            .map_err(|obstacle| OpenError::NotRepaired { error, obstacle })
    }

    /// Cuts `tail` from the log after recording a repair, or leaves it for RocksDB to drop.
    fn cut(&self, tail: &BadTail, mark: &LogMark) -> Result<(), OpenError> {
        if DiskBug::IgnoreLostTail.is_active() {
            return Ok(wal::truncate(&tail.file, tail.offset)?);
        }
        let lost = match tail.check_is_last_write() {
            Ok(()) => mark.missing_from(&recovery::state_without_tail(&self.data.log_path())?),
            Err(_) => Some(format!("{tail} are damaged, and are more than the last write")),
        };
        let (cause, detail) = match &lost {
            Some(lost) => (RepairCause::LostWrites, lost.clone()),
            None => (RepairCause::TornWrite, format!("{tail} are not a whole write")),
        };
        if let Err(obstacle) = self.begin(cause, detail)? {
            let refuse = |error| OpenError::NotRepaired { error, obstacle };
            tail.check_is_last_write().map_err(refuse)?;
            tail.check_is_unfinished()?;
            return lost.map_or_else(
                || recovery::check_droppable(Some(tail)),
                |lost| Err(refuse(corrupt("log", lost))),
            );
        }
        let number = self.record().unfinished().map_or(0, |repair| repair.number);
        KeptFiles::create(self.data.path(), number)?.save_tail(tail)?;
        Ok(wal::truncate(&tail.file, tail.offset)?)
    }
}
