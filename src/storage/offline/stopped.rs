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
use crate::log::{mark, recovery};
use crate::proto::{LogMark, MemberMark};
use crate::{
    CommittedEntry, LedgerMeta, LedgerStore as _, LogPosition, LogState, LogStore as _,
    MemoryBudget, OpenError, RocksLedger, RocksLog, StorageError, apply_entry, limits,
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

/// The condition of a log, as the node would find it at its next start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LogCondition {
    Whole,
    /// The mark is missing or damaged, or the node's release wrote none.
    Unmarked,
    /// The last write is lost. The node had reached this term.
    Torn {
        term: u64,
    },
    /// The log lacks data that its mark shows as synced.
    LostWrites,
    #[default]
    Unreadable,
}

/// The findings in a log and its mark.
#[derive(Default)]
struct ReadLog {
    /// The log entries that the ledger has not applied.
    entries: Vec<CommittedEntry>,
    committed_index: Option<u64>,
    error: Option<StorageError>,
    condition: LogCondition,
    progress_records: Vec<MemberMark>,
}

/// The directory stays locked until this is dropped.
pub struct StoppedNode {
    pub identity: NodeIdentity,
    pub committed: Committed,
    /// Why the log could not be read in full. If only its last write is damaged, the earlier
    /// entries are still available. After any other error, only the applied entries are available.
    pub log_error: Option<StorageError>,
    log_condition: LogCondition,
    progress_records: Vec<MemberMark>,
    /// The audit records of the log entries that the ledger has not applied, whether or not they
    /// are committed.
    unapplied: Vec<Vec<u8>>,
    /// The orders that the unapplied entries changed. The next two fields map the payments and the
    /// used stamps of those entries to their order ids.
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
        let log = read_log(&data, &committed.meta)
            .await
            .unwrap_or_else(|error| ReadLog { error: Some(error), ..ReadLog::default() });
        let mut overlay = Overlay::new(&view);
        let mut meta = ledger.meta();
        let mut unapplied = Vec::new();
        let mut unapplied_orders = BTreeMap::new();
        let mut unapplied_payments = BTreeMap::new();
        let mut unapplied_stamps = BTreeMap::new();
        for entry in log.entries {
            let applied = apply_entry(&mut overlay, &mut meta, &entry)?;
            let is_committed = Some(entry.position.index) <= log.committed_index;
            if is_committed {
                committed.meta = meta.clone();
                committed.totals = overlay.totals()?;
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
            log_error: log.error,
            log_condition: log.condition,
            progress_records: log.progress_records,
            unapplied,
            unapplied_orders,
            unapplied_payments,
            unapplied_stamps,
            ledger,
            _data: data,
        })
    }

    #[must_use]
    pub const fn log_condition(&self) -> LogCondition {
        self.log_condition
    }

    /// Returns the node's progress records, which say what it knows of the members' disks.
    #[must_use]
    pub fn progress_records(&self) -> &[MemberMark] {
        &self.progress_records
    }

    /// The index of the last entry, which may not be committed.
    #[must_use]
    pub fn last_index(&self) -> u64 {
        self.first_unapplied_index() + self.unapplied.len() as u64 - 1
    }

    /// Returns the state that results from applying the audit records `later`. They must directly
    /// follow this node's committed entries.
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
            .map_or_else(|| self.ledger.view().get::<Order>(&id), |order| Ok(Some(order.clone())))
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
        let record = usize::try_from(skipped).ok().and_then(|at| self.unapplied.get(at));
        Ok(record.cloned().into_iter().collect())
    }
}

async fn read_log(data: &DataDir, ledger: &LedgerMeta) -> Result<ReadLog, StorageError> {
    let first = ledger.applied.map_or(0, |applied| applied.index + 1);
    let mut error = None;
    let (state, entries) = match data.open_log(MemoryBudget::default()) {
        Ok(log) => read_entries(&log, first).await?,
        Err(torn @ OpenError::TornWrite { .. }) => {
            error = Some(torn.into_storage_error());
            read_entries_before_tear(data, first)?
        }
        Err(other) => return Err(other.into_storage_error()),
    };
    check_no_gap(&state, ledger)?;
    // Read the log mark only now, because opening the log may have noted a dropped tail in it.
    let mark = mark::read(data.path())?;
    let condition = log_condition(mark.as_ref(), &state, error.is_some());
    let mark = mark.unwrap_or_default().moved_to(&state);
    let committed = mark.committed.filter(|committed| committed.index >= first);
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
    let committed_index = committed.map(|committed| committed.index);
    Ok(ReadLog { entries, committed_index, error, condition, progress_records: mark.members })
}

async fn read_entries(
    log: &RocksLog,
    first: u64,
) -> Result<(LogState, Vec<CommittedEntry>), StorageError> {
    let state = log.read_state()?;
    let end = state.last.map_or(0, |last| last.index + 1);
    let mut entries = Vec::new();
    for start in
        (first..end).step_by(usize::try_from(limits::LOG_READ_ENTRIES_MAX).unwrap_or(usize::MAX))
    {
        for record in log.read(start..end.min(start + limits::LOG_READ_ENTRIES_MAX)).await? {
            entries.push(decode_entry(&record.bytes)?);
        }
    }
    Ok((state, entries))
}

/// Reads the entries before a damaged last write. It leaves the damaged write in place, because it
/// is evidence for the node's next start.
fn read_entries_before_tear(
    data: &DataDir,
    first: u64,
) -> Result<(LogState, Vec<CommittedEntry>), StorageError> {
    let mut entries = Vec::new();
    let state = recovery::verify_without_tail(&data.log_path(), |record| {
        if record.index >= first {
            entries.push(decode_entry(&record.bytes)?);
        }
        Ok(())
    })?;
    Ok((state, entries))
}

fn log_condition(mark: Option<&LogMark>, state: &LogState, is_torn: bool) -> LogCondition {
    match mark {
        None => LogCondition::Unmarked,
        Some(mark) if mark.missing_from(state).is_some() => LogCondition::LostWrites,
        Some(mark) if is_torn || mark.tail_dropped => {
            LogCondition::Torn { term: state.vote.map_or(0, |vote| vote.term) }
        }
        Some(_) => LogCondition::Whole,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Vote;

    #[test]
    fn mark_reveals_a_loss_that_no_start_has_recorded() {
        let log = |index| LogState {
            vote: Some(Vote { term: 3, ..Vote::default() }),
            last: Some(LogPosition { term: 2, index }),
            ..LogState::default()
        };
        let mark = LogMark::default().moved_to(&log(7));
        let dropped = LogMark { tail_dropped: true, ..mark.clone() };
        for (mark, last_index, is_torn, expected) in [
            (Some(&mark), 8, false, LogCondition::Whole),
            (Some(&mark), 7, true, LogCondition::Torn { term: 3 }),
            (Some(&dropped), 7, false, LogCondition::Torn { term: 3 }),
            (Some(&mark), 6, false, LogCondition::LostWrites),
            (Some(&mark), 6, true, LogCondition::LostWrites),
            (None, 7, false, LogCondition::Unmarked),
        ] {
            assert_eq!(log_condition(mark, &log(last_index), is_torn), expected);
        }
    }
}
