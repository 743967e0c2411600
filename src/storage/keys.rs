//! Key layout of the log and ledger stores.
//!
//! Each store is a single key space in which the first byte of a key names its table. The
//! ledger keeps each table in files of its own, so it needs no column families.
//!
//! Numbers are big-endian, so keys sort in numeric order. Strings are ASCII, and either come last
//! or are followed by a byte that no name contains. A place, which is the position of a command, is
//! a log index(8) and an offset(4), and `!` inverts its bits. `tests/storage/golden.rs` freezes the
//! layout.
//!
//! ```text
//! log     00 name                       vote, committed, purged
//!         01 index                      LogEntry
//! ledger  00                            LedgerMeta
//!         00 "books"                    log index(8) up to which 1c and 1d are complete
//!         00 "groups"                   log index(8) up to which 12, 1b, 1e, 1f and the tables
//!                                       after 20 are complete, and their layout(1), which release
//!                                       0.3.0 omits
//!         00 "trail"                    log index(8) up to which 20 is complete
//!         00 "indexes"                  release 0.2.0 only: the same for tables 11 to 15
//!         01                            TotalsRecord
//!         02 code(3)                    SeriesRecord
//!         03 order id(16)               OrderRecord
//!         04 gateway 2f payment id      PaymentRecord
//!         05 gateway 2f payment id      RefundRecord
//!         06 order id(16) document(32)  StampingRecord
//!         07 version(4)                 PolicyRecord
//!         08 expiry(8) order id(16)     empty: index of unpaid orders, by expiry
//!         09 code(3) first number(8)    order id(16) quantity(4): index of stamp holders
//!         0a log index(8) offset(4)     RefundRecord key: index of refunds due, by age
//!         0b code(3) number(8)          document(32): index of stamped documents
//!         0c log index(8)               AuditRecord
//!         0d log index(8) offset(4)     CorrectionRecord
//!         0e gateway 2f alias           payment id: index of payment aliases
//!         0f drill id(8) key            a record or index entry of a drill's ledger
//!         10 drill id(8)                empty: index of drills that have unpaid orders
//!         11, 13, 14, 15, 1a            indexes of earlier releases, which a start removes
//!         12 order id(16) [place(12)]   PaymentRecord key: index of payments that issued nothing
//!         16 gateway 2f payment id      ApprovalRecord: an approval, and corrected entries
//!         17 code(3) number(8)          SealsRecord
//!         18 "a" account, "d" or "p" portal       QuotaRecord
//!         19 portal                     EndpointRecord
//!         1b account 2f document(32) [place(12)]    place(12) order id(16): index of stampings
//!         1c "g" gateway or "s" code(3), 2f kind(1) day(8)    RunningSumRecord
//!         1d place(12)                  MovementRecord
//!         1e account 2f                 row: index of orders by account (`indexes::accounts`)
//!         1e account 2f place(12)       link: an older order with unused stamps, by its issue
//!         1f account 2f !place(12)      page: older orders, by the place of the oldest
//!         20 drill id(8) list(1) subject 00 place(12)    empty: index of the audit trail
//!         21 account 2f !placed(12) !place(12)    order id(16) document(32): list of stampings
//!         22 gateway 2f payment id      empty: index of open disputes and chargebacks
//!         23 reference 2f !place(12)    empty: index of commands, by reference in lower case
//!         24 reversed account 2f        empty: index of accounts, by the end of their ids
//!         25 state(1) order id(16)      empty: index of cancelled, expired and voided orders
//!         26 day(8) [portal]            orders(8) stamps(8) value(16) void stamps(8) their
//!                                       value(16): index of sales
//!         27 group(2) log index(8)      empty: index of the entries with events for a portal
//! ```
//!
//! A key without its `[place]` is the head of a group (`indexes::groups`).
//!
//! A stamping with a reference has its own key, which replaces the document in tables 06, 0b
//! and 21. Such a stamping also has extra entries in table 1b. One is under a key derived from the
//! reference, and one under a key derived from the order and the document. If a receipt put the
//! stamping back, a third is under the stamping's own key. All its values in table 1b end with its
//! own key. `domain::stamping::reference` derives these keys.

