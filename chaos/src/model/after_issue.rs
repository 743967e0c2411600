//! Model rules for issued orders: stamping documents, voiding orders and settling refunds. The
//! rules for the void policy and the serial key are here too.

use stampede_chaos_history::{
    Digest, OrderId, OrderState, PartSeen, PaymentName, Place, RefundReason, Text, withdrawn_idr,
};
use stampede_chaos_proto::admin::RefundPolicy;

use super::corrections::WrongEntry;
use super::ledger::{FIRST_POLICY, Issued, Ledger, Order, Policy, Refund, Settled};
use super::recovery::Stamping;
use super::reply::{Answer, Reply, differing, executed, refused, replay};

impl Ledger {
    /// The policy in force, and its version.
    #[must_use]
    pub fn policy(&self) -> (u32, Policy) {
        let version = u32::try_from(self.policies.len()).expect("each version is a command");
        (version, self.policies.last().copied().unwrap_or(FIRST_POLICY))
    }

    pub const fn now(&self, place: Place) -> Settled {
        Settled { place, at_ms: self.now_ms }
    }

    /// `reason` says whose void it is: the buyer's or the seller's.
    pub(crate) fn void_order(&mut self, place: Place, id: OrderId, reason: RefundReason) -> Reply {
        let Some(order) = self.orders.get(&id) else {
            return refused(place, "ORDER_UNKNOWN", vec![]);
        };
        let Some(Issued { paid_by, at_ms, documents, revoked, .. }) = order.issued.as_deref()
        else {
            self.orders.get_mut(&id).expect("found above").is_void_refused |= self.has_level_six;
            return refused(place, "ORDER_NOT_ISSUED", vec![]);
        };
        if let (OrderState::Voided, Some(voided)) = (order.state, order.settled) {
            // The refund may be absent: a buyer's void owes nothing if the gateway has already
            // returned the refundable share.
            let owed = self
                .refunds
                .get(paid_by)
                .filter(|refund| refund.reason != RefundReason::ReversalUndone);
            let (voided_for, total_idr) =
                owed.map_or((RefundReason::Void, 0), |refund| (refund.reason, refund.total_idr()));
            let for_reversals_idr: i64 =
                self.failures(paid_by).iter().map(|failure| failure.newly_owed_idr).sum();
            let refund_idr = (total_idr - for_reversals_idr).max(0);
            if *revoked == order.quantity || voided_for != reason {
                return refused(place, "ORDER_VOIDED", vec![]);
            }
            return replay(voided.place, Answer::Voided { refund_idr });
        }
        if !documents.is_empty() {
            return refused(place, "ORDER_STAMPED", vec![]);
        }
        let is_buyers = reason == RefundReason::Void;
        if is_buyers && self.is_recovery_open() {
            return refused(place, "RECOVERY_OPEN", vec![]);
        }
        // The window includes its last millisecond.
        if is_buyers
            && self.now_ms
                > self.void_window_start_ms(*at_ms).saturating_add(self.policy().1.void_window_ms)
        {
            return refused(place, "VOID_WINDOW_CLOSED", vec![]);
        }
        // A drill's voids never name the payment.
        if order.is_void_refused {
            return refused(place, "PAYMENT_NOT_NAMED", vec![]);
        }
        executed(place, self.void(place, id, reason))
    }

    /// The refund that voiding this issued order would make due.
    pub(crate) fn void_refund_idr(&self, order: &Order, reason: RefundReason) -> i64 {
        let name = &order.issued.as_ref().expect("the caller has seen that it is issued").paid_by;
        let payment = &self.payments[name];
        let share_idr = match reason {
            RefundReason::Void => {
                refund_amount(order.amount_idr, self.policy().1.void_refund_percent)
            }
            _ => payment.amount_idr,
        };
        let reversed_idr = withdrawn_idr(&payment.reversals);
        let owed_before_idr = self.refunds.get(name).map_or(0, Refund::total_idr);
        (share_idr - reversed_idr - owed_before_idr).max(0)
    }

