//! Derivation of the rows that each list and look-up must return, in one pass over a scan.
//!
//! For each method, the sample consists of the keys with the lowest hashes. A key that leaves the
//! sample never returns. So a key in the final sample has been there since its first record, and
//! its rows are complete.

use std::collections::BTreeMap;
use std::io;

use stampede_chaos_history::{DelimitedReader, RunFolder};
use stampede_chaos_proto::admin::scan_ledger_response::Item;
use stampede_chaos_proto::admin::{
    GetBooksResponse, MovementKind, ScanLedgerResponse, Stamping, Totals,
};
use stampede_chaos_proto::v1::{Order, OrderState, Payment, PaymentOutcome, Refund, UsedStamp};

use super::lookup::Lookup;
use super::rows::{self, Row, Rows};
use crate::limits;

/// Look-ups of one method, in the order of their hashes.
type Sample = BTreeMap<(u64, Lookup), Rows>;

#[derive(Default)]
pub(super) struct Expected {
    pub(super) totals: Totals,
    node: u16,
    samples: BTreeMap<&'static str, Sample>,
    /// The account of each order whose stamps may be listed. A stamping names only its order.
    accounts: BTreeMap<String, String>,
    /// The used stamps of the orders in `accounts`, by serial, each with its account. They are held
    /// here until their seals arrive later in the scan.
    stamps: BTreeMap<(String, u64), (String, UsedStamp)>,
}

impl Expected {
    pub(super) fn read(folder: &RunFolder, node: u16) -> io::Result<Self> {
        let mut expected = Self::new(node);
        for message in DelimitedReader::<ScanLedgerResponse>::open(&folder.scan(node))? {
            if let Some(item) = message?.item {
                expected.add_item(item);
            }
        }
        let books = folder.books(node);
        if books.try_exists()?
            && let Some(all_time) = DelimitedReader::<GetBooksResponse>::open(&books)?.next()
        {
            expected.add_books(&all_time?);
        }
        Ok(expected)
    }

    fn new(node: u16) -> Self {
        let mut expected = Self { node, ..Self::default() };
        // Include these lists even if the scan has no records for them, to check that the node
        // returns them empty.
        for list in [
            Lookup::Orders,
            Lookup::Payments,
            Lookup::UnpaidRefunds,
            Lookup::RefundsDue,
            Lookup::NewestOrders,
            Lookup::NewestPayments,
            Lookup::NewestRefunds,
        ] {
            expected.sample(list);
        }
        expected
    }

    pub(super) fn into_lookups(mut self) -> Vec<(Lookup, Rows)> {
        for (account, stamp) in std::mem::take(&mut self.stamps).into_values() {
            self.add_stamp(account, stamp);
        }
        let all = self.samples.into_values().flatten();
        all.map(|((_, lookup), rows)| (lookup, rows)).collect()
    }

    /// Returns the rows of `lookup`, unless the sample has no room for it.
    fn sample(&mut self, lookup: Lookup) -> Option<&mut Rows> {
        let sample = self.samples.entry(lookup.method()).or_default();
        let hash = rows::hash(&(self.node, &lookup));
        let key = (hash, lookup);
        if sample.len() == limits::READ_BACK_KEYS_MAX && !sample.contains_key(&key) {
            if sample.last_key_value().is_some_and(|(highest, _)| *highest < key) {
                return None;
            }
            sample.pop_last();
        }
        Some(sample.entry(key).or_default())
    }

    fn add(&mut self, lookup: Lookup, row: &Row) {
        if let Some(rows) = self.sample(lookup) {
            rows.add(row.clone());
        }
    }

    /// Adds one item. This relies on a scan listing orders first, then stampings, and then seals.
    fn add_item(&mut self, item: Item) {
        match item {
            Item::Header(header) => self.totals = header.totals.unwrap_or_default(),
            Item::Order(order) => self.add_order(order),
            Item::Payment(payment) => self.add_payment(payment),
            Item::Refund(refund) => self.add_refund(&refund),
            Item::Stamping(stamping) => self.add_stamping(stamping),
            Item::Seals(seals) => {
                for seal in seals.files {
                    if let Some((_, stamp)) = self.stamps.get_mut(&(seal.series_code, seal.number))
                    {
                        stamp.sealed_sha256.push(seal.sealed_sha256);
                    }
                }
            }
            // These records have no index to check.
            Item::Series(_) | Item::Policy(_) | Item::Correction(_) | Item::Approval(_) => {}
        }
    }

    fn add_order(&mut self, order: Order) {
        let row = rows::order(&order);
        self.add(Lookup::Orders, &row);
        self.add(Lookup::NewestOrders, &row);
        self.add(Lookup::AccountOrders(order.account_id.clone()), &row);
        // Only unused orders are checked, because after a restore a stamping may have replaced the
        // first serial.
        if order.serials.is_some() && order.stamped == 0 {
            self.add(Lookup::Holder(order.order_id.clone()), &row);
        }
        let issued = if order.state() == OrderState::Issued { order.quantity } else { 0 };
        let unused = issued.saturating_sub(order.revoked).saturating_sub(order.stamped);
        let balance = rows::unused_stamps(&order.series_code, unused.into());
        self.add(Lookup::Balance(order.account_id.clone()), &balance);
        if self.sample(Lookup::AccountStamps(order.account_id.clone())).is_some() {
            self.accounts.insert(order.order_id, order.account_id);
        }
    }

