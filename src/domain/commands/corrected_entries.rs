//! Corrected entries: the rule that refuses a repeat of an entry that was corrected, and
//! `AllowEntry`, by which a clerk ends that refusal.
//!
//! A repeat may come from any source and at any time: a node that was paused, a bank's file, or a
//! gateway's notification. So the rule is checked for every command that would take effect.

use std::collections::BTreeSet;
use std::iter::once;

use super::{Step, find_payment};
use crate::command::Action;
use crate::decision::{Decision, Refusal};
use crate::description::Effect;
use crate::event::Transfer;
use crate::ledger::payment_ids::without_prefix;
use crate::ledger::{Change, LedgerView};
use crate::limits;
use crate::names::{PaymentName, Place, Rupiah};
use crate::payment::clerk_record::{ClerkRecord, CorrectedEntry, EntryContent};
use crate::payment::{Correction, PaymentDetails, PaymentReport};
use crate::refund::command::RefundOutcome;

/// Returns the changes that keep `corrected` under each id of the payment `name`.
pub(super) fn keep<V: LedgerView>(
    view: &V,
    name: &PaymentName,
    corrected: &CorrectedEntry,
) -> Result<Vec<Change>, V::Error> {
    change_records(view, name, corrected, |entries| {
        if entries.len() == limits::CORRECTED_ENTRIES_MAX {
            entries.remove(0);
        }
        entries.push(corrected.clone());
    })
}

/// Forgets the corrected entry at the position `entry`, so that it can be recorded again.
pub(super) fn allow<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    entry: Place,
) -> Result<Decision, V::Error> {
    let done = RefundOutcome::Done.into();
    if view.get::<Correction>(&entry)?.is_none_or(|correction| correction.payment != *name) {
        return Ok(Decision::refused(step.place, Refusal::EntryUnknown));
    }
    let Some(corrected) = corrected_under(view, name)?.into_iter().find(|it| it.entry == entry)
    else {
        return Ok(Decision::replayed(step.place, done));
    };

    let forget = |entries: &mut Vec<CorrectedEntry>| entries.retain(|it| it.entry != entry);
    Ok(Decision::done(step.place, done, change_records(view, name, &corrected, forget)?))
}

/// Returns the refusal for a command that repeats a corrected entry.
pub(super) fn refusal<V: LedgerView>(
    view: &V,
    step: Step,
    action: &Action,
) -> Result<Option<Refusal>, V::Error> {
    if let Action::RecordPayment(report) = action {
        return payment_refusal(view, report);
    }
    if let Effect::RestoredSale(sale) = action.describe().effect {
        return payment_refusal(view, &sale.report());
    }

    let Some(Transfer { payment: name, amount, reference }) = action.as_settlement() else {
        return Ok(None);
    };
    let Some(payment) = find_payment(view, step, name)? else { return Ok(None) };
    let content = EntryContent::Settlement { amount, reference: reference.clone() };
    let is_repeat = corrected_under(view, &payment.name)?.iter().any(|it| it.content == content);
    Ok(is_repeat.then_some(Refusal::SettlementCorrected))
}

/// The ids of a report are matched as in [`super::record_payment::find_recorded`].
fn payment_refusal<V: LedgerView>(
    view: &V,
    report: &PaymentReport,
) -> Result<Option<Refusal>, V::Error> {
    let PaymentReport { ref name, order, amount, ref details } = *report;
    let is_repeat_of = |it: &CorrectedEntry| {
        // A gateway's own report of the payment may lack the fee.
        let fee = match it.content {
            EntryContent::Payment { fee, .. } if details.fee == Rupiah::ZERO => fee,
            _ => details.fee,
        };
        it.content == EntryContent::Payment { order, amount, fee }
            && !is_other_transaction(it, details)
    };

    for id in once(&name.payment_id).chain(&details.exclusive_id) {
        let corrected = corrected_under(view, &name.with_id(id.clone()))?;
        if corrected.iter().any(is_repeat_of) {
            return Ok(Some(Refusal::PaymentCorrected));
        }
    }

    // Two payments may share one of the `other_ids`, so only a payment's own id counts here.
    for id in &details.other_ids {
        let record = view.get::<ClerkRecord>(&without_prefix(&name.with_id(id.clone())))?;
        if record.iter().flat_map(ClerkRecord::own_entries).any(is_repeat_of) {
            return Ok(Some(Refusal::PaymentCorrected));
        }
    }
    Ok(None)
}

/// Whether the report is of a further transaction under the corrected payment's id.
fn is_other_transaction(corrected: &CorrectedEntry, report: &PaymentDetails) -> bool {
    let CorrectedEntry { payment_id, aliases, .. } = corrected;
    let is_unknown = |id| id != payment_id && !aliases.contains(id);
    !aliases.is_empty() && report.exclusive_id.as_ref().is_some_and(is_unknown)
}

fn corrected_under<V: LedgerView>(
    view: &V,
    name: &PaymentName,
) -> Result<Vec<CorrectedEntry>, V::Error> {
    let record = view.get::<ClerkRecord>(&without_prefix(name))?;
    Ok(record.map(|record| record.corrected).unwrap_or_default())
}

/// Applies `change` to the corrected entries under each id that `corrected` has.
fn change_records<V: LedgerView>(
    view: &V,
    name: &PaymentName,
    corrected: &CorrectedEntry,
    change: impl Fn(&mut Vec<CorrectedEntry>),
) -> Result<Vec<Change>, V::Error> {
    let ids = once(&corrected.payment_id).chain(&corrected.aliases);
    let keys: BTreeSet<_> = ids.map(|id| without_prefix(&name.with_id(id.clone()))).collect();

    let mut changes = Vec::new();
    for key in keys {
        let mut record = view.get::<ClerkRecord>(&key)?.unwrap_or_else(|| ClerkRecord::empty(key));
        change(&mut record.corrected);
        changes.push(Change::ClerkRecord(Box::new(record)));
    }
    Ok(changes)
}
