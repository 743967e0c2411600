//! V24: a restore loses only what it announced, and no serial is issued twice across it.
//!
//! All other checks run twice on a run with a restore. One pass checks the surviving history in
//! full: the kept part of the old cluster's history, and then the new cluster's (see [`Loss`]). The
//! other pass checks the old cluster up to the disaster. That cluster has no final scans, so only
//! its violations count. V24 checks the rules that involve both clusters.

mod complication;
mod leases;

use stampede_chaos_history::restore::{GapBasis, RecoveryStep};
use stampede_chaos_history::{ReconcileRun, RestoreFacts};
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_model::{LoggedCommand, describe, order_text, series_text};
use stampede_chaos_proto::admin::recovery_command::Command;
use stampede_chaos_util::plain::plain;

use super::serials::{Claim, claims_do_not_overlap};
use crate::evidence::Loss;
use crate::evidence::loss::LostSerials;
use crate::replay::PortalModel;
use crate::{Evidence, Finding, Findings, Invariant, Replay, Violation};

/// The reasons with which a watcher's cursor from another history is refused.
const CURSOR_REFUSALS: [&str; 2] = ["POSITION_GONE", "POSITION_AHEAD"];

/// `claims` are the serials issued in the surviving history. Returns `None` if the run shows no
/// restore.
#[must_use]
pub(crate) fn loss_is_as_announced(
    evidence: &Evidence,
    replay: &Replay,
    claims: &[Claim],
) -> Option<Finding> {
    let mut finding = Finding::of(Invariant::Restore);
    let Some(loss) = &evidence.loss else {
        let (index, command) =
            replay.restore_commands.first().or_else(|| recovery_beginnings(replay).next())?;
        finding.violated(&[], Some(*index), || {
            format!("there was no restore, but the log has: {}", describe::command(command))
        });
        return Some(finding);
    };
    let all_claims: Vec<Claim> = claims.iter().copied().chain(other_claims(loss)).collect();
    finding.checked += all_claims.len() as u64;
    finding.adopt(claims_do_not_overlap(all_claims));
    complication::check(&loss.restore, &mut finding);
    kept_history_is_the_old_one(&loss.restore, &mut finding);
    log_records_the_restore(evidence, replay, &loss.restore, &mut finding);
    gaps_are_as_ordered(evidence, loss, &mut finding);
    gaps_are_as_announced(evidence, loss, &mut finding);
    lost_serials_are_in_gaps(loss, &mut finding);
    lost_serials_verify_as_such(evidence, loss, &mut finding);
    lost_cursor_is_refused(&loss.restore, &mut finding);
    steps_succeed(&loss.restore, &mut finding);
    if !loss.restore.ceilings.is_empty() && loss.open_orders.paid == 0 {
        finding.mark_inconclusive(
            "no order that was open at the recovery point got its stamps after the restore",
        );
    }
    if loss.new_issues == 0 {
        finding.mark_inconclusive("no issue was acknowledged after the restore");
    }
    Some(finding)
}

/// The serials that the discarded history and a spare cluster issued.
pub(crate) fn other_claims(loss: &Loss) -> impl Iterator<Item = Claim> {
    let spare_sales = loss.restore.spare.iter().flat_map(|spare| &spare.sales);
    loss.serials.iter().map(Claim::from).chain(spare_sales.filter_map(Claim::from_spare_sale))
}

/// Checks that both clusters have the same audit head at `kept_through`. Each audit record contains
/// the hash of the previous one, so equal heads mean equal histories.
fn kept_history_is_the_old_one(restore: &RestoreFacts, finding: &mut Finding) {
    let kept_through = restore.announced.kept_through;
    let announced = &restore.announced.kept_audit_head;
    if kept_through < restore.kept_at_least {
        finding.violated(&[], Some(kept_through), || {
            format!(
                "the restore kept the log through index {kept_through}, but its source had {}",
                restore.kept_at_least
            )
        });
    }
    for (cluster, head) in [("old", &restore.old_audit_head), ("new", &restore.new_audit_head)] {
        finding.checked += 1;
        match head {
            Some(head) if head == announced => {}
            Some(head) => finding.violated(&[], Some(kept_through), || {
                format!(
                    "the {cluster} cluster's audit record {kept_through} has the hash {head}, but \
                     {announced} was announced"
                )
            }),
            None => finding.mark_inconclusive(format!(
                "the {cluster} cluster's audit record {kept_through} was not exported"
            )),
        }
    }
}

