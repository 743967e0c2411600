//! `RecordSeal`: adds a sealed file to those that verify with a stamp.
//!
//! The ledger cannot check that the file was made from the document, so only a sealer may record a
//! seal. Otherwise a portal could make one stamp verify on several documents.

use crate::commands::Step;
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::stamping::{Seal, SealedFile, Seals};

/// Records the seal, unless the stamp already has `seals_max` of them. A recovery receipt gets a
/// higher limit, because its file already exists and must verify.
pub(in crate::commands) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    SealedFile { series, number, document, file }: SealedFile,
    seals_max: u32,
) -> Result<Decision, V::Error> {
    if view.stamping_with(series, number)?.is_none_or(|stamping| stamping.document != document) {
        return Ok(Decision::refused(step.place, Refusal::StampNotOnDocument));
    }
    let mut seals = view.get::<Seals>(&(series, number))?.unwrap_or(Seals {
        series,
        number,
        files: Vec::new(),
    });
    let mut count = 0;
    for earlier in &seals.files {
        count += 1;
        if earlier.file == file {
            return Ok(Decision::replayed(earlier.place, Outcome::SealRecorded { count }));
        }
    }
    if count >= seals_max {
        return Ok(Decision::refused(step.place, Refusal::SealsFull));
    }
    seals.files.push(Seal { file, place: step.place, at: step.now });
    Ok(Decision::done(
        step.place,
        Outcome::SealRecorded { count: count + 1 },
        vec![Change::Seals(seals)],
    ))
}
