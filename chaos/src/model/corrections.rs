//! Model rules for undoing a wrong payment or a wrong settlement.

use stampede_chaos_history::{
    CorrectionSeen, OrderState, PaymentName, Place, Text, undone_reversals,
};

use super::balance::Balance;
use super::ledger::Ledger;
use super::payouts::Progress;
use super::reply::{Answer, Reply, differing, executed, refused, replay};

impl Ledger {
    pub(crate) fn correct_entry(
        &mut self,
        place: Place,
        name: &PaymentName,
        entry: Place,
        reason: &Text,
    ) -> Reply {
        if let Some(there) = self.corrections.get(&entry) {
            let differs = differing(&[
                ("payment_id", there.payment != *name),
                ("reason", there.reason != *reason),
            ]);
            return if differs.is_empty() {
                replay(there.place, Answer::Corrected(Box::new(there.clone())))
            } else {
                refused(place, "CORRECTION_REUSED", differs)
            };
        }
        let Some(payment) = self.payments.get(name) else {
            return refused(place, "PAYMENT_UNKNOWN", vec![]);
        };
        let settled = self
            .refunds
            .get(name)
            .and_then(|refund| refund.settled.as_ref())
            .map(|(_, settled)| settled.place);
        let is_settlement = settled == Some(entry);
        if !is_settlement && payment.recorded != entry {
            return refused(place, "ENTRY_UNKNOWN", vec![]);
        }
        let was_reversed = !is_settlement && undone_reversals(self.failures(name)).next().is_some();
        if was_reversed || payment.reversals.iter().any(|reversal| reversal.place >= entry) {
            return refused(place, "PAYMENT_REVERSED", vec![]);
        }
        let progress = self.progress(name);
        let paid_out =
            (settled.is_some() || !progress.parts.is_empty()).then_some("REFUND_SETTLED");
        let disputed = self.open_disputes(name).next().map(|_| "PAYMENT_DISPUTED");
        // If several refusals apply, their precedence matters. For a fully settled refund, a
        // dispute comes first. Otherwise a partial settlement comes first, then a payout in flight,
        // and then a dispute.
        let first = if settled.is_some() {
            disputed.or(paid_out)
        } else {
            paid_out.or(progress.refusal_while_in_flight()).or(disputed)
        };
        if let Some(reason) = first.filter(|_| !is_settlement) {
            return refused(place, reason, vec![]);
        }
        let mut correction = CorrectionSeen {
            payment: name.clone(),
            entry,
            outcome: (!is_settlement).then_some(payment.outcome),
            order: payment.order,
            amount_idr: payment.amount_idr,
            reason: reason.clone(),
            stamps_voided: 0,
            voids_order: false,
            loss_idr: 0,
            place,
            corrected_at_ms: self.now_ms,
        };
        if is_settlement {
            correction.amount_idr = self.undo_settlement(place, name);
        } else {
            self.undo_payment(&mut correction);
        }
        self.totals.corrections += 1;
        self.corrections.insert(entry, correction.clone());
        executed(place, Answer::Corrected(Box::new(correction)))
    }

    /// Makes the refund due again, and returns its amount. The refund moves to the end of the list,
    /// but keeps the time at which it first fell due.
    fn undo_settlement(&mut self, place: Place, name: &PaymentName) -> i64 {
        let is_link = self.refunds[name]
            .settled
            .as_ref()
            .is_some_and(|(reference, _)| self.paid_links(name).contains(reference));
        if is_link || self.is_automatic(name) {
            self.change_progress(name, Progress::leave_to_clerk);
        }
        let refund = self.refunds.get_mut(name).expect("looked up by the caller");
        refund.settled = None;
        refund.due.place = place;
        self.refunds_due.insert(place, name.clone());
        self.totals.refunds_due += 1;
        self.totals.refund_due_idr += refund.amount_idr;
        self.totals.refunded_idr -= refund.amount_idr;
        refund.amount_idr
    }

    fn undo_payment(&mut self, correction: &mut CorrectionSeen) {
        let name = &correction.payment;
        self.replace_balance(self.balance(name), Balance::default());
        if let Some((id, _)) = self.issued_by(name) {
            (correction.stamps_voided, correction.voids_order) =
                self.revoke(correction.place, id, u32::MAX);
            let order = &mut self.orders[&id];
            correction.loss_idr = order.value_of(order.valid_stamps());
            // If the order was already void, all its stamps now count as revoked by the correction.
            if let (OrderState::Voided, Some(issued)) = (order.state, &mut order.issued) {
                issued.revoked = order.quantity;
            }
        }
        if let Some(refund) = self.refunds.remove(name) {
            self.refunds_due.remove(&refund.due.place);
            self.totals.refunds_due -= 1;
            self.totals.refund_due_idr -= refund.amount_idr;
        }
        self.totals.received_idr -= correction.amount_idr;
        self.totals.lost_idr += correction.loss_idr;
        self.remove_payment(name);
    }
}
