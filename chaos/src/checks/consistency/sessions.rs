//! V10: an order makes only valid state transitions, and a session never reads backwards.

use stampede_chaos_history::{
    OrderId, OrderState, Outcome, PaymentOutcome, PaymentSeen, Place, Read, ReadAnswer, RefundSeen,
    Request, WriteAnswer, Written, read_requests,
};
use stampede_chaos_model::order_text;
use stampede_chaos_util::hash::Set;
use stampede_chaos_util::plain::plain;

use crate::case::{IN_A_SCAN, Transfers, op_ids};
use crate::evidence::{Listed, Loss, Op, Page};
use crate::{Case, Finding, Invariant};

/// One observation of an order's state at a log position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Observed {
    order: OrderId,
    place: Place,
    state: OrderState,
    op: u64,
}

pub(crate) fn finding() -> Finding {
    Finding::of(Invariant::Monotonicity)
}

/// Checks the state transitions of the shard's orders. [`super::real_time_order`] checks the reads
/// of each session.
#[must_use]
pub(crate) fn transitions_are_valid(case: &Case) -> Finding {
    let mut finding = finding();
    let mut observed = observations(case);
    observed.sort_unstable();
    for pair in observed.windows(2) {
        let [before, after] = [pair[0], pair[1]];
        if before.order != after.order {
            continue;
        }
        finding.checked += 1;
        if !may_become(before.state, after.state)
            || (before.place == after.place && before.state != after.state)
        {
            let ops = op_ids([before.op, after.op]);
            finding.violated(&ops, Some(after.place.log_index), || {
                let order = order_text(after.order);
                format!(
                    "order {order} was {} at log index {} and {} at log index {}",
                    plain(&before.state),
                    before.place.log_index,
                    plain(&after.state),
                    after.place.log_index
                )
            });
        }
    }
    finding.inconclusive_if_empty("no order was ever seen")
}

/// Whether `to` is reachable from `from` in any number of transitions.
fn may_become(from: OrderState, to: OrderState) -> bool {
    match from {
        OrderState::AwaitingPayment => true,
        OrderState::Expired => {
            matches!(to, OrderState::Expired | OrderState::Issued | OrderState::Voided)
        }
        OrderState::Issued => matches!(to, OrderState::Issued | OrderState::Voided),
        OrderState::Cancelled | OrderState::Voided => from == to,
    }
}

fn observations(case: &Case) -> Vec<Observed> {
    let kept_through = case.evidence.loss.as_ref().map(Loss::kept_through);
    let placed_again =
        case.lot.steps.iter().filter_map(|step| step.request.placed_order()).collect();
    let with_surplus = case.lot.surplus_documents().map(|(order, _)| order).collect();
    let mut observations = Observations {
        seen: Vec::new(),
        kept_through,
        placed_again,
        with_surplus,
        transfers: &case.transfers,
    };
    case.lot.ops.iter().for_each(|op| observations.see_call(op, &case.revocable));
    for Listed { op, index, shown } in &case.lot.listed {
        match shown {
            Page::Order(seen) => observations.see_after(seen.order, *index, seen.state, *op),
            Page::Payment(seen) => observations.see_payment(seen, *op),
            Page::Refund(seen) => observations.see_refund(seen, *op),
        }
    }
    for (_, scan, records) in case.scans() {
        let index = Some(scan.header.applied_index);
        records
            .orders
            .values()
            .for_each(|seen| observations.see_after(seen.order, index, seen.state, IN_A_SCAN));
    }
    observations.seen
}

struct Observations<'a> {
    seen: Vec<Observed>,
    /// The last log index before a restore, if there was one.
    kept_through: Option<u64>,
    /// Orders that a recovery receipt put back. They never awaited payment.
    placed_again: Set<OrderId>,
    /// Orders with a document that a receipt put back without a stamp, whatever their state.
    with_surplus: Set<OrderId>,
    transfers: &'a Transfers<'a>,
}

