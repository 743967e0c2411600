//! The checks of a live drill beyond its own ledger: the real ledger's totals (V26), and the
//! requests of earlier drills (V27).
//!
//! The drill sees no real record and no real command, only how many commands each entry has for
//! other ledgers. [`narrowed`] states what that leaves unchecked.

use std::fmt;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::{EarlierRun, LedgerTotals, RealTotals, Retried};
use stampede_chaos_util::plain::{differing, plain};

use super::{Evidence, Finding, Invariant};

/// A statement of what a live drill cannot check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Narrowed {
    /// Ids of the invariants.
    pub checks: Vec<String>,
    pub why: String,
}

impl fmt::Display for Narrowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.checks.join(" "), self.why)
    }
}

/// Empty unless the run was a live drill.
#[must_use]
pub(crate) fn narrowed(evidence: &Evidence, findings: &[Finding]) -> Vec<Narrowed> {
    use Invariant::{
        DiskFaults, EarlierRuns, Expiry, Notifications, RaftSafety, RealLedger, ReplicasAgree,
        UnknownsResolve, WatchStream,
    };
    let Some(live) = evidence.facts.live else { return Vec::new() };
    let limitation = |checks: &[Invariant], why: String| Narrowed {
        checks: checks.iter().map(|it| it.id().to_owned()).collect(),
        why,
    };
    let checks_records = |it: &Invariant| {
        *it <= UnknownsResolve || matches!(it, Notifications | Expiry | WatchStream)
    };
    let record_checks: Vec<Invariant> = findings
        .iter()
        .filter_map(|it| Invariant::from_id(&it.id))
        .filter(checks_records)
        .collect();
    let others: u64 =
        evidence.log.outlines().iter().map(|entry| u64::from(entry.other_commands)).sum();
    let mut narrowed = vec![
        limitation(
            &record_checks,
            "checked in full on the drill's own ledger only, because a drill reads no real record"
                .into(),
        ),
        limitation(
            &[ReplicasAgree],
            "the digests cover all ledgers, but were not recomputed, because the real one is not \
             scanned"
                .into(),
        ),
        limitation(
            &[RaftSafety],
            format!(
                "logs were compared from index {}, without the commands of other ledgers",
                live.first_index
            ),
        ),
        limitation(
            &[DiskFaults],
            "the tool cannot see the exit codes of nodes that it did not start".into(),
        ),
    ];
    if live.skips_webhooks {
        narrowed.push(limitation(
            &[Notifications],
            "no notification was sent to the webhook port".into(),
        ));
    }
    if others > 0 {
        let why = format!(
            "{others} commands of other ledgers ran meanwhile, so a trace of the drill shows only \
             if it exceeds them"
        );
        narrowed.push(limitation(&[RealLedger], why));
    }
    if evidence.earlier_runs.as_ref().is_some_and(Vec::is_empty) {
        narrowed.push(limitation(
            &[EarlierRuns],
            "not checked, because the cluster has no earlier drill".into(),
        ));
    }
    narrowed
}

/// V26. `None` unless the run was a live drill.
#[must_use]
pub(crate) fn real_totals_move_as_they_may(evidence: &Evidence) -> Option<Finding> {
    evidence.facts.live?;
    let mut finding = Finding::of(Invariant::RealLedger);
    let mut samples: Vec<&RealTotals> = evidence.real_totals.iter().collect();
    samples.sort_by_key(|sample| sample.log_index);
    for RealTotals { node, log_index, totals, .. } in &samples {
        finding.checked += 1;
        if totals.unaccounted_idr() != 0 {
            finding.violated(&[], Some(*log_index), || {
                format!("node {node}: the real totals do not balance: {}", plain(&totals))
            });
        }
    }
    for (before, after) in samples.iter().zip(samples.iter().skip(1)) {
        // A lagging node may report an index from before the exported log.
        let entries = if before.log_index == after.log_index {
            Some(&[][..])
        } else {
            evidence.log.between(before.log_index, after.log_index)
        };
        let commands = entries
            .map(|entries| entries.iter().map(|entry| u64::from(entry.other_commands)).sum());
        if let Some(fault) = wrong_move(&before.totals, &after.totals, commands) {
            finding.violated(&[], Some(after.log_index), || {
                let [from, to] = [before, after]
                    .map(|sample| format!("index {} on node {}", sample.log_index, sample.node));
                format!("from {from} to {to}, {fault}")
            });
        }
    }
    if let Some(hole) = &evidence.log.hole {
        finding.mark_inconclusive(hole.clone());
    }
    Some(finding.inconclusive_if_empty("no node reported the real ledger's totals"))
}

