//! Model rules that voids, reversals and corrections share: voiding stamps, and dividing what is
//! left of a payment.

use stampede_chaos_history::{
    OrderId, OrderState, PaymentName, PaymentOutcome, Place, withdrawn_idr,
};

use super::ledger::{Ledger, Order, Refund};

/// The difference between what a buyer paid and what the buyer has in return: valid stamps, and
/// money that was returned or is still owed. If the buyer has less, the seller keeps the rest as
/// fees and held money. If the buyer has more, the excess is the seller's loss.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Balance {
    /// The part of the fee that the buyer did not get back.
    fees_idr: i64,
    /// The part of the price of void stamps that the seller kept.
    held_idr: i64,
    pub(crate) lost_idr: i64,
}

impl Ledger {
    /// The order that this payment issued.
    pub(crate) fn issued_by(&self, name: &PaymentName) -> Option<(OrderId, &Order)> {
        let payment = &self.payments[name];
        (payment.outcome == PaymentOutcome::Applied)
            .then(|| (payment.order, &self.orders[&payment.order]))
    }

    pub(crate) fn balance(&self, name: &PaymentName) -> Balance {
        let payment = &self.payments[name];
        let stamps_idr =
            self.issued_by(name).map_or(0, |(_, order)| order.value_of(order.valid_stamps()));
        let refund_idr = self.refunds.get(name).map_or(0, Refund::total_idr);
        let left_idr =
            payment.amount_idr - stamps_idr - refund_idr - withdrawn_idr(&payment.reversals);
        // Money that goes back comes out of the held money first, and out of the fee last.
        let fees_idr = left_idr.clamp(0, payment.fee_idr);
        Balance { fees_idr, held_idr: (left_idr - fees_idr).max(0), lost_idr: (-left_idr).max(0) }
    }

    /// Replaces one payment's part of the totals.
    pub(crate) fn replace_balance(&mut self, before: Balance, after: Balance) {
        self.totals.fees_idr += after.fees_idr - before.fees_idr;
        self.totals.held_idr += after.held_idr - before.held_idr;
        self.totals.lost_idr += after.lost_idr - before.lost_idr;
    }

    /// Updates the totals and the payment's loss after its stamps, refund or reversals changed.
    pub(crate) fn rebalance(&mut self, name: &PaymentName, before: Balance) {
        let after = self.balance(name);
        self.replace_balance(before, after);
        self.payments[name].lost_idr = after.lost_idr;
    }

    /// Updates the series and the totals so that `stamps` of the order's stamps count as voided
    /// instead of issued.
    pub(crate) fn count_as_void(&mut self, id: OrderId, stamps: u32) {
        let order = &self.orders[&id];
        let series = self
            .series
            .get_mut(&order.series)
            .expect("an order's series was there when it was placed");
        series.issued -= u64::from(stamps);
        series.voided += u64::from(stamps);
        self.totals.serials_issued -= u64::from(stamps);
        self.totals.serials_voided += u64::from(stamps);
        self.totals.issued_value_idr -= order.value_of(stamps);
    }

    /// Voids the order's unused stamps, starting from the last, until `revoked_max` stamps are void
    /// or no unused stamp is left. Returns how many stamps this call voided, and whether it voided
    /// the whole order.
    pub(crate) fn revoke(&mut self, place: Place, id: OrderId, revoked_max: u32) -> (u32, bool) {
        let order = &mut self.orders[&id];
        let Some(issued) = order.issued.as_mut().filter(|_| order.state == OrderState::Issued)
        else {
            return (0, false);
        };
        let used = u32::try_from(issued.documents.len()).expect("each document has a stamp");
        let stamps = revoked_max.min(order.quantity - used).saturating_sub(issued.revoked);
        if stamps == 0 {
            return (0, false);
        }
        issued.revoked += stamps;
        issued.revoked_at_ms = self.now_ms;
        let voids_order = issued.revoked == order.quantity;
        self.count_as_void(id, stamps);
        if voids_order {
            self.leave_state(id, OrderState::Voided, place);
            self.totals.orders_voided += 1;
        }
        (stamps, voids_order)
    }
}
