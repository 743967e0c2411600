//! The records that depend on one payment, for the commands that take its money back.

use super::{Step, series_of_order};
use crate::decision::Change;
use crate::ledger::LedgerView;
use crate::names::Rupiah;
use crate::order::{Order, OrderState, Revoked};
use crate::payment::{Balance, Payment};
use crate::refund::Refund;
use crate::totals::Totals;

pub(super) struct PaidRecords {
    pub(super) payment: Payment,
    /// The order, if this payment issued it.
    pub(super) order: Option<Order>,
    pub(super) refund: Option<Refund>,
    pub(super) totals: Totals,
    pub(super) changes: Vec<Change>,
}

impl PaidRecords {
    pub(super) fn of<V: LedgerView>(view: &V, payment: Payment) -> Result<Self, V::Error> {
        let order = view
            .order(payment.order)?
            .filter(|order| order.issue().is_some_and(|issue| issue.place == payment.recorded));
        let refund = view.refund(&payment.name)?;
        Ok(Self { payment, order, refund, totals: view.totals()?, changes: Vec::new() })
    }

    /// The value of the payment's stamps that are not void.
    pub(super) fn valid_value(&self) -> Rupiah {
        self.order.as_ref().map_or(Rupiah::ZERO, |order| order.value_of(order.valid_stamps()))
    }

    pub(super) fn balance(&self) -> Balance {
        Balance::of(&self.payment, self.valid_value(), self.refund.as_ref())
    }

    /// Stores a refund that is new or revised, and counts the difference.
    pub(super) fn replace_refund(&mut self, refund: Refund) {
        self.totals.count_revised_refund(self.refund.as_ref(), &refund);
        self.changes.push(Change::Refund(refund.clone()));
        self.refund = Some(refund);
    }

    /// Voids unused stamps, last first, until the revoked ones are worth `money` in whole stamps.
    /// Returns how many it voided, and whether that voided the order.
    pub(super) fn revoke<V: LedgerView>(
        &mut self,
        view: &V,
        step: Step,
        money: Rupiah,
    ) -> Result<(u32, bool), V::Error> {
        let Some(order) = &mut self.order else { return Ok((0, false)) };
        let OrderState::Issued { issue, stamped } = order.state.clone() else {
            return Ok((0, false));
        };
        let covered =
            u32::try_from(money.as_idr() / order.value_of(1).as_idr()).unwrap_or(u32::MAX);
        let revoked = covered.min(order.quantity.get() - stamped);
        let stamps = revoked.saturating_sub(order.revoked_stamps());
        if stamps == 0 {
            return Ok((0, false));
        }
        assert!(order.value_of(revoked) <= money, "only stamps whose money is gone are revoked");
        assert!(stamped + revoked <= order.quantity.get(), "a used stamp is never revoked");
        let mut series = series_of_order(view, order.series)?;
        series.void(stamps);
        order.revoked = Some(Revoked { stamps: revoked, at: step.now });
        self.totals.count_void_stamps(order, stamps);
        let voids_order = revoked == order.quantity.get();
        if voids_order {
            let before = std::mem::replace(
                &mut order.state,
                OrderState::Voided { issue, place: step.place, at: step.now },
            );
            self.totals.count_order(Some(&before), order);
        }
        self.changes.extend([Change::Series(series), Change::Order(order.clone())]);
        Ok((stamps, voids_order))
    }

    /// Returns the changes, with the totals.
    pub(super) fn into_changes(mut self) -> Vec<Change> {
        self.changes.push(Change::Totals(self.totals));
        self.changes
    }
}
