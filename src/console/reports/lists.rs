//! Lists of orders, payments and refunds, newest first.
//!
//! Each record is listed at the position of the command that created it. This position never
//! changes and is the same on every node, so it serves as the page token. A page is read from the
//! audit trail, unless the account's index or a [`shortlist`] gives the same records with less
//! work.

mod shortlist;
#[cfg(test)]
pub(super) mod tests;

use std::cmp::Reverse;
use std::ops::ControlFlow;

use stampede_api::wire::{self, validate};
use stampede_domain::refund::status::RefundContext;
use stampede_domain::{
    AccountId, Executed, LedgerTime, LedgerView as _, Order, Payment, PaymentOutcome, Place,
    Refund, RefundReason, Rupiah,
};
use stampede_net::errors::Failure;
use stampede_proto::admin::{ListNewestRequest, ListNewestResponse, ListedRecord};
use stampede_refunds::survey::holds_refunds;
use stampede_storage::{RocksView, StorageError};
use tokio::time::Instant;

use super::filter::{Filter, List};
use super::pacer::Pacer;
use super::trail::{self, Next};
use crate::limits;

pub(super) async fn page(
    pacer: &Pacer,
    list: List,
    request: &ListNewestRequest,
    deadline: Instant,
) -> Result<ListNewestResponse, Failure> {
    let filter = Filter::new(list, request)?;
    let size = validate::page_size(request.page_size)?;
    let from = validate::page_after(&request.page_token)?;
    let (mark, view) = pacer.view(deadline).await?;
    let read = move || {
        let totals = view.totals()?;
        let context = wire::refund_context(&totals);
        let (records, next) =
            Reader { view: &view, filter: &filter, context, size }.page(list, from)?;
        let (next_page_token, next_at_ms) = trail::to_wire(next);
        Ok(ListNewestResponse {
            mark: Some(mark),
            records,
            next_page_token,
            next_at_ms,
            gateways: view
                .gateways(limits::SEARCH_GATEWAYS_MAX)?
                .iter()
                .map(ToString::to_string)
                .collect(),
            series_codes: view.all_series()?.iter().map(|series| series.code.to_string()).collect(),
            now_ms: wire::ms(context.now.0),
            refunds_held: holds_refunds(&totals),
        })
    };
    pacer.read(deadline, read).await
}

struct Reader<'a> {
    view: &'a RocksView,
    filter: &'a Filter,
    context: RefundContext,
    size: usize,
}

type RecordPage = (Vec<ListedRecord>, Next);

