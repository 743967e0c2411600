//! V6: the money totals balance at every observed index, so no money was lost or created.

use stampede_chaos_history::{
    CorrectionSeen, LedgerTotals, OrderState, PaymentOutcome, PaymentSeen, undone_reversals, wire,
    withdrawn_idr,
};
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::plain::differing;

use super::reversals::given_idr;
use crate::evidence::ScanRecords;
use crate::{Case, Evidence, Finding, Invariant, Replay};

/// The sums over the records of each scan, by node. The policy version is not included.
#[derive(Debug, Default)]
pub(crate) struct Sums(Map<u16, LedgerTotals>);

impl Sums {
    #[must_use]
    pub(crate) fn of(case: &Case) -> Self {
        Self(case.scans().map(|(node, _, records)| (node, count(records))).collect())
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (node, totals) in &other.0 {
            add_all(self.0.entry(*node).or_default(), totals);
        }
    }
}

#[must_use]
pub(crate) fn money_adds_up(evidence: &Evidence, replay: &Replay, sums: &Sums) -> Finding {
    let mut finding = Finding::of(Invariant::MoneyBalances);
    if let Some(hole) = &evidence.log.hole {
        finding.mark_inconclusive(hole.clone());
    }
    if let Some(index) = replay.unbalanced_at {
        finding
            .violated(&[], Some(index), || "the totals of the replayed log do not balance".into());
    }
    let samples = evidence
        .statuses
        .iter()
        .filter_map(|sample| Some((sample.node, sample.applied_index, sample.totals?)));
    let scans = evidence.scans.iter().filter_map(|(node, scan)| {
        Some((*node, scan.header.applied_index, wire::totals(scan.header.totals.as_ref()?)))
    });
    for (node, index, totals) in samples.chain(scans) {
        if evidence.log.entry(index).is_none() && (index > 0 || evidence.log.hole.is_some()) {
            continue;
        }
        finding.checked += 1;
        if let Some(expected) = replay.totals_at(index)
            && *expected != totals
        {
            finding.violated(&[], Some(index), || {
                format!(
                    "node {node}: the totals have {}, but the log gives {}",
                    differing(&totals, expected),
                    differing(expected, &totals)
                )
            });
        } else if !balances(&totals) {
            finding.violated(&[], Some(index), || {
                let unaccounted_idr = totals.unaccounted_idr();
                format!("node {node}: the totals are out of balance by {unaccounted_idr} IDR")
            });
        }
    }
    for (node, scan) in &evidence.scans {
        finding.checked += 1;
        let mut counted = sums.0.get(&scan.kept_as).copied().unwrap_or_default();
        counted.policy_version =
            scan.policies.iter().map(|policy| policy.version).max().unwrap_or(0);
        let kept = scan.header.totals.as_ref().map(wire::totals);

        // The scan has no record of a settlement whose refund fell due again. So the number of
        // those settlements comes from the log.
        let surplus =
            kept.map_or(0, |kept| kept.refunds_settled.saturating_sub(counted.refunds_settled));
        if let Some(reopened) = replay.reopened.get(&scan.header.applied_index) {
            counted.refunds_settled += reopened;
        } else if surplus > 0 {
            counted.refunds_settled += surplus;
            finding.mark_inconclusive(format!(
                "node {node}: the exported log is too short to explain {surplus} settlements"
            ));
        }

        if kept != Some(counted) {
            let index = Some(scan.header.applied_index);
            finding.violated(&[], index, || {
                format!(
                    "node {node}: its records sum to {}, but its stored totals have {}",
                    differing(&counted, &kept),
                    differing(&kept, &counted)
                )
            });
        }
    }
    finding.adopt(replay.books.clone());
    finding.inconclusive_if_empty("no totals were sampled")
}

fn balances(totals: &LedgerTotals) -> bool {
    totals.unaccounted_idr() == 0
}

