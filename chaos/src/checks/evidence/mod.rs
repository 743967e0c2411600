//! Evidence that a run left behind, loaded for the checker.
//!
//! Data for the whole-run checks is kept in memory in compact form. The calls, the log's commands
//! and the replicas' records are sorted into [`shards`] and checked one shard at a time.
//!
//! Missing or corrupt evidence is recorded as such. A check that needs it is inconclusive; no check
//! treats it as empty.

mod call;
pub(crate) mod call_timing;
mod calls;
pub mod citations;
mod faults;
pub(crate) mod loss;
mod open_orders;
mod prefetch;
pub(crate) mod reads;
pub(crate) mod releases;
pub(crate) mod scans;
pub(crate) mod shard_keys;
pub(crate) mod shards;
pub(crate) mod spill;
mod unfinished;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use stampede_chaos_history::{
    DelimitedReader, EarlierRun, FaultEvent, Footprint, MachineSync, Phase, ProcessEvent,
    RealTotals, RestoreFacts, RunFacts, RunFolder, SeriesCode, StatusSample, Text,
};
use stampede_chaos_model::Log;
use stampede_chaos_proto::admin::GetBooksResponse;
use stampede_chaos_scenario::FaultKind;
use stampede_chaos_util::hash::{Map, Set};

use calls::Calls;
use reads::IndexBuckets;

pub use call::{Answered, Op};
pub use call_timing::{CallSummary, Known, OutcomeKind, RequestKind};
pub use citations::Citations;
pub(crate) use faults::{Fault, FaultSpan};
pub use loss::Loss;
pub(crate) use prefetch::ahead;
pub use reads::Reads;
pub use scans::{Common, Scan, ScanRecords, ScanSorter, Scanned};
pub use shard_keys::ShardKeys;
pub(crate) use shards::Shards;
pub use shards::{Command, Expiry, Listed, Page, Piece, Shard};
pub(crate) use spill::Sorter;
pub use spill::{Scratch, Sorted};
pub(crate) use unfinished::Exports;

#[derive(Debug, Default)]
pub struct Evidence {
    pub facts: RunFacts,
    pub calls: usize,
    /// The numbers of calls that place an order and that record a payment.
    pub placings: usize,
    pub payments: usize,
    /// The time of the first acknowledgement of a fresh write, which shows that the healed cluster
    /// accepts writes again.
    pub fresh_write_ns: Option<u64>,
    /// A summary of each call, in history order. Empty until the shards have been checked.
    pub moments: Vec<CallSummary>,
    /// Checks ask [`Self::all_faults`] and [`Self::spans`] instead.
    pub faults: Vec<FaultEvent>,
    pub processes: Vec<ProcessEvent>,
    pub statuses: Vec<StatusSample>,
    /// (time, node, log index, digest)
    pub digests: Vec<(u64, u16, u64, Text)>,
    pub phases: Vec<(u64, Phase)>,
    /// Empty in runs of older versions of the tool.
    pub machine_syncs: Vec<MachineSync>,
    /// Timestamped samples by node, for the nodes that the tool started.
    pub footprints: BTreeMap<u16, Vec<(u64, Footprint)>>,
    /// First number and capacity of each series that a call opened.
    pub series: Map<SeriesCode, (u64, u64)>,
    /// For each log index that a response showed to be committed, the time of the first such
    /// response.
    pub shown: Map<u64, u64>,
    /// Batched calls whose responses omit their codes, because the batch reached the limit on
    /// codes.
    pub beyond_the_codes: Set<u32>,
    pub log: Log,
    pub scans: BTreeMap<u16, Scan>,
    /// Descriptions of missing or corrupt evidence.
    pub gaps: Vec<String>,
    /// The history is truncated: it has no end record, or a corrupt record hides the rest.
    pub history_is_cut: bool,
    /// A response has no call, so an unknown number of calls are missing.
    pub lacks_calls: bool,
    /// The time of the last record.
    pub last_ns: u64,
    /// The history that a restore discarded, if the run had one. All other fields describe the
    /// history that survived.
    pub loss: Option<Loss>,
    /// Samples of the real ledger's totals. Only a live drill has them.
    pub real_totals: Vec<RealTotals>,
    /// The earlier drills whose requests a live drill retried. `None` if that is not recorded.
    pub earlier_runs: Option<Vec<EarlierRun>>,
}

/// The sorted and partly sorted data that the replay of the log reads and adds to.
pub struct Parts {
    pub links: ShardKeys,
    pub lots: usize,
    pub pieces: Vec<Sorted<Piece>>,
    pub scans: ScanSorter,
    pub reads: Reads,
}

