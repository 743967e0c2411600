//! Model rules that complete a sale whose steps a restore has lost or reordered.

use stampede_chaos_history::{
    OrderId, OrderState, PaymentDetails, PaymentName, PaymentOutcome, Place, Request, SeriesCode,
    Text, series_code, undone_reversals, wire,
};
use stampede_chaos_proto::admin::LostSale;

use super::{Serial, conflict, done};
use crate::ledger::{Ledger, Payment};
use crate::reply::{Answer, Reply, executed, refused, replay};

/// The reason given in the correction that cancels a refund, so that its payment can issue stamps.
const REASON: &str = "its order was lost in a restore";

impl Ledger {
    /// Puts back a sale that a restore lost: places the order if it is unknown, and then records
    /// the payment. Returns `None` if the command is malformed.
    pub(super) fn restore_sale(&mut self, place: Place, sale: &LostSale) -> Option<Reply> {
        let report = wire::record_payment(sale.payment.as_ref()?)?;
        let Request::RecordPayment { payment: name, order: id, amount_idr, details } = &report
        else {
            return None;
        };
        let id = *id;
        let details = details.as_deref().cloned().unwrap_or_default();
        let range = sale.serials.as_ref()?;
        let code = series_code(&range.series_code)?;
        let first = range.first_number;
        let quantity = range.quantity;
        let Some(series) = self.series.get(&code) else {
            return Some(refused(place, "SERIES_UNKNOWN", vec![]));
        };
        let known = self.orders.get(&id);
        let account = sale.account_id.as_str();
        match known {
            None if account.is_empty() => return Some(refused(place, "ORDER_UNKNOWN", vec![])),
            Some(order) if !account.is_empty() && *order.account != *account => {
                return Some(conflict(place));
            }
            _ => {}
        }
        let recorded = self.repeated(name, id, &details);
        if let Some(issued) = known.and_then(|order| order.issued.as_ref()) {
            let is_known_payment = recorded.is_some() || issued.paid_by == *name;
            if is_known_payment || self.serials(id) == (code, first, quantity) {
                return Some(replay(issued.place, done(vec![])));
            }
        }

        // The sale must agree with what the ledger knows of its serials and its payment.
        let price_idr = series.face_value_idr * i64::from(quantity);
        let end = first.checked_add(quantity.into())?;
        let holders: Option<Vec<_>> =
            (first..end).map(|number| self.lost_holder((code, number))).collect();
        let Some(holders) = holders else { return Some(conflict(place)) };
        let has_other_holder = holders.iter().flatten().any(|holder| *holder != id);
        let payment_fits = amount_idr - details.fee_idr == price_idr
            && recorded.is_none_or(|(_, payment)| payment.order == id);
        if has_other_holder || !payment_fits || !self.has_begun_recovery() {
            return Some(conflict(place));
        }

        let is_payable = known.is_none_or(|order| {
            matches!(order.state, OrderState::AwaitingPayment | OrderState::Expired)
        });
        let has_same_terms =
            known.is_none_or(|order| (order.series, order.quantity) == (code, quantity));
        let are_serials_free = holders.iter().all(Option::is_none);
        let regains_serials = is_payable && has_same_terms && are_serials_free;
        let lost_first = regains_serials.then_some(first);
        // If the payment was recorded from a statement, its amount may lack the fee, or may include
        // a fee that was not stated.
        let pays_price = |payment: &Payment| {
            payment.amount_idr == *amount_idr
                || [0, payment.fee_idr].contains(&(payment.amount_idr - price_idr))
        };
        let waiting = recorded
            .filter(|(name, payment)| is_payable && pays_price(payment) && self.is_waiting(name));
        let is_new = recorded.is_none();
        let needs_new_serials = !regains_serials && (is_new || waiting.is_some());
        if needs_new_serials && self.awaits_lease(id, price_idr) {
            return Some(refused(place, "LEASE_EXHAUSTED", vec![]));
        }
        let issues = waiting.is_some()
            && self.payment_outcome(id, price_idr, regains_serials) == PaymentOutcome::Applied;
        // The payment is already recorded but cannot issue the order. Its money has been returned
        // or is still owed, so nothing changes.
        if let Some((_, payment)) = recorded.filter(|_| known.is_some() && !issues) {
            return Some(replay(payment.recorded, done(vec![])));
        }
        let waiting = waiting.map(|(name, payment)| (name.clone(), payment.amount_idr - price_idr));
        let mut steps = Vec::new();
        if known.is_none() {
            steps.push(self.place_as_expired(place, id, account.into(), code, quantity));
        }
        if let Some((name, fee_idr)) = waiting {
            steps.extend(self.record_again(place, &name, fee_idr, lost_first));
        } else if is_new {
            let answer = self.record_new(place, name, id, *amount_idr, &details, lost_first);
            steps.push((report.clone(), answer));
        }
        Some(executed(place, done(steps)))
    }

