//! `OpenSeries`: puts a range of serial numbers on sale. [`SeriesTerms`] enforces the limits.
//!
//! The ranges of different series may overlap, because a stamp is identified by its series *and*
//! its number. A series must use the ledger's current serial key, and keeps it forever.

use super::{Step, first_unequal};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::serial_keys;
use crate::series::{Series, SeriesTerms};
use crate::totals::Totals;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    terms: &SeriesTerms,
) -> Result<Decision, V::Error> {
    if let Some(opened) = view.get::<Series>(&terms.code())? {
        return Ok(match first_difference(&opened, terms) {
            Some(field) => Decision::refused(step.place, Refusal::SeriesReused { field }),
            None => Decision::replayed(opened.opened, Outcome::SeriesOpened),
        });
    }
    if serial_keys::of_ledger(view)?.last().is_some_and(|current| *current != terms.key_check()) {
        return Ok(Decision::refused(step.place, Refusal::OtherSerialKey));
    }
    let mut series = Series::opened(terms, step.place);
    let totals = view.totals()?;
    let recovery = &totals.recovery;
    match terms.floor() {
        Some(floor) => _ = series.skip_to(floor),
        None if totals.is_restored() && !recovery.terms.knows_all_series => {
            return Ok(Decision::refused(step.place, Refusal::FloorRequired));
        }
        None => {}
    }
    // A restore may require a new serial key for new series, with two exceptions. A later restore
    // reopens the lost series under their old keys, before its own recovery begins. And a ledger
    // without a series has no key to replace.
    let is_restoring = totals.restored_at_index > recovery.began_at_index;
    if awaits_new_key(&totals) && !is_restoring && view.first_series()?.is_some() {
        return Ok(Decision::refused(step.place, Refusal::NewKeyRequired));
    }

    let mut changes = vec![Change::Series(series)];
    if totals.origin.is_none() && terms.origin().is_some() {
        changes.push(Change::Totals(Box::new(Totals { origin: terms.origin(), ..totals })));
    }
    Ok(Decision::done(step.place, Outcome::SeriesOpened, changes))
}

/// Whether the latest restore asked for a new serial key, and the key has not been rotated since.
pub(super) fn awaits_new_key(totals: &Totals) -> bool {
    let is_old = |rotation: &serial_keys::KeyRotation| {
        rotation.place.log_index < totals.recovery.began_at_index
    };
    totals.recovery.terms.needs_new_key && totals.key_rotations.last().is_none_or(is_old)
}

fn first_difference(opened: &Series, terms: &SeriesTerms) -> Option<&'static str> {
    first_unequal([
        ("first_number", opened.first_number == terms.first_number()),
        ("capacity", opened.capacity == terms.capacity()),
        ("face_value_idr", opened.face_value == terms.face_value()),
        ("payment_window_ms", opened.payment_window_ms == terms.payment_window_ms()),
        ("key_check", opened.key_check == terms.key_check()),
        ("floor", terms.floor().is_none_or(|floor| floor <= lowest_issuable(opened))),
    ])
}

/// Returns the lowest number that the series has issued or may issue. A repeated request with a
/// higher floor is refused, because the series does not respect that floor.
fn lowest_issuable(series: &Series) -> u64 {
    series.gaps.iter().fold(series.first_number.get(), |lowest, gap| {
        if gap.first == lowest { gap.end } else { lowest }
    })
}