mod stack;

use stampede_domain::books::{Holder, Line, MovementKind};
use stampede_domain::ledger::Record;
use stampede_domain::payment::clerk_record::ClerkRecord;
use stampede_domain::portal::{Endpoint, PortalName, Quota, QuotaHolder};
use stampede_domain::stamping::Seals;
use stampede_domain::{
    AccountId, Change, Correction, DocumentDigest, DrillId, Gateway, LedgerTime, Order, OrderId,
    Payment, PaymentId, PaymentName, Place, Policy, Refund, Series, SeriesCode,
    SettlementReference, StampNumber, Stamping, Totals,
};

pub use self::stack::Key;
use super::StorageError;
use super::codec::{Encoding, corrupt};

pub const LOG_VOTE: &[u8] = b"\x00vote";
pub const LOG_COMMITTED: &[u8] = b"\x00committed";
pub const LOG_PURGED: &[u8] = b"\x00purged";

/// The first byte of a ledger key. The state digest covers the tables of records, and `Audit`
/// through its head. The other tables, except `Meta`, are indexes derived from those. `Drills` has
/// the same tables for each drill, without the books.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Table {
    Meta = 0,
    Totals = 1,
    Series = 2,
    Orders = 3,
    Payments = 4,
    Refunds = 5,
    Stampings = 6,
    Policies = 7,
    Expiry = 8,
    Holders = 9,
    RefundsDue = 10,
    Documents = 11,
    Audit = 12,
    Corrections = 13,
    Aliases = 14,
    Drills = 15,
    UnpaidDrills = 16,
    Accounts = 17,
    UnappliedPayments = 18,
    PlacedOrders = 19,
    IssuedOrders = 20,
    AccountStampings = 21,
    Approvals = 22,
    Seals = 23,
    Quotas = 24,
    Endpoints = 25,
    UnusedOrders = 26,
    AccountDocuments = 27,
    RunningSums = 28,
    Movements = 29,
    AccountRows = 30,
    OrderPages = 31,
    TrailIndex = 32,
    StampingLists = 33,
    DisputedPayments = 34,
    References = 35,
    AccountEndings = 36,
    EndedOrders = 37,
    Sales = 38,
    EventEntries = 39,
}

pub(super) const TABLE_COUNT: usize = Table::LAST as usize + 1;

/// A kind of record that has a table.
pub trait StoredRecord: Record + Encoding {
    const TABLE: Table;

    fn stored_key(key: &Self::Key) -> Key;
}

/// Decodes a value as the change that writes it.
pub(crate) type DecodeChange = fn(&[u8]) -> Result<Change, StorageError>;

/// Each entry has a record, its table, and the parts of its key that follow the table's tag.
macro_rules! record_tables {
    ($($record:ident in $table:ident: |$key:pat_param| $parts:expr;)*) => {
        $(impl StoredRecord for $record {
            const TABLE: Table = Table::$table;

            fn stored_key($key: &Self::Key) -> Key {
                Key::new(Self::TABLE, &$parts)
            }
        })*

        /// The tables of records, in key order.
        pub(crate) const RECORD_TABLES: &[(Table, DecodeChange)] =
            &[$((Table::$table, |value| $record::decode(value).map(Record::into_change))),*];
    };
}

record_tables! {
    Totals in Totals: |_| [];
    Series in Series: |code| [code.as_bytes()];
    Order in Orders: |id| [id.as_bytes()];
    Payment in Payments: |name| payment_parts(name);
    Refund in Refunds: |name| payment_parts(name);
    Stamping in Stampings: |(order, document)| [order.as_bytes(), document.as_bytes()];
    Policy in Policies: |version| [&version.to_be_bytes()];
    Correction in Corrections: |entry| [&place(*entry)];
    ClerkRecord in Approvals: |name| payment_parts(name);
    Seals in Seals: |(series, number)| [series.as_bytes(), &number.get().to_be_bytes()];
    Quota in Quotas: |holder| quota_parts(holder);
    Endpoint in Endpoints: |portal| [portal.as_str().as_bytes()];
}

