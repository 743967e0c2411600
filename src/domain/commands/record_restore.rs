//! `RecordRestore`: marks where a restored cluster leaves the old history. From then on a new
//! series needs a floor, because the lost history may have opened it too.

use super::Step;
use crate::decision::{Change, Decision, Outcome};
use crate::ledger::LedgerView;
use crate::totals::Totals;

pub(super) fn decide<V: LedgerView>(view: &V, step: Step) -> Result<Decision, V::Error> {
    let totals = Totals { restored_at_index: step.place.log_index, ..view.totals()? };
    Ok(Decision::done(step.place, Outcome::RestoreRecorded, vec![Change::Totals(totals)]))
}
