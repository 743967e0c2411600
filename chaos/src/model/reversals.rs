//! Model rules for money that went back to the buyer at the gateway.

use stampede_chaos_history::{
    PaymentName, PaymentReversed, Place, ReversalEffect, ReversalKind, ReversalSeen,
    ReversedAmount, Text, withdrawn_idr,
};

use super::ledger::{Ledger, Payment, Refund, Settled};
use super::reply::{Answer, Reply, differing, executed, refused, replay};

/// Once a payment has this many reversals, a further reversal must return all that is left.
const PARTIAL_REVERSALS_MAX: usize = 16;

/// The reference and the kind of a reversal, and whether it is known to come from an attempt.
type Transfer<'a> = (&'a Text, ReversalKind, bool);

fn answer(name: &PaymentName, payment: &Payment, reversal: &ReversalSeen) -> Answer {
    Answer::Reversed(Box::new(PaymentReversed {
        payment: name.clone(),
        order: payment.order,
        reversal: reversal.clone(),
    }))
}

impl Payment {
    /// Each reversal, with the running total up to and including it. The total omits the payout
    /// `links`, as the gateway's own total does.
    fn running_totals(&self, links: &[Text]) -> impl Iterator<Item = (&ReversalSeen, i64)> {
        self.reversals.iter().scan(0, |total_idr, reversal| {
            *total_idr +=
                if links.contains(&reversal.reference) { 0 } else { reversal.effect.amount_idr };
            Some((reversal, *total_idr))
        })
    }

    /// The amount of a single reversal, given that `earlier_idr` was reversed before it.
    const fn stated_idr(&self, stated: ReversedAmount, earlier_idr: i64) -> i64 {
        match stated {
            ReversedAmount::Part(idr) => idr,
            ReversedAmount::Total(idr) => idr - earlier_idr,
            ReversedAmount::Rest => self.amount_idr - earlier_idr,
        }
    }
}

impl Ledger {
    pub(crate) fn reverse_payment(
        &mut self,
        place: Place,
        id: &PaymentName,
        reference: &Text,
        kind: ReversalKind,
        stated: ReversedAmount,
    ) -> Reply {
        self.reverse(place, id, (reference, kind, false), stated)
    }

    pub fn reverse(
        &mut self,
        place: Place,
        id: &PaymentName,
        transfer: Transfer,
        stated: ReversedAmount,
    ) -> Reply {
        let (reference, kind, _) = transfer;
        let Some((name, payment)) = self.find_payment(id) else {
            return refused(place, "PAYMENT_UNKNOWN", vec![]);
        };
        if self.failure(name, reference).is_some() {
            return refused(place, "TRANSFER_FAILED", vec![]);
        }
        let links = self.paid_links(name);
        if let Some((there, total_idr)) =
            payment.running_totals(links).find(|(there, _)| there.reference == *reference)
        {
            let ReversalEffect { amount_idr, .. } = there.effect;
            let is_same_amount = payment.stated_idr(stated, total_idr - amount_idr) == amount_idr;
            let differs =
                differing(&[("kind", there.effect.kind != kind), ("amount_idr", !is_same_amount)]);
            return if differs.is_empty() {
                self.repeat_reversal(name, payment, there)
            } else {
                refused(place, "REVERSAL_REUSED", differs)
            };
        }
        let same_kind = payment
            .reversals
            .iter()
            .filter(|earlier| earlier.effect.kind == kind && !links.contains(&earlier.reference));
        let same_kind_idr: i64 = same_kind.map(|earlier| earlier.effect.amount_idr).sum();
        // A bank can take back money that was already refunded, so a first chargeback is never a
        // repeat of an earlier reversal.
        let is_first_chargeback = kind == ReversalKind::Chargeback && same_kind_idr == 0;
        let reached = payment
            .running_totals(links)
            .find(|(_, total_idr)| payment.stated_idr(stated, *total_idr) <= 0);
        if let Some((there, _)) = reached.filter(|_| !is_first_chargeback) {
            return self.repeat_reversal(name, payment, there);
        }
        let earlier_idr =
            payment.running_totals(links).last().map_or(0, |(_, total_idr)| total_idr);
        let amount_idr = payment.stated_idr(stated, earlier_idr);
        let left_idr = payment.amount_idr - earlier_idr;
        // A link is paid from the seller's balance, so earlier reversals do not limit its amount.
        let is_link = links.contains(reference);
        let counted_before_idr = if is_link { 0 } else { same_kind_idr };
        if amount_idr <= 0 || amount_idr + counted_before_idr > payment.amount_idr {
            return refused(place, "REVERSAL_TOO_LARGE", vec![]);
        }
        if payment.reversals.len() >= PARTIAL_REVERSALS_MAX
            && !(1..=amount_idr).contains(&left_idr)
            && !is_link
        {
            return refused(place, "REVERSALS_FULL", vec![]);
        }
        let name = name.clone();
        let reversal = self.take_back(place, &name, transfer, amount_idr);
        executed(place, answer(&name, &self.payments[&name], &reversal))
    }

