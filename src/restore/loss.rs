//! Decision of a restore: the gap of each series, and the terms on which the new cluster starts.

use std::collections::{BTreeMap, BTreeSet};

use stampede_backup::leases::RestoreRecord;
use stampede_backup::location::Location;
use stampede_base::exit::{Code, Failure};
use stampede_domain::access::AccessChange;
use stampede_domain::cluster::ClusterCommand;
use stampede_domain::recovery::{RecoveryCommand, RecoveryCounts, RecoveryTerms};
use stampede_domain::restore::{self, Discarded, FloorError, SeriesGap};
use stampede_domain::series::SeriesTerms;
use stampede_domain::{
    Action, Change, Command, FeatureLevel, KeyCheck, LedgerTime, LedgerView as _, MemoryLedger,
    Outcome, Place, Rupiah, Series, SeriesCode, serial_keys,
};
use stampede_storage::offline::Committed;

use super::discarded::DiscardedFiles;
use super::evidence::Evidence;
use super::{Floors, Options};

/// The findings in the lease logs.
pub(super) struct Leases {
    /// Every series in the lease logs, oldest first, with its ceiling.
    pub(super) ceilings: Vec<(SeriesTerms, u64)>,
    /// Why the ceilings are not proven. `None` means that they are.
    pub(super) doubt: Option<String>,
    pub(super) knows_all_series: bool,
    /// The restores since the old cluster was made, without the unused ones.
    pub(super) earlier: Vec<RestoreRecord>,
    /// The ids of the earlier restores whose sales are unknown: no lease bounds the sales, and no
    /// archive lists them.
    pub(super) unknown_restores: Vec<String>,
    pub(super) target_with_later_sales: Option<Location>,
}

impl Leases {
    /// Returns 0 for a series that is not listed, because such a series never had a lease.
    fn ceiling(&self, series: SeriesCode) -> u64 {
        self.ceilings
            .iter()
            .find(|(terms, _)| terms.code() == series)
            .map_or(0, |(_, ceiling)| *ceiling)
    }
}

/// What a restore keeps of the old history, and what it gives up.
#[derive(Debug, Clone)]
pub struct Loss {
    pub old_cluster_id: String,
    pub kept: Committed,
    /// The highest log index that the source knows. The old cluster may have gone further.
    pub last_known_index: u64,
    /// Payments in the known entries that are not kept.
    pub discarded_payments: u64,
    /// The stamps that are unused at the recovery point. A lost stamping may have used each.
    pub unconfirmed_stamps: u64,
    pub unconfirmed_value: Rupiah,
    pub gaps: Vec<SeriesGap>,
    /// The floors that follow from the statements. Proven ceilings take precedence over them.
    pub computed_floors: Floors,
    /// Known entries that are not kept, in all histories.
    pub discarded_entries: u64,
    /// Why the ceilings of the serial leases are not proven, and so were not used to end the gaps.
    pub doubt: Option<String>,
    pub terms: RecoveryTerms,
    /// The ids of the clusters that were made by earlier restores of this history.
    pub earlier_restores: Vec<String>,
    /// The earlier restores whose sales are unknown. Their clusters may have sold any series.
    pub unknown_restores: Vec<String>,
    /// The newest target of an earlier restore that has sales which this restore does not keep.
    pub target_with_later_sales: Option<Location>,
    /// The time of the old cluster's newest write that is kept, or that a target holds.
    pub last_write_at: LedgerTime,
    /// The revocations in the discarded records. The restore repeats them.
    pub revocations: Vec<ClusterCommand>,
    /// The lists of discarded writes. A plan leaves this, `recorded_in` and `started_from` empty.
    pub files: DiscardedFiles,
    pub recorded_in: Vec<String>,
    /// The verified backup whose files became the ledger.
    pub started_from: Option<String>,
    /// The series for which the operator gave a floor.
    floored: BTreeSet<SeriesCode>,
    /// The number after the last of each series.
    series_ends: BTreeMap<SeriesCode, u64>,
    /// The serial keys of the kept and the discarded records.
    pub(super) keys: Vec<KeyCheck>,
    /// The commands that make the gaps, and that repeat the discarded rotations, pauses and
    /// closures.
    pub(super) commands: Vec<Command>,
}

