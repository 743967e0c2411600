//! V29: the recovery after a restore, as buyers, portals and the provider see it.
//!
//! The other checks treat a write that the restore lost as *not done*. Here every acknowledged
//! write counts, because a lost code is still printed on its document, and the buyer still has a
//! lost payout. This check does not use the model. It reads the log only for the indexes between
//! which the recovery was open.

mod observed;
#[cfg(test)]
mod tests;

use std::io;
use std::ops::Range;

use serde::Deserialize;
use stampede_chaos_history::{
    DelimitedReader, Digest, HistoryReader, OrderId, OrderState, Record, RunFolder, Text, wire,
};
use stampede_chaos_model::order_text;
use stampede_chaos_proto::admin::ScanLedgerResponse;
use stampede_chaos_proto::admin::scan_ledger_response::Item;
use stampede_chaos_util::hash::{Map, Set};

use self::observed::{Observed, Stamped};
use crate::{Evidence, Finding, Invariant};

/// The part of the output of `stampede recover status` that is checked.
#[derive(Debug, Clone, Copy, Deserialize)]
struct ReportedLoss {
    certain_loss_idr: i64,
    possible_loss_idr: i64,
}

/// The evidence about the recovery that does not come from calls.
struct Ending {
    /// The log indexes at which the recovery was open.
    open: Range<u64>,
    /// The state of each order in a final scan.
    orders: Option<Map<OrderId, OrderState>>,
    reported: Option<ReportedLoss>,
}

/// Returns `None` unless the run had a restore that began a recovery.
pub(crate) fn clients_lose_nothing_twice(
    folder: &RunFolder,
    evidence: &Evidence,
) -> Option<Finding> {
    let loss = evidence.loss.as_ref()?;
    let log = &evidence.log;
    let open = log.recovery_began?..log.recovery_finished.unwrap_or(u64::MAX);
    let records = HistoryReader::readable(&folder.history());
    // In a stopped run, later responses may follow an end of the recovery that the log lacks.
    let records = records.take_while(|record| {
        let (Record::Return(answer) | Record::LateReturn(answer)) = record else { return true };
        answer.at_ns <= evidence.last_ns
    });
    let observed = Observed::new(records, loss.restore.restored_ns, loss.kept_through());
    let furthest = evidence.furthest_scan();
    let orders = furthest.and_then(|(node, _)| order_states(folder, *node).ok());
    let reported = std::fs::read(folder.recovery_status())
        .ok()
        .and_then(|json| serde_json::from_slice(&json).ok());
    Some(check(&observed, &Ending { open, orders, reported }))
}

fn order_states(folder: &RunFolder, node: u16) -> io::Result<Map<OrderId, OrderState>> {
    let mut states = Map::default();
    for message in DelimitedReader::<ScanLedgerResponse>::open(&folder.scan(node))? {
        if let Some(Item::Order(order)) = message?.item {
            states.extend(wire::order(&order).map(|seen| (seen.order, seen.state)));
        }
    }
    Ok(states)
}

fn check(seen: &Observed, ending: &Ending) -> Finding {
    let mut finding = Finding::of(Invariant::AfterRestore);
    no_code_is_on_two_documents(seen, &mut finding);
    lost_documents_verify(seen, &mut finding);
    no_money_leaves_while_open(seen, &ending.open, &mut finding);
    no_refund_is_paid_twice(seen, &mut finding);
    lost_reversals_are_recorded(seen, &ending.open, &mut finding);
    early_payments_end_in_stamps(seen, ending, &mut finding);
    loss_is_reported(seen, ending.reported, &mut finding);
    let coverage = [
        (seen.stampings.iter().any(|stamped| stamped.is_lost), "no acknowledged stamping was lost"),
        (seen.voids.iter().any(|void| void.is_lost), "no acknowledged void was lost"),
        (
            seen.has_automatic_payouts
                || seen.settlements.iter().any(|settlement| settlement.is_lost),
            "no acknowledged settlement was lost",
        ),
        (ending.open.end < u64::MAX, "the recovery was not finished"),
    ];
    for (is_covered, why) in coverage {
        if !is_covered {
            finding.mark_inconclusive(why);
        }
    }
    finding.conclude()
}

