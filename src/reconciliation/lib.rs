//! Reconciliation of the ledger's payments with the books of gateways and banks.
//!
//! An [`Intake`] takes a gateway's statement and then the ledger's payments. The [`Reconciliation`]
//! that it becomes compares them order by order, and says which missing payments may be recorded.
//! [`payouts`] reads and records a file of paid refunds, and [`sums`] adds up payments.
//!
//! The intake needs all payments of each order that can have a finding. It asks for those orders
//! with [`Intake::scope`]. Any other payment changes nothing, so a list of all payments serves too.
//!
//! Nothing here calls a node or prints: the caller fetches the payments and sends the requests.

mod compare;
#[cfg(test)]
mod fixtures;
pub mod limits;
mod movement;
pub mod payouts;
mod problem;
mod recorded;
mod returns;
mod rows;
mod selection;
mod spool;
mod statement;
pub mod sums;
#[cfg(test)]
mod tests;
mod unplaced;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use stampede_domain::OrderId;
use stampede_input::gateway::{Source, is_reserved_order_id};
use stampede_input::table::Location;
use stampede_proto::admin::{CorrectedEntry, StatementScope, manual_entry};
use stampede_proto::v1::{Payment, RecordPaymentRequest};
use strum::EnumCount;

pub use self::compare::FindingKind;
use self::compare::{Finding, Scope};
use self::problem::Problem;
use self::recorded::Recorded;
use self::rows::Rows;
use self::selection::Selection;
use self::spool::{Item, Order, Sorted, Spool};
pub use self::statement::Statement;
use self::unplaced::Unplaced;

#[derive(Debug)]
pub enum IntakeError {
    /// What is wrong with the statement. It never quotes the file.
    Statement(String),
    /// The statement has no payment, and no period was given.
    UnknownPeriod,
    TemporaryFile(io::Error),
}

/// A statement that has been read, and the payments of the ledger so far.
pub struct Intake {
    source: Source,
    period: Range<i64>,
    spool: Spool,
    selection: Selection,
    unplaced: Unplaced,
    /// The corrected payments of this gateway, by order id and amount.
    corrected: BTreeMap<(String, i64), Vec<Recorded>>,
    not_compared: Sum,
}

impl Intake {
    /// Reads a statement for the period `[from, until]`, in Unix milliseconds. A bound of 0 is
    /// replaced by the time of the statement's first or last payment. `advance` reports progress:
    /// it is called with the number of newly read bytes.
    pub fn read(
        mut statement: Statement,
        [from, until]: [i64; 2],
        advance: impl Fn(u64),
    ) -> Result<Self, IntakeError> {
        let mut spool = Spool::new().map_err(IntakeError::TemporaryFile)?;
        let source = statement.source;
        let mut selection = Selection::default();
        let mut unplaced = Unplaced::default();
        let mut not_compared = Sum::default();
        let mut reported = 0;
        while let Some(line) = statement.next().map_err(IntakeError::Statement)? {
            if let Some(order) = line.order {
                selection.add_pending(order);
            }
            match line.order {
                _ if source == Source::Xendit && line.entry.movement.is_transfer() => {
                    unplaced.add(line).map_err(IntakeError::Statement)?;
                }
                Some(order) => spool
                    .add(&order.to_string(), &Item::Statement(line.entry))
                    .map_err(IntakeError::TemporaryFile)?,
                None if line.entry.movement.is_payment() => {
                    not_compared.add(line.entry.amount_idr, 0)
                }
                None => {}
            }
            let read = statement.table.bytes_read();
            advance(read - reported);
            reported = read;
        }
        advance(statement.table.bytes_read() - reported);
        let span = statement
            .span
            .or((from > 0 && until > 0).then_some(from..until))
            .ok_or(IntakeError::UnknownPeriod)?;
        let start = if from > 0 { from } else { span.start };
        let end = if until > 0 { until } else { span.end };
        let period = start..end;
        let corrected = BTreeMap::new();
        Ok(Self { source, period, spool, selection, unplaced, corrected, not_compared })
    }

    /// Reads a statement of an earlier period. Its rows are not compared: they only show which
    /// payments were made before this period, although the ledger recorded them during it.
    pub fn add_earlier(&mut self, mut statement: Statement) -> Result<(), IntakeError> {
        while let Some(line) = statement.next().map_err(IntakeError::Statement)? {
            if let Some(order) = line.order
                && line.entry.movement.is_payment()
                && line.entry.time.start < self.period.start
            {
                let item = Item::Earlier(line.entry);
                self.spool.add(&order.to_string(), &item).map_err(IntakeError::TemporaryFile)?;
            }
        }
        Ok(())
    }

