//! Replay of the audit trail. Every entry is applied again to an in-memory ledger and must produce
//! exactly the recorded bytes, which shows that the history obeys the ledger's rules. Those
//! are the rules of the feature level in force at the entry, which the history itself raises.

use std::convert::Infallible;

use stampede_domain::invariants::{self, Violation};
use stampede_domain::{FeatureLevel, MemoryLedger, Overlay, Place};

use super::{AuditRecord, AuditedCommand, Chain};
use crate::{LedgerMeta, StorageError, apply_entry};

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ReplayError {
    /// The chain is broken.
    #[error(transparent)]
    Damaged(#[from] StorageError),
    #[error("command {place}: recorded as {recorded}, but the replay gives {ruled}")]
    Differs { place: Place, recorded: String, ruled: String },
    #[error("entry {index}: the recorded {what} differs from the replay")]
    EntryDiffers { index: u64, what: &'static str },
    #[error(
        "entry {index} raises the feature level to {level}, whose rules this program lacks: \
         verify with a newer one"
    )]
    LevelUnsupported { index: u64, level: FeatureLevel },
}

/// An in-memory ledger that is rebuilt from audit records, starting at index 0.
#[derive(Debug, Default)]
pub struct Replay {
    meta: LedgerMeta,
    ledger: MemoryLedger,
}

impl Replay {
    /// The position, state digest and audit head reached so far.
    #[must_use]
    pub fn meta(&self) -> &LedgerMeta {
        &self.meta
    }

    #[must_use]
    pub fn ledger(&self) -> &MemoryLedger {
        &self.ledger
    }

    /// Applies the next record, given as its stored bytes.
    ///
    /// # Errors
    /// The record breaks the chain, or replaying its commands gives a different result. The caller
    /// must then discard the replay.
    pub fn feed(&mut self, bytes: &[u8]) -> Result<AuditRecord, ReplayError> {
        let mut chain = match self.meta.applied {
            None => Chain::from_genesis(),
            Some(applied) => Chain::behind(applied, self.meta.audit_head),
        };
        let record = chain.follow(bytes)?;
        let mut meta = self.meta.clone();
        let Ok(applied) = self.apply(&mut meta, &record);
        if applied != bytes {
            return Err(difference(&record, &applied));
        }
        if meta.cluster.level > FeatureLevel::LATEST {
            return Err(ReplayError::LevelUnsupported {
                index: record.position.index,
                level: meta.cluster.level,
            });
        }
        self.meta = meta;
        Ok(record)
    }

    /// Applies the record's entry and returns the audit record that results.
    fn apply(
        &mut self,
        meta: &mut LedgerMeta,
        record: &AuditRecord,
    ) -> Result<Vec<u8>, Infallible> {
        let applied = apply_entry(&mut Overlay::new(&self.ledger), meta, &record.entry())?;
        applied.edits.into_iter().for_each(|edit| self.ledger.absorb(edit.after));
        Ok(applied.audit.value)
    }

    /// Checks every invariant on the current ledger. Empty if all hold.
    #[must_use]
    pub fn violations(&self) -> Vec<Violation> {
        invariants::violations(&self.ledger)
    }
}

/// Describes how the record that a replay produced differs from the recorded one.
pub(crate) fn difference(recorded: &AuditRecord, applied: &[u8]) -> ReplayError {
    let index = recorded.position.index;
    let ruled = match crate::codec::decode_audit_record(applied) {
        Ok(ruled) => ruled,
        Err(error) => return error.into(),
    };
    let pairs = recorded.body.commands().iter().zip(ruled.body.commands());
    let differs = (0..).zip(pairs).find(|(_, (recorded, ruled))| recorded != ruled);
    if let Some((offset, (recorded, ruled))) = differs {
        let place = Place { log_index: index, offset };
        return ReplayError::Differs {
            place,
            recorded: describe_outcome(recorded),
            ruled: describe_outcome(ruled),
        };
    }
    let what = if recorded.ledger_time == ruled.ledger_time { "encoding" } else { "time" };
    ReplayError::EntryDiffers { index, what }
}

fn describe_outcome(audited: &AuditedCommand) -> String {
    let replayed = if audited.reply.replayed { ", replayed" } else { "" };
    format!(
        "{:?} at {}{replayed}, {} expired",
        audited.reply.outcome,
        audited.reply.place,
        audited.expired.len()
    )
}
