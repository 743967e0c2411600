//! Use of an order's next stamp, which both stamping commands share.
//!
//! An order that was sold before a restore gets a new serial for each stamp, because its original
//! serials may be on lost documents.

use stampede_base::planted::RestoreBug;

use crate::commands::{Step, series_of_order};
use crate::decision::Refusal;
use crate::ledger::{Change, LedgerView};
use crate::names::DocumentDigest;
use crate::order::{Order, OrderState};
use crate::series::Series;
use crate::stamping::{DocumentRef, SerialOrigin, Stamping, StampingRecovery};

type Stamped = Result<(Stamping, Vec<Change>), Refusal>;

/// Puts the order's next stamp on the document. The caller has checked that the order has an unused
/// stamp, and that the request is not a repeat.
pub(super) fn use_next_stamp<V: LedgerView>(
    view: &V,
    step: Step,
    mut order: Order,
    document: DocumentDigest,
    reference: Option<DocumentRef>,
) -> Result<Stamped, V::Error> {
    let number = order.stamp_number(order.stamped()).expect("the order has an unused stamp");
    let series = order.series;
    let recovery = StampingRecovery::default();
    let mut stamping = Stamping {
        order: order.id,
        document,
        series,
        number,
        place: step.place,
        at: step.now,
        recovery,
        reference,
    };
    // Earlier releases accepted any digest, so an old stamping may be stored under the key that
    // this reference derives. That stamping must not be overwritten.
    if reference.is_some() && view.get::<Stamping>(&(order.id, stamping.key()))?.is_some() {
        return Ok(Err(Refusal::DocumentRefReused { field: "document_sha256" }));
    }
    let mut totals = view.totals()?;
    let mut changes = Vec::with_capacity(4);
    if totals.recovery.has_begun() && !RestoreBug::ReuseUnconfirmedStamps.is_active() {
        let own = series_of_order(view, order.series)?;
        if totals.recovery.is_unconfirmed(&order, &own) {
            let Some(mut series) = series_with_stock(view, own)? else {
                return Ok(Err(Refusal::NoReplacement));
            };
            if !totals.recovery.lease_covers(&series, series.reserved + 1) {
                return Ok(Err(Refusal::LeaseExhausted));
            }
            stamping.series = series.code;
            stamping.number = series.issue_replacement();
            stamping.recovery.origin = SerialOrigin::Replacement;
            changes.push(Change::Series(series));
        }
    }
    if let OrderState::Issued { stamped, .. } = &mut order.state {
        *stamped += 1;
    }
    totals.stampings += 1;
    changes.push(Change::Order(order));
    changes.push(Change::Stamping(stamping));
    changes.push(Change::Totals(Box::new(totals)));
    Ok(Ok((stamping, changes)))
}

/// Returns `own` if it has a free serial. Otherwise it returns the first series that has the same
/// face value and a free serial. A paused series counts, because a replacement is no sale.
fn series_with_stock<V: LedgerView>(view: &V, own: Series) -> Result<Option<Series>, V::Error> {
    if own.free() > 0 {
        return Ok(Some(own));
    }
    Ok(view
        .series_list()?
        .into_iter()
        .find(|series| series.face_value == own.face_value && series.free() > 0))
}
