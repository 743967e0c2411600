//! `RestoreStamping` and `RestoreSeal`: put a code back on the document that it is printed on, and
//! on a file that was sealed from that document.
//!
//! A stamping uses one of the order's stamps. If the buyer has used or lost them all meanwhile, the
//! document still verifies, and the stamp counts as a loss. If the document has been stamped again,
//! it has already used a stamp, and keeps both codes.

use stampede_base::planted::RestoreBug::IgnoreReceipts;
use stampede_base::return_if_planted;

use super::restore_sale::{SerialUse, serial_use};
use super::{Step, done};
use crate::commands::series_of_order;
use crate::commands::stamping::record_seal;
use crate::decision::{Decision, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::limits;
use crate::order::{Order, OrderState};
use crate::planted;
use crate::recovery::{LostStamping, RecoveryCounts};
use crate::series::{SerialRange, Series};
use crate::stamping::reference::stamping_key;
use crate::stamping::{SealedFile, SerialOrigin, Stamping, StampingRecovery};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    lost: LostStamping,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let Some(mut series) = view.get::<Series>(&lost.series)? else {
        return refused(Refusal::SeriesUnknown);
    };
    let Some(mut order) = view.get::<Order>(&lost.order)? else {
        return refused(Refusal::OrderUnknown);
    };
    let earlier =
        view.get::<Stamping>(&(lost.order, stamping_key(lost.document, lost.reference)))?;
    if let Some(earlier) = earlier
        .filter(|earlier| earlier.serials().any(|serial| serial == (lost.series, lost.number)))
    {
        return Ok(Decision::replayed(earlier.place, done()));
    }
    let mut totals = view.totals()?;
    let is_unconfirmed =
        totals.recovery.is_unconfirmed(&order, &series_of_order(view, order.series)?);
    let is_free = if order.holds(lost.series, lost.number) {
        // The order must be unconfirmed, so that its later stampings get replacement serials. Any
        // other order uses its own serials, and could put this serial on a second document.
        is_unconfirmed && view.document(lost.series, lost.number)?.is_none()
    } else {
        serial_use(view, &series, SerialRange::one(lost.series, lost.number), order.id)?
            == SerialUse::Free
    };
    // An earlier release accepted any digest, even one that equals a derived key. So the stamping
    // under this key may be for another document.
    let is_other = earlier.is_some_and(|earlier| earlier.document != lost.document);
    if !totals.recovery.has_begun() || !is_free || is_other {
        return refused(Refusal::ReceiptConflict);
    }
    return_if_planted!(IgnoreReceipts.is_active(), Ok(Decision::replayed(step.place, done())));

    let mut changes = Vec::new();
    let stamping = if let Some(mut earlier) = earlier {
        let Some(free) = earlier.recovery.others.iter_mut().find(|other| other.is_none()) else {
            return refused(Refusal::ReceiptConflict);
        };
        *free = Some((lost.series, lost.number));
        earlier
    } else {
        let origin = use_stamp(&mut order, &mut totals.recovery.counts);
        changes.extend((origin == SerialOrigin::Restored).then(|| Change::Order(order.clone())));
        totals.stampings += 1;
        let LostStamping { order, document, series, number, at, reference } = lost;
        let recovery = StampingRecovery { origin, ..StampingRecovery::default() };
        Stamping {
            order,
            document,
            series,
            number,
            place: step.place,
            at: at.min(step.now),
            recovery,
            reference,
        }
    };
    if series.retire_if_reached(lost.number.get()) {
        changes.push(Change::Series(series));
    }
    let counts = &mut totals.recovery.counts;
    counts.stampings_restored += 1;
    if is_unconfirmed {
        counts.unconfirmed_stamps = counts.unconfirmed_stamps.saturating_sub(1);
        counts.unconfirmed_value = counts.unconfirmed_value.minus_or_zero(order.value_of(1));
    }
    changes.extend([Change::Stamping(stamping), Change::Totals(Box::new(totals))]);
    Ok(Decision::done(step.place, done(), changes))
}

pub(super) fn restore_seal<V: LedgerView>(
    view: &V,
    step: Step,
    sealed: SealedFile,
) -> Result<Decision, V::Error> {
    let decision = record_seal::decide(view, step, sealed, limits::SEALS_RESTORED_MAX)?;
    // Put a missing seal back only if the ledger was restored. No other ledger can have lost a
    // seal, so there the receipt is refused as a conflict.
    let is_put_back = !decision.changes.is_empty() && view.totals()?.recovery.has_begun();
    let decision = planted::drop_seal(decision);
    Ok(if decision.reply.replayed || is_put_back {
        decision
    } else {
        Decision::refused(step.place, Refusal::ReceiptConflict)
    })
}

fn use_stamp(order: &mut Order, counts: &mut RecoveryCounts) -> SerialOrigin {
    if order.unused_stamps() > 0
        && let OrderState::Issued { stamped, .. } = &mut order.state
    {
        *stamped += 1;
        return SerialOrigin::Restored;
    }
    counts.surplus_stamps += 1;
    counts.surplus_value = counts.surplus_value.plus(order.value_of(1));
    SerialOrigin::Surplus
}