    fn add_payment(&mut self, payment: Payment) {
        let row = rows::payment(&payment);
        self.add(Lookup::Payments, &row);
        self.add(Lookup::NewestPayments, &row);
        if payment.outcome() != PaymentOutcome::Applied {
            self.add(Lookup::UnappliedPayments(payment.order_id), &row);
        }
        let gateway = payment.name.unwrap_or_default().gateway;
        for alias in payment.aliases {
            self.add(Lookup::Alias { gateway: gateway.clone(), alias }, &row);
        }
    }

    fn add_refund(&mut self, refund: &Refund) {
        let row = rows::refund(refund);
        self.add(Lookup::NewestRefunds, &row);
        if refund.settled.is_none() {
            self.add(Lookup::UnpaidRefunds, &row);
            self.add(Lookup::RefundsDue, &rows::refunds_due(1));
        }
    }

    fn add_stamping(&mut self, stamping: Stamping) {
        let Some(account) = self.accounts.get(&stamping.order_id) else { return };
        let others = stamping.other_serials.into_iter().map(|it| (it.series_code, it.number));
        for (series_code, number) in others.chain([(stamping.series_code, stamping.number)]) {
            let stamp = UsedStamp {
                order_id: stamping.order_id.clone(),
                series_code: series_code.clone(),
                number,
                document_sha256: stamping.document_sha256.clone(),
                document_ref: stamping.document_ref.clone(),
                ..UsedStamp::default()
            };
            self.stamps.insert((series_code, number), (account.clone(), stamp));
        }
    }

    fn add_stamp(&mut self, account: String, stamp: UsedStamp) {
        let row = rows::stamp(&stamp);
        // Skip an account that has left the sample, because its later orders were not kept.
        let Some(all) = self.sample(Lookup::AccountStamps(account.clone())) else { return };
        all.add(row.clone());
        let reference = stamp.document_ref;
        if !reference.is_empty() {
            self.add(Lookup::Reference { account: account.clone(), reference }, &row);
        }
        self.add(Lookup::Document { account, digest: stamp.document_sha256 }, &row);
    }

    fn add_books(&mut self, books: &GetBooksResponse) {
        for kind in (1_i32..).map_while(|number| MovementKind::try_from(number).ok()) {
            self.sample(Lookup::Movements(kind));
        }
        for book in books.gateways.iter().chain(&books.series) {
            for line in &book.lines {
                let count = rows::movements(&book.name, line.movements);
                for row in rows::amounts(line.amounts.unwrap_or_default()).chain([count]) {
                    self.add(Lookup::Movements(line.kind()), &row);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::{Book, BookAmounts, BookLine, Seal, Seals};

    use super::*;

    fn issued_order(number: usize, account: usize) -> Item {
        Item::Order(Order {
            order_id: number.to_string(),
            account_id: account.to_string(),
            series_code: "EM1".into(),
            state: OrderState::Issued.into(),
            quantity: 4,
            stamped: 1,
            revoked: 1,
            ..Order::default()
        })
    }

    /// The differences that would be reported if every look-up of this method returned no rows.
    fn if_empty(expected: Expected, method: &str) -> Vec<String> {
        let lookups = expected.into_lookups().into_iter();
        let wanted = lookups.filter(|(lookup, _)| lookup.method() == method);
        wanted.filter_map(|(_, rows)| Rows::default().difference_from(&rows)).collect()
    }

    #[test]
    fn sample_is_bounded_and_has_all_records_of_its_keys() {
        let accounts = 5 * limits::READ_BACK_KEYS_MAX;
        let mut expected = Expected::new(1);
        for number in 0..3 * accounts {
            expected.add_item(issued_order(number, number % accounts));
        }
        let whole = "counts 0 instead of 6 for the unused stamps of series EM1";
        assert_eq!(if_empty(expected, "GetBalance"), [whole; limits::READ_BACK_KEYS_MAX]);
    }

    #[test]
    fn stamp_is_expected_with_its_sealed_files() {
        let mut expected = Expected::new(1);
        expected.add_item(issued_order(7, 1));
        expected.add_item(Item::Stamping(Stamping {
            order_id: "7".into(),
            series_code: "EM1".into(),
            number: 5,
            ..Stamping::default()
        }));
        let seal = Seal { series_code: "EM1".into(), number: 5, ..Seal::default() };
        expected.add_item(Item::Seals(Seals { files: vec![seal] }));
        assert_eq!(
            if_empty(expected, "ListAccountStamps by document"),
            ["lacks stamp EM1/5 of order 7 (sealed files: 1)"]
        );
    }

    #[test]
    fn movements_are_expected_from_the_books() {
        let amounts = Some(BookAmounts { received_idr: 30, ..BookAmounts::default() });
        let line = BookLine { kind: MovementKind::Sale.into(), movements: 3, amounts };
        let book = Book { name: "xendit".into(), lines: vec![line], ..Book::default() };
        let mut expected = Expected::new(1);
        expected.add_books(&GetBooksResponse { gateways: vec![book], ..Default::default() });
        assert_eq!(
            if_empty(expected, "ListMovements"),
            ["counts 0 instead of 3 for the movements of xendit"]
        );
    }
}