impl Observations<'_> {
    fn see(&mut self, order: OrderId, place: Place, state: OrderState, op: u64) {
        self.seen.push(Observed { order, place, state, op });
    }

    /// Whether a `NoStock` outcome leaves the order's state open. Normally it implies that the
    /// order has expired. After a restore, an order that still awaits payment may lack stock too.
    fn is_ambiguous(&self, outcome: Option<PaymentOutcome>, place: Place) -> bool {
        outcome == Some(PaymentOutcome::NoStock)
            && self.kept_through.is_some_and(|index| place.log_index > index)
    }

    fn implies_state(&self, request: &Request) -> bool {
        match request {
            Request::PlaceOrder { order, .. } => !self.placed_again.contains(order),
            Request::StampDocument { order, .. } => !self.with_surplus.contains(order),
            _ => true,
        }
    }

    /// Skips a read without an index, which V11 reports.
    fn see_after(&mut self, order: OrderId, index: Option<u64>, state: OrderState, op: u64) {
        if let Some(index) = index {
            self.see(order, after(index), state, op);
        }
    }

    fn see_call(&mut self, op: &Op, revocable: &Set<OrderId>) {
        let request = &op.invoke.request;
        let id = op.id();
        for answer in &op.answers {
            match &answer.outcome {
                Outcome::Written(Written { receipt, answer })
                    if !self.is_ambiguous(answer.payment_outcome(), receipt.place) =>
                {
                    if let Some((order, state)) =
                        state_after_write(request, answer).filter(|_| self.implies_state(request))
                    {
                        self.see(order, receipt.place, state, id);
                    }
                }
                Outcome::Refused { reason, place: Some(place), .. } => {
                    if let Some((order, state)) = state_implied_by_refusal(request, reason) {
                        self.see(order, *place, state, id);
                    }
                }
                Outcome::Read(Read { read_index, answer, .. }) => match answer {
                    ReadAnswer::Order(seen) => {
                        self.see_after(seen.order, *read_index, seen.state, id)
                    }
                    ReadAnswer::Payment(seen) => self.see_payment(seen, id),
                    ReadAnswer::SerialStamped { order, .. }
                        if self.with_surplus.contains(order) => {}
                    ReadAnswer::SerialIssued { order, .. }
                    | ReadAnswer::SerialUnconfirmed { order, .. }
                    | ReadAnswer::SerialStamped { order, .. } => {
                        self.see_after(*order, *read_index, OrderState::Issued, id);
                    }
                    ReadAnswer::SerialVoided { order, .. } if !revocable.contains(order) => {
                        self.see_after(*order, *read_index, OrderState::Voided, id)
                    }
                    ReadAnswer::Absent
                    | ReadAnswer::SerialForged
                    | ReadAnswer::SerialUnknown
                    | ReadAnswer::SerialInGap
                    | ReadAnswer::SerialVoided { .. }
                    | ReadAnswer::Policy(_)
                    | ReadAnswer::RefundsDue { .. }
                    | ReadAnswer::Orders { .. }
                    | ReadAnswer::Payments { .. }
                    | ReadAnswer::Report(_) => {}
                },
                Outcome::Written(_)
                | Outcome::Refused { .. }
                | Outcome::NotDone { .. }
                | Outcome::Unknown { .. } => {}
            }
        }
    }

    fn see_payment(&mut self, seen: &PaymentSeen, op: u64) {
        if let Some(state) = state_after_payment(seen.outcome)
            .filter(|_| !self.is_ambiguous(Some(seen.outcome), seen.recorded))
        {
            self.see(seen.order, seen.recorded, state, op);
        }
        seen.refund.iter().for_each(|refund| self.see_refund(refund, op));
    }

    fn see_refund(&mut self, seen: &RefundSeen, op: u64) {
        // A void's refund normally falls due at the position of the void. But if an undone reversal
        // had already made a refund due, the void adds to that refund and the earlier position
        // stays.
        if seen.reason.is_void() && !self.transfers.has_undone_reversal(&seen.payment) {
            self.see(seen.order, seen.due, OrderState::Voided, op);
        }
    }
}

/// The state of an order after a successful write.
fn state_after_write(request: &Request, answer: &WriteAnswer) -> Option<(OrderId, OrderState)> {
    match request {
        Request::PlaceOrder { order, .. } => Some((*order, OrderState::AwaitingPayment)),
        Request::CancelOrder { order } => Some((*order, OrderState::Cancelled)),
        Request::RecordPayment { order, .. } => {
            Some((*order, state_after_payment(answer.payment_outcome()?)?))
        }
        Request::VoidOrder { order } | Request::VoidForSellerFault { order } => {
            Some((*order, OrderState::Voided))
        }
        Request::ReversePayment { .. } | Request::CorrectEntry { .. } => match answer {
            WriteAnswer::Reversed(seen) => state_after_revoking(
                seen.order,
                seen.reversal.effect.stamps_voided,
                seen.reversal.voids_order,
            ),
            WriteAnswer::Corrected(seen) => {
                state_after_revoking(seen.order, seen.stamps_voided, seen.voids_order)
            }
            _ => None,
        },
        Request::StampDocument { order, .. } => Some((*order, OrderState::Issued)),
        Request::OpenSeries { .. }
        | Request::OpenSeriesWithFloor { .. }
        | Request::SettleRefund { .. }
        | Request::SetPolicy { .. }
        | Request::SetRefundPolicy(_)
        | Request::Refund { .. }
        | Request::RedeemReceipt { .. }
        | Request::Document(_)
        | Request::SetSeriesState { .. }
        | Request::RotateSerialKey { .. }
        | read_requests!() => None,
    }
}

