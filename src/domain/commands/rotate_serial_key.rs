//! `RotateSerialKey`: sets the key of new series. Existing series keep theirs.
//!
//! The command names the key that it replaces, so two operators cannot overwrite each other
//! unnoticed. A replaced key never returns, because it may have leaked. The proposer checks that
//! every member holds the new key, which the ledger cannot know.

use super::Step;
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::serial_keys::{self, KeyRotation};
use crate::series::KeyCheck;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    from: KeyCheck,
    to: KeyCheck,
) -> Result<Decision, V::Error> {
    let mut totals = view.totals()?;
    if let Some(done) = totals.key_rotations.iter().find(|done| (done.from, done.to) == (from, to))
    {
        return Ok(Decision::replayed(done.place, Outcome::SerialKeyRotated));
    }
    let keys = serial_keys::of_ledger(view)?;
    if keys.contains(&to) {
        return Ok(Decision::refused(step.place, Refusal::SerialKeyReused));
    }
    if keys.last() != Some(&from) {
        return Ok(Decision::refused(step.place, Refusal::OtherSerialKey));
    }
    totals.key_rotations.push(KeyRotation { from, to, place: step.place });
    Ok(Decision::done(
        step.place,
        Outcome::SerialKeyRotated,
        vec![Change::Totals(Box::new(totals))],
    ))
}
