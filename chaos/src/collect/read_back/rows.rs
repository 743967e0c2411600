//! Multisets of records. Each record is represented by the text with which a difference is
//! reported.
//!
//! A row leaves out what changes with time alone, such as whether an unpaid order has expired.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use stampede_chaos_proto::admin::BookAmounts;
use stampede_chaos_proto::v1::{Order, Payment, PaymentName, Refund, UsedStamp};

use crate::limits;

/// A record and how often it occurs, or the name of a sum and its value.
pub(super) type Row = (String, i64);

/// A multiset of rows. Two multisets are compared by the sums of their rows' hashes, so a list of
/// any length takes bounded memory.
#[derive(Debug, Default)]
pub(super) struct Rows {
    total: i64,
    hash_sum: u64,
    /// The first rows, which are kept so that a report can name the row that differs.
    named: BTreeMap<String, i64>,
}

impl Rows {
    pub(super) fn add(&mut self, (text, times): Row) {
        self.total = self.total.wrapping_add(times);
        let weighted = hash(&text).wrapping_mul(times.cast_unsigned());
        self.hash_sum = self.hash_sum.wrapping_add(weighted);
        if self.names_all() {
            let count = self.named.entry(text).or_default();
            *count = count.wrapping_add(times);
        }
    }

    fn names_all(&self) -> bool {
        self.named.len() < limits::READ_BACK_NAMED_ROWS_MAX
    }

    fn times(&self, text: &str) -> i64 {
        self.named.get(text).copied().unwrap_or_default()
    }

    /// Describes how these rows differ from `expected`, such as "lacks order …". The caller puts
    /// the look-up's name in front.
    pub(super) fn difference_from(&self, expected: &Self) -> Option<String> {
        if self.hash_sum == expected.hash_sum {
            return None;
        }
        let mut texts = expected.named.keys().chain(self.named.keys());
        let differing = texts.find(|text| self.times(text) != expected.times(text));
        let Some(text) = differing.filter(|_| self.names_all() && expected.names_all()) else {
            return Some(format!(
                "returns {} records, which are not the ledger's {}",
                self.total, expected.total
            ));
        };
        Some(match (self.times(text), expected.times(text)) {
            (0, 1) => format!("lacks {text}"),
            (1, 0) => format!("wrongly returns {text}"),
            (returned, due) => format!("counts {returned} instead of {due} for {text}"),
        })
    }
}

/// A hash that is the same in every process of one build.
pub(super) fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

pub(super) fn order(order: &Order) -> Row {
    let Order { order_id, quantity, series_code, stamped, .. } = order;
    let issue = match &order.serials {
        Some(serials) => format!("from {series_code}/{}, {stamped} used", serials.first_number),
        None => "not issued".to_owned(),
    };
    (format!("order {order_id} (quantity {quantity}, {issue})"), 1)
}

pub(super) fn payment(payment: &Payment) -> Row {
    let name = payment_name(payment.name.as_ref());
    (format!("payment {name} of {} IDR for order {}", payment.amount_idr, payment.order_id), 1)
}

pub(super) fn refund(refund: &Refund) -> Row {
    let name = payment_name(refund.payment.as_ref());
    (format!("the refund of {} IDR of payment {name}", refund.amount_idr), 1)
}

fn payment_name(name: Option<&PaymentName>) -> String {
    name.map(|name| format!("{}/{}", name.gateway, name.payment_id)).unwrap_or_default()
}

pub(super) fn stamp(stamp: &UsedStamp) -> Row {
    let UsedStamp { series_code, number, order_id, .. } = stamp;
    let files = stamp.sealed_sha256.len();
    (format!("stamp {series_code}/{number} of order {order_id} (sealed files: {files})"), 1)
}

pub(super) fn refunds_due(count: u64) -> Row {
    ("the refunds due".to_owned(), count.cast_signed())
}

pub(super) fn unused_stamps(series_code: &str, count: u64) -> Row {
    (format!("the unused stamps of series {series_code}"), count.cast_signed())
}

/// `book` is a gateway or a series.
pub(super) fn movements(book: &str, count: u64) -> Row {
    (format!("the movements of {book}"), count.cast_signed())
}

pub(super) fn amounts(amounts: BookAmounts) -> impl Iterator<Item = Row> {
    let columns = [
        ("received_idr", amounts.received_idr),
        ("refunded_idr", amounts.refunded_idr),
        ("reversed_idr", amounts.reversed_idr),
        ("issued_value_idr", amounts.issued_value_idr),
        ("fees_idr", amounts.fees_idr),
        ("held_idr", amounts.held_idr),
        ("refund_due_idr", amounts.refund_due_idr),
        ("lost_idr", amounts.lost_idr),
        ("stock", amounts.stock),
        ("issued", amounts.issued),
        ("voided", amounts.voided),
        ("used", amounts.used),
        ("balance_idr", amounts.balance_idr),
    ];
    let moved = columns.into_iter().filter(|(_, value)| *value != 0);
    moved.map(|(column, value)| (format!("the sum of `{column}`"), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn orders(numbers: impl IntoIterator<Item = usize>) -> Rows {
        let mut rows = Rows::default();
        for number in numbers {
            rows.add((format!("order {number}"), 1));
        }
        rows
    }

    #[test]
    fn missing_surplus_and_repeated_records_are_named() {
        let difference = |returned: Rows| returned.difference_from(&orders([1, 2]));
        assert_eq!(difference(orders([2, 1])), None);
        assert_eq!(difference(orders([1])).unwrap(), "lacks order 2");
        assert_eq!(difference(orders([1, 2, 3])).unwrap(), "wrongly returns order 3");
        assert_eq!(difference(orders([1, 2, 2])).unwrap(), "counts 2 instead of 1 for order 2");
    }

    #[test]
    fn long_list_is_compared_to_its_end() {
        let length = limits::READ_BACK_NAMED_ROWS_MAX + 5;
        let expected = orders(0..length);
        assert_eq!(orders((0..length).rev()).difference_from(&expected), None);
        let wrong_end = orders((0..length - 1).chain([length]));
        assert!(wrong_end.difference_from(&expected).is_some());
    }
}