impl Loss {
    pub(super) fn new(
        old_cluster_id: &str,
        kept: Committed,
        evidence: &Evidence,
        mut leases: Leases,
        computed_floors: Floors,
        options: &Options,
    ) -> Result<Self, Failure> {
        let series: Vec<_> = kept.series.values().cloned().collect();
        let mut discarded = evidence.discarded.clone();
        for (terms, _) in
            leases.ceilings.iter().filter(|(terms, _)| !kept.series.contains_key(&terms.code()))
        {
            discarded.note(&Action::OpenSeries(terms.clone()).into(), &Outcome::SeriesOpened);
        }
        // Without floors, each gap reaches the end of its series.
        let full_gaps = restore::gaps(&series, &discarded, &Floors::new()).map_err(wrong_floor)?;
        leases.doubt = leases
            .doubt
            .take()
            .or_else(|| sale_above_ceiling(&full_gaps, &kept, evidence, &leases));
        let floors = match leases.doubt {
            None => leased_floors(&full_gaps, &discarded, &leases, &options.floors)?,
            Some(_) if options.statements.is_some() => computed_floors.clone(),
            Some(_) => promised_floors(&full_gaps, evidence, &leases, &options.floors)?,
        };
        let mut gaps = restore::gaps(&series, &discarded, &floors).map_err(wrong_floor)?;
        let kept_keys = serial_keys::of_records(&kept.totals, series.first());
        drop_series_of_replaced_keys(&mut gaps, &kept_keys, &options.floors)?;
        leases.knows_all_series &= leases.doubt.is_none() && gaps.len() == full_gaps.len();
        let last_known_index = evidence.last_index.max(kept.position().index);
        let mut revocations = evidence
            .node_keys
            .revocations(&kept.meta.cluster.access.node_keys, kept.meta.members());
        revocations
            .extend(evidence.revocations.iter().filter(|command| applies_to(&kept, command)));
        let counts = counts_after_restore(&kept);
        let mut commands = restore::commands(&kept_keys, &discarded, &gaps);
        commands.extend(restore::stops(&series, &discarded, &gaps));
        Ok(Self {
            old_cluster_id: old_cluster_id.to_owned(),
            last_known_index,
            discarded_payments: discarded.payments,
            unconfirmed_stamps: counts.unconfirmed_stamps,
            unconfirmed_value: counts.unconfirmed_value,
            discarded_entries: evidence.entries.max(last_known_index - kept.position().index),
            terms: terms(&kept, evidence, &leases, options),
            earlier_restores: leases
                .earlier
                .into_iter()
                .map(|restore| restore.cluster_id)
                .collect(),
            unknown_restores: leases.unknown_restores,
            target_with_later_sales: leases.target_with_later_sales,
            last_write_at: evidence.last_archived_at.max(kept.totals.ledger_time),
            series_ends: full_gaps.iter().map(|full| (full.series, full.gap.end)).collect(),
            doubt: leases.doubt,
            revocations,
            files: DiscardedFiles::default(),
            recorded_in: Vec::new(),
            started_from: None,
            floored: options.floors.keys().copied().collect(),
            keys: discarded.keys_after(&kept_keys),
            commands,
            kept,
            gaps,
            computed_floors,
        })
    }

    /// Returns the stamps that a series can still issue after its gap, which is one of `gaps`.
    pub fn stamps_left(&self, gap: &SeriesGap) -> u64 {
        self.series_ends[&gap.series] - gap.gap.end
    }

    /// Returns what decided the end of a gap. The value `sealed` means that the series is retired.
    pub fn basis(&self, gap: &SeriesGap) -> &'static str {
        match (self.floored.contains(&gap.series), &self.doubt) {
            (true, _) => "floor",
            (false, None) => "lease",
            (false, Some(_)) if self.computed_floors.contains_key(&gap.series) => "statements",
            (false, Some(_)) => "sealed",
        }
    }
}

