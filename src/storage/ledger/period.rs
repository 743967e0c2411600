//! Pages of the payments of a period, and of the payments that a gateway's statement concerns.
//!
//! No table orders the payments by time, but the audit trail orders the commands that recorded
//! them. The trail only names payments and orders: what a page returns is their present records.

use std::collections::BTreeSet;
use std::ops::Range;

use stampede_domain::ledger::payment_ids;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::status::RefundContext;
use stampede_domain::{
    Action, Event, Gateway, LedgerTime, LedgerView as _, Order, OrderId, Payment, Place, Refund,
};

use super::{Page, PageBudget, RocksView, SortedKeys};
use crate::codec::{Encoding, corrupt};
use crate::files::rocks;
use crate::keys::{self, Table};
use crate::{StorageError, limits};

/// The orders that a reconciliation compares: those in `orders`, those for which `gateway` recorded
/// a payment in `period`, and those with a refund that their other payments put in doubt.
#[derive(Debug, Clone)]
pub struct StatementQuery {
    pub gateway: Gateway,
    pub period: Range<LedgerTime>,
    /// Adds the order of each payment that any other command of the period names.
    pub has_transfers: bool,
    /// The next orders of the statement. They are read after all others.
    pub orders: Vec<OrderId>,
    /// How many of the statement's orders the caller still lacks, including `orders`.
    pub orders_left: usize,
}

/// All payments of some orders. A later page may repeat an order.
#[derive(Debug)]
pub struct StatementPage {
    /// The payments of one order are in the sequence of the table of payments.
    pub payments: Vec<Payment>,
    /// How many of the query's `orders` this page covers.
    pub orders_read: usize,
    pub next: Option<Vec<u8>>,
}

impl RocksView {
    /// Pages through the payments that were recorded in `period`, oldest first. `from` is empty, or
    /// the `next` of the previous page.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn recorded_payments_page<R>(
        &self,
        period: &Range<LedgerTime>,
        gateway: Option<&Gateway>,
        from: &[u8],
        size: usize,
        pick: impl Fn(Payment) -> Result<Option<R>, StorageError>,
    ) -> Result<Page<R>, StorageError> {
        let mut page = PageReader::new(self, size);
        let next = page.walk(period, keys::decode_place(from).ok(), |page, _, event, place| {
            if let Some((name, ..)) = event.recorded_payment()
                && gateway.is_none_or(|gateway| *gateway == name.gateway)
            {
                // A correction may have removed the payment, and a later one may have its name.
                let payment = self.get::<Payment>(name)?.filter(|it| it.recorded == place);
                page.payments.extend(payment);
            }
            Ok(())
        })?;
        let picked = page.payments.into_iter().filter_map(|payment| pick(payment).transpose());
        let records = picked.collect::<Result<_, _>>()?;
        Ok(Page { records, next: next.map(|place| keys::place(place).to_vec()) })
    }

    /// Like [`Self::payments_page`], if `pick` rejects the payments outside `period`. It sorts the
    /// names that the period's commands recorded, and scans the table only if they are too many.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn period_payments_page<R>(
        &self,
        period: &Range<LedgerTime>,
        gateway: Option<&Gateway>,
        sorted: &mut SortedKeys,
        from: &[u8],
        size: usize,
        pick: impl Fn(Payment) -> Result<Option<R>, StorageError>,
    ) -> Result<Page<R>, StorageError> {
        // A drill's table is far smaller than the trail, which it shares with the real ledger.
        let is_drill = self.records().drill.is_some();
        if period.start == LedgerTime(0) || is_drill || sorted.discard_if_overflowed() {
            return self.payments_page(from, size, gateway, pick);
        }

        // The names of other gateways count too, so that the walk of a long period ends early.
        let walk = |position: &[u8]| {
            let mut names = Vec::new();
            let mut reader = PageReader::new(self, usize::MAX);
            let next =
                reader.walk(period, keys::decode_place(position).ok(), |_, _, event, _| {
                    if let Some((name, ..)) = event.recorded_payment() {
                        names.push(keys::of::<Payment>(name));
                    }
                    Ok(())
                })?;
            Ok(Page { records: names, next: next.map(|place| keys::place(place).to_vec()) })
        };
        let prefix = gateway.map(|gateway| keys::payments_of(gateway).0).unwrap_or_default();
        sorted.page(from, size, walk, |key| {
            if !key.starts_with(&prefix) {
                return Ok(None);
            }
            // A correction may have removed the payment.
            self.records().read(key, Payment::decode)?.map_or(Ok(None), &pick)
        })
    }

    /// Pages through the payments of the orders that `query` selects. Returns `None` if the caller
    /// should list all payments instead: the statement covers much of the ledger, or an order has
    /// too many payments for a page.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn statement_page(
        &self,
        query: &StatementQuery,
        context: &RefundContext,
        from: &[u8],
        size: usize,
    ) -> Result<Option<StatementPage>, StorageError> {
        let counts = self.totals()?.payments;
        let payments = counts.applied + counts.refund_due();
        let is_scan_cheaper = query.orders_left > size
            && query.orders_left as u64 > payments / limits::SCANNED_PAYMENTS_PER_LOOK_UP;
        if is_scan_cheaper {
            return Ok(None);
        }

        let mut page = PageReader::new(self, size);
        let next = page.read_statement(query, context, Step::decode(from))?;
        Ok((!page.has_crowded_order).then_some(StatementPage {
            payments: page.payments,
            orders_read: page.named_orders_read,
            next: next.map(Step::encode),
        }))
    }
}

