//! Commands of a drill: decides an action against a drill's ledger, by the same rules as any other.

use super::Step;
use crate::command::Action;
use crate::decision::Decision;
use crate::drill::DrillId;
use crate::ledger::{Change, LedgerView};
use crate::totals::Totals;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    drill: DrillId,
    action: &Action,
) -> Result<Decision, V::Error> {
    let ledger = view.drill(drill)?;
    let Decision { reply, mut changes } = super::decide(&ledger.as_ref(), step, None, action)?;
    // Advance the drill ledger's clock, which must not be behind any of that ledger's records.
    if let Some(Change::Totals(totals)) =
        changes.iter_mut().find(|change| matches!(change, Change::Totals(_)))
    {
        totals.ledger_time = step.now;
    } else if !changes.is_empty() {
        let totals = Totals { ledger_time: step.now, ..ledger.totals()? };
        changes.push(Change::Totals(Box::new(totals)));
    }
    Ok(Decision {
        reply,
        changes: changes.into_iter().map(|change| change.in_drill(drill)).collect(),
    })
}