/// Returns the counts with which the recovery will begin. The ledger's own rule decides them, so
/// that they are the ones that `recover status` shows afterwards.
fn counts_after_restore(kept: &Committed) -> RecoveryCounts {
    let mut ledger = MemoryLedger::default();
    ledger.absorb(Change::Totals(Box::new(kept.totals.clone())));
    kept.series.values().for_each(|series| ledger.absorb(Change::Series(series.clone())));

    let begin = Command::from(RecoveryCommand::Begin(RecoveryTerms::default()));
    let place = Place { log_index: kept.position().index + 1, offset: 0 };
    let now = kept.totals.ledger_time;
    let Ok(decision) = stampede_domain::apply(&ledger, FeatureLevel::LATEST, place, now, &begin);
    decision.changes.into_iter().for_each(|change| ledger.absorb(change));

    let Ok(totals) = ledger.totals();
    assert_eq!(totals.recovery.began_at_index, place.log_index, "no ledger refuses `Begin`");
    totals.recovery.counts
}

fn wrong_floor(error: FloorError) -> Failure {
    let next = match error {
        FloorError::SeriesUnknown(_) => {
            "check the code; open a lost series afterwards, with `stampede series open --floor`"
        }
        FloorError::TooLow { .. } => {
            "compute the floor with --statement, or leave it out to retire the series"
        }
        FloorError::BeyondEnd { .. } => {
            "check the number, or leave the floor out to retire the series"
        }
    };
    Failure::new(Code::RefusedForSafety, error.to_string(), next)
}

/// Describes a recorded sale above its series' ceiling, which would disprove the lease log.
/// `full_gaps` has a gap for every series.
fn sale_above_ceiling(
    full_gaps: &[SeriesGap],
    kept: &Committed,
    evidence: &Evidence,
    leases: &Leases,
) -> Option<String> {
    // Step back over trailing gaps. Their numbers were skipped, not issued, and needed no lease.
    let issued_end = |series: &Series| {
        let end =
            series.gaps.iter().rev().fold(series.next_number(), |end, gap| {
                if gap.end == end { gap.first } else { end }
            });
        if end > series.first_number.get() { end } else { 0 }
    };
    let above = full_gaps.iter().find(|gap| {
        let kept_end = kept.series.get(&gap.series).map_or(0, issued_end);
        let end = evidence.issued.lowest_floor(gap.series, kept_end);
        // `end` and the ceiling are both exclusive. A sold-out series is ignored, because it has
        // nothing left to sell twice.
        end > leases.ceiling(gap.series) && gap.gap.first < gap.gap.end
    });
    above.map(|gap| {
        format!("the surviving records show a sale of series {} above its ceiling", gap.series)
    })
}

/// Returns the floors that follow from proven ceilings. The operator may only raise such a floor.
fn leased_floors(
    full_gaps: &[SeriesGap],
    discarded: &Discarded,
    leases: &Leases,
    given: &Floors,
) -> Result<Floors, Failure> {
    let mut floors = given.clone();
    for SeriesGap { series, gap, .. } in full_gaps {
        let ceiling = crate::planted::drop_ceiling(leases.ceiling(*series));
        let lowest = discarded.lowest_floor(*series, gap.first).max(ceiling).min(gap.end);
        match given.get(series) {
            Some(floor) if *floor < lowest => {
                let message = format!(
                    "the floor {floor} of series {series} is too low: numbers below {lowest} were \
                     leased"
                );
                return Err(Failure::new(
                    Code::RefusedForSafety,
                    message,
                    "leave out --floor: the lease gives a proven one",
                ));
            }
            // A series that was leased up to its end gets no floor, and so is retired.
            None if lowest < gap.end => _ = floors.insert(*series, lowest),
            Some(_) | None => {}
        }
    }
    Ok(floors)
}