    /// Returns the scope for the next page of payments, which names up to `orders_max` orders.
    /// Returns `None` if the orders are too many, so that the caller must [`Self::add`] all
    /// payments.
    pub fn scope(&self, orders_max: usize) -> Option<StatementScope> {
        if self.selection.is_too_large() {
            return None;
        }
        let transfers = self.unplaced.span.as_ref();
        let start = transfers.map_or(self.period.start, |span| span.start.min(self.period.start));
        let end = transfers.map_or(self.period.end, |span| span.end.max(self.period.end));
        Some(StatementScope {
            gateway: self.source.name().to_owned(),
            from_ms: u64::try_from(start).unwrap_or(0),
            until_ms: u64::try_from(end).unwrap_or(0),
            has_transfers: transfers.is_some(),
            order_ids: self.selection.pending().take(orders_max).map(ToString::to_string).collect(),
            orders_left: self.selection.pending().len() as u64,
        })
    }

    /// Adds the page that answers the latest [`Self::scope`], and covers `orders_read` of its
    /// orders.
    pub fn add_page(&mut self, payments: &[Payment], orders_read: u64) -> io::Result<()> {
        payments.iter().try_for_each(|payment| self.add(payment))?;
        let orders = payments.iter().filter_map(|payment| OrderId::parse(&payment.order_id).ok());
        self.selection.advance(orders_read, orders);
        Ok(())
    }

    /// Whether a refund or a payout link in the statement may belong to a payment that no page had.
    /// If so after the last page, the caller must [`Self::add`] all payments.
    pub fn has_unplaced_transfers(&self) -> bool {
        !self.unplaced.are_owners_certain()
    }

    /// Forgets the payments of all pages. Call it before adding all payments from another snapshot.
    pub fn discard_pages(&mut self) -> io::Result<()> {
        self.unplaced.forget_owners();
        for order in std::mem::take(&mut self.selection).into_fetched() {
            self.spool.add(&order.to_string(), &Item::DiscardLedger)?;
        }
        Ok(())
    }

    /// Adds a payment of the ledger, unless an earlier page had its order. Neither its gateway nor
    /// its time rules it out, because a row may have been recorded by hand, or long after it was
    /// paid.
    pub fn add(&mut self, payment: &Payment) -> io::Result<()> {
        let order = OrderId::parse(&payment.order_id).ok();
        if order.is_some_and(|order| self.selection.is_fetched(order)) {
            return Ok(());
        }

        let mut recorded = Recorded::from_payment(payment);
        let is_notified = recorded.gateway.parse::<Source>().is_ok()
            && !(payment.method.is_empty() && payment.aliases.is_empty());
        if !is_notified && !self.corrected.is_empty() {
            let key = (payment.order_id.clone(), payment.amount_idr);
            recorded.duplicates = self.corrected.get(&key).cloned().unwrap_or_default();
        }

        self.unplaced.offer(&recorded, order);
        if order.is_some_and(is_reserved_order_id) {
            return Ok(());
        }
        self.spool.add(&payment.order_id, &Item::Ledger(recorded))
    }

    /// Adds an entry that a clerk has corrected. All of them must be added before the payments.
    pub fn add_corrected(&mut self, corrected: CorrectedEntry) {
        let name = corrected.payment.filter(|name| name.gateway == self.source.name());
        let entry = corrected.entry.and_then(|entry| entry.entry);
        let (Some(name), Some(manual_entry::Entry::Payment(paid))) = (name, entry) else { return };

        let recorded = Recorded {
            gateway: name.gateway,
            payment_id: name.payment_id,
            aliases: corrected.aliases,
            ..Recorded::default()
        };
        self.corrected.entry((paid.order_id, paid.amount_idr)).or_default().push(recorded);
    }

    pub fn finish(mut self) -> io::Result<Reconciliation> {
        self.unplaced
            .into_entries()
            .try_for_each(|(order, entry)| self.spool.add(&order, &Item::Statement(entry)))?;
        let sorted = self.spool.sort()?;
        let unplaced_refunds =
            if self.source == Source::Xendit { UnplacedRefunds::find(&sorted)? } else { None };
        let unplaced_refund_idr = unplaced_refunds.map(|refunds| refunds.smallest_idr);
        let scope = Scope { source: self.source, period: self.period, unplaced_refund_idr };
        Ok(Reconciliation { scope, sorted, not_compared: self.not_compared, unplaced_refunds })
    }
}

/// Refunds that name no known order. At Xendit, a refund may have its own reference instead of the
/// order's.
#[derive(Debug, Clone, Copy)]
pub struct UnplacedRefunds {
    pub count: u64,
    pub example: Location,
    smallest_idr: i64,
}

impl UnplacedRefunds {
    fn find(sorted: &Sorted) -> io::Result<Option<Self>> {
        let mut found = Self { count: 0, example: Location::default(), smallest_idr: i64::MAX };
        for order in sorted.orders()? {
            let Order { entries, ledger, .. } = order?;
            let has_payment =
                !ledger.is_empty() || entries.iter().any(|entry| !entry.movement.is_transfer());
            let refunds = if has_payment {
                Vec::new()
            } else {
                Rows::from_entries(&entries, &ledger).returns
            };
            for refund in refunds.into_iter().filter(|entry| entry.takes_money()) {
                found.count += 1;
                found.example = refund.location;
                found.smallest_idr = found.smallest_idr.min(refund.amount_idr);
            }
        }
        Ok((found.count > 0).then_some(found))
    }
}

