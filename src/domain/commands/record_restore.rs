//! `RecordRestore`: marks where a restored cluster leaves the old history. From then on a new
//! series needs a floor, because the lost history may have opened it too.

use super::Step;
use crate::decision::{Decision, Outcome};
use crate::ledger::{Change, LedgerView};
use crate::names::LedgerTime;
use crate::recovery::OpenRecovery;
use crate::refund::policy::day_of;
use crate::series::Origin;
use crate::totals::Totals;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    old_cluster: Origin,
    at_ms: u64,
) -> Result<Decision, V::Error> {
    let mut totals = Totals { restored_at_index: step.place.log_index, ..view.totals()? };
    // The lost history may have opened the first series with an origin.
    if step.rules.inherits_origin() {
        totals.origin.get_or_insert(old_cluster);
    }

    // A restore on a later day moves ledger time to that day before `Begin`, so that it books
    // nothing in a closed period. This is then the last entry with the time of the recovery point.
    let is_later_day = day_of(LedgerTime(at_ms)) > day_of(step.now);
    if step.rules.opens_recovery_at_restore() && is_later_day {
        let open = OpenRecovery { since_index: step.place.log_index, since: step.now };
        totals.recovery.open.get_or_insert(open);
    }

    Ok(Decision::done(step.place, Outcome::RestoreRecorded, vec![Change::Totals(Box::new(totals))]))
}
