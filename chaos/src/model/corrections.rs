//! Model rules for undoing a wrong payment or settlement, and for a refund that was paid twice.
//!
//! The last rule needs feature level 4. The model always applies it, because no drill corrects a
//! reversal below that level.
//!
//! From feature level 5, a repeat of a corrected entry is refused. A drill repeats an entry under
//! the id that it first had, so the model keeps it under that id alone.

use stampede_chaos_history::{
    CorrectionSeen, OrderId, OrderState, PaymentName, Place, Text, undone_reversals,
};

use super::balance::Balance;
use super::ledger::{Ledger, Payment};
use super::payouts::Progress;
use super::reply::{Answer, Reply, differing, executed, refused, replay};

/// The fields by which a repeat of a corrected entry is recognised.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WrongEntry {
    Payment { order: OrderId, amount_idr: i64, fee_idr: i64 },
    Settlement { amount_idr: i64, reference: Text },
}

impl WrongEntry {
    /// A repeat of a payment may leave the fee out.
    fn repeats(&self, wrong: &Self) -> bool {
        match *wrong {
            _ if self == wrong => true,
            Self::Payment { order, amount_idr, .. } => {
                *self == Self::Payment { order, amount_idr, fee_idr: 0 }
            }
            Self::Settlement { .. } => false,
        }
    }
}

impl Ledger {
    /// Makes a clerk's correction, and remembers the entry that it undoes.
    pub(crate) fn correct_for_good(
        &mut self,
        place: Place,
        name: &PaymentName,
        entry: Place,
        reason: &Text,
    ) -> Reply {
        let wrong = self.entry_at(name, entry).filter(|_| self.has_level_five);
        let reply = self.correct_entry(place, name, entry, reason);
        if let Some(wrong) = wrong
            && reply.answer.has_effect()
            && !reply.replayed
        {
            self.wrong_entries.entry(name.clone()).or_default().push((entry, wrong));
        }
        reply
    }

    fn entry_at(&self, name: &PaymentName, entry: Place) -> Option<WrongEntry> {
        let &Payment { order, amount_idr, fee_idr, recorded, .. } = self.payments.get(name)?;
        if recorded == entry {
            return Some(WrongEntry::Payment { order, amount_idr, fee_idr });
        }

        let refund = self.refunds.get(name)?;
        let (reference, _) = refund.settled.as_ref().filter(|(_, at)| at.place == entry)?;
        Some(WrongEntry::Settlement { amount_idr: refund.amount_idr, reference: reference.clone() })
    }

    pub(crate) fn refuse_if_corrected(
        &self,
        place: Place,
        name: &PaymentName,
        entry: &WrongEntry,
    ) -> Option<Reply> {
        self.wrong_entries.get(name)?.iter().find(|(_, wrong)| entry.repeats(wrong))?;
        let reason = match entry {
            WrongEntry::Payment { .. } => "PAYMENT_ID_REUSED",
            WrongEntry::Settlement { .. } => "REFUND_REUSED",
        };
        Some(refused(place, reason, vec!["correction".into()]))
    }

    pub(crate) fn allow_entry(
        &mut self,
        place: Place,
        name: &PaymentName,
        entry: Place,
    ) -> Result<Reply, &'static str> {
        self.corrections.get(&entry).filter(|it| it.payment == *name).ok_or("ENTRY_UNKNOWN")?;
        let kept = self.wrong_entries.entry(name.clone()).or_default();
        let replayed = kept.iter().all(|(at, _)| *at != entry);
        kept.retain(|(at, _)| *at != entry);
        Ok(Reply { place, replayed, answer: Answer::StepTaken })
    }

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
        if let Some((index, twice_idr)) = self.assumed_duplicate(name, entry) {
            let before = self.balance(name);
            self.payments[name].reversals[index].effect.refund_part_idr -= twice_idr;
            self.totals.reversed_idr += twice_idr;
            self.rebalance(name, before);

            correction.outcome = None;
            correction.amount_idr = twice_idr;
            correction.loss_idr = twice_idr;
            return self.keep_correction(correction);
        }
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
        if is_settlement {
            correction.amount_idr = self.undo_settlement(place, name);
        } else {
            self.undo_payment(&mut correction);
        }
        self.keep_correction(correction)
    }

    fn keep_correction(&mut self, correction: CorrectionSeen) -> Reply {
        self.totals.corrections += 1;
        self.corrections.insert(correction.entry, correction.clone());
        executed(correction.place, Answer::Corrected(Box::new(correction)))
    }

    /// If the reversal at `entry` was taken for a settlement with another reference, returns its
    /// index and the amount that the two share.
    fn assumed_duplicate(&self, name: &PaymentName, entry: Place) -> Option<(usize, i64)> {
        let refund = self.refunds.get(name)?;
        let (_, settled) = refund.settled.as_ref()?;
        let reversals = &self.payments[name].reversals;
        let index = reversals.iter().position(|reversal| reversal.place == entry)?;
        let reversal = &reversals[index];
        let settlements = self.settlements(name);
        let is_certain = settlements.iter().any(|part| part.reference == reversal.reference);
        if entry <= settled.place || is_certain {
            return None;
        }

        // The reversals between the settlement and this one have taken their share already.
        let counted = reversals.iter().filter(|it| it.place <= settled.place || it.place >= entry);
        let by_reversals_idr: i64 = counted.map(|it| it.effect.refund_part_idr).sum();
        let by_hand_idr: i64 = settlements.iter().map(|part| part.amount_idr).sum();
        let excess_idr = by_hand_idr + by_reversals_idr - refund.total_idr();
        let shared_idr = excess_idr.min(reversal.effect.refund_part_idr);
        (shared_idr > 0).then_some((index, shared_idr))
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
