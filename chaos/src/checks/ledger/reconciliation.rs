//! V7: reconciliation of the payment provider's records with the ledger.
//!
//! Each charge is a payment with the same order and amount, and each payment was charged. Each
//! payout is a settled refund with the same amount and reference, each settled refund was paid out,
//! and none is paid out twice. A payout that bounced does not count. After a restore, a payment or
//! a refund of the lost history may be missing, unless a recovery was finished.
//!
//! The module `returns` compares the fees, the reversals and the failed transfers. V30 checks the
//! refunds that the nodes paid.

use std::cell::LazyCell;

use smallvec::SmallVec;
use stampede_chaos_history::{
    Outcome, PaymentName, ProviderEvent, ProviderStep, RefundSeen, Request, Text,
};
use stampede_chaos_util::hash::{Map, Set};

use crate::case::NaturalId;
use crate::evidence::Op;
use crate::{Case, Finding, Invariant};

#[must_use]
pub(crate) fn provider_and_ledger_agree(case: &Case) -> Finding {
    let mut finding = Finding::of(Invariant::Reconciliation);
    let mut charges: Map<&PaymentName, &ProviderEvent> = case.lot.map();
    for event in case.lot.provider.iter().filter(|event| event.step == ProviderStep::ChargeAccepted)
    {
        if charges.insert(&event.payment, event).is_some() {
            let id = &event.payment.payment_id;
            finding.mark_inconclusive(format!(
                "payment {id} was charged twice under one id, which is a bug in the tool"
            ));
        }
    }
    charged_is_recorded(case, &charges, &mut finding);
    recorded_is_charged(case, &charges, &mut finding);
    deliveries_match_calls(case, &mut finding);
    super::returns::fees_and_reversals_agree(case, &mut finding);
    let paid_out = paid_out(case, &mut finding);
    paid_out_is_settled(case, &paid_out, &mut finding);
    settled_is_paid_out(case, &paid_out, &mut finding);
    finding.inconclusive_if_empty("nothing was charged and no payment was recorded")
}

fn charged_is_recorded(
    case: &Case,
    charges: &Map<&PaymentName, &ProviderEvent>,
    finding: &mut Finding,
) {
    let mut undelivered = 0;
    for (name, charge) in charges {
        let calls = case.groups.get(&NaturalId::Payment(name)).map_or(&[][..], SmallVec::as_slice);
        let accepted = || calls.iter().filter_map(|op| Some((op.accepted_at()?, op.id())));
        let ops = || accepted().map(|(_, op)| op).collect::<Vec<u64>>();
        for (node, scan, records) in case.scans() {
            finding.checked += 1;
            let id = &name.payment_id;
            let index = Some(scan.header.applied_index);
            match records.payments.get(*name) {
                Some(seen)
                    if (seen.order, seen.amount_idr) == (charge.order, charge.amount_idr) => {}
                Some(seen) => finding.violated(&ops(), index, || {
                    format!(
                        "node {node}: payment {id} was charged as {}, but recorded as {}",
                        charge.amount_idr, seen.amount_idr
                    )
                }),
                // The refusal is final, so the gateway will not send the notification again.
                None if calls.iter().any(|op| is_refused(op, charge)) => {
                    let ops: Vec<u64> = calls.iter().map(|op| op.id()).collect();
                    finding.violated(&ops, index, || {
                        format!(
                            "node {node}: payment {id} of {} is missing: it was charged, and its \
                             notification was refused",
                            charge.amount_idr
                        )
                    });
                }
                None if accepted().next().is_none() => {
                    undelivered +=
                        u64::from(is_recovered(case) || !calls.iter().any(|op| was_lost(case, op)))
                }
                None if accepted().any(|(log_index, _)| log_index <= scan.header.applied_index) => {
                    finding.violated(&ops(), index, || {
                        format!(
                            "node {node}: payment {id} of {} is missing, although it was charged \
                             and accepted",
                            charge.amount_idr
                        )
                    });
                }
                // This replica was scanned before it applied the payment. V1 reports the lag.
                None => {}
            }
        }
    }
    finding.doubt(
        undelivered,
        "charges are not in the ledger, and no notification of them was accepted",
    );
}

