//! Sorted streams of the records of a ledger on disk, for checking the invariants. A stream that is
//! not in key order comes from an external sort, so that a check needs no random reads.

use std::path::Path;

use stampede_domain::invariants::{Tables, Violation, check_across_orders, check_each_order};
use stampede_domain::ledger::{Fallible, Rows, Scan};
use stampede_domain::portal::{Quota, QuotaHolder};
use stampede_domain::{
    AccountId, Gateway, LedgerView, Order, OrderId, Payment, PaymentId, PaymentName, Quantity,
    Refund, SerialRange, SeriesCode, StampNumber, Stamping,
};

use crate::codec::{Encoding, corrupt, decode_order_of_payment, decode_unpaid_order};
use crate::keys::{self, Key, StoredRecord, Table};
use crate::limits::VERIFY_VIOLATIONS_MAX;
use crate::sort::{Insert, sorted};
use crate::{LedgerScan, StorageError, parallel};

/// Checks every invariant on the real ledger and on each drill's, and returns at most
/// [`VERIFY_VIOLATIONS_MAX`] violations. Sorts in `dir`, uses two threads, and blocks.
///
/// # Errors
/// A record could not be read, or `dir` could not be written.
pub fn violations_on_disk(scan: &LedgerScan, dir: &Path) -> Result<Vec<Violation>, StorageError> {
    let mut found = Vec::new();
    for drill in [None].into_iter().chain(scan.drills()?.into_iter().map(Some)) {
        let tables = DiskTables { scan: scan.of_ledger(drill), dir };
        let (across_orders, of_each_order) = parallel::join(
            "order-check",
            || check_across_orders(&tables, VERIFY_VIOLATIONS_MAX),
            || check_each_order(&tables, VERIFY_VIOLATIONS_MAX),
        )?;
        found.extend(across_orders.followed_by(of_each_order));
        found.truncate(VERIFY_VIOLATIONS_MAX);
    }
    Ok(found)
}

struct DiskTables<'a> {
    scan: LedgerScan,
    dir: &'a Path,
}

impl DiskTables<'_> {
    fn for_each(
        &self,
        table: Table,
        visit: impl FnMut(&[u8], &[u8]) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        self.scan.rows(table, visit).collect()
    }
}

impl Fallible for DiskTables<'_> {
    type Error = StorageError;
}

impl<R: StoredRecord> Scan<R> for DiskTables<'_> {
    fn scan(&self) -> Rows<'_, R, StorageError> {
        Box::new(self.scan.rows(R::TABLE, |_, value| R::decode(value)))
    }
}

