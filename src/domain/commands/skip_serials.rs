//! `SkipSerials`: makes a gap of the numbers that a lost history may have issued.
//!
//! Unpaid orders keep their reservations, because there may be millions of orders to update. If an
//! order is paid and the gap has left too few stamps for it, the payment becomes a refund due.

use super::Step;
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::SeriesCode;
use crate::series::Series;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    code: SeriesCode,
    floor: u64,
) -> Result<Decision, V::Error> {
    let Some(mut series) = view.get::<Series>(&code)? else {
        return Ok(Decision::refused(step.place, Refusal::SeriesUnknown));
    };
    let gap = series.skip_to(floor);
    Ok(Decision::done(step.place, Outcome::SerialsSkipped(gap), vec![Change::Series(series)]))
}
