//! Verification of a history in bounded memory: its audit records are replayed into a ledger on
//! disk, and the invariants are checked on the result. Every call blocks.
//!
//! A run can resume an earlier run's replay, however that run ended. The replay's audit head is a
//! hash of the records that the replay itself produced. If the history has the same hash at the
//! same index, it has the same records up to there, so they need not be replayed again. No
//! verification result is reused: each run checks the invariants on the whole ledger.

mod disk_replay;
pub(super) mod failure;
mod state_dir;
mod tables;

use std::path::Path;

use stampede_domain::invariants::Violation;
use stampede_domain::{KeyCheck, LedgerView, Totals, serial_keys};
pub use tables::violations_on_disk;

use self::disk_replay::DiskReplay;
use self::state_dir::{Head, StateDir};
use super::ScratchDir;
use crate::audit::{Chain, Replay, ReplayError};
use crate::codec::{decode_audit_entry, decode_audit_record};
use crate::{CommittedEntry, LedgerMeta, LedgerStore as _, LogPosition, StorageError};

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum VerifyError {
    /// The record at `index` breaks the chain or the rules.
    #[error("{cause}")]
    Record { index: u64, cause: ReplayError },
    #[error(
        "entry {index} differs from the one in the state folder: this history is another one, or \
         was rewritten"
    )]
    OtherHistory { index: u64 },
    #[error(
        "the history ends before entry {index}, which the state folder has: it is another one, \
         older, or truncated"
    )]
    EndsEarly { index: u64 },
    /// The verifier's own folder failed, which says nothing about the history.
    #[error(transparent)]
    Local(#[from] StorageError),
}

/// The state that a history leads to.
#[derive(Debug, Clone, PartialEq)]
pub struct Replayed {
    pub meta: LedgerMeta,
    pub totals: Totals,
    /// The check values of its serial keys.
    pub keys: Vec<KeyCheck>,
    /// Empty if all invariants hold.
    pub violations: Vec<Violation>,
}

impl Replayed {
    fn from_view<V: LedgerView>(
        view: &V,
        meta: LedgerMeta,
        violations: Vec<Violation>,
    ) -> Result<Self, V::Error> {
        Ok(Self { meta, totals: view.totals()?, keys: serial_keys::of_ledger(view)?, violations })
    }
}

enum Store {
    Memory(Box<Replay>),
    Disk(DiskReplay),
}

pub struct Verifier {
    // This field comes first, so that the store closes before its folder is unlocked or removed.
    store: Store,
    state_dir: Option<StateDir>,
    _scratch: Option<ScratchDir>,
    /// The audit heads from the state folder that have yet to be checked. The history must contain
    /// each of them.
    expected: Vec<Head>,
    resumed_after: Option<u64>,
    chain: Chain,
    last_index: Option<u64>,
    /// The first error, which every later call returns.
    failed: Option<VerifyError>,
}

impl Verifier {
    fn new(store: Store) -> Self {
        let expected = Vec::new();
        let chain = Chain::from_genesis();
        Self {
            store,
            state_dir: None,
            _scratch: None,
            expected,
            resumed_after: None,
            chain,
            last_index: None,
            failed: None,
        }
    }

    /// Holds the whole ledger in memory, for a machine without a writable disk.
    #[must_use]
    pub fn in_memory() -> Self {
        Self::new(Store::Memory(Box::default()))
    }

    /// Works in a temporary folder inside `parent`.
    ///
    /// # Errors
    /// `parent` is missing or not writable.
    pub fn temporary(parent: &Path) -> Result<Self, VerifyError> {
        let scratch = ScratchDir::create(parent)?;
        let store = Store::Disk(DiskReplay::open(scratch.path())?);
        Ok(Self { _scratch: Some(scratch), ..Self::new(store) })
    }

    /// Like [`Self::temporary`], but continues after the state in `checkpoint`, which it takes
    /// over. The caller must know that a replay leads to that state.
    pub fn starting_at(checkpoint: &Path, parent: &Path) -> Result<Self, VerifyError> {
        let scratch = ScratchDir::create(parent)?;
        let replay = DiskReplay::adopt(checkpoint, scratch.path())?;
        let LedgerMeta { applied, audit_head, .. } = replay.ledger.meta();
        Ok(Self {
            _scratch: Some(scratch),
            chain: applied
                .map_or_else(Chain::from_genesis, |position| Chain::behind(position, audit_head)),
            last_index: applied.map(|position| position.index),
            ..Self::new(Store::Disk(replay))
        })
    }

    /// Continues the replay in the state folder `dir`, or starts one there.
    ///
    /// # Errors
    /// [`StorageError::Unusable`] if the folder holds anything else, or is in use.
    pub fn resume(dir: &Path) -> Result<Self, VerifyError> {
        let state_dir = StateDir::open(dir)?;
        let verified = state_dir.verified()?;
        let replay = DiskReplay::open(&state_dir.replay_dir())?;
        let reached = Head::from_meta(&replay.ledger.meta());
        Ok(Self {
            state_dir: Some(state_dir),
            expected: verified.into_iter().chain(reached).collect(),
            resumed_after: reached.map(|head| head.index),
            chain: if reached.is_some() { Chain::from_anywhere() } else { Chain::from_genesis() },
            ..Self::new(Store::Disk(replay))
        })
    }

