//! Ledger reads. The same functions serve readers of a published state ([`RocksView`]) and the
//! writer thread.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rocksdb::{DB, DBRawIterator, ReadOptions};
use stampede_domain::ledger::{DrillView, Fallible, LookUp};
use stampede_domain::{
    AccountId, DocumentDigest, DrillId, FeatureLevel, LedgerTime, LedgerView, Order, OrderId,
    Payment, PaymentId, PaymentName, Place, Refund, Series, SeriesCode, StampNumber, Stamping,
    Totals,
};

use super::buffer::BufferView;
use super::source::{Layers, ReadSource, Records, would_block};
use super::{RefundsDue, indexes};
use crate::codec::{Encoding, corrupt, decode_meta};
use crate::files::rocks;
use crate::keys::{self, Key, StoredRecord, Table};
use crate::{LedgerMeta, LedgerState, StorageError, planted};

/// The state after an apply. New readers see it until the next apply is published.
pub(super) struct PublishedState {
    pub(super) meta: LedgerMeta,
    pub(super) totals: Totals,
    pub(super) refunds_due: RefundsDue,
    pub(super) layers: Layers,
    watermarks: Watermarks,
}

impl PublishedState {
    pub(super) fn new(
        layers: Layers,
        meta: LedgerMeta,
        refunds_due: RefundsDue,
        watermarks: Watermarks,
    ) -> Result<Self, StorageError> {
        Ok(Self { meta, totals: totals(&Records::real(&layers))?, refunds_due, layers, watermarks })
    }

    pub(super) fn database(&self) -> &DB {
        self.layers.generation()
    }

    pub(super) fn watermarks(&self) -> Watermarks {
        self.watermarks.clone()
    }
}

/// Low watermarks of the expiry index and the index of refunds due. Iteration starts at the
/// watermark, which skips the tombstones of all earlier entries. A watermark stays valid in every
/// later state, because new entries sort after the ledger's time and its applied index.
#[derive(Default)]
pub(super) struct Watermarks {
    /// No unpaid order has an expiry before this time, in Unix milliseconds.
    expired: AtomicU64,
    /// No outstanding refund fell due before this log index.
    settled: AtomicU64,
}

impl Clone for Watermarks {
    fn clone(&self) -> Self {
        let copy = |value: &AtomicU64| AtomicU64::new(value.load(Ordering::Relaxed));
        Self { expired: copy(&self.expired), settled: copy(&self.settled) }
    }
}

impl Watermarks {
    fn expired(&self) -> LedgerTime {
        LedgerTime(self.expired.load(Ordering::Relaxed))
    }

    /// Records that no unpaid order expires before `at`.
    fn advance_expired(&self, at: LedgerTime, ledger_time: LedgerTime) {
        // Never advance past the ledger time, because a future order may get any expiry after that
        // time.
        self.expired.fetch_max(at.min(ledger_time).0, Ordering::Relaxed);
    }

    fn settled(&self) -> u64 {
        self.settled.load(Ordering::Relaxed)
    }

    /// Records that no outstanding refund precedes `log_index`, which must not exceed the first
    /// unapplied index.
    fn advance_settled(&self, log_index: u64) {
        self.settled.fetch_max(log_index, Ordering::Relaxed);
    }
}

/// The ledger as of one log index. It is cheap to create and clone, and pins the files that it
/// reads until it is dropped.
#[derive(Clone)]
pub struct RocksView {
    published: Arc<PublishedState>,
    /// The drill whose ledger this view shows, or `None` for the real ledger.
    drill: Option<DrillId>,
    /// A read of a record fails if it needs the disk.
    is_memory_only: bool,
}

impl RocksView {
    pub(super) const fn new(published: Arc<PublishedState>) -> Self {
        Self { published, drill: None, is_memory_only: false }
    }

    /// Returns a view of the same state that shows the ledger of `drill`, or the real ledger for
    /// `None`. The metadata, the audit trail and [`Self::refunds_due_by_reason`] do not depend on
    /// `drill`.
    #[must_use]
    pub fn of_ledger(&self, drill: Option<DrillId>) -> Self {
        Self { drill, ..self.clone() }
    }

    pub(super) fn records(&self) -> Records<'_, Self> {
        Records { source: self, drill: self.drill }
    }

    /// Runs `look_up` with the watermarks of its ledger. A drill's ledger keeps no watermarks,
    /// because a drill leaves few tombstones.
    fn with_watermarks<T>(&self, look_up: impl FnOnce(&Watermarks) -> T) -> T {
        if self.drill.is_some() {
            look_up(&Watermarks::default())
        } else {
            look_up(&self.published.watermarks)
        }
    }

    #[must_use]
    pub fn meta(&self) -> &LedgerMeta {
        &self.published.meta
    }

    /// The last applied log index, or `None` if nothing has been applied.
    #[must_use]
    pub fn index(&self) -> Option<u64> {
        self.published.meta.applied.map(|applied| applied.index)
    }

    /// Returns all series, ordered by code.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn all_series(&self) -> Result<Vec<Series>, StorageError> {
        all_series(&self.records())
    }

    #[must_use]
    pub fn refunds_due_by_reason(&self) -> &RefundsDue {
        &self.published.refunds_due
    }

    /// Fails in a memory-only view, because opening or closing a cursor may block.
    pub(super) fn check_range_reads(&self) -> Result<(), StorageError> {
        if self.is_memory_only { Err(would_block()) } else { Ok(()) }
    }

    pub(super) fn state(&self) -> &Layers {
        &self.published.layers
    }
}