    /// Voids an order that is issued and unused.
    pub(crate) fn void(&mut self, place: Place, id: OrderId, reason: RefundReason) -> Answer {
        let order = &self.orders[&id];
        let paid_by =
            order.issued.as_ref().expect("the caller has seen that it is issued").paid_by.clone();
        let refund_idr = self.void_refund_idr(order, reason);
        let before = self.balance(&paid_by);
        self.count_as_void(id, order.valid_stamps());
        self.leave_state(id, OrderState::Voided, place);
        self.totals.orders_voided += 1;
        match self.refunds.get_mut(&paid_by) {
            _ if refund_idr == 0 => {}
            None => self.owe(place, &paid_by, id, refund_idr, reason),
            // The payment already has a refund, which an undone reversal left for some of the
            // stamps. Add the void's refund to it.
            Some(earlier) => {
                earlier.reason = reason;
                if earlier.settled.is_some() {
                    earlier.due.at_ms = self.now_ms;
                }
                let due_idr = earlier.due_idr() + refund_idr;
                let paid_idr = earlier.total_idr() - earlier.due_idr();
                self.owe_again(place, &paid_by, due_idr, paid_idr, self.settlements(&paid_by));
            }
        }
        self.rebalance(&paid_by, before);
        Answer::Voided { refund_idr }
    }

    pub(crate) fn owe(
        &mut self,
        place: Place,
        payment: &PaymentName,
        order: OrderId,
        amount_idr: i64,
        reason: RefundReason,
    ) {
        let refund = Refund {
            order,
            amount_idr,
            reason,
            due: self.now(place),
            settled: None,
            returned_idr: 0,
        };
        self.refunds.insert(payment.clone(), refund);
        self.refunds_due.insert(place, payment.clone());
        self.totals.refunds_due += 1;
        self.totals.refund_due_idr += amount_idr;
    }

    pub(crate) fn stamp_document(&mut self, place: Place, id: OrderId, document: Digest) -> Reply {
        let earlier = self
            .stamping(id, &document)
            .or_else(|| self.stamping_under_any_reference(id, document));
        if let Some(Stamping { serial: (series, number), stamped, .. }) = earlier {
            return replay(stamped.place, Answer::Stamped { series, number });
        }
        let Some(order) = self.orders.get(&id) else {
            return refused(place, "ORDER_UNKNOWN", vec![]);
        };
        let Some(issued) = &order.issued else { return refused(place, "ORDER_NOT_ISSUED", vec![]) };
        if order.state == OrderState::Voided {
            return refused(place, "ORDER_VOIDED", vec![]);
        }
        let next = issued.documents.len();
        if next >= (order.quantity - issued.revoked) as usize {
            return refused(place, "ORDER_EXHAUSTED", vec![]);
        }
        if self.is_unconfirmed(order) {
            return self.stamp_with_replacement(place, id, document);
        }
        let answer =
            Answer::Stamped { series: order.series, number: issued.first_number + next as u64 };
        let now = self.now(place);
        self.orders[&id].issued.as_mut().expect("found above").documents.push((document, now));
        self.totals.stampings += 1;
        executed(place, answer)
    }