/// `commands` is the number of commands that may have changed the totals, if it is known.
fn wrong_move(
    before: &LedgerTotals,
    after: &LedgerTotals,
    commands: Option<u64>,
) -> Option<String> {
    if commands == Some(0) && before != after {
        return Some(format!(
            "the real totals changed without a real command, from {} to {}",
            differing(&before, &after),
            differing(&after, &before)
        ));
    }
    for ((name, was, step), (_, is, _)) in counts(before).into_iter().zip(counts(after)) {
        if is < was {
            return Some(format!("the real count of {name} fell from {was} to {is}"));
        }
        if let (Step::One, Some(commands)) = (step, commands)
            && is - was > commands.into()
        {
            return Some(format!(
                "the real count of {name} rose from {was} to {is} with only {commands} real \
                 commands"
            ));
        }
    }
    // A failed transfer moves money from refunded back to due, so only the sum of the two is
    // checked.
    let owed = |totals: &LedgerTotals| totals.refunded_idr.saturating_add(totals.refund_due_idr);
    let money = [
        ("received", before.received_idr, after.received_idr),
        ("refunded or due", owed(before), owed(after)),
    ];
    let (name, was, is) = money
        .into_iter()
        .find(|(_, was, is)| is < was && before.corrections == after.corrections)?;
    Some(format!("the real money {name} fell from {was} to {is} without a correction"))
}

/// How far one command can raise a count.
#[derive(Clone, Copy)]
enum Step {
    One,
    Any,
}

/// The counts that never fall. The count of a single state can fall, for example when an issued
/// order is voided. So such a state is counted together with the states that can follow it.
fn counts(totals: &LedgerTotals) -> [(&'static str, u128, Step); 13] {
    let sum = |counts: &[u64]| counts.iter().copied().map(u128::from).sum();
    let LedgerTotals {
        orders_awaiting_payment,
        orders_issued,
        orders_cancelled,
        orders_expired,
        orders_voided,
        ..
    } = *totals;
    [
        (
            "orders",
            sum(&[
                orders_awaiting_payment,
                orders_issued,
                orders_cancelled,
                orders_expired,
                orders_voided,
            ]),
            Step::One,
        ),
        ("issued or voided orders", sum(&[orders_issued, orders_voided]), Step::One),
        ("cancelled orders", orders_cancelled.into(), Step::One),
        ("voided orders", orders_voided.into(), Step::One),
        (
            "issued or voided serials",
            sum(&[totals.serials_issued, totals.serials_voided]),
            Step::Any,
        ),
        ("voided serials", totals.serials_voided.into(), Step::Any),
        ("stampings", totals.stampings.into(), Step::One),
        ("applied payments", totals.payments_applied.into(), Step::One),
        ("payments that issued nothing", totals.payments_refund_due.into(), Step::One),
        ("settled refunds", totals.refunds_settled.into(), Step::One),
        ("reversals", totals.reversals.into(), Step::One),
        ("corrections", totals.corrections.into(), Step::One),
        ("policies", totals.policy_version.into(), Step::One),
    ]
}

/// V27. `None` unless the run was a live drill of a cluster that was drilled before.
#[must_use]
pub(crate) fn earlier_requests_are_replayed(evidence: &Evidence) -> Option<Finding> {
    evidence.facts.live?;
    let mut finding = Finding::of(Invariant::EarlierRuns);
    let Some(runs) = &evidence.earlier_runs else {
        finding.mark_inconclusive("earlier-runs.json is missing or damaged");
        return Some(finding);
    };
    for EarlierRun { drill_id, registered, found, retried } in runs {
        finding.checked += 1 + retried.len() as u64;
        if found != registered {
            finding.violated(&[], None, || {
                format!("the first payments and orders of drill {drill_id} are not as it left them")
            });
        }
        for Retried { request, first, again } in
            retried.iter().filter(|retried| retried.first != retried.again)
        {
            finding.violated(&[], None, || {
                format!("drill {drill_id}: {request} was answered \"{first}\", and now \"{again}\"")
            });
        }
    }
    (!runs.is_empty()).then_some(finding)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refunded_money_may_only_become_due_again() {
        let before =
            LedgerTotals { refunded_idr: 100, refunds_settled: 1, ..LedgerTotals::default() };
        let bounced =
            LedgerTotals { refunded_idr: 0, refund_due_idr: 100, refunds_due: 1, ..before };
        assert_eq!(wrong_move(&before, &bounced, Some(1)), None);
        let kept = LedgerTotals { refund_due_idr: 99, held_idr: 1, ..bounced };
        assert!(
            wrong_move(&before, &kept, Some(1))
                .unwrap()
                .contains("refunded or due fell from 100 to 99")
        );
    }
}