    /// Applies a payment that arrived before its order during a recovery. The command is refused
    /// unless the payment now issues the order.
    pub(super) fn reapply_payment(&mut self, place: Place, id: &PaymentName) -> Reply {
        let Some((name, payment)) = self.find_payment(id) else {
            return refused(place, "PAYMENT_UNKNOWN", vec![]);
        };
        let is_early = self
            .recovery
            .open
            .is_some_and(|(since_index, _)| payment.recorded.log_index > since_index);
        if !is_early || payment.outcome != PaymentOutcome::OrderUnknown || !self.is_waiting(name) {
            return refused(place, "REFUND_UNKNOWN", vec![]);
        }
        // A notification may list a fee that the seller bears. In that case the whole amount equals
        // the order's price, and the fee is ignored.
        let is_price = self
            .orders
            .get(&payment.order)
            .is_some_and(|order| order.amount_idr == payment.amount_idr);
        let fee_idr = if is_price { 0 } else { payment.fee_idr };
        let price_idr = payment.amount_idr - fee_idr;
        if self.awaits_lease(payment.order, price_idr) {
            return refused(place, "LEASE_EXHAUSTED", vec![]);
        }
        if self.payment_outcome(payment.order, price_idr, false) != PaymentOutcome::Applied {
            return refused(place, "ORDER_NOT_ISSUED", vec![]);
        }
        let name = name.clone();
        executed(place, done(self.record_again(place, &name, fee_idr, None).into()))
    }

    /// Who holds a serial that only a lost history can have issued. Returns `Some(Some(order))` if
    /// a receipt gave it to an order, and `Some(None)` if it is still free. Returns `None` if this
    /// ledger issued the serial, or if it is outside the series.
    pub(super) fn lost_holder(&self, serial @ (code, number): Serial) -> Option<Option<OrderId>> {
        let series = &self.series[&code];
        let is_unissued = series.is_in_gap(number)
            || (series.next_number()..series.end_number()).contains(&number);
        let on_document = self.recovery.documents.get(&serial).map(|(order, _)| order);
        is_unissued.then(|| self.recovery.restored.get(&serial).or(on_document).copied())
    }

    /// Whether the payment issued nothing, and its money is neither returned nor being paid out.
    fn is_waiting(&self, name: &PaymentName) -> bool {
        let payment = &self.payments[name];
        payment.outcome != PaymentOutcome::Applied
            && payment.reversals.is_empty()
            && undone_reversals(self.failures(name)).next().is_none()
            && self.progress(name).refusal_while_in_flight().is_none()
            && self.refunds.get(name).is_some_and(|refund| refund.settled.is_none())
    }

    fn place_as_expired(
        &mut self,
        place: Place,
        id: OrderId,
        account: Text,
        series: SeriesCode,
        quantity: u32,
    ) -> (Request, Answer) {
        let answer = self.add_order(place, id, &account, series, quantity, 0);
        self.leave_state(id, OrderState::Expired, place);
        self.totals.orders_expired += 1;
        (Request::PlaceOrder { order: id, account, series, quantity }, answer)
    }

    /// Undoes the record of a payment as a refund due, and records the payment again.
    fn record_again(
        &mut self,
        place: Place,
        name: &PaymentName,
        fee_idr: i64,
        lost_first: Option<u64>,
    ) -> [(Request, Answer); 2] {
        let payment = &self.payments[name];
        let Payment { order, amount_idr, recorded: entry, .. } = *payment;
        let method = self.method(payment.method).cloned();
        let details = PaymentDetails {
            fee_idr,
            other_ids: payment.aliases.clone(),
            exclusive_id: None,
            method,
        };
        let reason = Text::from(REASON);
        let corrected = self.correct_entry(place, name, entry, &reason).answer;
        let recorded = self.record_new(place, name, order, amount_idr, &details, lost_first);
        [
            (Request::CorrectEntry { payment: name.clone(), entry, reason }, corrected),
            (
                Request::RecordPayment {
                    payment: name.clone(),
                    order,
                    amount_idr,
                    details: details.stated(),
                },
                recorded,
            ),
        ]
    }

    /// Gives an order the serials that it had before the restore.
    pub(crate) fn restore_serials(
        &mut self,
        id: OrderId,
        code: SeriesCode,
        first: u64,
        quantity: u32,
    ) {
        let numbers = first..first + u64::from(quantity);
        let series = self.series.get_mut(&code).expect("looked up by the caller");
        series.retire_if_reached(numbers.end - 1);
        series.recovery.restored += u64::from(quantity);
        series.issued += u64::from(quantity);
        self.recovery.restored.extend(numbers.map(|number| ((code, number), id)));
    }
}