    pub(crate) fn settle_refund(
        &mut self,
        place: Place,
        payment: &PaymentName,
        amount_idr: i64,
        reference: &Text,
    ) -> Reply {
        let Some(due_idr) =
            self.refunds.get(payment).map(Refund::due_idr).filter(|due_idr| *due_idr > 0)
        else {
            return self.settle_refund_now(place, payment, amount_idr, reference);
        };
        if let Some(reply) = self.repeated_settlement(place, payment, amount_idr, reference) {
            return reply;
        }
        let progress = self.progress(payment);
        if progress.open_attempt().is_some() {
            return refused(place, "ATTEMPT_OPEN", vec![]);
        }
        if self.is_recovery_open() {
            return refused(place, "RECOVERY_OPEN", vec![]);
        }
        // The refund may have grown since the clerk claimed it. The claimed amount then settles
        // only a part.
        let claimed_idr = progress.claim.as_ref().map(|claim| claim.amount_idr);
        let is_part = amount_idr < due_idr && claimed_idr == Some(amount_idr);
        let entry = WrongEntry::Settlement { amount_idr, reference: reference.clone() };
        if (is_part || amount_idr == due_idr)
            && let Some(refusal) = self.refuse_if_corrected(place, payment, &entry)
        {
            return refusal;
        }
        if claimed_idr.is_some() && (is_part || amount_idr == due_idr) {
            self.note_step(place, payment);
        }
        if is_part {
            self.change_progress(payment, |progress| progress.claim = None);
            self.settle_part(place, payment, reference, amount_idr);
            return executed(place, Answer::RefundSettled);
        }
        self.settle_refund_now(place, payment, amount_idr, reference)
    }

    /// Returns the reply to a settlement whose reference is already known, as a failed transfer or
    /// as an earlier settlement. Returns `None` for a new reference.
    pub(crate) fn repeated_settlement(
        &self,
        place: Place,
        payment: &PaymentName,
        amount_idr: i64,
        reference: &Text,
    ) -> Option<Reply> {
        if self.failure(payment, reference).is_some() {
            return Some(refused(place, "TRANSFER_FAILED", vec![]));
        }
        let known =
            self.settlements(payment).into_iter().find(|part| part.reference == *reference)?;
        let differs = differing(&[("amount_idr", known.amount_idr != amount_idr)]);
        Some(if differs.is_empty() {
            replay(known.place, Answer::RefundSettled)
        } else {
            refused(place, "REFUND_REUSED", differs)
        })
    }

    /// Settles the refund without checking for an open recovery or an open attempt.
    pub(crate) fn settle_refund_now(
        &mut self,
        place: Place,
        payment: &PaymentName,
        amount_idr: i64,
        reference: &Text,
    ) -> Reply {
        let Some(refund) = self.refunds.get(payment) else {
            return refused(place, "REFUND_UNKNOWN", vec![]);
        };
        if let Some(reply) = self.repeated_settlement(place, payment, amount_idr, reference) {
            return reply;
        }
        if let Some((there, settled)) = &refund.settled {
            let differs = differing(&[
                ("amount_idr", refund.amount_idr != amount_idr),
                ("reference", there != reference),
            ]);
            return if differs.is_empty() {
                replay(settled.place, Answer::RefundSettled)
            } else {
                refused(place, "REFUND_REUSED", differs)
            };
        }
        if refund.amount_idr != amount_idr {
            return refused(place, "REFUND_AMOUNT_WRONG", vec![]);
        }
        self.settle(place, payment, reference);
        executed(place, Answer::RefundSettled)
    }

    /// Records that a refund that is due was paid out.
    pub fn settle(&mut self, place: Place, payment: &PaymentName, reference: &Text) {
        let now = self.now(place);
        let refund = self.refunds.get_mut(payment).expect("looked up by the caller");
        refund.settled = Some((reference.clone(), now));
        self.refunds_due.remove(&refund.due.place);
        self.totals.refunds_due -= 1;
        self.totals.refunds_settled += 1;
        self.totals.refund_due_idr -= refund.amount_idr;
        self.totals.refunded_idr += refund.amount_idr;
        self.change_progress(payment, |progress| progress.claim = None);
    }

    /// Like [`Self::pay_part`], but also lists the transfer among the refund's paid parts. A
    /// reversal is not listed there.
    pub(crate) fn settle_part(
        &mut self,
        place: Place,
        payment: &PaymentName,
        reference: &Text,
        amount_idr: i64,
    ) {
        let part = PartSeen {
            reference: reference.clone(),
            amount_idr,
            place,
            settled_at_ms: self.now_ms,
        };
        self.change_progress(payment, |progress| progress.parts.push(part));
        self.pay_part(payment, amount_idr);
    }

