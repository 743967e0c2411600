//! The input of a per-order check: one shard, with the indexes that several checks share.

pub(crate) mod commit_progress;
mod mistakes;
mod natural_id;
mod revocations;
mod sightings;
mod transfers;

pub(crate) use commit_progress::CommitProgress;
pub(crate) use mistakes::Mistakes;
pub(crate) use natural_id::{Groups, NaturalId, groups};
pub(crate) use revocations::revocations;
pub(crate) use sightings::Sighting;
pub(super) use sightings::{IN_A_SCAN, op_ids};
pub(crate) use transfers::Transfers;

use stampede_chaos_history::OrderId;
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_util::hash::Set;

use crate::evidence::{Evidence, Scan, ScanRecords, Shard};

/// One shard, ready to be checked.
pub struct Case<'a> {
    pub evidence: &'a Evidence,
    pub reach: &'a CommitProgress,
    /// Whether the exported log lacks entries that replicas applied.
    pub log_is_short: bool,
    pub codes: &'a SerialCodes,
    pub lot: &'a Shard,
    pub groups: Groups<'a>,
    pub mistakes: Mistakes<'a>,
    pub(crate) transfers: Transfers<'a>,
    /// Orders with a reversal or a correction. Only such an order can have void stamps while the
    /// order itself is not voided.
    pub revocable: Set<OrderId>,
    /// Every observation of a serial, sorted by series and number.
    pub sightings: Vec<Sighting>,
    /// Empty records, for a replica that holds nothing in this shard.
    pub nothing: ScanRecords,
}

impl<'a> Case<'a> {
    #[must_use]
    pub fn new(
        evidence: &'a Evidence,
        reach: &'a CommitProgress,
        log_is_short: bool,
        codes: &'a SerialCodes,
        shard: &'a Shard,
    ) -> Self {
        let groups = groups(&shard.ops);
        let sightings = Vec::new();
        let revocable = revocations(&shard.ops).into_iter().map(|(order, _)| order).collect();
        let mistakes = Mistakes::of(shard);
        let nothing = ScanRecords::default();
        let transfers = Transfers::from_shard(shard, log_is_short);
        let mut case = Self {
            evidence,
            reach,
            log_is_short,
            codes,
            lot: shard,
            groups,
            mistakes,
            transfers,
            revocable,
            sightings,
            nothing,
        };
        case.sightings = sightings::sightings(&case);
        case
    }

    /// The distinct final scans, each with its node and its records in this shard.
    pub(crate) fn scans(&self) -> impl Iterator<Item = (u16, &Scan, &ScanRecords)> {
        let with_records =
            |(node, scan)| (node, scan, self.lot.scans.get(&node).unwrap_or(&self.nothing));
        self.evidence.distinct_scans().map(with_records)
    }
}

/// Whether the exported log lacks entries that replicas applied. The tool then stopped exporting
/// too early, which is not a failure of the system.
pub(crate) fn log_is_short(evidence: &Evidence) -> bool {
    let scanned = evidence.scans.values().map(|scan| scan.header.applied_index);
    let sampled = evidence.statuses.iter().map(|sample| sample.applied_index);
    evidence.log.hole.is_some()
        || scanned.chain(sampled).max().is_some_and(|applied| evidence.log.last_index() < applied)
}
