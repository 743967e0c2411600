//! `SetLeases`: stores in the ledger the ceilings that the leader has recorded in the backup
//! target.

use super::{Step, done};
use crate::decision::{Decision, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::recovery::{LeaseChange, SerialLeases};
use crate::series::Series;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    change: &LeaseChange,
) -> Result<Decision, V::Error> {
    let mut totals = view.totals()?;
    if change.revision != totals.recovery.leases.revision {
        return Ok(Decision::refused(step.place, Refusal::LeaseStale));
    }
    let mut changes = Vec::new();
    if change.target != totals.recovery.leases.target {
        changes.extend(without_ceilings(view.series_list()?));
    }
    if change.target.is_some() {
        for (code, ceiling) in &change.ceilings {
            let Some(mut series) = view.get::<Series>(code)? else { continue };
            series.recovery.ceiling = series.end_number().min(*ceiling);
            changes.push(Change::Series(series));
        }
    }
    totals.recovery.leases = SerialLeases {
        revision: change.revision + 1,
        target: change.target.clone(),
        record: change.record,
    };
    changes.push(Change::Totals(Box::new(totals)));
    Ok(Decision::done(step.place, done(), changes))
}

pub(super) fn without_ceilings(all: Vec<Series>) -> impl Iterator<Item = Change> {
    all.into_iter().filter(|series| series.recovery.ceiling > 0).map(|mut series| {
        series.recovery.ceiling = 0;
        Change::Series(series)
    })
}