/// Returns the stored key of a record.
#[must_use]
pub fn of<R: StoredRecord>(key: &R::Key) -> Vec<u8> {
    R::stored_key(key).to_vec()
}

/// A gateway's name contains no slash, so distinct names have distinct keys.
fn payment_parts(name: &PaymentName) -> [&[u8]; 3] {
    [name.gateway.as_str().as_bytes(), b"/", name.payment_id.as_str().as_bytes()]
}

/// The keys of quotas sort in the same order as `QuotaHolder` values.
fn quota_parts(holder: &QuotaHolder) -> [&[u8]; 2] {
    match holder {
        QuotaHolder::Account(account) => account_quota_parts(account),
        QuotaHolder::Default => [b"d", b""],
        QuotaHolder::Portal(portal) => [b"p", portal.as_str().as_bytes()],
    }
}

fn account_quota_parts(account: &AccountId) -> [&[u8]; 2] {
    [b"a", account.as_str().as_bytes()]
}

/// Returns whether the table with this tag serves point look-ups. The other tables are read only by
/// range, so they need neither a hash table nor a Bloom filter.
pub(super) fn has_look_ups(tag: u8) -> bool {
    (tag < Table::Accounts as u8
        || tag == Table::UnappliedPayments as u8
        || tag == Table::AccountRows as u8
        || (Table::Approvals as u8..=Table::AccountDocuments as u8).contains(&tag))
        && [Table::Expiry, Table::Holders, Table::RefundsDue, Table::Audit]
            .iter()
            .all(|table| *table as u8 != tag)
}

impl Table {
    pub(super) const LAST: Self = Self::EventEntries;

    /// The inclusive lower bound of the table's keys.
    #[must_use]
    pub const fn start(self) -> [u8; 1] {
        [self as u8]
    }

    /// The exclusive upper bound of the table's keys.
    #[must_use]
    pub const fn end(self) -> [u8; 1] {
        [self as u8 + 1]
    }
}

const LOG_ENTRIES: u8 = 1;

#[must_use]
pub fn log_entry(index: u64) -> [u8; 9] {
    let mut key = [LOG_ENTRIES; 9];
    key[1..].copy_from_slice(&index.to_be_bytes());
    key
}

/// The exclusive upper bound of the log entries' keys.
pub(crate) const LOG_ENTRIES_END: [u8; 1] = [LOG_ENTRIES + 1];

pub const META: [u8; 1] = Table::Meta.start();
pub const TOTALS: [u8; 1] = Table::Totals.start();
pub(super) const BOOKED_THROUGH: &[u8] = b"\x00books";
pub(super) const INDEXED_THROUGH: &[u8] = b"\x00groups";
pub(super) const TRAIL_INDEXED_THROUGH: &[u8] = b"\x00trail";
pub(super) const RELEASED_INDEXED_THROUGH: &[u8] = b"\x00indexes";

#[inline]
fn tagged<const N: usize>(table: Table, parts: &[&[u8]; N]) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + parts.iter().map(|part| part.len()).sum::<usize>());
    key.push(table as u8);
    parts.iter().for_each(|part| key.extend_from_slice(part));
    key
}

/// The lowest key above `key`.
pub(super) fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// Returns the half-open range of one account's keys in an index by account.
pub(super) fn account_range(table: Table, account: &AccountId) -> (Vec<u8>, Vec<u8>) {
    let bounded = |separator: u8| tagged(table, &[account.as_str().as_bytes(), &[separator]]);
    (bounded(b'/'), bounded(b'/' + 1))
}