    /// From feature level 6, a repeat does not show that the reversal was booked as a second
    /// transfer, unless a transfer of the payment has failed.
    fn repeat_reversal(
        &self,
        name: &PaymentName,
        payment: &Payment,
        there: &ReversalSeen,
    ) -> Reply {
        let mut reversal = there.clone();
        if self.has_level_six
            && self.failures(name).is_empty()
            && let Some(correction) = self.corrections.get(&there.place)
            && correction.is_paid_twice()
        {
            reversal.effect.refund_part_idr += correction.amount_idr;
        }

        replay(there.place, answer(name, payment, &reversal))
    }

    /// Applies a reversal. Its amount first pays the refund, then voids stamps, and then comes out
    /// of the held money and the fee.
    fn take_back(
        &mut self,
        place: Place,
        name: &PaymentName,
        transfer: Transfer,
        amount_idr: i64,
    ) -> ReversalSeen {
        let (reference, kind, _) = transfer;
        let before = self.balance(name);
        let (refund_part_idr, settles_refund) = self.pay_refund(place, name, transfer, amount_idr);
        // Include the refund in the money that decides how many stamps must be void. An order with
        // valid stamps has a refund only if a reversal voided some stamps and was then undone, and
        // those stamps are still void.
        let refund_idr = self.refunds.get(name).map_or(0, Refund::total_idr);
        let taken_idr = withdrawn_idr(&self.payments[name].reversals) + amount_idr
            - refund_part_idr
            + refund_idr;
        let paid_for = self.issued_by(name).map(|(id, order)| {
            (id, u32::try_from(taken_idr / order.value_of(1)).unwrap_or(u32::MAX))
        });
        let (stamps_voided, voids_order) =
            paid_for.map_or((0, false), |(id, stamps)| self.revoke(place, id, stamps));
        let effect =
            ReversalEffect { kind, amount_idr, refund_part_idr, stamps_voided, loss_idr: 0 };
        let reference = reference.clone();
        let reversed_at_ms = self.now_ms;
        self.payments[name].reversals.push(ReversalSeen {
            reference,
            effect,
            settles_refund,
            voids_order,
            place,
            reversed_at_ms,
        });
        self.totals.reversals += 1;
        self.totals.reversed_idr += amount_idr - refund_part_idr;
        self.rebalance(name, before);
        let payment = &mut self.payments[name];
        let reversal = payment.reversals.last_mut().expect("it was just added");
        // The payment's loss shrinks when two partial reversals together void a stamp. The second
        // reversal then has a loss of 0, not a negative loss.
        reversal.effect.loss_idr = (payment.lost_idr - before.lost_idr).max(0);
        reversal.clone()
    }

    /// Returns the part of the amount that pays the payment's refund, and whether that settles it.
    fn pay_refund(
        &mut self,
        place: Place,
        name: &PaymentName,
        transfer: Transfer,
        amount_idr: i64,
    ) -> (i64, bool) {
        let (reference, ..) = transfer;
        let Some(refund) = self.refunds.get(name) else { return (0, false) };
        if let Some(settled) = &refund.settled {
            let is_that_payout = self.may_be_settlement(name, settled, transfer);
            let counted_idr: i64 = self.payments[name]
                .reversals
                .iter()
                .map(|earlier| earlier.effect.refund_part_idr)
                .sum();
            return (
                if is_that_payout { amount_idr.min(refund.total_idr() - counted_idr) } else { 0 },
                false,
            );
        }
        let due_idr = refund.amount_idr;
        if amount_idr >= due_idr {
            self.settle(place, name, reference);
        } else {
            self.pay_part(name, amount_idr);
        }
        self.change_progress(name, |progress| progress.note_paid(reference));
        (amount_idr.min(due_idr), amount_idr >= due_idr)
    }

    /// Whether a reversal may report the same payout as the refund's settlement. This happens when
    /// a clerk refunds at the gateway and then settles, or when a recovery settles a refund that a
    /// lost attempt had paid.
    fn may_be_settlement(
        &self,
        name: &PaymentName,
        (settled_as, settled): &(Text, Settled),
        transfer: Transfer,
    ) -> bool {
        let (reference, kind, is_requested) = transfer;
        let links = self.paid_links(name);
        let has_link = links.contains(reference)
            || self.settlements(name).iter().any(|part| links.contains(&part.reference));
        let is_of_attempt = is_requested || self.progress(name).may_have_made(reference);
        kind == ReversalKind::Refund
            && !has_link
            && (!is_of_attempt || settled_as == reference || self.is_in_recovery(*settled))
    }
}

#[cfg(test)]
mod tests;