fn recovery_beginnings(replay: &Replay) -> impl Iterator<Item = &(u64, LoggedCommand)> {
    let is_begin = |command: &LoggedCommand| {
        let LoggedCommand::Recovery(step) = command else { return false };
        matches!(**step, Command::Begin(_))
    };
    replay.recovery_starts.iter().filter(move |(_, command)| is_begin(command))
}

/// Checks that the first command after the kept history is the log's only `RecordRestore`. The
/// commands that skip serials and begin the recovery must follow before any client's command.
fn log_records_the_restore(
    evidence: &Evidence,
    replay: &Replay,
    restore: &RestoreFacts,
    finding: &mut Finding,
) {
    let announced = &restore.announced;
    let log = &evidence.log;
    let restored_at = announced.restored_at_index;
    if announced.cluster_id == announced.old_cluster_id {
        finding.violated(&[], None, || {
            format!("the restored cluster has the old id {}", announced.cluster_id)
        });
    }
    if log.entry(restored_at).is_none() {
        return finding.mark_inconclusive(format!(
            "the exported log lacks the restore's entry {restored_at}"
        ));
    }
    let is_restore_record = |(index, command): &(u64, LoggedCommand)| {
        let LoggedCommand::RecordRestore { old_cluster_id, .. } = command else { return false };
        *index == restored_at && **old_cluster_id == *announced.old_cluster_id
    };
    let is_skip =
        |(_, command): &(u64, LoggedCommand)| matches!(command, LoggedCommand::SkipSerials { .. });
    let commands = &replay.restore_commands;
    let is_as_announced = commands
        .split_first()
        .is_some_and(|(first, rest)| is_restore_record(first) && rest.iter().all(is_skip));
    let last_index = commands
        .iter()
        .chain(recovery_beginnings(replay))
        .map(|(index, _)| *index)
        .max()
        .unwrap_or(0);
    let written = announced.kept_through.saturating_add(1)..=last_index;
    let starts = replay.recovery_starts.iter().filter(|(index, _)| written.contains(index)).count();
    let since_kept: usize =
        written.filter_map(|index| log.entry(index)).map(|entry| entry.commands as usize).sum();
    finding.checked += 1;
    if !is_as_announced
        || since_kept != commands.len() + starts
        || recovery_beginnings(replay).count() > 1
    {
        finding.violated(&[], Some(restored_at), || {
            format!(
                "the kept history is not followed by the restore record at index {restored_at} \
                 and its gaps alone"
            )
        });
    }
}

/// Without serial leases, a gap ends at the floor that the operator gave. If the operator gave no
/// floor, the restore retires the series.
fn gaps_are_as_ordered(evidence: &Evidence, loss: &Loss, finding: &mut Finding) {
    let restore = &loss.restore;
    for (code, (first_number, capacity)) in &evidence.series {
        let series = series_text(*code);
        let series_end = first_number.saturating_add(*capacity);
        let ordered_end =
            restore.floors.get(&series).map_or(series_end, |floor| series_end.min(*floor));
        for gap in restore
            .announced
            .gaps
            .iter()
            .filter(|gap| gap.series == series && gap.first_number < gap.end_number)
        {
            finding.checked += 1;
            let basis = restore.bases.get(&series).copied();
            if let Some(ceiling) = restore.ceilings.get(&series) {
                leases::gap_follows_the_lease(gap, basis, *ceiling, series_end, finding);
            } else if basis == Some(GapBasis::Lease) {
                finding.violated(&[], None, || {
                    format!(
                        "the restore based {} on a lease, but the cluster had none",
                        plain(&gap)
                    )
                });
            } else if (gap.end_number, gap.sealed) != (ordered_end, ordered_end == series_end) {
                finding.violated(&[], None, || {
                    format!(
                        "the restore announced {}, but had to skip to {ordered_end}",
                        plain(&gap)
                    )
                });
            }
        }
    }
}