impl Reader<'_> {
    fn page(&self, list: List, from: Option<Place>) -> Result<RecordPage, StorageError> {
        let from = match from {
            Some(from) => from,
            None => match self.view.audit_index_at(self.filter.period.end)?.checked_sub(1) {
                Some(last) => trail::end_of(last),
                None => return Ok(RecordPage::default()),
            },
        };
        let indexed = match (list, &self.filter.account) {
            (List::Orders, Some(account)) => Some(self.orders_of(account, from)),
            (List::Orders, None) => shortlist::orders(self.view, self.filter)?
                .map(|orders| self.sorted_orders(orders, from)),
            (List::Payments, _) => shortlist::payments(self.view, list, self.filter)?
                .map(|payments| self.sorted_payments(payments, from)),
            (List::Refunds, _) => shortlist::payments(self.view, list, self.filter)?
                .map(|payments| self.sorted_refunds(payments, from)),
        };
        indexed.unwrap_or_else(|| self.trail_page(list, from))
    }

    fn trail_page(&self, list: List, from: Place) -> Result<RecordPage, StorageError> {
        let mut records = Vec::new();
        let next = trail::walk_back(self.view, from, self.filter.period.start, |command| {
            let Some(record) = self.created_by(list, command)? else {
                return Ok(ControlFlow::Continue(()));
            };
            if records.len() == self.size {
                return Ok(ControlFlow::Break(()));
            }
            records.push(record);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok((records, next))
    }

    /// Returns the record that `command` created, if it still exists and matches.
    fn created_by(
        &self,
        list: List,
        command: &Executed<'_>,
    ) -> Result<Option<ListedRecord>, StorageError> {
        let view = self.view;
        match (list, command.event.recorded_payment()) {
            (List::Orders, _) => {
                match trail::placed_order(command.event)
                    .map(|id| view.get::<Order>(&id))
                    .transpose()?
                    .flatten()
                {
                    Some(order) if self.is_wanted(&order) => self.order_record(&order).map(Some),
                    _ => Ok(None),
                }
            }
            (List::Payments, Some((name, ..))) if self.filter.has_gateway(Some(&name.gateway)) => {
                // If this payment was corrected, its name now belongs to no payment or to a later
                // payment. Comparing the positions rules out the later payment.
                let payment =
                    view.get::<Payment>(name)?.filter(|payment| payment.recorded == command.place);
                payment.map_or(Ok(None), |payment| self.payment_record(payment))
            }
            (List::Payments, _) | (List::Refunds, Some((_, _, PaymentOutcome::Applied(_)))) => {
                Ok(None)
            }
            (List::Refunds, recorded) => {
                let payment = match recorded {
                    Some((name, ..)) => view.get::<Payment>(name)?,
                    None => trail::affected_payment(view, command)?,
                };
                let Some(payment) = payment else { return Ok(None) };
                Ok(self
                    .refund_record(payment)?
                    .filter(|(place, _)| *place == command.place)
                    .map(|(_, record)| record))
            }
        }
    }

    fn is_wanted(&self, order: &Order) -> bool {
        self.filter.has_time(order.placed_at)
            && self.filter.has_amount(order.amount)
            && self.filter.has_state(wire::order_state(&order.state))
            && self.filter.has_gateway(order.issue().map(|issue| &issue.paid_by.gateway))
            && self.filter.has_order(Some(order))
    }

    fn orders_of(&self, account: &AccountId, from: Place) -> Result<RecordPage, StorageError> {
        let (orders, next) =
            self.view.newest_orders_page(account, Some(from), self.size, |order| {
                self.is_wanted(order)
            })?;
        let next = next
            .map(|place| self.view.ledger_time_at(place.log_index).map(|at| (place, at)))
            .transpose()?;
        let records =
            orders.iter().map(|order| self.order_record(order)).collect::<Result<_, _>>()?;
        Ok((records, next.filter(|(_, at)| *at >= self.filter.period.start)))
    }

    fn sorted_orders(&self, orders: Vec<Order>, from: Place) -> Result<RecordPage, StorageError> {
        let wanted = orders.into_iter().filter(|order| self.is_wanted(order));
        let placed = wanted.map(|order| (order.placed, order)).collect();
        self.sorted_page(placed, from, |order| self.order_record(&order).map(Some))
    }

    fn sorted_payments(
        &self,
        payments: Vec<Payment>,
        from: Place,
    ) -> Result<RecordPage, StorageError> {
        let recorded = payments.into_iter().map(|payment| (payment.recorded, payment)).collect();
        self.sorted_page(recorded, from, |payment| self.payment_record(payment))
    }

    fn sorted_refunds(
        &self,
        payments: Vec<Payment>,
        from: Place,
    ) -> Result<RecordPage, StorageError> {
        let mut found = Vec::new();
        for payment in payments {
            found.extend(self.refund_record(payment)?);
        }
        self.sorted_page(found, from, |record| Ok(Some(record)))
    }

    /// Sorts a shortlist by position, and returns its page that starts at `from`. `record_of`
    /// returns `None` for a candidate that does not match.
    fn sorted_page<T>(
        &self,
        mut candidates: Vec<(Place, T)>,
        from: Place,
        record_of: impl Fn(T) -> Result<Option<ListedRecord>, StorageError>,
    ) -> Result<RecordPage, StorageError> {
        candidates.retain(|(place, _)| *place <= from);
        candidates.sort_by_key(|(place, _)| Reverse(*place));

        let mut records = Vec::new();
        for (place, candidate) in candidates {
            let Some(record) = record_of(candidate)? else { continue };
            if records.len() == self.size {
                return Ok((records, Some((place, LedgerTime(record.at_ms.unsigned_abs())))));
            }
            records.push(record);
        }
        Ok((records, None))
    }

    fn order_record(&self, order: &Order) -> Result<ListedRecord, StorageError> {
        let payment = match order.issue() {
            Some(issue) => self
                .view
                .get::<Payment>(&issue.paid_by)?
                .filter(|payment| payment.recorded == issue.place),
            None => None,
        };
        let paid = payment
            .map(|payment| self.view.get::<Refund>(&payment.name).map(|refund| (payment, refund)))
            .transpose()?;
        self.record(order.placed_at, Some(order), paid.as_ref())
    }

    fn payment_record(&self, payment: Payment) -> Result<Option<ListedRecord>, StorageError> {
        let refund = self.view.get::<Refund>(&payment.name)?;
        let state = wire::payment_state_of(&payment, refund.as_ref());
        if !self.filter.has_time(payment.recorded_at)
            || !self.filter.has_amount(payment.amount)
            || !self.filter.has_gateway(Some(&payment.name.gateway))
            || !self.filter.has_payment_state(&payment, state)
        {
            return Ok(None);
        }
        let order = self.view.get::<Order>(&payment.order)?;
        let is_wanted = self.filter.has_order(order.as_ref());
        let record = || self.record(payment.recorded_at, order.as_ref(), Some(&(payment, refund)));
        is_wanted.then(record).transpose()
    }

    /// If the payment has a refund that matches, returns it with its position in the list.
    fn refund_record(
        &self,
        payment: Payment,
    ) -> Result<Option<(Place, ListedRecord)>, StorageError> {
        let Some(refund) = self.view.get::<Refund>(&payment.name)? else { return Ok(None) };
        if !self.filter.has_amount(refund.amount) && !self.filter.has_amount(refund.total()) {
            return Ok(None);
        }
        let state = wire::refund_state(self.context.status_in(self.view, &refund, &payment)?.state);
        if !self.filter.has_state(state) || !self.filter.has_gateway(Some(&payment.name.gateway)) {
            return Ok(None);
        }
        let order = self.view.get::<Order>(&payment.order)?;
        let (place, at) = first_due(&refund, &payment, order.as_ref());
        if !self.filter.has_time(at) || !self.filter.has_order(order.as_ref()) {
            return Ok(None);
        }
        Ok(Some((place, self.record(at, order.as_ref(), Some(&(payment, Some(refund))))?)))
    }

    fn record(
        &self,
        at: LedgerTime,
        order: Option<&Order>,
        paid: Option<&(Payment, Option<Refund>)>,
    ) -> Result<ListedRecord, StorageError> {
        let payment = paid.map(|paid| wire::payment_with_refund(self.view, paid, &self.context));
        Ok(ListedRecord {
            at_ms: wire::ms(at.0),
            order: order.map(|order| wire::order(order, Vec::new())),
            portal: order.map(|order| order.portal_name().to_string()).unwrap_or_default(),
            payment: payment.transpose()?,
            payment_state: paid.map_or(0, |(payment, refund)| {
                wire::payment_state_of(payment, refund.as_ref()).into()
            }),
        })
    }
}

/// Returns when a refund first fell due. `refund.due` cannot tell, because it is overwritten each
/// time the refund falls due again.
fn first_due(refund: &Refund, payment: &Payment, order: Option<&Order>) -> (Place, LedgerTime) {
    if !matches!(payment.outcome, PaymentOutcome::Applied(_)) {
        return (payment.recorded, payment.recorded_at);
    }
    let undone = payment
        .failures
        .iter()
        .find(|failure| failure.made_due > Rupiah::ZERO)
        .map(|it| (it.place, it.at));
    let voided =
        order.and_then(Order::settled).filter(|_| refund.reason != RefundReason::ReversalUndone);
    undone.into_iter().chain(voided).min().unwrap_or((refund.due, refund.due_at))
}