fn no_code_is_on_two_documents(seen: &Observed, finding: &mut Finding) {
    let mut first_of: Map<&Text, &Stamped> = Map::default();
    for stamped in &seen.stampings {
        finding.checked += 1;
        let first = *first_of.entry(&stamped.code).or_insert(stamped);
        if first.document != stamped.document {
            finding.violated(&[first.op, stamped.op], None, || {
                format!("code {} was acknowledged for two documents", stamped.code)
            });
        }
    }
}

fn lost_documents_verify(seen: &Observed, finding: &mut Finding) {
    for (op, reason) in &seen.refused_receipts {
        finding.violated(&[*op], None, || {
            format!("the receipt of an acknowledged write was refused with {reason}")
        });
    }
    let mut verified = 0;
    for verification in &seen.verifications {
        let Some(redeemed) = seen.redeemed.get(&(verification.code.clone(), verification.document))
        else {
            continue;
        };
        if verification.sent_ns <= redeemed.answered_ns {
            continue;
        }
        verified += 1;
        if verification.matches != Some(redeemed.order) {
            finding.violated(&[redeemed.op, verification.op], None, || {
                format!(
                    "after its receipt, the document with code {} does not verify as stamped and \
                     matching",
                    verification.code
                )
            });
        }
    }
    finding.checked += verified;
    if verified == 0 {
        finding.mark_inconclusive("no lost document was verified after its receipt");
    }
}

fn no_money_leaves_while_open(seen: &Observed, open: &Range<u64>, finding: &mut Finding) {
    let lost = seen.stampings.iter().filter(|stamped| stamped.is_lost);
    let with_lost_document: Map<OrderId, u64> =
        lost.map(|stamped| (stamped.order, stamped.op)).collect();
    finding.checked += (seen.voids.len() + seen.settlements.len()) as u64;
    for void in seen.voids.iter().filter(|void| void.was_executed_in(open)) {
        if let Some(stamping) = with_lost_document.get(&void.subject) {
            finding.violated(&[*stamping, void.op], Some(void.log_index), || {
                let order = order_text(void.subject);
                format!(
                    "order {order} has a stamp on a lost document, but a void refunded it while \
                     the recovery was open"
                )
            });
        }
    }
    for settlement in seen.settlements.iter().filter(|settlement| settlement.was_executed_in(open))
    {
        finding.violated(&[settlement.op], Some(settlement.log_index), || {
            format!(
                "the refund of payment {} was settled before the payouts were reconciled",
                settlement.subject.payment_id
            )
        });
    }
}

/// A payment may have several payouts only if their sum does not exceed the amount charged.
fn no_refund_is_paid_twice(seen: &Observed, finding: &mut Finding) {
    for (payment, booked) in seen.books.iter().filter(|(_, booked)| !booked.payouts.is_empty()) {
        finding.checked += 1;
        if booked.payouts.len() > 1 && booked.paid_out_idr() > booked.charged_idr {
            let id = &payment.payment_id;
            let charged_idr = booked.charged_idr;
            let paid_out_idr = booked.paid_out_idr();
            finding.violated(&[], None, || {
                format!(
                    "payment {id} of {charged_idr} was refunded twice, with {paid_out_idr} in all"
                )
            });
        }
    }
}

/// Checks that each lost reversal was recorded again before the recovery released the refunds.
/// Otherwise its buyer could get the money twice. V7 compares the amounts with the provider's.
fn lost_reversals_are_recorded(seen: &Observed, open: &Range<u64>, finding: &mut Finding) {
    let is_finished = open.end < u64::MAX;
    if !is_finished {
        return;
    }

    let (lost, surviving): (Vec<_>, Vec<_>) =
        seen.reversals.iter().partition(|reversal| reversal.is_lost);
    let in_time = surviving.iter().filter(|reversal| reversal.log_index <= open.end);
    let recorded: Set<_> = in_time.map(|reversal| &reversal.subject).collect();

    finding.checked += lost.len() as u64;
    for reversal in lost.iter().filter(|reversal| !recorded.contains(&reversal.subject)) {
        let (payment, reference) = &reversal.subject;
        finding.violated(&[reversal.op], None, || {
            format!(
                "the restore lost reversal {reference} of payment {}, and the recovery did not \
                 record it again",
                payment.payment_id
            )
        });
    }
}