impl ReadSource for RocksView {
    fn buffers(&self) -> &[BufferView] {
        self.state().buffers()
    }

    fn find_flushed<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, StorageError> {
        if self.is_memory_only {
            self.state().find_cached(key, read)
        } else {
            self.state().find_flushed(key, read)
        }
    }

    fn cursor(&self, options: ReadOptions) -> DBRawIterator<'_> {
        assert!(!self.is_memory_only, "a memory-only view reads no ranges");
        self.state().cursor(options)
    }
}

impl LedgerState for RocksView {
    fn memory_only(&self) -> Option<Self> {
        Some(Self { is_memory_only: true, ..self.clone() })
    }

    fn of_drill(&self, drill: DrillId) -> Option<Self> {
        Some(self.of_ledger(Some(drill)))
    }

    fn indexed(&self) -> Option<&Self> {
        Some(self)
    }

    fn meta(&self) -> &LedgerMeta {
        &self.published.meta
    }
}

impl Fallible for RocksView {
    type Error = StorageError;
}

impl<R: StoredRecord> LookUp<R> for RocksView {
    fn look_up(&self, key: &R::Key) -> Result<Option<R>, StorageError> {
        self.records().get(key)
    }
}

impl LedgerView for RocksView {
    fn first_series(&self) -> Result<Option<Series>, StorageError> {
        Ok(first_series(&self.records(), 1)?.pop())
    }

    fn series_list(&self) -> Result<Vec<Series>, StorageError> {
        self.all_series()
    }

    fn totals(&self) -> Result<Totals, StorageError> {
        if self.drill.is_some() {
            totals(&self.records())
        } else {
            Ok(self.published.totals.clone())
        }
    }

    fn expiring(&self, until: LedgerTime, limit: usize) -> Result<Vec<Order>, StorageError> {
        self.with_watermarks(|watermarks| {
            expiring(&self.records(), until, limit, watermarks, self.published.totals.ledger_time)
        })
    }