/// Adds a payment to the totals. No record stores how much of a payment remains as a fee or as held
/// money. That remainder is the amount paid, minus what the buyer has in valid stamps and in money.
fn count_payment(totals: &mut LedgerTotals, records: &ScanRecords, payment: &PaymentSeen) {
    add(&mut totals.received_idr, payment.amount_idr);
    add(&mut totals.reversed_idr, withdrawn_idr(&payment.reversals));
    add(&mut totals.lost_idr, payment.lost_idr);
    totals.reversals +=
        (payment.reversals.len() + undone_reversals(&payment.failures).count()) as u64;
    if payment.outcome != PaymentOutcome::Applied {
        totals.payments_refund_due += 1;
        return;
    }
    totals.payments_applied += 1;
    let left_idr = payment.amount_idr.wrapping_sub(given_idr(records, payment)).max(0);
    let fees_idr = left_idr.min(payment.fee_idr);
    add(&mut totals.fees_idr, fees_idr);
    add(&mut totals.held_idr, left_idr.wrapping_sub(fees_idr));
}

/// Adds a correction to the totals. The corrected entry's amount is no longer in the sums, but the
/// entry still counts in the number of payments or settlements.
fn count_correction(totals: &mut LedgerTotals, correction: &CorrectionSeen) {
    totals.corrections += 1;
    // Such a correction removes no entry, and the payment's record has the loss.
    if correction.is_paid_twice() {
        return;
    }
    add(&mut totals.lost_idr, correction.loss_idr);
    match correction.outcome {
        None => totals.refunds_settled += 1,
        Some(PaymentOutcome::Applied) => totals.payments_applied += 1,
        Some(_) => totals.payments_refund_due += 1,
    }
}

fn count(records: &ScanRecords) -> LedgerTotals {
    let mut totals =
        LedgerTotals { stampings: records.stampings.len() as u64, ..LedgerTotals::default() };
    for order in records.orders.values() {
        let state = match order.state {
            OrderState::AwaitingPayment => &mut totals.orders_awaiting_payment,
            OrderState::Issued => &mut totals.orders_issued,
            OrderState::Cancelled => &mut totals.orders_cancelled,
            OrderState::Expired => &mut totals.orders_expired,
            OrderState::Voided => &mut totals.orders_voided,
        };
        *state += 1;
        let quantity = order.serials.as_ref().map_or(0, |serials| u64::from(serials.quantity));
        if matches!(order.state, OrderState::Issued | OrderState::Voided) {
            totals.serials_issued += u64::from(order.valid_stamps());
            totals.serials_voided += quantity - u64::from(order.valid_stamps());
            add(&mut totals.issued_value_idr, order.valid_value_idr());
        }
    }
    records.payments.values().for_each(|payment| count_payment(&mut totals, records, payment));
    records.corrections.values().for_each(|correction| count_correction(&mut totals, correction));
    for refund in records.refunds.values() {
        add(&mut totals.refunded_idr, refund.returned_idr);
        if refund.settled.is_some() {
            totals.refunds_settled += 1;
            add(&mut totals.refunded_idr, refund.amount_idr);
        } else {
            totals.refunds_due += 1;
            add(&mut totals.refund_due_idr, refund.amount_idr);
        }
    }
    totals
}

fn add_all(sums: &mut LedgerTotals, more: &LedgerTotals) {
    sums.orders_awaiting_payment += more.orders_awaiting_payment;
    sums.orders_issued += more.orders_issued;
    sums.orders_cancelled += more.orders_cancelled;
    sums.orders_expired += more.orders_expired;
    sums.orders_voided += more.orders_voided;
    sums.serials_issued += more.serials_issued;
    sums.serials_voided += more.serials_voided;
    sums.stampings += more.stampings;
    sums.payments_applied += more.payments_applied;
    sums.payments_refund_due += more.payments_refund_due;
    sums.refunds_due += more.refunds_due;
    sums.refunds_settled += more.refunds_settled;
    sums.reversals += more.reversals;
    sums.corrections += more.corrections;
    add(&mut sums.fees_idr, more.fees_idr);
    add(&mut sums.reversed_idr, more.reversed_idr);
    add(&mut sums.lost_idr, more.lost_idr);
    add(&mut sums.received_idr, more.received_idr);
    add(&mut sums.issued_value_idr, more.issued_value_idr);
    add(&mut sums.held_idr, more.held_idr);
    add(&mut sums.refund_due_idr, more.refund_due_idr);
    add(&mut sums.refunded_idr, more.refunded_idr);
}

/// Absurd amounts in a corrupted ledger must not panic the checker. A wrapped sum still differs
/// from the stored total.
const fn add(sum: &mut i64, amount_idr: i64) {
    *sum = sum.wrapping_add(amount_idr);
}

#[cfg(test)]
mod tests;