/// Checks that a payment which arrived before its lost order was placed again still leads to
/// stamps. It is also fine if the buyer cancelled the order, or if another payment issued the
/// order. A payment that the lost history refunded in full is exempt.
fn early_payments_end_in_stamps(seen: &Observed, ending: &Ending, finding: &mut Finding) {
    let Some(orders) = &ending.orders else {
        return finding.mark_inconclusive("no replica was scanned");
    };
    let mut early = 0;
    for payment in
        seen.unknown_order_payments.iter().filter(|payment| payment.was_executed_in(&ending.open))
    {
        let (order, price_idr) = payment.subject;
        let is_placed = |placed: &&observed::Write<i64>| {
            placed.subject == price_idr && placed.was_executed_in(&ending.open)
        };
        let Some(placed) = seen.placings.get(&order).filter(is_placed) else { continue };
        early += 1;
        if seen.refunded_before.contains(&payment.subject) {
            continue;
        }
        if !matches!(
            orders.get(&order),
            Some(OrderState::Issued | OrderState::Voided | OrderState::Cancelled)
        ) {
            finding.violated(&[payment.op, placed.op], Some(placed.log_index), || {
                format!(
                    "a payment arrived ahead of order {}, which was placed again but never issued",
                    order_text(order)
                )
            });
        }
    }
    finding.checked += early;
    if early == 0 {
        finding.mark_inconclusive("no payment arrived ahead of its order");
    }
}

/// Checks the loss that `stampede recover status` reports.
///
/// The real loss is the value of the buyers' stamped documents and payouts, minus what they paid.
/// The certain and possible losses together must cover it. The certain loss alone must cover the
/// documents that the new cluster knows in excess of their order's quantity.
fn loss_is_reported(seen: &Observed, reported: Option<ReportedLoss>, finding: &mut Finding) {
    let Some(ReportedLoss { certain_loss_idr, possible_loss_idr }) = reported else {
        return finding.mark_inconclusive("the run has no output of `stampede recover status`");
    };
    let mut documents: Map<OrderId, [Set<Digest>; 2]> = Map::default();
    for stamped in &seen.stampings {
        let [all, known] = documents.entry(stamped.order).or_default();
        all.insert(stamped.document);
        let is_known = !stamped.is_lost
            || seen.redeemed.contains_key(&(stamped.code.clone(), stamped.document));
        known.extend(is_known.then_some(stamped.document));
    }
    let mut kept_idr: Map<OrderId, i64> = Map::default();
    for booked in seen.books.values() {
        *kept_idr.entry(booked.order).or_default() += booked.charged_idr - booked.paid_out_idr();
    }
    let mut real_idr = 0;
    let mut known_idr = 0;
    for (order, documents) in &documents {
        let Some((quantity, face_value_idr)) = seen.terms.get(order) else { continue };
        let [all, known] = documents
            .each_ref()
            .map(|documents| i64::try_from(documents.len()).unwrap_or_default());
        let stamped_idr = all * face_value_idr;
        let surplus_documents = (known - quantity).max(0);
        real_idr += (stamped_idr - kept_idr.get(order).unwrap_or(&0)).max(0);
        known_idr += surplus_documents * face_value_idr;
    }
    finding.checked += 2;
    if real_idr > certain_loss_idr.saturating_add(possible_loss_idr) {
        finding.violated(&[], None, || {
            format!(
                "{real_idr} was lost, but only {certain_loss_idr} was reported as certain and \
                 {possible_loss_idr} as possible"
            )
        });
    }
    if known_idr > certain_loss_idr {
        finding.violated(&[], None, || {
            format!(
                "the receipts show a loss of {known_idr}, but only {certain_loss_idr} was \
                 reported as certain"
            )
        });
    }
}
