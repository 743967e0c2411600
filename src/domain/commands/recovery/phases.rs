//! `Begin`, `Resume` and `Finish`: the phases of a recovery.

use super::{Step, done, set_leases};
use crate::commands::open_series::awaits_new_key;
use crate::decision::{Decision, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::Rupiah;
use crate::recovery::{OpenRecovery, RecoveryTerms, SerialLeases};

pub(super) fn begin<V: LedgerView>(
    view: &V,
    step: Step,
    terms: RecoveryTerms,
) -> Result<Decision, V::Error> {
    let mut totals = view.totals()?;
    let series = view.series_list()?;
    // Count the stamps that may be on a lost document. A stamp that got a replacement serial still
    // counts, because an earlier lost history may have used its original serial.
    let used = totals.stampings.saturating_sub(totals.recovery.counts.surplus_stamps);
    let replacements: u64 = series.iter().map(|series| series.recovery.replacements).sum();
    let stamps = totals.serials_issued.saturating_sub(used) + replacements;
    let face_value =
        series.iter().map(|series| series.face_value.as_idr()).max().unwrap_or_default();
    let value = Rupiah::from_idr(stamps.saturating_mul(face_value)).min(totals.issued_value());

    let needs_new_key = terms.needs_new_key || awaits_new_key(&totals);
    let recovery = &mut totals.recovery;
    recovery.counts.unconfirmed_stamps = stamps;
    recovery.counts.unconfirmed_value = value;
    recovery.began_at_index = step.place.log_index;
    recovery.terms = RecoveryTerms {
        is_rehearsal: terms.is_rehearsal || recovery.terms.is_rehearsal,
        needs_new_key,
        ..terms
    };
    recovery
        .open
        .get_or_insert(OpenRecovery { since_index: step.place.log_index, since: step.now });
    recovery.leases =
        SerialLeases { revision: recovery.leases.revision + 1, target: None, record: 0 };
    let changes = set_leases::without_ceilings(series).chain([Change::Totals(Box::new(totals))]);
    Ok(Decision::done(step.place, done(), changes.collect()))
}

pub(super) fn resume<V: LedgerView>(view: &V, step: Step) -> Result<Decision, V::Error> {
    let mut totals = view.totals()?;
    if !totals.recovery.has_begun() {
        return Ok(Decision::refused(step.place, Refusal::NotRestored));
    }
    if !std::mem::take(&mut totals.recovery.terms.holds_traffic) {
        return Ok(Decision::replayed(step.place, done()));
    }
    Ok(Decision::done(step.place, done(), vec![Change::Totals(Box::new(totals))]))
}

pub(super) fn finish<V: LedgerView>(view: &V, step: Step) -> Result<Decision, V::Error> {
    let mut totals = view.totals()?;
    let recovery = &mut totals.recovery;
    if !recovery.has_begun() {
        return Ok(Decision::refused(step.place, Refusal::NotRestored));
    }
    // Traffic must resume first. Otherwise the gateways would deliver the held payments only after
    // the recovery, when a payment no longer waits for its lost order.
    if recovery.terms.holds_traffic {
        return Ok(Decision::refused(step.place, Refusal::TrafficHeld));
    }
    let Some(open) = recovery.open.take() else {
        return Ok(Decision::replayed(step.place, done()));
    };
    recovery.finished_at = step.now;
    let open_for_ms = step.now.0.saturating_sub(open.since.0);
    recovery.void_delay_ms = recovery.void_delay_ms.saturating_add(open_for_ms);
    Ok(Decision::done(step.place, done(), vec![Change::Totals(Box::new(totals))]))
}