fn recorded_is_charged(
    case: &Case,
    charges: &Map<&PaymentName, &ProviderEvent>,
    finding: &mut Finding,
) {
    let noticed: LazyCell<Set<&PaymentName>, _> =
        LazyCell::new(|| case.lot.provider.iter().map(|event| &event.payment).collect());
    let mut uncharged = 0;
    for (node, scan, records) in case.scans() {
        for (name, seen) in records.payments.iter().filter(|(name, _)| !charges.contains_key(*name))
        {
            finding.checked += 1;
            // The charge may be in a missing part of the history, or the payment may be a clerk's
            // wrong entry that was not yet corrected.
            if case.evidence.history_is_cut
                || noticed.contains(name)
                || case.mistakes.is_left_uncorrected(seen.recorded)
            {
                uncharged += 1;
                continue;
            }
            finding.violated(&[], Some(scan.header.applied_index), || {
                format!(
                    "node {node}: payment {} is recorded, but was never charged",
                    name.payment_id
                )
            });
        }
    }
    finding.doubt(
        uncharged,
        "payments have no charge in the provider's records, which are incomplete",
    );
}

/// The reference and amount of each payout, by payment.
type PaidOut<'a> = Map<&'a PaymentName, (&'a Text, i64)>;

fn paid_out<'a>(case: &'a Case, finding: &mut Finding) -> PaidOut<'a> {
    let mut paid_out = PaidOut::default();
    for event in &case.lot.provider {
        let ProviderStep::PaidOut { reference } = &event.step else { continue };
        if super::returns::is_reversal(case, &event.payment, reference)
            || case.transfers.has_failed_at_provider(&event.payment, reference)
        {
            continue;
        }
        if paid_out.insert(&event.payment, (reference, event.amount_idr)).is_some() {
            let id = &event.payment.payment_id;
            // In a run with a recovery, the clerk pays every refund that the cluster lists. So a
            // second payout is the cluster's fault, and not the tool's.
            if case.evidence.log.recovery_began.is_some() {
                finding.violated(&[], None, || {
                    format!("the refund of payment {id} was paid out twice")
                });
                continue;
            }
            finding.mark_inconclusive(format!(
                "the refund of payment {id} was paid out twice, which is a bug in the tool"
            ));
        }
    }
    paid_out
}

fn paid_out_is_settled(case: &Case, paid_out: &PaidOut, finding: &mut Finding) {
    let mut untold = 0;
    let final_index = case.evidence.final_index();
    for (node, scan, records) in case.scans() {
        let index = Some(scan.header.applied_index);
        let is_behind = scan.header.applied_index < final_index;
        let is_kept = |name: &PaymentName| {
            is_recovered(case)
                || !case.evidence.loss.as_ref().is_some_and(|loss| loss.covers_refund(name))
        };
        for (name, (reference, amount_idr)) in paid_out.iter().filter(|(name, _)| is_kept(name)) {
            finding.checked += 1;
            let id = &name.payment_id;
            let is_settled =
                records.refunds.get(*name).is_some_and(|refund| refund.settled.is_some());
            // This replica may not have applied the settlement yet. V1 reports the lag.
            if is_behind && !is_settled {
                continue;
            }
            // If more fell due after the payout, the ledger keeps the payout as a part of the
            // refund.
            let mut parts = records.refunds.get(*name).into_iter().flat_map(RefundSeen::parts);
            if parts.any(|part| (&part.reference, part.amount_idr) == (*reference, *amount_idr)) {
                continue;
            }
            let calls =
                case.groups.get(&NaturalId::Settlement(name)).map_or(&[][..], SmallVec::as_slice);
            let has_bounced = |op: &Op| {
                let Request::SettleRefund { reference, .. } = &op.invoke.request else {
                    return false;
                };
                case.transfers.failed_at(name, reference).is_some()
            };
            let accepted: Vec<u64> = calls
                .iter()
                .filter(|op| op.accepted_at().is_some() && !has_bounced(op))
                .map(|op| op.id())
                .collect();
            match records.refunds.get(*name) {
                None => finding.violated(&accepted, index, || {
                    format!(
                        "node {node}: {amount_idr} was paid out for payment {id}, which has no \
                         refund due"
                    )
                }),
                Some(refund) if refund.amount_idr != *amount_idr => {
                    finding.violated(&accepted, index, || {
                        format!(
                            "node {node}: {amount_idr} was paid out for payment {id}, but the \
                             refund due is {}",
                            refund.amount_idr
                        )
                    })
                }
                Some(refund) => match &refund.settled {
                    Some(settled) if settled.reference == **reference => {}
                    Some(settled) => finding.violated(&accepted, index, || {
                        format!(
                            "node {node}: the refund of payment {id} was paid out as {reference}, \
                             but settled as {}",
                            settled.reference
                        )
                    }),
                    // No settlement was acknowledged, so the ledger may never have learnt of the
                    // payout. If a settlement is in the log but not in the scan, V1 reports that.
                    None if accepted.is_empty() => untold += 1,
                    None => finding.violated(&accepted, index, || {
                        format!(
                            "node {node}: the refund of payment {id} is still due after its \
                             payout and an accepted settlement"
                        )
                    }),
                },
            }
        }
    }
    finding.doubt(
        untold,
        "payouts are not settled in the ledger, and no settlement of them was accepted",
    );
}

