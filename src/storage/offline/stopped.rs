//! History in the data directory of a stopped node, as one sequence of audit records.
//!
//! The ledger has the records of the applied entries. Those of the later entries in the log are
//! computed in memory, so the ledger does not advance. The stores are opened as a starting node
//! opens them, which replays their write-ahead logs.

use std::collections::BTreeMap;
use std::path::Path;

use stampede_domain::ledger::payment_ids;
use stampede_domain::{
    Change, LedgerView as _, Order, OrderId, Overlay, PaymentName, Series, SeriesCode, StampNumber,
    Totals,
};

use crate::codec::{corrupt, decode_audit_record, decode_entry};
use crate::data_dir::{DataDir, NodeIdentity, check_no_gap};
use crate::{
    CommittedEntry, LedgerMeta, LedgerStore as _, LogPosition, LogStore as _, MemoryBudget,
    OpenError, RocksLedger, StorageError, apply_entry, limits,
};

/// The state after the last entry that a node knows to be committed.
#[derive(Debug, Clone)]
pub struct Committed {
    pub meta: LedgerMeta,
    pub totals: Totals,
    pub series: BTreeMap<SeriesCode, Series>,
}

impl Committed {
    #[must_use]
    pub fn position(&self) -> LogPosition {
        self.meta.applied.unwrap_or_default()
    }
}

/// The directory stays locked until this is dropped.
pub struct StoppedNode {
    pub identity: NodeIdentity,
    pub committed: Committed,
    /// Why the log could not be used. Only the applied entries are known then.
    pub log_error: Option<StorageError>,
    /// The audit records of the entries after the ledger's last, committed or not.
    unapplied: Vec<Vec<u8>>,
    /// The orders that those entries changed, and the order of each payment that they recorded and
    /// of each stamp that they used.
    unapplied_orders: BTreeMap<OrderId, Order>,
    unapplied_payments: BTreeMap<PaymentName, OrderId>,
    unapplied_stamps: BTreeMap<(SeriesCode, StampNumber), OrderId>,
    ledger: RocksLedger,
    _data: DataDir,
}

impl StoppedNode {
    /// Blocks while the stores open.
    ///
    /// # Errors
    /// - [`StorageError::Unusable`] if `path` holds no history, or a node is using it.
    /// - [`StorageError::Corrupt`] if the ledger is damaged.
    pub async fn open(path: &Path) -> Result<Self, StorageError> {
        let unusable = |cause| StorageError::Unusable(format!("{} {cause}", path.display()));
        let identity = DataDir::identity_at(path)?
            .ok_or_else(|| unusable("is not a data directory: it has no NODE file"))?;
        let data = DataDir::open(path, identity.node_id)?;
        let ledger = data.open_ledger(MemoryBudget::default())?;
        let view = ledger.view();
        let series = view.all_series()?.into_iter().map(|series| (series.code, series)).collect();
        let mut committed = Committed { meta: ledger.meta(), totals: view.totals()?, series };
        let read = unapplied_entries(&data, &committed.meta).await;
        let log_error = read.as_ref().err().cloned();
        let (entries, committed_index) = read.unwrap_or_default();
        let mut overlay = Overlay::new(&view);
        let mut meta = ledger.meta();
        let mut unapplied = Vec::new();
        let mut unapplied_orders = BTreeMap::new();
        let mut unapplied_payments = BTreeMap::new();
        let mut unapplied_stamps = BTreeMap::new();
        for entry in entries {
            let applied = apply_entry(&mut overlay, &mut meta, &entry)?;
            let is_committed = Some(entry.position.index) <= committed_index;
            if is_committed {
                (committed.meta, committed.totals) = (meta.clone(), overlay.totals()?);
            }
            for edit in applied.edits {
                match edit.after {
                    Change::Series(series) if is_committed => {
                        drop(committed.series.insert(series.code, series))
                    }
                    Change::Order(order) => drop(unapplied_orders.insert(order.id, order)),
                    Change::Payment(payment) => {
                        let names = payment.alias_names().chain([payment.name.clone()]);
                        unapplied_payments.extend(names.map(|name| (name, payment.order)));
                    }
                    Change::Stamping(it) => {
                        unapplied_stamps.extend(it.serials().map(|serial| (serial, it.order)))
                    }
                    _ => {}
                }
            }
            unapplied.push(applied.audit.value);
        }
        if committed.meta.applied.is_none() {
            return Err(unusable(
                "holds no committed entry: its node never took part in a cluster",
            ));
        }
        Ok(Self {
            identity,
            committed,
            log_error,
            unapplied,
            unapplied_orders,
            unapplied_payments,
            unapplied_stamps,
            ledger,
            _data: data,
        })
    }