/// Returns the operator's floors. Fails if some evidence is unreadable, or if a floor is not above
/// the floor of an earlier restore.
fn promised_floors(
    full_gaps: &[SeriesGap],
    evidence: &Evidence,
    leases: &Leases,
    given: &Floors,
) -> Result<Floors, Failure> {
    if !given.is_empty()
        && let Some(refusal) = evidence.unreadable.first()
    {
        return Err(refusal.clone());
    }
    for SeriesGap { series, gap, .. } in full_gaps {
        let Some(floor) = given.get(series).filter(|floor| **floor < gap.end) else { continue };
        let earlier_floors = leases
            .earlier
            .iter()
            .filter_map(|restore| Some((*restore.floors.get(series.as_str())?, restore)));
        // An equal floor is too low as well: it is the first number that the earlier cluster sold.
        if let Some((earlier_floor, restore)) =
            earlier_floors.max_by_key(|(earlier_floor, _)| *earlier_floor)
            && *floor <= earlier_floor
        {
            let id = &restore.cluster_id;
            let message = format!(
                "the floor {floor} of series {series} is too low: the earlier restore {id} went \
                 on from {earlier_floor}"
            );
            let next = format!(
                "find out how far that cluster went, or retire the series; if it never ran, add \
                 --unused-restore {id}"
            );
            return Err(Failure::new(Code::RefusedForSafety, message, next));
        }
    }
    Ok(given.clone())
}

/// Drops the gap of each series that exists only in a discarded history, if the kept history has
/// replaced the series' serial key. The new ledger cannot open a series under a replaced key. So
/// the series stays unknown, and its codes verify as `gap`.
fn drop_series_of_replaced_keys(
    gaps: &mut Vec<SeriesGap>,
    kept_keys: &[KeyCheck],
    given: &Floors,
) -> Result<(), Failure> {
    let replaced_keys = &kept_keys[..kept_keys.len().saturating_sub(1)];
    let has_replaced_key = |gap: &SeriesGap| matches!(&gap.action, Action::OpenSeries(terms) if replaced_keys.contains(&terms.key_check()));
    if let Some(gap) =
        gaps.iter().find(|gap| has_replaced_key(gap) && given.contains_key(&gap.series))
    {
        let message = format!(
            "series {} was opened under a serial key that the kept history has replaced",
            gap.series
        );
        return Err(Failure::new(
            Code::RefusedForSafety,
            message,
            "leave its floor out, and open a new series afterwards",
        ));
    }
    gaps.retain(|gap| !has_replaced_key(gap));
    Ok(())
}

/// Returns the terms of the recovery. They inherit the restrictions, such as `needs_new_key`, of
/// every earlier restore, kept or discarded. Sales that were unknown to an earlier restore are
/// still unknown now.
fn terms(
    kept: &Committed,
    evidence: &Evidence,
    leases: &Leases,
    options: &Options,
) -> RecoveryTerms {
    let totals = &kept.totals;
    let recovery = &kept.totals.recovery;
    let has_new_key = totals
        .key_rotations
        .last()
        .is_some_and(|rotation| rotation.place.log_index > recovery.began_at_index);
    let kept_terms = RecoveryTerms {
        needs_new_key: recovery.terms.needs_new_key && !has_new_key,
        ..recovery.terms
    };
    let earlier =
        || evidence.restores.iter().copied().chain(totals.is_restored().then_some(kept_terms));
    let needs_new_key =
        !leases.unknown_restores.is_empty() || earlier().any(|terms| terms.needs_new_key);
    RecoveryTerms {
        // The operator decides this after seeing the loss.
        holds_traffic: false,
        is_rehearsal: options.is_rehearsal || earlier().any(|terms| terms.is_rehearsal),
        knows_all_series: leases.knows_all_series
            && !needs_new_key
            && earlier().all(|terms| terms.knows_all_series),
        needs_new_key,
    }
}

/// Whether the revocation can be repeated on the kept state. An API key cannot be revoked if it is
/// revoked already, or if only the discarded records created it.
fn applies_to(kept: &Committed, revocation: &ClusterCommand) -> bool {
    let ClusterCommand::ChangeAccess { change: AccessChange::RevokeKey { id }, .. } = revocation
    else {
        return true;
    };
    kept.meta.cluster.access.keys.get(id).is_some_and(|key| key.revoked_at.is_none())
}