/// Checks that each replica has exactly the gaps that the restore announced. No other gap is
/// allowed, because the tool opens later series without one.
fn gaps_are_as_announced(evidence: &Evidence, loss: &Loss, finding: &mut Finding) {
    let restore = &loss.restore;
    for (node, scan) in evidence.distinct_scans() {
        let index = Some(scan.header.applied_index);
        for series in &scan.series {
            finding.checked += 1;
            let code = &series.series_code;
            let stored: Vec<_> =
                series.gaps.iter().map(|gap| gap.first_number..gap.end_number).collect();
            let announced: Vec<_> = restore.announced.gaps_of(code).collect();
            if stored != announced {
                finding.violated(&[], index, || {
                    format!(
                        "node {node}: the gaps of series {code} are {}, but {} \
                         were announced",
                        plain(&stored),
                        plain(&announced)
                    )
                });
            }
            // The restore need not announce an empty gap. So also check from the counters that the
            // series continues at or above its floor.
            let skipped: u64 = stored
                .iter()
                .map(|gap| gap.end.saturating_sub(gap.start))
                .fold(0, u64::saturating_add);
            let taken = [series.issued, series.voided, series.replacements]
                .into_iter()
                .fold(skipped, u64::saturating_add);
            // A sale that was put back counts both as issued and as skipped.
            let used = taken.saturating_sub(series.restored);
            let floor = restore.ceilings.get(code).or_else(|| restore.floors.get(code));
            let ordered =
                floor.map_or(series.capacity, |floor| floor.saturating_sub(series.first_number));
            let is_kept = series
                .opened
                .is_some_and(|opened| opened.log_index <= restore.announced.kept_through);
            if is_kept && used < ordered.min(series.capacity) {
                finding.violated(&[], index, || {
                    format!(
                        "node {node}: series {code} can still issue numbers that it had to skip"
                    )
                });
            }
        }
    }
}

fn lost_issues(loss: &Loss) -> impl Iterator<Item = &LostSerials> {
    loss.serials.iter().filter(|serials| serials.is_issue)
}

fn lost_serials_are_in_gaps(loss: &Loss, finding: &mut Finding) {
    if lost_issues(loss).next().is_none() {
        finding.mark_inconclusive("no acknowledged issue was lost, so none could be issued again");
    }
    for lost in lost_issues(loss) {
        finding.checked += 1;
        let series = series_text(lost.series);
        let mut gaps = loss.restore.announced.gaps_of(&series);
        let is_in_gap = gaps.any(|gap| gap.start <= lost.first && lost.end <= gap.end);
        if !is_in_gap {
            finding.violated(&[lost.op], None, || {
                format!(
                    "serial {series}/{} of the lost order {} is in no announced gap",
                    lost.first,
                    order_text(lost.order)
                )
            });
        }
    }
}

fn lost_serials_verify_as_such(evidence: &Evidence, loss: &Loss, finding: &mut Finding) {
    let codes = SerialCodes::from_hex(&evidence.facts.serial_key);
    let mut verified = 0;
    for verification in &loss.verifications {
        let Some((series, number)) =
            codes.as_ref().and_then(|codes| codes.read(&verification.code))
        else {
            continue;
        };
        let holds_it =
            |lost: &&LostSerials| lost.series == series && (lost.first..lost.end).contains(&number);
        let Some(lost) = lost_issues(loss).find(holds_it) else { continue };
        verified += 1;
        if !verification.is_in_gap {
            finding.violated(&[lost.op, verification.op], None, || {
                format!(
                    "the lost serial {}/{number} was not verified as in a gap",
                    series_text(series)
                )
            });
        }
    }
    finding.checked += verified;
    if verified == 0 {
        finding.mark_inconclusive("no lost serial was verified after the restore");
    }
}