pub(super) const PLACE_BYTES: usize = 12;
pub(super) const FIRST_PLACE: Place = Place { log_index: 0, offset: 0 };
/// Higher than the place of any command.
pub(super) const LAST_PLACE: Place = Place { log_index: u64::MAX, offset: u32::MAX };

pub(super) fn place(place: Place) -> [u8; PLACE_BYTES] {
    let mut bytes = [0; PLACE_BYTES];
    bytes[..8].copy_from_slice(&place.log_index.to_be_bytes());
    bytes[8..].copy_from_slice(&place.offset.to_be_bytes());
    bytes
}

/// Returns the place that `bytes` end with.
pub(super) fn decode_place(bytes: &[u8]) -> Result<Place, StorageError> {
    let parts =
        bytes.split_last_chunk().and_then(|(rest, offset)| Some((rest.last_chunk()?, offset)));
    let (log_index, offset) = parts.ok_or_else(|| corrupt("index", "a place is cut short"))?;
    Ok(Place { log_index: u64::from_be_bytes(*log_index), offset: u32::from_be_bytes(*offset) })
}

/// Reverses the order of places.
const fn inverted(place: Place) -> Place {
    Place { log_index: !place.log_index, offset: !place.offset }
}

pub(super) fn decode_order_value(value: &[u8]) -> Result<OrderId, StorageError> {
    value
        .try_into()
        .map(OrderId::from_bytes)
        .map_err(|_| corrupt("index", "a value is no order id"))
}

/// Returns the suffix of a key in a group: the place of an entry, or nothing for the group's head.
fn in_group(at: &Option<[u8; PLACE_BYTES]>) -> &[u8] {
    at.as_slice().as_flattened()
}

pub(super) fn unapplied_payment(order: OrderId, recorded: Option<Place>) -> Vec<u8> {
    tagged(Table::UnappliedPayments, &[order.as_bytes(), in_group(&recorded.map(place))])
}

pub(super) fn unused_order(account: &AccountId, issued: Place) -> Vec<u8> {
    tagged(Table::AccountRows, &[account.as_str().as_bytes(), b"/", &place(issued)])
}

pub(super) fn order_page(account: &AccountId, oldest: Place) -> Vec<u8> {
    tagged(Table::OrderPages, &[account.as_str().as_bytes(), b"/", &place(inverted(oldest))])
}

/// Returns the account's key in the index of endings. Returns `None` if the id has no separator but
/// one dot, because the index by account finds the part after that dot.
pub(super) fn account_ending(account: &AccountId) -> Option<Vec<u8>> {
    let id = account.as_str();
    if !id.contains(['-', '_']) && id.matches('.').count() <= 1 {
        return None;
    }
    let reversed: Vec<u8> = id.bytes().rev().collect();
    Some(tagged(Table::AccountEndings, &[reversed.as_slice(), b"/"]))
}

/// Returns the account in a key of an index by account, and what follows its separator.
pub(super) fn decode_account(key: &[u8]) -> Result<(AccountId, &[u8]), StorageError> {
    let decoded = key.iter().position(|byte| *byte == b'/').and_then(|end| {
        let id = str::from_utf8(key.get(1..end)?).ok()?;
        Some((AccountId::new(id).ok()?, &key[end + 1..]))
    });
    decoded.ok_or_else(|| corrupt("account index", "a key names no account"))
}

pub(super) fn account_stamping_value(stamping: &Stamping) -> Vec<u8> {
    let key = stamping.reference.map(|_| stamping.key());
    [
        &place(stamping.place)[..],
        stamping.order.as_bytes().as_slice(),
        key.as_ref().map_or(&[][..], |key| key.as_bytes()),
    ]
    .concat()
}