/// The state of an order after a reversal or a correction. If the command voided no stamp, it does
/// not reveal the state.
fn state_after_revoking(
    order: OrderId,
    stamps: u32,
    voids_order: bool,
) -> Option<(OrderId, OrderState)> {
    (stamps > 0)
        .then_some((order, if voids_order { OrderState::Voided } else { OrderState::Issued }))
}

/// The state of an order after a payment. `None` if there is no order, or several states are
/// possible.
const fn state_after_payment(outcome: PaymentOutcome) -> Option<OrderState> {
    match outcome {
        PaymentOutcome::Applied | PaymentOutcome::AlreadyPaid => Some(OrderState::Issued),
        PaymentOutcome::OrderCancelled => Some(OrderState::Cancelled),
        PaymentOutcome::OrderVoided => Some(OrderState::Voided),
        PaymentOutcome::NoStock => Some(OrderState::Expired),
        PaymentOutcome::OrderUnknown | PaymentOutcome::WrongAmount => None,
    }
}

fn state_implied_by_refusal(request: &Request, reason: &str) -> Option<(OrderId, OrderState)> {
    let (Request::CancelOrder { order }
    | Request::VoidOrder { order }
    | Request::VoidForSellerFault { order }
    | Request::StampDocument { order, .. }) = request
    else {
        return None;
    };
    let state = match reason {
        "ORDER_ISSUED" | "ORDER_STAMPED" | "ORDER_EXHAUSTED" | "VOID_WINDOW_CLOSED"
        | "RECOVERY_OPEN" | "NO_REPLACEMENT" => OrderState::Issued,
        "ORDER_EXPIRED" => OrderState::Expired,
        "ORDER_VOIDED" => OrderState::Voided,
        _ => return None,
    };
    Some((*order, state))
}