/// The position of a statement's list. The steps are taken in this sequence.
///
/// A refund is in doubt only if its order has a payment that issued no stamps. So a list finds the
/// doubts among the refunds due or among those payments, whichever are fewer.
enum Step {
    Trail { from: Option<Place> },
    RefundsDue { after: Option<Place> },
    UnappliedPayments { from: Vec<u8> },
    NamedOrders,
}

impl Step {
    fn encode(self) -> Vec<u8> {
        let (tag, place) = match self {
            Self::Trail { from } => (b't', from),
            Self::RefundsDue { after } => (b'r', after),
            Self::UnappliedPayments { from } => return [vec![b'u'], from].concat(),
            Self::NamedOrders => (b'o', None),
        };
        std::iter::once(tag).chain(place.into_iter().flat_map(keys::place)).collect()
    }

    /// The bytes come from a client, so malformed ones are no fault of the storage.
    fn decode(bytes: &[u8]) -> Self {
        let place = keys::decode_place(bytes).ok();
        match bytes.first() {
            Some(b'r') => Self::RefundsDue { after: place },
            Some(b'u') => Self::UnappliedPayments { from: bytes[1..].to_vec() },
            Some(b'o') => Self::NamedOrders,
            _ => Self::Trail { from: place },
        }
    }
}

/// Collects the payments of one page.
struct PageReader<'a> {
    view: &'a RocksView,
    size: usize,
    budget: PageBudget,
    payments: Vec<Payment>,
    /// The orders whose payments were added.
    orders: BTreeSet<OrderId>,
    named_orders_read: usize,
    /// Some payments of an order were left out.
    has_crowded_order: bool,
}

impl<'a> PageReader<'a> {
    fn new(view: &'a RocksView, size: usize) -> Self {
        Self {
            view,
            size,
            budget: PageBudget::new(),
            payments: Vec::new(),
            orders: BTreeSet::new(),
            named_orders_read: 0,
            has_crowded_order: false,
        }
    }

    /// Counts one record. Returns false if the page must end before it.
    fn spend(&mut self) -> bool {
        self.payments.len() < self.size && self.budget.spend()
    }

