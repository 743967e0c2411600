//! The records that depend on one payment, for the commands that take its money back.

use super::{Step, series_of_order};
use crate::ledger::{Change, LedgerView};
use crate::names::Rupiah;
use crate::order::{Order, OrderState, Revoked};
use crate::payment::{Balance, Payment};
use crate::refund::Refund;
use crate::refund::payout::PaidPart;
use crate::totals::Totals;

pub(super) struct PaidRecords {
    pub(super) payment: Payment,
    /// The order, if this payment issued it.
    pub(super) order: Option<Order>,
    pub(super) refund: Option<Refund>,
    pub(super) totals: Totals,
    pub(super) changes: Vec<Change>,
}

/// The result of [`PaidRecords::revoke`].
#[derive(Clone, Copy, Default)]
pub(super) struct Revocation {
    pub(super) stamps: u32,
    pub(super) value: Rupiah,
    /// The order has no valid stamp left.
    pub(super) voids_order: bool,
}

impl PaidRecords {
    pub(super) fn load<V: LedgerView>(view: &V, payment: Payment) -> Result<Self, V::Error> {
        let mut order = view.get::<Order>(&payment.order)?;
        let issue = order.as_ref().and_then(Order::issue);
        if issue.is_none_or(|issue| issue.place != payment.recorded) {
            order = None;
        }
        let refund = view.get::<Refund>(&payment.name)?;
        Ok(Self { payment, order, refund, totals: view.totals()?, changes: Vec::new() })
    }

    /// The value of the payment's stamps that are not void.
    pub(super) fn valid_value(&self) -> Rupiah {
        self.order.as_ref().map_or(Rupiah::ZERO, |order| order.value_of(order.valid_stamps()))
    }

    /// The amount that has fallen due, whether it is paid or not.
    pub(super) fn refund_total(&self) -> Rupiah {
        self.refund.as_ref().map_or(Rupiah::ZERO, Refund::total)
    }

    pub(super) fn refund_due(&self) -> Rupiah {
        self.refund.as_ref().map_or(Rupiah::ZERO, Refund::owed)
    }

    pub(super) fn payouts_by_hand(&self) -> Vec<PaidPart> {
        let Some(refund) = &self.refund else { return Vec::new() };
        refund.payouts_by_hand(&self.payment)
    }

    /// Stores the payment, and counts the change of its balance.
    pub(super) fn store_payment(&mut self, before: Balance, after: Balance) {
        self.payment.lost = after.lost;
        self.totals.count_balance(before, after);
        self.changes.push(Change::Payment(self.payment.clone()));
    }

    pub(super) fn balance(&self) -> Balance {
        Balance::of(&self.payment, self.valid_value(), self.refund.as_ref())
    }

    /// Stores a refund that is new or revised, and counts the difference.
    pub(super) fn replace_refund(&mut self, refund: Refund) {
        self.totals.count_revised_refund(self.refund.as_ref(), &refund);
        self.changes.push(Change::Refund(Box::new(refund.clone())));
        self.refund = Some(refund);
    }

    /// Voids unused stamps, last first, until the order's revoked stamps are worth `money`, rounded
    /// down to whole stamps. Stamps that were revoked earlier count too.
    pub(super) fn revoke<V: LedgerView>(
        &mut self,
        view: &V,
        step: Step,
        money: Rupiah,
    ) -> Result<Revocation, V::Error> {
        let Some(order) = &mut self.order else { return Ok(Revocation::default()) };
        let OrderState::Issued { issue, stamped } = order.state.clone() else {
            return Ok(Revocation::default());
        };
        let face_value = order.value_of(1);
        let paid_for = money.as_idr() / face_value.as_idr();
        let paid_for = u32::try_from(paid_for).unwrap_or(u32::MAX);
        let never_used = order.quantity.get() - stamped;
        let revoked = paid_for.min(never_used);
        let stamps = revoked.saturating_sub(order.revoked_stamps());
        if stamps == 0 {
            return Ok(Revocation::default());
        }
        assert!(order.value_of(revoked) <= money, "only stamps whose money is gone are revoked");
        assert!(stamped + revoked <= order.quantity.get(), "a used stamp is never revoked");

        let mut series = series_of_order(view, order.series)?;
        series.void(stamps);
        order.revoked = Some(Revoked { stamps: revoked, at: step.now });
        self.totals.count_void_stamps(order, stamps);
        let voids_order = revoked == order.quantity.get();
        if voids_order {
            let voided = OrderState::Voided { issue, place: step.place, at: step.now };
            let before = std::mem::replace(&mut order.state, voided);
            self.totals.count_order(Some(&before), order);
        }
        self.changes.extend([Change::Series(series), Change::Order(order.clone())]);
        Ok(Revocation { stamps, value: order.value_of(stamps), voids_order })
    }

    /// Returns the changes, with the totals.
    pub(super) fn into_changes(mut self) -> Vec<Change> {
        self.changes.push(Change::Totals(Box::new(self.totals)));
        self.changes
    }
}
