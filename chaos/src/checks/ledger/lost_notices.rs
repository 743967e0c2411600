//! V25: a buyer whose payment notification was lost gets stamps or a refund from reconciliation,
//! and a second reconciliation has no effect.
//!
//! It applies only to a scenario that can lose notifications. V7 compares each recovered payment
//! with its charge.

use stampede_chaos_history::{ProviderStep, ReconcileRun};
use stampede_chaos_model::{Answer, describe};

use crate::evidence::Command;
use crate::failures_2024::has_stamps_or_money;
use crate::{Case, Evidence, Finding, Invariant};

fn finding() -> Finding {
    Finding::of(Invariant::LostNotices)
}

/// The number of the shard's payments that reconciliation recorded.
#[must_use]
pub(crate) fn recovered(case: &Case) -> u64 {
    let Some(runs) = &case.evidence.facts.reconciliations else { return 0 };
    let is_recovered = |Command { place, reply, .. }: &&Command| {
        matches!(reply.answer, Answer::Recorded { .. })
            && !reply.replayed
            && runs.iter().any(|run| run.wrote(place.log_index))
    };
    case.lot.commands.iter().filter(is_recovered).count() as u64
}

#[must_use]
pub(crate) fn lost_notices_are_recovered(case: &Case) -> Option<Finding> {
    let runs = case.evidence.facts.reconciliations.as_ref()?;
    let mut finding = finding();
    // A missing payment is a violation once a reconciliation has finished, or if the scenario runs
    // no reconciliation at all.
    let has_had_its_chance = !case.evidence.history_is_cut
        && (runs.is_empty() || runs.iter().any(ReconcileRun::is_complete));
    let last_index =
        runs.iter().map(|run| run.through_index).fold(case.evidence.final_index(), u64::max);
    for lost in case.lot.provider.iter().filter(|event| event.step == ProviderStep::NoticeLost) {
        // V1 reports a replica that was scanned too early.
        for (node, _, records) in
            case.scans().filter(|(_, scan, _)| scan.header.applied_index >= last_index)
        {
            finding.checked += 1;
            if has_stamps_or_money(records, &lost.payment) {
                continue;
            }
            if has_had_its_chance {
                let id = &lost.payment.payment_id;
                let amount_idr = lost.amount_idr;
                finding.violated(&[], Some(last_index), || {
                    format!(
                        "node {node}: payment {id} of {amount_idr} was charged, but its buyer has \
                         neither stamps nor a refund"
                    )
                });
            } else {
                finding.doubt(
                    1,
                    "lost payments are not in the ledger, and no reconciliation finished",
                );
            }
        }
    }
    let repeats = || runs.iter().skip_while(|run| !run.is_complete()).skip(1);
    for command in case
        .lot
        .commands
        .iter()
        .filter(|command| repeats().any(|run| run.wrote(command.place.log_index)))
    {
        finding.violated(&[], Some(command.place.log_index), || {
            format!(
                "a repeated reconciliation wrote to the log: {}",
                describe::request(&command.request)
            )
        });
    }
    Some(finding)
}

/// Checks that each run of `stampede reconcile` ends without a difference, and that at least one
/// payment was recovered.
#[must_use]
pub(crate) fn reconciliation_completes(evidence: &Evidence, recovered: u64) -> Option<Finding> {
    let mut finding = finding();
    for (nth, run) in (1..).zip(evidence.facts.reconciliations.as_ref()?) {
        finding.checked += 1;
        match run.exit {
            Some(0) => {}
            Some(ReconcileRun::DIFFERS) => finding.violated(&[], Some(run.through_index), || {
                format!(
                    "reconciliation {nth} left differences between the statement and the ledger"
                )
            }),
            _ => finding.mark_inconclusive(format!("reconciliation {nth} did not finish")),
        }
    }
    if recovered == 0 {
        finding
            .mark_inconclusive("there was nothing to check: reconciliation recovered no payment");
    }
    Some(finding)
}