pub struct Reconciliation {
    scope: Scope,
    sorted: Sorted,
    /// The statement's payments for other systems.
    pub not_compared: Sum,
    pub unplaced_refunds: Option<UnplacedRefunds>,
}

impl Reconciliation {
    /// Returns the time in which the statement should have every payment, in Unix milliseconds.
    pub fn period(&self) -> Range<i64> {
        self.scope.period.clone()
    }

    /// Compares one order after another. Every call gives the same results in the same sequence.
    pub fn comparisons(&self) -> io::Result<impl Iterator<Item = io::Result<Comparison>>> {
        Ok(self.sorted.orders()?.flat_map(|order| match order {
            Ok(Order { id, entries, earlier, ledger }) => self
                .scope
                .compare(&id, &entries, &earlier, &ledger)
                .iter()
                .map(|finding| Ok(self.comparison(&id, finding)))
                .collect(),
            Err(error) => vec![Err(error)],
        }))
    }

    fn comparison(&self, order: &str, finding: &Finding<'_>) -> Comparison {
        Comparison {
            order_id: order.to_owned(),
            kind: finding.kind,
            problem: finding.problem,
            next: finding.next.clone(),
            location: finding.entry.map(|entry| entry.location),
            gateway_idr: finding.entry.map(|entry| entry.amount_idr),
            payment: finding.recorded.map(Recorded::name),
            ledger_idr: finding.recorded.map(|recorded| recorded.amount_idr),
            request: self.request(order, finding),
        }
    }

    fn request(&self, order: &str, finding: &Finding<'_>) -> Option<RecordPaymentRequest> {
        let entry = finding.entry?;
        let mut ids = finding.ids.iter().cloned();
        Some(RecordPaymentRequest {
            gateway: self.scope.source.name().to_owned(),
            payment_id: ids.next()?,
            order_id: order.to_owned(),
            amount_idr: entry.amount_idr,
            other_ids: ids.collect(),
            method: entry.method.clone().unwrap_or_default(),
            ..RecordPaymentRequest::default()
        })
    }
}

/// A row of the statement, a payment of the ledger, or both.
pub struct Comparison {
    pub order_id: String,
    pub kind: FindingKind,
    pub problem: Option<Problem>,
    /// The command that settles the difference, if one does.
    pub next: Option<String>,
    pub location: Option<Location>,
    pub gateway_idr: Option<i64>,
    /// For a row that is missing in the ledger, this is a payment that may be the same money.
    pub payment: Option<String>,
    pub ledger_idr: Option<i64>,
    /// The request that records a missing payment. It is set only if the money cannot be counted
    /// twice.
    pub request: Option<RecordPaymentRequest>,
}

/// Returns the fee in a payment. A statement shows only what the buyer paid, so the fee is the
/// amount above the price. Returns 0 if that amount exceeds `fee_max_idr`.
pub fn fee_idr(paid_idr: i64, price_idr: i64, fee_max_idr: i64) -> i64 {
    let excess_idr = paid_idr - price_idr;
    if (1..=fee_max_idr).contains(&excess_idr) { excess_idr } else { 0 }
}

#[derive(Debug, Clone, Copy, Default)]
pub struct Sum {
    pub payments: u64,
    pub gateway_idr: i64,
    pub ledger_idr: i64,
}

impl Sum {
    fn add(&mut self, gateway_idr: i64, ledger_idr: i64) {
        self.payments += 1;
        self.gateway_idr = self.gateway_idr.saturating_add(gateway_idr);
        self.ledger_idr = self.ledger_idr.saturating_add(ledger_idr);
    }
}

/// Sums of the comparisons.
#[derive(Debug, Default)]
pub struct Totals {
    by_kind: [Sum; FindingKind::COUNT],
    /// The missing payments that can be recorded safely.
    pub recordable: Sum,
}

impl Totals {
    pub fn add(&mut self, comparison: &Comparison) {
        let gateway_idr = comparison.gateway_idr.unwrap_or(0);
        let ledger_idr =
            comparison.ledger_idr.filter(|_| comparison.kind != FindingKind::MissingInLedger);
        self.by_kind[comparison.kind as usize].add(gateway_idr, ledger_idr.unwrap_or(0));
        if comparison.request.is_some() {
            self.recordable.add(gateway_idr, 0);
        }
    }

    pub const fn sum_for(&self, kind: FindingKind) -> Sum {
        self.by_kind[kind as usize]
    }

    /// Counts the payments that do not match.
    pub fn differences(&self) -> u64 {
        self.by_kind.iter().map(|sum| sum.payments).sum::<u64>()
            - self.sum_for(FindingKind::Matches).payments
    }
}