impl Parts {
    /// Completes `evidence.scans`.
    ///
    /// # Errors
    /// A scratch file cannot be written.
    pub(crate) fn into_shards(self, evidence: &mut Evidence) -> io::Result<Shards> {
        Ok(Shards {
            count: self.lots,
            pieces: self.pieces,
            scanned: self.scans.finish(&self.links, evidence)?,
        })
    }
}

impl Evidence {
    /// Reads a run's evidence. The scans' headers and fingerprints are read on another thread,
    /// because that is mostly waiting for the disk.
    ///
    /// # Errors
    /// `run.json` cannot be read, or a scratch file cannot be written, so nothing can be checked.
    pub fn read(folder: &RunFolder, scratch: &Scratch) -> io::Result<(Self, Parts)> {
        let mut evidence =
            Self { facts: RunFacts::read(folder)?, history_is_cut: true, ..Self::default() };
        evidence.gaps.extend(evidence.facts.problems.clone());
        let nodes = evidence.facts.nodes.clone();
        evidence.loss = RestoreFacts::read(folder)?.map(Loss::new);
        evidence.earlier_runs = EarlierRun::read_all(folder).ok();
        let exports = Exports::find(folder, &evidence);
        let calls = || evidence.read_calls(folder, scratch, &exports.log, None);
        let (parts, (heads, gaps)) = join(calls, || scans::heads(folder, &nodes));
        // A stopped run is expected to lack its scans.
        if evidence.facts.stopped_by.is_none() {
            evidence.gaps.extend(gaps);
        }
        evidence.scans = heads;

        // A disaster closes both files too, long before the scans.
        let has_final_events = folder.events().exists() && !evidence.scans.is_empty();
        if !folder.log().exists() || (evidence.history_is_cut && !has_final_events) {
            let why = "the log and its events were not exported to the end";
            evidence.log.hole.get_or_insert_with(|| why.to_owned());
        }

        let mut parts = parts?;
        for node in nodes {
            match read_books(&folder.books(node)) {
                Ok(reports) => parts.reads.books.extend(reports.into_iter().map(|it| (node, it))),
                Err(cause) => evidence.gaps.push(format!("the books of node {node}: {cause}")),
            }
        }
        Ok((evidence, parts))
    }