    fn holder(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<OrderId>, StorageError> {
        holder(&self.records(), series, number)
    }

    fn document(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<DocumentDigest>, StorageError> {
        document(&self.records(), series, number)
    }

    fn refunds_due(&self, after: Option<Place>, limit: usize) -> Result<Vec<Refund>, StorageError> {
        // Skip the scan if no refunds are due, because it would only step over tombstones.
        if self.totals()?.refunds_due() == 0 {
            return Ok(Vec::new());
        }
        self.with_watermarks(|watermarks| refunds_due(&self.records(), after, limit, watermarks))
    }

    fn alias(&self, alias: &PaymentName) -> Result<Option<PaymentId>, StorageError> {
        self::alias(&self.records(), alias)
    }

    fn unapplied_payments(
        &self,
        order: OrderId,
        limit: usize,
    ) -> Result<Vec<Payment>, StorageError> {
        if !indexes::has_unapplied_payments(&self.records(), order)? {
            return Ok(Vec::new());
        }
        self.check_range_reads()?;
        indexes::unapplied_payments(&self.records(), order, limit)
    }

    fn feature_level(&self) -> Result<FeatureLevel, StorageError> {
        Ok(self.meta().cluster.level)
    }

    fn next_unused(
        &self,
        account: &AccountId,
        after: Option<Place>,
    ) -> Result<Option<Order>, StorageError> {
        indexes::next_unused(&self.records(), account, after)
    }

    fn account_stamping(
        &self,
        account: &AccountId,
        document: DocumentDigest,
    ) -> Result<Option<Stamping>, StorageError> {
        indexes::account_stamping(&self.records(), account, document)
    }

    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, StorageError>, StorageError> {
        Ok(Box::new(self.of_ledger(Some(drill))))
    }
}

/// The metadata as of the last flush.
pub(super) fn stored_meta(db: &DB) -> Result<LedgerMeta, StorageError> {
    Ok(Records::real(db).read(keys::META, decode_meta)?.unwrap_or_default())
}

pub(super) fn alias(
    source: &Records<'_, impl ReadSource>,
    alias: &PaymentName,
) -> Result<Option<PaymentId>, StorageError> {
    source.read(Key::alias(alias), keys::decode_alias_value)
}

pub(super) fn document(
    source: &Records<'_, impl ReadSource>,
    series: SeriesCode,
    number: StampNumber,
) -> Result<Option<DocumentDigest>, StorageError> {
    source.read(Key::document(series, number), keys::decode_document_value)
}

pub(super) fn refunds_due(
    source: &Records<'_, impl ReadSource>,
    after: Option<Place>,
    limit: usize,
    watermarks: &Watermarks,
) -> Result<Vec<Refund>, StorageError> {
    let oldest = Place { log_index: watermarks.settled(), offset: 0 };
    // Start at the next position, because `after` itself was already returned.
    let next = |after: Place| Place { offset: after.offset.saturating_add(1), ..after };
    let start = after.map_or(oldest, next).max(oldest);
    let mut cursor = source.range(keys::refund_due(start), Table::RefundsDue.end());
    cursor.seek_to_first();
    let mut found: Vec<Refund> = Vec::new();
    while found.len() < limit
        && let Some(key) = cursor.value()
    {
        let record = source.read(key, Refund::decode)?;
        let due = record.filter(|it| it.settled.is_none() || planted::hides_lost_payments());
        found.push(due.ok_or_else(|| {
            corrupt("index of refunds due", "refers to a refund that is not due")
        })?);
        cursor.next();
    }
    cursor.status().map_err(rocks("read the ledger"))?;
    // If the scan started at the watermark, everything before the first result is settled.
    if start == oldest
        && let Some(first) = found.first()
    {
        watermarks.advance_settled(first.due.log_index);
    }
    Ok(found)
}

pub(super) fn totals(source: &Records<'_, impl ReadSource>) -> Result<Totals, StorageError> {
    Ok(source.get::<Totals>(&())?.unwrap_or_default())
}

pub(super) fn all_series(
    source: &Records<'_, impl ReadSource>,
) -> Result<Vec<Series>, StorageError> {
    first_series(source, usize::MAX)
}

pub(super) fn first_series(
    source: &Records<'_, impl ReadSource>,
    limit: usize,
) -> Result<Vec<Series>, StorageError> {
    let mut cursor = source.range(Table::Series.start(), Table::Series.end());
    cursor.seek_to_first();
    let mut found = Vec::new();
    while found.len() < limit
        && let Some(bytes) = cursor.value()
    {
        found.push(Series::decode(bytes)?);
        cursor.next();
    }
    cursor.status().map_err(rocks("read the ledger"))?;
    Ok(found)
}

pub(super) fn expiring(
    source: &Records<'_, impl ReadSource>,
    until: LedgerTime,
    limit: usize,
    watermarks: &Watermarks,
    ledger_time: LedgerTime,
) -> Result<Vec<Order>, StorageError> {
    let no_id = OrderId::from_bytes([0; 16]);
    let start = keys::expiry(watermarks.expired(), no_id);
    // Give the iterator an upper bound, instead of stopping at the first order after `until`. Each
    // paid order leaves a tombstone in the index, and an unbounded iterator would step over all of
    // them to find that order. The range includes `until`, because an order can expire at the exact
    // instant of its expiry.
    let end = until
        .0
        .checked_add(1)
        .map_or(Table::Expiry.end().to_vec(), |end| keys::expiry(LedgerTime(end), no_id));
    let mut cursor = source.range(start, end);
    cursor.seek_to_first();
    let mut found = Vec::new();
    while found.len() < limit
        && let Some(key) = cursor.key()
    {
        found.push(unpaid_order(source, key)?);
        cursor.next();
    }
    cursor.status().map_err(rocks("read the ledger"))?;
    if limit > 0 {
        let none_before = found.first().map_or(until, |order: &Order| order.reserved_until);
        watermarks.advance_expired(none_before, ledger_time);
    }
    Ok(found)
}

/// Returns the order of a row of the expiry index.
pub(super) fn unpaid_order(
    source: &Records<'_, impl ReadSource>,
    key: &[u8],
) -> Result<Order, StorageError> {
    let (at, id) = keys::decode_expiry(key)?;
    let indexed = source.get::<Order>(&id)?.filter(Order::is_awaiting_payment);
    indexed
        .filter(|order| order.reserved_until == at || !indexes::cross_check::is_enabled())
        .ok_or_else(|| {
            corrupt(
                "expiry index",
                format_args!("order {id} is not awaiting payment until {}", at.0),
            )
        })
}

pub(super) fn holder(
    source: &Records<'_, impl ReadSource>,
    series: SeriesCode,
    number: StampNumber,
) -> Result<Option<OrderId>, StorageError> {
    let first_of_series =
        keys::holder(series, StampNumber::new(0).expect("0 is a valid stamp number"));
    // The holders' ranges do not overlap. So the only candidate is the last range that starts at or
    // before the stamp's number.
    let found = source
        .range(first_of_series, keys::successor(&keys::holder(series, number)))
        .read_last(|key, value| {
            let first = keys::decode_holder_first(key)?;
            let (id, quantity) = keys::decode_holder_value(value)?;
            Ok((number.get() - first < u64::from(quantity)).then_some(id))
        });
    found?.unwrap_or(Ok(None))
}