    /// Records that a part of the refund was paid out. The rest stays due.
    pub(crate) fn pay_part(&mut self, payment: &PaymentName, amount_idr: i64) {
        let refund = self.refunds.get_mut(payment).expect("looked up by the caller");
        refund.amount_idr -= amount_idr;
        refund.returned_idr += amount_idr;
        self.totals.refund_due_idr -= amount_idr;
        self.totals.refunded_idr += amount_idr;
    }

    pub const fn refund_policy(&self) -> RefundPolicy {
        self.payouts.policy
    }

    /// Records a key rotation. No drill opens a series after a rotation, so the model uses this
    /// record only to decide later rotations.
    pub(crate) fn rotate_serial_key(&mut self, place: Place, from: &Text, to: &Text) -> Reply {
        if let Some((.., first)) =
            self.key_rotations.iter().find(|(old, new, _)| (old, new) == (from, to))
        {
            return replay(*first, Answer::StepTaken);
        }
        if from == to || self.key_rotations.iter().any(|(old, new, _)| old == to || new == to) {
            return refused(place, "SERIAL_KEY_REUSED", vec![]);
        }
        if self.key_rotations.last().is_some_and(|(_, current, _)| current != from) {
            return refused(place, "OTHER_SERIAL_KEY", vec![]);
        }
        self.key_rotations.push((from.clone(), to.clone(), place));
        executed(place, Answer::StepTaken)
    }

    pub fn set_policy(
        &mut self,
        place: Place,
        version: u32,
        percent: u32,
        window_ms: i64,
    ) -> Reply {
        let known = version.checked_sub(1).and_then(|at| self.policies.get(at as usize));
        if let Some(Policy { void_refund_percent, void_window_ms, set: Some(set) }) = known {
            let differs = differing(&[
                ("void_refund_percent", *void_refund_percent != percent),
                ("void_window_ms", *void_window_ms != window_ms),
            ]);
            return if differs.is_empty() {
                replay(set.place, Answer::PolicySet)
            } else {
                refused(place, "POLICY_VERSION_REUSED", differs)
            };
        }
        if version != self.policy().0 + 1 {
            return refused(place, "POLICY_VERSION_SKIPPED", vec![]);
        }
        let set = Some(self.now(place));
        self.policies.push(Policy { void_refund_percent: percent, void_window_ms: window_ms, set });
        self.totals.policy_version = version;
        executed(place, Answer::PolicySet)
    }
}