    /// The evidence of the cluster that a disaster destroyed: the beginning of the history, as far
    /// as its exported log reaches, and no scans.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub(crate) fn read_old_cluster(
        folder: &RunFolder,
        scratch: &Scratch,
        restore: &RestoreFacts,
    ) -> io::Result<(Self, Parts)> {
        let mut evidence =
            Self { facts: RunFacts::read(folder)?, history_is_cut: true, ..Self::default() };
        let parts =
            evidence.read_calls(folder, scratch, &folder.old_log(), Some(restore.exported_ns))?;
        Ok((evidence, parts))
    }

    /// Reads the [`ShardKeys`] while another thread reads the log, then sorts the calls into
    /// shards.
    fn read_calls(
        &mut self,
        folder: &RunFolder,
        scratch: &Scratch,
        log: &Path,
        until_ns: Option<u64>,
    ) -> io::Result<Parts> {
        let shard_count =
            shards::shard_count(std::fs::metadata(folder.history()).map_or(0, |file| file.len()));
        let mut calls = Sorter::create(scratch, shard_count)?;
        let live_index = self.facts.live.map(|live| live.first_index);
        let read_log = || Log::read(live_index, log, scratch.path().join("log"));
        let (keys, log) = join(|| ShardKeys::read(&folder.history(), shard_count), read_log);
        self.log = log.unwrap_or_else(|cause| Log::unreadable(format!("log.bin: {cause}")));
        if let Some(loss) = &mut self.loss {
            loss.find_kept_term(&self.log);
        }
        let mut reads = IndexBuckets::create(scratch, self.log.first_index, self.log.last_index())?;
        let until_ns = until_ns.or_else(|| unfinished::checkable_until_ns(folder, self));
        Calls::new(self, &keys, &mut calls, &mut reads)
            .read(&folder.history(), until_ns.unwrap_or(u64::MAX));
        self.facts.rename_fault_events(&mut self.faults);
        self.gaps.extend(self.log.hole.clone());
        let scans = ScanSorter::new(folder, Sorter::create(scratch, shard_count)?);
        Ok(Parts {
            links: keys,
            lots: shard_count,
            pieces: vec![calls.finish()?],
            scans,
            reads: reads.finish()?,
        })
    }

    /// One node for each distinct scan. A check of its records also holds for the nodes with
    /// identical scans.
    pub(crate) fn distinct_scans(&self) -> impl Iterator<Item = (u16, &Scan)> {
        self.scans
            .iter()
            .filter(|(node, scan)| scan.kept_as == **node)
            .map(|(node, scan)| (*node, scan))
    }

    /// The index of the last entry with a command for this ledger, searching back from the furthest
    /// scan.
    ///
    /// Any scan at or after this index shows the ledger's final state. Later entries concern only
    /// other ledgers or the cluster, such as the audit record of a scan.
    pub(crate) fn final_index(&self) -> u64 {
        let furthest = self.furthest_scan().map_or(0, |(_, scan)| scan.header.applied_index);
        let is_foreign = |index: &u64| {
            self.log.entry(*index).is_some_and(|entry| entry.other_commands == entry.commands)
        };
        (0..=furthest).rfind(|index| !is_foreign(index)).unwrap_or(0)
    }

    /// The scan with the highest applied index, and its node.
    pub(crate) fn furthest_scan(&self) -> Option<(&u16, &Scan)> {
        self.scans.iter().max_by_key(|(_, scan)| scan.header.applied_index)
    }

    /// Treats an unreadable file of a stopped run as absent. A full disk may have torn it, and that
    /// must not keep the calls from being checked.
    pub(crate) fn unless_torn<T>(&self, read: io::Result<Option<T>>) -> io::Result<Option<T>> {
        if self.history_is_cut { read.or(Ok(None)) } else { read }
    }

    /// Whether a scan that lacks the entry at `log_index` may only be lagging. That is so if
    /// another replica has the entry, or if the run was stopped before it had scanned them all.
    pub(crate) fn may_lag_behind(&self, log_index: u64) -> bool {
        let lacks_scans = self.history_is_cut && self.scans.len() < self.facts.nodes.len();
        lacks_scans || self.scans.values().any(|scan| log_index <= scan.header.applied_index)
    }

    /// Whether the run ended while it was still collecting the log and its events.
    pub(crate) const fn exports_are_cut(&self) -> bool {
        self.history_is_cut && self.log.hole.is_some()
    }

    /// Every planned fault, ordered by number.
    pub(crate) fn all_faults(&self) -> Vec<Fault<'_>> {
        faults::faults(&self.faults)
    }

    pub(crate) fn fault(&self, number: u32) -> Option<Fault<'_>> {
        self.all_faults().into_iter().find(|fault| fault.number == number)
    }

    /// Every hit of a node by a fault, in order of time.
    pub(crate) fn spans(&self) -> Vec<FaultSpan<'_>> {
        let mut spans: Vec<_> = self.all_faults().iter().flat_map(Fault::spans).collect();
        spans.sort_by_key(|span| span.injected_ns);
        spans
    }

    /// The spans of some kinds of fault.
    pub(crate) fn spans_of(&self, is_wanted: impl Fn(FaultKind) -> bool) -> Vec<FaultSpan<'_>> {
        let mut spans = self.spans();
        spans.retain(|span| span.kind.is_some_and(&is_wanted));
        spans
    }

    /// When a fault first hit a node.
    pub(crate) fn first_fault_ns(&self) -> Option<u64> {
        self.spans().first().map(|span| span.injected_ns)
    }

    pub(crate) fn samples_of(&self, node: u16) -> impl DoubleEndedIterator<Item = &StatusSample> {
        self.statuses.iter().filter(move |sample| sample.node == node)
    }

    pub(crate) fn processes_of(&self, node: u16) -> impl DoubleEndedIterator<Item = &ProcessEvent> {
        self.processes.iter().filter(move |event| event.node == node)
    }

    /// When a phase began.
    #[must_use]
    pub fn phase_start(&self, wanted: Phase) -> Option<u64> {
        self.phases.iter().find(|(_, phase)| *phase == wanted).map(|(at_ns, _)| *at_ns)
    }
}

/// Reads a node's final books. A missing file is not an error: live drills write none, and neither
/// do older versions of the tool.
fn read_books(path: &Path) -> io::Result<Vec<GetBooksResponse>> {
    if !path.try_exists()? {
        return Ok(Vec::new());
    }
    DelimitedReader::<GetBooksResponse>::open(path)?.collect()
}

/// Runs `here` on this thread and `there` on another, and returns both results.
pub fn join<A, B: Send>(here: impl FnOnce() -> A, there: impl FnOnce() -> B + Send) -> (A, B) {
    std::thread::scope(|scope| {
        let there = scope.spawn(there);
        (here(), there.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}
