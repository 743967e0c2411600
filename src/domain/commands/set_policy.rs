//! `SetPolicy`: sets the refund terms of future voids. The version is the policy's id and must
//! follow the previous one, so two operators cannot overwrite each other unnoticed. Refunds that
//! are already due do not change.

use super::{Step, first_unequal};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::policy::{Policy, PolicyTerms};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    terms: PolicyTerms,
) -> Result<Decision, V::Error> {
    if let Some(known) = view.get::<Policy>(&terms.version())? {
        return Ok(match first_difference(&known.terms, &terms) {
            Some(field) => Decision::refused(step.place, Refusal::PolicyVersionReused { field }),
            None => Decision::replayed(known.set, Outcome::PolicySet),
        });
    }
    let mut totals = view.totals()?;
    if totals.policy_version.checked_add(1) != Some(terms.version()) {
        return Ok(Decision::refused(step.place, Refusal::PolicyVersionSkipped));
    }

    totals.policy_version = terms.version();
    let policy = Policy { terms, set: step.place, set_at: step.now };
    Ok(Decision::done(
        step.place,
        Outcome::PolicySet,
        vec![Change::Policy(policy), Change::Totals(Box::new(totals))],
    ))
}

fn first_difference(known: &PolicyTerms, terms: &PolicyTerms) -> Option<&'static str> {
    first_unequal([
        ("void_refund_percent", known.void_refund_percent() == terms.void_refund_percent()),
        ("void_window_ms", known.void_window_ms() == terms.void_window_ms()),
    ])
}
