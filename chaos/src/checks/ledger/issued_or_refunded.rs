//! V5: every payment has either issued stamps or a refund, never both, across all responses and
//! scans.

use stampede_chaos_history::{
    OrderId, OrderSeen, OrderState, Outcome, PaymentName, PaymentOutcome, PaymentSeen, Place, Read,
    ReadAnswer, RefundReason, RefundSeen, Request, SettlementSeen, WriteAnswer, Written,
    undone_reversals, withdrawn_idr,
};
use stampede_chaos_model::order_text;
use stampede_chaos_util::hash::{Map, Set};
use stampede_chaos_util::plain::plain;

use super::reversals::{fits_undone_reversal, money_is_given_once};
use crate::case::{IN_A_SCAN, Mistakes, Transfers, op_ids};
use crate::evidence::{Listed, Op, Page, Scan, ScanRecords};
use crate::{Case, Evidence, Finding, Invariant};

/// Identifies a payment or a refund. The position is set if several records can share the name: for
/// a wrong entry, for a correction, and for a refund that fell due again after a failed transfer.
type Key<'a> = (&'a PaymentName, Option<Place>);

/// Everything that was observed, each fact with the op that saw it first: the outcome and refund of
/// each payment, and for each order its applied payment, its void and its use on a document.
struct Observations<'a> {
    mistakes: &'a Mistakes<'a>,
    transfers: &'a Transfers<'a>,
    revocable: &'a Set<OrderId>,
    outcomes: Map<Key<'a>, (PaymentOutcome, u64)>,
    applied: Map<OrderId, (&'a PaymentName, u64)>,
    refunds: Map<Key<'a>, (&'a RefundSeen, u64)>,
    /// For each voided order, a log index at which it was already voided, and the op that saw it.
    voided: Map<OrderId, (u64, u64)>,
    stamped: Map<OrderId, u64>,
    /// Orders with a document that a receipt put back without a stamp. The ledger counts such a
    /// document as a loss.
    with_surplus: Set<OrderId>,
}

impl<'a> Observations<'a> {
    fn new(
        mistakes: &'a Mistakes<'a>,
        transfers: &'a Transfers<'a>,
        revocable: &'a Set<OrderId>,
    ) -> Self {
        let (outcomes, applied, refunds, voided, stamped, with_surplus) = Default::default();
        Self {
            mistakes,
            transfers,
            revocable,
            outcomes,
            applied,
            refunds,
            voided,
            stamped,
            with_surplus,
        }
    }