    /// The index of the last entry, which may not be committed.
    #[must_use]
    pub fn last_index(&self) -> u64 {
        self.first_unapplied_index() + self.unapplied.len() as u64 - 1
    }

    /// Returns the state after `later`, audit records that continue the committed entries.
    pub fn committed_after(&self, later: &[Vec<u8>]) -> Result<Committed, StorageError> {
        let view = self.ledger.view();
        let mut meta = self.ledger.meta();
        let mut series = self.committed.series.clone();
        let mut overlay = Overlay::new(&view);
        let own = self
            .unapplied
            .iter()
            .zip(self.first_unapplied_index()..=self.committed.position().index);
        for bytes in own.map(|(bytes, _)| bytes).chain(later) {
            let entry = decode_audit_record(bytes)?.entry();
            let applied = apply_entry(&mut overlay, &mut meta, &entry)?;
            if applied.audit.value != *bytes {
                return Err(corrupt(
                    "ledger",
                    format_args!(
                        "the replay of entry {} gives other results",
                        entry.position.index
                    ),
                ));
            }
            for edit in applied.edits {
                if let Change::Series(changed) = edit.after {
                    series.insert(changed.code, changed);
                }
            }
        }
        Ok(Committed { meta, totals: overlay.totals()?, series })
    }

    /// Returns an order as of [`Self::last_index`].
    pub fn order(&self, id: OrderId) -> Result<Option<Order>, StorageError> {
        self.unapplied_orders
            .get(&id)
            .map_or_else(|| self.ledger.view().order(id), |order| Ok(Some(order.clone())))
    }

    /// Returns the order that a payment names, as of [`Self::last_index`].
    pub fn order_paid_by(&self, name: &PaymentName) -> Result<Option<OrderId>, StorageError> {
        let applied =
            || Ok(payment_ids::find(&self.ledger.view(), name)?.map(|payment| payment.order));
        self.unapplied_payments.get(name).map_or_else(applied, |order| Ok(Some(*order)))
    }

    /// Returns the order that has put a stamp on a document, as of [`Self::last_index`].
    pub fn order_that_used(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<OrderId>, StorageError> {
        let applied =
            || Ok(self.ledger.view().stamping_with(series, number)?.map(|stamping| stamping.order));
        self.unapplied_stamps.get(&(series, number)).map_or_else(applied, |order| Ok(Some(*order)))
    }

    fn first_unapplied_index(&self) -> u64 {
        self.ledger.meta().applied.map_or(0, |applied| applied.index + 1)
    }

    /// Returns consecutive audit records from log index `from`, or none beyond
    /// [`Self::last_index`]. Those after [`Self::committed`] show what their entries would have
    /// done.
    ///
    /// # Errors
    /// A record is unreadable or missing.
    pub fn audit_page(&self, from: u64) -> Result<Vec<Vec<u8>>, StorageError> {
        let Some(skipped) = from.checked_sub(self.first_unapplied_index()) else {
            return self.ledger.view().audit_page(from);
        };
        Ok(usize::try_from(skipped)
            .ok()
            .and_then(|skipped| self.unapplied.get(skipped))
            .cloned()
            .into_iter()
            .collect())
    }
}

/// Returns the log's entries after the ledger's last, and the log's commit index.
async fn unapplied_entries(
    data: &DataDir,
    ledger: &LedgerMeta,
) -> Result<(Vec<CommittedEntry>, Option<u64>), StorageError> {
    let log = data.open_log(MemoryBudget::default()).map_err(OpenError::into_storage_error)?;
    let state = log.read_state()?;
    check_no_gap(&state, ledger)?;
    let [first, end] = [ledger.applied, state.last]
        .map(|position| position.map_or(0, |position| position.index + 1));
    let mut entries = Vec::new();
    for start in
        (first..end).step_by(usize::try_from(limits::LOG_READ_ENTRIES_MAX).unwrap_or(usize::MAX))
    {
        for record in log.read(start..end.min(start + limits::LOG_READ_ENTRIES_MAX)).await? {
            entries.push(decode_entry(&record.bytes)?);
        }
    }
    let committed = state.committed.filter(|committed| committed.index >= first);
    if let Some(committed) =
        committed.filter(|committed| entries.iter().all(|entry| entry.position != *committed))
    {
        return Err(corrupt(
            "log",
            format_args!(
                "it lacks its committed entry {} of term {}",
                committed.index, committed.term
            ),
        ));
    }
    Ok((entries, committed.map(|committed| committed.index)))
}