    /// The last index that an earlier run replayed. Records up to it are only hashed.
    #[must_use]
    pub const fn resumed_after(&self) -> Option<u64> {
        self.resumed_after
    }

    /// The caller must start feeding records at this log index or earlier.
    #[must_use]
    pub fn first_needed(&self) -> u64 {
        if self.resumed_after.is_none() {
            return 0;
        }
        self.expected.iter().map(|head| head.index).min().unwrap_or(0)
    }

    /// Takes the next record, given as its stored bytes. Its replay may wait for [`Self::flush`].
    ///
    /// # Errors
    /// The first fault of this record or an earlier one.
    pub fn feed(&mut self, bytes: &[u8]) -> Result<LogPosition, VerifyError> {
        self.unless_failed(|this| {
            let entry = this.follow(bytes).or_else(|error| {
                // An earlier fault comes first, and then damage anywhere in this record.
                this.flush()?;
                decode_audit_record(bytes).map_err(|damage| this.next_is_damaged(damage))?;
                Err(error)
            })?;
            let position = entry.position;
            let index = position.index;
            this.last_index = Some(index);
            match &mut this.store {
                _ if Some(index) <= this.resumed_after => {}
                Store::Memory(replay) => {
                    drop(replay.feed(bytes).map_err(|cause| VerifyError::Record { index, cause })?)
                }
                Store::Disk(replay) => replay.feed(entry, bytes)?,
            }
            Ok(position)
        })
    }

    fn follow(&mut self, bytes: &[u8]) -> Result<CommittedEntry, VerifyError> {
        let position =
            self.chain.follow_unread(bytes).map_err(|damage| self.next_is_damaged(damage))?;
        // Compare with `<=`, so that a history that starts after an expected head also fails.
        for Head { index, hash } in
            self.expected.extract_if(.., |head| head.index <= position.index)
        {
            if hash != self.chain.head() {
                return Err(VerifyError::OtherHistory { index });
            }
        }

        // A replay must reproduce the replies byte for byte, so they need no other check.
        let entry = if Some(position.index) > self.resumed_after {
            decode_audit_entry(bytes)
        } else {
            decode_audit_record(bytes).map(|record| record.entry())
        };
        entry.map_err(|damage| self.next_is_damaged(damage))
    }

    fn next_is_damaged(&self, damage: StorageError) -> VerifyError {
        let index = self.last_index.map_or(0, |last| last + 1);
        VerifyError::Record { index, cause: damage.into() }
    }

    /// Replays all records fed so far, and returns the position and the digest that they reach.
    ///
    /// # Errors
    /// As [`Self::feed`].
    pub fn flush(&mut self) -> Result<LedgerMeta, VerifyError> {
        self.unless_failed(|this| match &mut this.store {
            Store::Memory(replay) => Ok(replay.meta().clone()),
            Store::Disk(replay) => replay.flush().map(|()| replay.ledger.meta()),
        })
    }

    fn unless_failed<T>(
        &mut self,
        step: impl FnOnce(&mut Self) -> Result<T, VerifyError>,
    ) -> Result<T, VerifyError> {
        self.failed.clone().map_or(Ok(()), Err)?;
        step(self).inspect_err(|error| self.failed = Some(error.clone()))
    }

    /// Like [`Self::flush`], at the end of the history.
    fn end(&mut self) -> Result<LedgerMeta, VerifyError> {
        let meta = self.flush()?;
        self.expected
            .first()
            .map_or(Ok(meta), |head| Err(VerifyError::EndsEarly { index: head.index }))
    }

    /// Checks every invariant on the ledger that the records so far lead to.
    ///
    /// # Errors
    /// As [`Self::feed`], or the state folder has a longer history.
    pub fn check(&mut self) -> Result<Replayed, VerifyError> {
        let meta = self.end()?;
        match &mut self.store {
            Store::Memory(replay) => {
                Replayed::from_view(replay.ledger(), meta, replay.violations())
                    .map_err(|never| match never {})
            }
            Store::Disk(replay) => {
                let violations = replay.violations()?;
                Ok(Replayed::from_view(&replay.ledger.view(), meta, violations)?)
            }
        }
    }

    /// Ends a run that passed all of its checks. If there is a state folder, the run's audit head
    /// is saved there, and later runs accept only a history that contains this head.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn accept(mut self) -> Result<(), VerifyError> {
        if let (Some(head), Some(state_dir)) = (Head::from_meta(&self.end()?), &self.state_dir) {
            state_dir.set_verified(head)?;
        }
        Ok(())
    }

    /// Ends a run that failed. If the run added records to the replay in a state folder, the replay
    /// is removed, because those records could contradict the true history. The verified head
    /// stays.
    ///
    /// # Errors
    /// The state folder could not be written.
    pub fn reject(self) -> Result<(), StorageError> {
        drop(self.store);
        self.state_dir
            .filter(|_| self.last_index > self.resumed_after)
            .map_or(Ok(()), |dir| dir.discard_replay())
    }
}
