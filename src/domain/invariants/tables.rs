//! Sorted streams of a ledger's records, from which the invariants are checked.
//!
//! Each stream is in the order that puts related records next to each other. All are derived from
//! the records, never from an index, which the commands maintain.

use std::convert::Infallible;

use crate::ledger::{LedgerView, MemoryLedger, Record, Rows, Scan, ScanAll};
use crate::portal::QuotaHolder;
use crate::stamping::DocumentRef;
use crate::{AccountId, Order, OrderId, Payment, PaymentName, Refund, SerialRange, Stamping};

/// One state of one ledger. It does not include the drill ledgers.
pub trait Tables: ScanAll {
    /// All records of one kind, sorted by key.
    fn rows<R: Record>(&self) -> Rows<'_, R, Self::Error>
    where
        Self: Scan<R>,
    {
        Scan::<R>::scan(self)
    }

    /// The same state, for look-ups.
    fn view(&self) -> &impl LedgerView<Error = Self::Error>;
    /// Each payment comes with the refund of the same name.
    fn payments_by_order(&self) -> Rows<'_, (Payment, Option<Refund>), Self::Error>;
    /// A stamping with several serials appears once for each serial.
    fn stampings_by_stamp(&self) -> Rows<'_, Stamping, Self::Error>;
    /// The stamps of each order that has any, in ascending order.
    fn serial_ranges(&self) -> Rows<'_, (SerialRange, OrderId), Self::Error>;
    /// Each alias, the name of its payment, and whether the alias is the name of a payment too.
    /// Equal aliases are adjacent.
    fn aliases(&self) -> Rows<'_, (PaymentName, PaymentName, bool), Self::Error>;
    /// The stampings that have a reference and an order, each with its account. Those of one
    /// account and reference are adjacent, oldest first.
    fn stampings_by_reference(&self) -> Rows<'_, (AccountId, Stamping), Self::Error>;
    /// The stamps of each unpaid order, once with each quota that it counts against.
    fn unpaid_by_holder(&self) -> Rows<'_, (QuotaHolder, u64), Self::Error>;
}

fn sorted<T, K: Ord>(
    rows: impl Iterator<Item = T>,
    key: impl Fn(&T) -> K,
) -> impl Iterator<Item = T> {
    let mut rows: Vec<T> = rows.collect();
    rows.sort_by_key(key);
    rows.into_iter()
}

impl Tables for MemoryLedger {
    fn view(&self) -> &impl LedgerView<Error = Infallible> {
        self
    }

    fn payments_by_order(&self) -> Rows<'_, (Payment, Option<Refund>), Infallible> {
        let payments = sorted(self.all::<Payment>(), |payment| payment.order);
        Box::new(
            payments
                .map(|payment| Ok((payment.clone(), self.peek::<Refund>(&payment.name).cloned()))),
        )
    }

    fn stampings_by_stamp(&self) -> Rows<'_, Stamping, Infallible> {
        let stampings = self.all::<Stamping>().flat_map(|stamping| stamping.for_each_serial());
        Box::new(sorted(stampings, |stamping| (stamping.series, stamping.number)).map(Ok))
    }

    fn serial_ranges(&self) -> Rows<'_, (SerialRange, OrderId), Infallible> {
        let ranges = self.all::<Order>().filter_map(|order| Some((order.serials()?, order.id)));
        Box::new(sorted(ranges, |(range, _)| *range).map(Ok))
    }

    fn aliases(&self) -> Rows<'_, (PaymentName, PaymentName, bool), Infallible> {
        let aliases = self
            .all::<Payment>()
            .flat_map(|payment| payment.alias_names().map(|alias| (alias, payment.name.clone())));
        Box::new(sorted(aliases, |(alias, _)| alias.clone()).map(|(alias, payment)| {
            let is_taken = self.peek::<Payment>(&alias).is_some();
            Ok((alias, payment, is_taken))
        }))
    }

    fn stampings_by_reference(&self) -> Rows<'_, (AccountId, Stamping), Infallible> {
        let referenced = self.all::<Stamping>().filter(|stamping| stamping.reference.is_some());
        let rows = referenced.filter_map(|stamping| {
            Some((self.peek::<Order>(&stamping.order)?.account.clone(), *stamping))
        });
        Box::new(
            sorted(rows, |(account, it)| {
                (account.clone(), DocumentRef::text_of(it.reference), it.place)
            })
            .map(Ok),
        )
    }

    fn unpaid_by_holder(&self) -> Rows<'_, (QuotaHolder, u64), Infallible> {
        let unpaid = self.all::<Order>().filter(|order| order.is_awaiting_payment());
        let rows = unpaid.flat_map(|order| {
            order.quota_holders().map(|holder| (holder, order.quantity.get().into()))
        });
        Box::new(sorted(rows, |(holder, _)| holder.clone()).map(Ok))
    }
}
