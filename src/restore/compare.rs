//! Comparison of the histories in the data directories of one cluster, after a fork.
//!
//! The records after the last common record are read twice. The first pass collects the serials of
//! each sale in memory. The second pass streams the events, which are not kept in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use stampede_base::exit::{Code, Failure};
use stampede_domain::restore::Discarded;
use stampede_domain::{LedgerTime, OrderId, SeriesCode};
use stampede_storage::LogPosition;
use stampede_storage::audit::AuditRecord;

use super::Floors;
use super::events::{BuyerEvent, Serials};
use super::evidence::is_executed;
use super::survivors::{Directories, Survivor};
use super::trail::Relation;

pub struct Comparison {
    pub directories: Directories,
    /// The worst relation between any two directories.
    pub relation: Relation,
    /// The last log index that all histories share, if any.
    pub common_index: Option<u64>,
    /// For each series that has stock left, the lowest number above every serial that any directory
    /// has issued. The map is empty if there is only one history, or if records may be missing.
    pub floors: Floors,
    /// One part for each directory, in the order of `directories`.
    parts: Vec<Part>,
}

/// The records that one directory adds to its history.
struct Part {
    /// The number of the directory's history, counted from 1.
    history: usize,
    first_index: u64,
    /// Maps the first serial of each sale to its exclusive end and its order. Sales never overlap.
    sales: BTreeMap<(SeriesCode, u64), (u64, OrderId)>,
}

/// An event after the last common log index.
pub struct Listed {
    pub history: usize,
    pub position: LogPosition,
    pub time: LedgerTime,
    /// If this is false, it is unknown whether the entry was acknowledged.
    pub is_committed: bool,
    pub event: BuyerEvent,
    /// The serials of this event that another history sold to `other_orders`.
    pub sold_twice: Vec<Serials>,
    pub other_orders: BTreeSet<OrderId>,
}

impl Comparison {
    /// Opens and locks the directories. Blocks for a time proportional to the number of records
    /// that they do not share.
    ///
    /// # Errors
    /// There is only one directory, or one is in use, damaged or of another cluster.
    pub async fn open(dirs: &[PathBuf]) -> Result<Self, Failure> {
        if Directories::distinct(dirs).len() < 2 {
            let next = "pass one --from for the data directory of each stopped node";
            return Err(Failure::new(
                Code::Usage,
                "a comparison needs at least two different directories",
                next,
            ));
        }
        let directories = Directories::open(dirs).await?;
        let mut comparison = Self {
            directories,
            relation: Relation::OneHistory,
            common_index: None,
            floors: Floors::new(),
            parts: Vec::new(),
        };
        comparison.group()?;
        if comparison.relation != Relation::OneHistory {
            comparison.read_sales()?;
        }
        Ok(comparison)
    }

    /// Returns each directory with the number of its history. Among the directories of one history,
    /// the first has the most committed records.
    pub fn histories(&self) -> impl Iterator<Item = (usize, &Survivor)> {
        self.parts.iter().map(|part| part.history).zip(&self.directories.all)
    }

    /// Assigns each directory to a history that it does not contradict, or else to a new history.
    /// If several histories fit, the one that shares the most records is chosen.
    fn group(&mut self) -> Result<(), Failure> {
        let mut common: Option<u64> = None;
        for survivor in &self.directories.all {
            let mut shared = BTreeMap::<usize, u64>::new();
            let mut contradicted = BTreeSet::new();
            for (part, earlier) in self.parts.iter().zip(&self.directories.all) {
                let overlap = survivor.overlap(earlier)?;
                let longest = shared.entry(part.history).or_default();
                *longest = overlap.shared.max(*longest);
                if overlap.relation != Relation::OneHistory {
                    contradicted.insert(part.history);
                    self.relation = self.relation.max(overlap.relation);
                    common =
                        Some(common.map_or(overlap.shared, |common| common.min(overlap.shared)));
                }
            }
            let fitting =
                shared.iter().rev().filter(|(history, _)| !contradicted.contains(*history));
            let (history, first_index) = fitting
                .max_by_key(|(_, shared)| **shared)
                .map_or((shared.len() + 1, 0), |(history, shared)| (*history, *shared));
            self.parts.push(Part { history, first_index, sales: BTreeMap::new() });
        }
        let mut seen = BTreeSet::new();
        for part in self.parts.iter_mut().filter(|part| seen.insert(part.history)) {
            part.first_index = common.unwrap_or_default();
        }
        let least_committed = self.directories.all.iter().map(Survivor::committed_index).min();
        self.common_index = common.map_or(least_committed, |common| common.checked_sub(1));
        Ok(())
    }

