//! Model rules for disputes, and for transfers that came back.

use stampede_chaos_history::{
    FailureSeen, OrderState, PartSeen, PaymentName, Place, RefundReason, ReversalSeen, Text,
    TransferFailed, withdrawn_idr,
};

use super::Decided;
use crate::after_issue::refund_amount;
use crate::ledger::{FIRST_POLICY, Ledger, Settled};
use crate::reply::{Answer, executed, replay};

const DISPUTES_MAX: usize = 16;
const FAILURES_MAX: usize = 256;
/// Once a payment has this many failed transfers, a failure with an unknown reference is not
/// recorded.
const UNKNOWN_FAILURES_MAX: usize = 64;

impl Ledger {
    /// Oldest first.
    pub fn failures(&self, name: &PaymentName) -> &[FailureSeen] {
        self.payouts.failures.get(name).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn failure(&self, name: &PaymentName, reference: &str) -> Option<&FailureSeen> {
        self.failures(name).iter().find(|failure| failure.reference == reference)
    }

    pub(crate) fn has_reversal(&self, name: &PaymentName, reference: &str) -> bool {
        self.payments[name].reversals.iter().any(|reversal| reversal.reference == reference)
    }

    /// Whether a reversal or a failed transfer has this reference.
    fn has_ended(&self, name: &PaymentName, reference: &str) -> bool {
        self.has_reversal(name, reference) || self.failure(name, reference).is_some()
    }

    pub fn open_disputes(&self, name: &PaymentName) -> impl Iterator<Item = &Text> {
        self.payouts
            .disputes
            .get(name)
            .into_iter()
            .flatten()
            .filter(move |dispute| !self.has_ended(name, dispute))
    }

    pub(super) fn open_dispute(
        &mut self,
        place: Place,
        name: &PaymentName,
        reference: &str,
    ) -> Decided {
        let has_ended = self.has_ended(name, reference);
        let disputes = self.payouts.disputes.entry(name.clone()).or_default();
        if has_ended || disputes.iter().any(|known| known == reference) {
            return Ok(replay(place, Answer::StepTaken));
        }
        if disputes.len() >= DISPUTES_MAX {
            return Err("TRANSFERS_FULL");
        }
        disputes.push(reference.into());
        Ok(executed(place, Answer::StepTaken))
    }

    /// A failure that moves no money.
    fn bare_failure(&self, place: Place, reference: &str) -> FailureSeen {
        FailureSeen {
            reference: reference.into(),
            place,
            failed_at_ms: self.now_ms,
            ..FailureSeen::default()
        }
    }

    fn add_failure(&mut self, name: &PaymentName, failure: FailureSeen) {
        self.payouts.failures.entry(name.clone()).or_default().push(failure);
    }

    /// Records the reference of a failed attempt, unless the reference is already known or the
    /// payment's list of failures is full.
    pub(super) fn remember_failure(&mut self, place: Place, name: &PaymentName, reference: &str) {
        if !self.has_ended(name, reference) && self.failures(name).len() < UNKNOWN_FAILURES_MAX {
            self.add_failure(name, self.bare_failure(place, reference));
        }
    }

    pub(super) fn fail_transfer(
        &mut self,
        place: Place,
        name: &PaymentName,
        reference: &str,
    ) -> Decided {
        let order = self.payments[name].order;
        let answer = |failure| {
            Answer::TransferFailed(Box::new(TransferFailed {
                payment: name.clone(),
                order,
                failure,
            }))
        };
        if let Some(known) = self.failure(name, reference) {
            return Ok(replay(known.place, answer(known.clone())));
        }
        let is_known = self.has_reversal(name, reference)
            || self.open_disputes(name).any(|dispute| dispute == reference)
            || self.settlements(name).iter().any(|part| part.reference == reference);
        let failures_max = if is_known { FAILURES_MAX } else { UNKNOWN_FAILURES_MAX };
        if self.failures(name).len() >= failures_max {
            return Err("TRANSFERS_FULL");
        }
        let before = self.balance(name);
        let withdrawn_before_idr = withdrawn_idr(&self.payments[name].reversals);
        let failure = self.undo_transfer(place, name, reference);
        self.totals.reversed_idr +=
            withdrawn_idr(&self.payments[name].reversals) - withdrawn_before_idr;
        self.rebalance(name, before);
        self.add_failure(name, failure.clone());
        Ok(executed(place, answer(failure)))
    }

    /// The settlements of the payment's refund that are not reversals, oldest first.
    pub(crate) fn settlements(&self, name: &PaymentName) -> Vec<PartSeen> {
        let Some(refund) = self.refunds.get(name) else { return Vec::new() };
        let is_reversal =
            |place| self.payments[name].reversals.iter().any(|reversal| reversal.place == place);
        let last = refund.settled.clone().filter(|(_, at)| !is_reversal(at.place)).map(
            |(reference, at)| PartSeen {
                reference,
                amount_idr: refund.amount_idr,
                place: at.place,
                settled_at_ms: at.at_ms,
            },
        );
        self.progress(name).parts.iter().cloned().chain(last).collect()
    }

    /// Removes the failed transfer from the payment, and makes the money that the buyer now lacks
    /// due.
    fn undo_transfer(&mut self, place: Place, name: &PaymentName, reference: &str) -> FailureSeen {
        // 1. Remove the transfer, which was recorded as a settlement, as a reversal, or as both.
        let mut settlements = self.settlements(name);
        let settlement = settlements.extract_if(.., |part| part.reference == reference).next();
        let settled_idr = settlement.map_or(0, |part| part.amount_idr);
        let reversals = &mut self.payments[name].reversals;
        let reversal = reversals.extract_if(.., |reversal| reversal.reference == reference).next();
        let effect = reversal.as_ref().map(|reversal| reversal.effect);
        let reversed_idr = effect.map_or(0, |effect| effect.amount_idr);
        let refund_part_idr = effect.map_or(0, |effect| effect.refund_part_idr);
        let by_reversals_idr: i64 =
            reversals.iter().map(|reversal| reversal.effect.refund_part_idr).sum();
        let amount_idr = reversed_idr.max(settled_idr);
        if amount_idr == 0 {
            return self.bare_failure(place, reference);
        }

        // 2. Work out how much of the refund still counts as paid.
        let refund = self.refunds.get(name);
        let total_idr = refund.map_or(0, |refund| refund.total_idr());
        let due_before_idr = refund.map_or(0, |refund| refund.due_idr());
        // A settlement and a reversal with the same reference are one payout, so their amounts are
        // not added.
        let unpaid_again_idr = refund_part_idr.max(settled_idr);
        let by_hand_idr: i64 = settlements.iter().map(|part| part.amount_idr).sum();
        let paid_before_idr = total_idr - due_before_idr;
        let paid_max_idr = by_reversals_idr + by_hand_idr;
        let paid_idr = (paid_before_idr - unpaid_again_idr).clamp(by_reversals_idr, paid_max_idr);
        // If a manual settlement no longer counts as paid, only a clerk can tell whether the buyer
        // still has that money.
        let was_settled_by_hand =
            settled_idr > 0 && self.paid_links(name).iter().all(|link| link != reference);
        let needs_clerk = was_settled_by_hand || by_hand_idr > paid_idr;
        // Reduce the newest settlements, so that together they do not exceed what is paid.
        let mut room_idr = paid_idr;
        for part in &mut settlements {
            part.amount_idr = part.amount_idr.min(room_idr);
            room_idr -= part.amount_idr;
        }
        for gone in settlements.extract_if(.., |part| part.amount_idr == 0) {
            if !self.has_reversal(name, &gone.reference) {
                self.add_failure(name, self.bare_failure(place, &gone.reference));
            }
        }

        // 3. Work out what is now due.
        let entitlement_idr = self.entitlement_idr(name);
        let still_withdrawn_idr = withdrawn_idr(&self.payments[name].reversals);
        // The part of the buyer's entitlement that neither the refund nor the other reversals
        // cover. It is negative if they exceed the entitlement.
        let short_idr = entitlement_idr - total_idr - still_withdrawn_idr;
        let newly_owed_idr = short_idr.clamp(0, reversed_idr - refund_part_idr);
        let unpaid_idr = total_idr + newly_owed_idr - paid_idr;
        // Money that the buyer got back beyond the entitlement pays the refund instead.
        let excess_idr = -short_idr;
        let coverable_idr = excess_idr.min(unpaid_idr).max(0);
        let covered_idr = count_as_refund(&mut self.payments[name].reversals, coverable_idr);
        let due_idr = unpaid_idr - covered_idr;

        // 4. Make the refund due again, or let the last reversal that paid it settle it.
        let had_paid_refund = unpaid_again_idr > 0;
        let pays_refund = |other: &&ReversalSeen| other.effect.refund_part_idr > 0;
        if due_idr > due_before_idr || (had_paid_refund && due_idr > 0) {
            self.owe_again(place, name, due_idr, paid_idr + covered_idr, settlements);
            self.change_progress(name, |it| {
                it.has_bounced |= had_paid_refund;
                it.note_bounce(reference);
                if needs_clerk {
                    it.leave_to_clerk();
                }
            });
        } else if had_paid_refund
            && let Some(last) = self.payments[name].reversals.iter().rfind(pays_refund)
        {
            let settled =
                (last.reference.clone(), Settled { place: last.place, at_ms: last.reversed_at_ms });
            self.refunds.get_mut(name).expect("the transfer paid it").settled = Some(settled);
            self.change_progress(name, |it| it.parts = settlements);
        }
        let made_due_idr = (due_idr - due_before_idr).max(0);
        FailureSeen {
            reversal,
            amount_idr,
            made_due_idr,
            newly_owed_idr,
            ..self.bare_failure(place, reference)
        }
    }

    /// Sets the refund to `due_idr` still due and `paid_idr` already paid, by `parts` and by
    /// reversals. A refund that was settled joins the end of the list of refunds due.
    pub(crate) fn owe_again(
        &mut self,
        place: Place,
        name: &PaymentName,
        due_idr: i64,
        paid_idr: i64,
        parts: Vec<PartSeen>,
    ) {
        if !self.refunds.contains_key(name) {
            self.owe(place, name, self.payments[name].order, 0, RefundReason::ReversalUndone);
        }
        let refund = self.refunds.get_mut(name).expect("added above");
        self.totals.refund_due_idr += due_idr - refund.due_idr();
        self.totals.refunded_idr += paid_idr - (refund.total_idr() - refund.due_idr());
        refund.amount_idr = due_idr;
        refund.returned_idr = paid_idr;
        if refund.settled.take().is_some() {
            refund.due.place = place;
            self.refunds_due.insert(place, name.clone());
            self.totals.refunds_due += 1;
            self.payouts.reopened += 1;
        }
        self.change_progress(name, |it| it.parts = parts);
    }

    /// The total that the buyer is entitled to get back. It depends on whether the payment issued
    /// stamps, and on how many of them were voided and why.
    fn entitlement_idr(&self, name: &PaymentName) -> i64 {
        let whole_idr = self.payments[name].amount_idr;
        let Some((_, order)) = self.issued_by(name) else { return whole_idr };
        let revoked_idr = order.value_of(order.issued.as_ref().map_or(0, |issued| issued.revoked));
        let Some(voided) = order.settled.filter(|_| order.state == OrderState::Voided) else {
            return revoked_idr;
        };
        if revoked_idr == order.amount_idr
            || self.refunds.get(name).is_some_and(|it| it.reason == RefundReason::SellerFault)
        {
            return whole_idr;
        }
        let in_force = self
            .policies
            .iter()
            .rfind(|policy| policy.set.is_some_and(|set| set.place < voided.place));
        refund_amount(order.amount_idr, in_force.unwrap_or(&FIRST_POLICY).void_refund_percent)
            .max(revoked_idr)
    }
}

/// Reclassifies up to `wanted_idr` of the reversals' money as payouts of the refund, starting with
/// the latest reversal. Returns the amount that was reclassified.
fn count_as_refund(reversals: &mut [ReversalSeen], wanted_idr: i64) -> i64 {
    reversals.iter_mut().rev().fold(0, |found_idr, ReversalSeen { effect, .. }| {
        let part_idr = (wanted_idr - found_idr).min(effect.amount_idr - effect.refund_part_idr);
        effect.refund_part_idr += part_idr;
        found_idr + part_idr
    })
}