    /// Visits the commands that took effect in the view's ledger during `period`, starting at
    /// `from`. Returns the place at which to continue if the page is full.
    fn walk(
        &mut self,
        period: &Range<LedgerTime>,
        from: Option<Place>,
        mut visit: impl FnMut(&mut Self, &Action, Event<'_>, Place) -> Result<(), StorageError>,
    ) -> Result<Option<Place>, StorageError> {
        let view = self.view;
        let from = match from {
            Some(place) => place,
            None => Place { log_index: view.audit_index_at(period.start)?, offset: 0 },
        };

        for record in view.audit_records_from(from.log_index) {
            let record = record?;
            // A command at exactly the period's end belongs to the next period.
            if record.ledger_time >= period.end {
                break;
            }
            let log_index = record.position.index;
            if !self.spend() {
                return Ok(Some(from.max(Place { log_index, offset: 0 })));
            }

            for (offset, audited) in (0..).zip(record.body.commands()) {
                let place = Place { log_index, offset };
                if place < from {
                    continue;
                }
                if !self.spend() {
                    return Ok(Some(place));
                }
                if let Some(event) = audited.event(view.records().drill) {
                    visit(self, &audited.command.action, event, place)?;
                }
            }
        }
        Ok(None)
    }

    /// Fills the page, starting at `step`. Returns the step at which the next page starts.
    fn read_statement(
        &mut self,
        query: &StatementQuery,
        context: &RefundContext,
        mut step: Step,
    ) -> Result<Option<Step>, StorageError> {
        if let Step::Trail { from } = step {
            let next = self.walk(&query.period, from, |page, action, event, _| {
                page.add_order_of_command(query, action, event)
            })?;
            if next.is_some() {
                return Ok(Some(Step::Trail { from: next }));
            }
            let totals = self.view.totals()?;
            step = if totals.payments.refund_due() < totals.refunds_due() {
                Step::UnappliedPayments { from: Vec::new() }
            } else {
                Step::RefundsDue { after: None }
            };
        }

        if let Step::UnappliedPayments { from } = &step
            && let Some(next) = self.add_doubts_of_unapplied(context, from)?
        {
            return Ok(Some(Step::UnappliedPayments { from: next }));
        }

        while let Step::RefundsDue { mut after } = step {
            let refunds = self.view.refunds_due(after, self.size)?;
            for refund in &refunds {
                if !self.spend() {
                    return Ok(Some(Step::RefundsDue { after }));
                }
                self.add_if_in_doubt(refund, context)?;
                after = Some(refund.due);
            }
            let is_last = refunds.len() < self.size;
            step = if is_last { Step::NamedOrders } else { Step::RefundsDue { after } };
        }

        for order in &query.orders {
            if !self.spend() {
                break;
            }
            self.add_order(*order)?;
            self.named_orders_read += 1;
        }
        Ok((self.named_orders_read < query.orders_left).then_some(Step::NamedOrders))
    }

    fn add_order_of_command(
        &mut self,
        query: &StatementQuery,
        action: &Action,
        event: Event<'_>,
    ) -> Result<(), StorageError> {
        if let Some((name, order, _)) = event.recorded_payment() {
            if name.gateway == query.gateway {
                self.add_order(order)?;
            }
        } else if query.has_transfers
            && let Some(name) = action.describe().payment
            && let Some(payment) = payment_ids::find(self.view, name)?
        {
            self.add_order(payment.order)?;
        }
        Ok(())
    }

    /// Examines the refunds of the payments that issued no stamps, and of the payments that paid
    /// the same orders. Returns the key at which to continue if the page is full.
    fn add_doubts_of_unapplied(
        &mut self,
        context: &RefundContext,
        from: &[u8],
    ) -> Result<Option<Vec<u8>>, StorageError> {
        let view = self.view;
        let records = view.records();
        let table = Table::UnappliedPayments;
        let mut cursor = records.scan(table.start().to_vec().max(from.to_vec()), table.end());
        cursor.seek_to_first();
        while let Some((key, payment_key)) = cursor.item() {
            if !self.spend() {
                return Ok(Some(key.to_vec()));
            }
            // The head of an order's group names no payment.
            if !payment_key.is_empty() {
                let unapplied = records
                    .read(payment_key, Payment::decode)?
                    .ok_or_else(|| corrupt("index of payments by order", "refers to no payment"))?;
                let order = view.get::<Order>(&unapplied.order)?;
                let paid_by = order.as_ref().and_then(Order::issue).map(|issue| &issue.paid_by);
                for name in std::iter::once(&unapplied.name).chain(paid_by) {
                    if let Some(refund) = view.get::<Refund>(name)? {
                        self.add_if_in_doubt(&refund, context)?;
                    }
                }
            }
            cursor.next();
        }
        cursor.status().map_err(rocks("list the ledger"))?;
        Ok(None)
    }

    /// Adds the order of a refund whose obstacle a reconciliation reports, whatever its period.
    fn add_if_in_doubt(
        &mut self,
        refund: &Refund,
        context: &RefundContext,
    ) -> Result<(), StorageError> {
        let Some(payment) = self.view.get::<Payment>(&refund.payment)? else { return Ok(()) };
        match context.status_in(self.view, refund, &payment)?.obstacle {
            Some(Obstacle::SameMoney | Obstacle::FirstPaymentReturned) => {
                self.add_order(refund.order)
            }
            _ => Ok(()),
        }
    }

    fn add_order(&mut self, id: OrderId) -> Result<(), StorageError> {
        if !self.orders.insert(id) {
            return Ok(());
        }
        let order = self.view.get::<Order>(&id)?;
        let most = limits::STATEMENT_ORDER_PAYMENTS_MAX;
        let mut payments = self.view.oldest_payments(id, order.as_ref(), most + 1)?;
        self.has_crowded_order |= payments.len() > most;

        payments.sort_by_key(|payment| keys::of::<Payment>(&payment.name));
        self.payments.extend(payments);
        Ok(())
    }
}