/// Decodes a value of the index of stampings. Returns the order id, and also the stamping's own key
/// if the stamping has a reference. Any other stamping is keyed by its document, which the caller
/// finds in the index entry's key.
pub(super) fn decode_account_stamping_value(
    value: &[u8],
) -> Result<(OrderId, Option<DocumentDigest>), StorageError> {
    let value = value.get(PLACE_BYTES..).unwrap_or_default();
    match value.split_last_chunk() {
        Some((order, key)) => {
            Ok((decode_order_value(order)?, Some(DocumentDigest::from_bytes(*key))))
        }
        None => Ok((decode_order_value(value)?, None)),
    }
}

/// Returns a key in an account's list of stampings. `placed` is the place of the stamping's order.
pub(super) fn listed_stamping(account: &AccountId, placed: Place, stamped: Place) -> Vec<u8> {
    let [placed, stamped] = [placed, stamped].map(|at| place(inverted(at)));
    tagged(Table::StampingLists, &[account.as_str().as_bytes(), b"/", &placed, &stamped])
}

/// Returns the places of the order and of the stamping in a key of [`listed_stamping`].
pub(super) fn decode_listed_stamping(key: &[u8]) -> Result<(Place, Place), StorageError> {
    let stamped = decode_place(key)?;
    let placed = decode_place(&key[..key.len() - PLACE_BYTES])?;
    Ok((inverted(placed), inverted(stamped)))
}

pub(super) fn listed_stamping_value(stamping: &Stamping) -> Vec<u8> {
    [&stamping.order.as_bytes()[..], &stamping.key().as_bytes()[..]].concat()
}

/// Returns the order id and the stamping's own key.
pub(super) fn decode_listed_stamping_value(
    value: &[u8],
) -> Result<(OrderId, DocumentDigest), StorageError> {
    let (order, key) =
        value.split_last_chunk().ok_or_else(|| corrupt("index", "a value is cut short"))?;
    Ok((decode_order_value(order)?, DocumentDigest::from_bytes(*key)))
}

/// The length of the prefix that every key of a drill's ledger has.
pub const DRILL_PREFIX_BYTES: usize = 9;

/// Adds the drill's prefix to `key`. If `drill` is `None`, the key belongs to the real ledger and
/// is returned unchanged.
#[must_use]
pub fn in_ledger(drill: Option<DrillId>, key: Vec<u8>) -> Vec<u8> {
    match drill {
        Some(drill) => Key::in_drill(drill, &key).to_vec(),
        None => key,
    }
}

#[must_use]
pub(crate) fn unpaid_drill(drill: DrillId) -> Vec<u8> {
    tagged(Table::UnpaidDrills, &[&drill.get().to_be_bytes()])
}

/// Returns the drill that a key of `Drills` or `UnpaidDrills` begins with.
///
/// # Errors
/// [`StorageError::Corrupt`] if it has none.
pub(crate) fn decode_drill(key: &[u8]) -> Result<DrillId, StorageError> {
    let id = key
        .get(1..)
        .and_then(<[u8]>::first_chunk)
        .and_then(|id| DrillId::new(u64::from_be_bytes(*id)));
    id.ok_or_else(|| corrupt("drills", "a key names no drill"))
}

/// # Errors
/// [`StorageError::Corrupt`] if `key` is not an order key.
pub fn decode_order(key: &[u8]) -> Result<OrderId, StorageError> {
    match key.get(1..).map(<[u8; 16]>::try_from) {
        Some(Ok(id)) => Ok(OrderId::from_bytes(id)),
        _ => Err(corrupt("orders", format_args!("a key has {} bytes, must have 17", key.len()))),
    }
}

/// Returns the half-open key range of one gateway's payments.
#[must_use]
pub(crate) fn payments_of(gateway: &Gateway) -> (Vec<u8>, Vec<u8>) {
    let bounded =
        |separator: u8| tagged(Table::Payments, &[gateway.as_str().as_bytes(), &[separator]]);
    (bounded(b'/'), bounded(b'/' + 1))
}

pub(super) fn disputed_payment(payment: &PaymentName) -> Vec<u8> {
    Key::payment_in(Table::DisputedPayments, payment).to_vec()
}