    fn payment_key(&self, name: &'a PaymentName, recorded: Place) -> Key<'a> {
        (name, self.mistakes.is_entry(recorded).then_some(recorded))
    }

    fn refund_key(&self, refund: &'a RefundSeen) -> Key<'a> {
        let is_separate = self.mistakes.is_entry(refund.due)
            || self.mistakes.is_correction(refund.due)
            || self.transfers.has_come_back(&refund.payment);
        (&refund.payment, is_separate.then_some(refund.due))
    }

    fn see(
        &mut self,
        finding: &mut Finding,
        key @ (name, _): Key<'a>,
        order: OrderId,
        outcome: PaymentOutcome,
        op: u64,
    ) {
        finding.checked += 1;
        let id = &name.payment_id;
        let (first_outcome, first_op) = *self.outcomes.entry(key).or_insert((outcome, op));
        if first_outcome != outcome {
            finding.violated(&op_ids([first_op, op]), None, || {
                format!(
                    "payment {id} was reported both as {} and as {}",
                    plain(&first_outcome),
                    plain(&outcome)
                )
            });
        }
        if outcome != PaymentOutcome::Applied {
            return;
        }
        let (first_name, first_op) = *self.applied.entry(order).or_insert((name, op));
        if first_name != name {
            finding.violated(&op_ids([first_op, op]), None, || {
                format!(
                    "order {} was issued both for payment {} and for payment {id}",
                    order_text(order),
                    first_name.payment_id
                )
            });
        }
    }

    /// A refund keeps its amount, reason and position, and is settled once. The amount and the
    /// reason may change only if a reversal is undone. The settlement may change only if its
    /// transfer fails.
    fn see_refund(&mut self, finding: &mut Finding, shown: &'a RefundSeen, op: u64) {
        finding.checked += 1;
        let id = &shown.payment.payment_id;
        let key = self.refund_key(shown);
        let (first, first_op) = *self.refunds.entry(key).or_insert((shown, op));
        let owed = |refund: &RefundSeen| (refund.total_idr(), refund.reason, refund.due);
        let may_grow = self.transfers.has_undone_reversal(&shown.payment);
        if owed(first) != owed(shown) && !may_grow {
            finding.violated(&op_ids([first_op, op]), None, || {
                format!(
                    "the refund due for payment {id} was reported both as {} and as {}",
                    plain(&owed(first)),
                    plain(&owed(shown))
                )
            });
        }
        let stands =
            |it: &SettlementSeen| self.transfers.failed_at(&shown.payment, &it.reference).is_none();
        match (&first.settled, &shown.settled) {
            (Some(one), Some(two)) if one != two && stands(one) && stands(two) => {
                finding.violated(&op_ids([first_op, op]), None, || {
                    format!(
                        "the refund of payment {id} was reported as settled with two references, \
                         {} and {}",
                        one.reference, two.reference
                    )
                })
            }
            // Keep the observation that has the settlement.
            (None, Some(_)) => {
                self.refunds.insert(key, (shown, op));
            }
            _ => {}
        }
        if shown.reason.is_void() && !may_grow {
            self.voided.entry(shown.order).or_insert((shown.due.log_index, op));
        }
    }

    fn see_order(&mut self, finding: &mut Finding, shown: &'a OrderSeen, op: u64) {
        if let Some(payment) = &shown.paid_by {
            self.see(finding, (payment, None), shown.order, PaymentOutcome::Applied, op);
        }
        if let (OrderState::Voided, Some(voided)) = (shown.state, shown.settled) {
            self.voided.entry(shown.order).or_insert((voided.log_index, op));
        }
        if shown.stamped > 0 {
            self.stamped.entry(shown.order).or_insert(op);
        }
    }

    fn see_call(&mut self, finding: &mut Finding, op: &'a Op) {
        for answer in &op.answers {
            match &answer.outcome {
                Outcome::Written(written) => {
                    self.see_write(finding, &op.invoke.request, written, op.id())
                }
                Outcome::Read(read) => self.see_read(finding, read, op.id()),
                Outcome::Refused { .. } | Outcome::NotDone { .. } | Outcome::Unknown { .. } => {}
            }
        }
    }

    fn see_write(
        &mut self,
        finding: &mut Finding,
        request: &'a Request,
        written: &'a Written,
        op: u64,
    ) {
        match (request, &written.answer) {
            (
                Request::RecordPayment { payment, order, .. },
                WriteAnswer::Recorded { outcome, .. } | WriteAnswer::Noticed { outcome },
            ) => {
                self.see(
                    finding,
                    self.payment_key(payment, written.receipt.place),
                    *order,
                    *outcome,
                    op,
                );
            }
            (
                Request::VoidOrder { order } | Request::VoidForSellerFault { order },
                WriteAnswer::Voided { .. },
            ) => {
                self.voided.entry(*order).or_insert((written.receipt.place.log_index, op));
            }
            (Request::StampDocument { order, .. }, WriteAnswer::Stamped { .. })
                if !self.with_surplus.contains(order) =>
            {
                self.stamped.entry(*order).or_insert(op);
            }
            _ => {}
        }
    }

    fn see_read(&mut self, finding: &mut Finding, read: &'a Read, op: u64) {
        match &read.answer {
            ReadAnswer::Payment(shown) => self.see_payment(finding, shown, op),
            ReadAnswer::Order(shown) => self.see_order(finding, shown, op),
            ReadAnswer::SerialStamped { order, .. } if !self.with_surplus.contains(order) => {
                self.stamped.entry(*order).or_insert(op);
            }
            ReadAnswer::SerialVoided { order, .. } if !self.revocable.contains(order) => {
                self.voided.entry(*order).or_insert((read.read_index.unwrap_or(u64::MAX), op));
            }
            _ => {}
        }
    }

    fn see_payment(&mut self, finding: &mut Finding, shown: &'a PaymentSeen, op: u64) {
        self.see(
            finding,
            self.payment_key(&shown.payment, shown.recorded),
            shown.order,
            shown.outcome,
            op,
        );
        if let Some(refund) = &shown.refund {
            self.see_refund(finding, refund, op);
        }
    }

    /// Cross-checks all observations, regardless of when they were made.
    fn conclude(&self, finding: &mut Finding) {
        for ((payment, _), (refund, op)) in &self.refunds {
            let Some((outcome, other)) = self.outcomes.get(&self.payment_key(payment, refund.due))
            else {
                continue;
            };
            finding.checked += 1;
            let is_for_reversal = refund.reason == RefundReason::ReversalUndone
                && self.transfers.has_undone_reversal(payment);
            let has_right_reason = match RefundReason::of(*outcome) {
                Some(reason) => reason == refund.reason,
                None => refund.reason.is_void() || is_for_reversal,
            };
            if !has_right_reason {
                finding.violated(&op_ids([*op, *other]), None, || {
                    format!(
                        "payment {} was reported as {}, but its refund has the reason {}",
                        payment.payment_id,
                        plain(&outcome),
                        plain(&refund.reason)
                    )
                });
            }
        }
        for (order, (_, op)) in &self.voided {
            finding.checked += 1;
            if let Some(other) = self.stamped.get(order) {
                finding.violated(&op_ids([*op, *other]), None, || {
                    format!(
                        "order {} was voided, but one of its stamps is on a document",
                        order_text(*order)
                    )
                });
            }
        }
    }

    /// Checks that an order which was seen as voided is still voided in the scan. A scan from
    /// before that observation's log index is exempt.
    fn stays_void(&self, finding: &mut Finding, (node, scan, records): (u16, &Scan, &ScanRecords)) {
        let applied = scan.header.applied_index;
        for (order, (index, op)) in self.voided.iter().filter(|(_, (index, _))| *index <= applied) {
            let Some(there) =
                records.orders.get(order).filter(|there| there.state != OrderState::Voided)
            else {
                continue;
            };
            finding.violated(&op_ids([*op, IN_A_SCAN]), Some(*index), || {
                format!(
                    "order {} was voided, but node {node} holds it as {}",
                    order_text(*order),
                    plain(&there.state)
                )
            });
        }
    }
}

fn finding() -> Finding {
    Finding::of(Invariant::IssuedOrRefunded)
}

/// Each version of the policy, which sets the refund for a void, is stored once.
#[must_use]
pub(crate) fn no_policy_twice(evidence: &Evidence) -> Finding {
    let mut finding = finding();
    for (node, scan) in evidence.distinct_scans() {
        let mut versions: Vec<u32> = scan.policies.iter().map(|policy| policy.version).collect();
        versions.sort_unstable();
        for pair in versions.windows(2).filter(|pair| pair[0] == pair[1]) {
            finding
                .violated(&[], None, || format!("node {node}: policy {} is stored twice", pair[0]));
        }
    }
    finding
}

#[must_use]
pub(crate) fn issued_or_refunded(case: &Case) -> Finding {
    let mut finding = finding();
    let outcomes = case.lot.map();
    let applied = case.lot.map();
    let with_surplus = case.lot.surplus_documents().map(|(order, _)| order).collect();
    let mut seen = Observations {
        outcomes,
        applied,
        with_surplus,
        ..Observations::new(&case.mistakes, &case.transfers, &case.revocable)
    };
    case.lot.ops.iter().for_each(|op| seen.see_call(&mut finding, op));
    for Listed { op, shown, .. } in &case.lot.listed {
        match shown {
            Page::Order(shown) => seen.see_order(&mut finding, shown, *op),
            Page::Payment(shown) => seen.see_payment(&mut finding, shown, *op),
            Page::Refund(shown) => seen.see_refund(&mut finding, shown, *op),
        }
    }
    for (node, _, records) in case.scans() {
        for shown in records.payments.values() {
            seen.see(
                &mut finding,
                seen.payment_key(&shown.payment, shown.recorded),
                shown.order,
                shown.outcome,
                IN_A_SCAN,
            );
        }
        records.orders.values().for_each(|shown| seen.see_order(&mut finding, shown, IN_A_SCAN));
        records.refunds.values().for_each(|shown| seen.see_refund(&mut finding, shown, IN_A_SCAN));
        orders_match_payments(&mut finding, node, records);
        refunds_match_payments(&mut finding, node, records);
        money_is_given_once(&mut finding, node, records);
    }
    seen.conclude(&mut finding);
    case.scans().for_each(|replica| seen.stays_void(&mut finding, replica));
    finding.inconclusive_if_empty("no payment was ever seen")
}

/// In a scan, an order is issued if and only if a payment was applied to it, even one that was
/// corrected since.
fn orders_match_payments(finding: &mut Finding, node: u16, records: &ScanRecords) {
    let corrected = records
        .corrections
        .values()
        .filter(|correction| correction.outcome == Some(PaymentOutcome::Applied));
    let corrected: Map<OrderId, &PaymentName> =
        corrected.map(|correction| (correction.order, &correction.payment)).collect();
    for order in records.orders.values() {
        let payment = order.paid_by.as_ref().and_then(|name| records.payments.get(name));
        let paid = payment.is_some_and(|payment| {
            payment.outcome == PaymentOutcome::Applied && payment.order == order.order
        }) || corrected
            .get(&order.order)
            .is_some_and(|name| order.paid_by.as_ref() == Some(name));
        if paid != matches!(order.state, OrderState::Issued | OrderState::Voided) {
            finding.violated(&[], None, || {
                format!(
                    "node {node}: order {} is {}, paid: {paid}",
                    order_text(order.order),
                    plain(&order.state)
                )
            });
        }
    }
    for payment in
        records.payments.values().filter(|payment| payment.outcome == PaymentOutcome::Applied)
    {
        let order = records.orders.get(&payment.order);
        if order.is_none_or(|order| order.paid_by.as_ref() != Some(&payment.payment)) {
            let id = &payment.payment.payment_id;
            finding.violated(&[], None, || {
                format!("node {node}: payment {id} is applied, but its order does not name it")
            });
        }
    }
    for doubled in &records.doubled {
        finding.violated(&[], None, || format!("node {node}: {doubled} is stored twice"));
    }
}

/// Checks that each payment in a scan has either issued stamps or a refund, but not both. A payment
/// may have neither if the gateway has returned its money. A payment that was never applied must be
/// refunded in full.
fn refunds_match_payments(finding: &mut Finding, node: u16, records: &ScanRecords) {
    for payment in records.payments.values() {
        finding.checked += 1;
        let id = &payment.payment.payment_id;
        let refund = records.refunds.get(&payment.payment);
        let state = records.orders.get(&payment.order).map(|order| order.state);
        let fits = match (payment.outcome, refund) {
            (PaymentOutcome::Applied, _)
                if undone_reversals(&payment.failures).next().is_some() =>
            {
                records
                    .orders
                    .get(&payment.order)
                    .is_some_and(|order| fits_undone_reversal(payment, order, refund))
            }
            (PaymentOutcome::Applied, None) => {
                state == Some(OrderState::Issued)
                    || (state == Some(OrderState::Voided) && withdrawn_idr(&payment.reversals) > 0)
            }
            (PaymentOutcome::Applied, Some(refund))
                if refund.reason == RefundReason::SellerFault =>
            {
                let returned_idr = withdrawn_idr(
                    payment.reversals.iter().filter(|reversal| reversal.place < refund.due),
                );
                state == Some(OrderState::Voided)
                    && refund.total_idr().wrapping_add(returned_idr) == payment.amount_idr
            }
            (PaymentOutcome::Applied, Some(refund)) => {
                state == Some(OrderState::Voided)
                    && refund.reason == RefundReason::Void
                    && (1..=payment.amount_idr.wrapping_sub(payment.fee_idr))
                        .contains(&refund.total_idr())
            }
            (outcome, Some(refund)) => {
                refund.total_idr() == payment.amount_idr
                    && Some(refund.reason) == RefundReason::of(outcome)
            }
            (_, None) => false,
        };
        if !fits {
            let owed = refund.map(|refund| (refund.amount_idr, refund.reason));
            finding.violated(&[], None, || {
                format!(
                    "node {node}: payment {id} is {} and its order is {}, but its refund \
                     is {}",
                    plain(&payment.outcome),
                    plain(&state),
                    plain(&owed)
                )
            });
        }
    }
    for name in records.refunds.keys().filter(|name| !records.payments.contains_key(*name)) {
        finding.violated(&[], None, || {
            format!("node {node}: payment {} is missing, but has a refund", name.payment_id)
        });
    }
}

#[cfg(test)]
mod tests;