/// A read reflects the whole entry, so it is ordered after every position in it.
const fn after(log_index: u64) -> Place {
    Place { log_index, offset: u32::MAX }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{
        Consistency, OrderSeen, RefundReason, RefundStep, ReversalKind, ReversedAmount,
    };
    use stampede_chaos_model::LoggedCommand;

    use super::*;
    use crate::Evidence;
    use crate::evidence::Command;
    use crate::fixtures::{
        ORDER, OTHER_ORDER, at, call, check_calls, get_payment, ledger, name, order, pay, payment,
        place, placed_at, read, refund, refused, reverse, run_check, shard_with, verify, written,
    };

    #[test]
    fn only_these_transitions_are_valid() {
        use OrderState::{AwaitingPayment, Cancelled, Expired, Issued, Voided};
        let states = [AwaitingPayment, Issued, Cancelled, Expired, Voided];
        for (from, reached) in [
            (AwaitingPayment, &states[..]),
            (Expired, &[Issued, Expired, Voided]),
            (Issued, &[Issued, Voided]),
            (Cancelled, &[Cancelled]),
            (Voided, &[Voided]),
        ] {
            let may: Vec<OrderState> =
                states.into_iter().filter(|to| may_become(from, *to)).collect();
            assert_eq!(may, reached, "{from:?}");
        }
    }

    fn seen(op: u64, id: OrderId, index: u64, state: OrderState) -> Op {
        let answer = ReadAnswer::Order(Box::new(OrderSeen { order: id, ..order(state) }));
        let read = Read { read_index: Some(index), ledger_time_ms: 1, answer };
        call(
            op,
            [op, op],
            Request::GetOrder { order: id, consistency: Consistency::Linearizable },
            Outcome::Read(read),
        )
    }

    #[test]
    fn observed_states_must_follow_valid_transitions() {
        use OrderState::{AwaitingPayment, Cancelled, Issued, Voided};
        let placed = || call(1, [1, 1], place(3), placed_at(2));
        let rows: [(Vec<Op>, u64, &[u64]); 6] = [
            (vec![placed(), seen(2, ORDER, 5, Issued), seen(3, ORDER, 9, Voided)], 2, &[]),
            (vec![placed(), seen(2, ORDER, 9, Issued), seen(3, ORDER, 5, AwaitingPayment)], 2, &[]),
            (vec![placed(), seen(2, ORDER, 5, Issued), seen(3, ORDER, 9, Cancelled)], 2, &[2, 3]),
            // The transition is valid, but an order cannot have two states at one log position.
            (
                vec![placed(), seen(2, ORDER, 5, AwaitingPayment), seen(3, ORDER, 5, Issued)],
                2,
                &[2, 3],
            ),
            (vec![placed(), seen(2, ORDER, 5, Issued), seen(3, ORDER, 5, Issued)], 2, &[]),
            (vec![seen(2, ORDER, 5, Issued), seen(3, OTHER_ORDER, 5, Cancelled)], 0, &[]),
        ];
        for (ops, checked, broken) in rows {
            let finding = check_calls(ops.clone(), transitions_are_valid);
            let named: Vec<u64> =
                finding.shown.iter().flat_map(|shown| shown.ops.clone()).collect();
            assert_eq!((finding.checked, named.as_slice()), (checked, broken), "{ops:?}");
        }
    }

    #[test]
    fn every_kind_of_response_reveals_the_state() {
        use OrderState::{Cancelled, Expired, Issued, Voided};
        let void = || Request::VoidOrder { order: ORDER };
        let noticed = |outcome| (pay("two"), written(9, WriteAnswer::Noticed { outcome }));
        let issued = ReadAnswer::SerialIssued { order: ORDER, issued_at_ms: 50 };
        let voided = ReadAnswer::SerialVoided { order: ORDER, issued_at_ms: 50, voided_at_ms: 60 };
        for ((request, outcome), state) in [
            ((void(), refused("VOID_WINDOW_CLOSED")), Issued),
            ((void(), refused("ORDER_STAMPED")), Issued),
            ((Request::CancelOrder { order: ORDER }, refused("ORDER_EXPIRED")), Expired),
            ((Request::CancelOrder { order: ORDER }, refused("ORDER_VOIDED")), Voided),
            (noticed(PaymentOutcome::AlreadyPaid), Issued),
            (noticed(PaymentOutcome::NoStock), Expired),
            (noticed(PaymentOutcome::OrderCancelled), Cancelled),
            ((verify("", None), read(issued)), Issued),
            ((verify("", None), read(voided)), Voided),
        ] {
            let answered = call(2, [2, 2], request, outcome);
            let broken = |other| {
                let ops = vec![seen(1, ORDER, 4, other), answered.clone()];
                check_calls(ops, transitions_are_valid).violations > 0
            };
            let other = if state == Cancelled { Issued } else { Cancelled };
            assert_eq!((broken(state), broken(other)), (false, true), "{answered:?}");
        }
    }

    #[test]
    fn payment_reveals_when_its_order_was_issued_and_voided() {
        let refund = RefundSeen { due: at(7), ..refund(RefundReason::Void) };
        let paid_back =
            PaymentSeen { refund: Some(refund.into()), ..payment(PaymentOutcome::Applied) };
        let answered =
            call(1, [1, 1], get_payment(), read(ReadAnswer::Payment(Box::new(paid_back))));
        use OrderState::{AwaitingPayment, Issued, Voided};
        for (index, state, violations) in [
            (4, AwaitingPayment, 0),
            (5, AwaitingPayment, 1),
            (6, Issued, 0),
            (7, Issued, 1),
            (7, Voided, 0),
        ] {
            let ops = vec![answered.clone(), seen(2, ORDER, index, state)];
            assert_eq!(
                check_calls(ops, transitions_are_valid).violations,
                violations,
                "{state:?} at {index}"
            );
        }
    }

    #[test]
    fn refund_dates_the_void_unless_a_reversal_was_undone() {
        let violations = |amount_idr| {
            let mut shard = shard_with(vec![seen(1, ORDER, 8, OrderState::Issued)]);
            shard.listed = vec![Listed {
                op: 7,
                index: Some(9),
                shown: Page::Refund(refund(RefundReason::Void)),
            }];
            let payment = name("one");
            let mut ledger = ledger();
            let reverse = reverse(ReversalKind::Refund, ReversedAmount::Part(amount_idr));
            for request in
                [reverse, Request::refund_step(&payment, RefundStep::FailTransfer("r".into()))]
            {
                let reply = ledger.apply(at(10), 100, &LoggedCommand::Client(request.clone()));
                shard.commands.push(Command { place: at(10), request, reply });
            }
            run_check(&Evidence::default(), &shard, transitions_are_valid).violations
        };
        assert_eq!(
            [violations(10_000), violations(i64::from(i32::MAX))],
            [0, 1],
            "the second reversal is refused"
        );
    }

    #[test]
    fn list_shows_orders_as_of_its_index() {
        let listed = |index, state| Listed {
            op: index,
            index: Some(index),
            shown: Page::Order(order(state)),
        };
        let broken = |listed: Vec<Listed>| {
            let mut shard = shard_with(Vec::new());
            shard.listed = listed;
            run_check(&Evidence::default(), &shard, transitions_are_valid).violations
        };
        use OrderState::{AwaitingPayment, Issued};
        assert_eq!(broken(vec![listed(3, AwaitingPayment), listed(5, Issued)]), 0);
        assert_eq!(broken(vec![listed(3, Issued), listed(5, AwaitingPayment)]), 1);
        let refund =
            Listed { op: 7, index: Some(9), shown: Page::Refund(refund(RefundReason::Void)) };
        assert_eq!(broken(vec![refund, listed(8, Issued)]), 1, "void since {}", at(5));
    }
}