fn lost_cursor_is_refused(restore: &RestoreFacts, finding: &mut Finding) {
    let Some(refusal) = &restore.lost_cursor else {
        return finding
            .mark_inconclusive("no cursor from the lost history got a definite response");
    };
    finding.checked += 1;
    let restored_at = restore.announced.restored_at_index;
    if !CURSOR_REFUSALS.contains(&refusal.reason.as_str())
        || refusal.restored_at_index != Some(restored_at)
    {
        finding.violated(&[], Some(restored_at), || {
            format!(
                "a cursor from the lost history was not refused with the index of the restore: \
                 {}",
                plain(&refusal)
            )
        });
    }
}

/// Checks that each documented recovery step succeeded. `reconcile` may report differences, because
/// under load the ledger has payments that the statement lacks.
fn steps_succeed(restore: &RestoreFacts, finding: &mut Finding) {
    for RecoveryStep { command, exit } in &restore.steps {
        finding.checked += 1;
        match *exit {
            Some(0) => {}
            Some(ReconcileRun::DIFFERS) if command == RecoveryStep::RECONCILE => {}
            Some(code @ (RecoveryStep::REFUSED | ReconcileRun::DIFFERS)) => {
                finding.violated(&[], None, || {
                    format!("`stampede {command}` exited with {code}; see recovery.txt")
                });
            }
            _ => finding.mark_inconclusive(format!(
                "`stampede {command}` did not finish; see recovery.txt"
            )),
        }
    }
}

/// The results of all checks on the cluster that the disaster destroyed.
#[derive(Debug)]
pub(crate) struct OldCluster {
    pub(crate) findings: Findings,
    /// Why its log is incomplete.
    pub(crate) hole: Option<String>,
    pub(crate) portals: Option<PortalModel>,
}

/// Adds the old cluster's safety violations to the `findings` of the surviving history. Also copies
/// V1's violations to V24, because a missing write is a loss that the restore did not announce.
pub(crate) fn combine(findings: &mut Findings, old: &OldCluster, kept_through: u64) {
    let durability = findings.get(Invariant::Durability).cloned().unwrap_or_default();
    for &invariant in Invariant::ALL {
        if let (Some(_), Some(old)) = (findings.get(invariant), old.findings.get(invariant)) {
            findings.add(safety_violations(old, "in the old cluster", kept_through));
        }
    }

    let mut restore = Finding::of(Invariant::Restore);
    restore.adopt(safety_violations(&durability, "beyond the announced loss", u64::MAX));
    if let Some(hole) = &old.hole {
        restore.mark_inconclusive(format!("in the old cluster: {hole}"));
    }
    findings.add(restore);
}

/// Copies the safety violations of `source`, with `prefix` before each text. A log index after
/// `last_index` is dropped, because the report can show only entries of the surviving log.
pub(crate) fn safety_violations(source: &Finding, prefix: &str, last_index: u64) -> Finding {
    let mut finding = Finding::new(&source.id, &source.name);
    for shown in source.shown.iter().filter(|shown| !shown.rule.is_objective()) {
        let copy = Violation::of(shown.rule.clone(), format!("{prefix}: {}", shown.text));
        let log_index = shown.log_index.filter(|index| *index <= last_index);
        finding.record(Violation { log_index, ..copy.citing(&shown.ops) });
    }
    finding.violations = source.safety_violations();
    finding
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::found_by;

    #[test]
    fn refused_step_is_a_violation_and_an_unfinished_one_is_inconclusive() {
        for (command, exit, expected) in [
            ("recover finish", Some(0), (0, 0)),
            ("reconcile", Some(12), (0, 0)),
            ("recover finish", Some(12), (1, 0)),
            ("recover finish", Some(5), (1, 0)),
            ("reconcile", Some(8), (0, 1)),
            ("recover status", None, (0, 1)),
        ] {
            let restore = RestoreFacts {
                steps: vec![RecoveryStep { command: command.into(), exit }],
                ..Default::default()
            };
            let finding = found_by(|it| steps_succeed(&restore, it));
            assert_eq!(finding.problems(), expected, "{command}: {exit:?}");
        }
    }
}