fn settled_is_paid_out(case: &Case, paid_out: &PaidOut, finding: &mut Finding) {
    for (node, scan, records) in case.scans() {
        let index = Some(scan.header.applied_index);
        let is_unpaid =
            |name: &PaymentName| !paid_out.contains_key(name) && !case.transfers.is_automatic(name);
        for (name, refund) in records.refunds.iter().filter(|(name, _)| is_unpaid(name)) {
            finding.checked += 1;
            if let Some(part) = refund.parts().first() {
                finding.violated(&[], index, || {
                    format!(
                        "node {node}: a part of the refund of payment {} is settled as {}, but \
                         was never paid out",
                        name.payment_id, part.reference
                    )
                });
            }
            let Some(settled) = &refund.settled else { continue };
            // A reversal at the gateway may have paid the refund. `returns` checks reversals.
            let mut reversals =
                records.payments.get(name).into_iter().flat_map(|payment| &payment.reversals);
            if reversals.any(|reversal| {
                reversal.place == settled.place && reversal.effect.amount_idr >= refund.amount_idr
            }) {
                continue;
            }
            // The ledger may never have learnt of the failure. If it acknowledged the failure and
            // then lost it, V1 reports that.
            if case.transfers.has_failed_at_provider(name, &settled.reference) {
                finding.mark_inconclusive("payouts that bounced are still settled in the ledger");
                continue;
            }
            if case.evidence.history_is_cut || case.mistakes.is_left_uncorrected(settled.place) {
                finding.mark_inconclusive(
                    "settled refunds have no payout in the provider's records, which are \
                     incomplete",
                );
                continue;
            }
            let id = &name.payment_id;
            finding.violated(&[], index, || {
                format!(
                    "node {node}: the refund of payment {id} is settled, but was never paid out"
                )
            });
        }
    }
}

/// The provider's record of each delivery must match the response to that call. Otherwise the
/// tool's two records disagree.
fn deliveries_match_calls(case: &Case, finding: &mut Finding) {
    let by_id: Map<u64, &Op> = case.lot.ops.iter().map(|op| (op.id(), op)).collect();
    for event in &case.lot.provider {
        let ProviderStep::NoticeAnswered { op, accepted, .. } = event.step else { continue };
        finding.checked += 1;
        let was_accepted = |call: &Op| call.accepted_at().is_some() || was_lost(case, call);
        if by_id
            .get(&op.0)
            .is_none_or(|call| was_accepted(call) != accepted && !accepted_late(call, accepted))
        {
            let id = &event.payment.payment_id;
            let record =
                format!("the provider's record of notification {id} (accepted: {accepted})");
            finding.mark_inconclusive(format!(
                "{record} contradicts op {}, which is a bug in the tool",
                op.0
            ));
        }
    }
}

/// Whether the lost payments and payouts have been entered again.
const fn is_recovered(case: &Case) -> bool {
    case.evidence.log.recovery_finished.is_some()
}

/// Whether the call was accepted in the history that a restore lost.
fn was_lost(case: &Case, op: &Op) -> bool {
    case.evidence.loss.as_ref().is_some_and(|loss| loss.covers_write(op.id()))
}

/// Whether `op` is this charge's notification and was refused. A different order or amount under
/// the same id is rightly refused.
fn is_refused(op: &Op, charge: &ProviderEvent) -> bool {
    let Request::RecordPayment { order, amount_idr, .. } = op.invoke.request else { return false };
    let is_refusal =
        matches!(op.known().map(|answer| &answer.outcome), Some(Outcome::Refused { .. }));
    is_refusal && (order, amount_idr) == (charge.order, charge.amount_idr)
}

/// Whether the provider recorded the delivery as not accepted, and a response arrived only after
/// the call was given up.
fn accepted_late(op: &Op, accepted: bool) -> bool {
    !accepted && op.known().is_some_and(|answer| answer.is_late)
}

#[cfg(test)]
mod tests;