#[must_use]
pub fn alias(alias: &PaymentName) -> Vec<u8> {
    Key::alias(alias).to_vec()
}

/// # Errors
/// [`StorageError::Corrupt`] if `value` is not a value of the alias index.
pub(crate) fn decode_alias_value(value: &[u8]) -> Result<PaymentId, StorageError> {
    PaymentId::new(&String::from_utf8_lossy(value))
        .map_err(|error| corrupt("alias index", format_args!("a payment id {error}")))
}

pub(super) fn running_sum(line: &Line, day: u64) -> Vec<u8> {
    let (book, name) = match &line.holder {
        Holder::Gateway(gateway) => (b"g", gateway.as_str()),
        Holder::Series(code) => (b"s", code.as_str()),
    };
    let kind = [line.kind as u8];
    tagged(Table::RunningSums, &[book, name.as_bytes(), b"/", &kind, &day.to_be_bytes()])
}

/// Returns the line and the day in the key of a running sum.
pub(super) fn decode_running_sum(key: &[u8]) -> Result<(Line, u64), StorageError> {
    let decode = || {
        let (line, day) = key.split_last_chunk::<8>()?;
        let [_table, book, name @ .., b'/', kind] = line else { return None };
        let name = str::from_utf8(name).ok()?;
        let holder = match *book {
            b'g' => Holder::Gateway(Gateway::new(name).ok()?),
            b's' => Holder::Series(SeriesCode::new(name).ok()?),
            _ => return None,
        };
        let kind = MovementKind::from_number(i32::from(*kind))?;
        Some((Line { holder, kind }, u64::from_be_bytes(*day)))
    };
    decode().ok_or_else(|| corrupt("running sum", "its key names no line of the books"))
}

/// Returns a key in the index of sales. `None` stands for all portals without rows of their own.
pub(super) fn sales(day: u64, portal: Option<PortalName>) -> Vec<u8> {
    let name = portal.as_ref().map_or("", PortalName::as_str);
    tagged(Table::Sales, &[&day.to_be_bytes(), name.as_bytes()])
}

/// Returns the day and the portal in a key of the index of sales.
pub(super) fn decode_sales(key: &[u8]) -> Result<(u64, Option<PortalName>), StorageError> {
    let decode = || {
        let (day, name) = key.get(1..)?.split_first_chunk::<8>()?;
        let name = str::from_utf8(name).ok()?;
        let portal = if name.is_empty() { None } else { Some(PortalName::new(name).ok()?) };
        Some((u64::from_be_bytes(*day), portal))
    };
    decode().ok_or_else(|| corrupt("index", "a key of the sales names no day and portal"))
}

pub(super) fn event_entry(group: u16, log_index: u64) -> Vec<u8> {
    tagged(Table::EventEntries, &[&group.to_be_bytes(), &log_index.to_be_bytes()])
}

/// Returns the log index in a key of the index of events.
pub(super) fn decode_event_entry(key: &[u8]) -> Result<u64, StorageError> {
    match key.get(3..).map(<[u8; 8]>::try_from) {
        Some(Ok(log_index)) => Ok(u64::from_be_bytes(log_index)),
        _ => Err(corrupt("index", "a key of the events names no log entry")),
    }
}

pub(super) fn movement(at: Place) -> Vec<u8> {
    tagged(Table::Movements, &[&place(at)])
}

/// Returns the prefix of one list in the index of the audit trail. The real ledger has drill id 0.
pub(super) fn trail_list(drill: Option<DrillId>, list: u8, subject: &[u8]) -> Vec<u8> {
    let drill = drill.map_or(0, DrillId::get);
    tagged(Table::TrailIndex, &[&drill.to_be_bytes(), &[list], subject, &[0]])
}