    fn read_sales(&mut self) -> Result<(), Failure> {
        let mut later = Discarded::default();
        for (part, survivor) in self.parts.iter_mut().zip(&self.directories.all) {
            for record in survivor.records(part.first_index..survivor.end()) {
                let record = record?;
                for audited in record.body.commands().iter().filter(|audited| is_executed(audited))
                {
                    later.note(&audited.command, &audited.reply.outcome);
                }
                for (order, Serials { series, numbers }) in
                    record.body.commands().iter().filter_map(BuyerEvent::sale)
                {
                    part.sales.insert((series, numbers.start), (numbers.end, order));
                }
            }
        }
        let is_fork_missing =
            self.directories.recorded_fork().is_some() && self.relation != Relation::Fork;
        if is_fork_missing || self.directories.check_readable().is_err() {
            return Ok(());
        }
        let all_series = || {
            self.directories.all.iter().flat_map(|survivor| survivor.node.committed.series.values())
        };
        for series in all_series() {
            let floor = self.floors.entry(series.code).or_default();
            *floor = later.lowest_floor(series.code, series.next_number()).max(*floor);
        }
        // Drop a floor that lies at the end of its series. It is redundant, because a series
        // without a floor is retired too.
        self.floors.retain(|code, floor| {
            all_series().all(|series| series.code != *code || *floor < series.end_number())
        });
        Ok(())
    }

    /// Returns the events, grouped by history. Returns nothing if there is only one history.
    pub fn events(&self) -> impl Iterator<Item = Result<Listed, Failure>> {
        let mut parts: Vec<_> = self
            .parts
            .iter()
            .zip(&self.directories.all)
            .filter(|_| self.relation != Relation::OneHistory)
            .collect();
        parts.sort_by_key(|(part, _)| part.history);
        parts.into_iter().flat_map(move |(part, survivor)| {
            survivor.records(part.first_index..survivor.end()).flat_map(
                move |record| match record {
                    Ok(record) => self.list(part.history, survivor, &record),
                    Err(failure) => vec![Err(failure)],
                },
            )
        })
    }

    fn list(
        &self,
        history: usize,
        survivor: &Survivor,
        record: &AuditRecord,
    ) -> Vec<Result<Listed, Failure>> {
        let listed = |event| {
            let (sold_twice, other_orders) = self.sold_elsewhere(history, &event);
            let is_committed = record.position.index <= survivor.committed_index();
            Listed {
                history,
                position: record.position,
                time: record.ledger_time,
                is_committed,
                event,
                sold_twice,
                other_orders,
            }
        };
        let events = record
            .body
            .commands()
            .iter()
            .flat_map(|audited| BuyerEvent::read(audited, &survivor.node));
        events.map(|event| event.map(listed).map_err(|error| survivor.failure(&error))).collect()
    }

    /// Returns the event's serials that another history sold to other orders, and those orders.
    fn sold_elsewhere(
        &self,
        history: usize,
        event: &BuyerEvent,
    ) -> (Vec<Serials>, BTreeSet<OrderId>) {
        let mut overlaps = Vec::new();
        let mut orders = BTreeSet::new();
        let Some(Serials { series, numbers }) = event.serials.clone() else {
            return (Vec::new(), orders);
        };
        for part in self.parts.iter().filter(|part| part.history != history) {
            let sales = part.sales.range((series, 0)..(series, numbers.end)).rev();
            // Ends are exclusive, so a sale that ends at `numbers.start` does not overlap.
            for (&(_, first), &(end, order)) in
                sales.take_while(|(_, (end, _))| *end > numbers.start)
            {
                if Some(order) != event.order {
                    overlaps.push(first.max(numbers.start)..end.min(numbers.end));
                    orders.insert(order);
                }
            }
        }
        overlaps.sort_by_key(|numbers| numbers.start);
        overlaps.dedup_by(|next, merged| {
            let touches = next.start <= merged.end;
            if touches {
                merged.end = merged.end.max(next.end);
            }
            touches
        });
        (overlaps.into_iter().map(|numbers| Serials { series, numbers }).collect(), orders)
    }
}