/// A fraction of a rupiah is rounded up.
pub(crate) fn refund_amount(amount_idr: i64, percent: u32) -> i64 {
    (amount_idr * i64::from(percent) + 99) / 100
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{LedgerTotals, Request};

    use super::super::ledger::tests::{
        SERIES, cancel, expect, expire, pay, place, settle, stamp, void,
    };
    use super::super::log::LoggedCommand;
    use super::*;

    fn policy(version: u32, void_refund_percent: u32, void_window_ms: i64) -> LoggedCommand {
        LoggedCommand::Client(Request::SetPolicy { version, void_refund_percent, void_window_ms })
    }

    #[test]
    fn void_refunds_three_quarters_and_never_reuses_serials() {
        let ledger = expect(&[
            (0, void(1), "ORDER_UNKNOWN"),
            (0, place(1, 2), "Placed"),
            (0, void(1), "ORDER_NOT_ISSUED"),
            (0, pay("a", 1, 20_000), "Applied"),
            (0, void(1), "Voided { refund_idr: 15000 }"),
            (0, void(1), "Voided { refund_idr: 15000 } again"),
            (0, pay("b", 1, 20_000), "OrderVoided"),
            (0, cancel(1), "ORDER_VOIDED"),
            (0, stamp(1, 7), "ORDER_VOIDED"),
            (0, place(2, 3), "Placed"),
            (0, pay("c", 2, 30_000), "Applied"),
            (0, place(3, 1), "STOCK_EXHAUSTED"),
        ]);
        assert_eq!(
            ledger.orders[&[2; 16]].issued.as_ref().map(|issued| issued.first_number),
            Some(102)
        );
        let LedgerTotals { received_idr, issued_value_idr, refund_due_idr, held_idr, .. } =
            ledger.totals;
        assert_eq!(
            (received_idr, issued_value_idr, refund_due_idr, held_idr),
            (70_000, 30_000, 35_000, 5_000)
        );
    }

    #[test]
    fn same_document_gets_the_same_stamp_and_used_order_cannot_be_voided() {
        let stamped = |number: u64| format!("{:?}", Answer::Stamped { series: SERIES, number });
        let ledger = expect(&[
            (0, stamp(1, 7), "ORDER_UNKNOWN"),
            (0, place(1, 2), "Placed"),
            (0, stamp(1, 7), "ORDER_NOT_ISSUED"),
            (0, pay("a", 1, 20_000), "Applied"),
            (0, stamp(1, 7), &stamped(100)),
            (0, stamp(1, 8), &stamped(101)),
            (0, stamp(1, 7), &(stamped(100) + " again")),
            (0, stamp(1, 9), "ORDER_EXHAUSTED"),
            (0, void(1), "ORDER_STAMPED"),
        ]);
        assert_eq!(ledger.totals.stampings, 2);
    }

    #[test]
    fn void_window_includes_its_last_millisecond() {
        let ledger = expect(&[
            (0, place(1, 1), "Placed"),
            (0, place(2, 1), "Placed"),
            (5, pay("a", 1, 10_000), "Applied"),
            (5, pay("b", 2, 10_000), "Applied"),
            (6, policy(2, 33, 1_000), "POLICY_VERSION_SKIPPED"),
            (6, policy(1, 33, 1_000), "PolicySet"),
            (7, policy(1, 33, 1_000), "PolicySet again"),
            (7, policy(1, 34, 1_000), "POLICY_VERSION_REUSED"),
            (1_005, void(1), "Voided { refund_idr: 3300 }"),
            (1_006, void(2), "VOID_WINDOW_CLOSED"),
        ]);
        assert_eq!(ledger.totals.policy_version, 1);
    }

    #[test]
    fn refund_is_settled_once_and_in_full() {
        let ledger = expect(&[
            (0, place(1, 1), "Placed"),
            (0, pay("a", 1, 10_001), "WrongAmount"),
            (0, pay("b", 1, 10_000), "Applied"),
            (1, settle("a", 10_000, "t-1"), "REFUND_AMOUNT_WRONG"),
            (1, settle("a", 10_001, "t-1"), "RefundSettled"),
            (1, settle("a", 10_001, "t-1"), "RefundSettled again"),
            (1, settle("a", 10_001, "t-2"), "REFUND_REUSED"),
            (1, settle("b", 10_000, "t-3"), "REFUND_UNKNOWN"),
            (1, settle("c", 10_000, "t-3"), "REFUND_UNKNOWN"),
            (2_000, expire(1), "Expired"),
        ]);
        assert!(ledger.refunds_due.is_empty());
        let LedgerTotals { refunds_due, refunds_settled, refund_due_idr, refunded_idr, .. } =
            ledger.totals;
        assert_eq!((refunds_due, refunds_settled, refund_due_idr, refunded_idr), (0, 1, 0, 10_001));
    }

    #[test]
    fn fractional_rupiah_is_rounded_up() {
        assert_eq!(
            [refund_amount(10_001, 33), refund_amount(10_000, 33), refund_amount(1, 1)],
            [3_301, 3_300, 1]
        );
    }
}