pub(super) fn reference(reference: &SettlementReference, at: Place) -> Vec<u8> {
    let text = reference.as_str().to_ascii_lowercase();
    tagged(Table::References, &[text.as_bytes(), b"/", &place(inverted(at))])
}

/// Returns the place in a key of the index of references.
pub(super) fn decode_reference(key: &[u8]) -> Result<Place, StorageError> {
    decode_place(key).map(inverted)
}

#[must_use]
pub fn expiry(at: LedgerTime, id: OrderId) -> Vec<u8> {
    Key::expiry(at, id).to_vec()
}

/// # Errors
/// [`StorageError::Corrupt`] if `key` is not a key of the expiry index.
pub(crate) fn decode_expiry(key: &[u8]) -> Result<(LedgerTime, OrderId), StorageError> {
    let parts =
        key.strip_prefix(&Table::Expiry.start()).and_then(|rest| rest.split_first_chunk::<8>());
    let Some((at, Ok(id))) = parts.map(|(at, id)| (at, <[u8; 16]>::try_from(id))) else {
        return Err(corrupt(
            "expiry index",
            format_args!("key has {} bytes, must have 25", key.len()),
        ));
    };
    Ok((LedgerTime(u64::from_be_bytes(*at)), OrderId::from_bytes(id)))
}

#[must_use]
pub fn holder(series: SeriesCode, first: StampNumber) -> Vec<u8> {
    Key::holder(series, first).to_vec()
}

#[must_use]
pub fn refund_due(due: Place) -> Vec<u8> {
    tagged(Table::RefundsDue, &[&due.log_index.to_be_bytes(), &due.offset.to_be_bytes()])
}

#[must_use]
pub fn document(series: SeriesCode, number: StampNumber) -> Vec<u8> {
    Key::document(series, number).to_vec()
}

#[must_use]
pub fn audit(log_index: u64) -> Vec<u8> {
    tagged(Table::Audit, &[&log_index.to_be_bytes()])
}

/// # Errors
/// [`StorageError::Corrupt`] if `value` is not a value of the document index.
pub(crate) fn decode_document_value(value: &[u8]) -> Result<DocumentDigest, StorageError> {
    DocumentDigest::new(value).map_err(|error| corrupt("documents index", error))
}

/// Returns the first stamp number in a key of the holder index. The number is not validated,
/// because the caller only computes an offset from it.
///
/// # Errors
/// [`StorageError::Corrupt`] if `key` is not a key of the holder index.
pub(crate) fn decode_holder_first(key: &[u8]) -> Result<u64, StorageError> {
    match key.get(4..).map(<[u8; 8]>::try_from) {
        Some(Ok(first)) => Ok(u64::from_be_bytes(first)),
        _ => {
            Err(corrupt("holder index", format_args!("key has {} bytes, must have 12", key.len())))
        }
    }
}

#[must_use]
pub fn holder_value(id: OrderId, quantity: u32) -> [u8; 20] {
    let mut value = [0; 20];
    value[..16].copy_from_slice(id.as_bytes());
    value[16..].copy_from_slice(&quantity.to_be_bytes());
    value
}

/// # Errors
/// [`StorageError::Corrupt`] if `value` is not a value of the holder index.
pub(crate) fn decode_holder_value(value: &[u8]) -> Result<(OrderId, u32), StorageError> {
    let parts =
        value.split_first_chunk::<16>().map(|(id, quantity)| (id, <[u8; 4]>::try_from(quantity)));
    let Some((id, Ok(quantity))) = parts else {
        return Err(corrupt(
            "holder index",
            format_args!("value has {} bytes, must have 20", value.len()),
        ));
    };
    Ok((OrderId::from_bytes(*id), u32::from_be_bytes(quantity)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_of_records_are_listed_in_key_order_and_serve_look_ups() {
        assert!(RECORD_TABLES.is_sorted_by(|(lower, _), (higher, _)| lower < higher));
        assert!(RECORD_TABLES.iter().all(|(table, _)| has_look_ups(*table as u8)));
    }
}