impl Tables for DiskTables<'_> {
    fn view(&self) -> &impl LedgerView<Error = StorageError> {
        self.scan.view()
    }

    fn payments_by_order(&self) -> Rows<'_, (Payment, Option<Refund>), StorageError> {
        let fill = |insert: Insert<'_>| {
            let mut find_refund = self.scan.ascending_finder(Table::Refunds);
            self.for_each(Table::Payments, |key, payment| {
                // After the tag of its table, a refund has the same key as its payment.
                let refund = find_refund(&key[1..])?.unwrap_or_default();
                insert(
                    decode_order_of_payment(payment)?.as_bytes().to_vec(),
                    &pair(payment, &refund),
                )
            })
        };
        sorted(self.dir, fill, |_, value| {
            let (payment, refund) = split_pair(value)?;
            Ok((
                Payment::decode(payment)?,
                (!refund.is_empty()).then(|| Refund::decode(refund)).transpose()?,
            ))
        })
    }

    fn stampings_by_stamp(&self) -> Rows<'_, Stamping, StorageError> {
        let fill = |insert: Insert<'_>| {
            self.for_each(Table::Stampings, |_, value| {
                Stamping::decode(value)?.for_each_serial().try_for_each(|it| {
                    insert(
                        [it.series.as_str().as_bytes(), &it.number.get().to_be_bytes()].concat(),
                        &it.encode(),
                    )
                })
            })
        };
        sorted(self.dir, fill, |_, value| Stamping::decode(value))
    }

    fn serial_ranges(&self) -> Rows<'_, (SerialRange, OrderId), StorageError> {
        let fill = |insert: Insert<'_>| {
            self.for_each(Table::Orders, |key, value| {
                Order::decode(value)?
                    .serials()
                    .map_or(Ok(()), |range| insert(range_key(range), key))
            })
        };
        sorted(self.dir, fill, |range, order| {
            Ok((decode_range_key(range).ok_or_else(malformed)?, keys::decode_order(order)?))
        })
    }

    fn aliases(&self) -> Rows<'_, (PaymentName, PaymentName, bool), StorageError> {
        let fill = |insert: Insert<'_>| {
            self.for_each(Table::Payments, |_, value| {
                let payment = Payment::decode(value)?;
                let id = payment.name.payment_id.as_str().as_bytes();
                // End the key with a space, so that no sort key is a prefix of another. It sorts
                // before every character of a name, so the aliases are in the payments' key order.
                payment.alias_names().try_for_each(|alias| {
                    insert([&Key::of::<Payment>(&alias)[1..], b" "].concat(), id)
                })
            })
        };
        let mut find_payment = self.scan.ascending_finder(Table::Payments);
        sorted(self.dir, fill, move |key, id| {
            let key = key.trim_ascii_end();
            let alias = decode_alias_key(key).ok_or_else(malformed)?;
            let payment = alias.with_id(keys::decode_alias_value(id)?);
            Ok((alias, payment, find_payment(key)?.is_some()))
        })
    }

    fn stampings_by_reference(&self) -> Rows<'_, (AccountId, Stamping), StorageError> {
        let fill = |insert: Insert<'_>| {
            self.for_each(Table::Stampings, |_, value| {
                let stamping = Stamping::decode(value)?;
                let Some(reference) = stamping.reference else { return Ok(()) };
                // Stampings are stored by order, so these look-ups are in key order too.
                let Some(Order { account, .. }) = self.scan.view().get::<Order>(&stamping.order)?
                else {
                    return Ok(());
                };
                let index = stamping.place.log_index.to_be_bytes();
                let offset = stamping.place.offset.to_be_bytes();
                let key = [format!("{account} {reference} ").as_bytes(), &index, &offset].concat();
                insert(key, &pair(account.as_str().as_bytes(), value))
            })
        };
        sorted(self.dir, fill, |_, value| {
            let (account, stamping) = split_pair(value)?;
            let account =
                str::from_utf8(account).ok().and_then(|account| AccountId::new(account).ok());
            Ok((account.ok_or_else(malformed)?, Stamping::decode(stamping)?))
        })
    }

    fn unpaid_by_holder(&self) -> Rows<'_, (QuotaHolder, u64), StorageError> {
        let fill = |insert: Insert<'_>| {
            self.for_each(Table::Orders, |_, value| {
                let Some(order) = decode_unpaid_order(value)? else { return Ok(()) };
                let unpaid: u64 = order.quantity.get().into();
                order.quota_holders().try_for_each(|holder| {
                    // End the key with a space, which no name contains, so that no sort key is a
                    // prefix of another.
                    let key = [&Key::of::<Quota>(&holder)[..], b" "].concat();
                    insert(key, &Quota { unpaid, ..Quota::unused(holder) }.encode())
                })
            })
        };
        sorted(self.dir, fill, |_, value| Quota::decode(value).map(|row| (row.holder, row.unpaid)))
    }
}

fn pair(first: &[u8], second: &[u8]) -> Vec<u8> {
    [&first.len().to_be_bytes(), first, second].concat()
}

fn split_pair(pair: &[u8]) -> Result<(&[u8], &[u8]), StorageError> {
    pair.split_first_chunk()
        .and_then(|(length, both)| both.split_at_checked(usize::from_be_bytes(*length)))
        .ok_or_else(malformed)
}

fn range_key(SerialRange { series, first, quantity }: SerialRange) -> Vec<u8> {
    [series.as_str().as_bytes(), &first.get().to_be_bytes(), &quantity.get().to_be_bytes()].concat()
}

fn decode_range_key(key: &[u8]) -> Option<SerialRange> {
    let (rest, quantity) = key.split_last_chunk()?;
    let (series, first) = rest.split_last_chunk()?;
    Some(SerialRange {
        series: SeriesCode::new(str::from_utf8(series).ok()?).ok()?,
        first: StampNumber::new(u64::from_be_bytes(*first)).ok()?,
        quantity: Quantity::new(u32::from_be_bytes(*quantity)).ok()?,
    })
}

fn decode_alias_key(key: &[u8]) -> Option<PaymentName> {
    let (gateway, id) = str::from_utf8(key).ok()?.split_once('/')?;
    Some(PaymentName { gateway: Gateway::new(gateway).ok()?, payment_id: PaymentId::new(id).ok()? })
}

fn malformed() -> StorageError {
    corrupt("a temporary file", "a sorted row is malformed")
}
