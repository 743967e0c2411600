//! V1: every acknowledged write is in the final scan of every replica, and every scanned record
//! matches the replayed log. The second part catches records that were lost, changed or invented
//! even if no client saw them.

use std::collections::BTreeSet;

use stampede_chaos_history::{
    Digest, FailureSeen, OrderState, Outcome, PaymentOutcome, Place, Purpose, RefundStep, Request,
    Text, WriteAnswer, Written, read_requests, undone_reversals,
};
use stampede_chaos_model::{order_text, series_text};
use stampede_chaos_proto::v1::SeriesState;
use stampede_chaos_util::plain::plain;

use crate::evidence::{Op, Scan, ScanRecords};
use crate::{Case, Evidence, Finding, Invariant, Replay};

fn finding() -> Finding {
    Finding::of(Invariant::Durability)
}

/// Looks up each acknowledged write of the shard in the final scans.
#[must_use]
pub(crate) fn no_acknowledged_op_is_lost(case: &Case) -> Finding {
    let mut finding = finding();
    let evidence = case.evidence;
    let mut lagging = BTreeSet::new();
    // Identical scans hold the same orders, so each distinct scan is examined once.
    let distinct: Vec<_> = case.scans().collect();
    for op in &case.lot.ops {
        for answer in &op.answers {
            let Outcome::Written(written) = &answer.outcome else { continue };
            finding.checked += 1;
            let place = written.receipt.place;
            for (node, scan) in &evidence.scans {
                if place.log_index > scan.header.applied_index
                    && evidence.may_lag_behind(place.log_index)
                {
                    // A lagging replica has not lost the write, but it does not confirm it either.
                    lagging.insert(*node);
                }
            }
            for (node, scan, records) in &distinct {
                if lagging.contains(node) && place.log_index > scan.header.applied_index {
                    continue;
                }
                // An entry that a recovery undid is not lost if the scan has its correction.
                if case.lot.is_recorded_again(place) && records.corrections.contains_key(&place) {
                    continue;
                }
                if let Some(lost) = find_loss(scan, records, op, written)
                    .or_else(|| find_wrong_method(case, records, op, written))
                {
                    finding.violated(&[op.id()], Some(place.log_index), || {
                        format!(
                            "node {node}: {lost}; the write was acknowledged at position {place}"
                        )
                    });
                    break;
                }
            }
        }
    }
    for node in lagging {
        finding.mark_inconclusive(format!(
            "node {node} was scanned before it had applied every acknowledged write"
        ));
    }
    finding
}

/// Reports the replay's comparison of the scans with the model, and any replica that was not
/// scanned.
#[must_use]
pub(crate) fn replicas_match_log(evidence: &Evidence, replay: &Replay) -> Finding {
    let mut finding = finding();
    for node in &evidence.facts.nodes {
        if !evidence.scans.contains_key(node) {
            finding.mark_inconclusive(format!("node {node} was not scanned"));
        }
    }
    finding.adopt(replay.records.clone());
    for node in &replay.scans_beyond {
        finding.mark_inconclusive(format!(
            "node {node} was scanned at an index that the exported log lacks"
        ));
    }
    finding.inconclusive_if_empty("no write was acknowledged")
}

fn find_loss(scan: &Scan, records: &ScanRecords, op: &Op, written: &Written) -> Option<String> {
    let place = written.receipt.place;
    // A clerk's wrong entry is not lost if the scan has its correction.
    if op.invoke.purpose == Purpose::Mistake && records.corrections.contains_key(&place) {
        return None;
    }
    match (&op.invoke.request, &written.answer) {
        (Request::OpenSeries { series, .. } | Request::OpenSeriesWithFloor { series, .. }, _) => {
            let code = series_text(*series);
            let there = scan.series.iter().any(|record| record.series_code == code);
            (!there).then(|| format!("series {code} is missing"))
        }
        (Request::SetSeriesState { series, state, version }, _) => {
            let code = series_text(*series);
            let record = scan.series.iter().find(|record| record.series_code == code);
            // A later change may have replaced any state but the final one.
            let is_kept = record.is_some_and(|record| {
                let is_replaced = *state != SeriesState::Closed && record.state_version > *version;
                let has_version = *state == SeriesState::Closed || record.state_version == *version;
                is_replaced || (record.state() == *state && has_version)
            });
            (!is_kept).then(|| format!("series {code} was not set to {}", plain(state)))
        }
        (Request::PlaceOrder { order, quantity, account, .. }, _) => {
            match records.orders.get(order) {
                None => Some(format!("order {} is missing", order_text(*order))),
                Some(seen)
                    if seen.placed != place
                        || seen.quantity != *quantity
                        || seen.account != *account =>
                {
                    Some(format!(
                        "order {} differs from the request, and was placed at position {}",
                        order_text(*order),
                        seen.placed
                    ))
                }
                Some(_) => None,
            }
        }
        (
            Request::RecordPayment { payment, order, amount_idr, .. },
            answer @ (WriteAnswer::Recorded { outcome, .. } | WriteAnswer::Noticed { outcome }),
        ) => {
            let id = &payment.payment_id;
            let Some(seen) = records.payments.get(payment) else {
                return Some(format!("payment {id} is missing"));
            };
            if seen.recorded != place
                || seen.order != *order
                || seen.amount_idr != *amount_idr
                || seen.outcome != *outcome
            {
                return Some(format!(
                    "payment {id} differs from the response: it is {} at position {}",
                    plain(&seen.outcome),
                    seen.recorded
                ));
            }
            if *outcome != PaymentOutcome::Applied {
                return None;
            }
            find_lost_issue(records, *order, place, answer)
        }
        (Request::CancelOrder { order }, _) => match records.orders.get(order) {
            Some(seen) if seen.state == OrderState::Cancelled && seen.settled == Some(place) => {
                None
            }
            Some(seen) => Some(format!(
                "order {} is {}, not cancelled",
                order_text(*order),
                plain(&seen.state)
            )),
            None => Some(format!("cancelled order {} is missing", order_text(*order))),
        },
        (Request::VoidOrder { order } | Request::VoidForSellerFault { order }, _) => match records
            .orders
            .get(order)
        {
            Some(seen) if seen.state == OrderState::Voided && seen.settled == Some(place) => None,
            Some(seen) => {
                Some(format!("order {} is {}, not voided", order_text(*order), plain(&seen.state)))
            }
            None => Some(format!("voided order {} is missing", order_text(*order))),
        },
        (Request::StampDocument { order, document }, WriteAnswer::Stamped { number, .. }) => {
            let text = order_text(*order);
            match records.stampings.get(&(*order, *document)) {
                Some(seen) if (seen.place, seen.number) == (place, *number) => None,
                Some(seen) => Some(format!(
                    "a document of order {text} has serial {}, not {number}",
                    seen.number
                )),
                None => Some(format!("serial {number} of order {text} is on no document")),
            }
        }
        (Request::SettleRefund { payment, amount_idr, reference }, _) => {
            let refund = records.refunds.get(payment);
            let settled =
                refund.and_then(|refund| Some((refund.amount_idr, refund.settled.as_ref()?)));
            let is_it =
                |amount, at, there: &Text| (amount, at, there) == (*amount_idr, place, reference);
            let has_bounced =
                |it: &FailureSeen| it.place > place && is_it(it.amount_idr, place, &it.reference);
            let kept = settled
                .is_some_and(|(amount, settled)| is_it(amount, settled.place, &settled.reference))
                || refund
                    .iter()
                    .flat_map(|it| it.parts())
                    .any(|part| is_it(part.amount_idr, part.place, &part.reference))
                || records
                    .payments
                    .get(payment)
                    .is_some_and(|seen| seen.failures.iter().any(has_bounced));
            (!kept).then(|| {
                format!(
                    "the refund of payment {} is stored as {}",
                    payment.payment_id,
                    plain(&settled)
                )
            })
        }
        (Request::SetPolicy { version, .. }, _) => {
            let set = scan
                .policies
                .iter()
                .find(|policy| policy.version == *version)
                .and_then(|policy| policy.set);
            (set != Some(place))
                .then(|| format!("policy {version} is stored as set at {}", plain(&set)))
        }
        (request, _) => find_lost_return(records, request, place),
    }
}

/// Checks that a payment is stored with the method that its first `RecordPayment` stated. The
/// method `virtual_account` is also allowed after a notification, because from feature level 2 on a
/// node derives it from Midtrans' bank transfers.
fn find_wrong_method(
    case: &Case,
    records: &ScanRecords,
    op: &Op,
    written: &Written,
) -> Option<String> {
    let Request::RecordPayment { payment, .. } = &op.invoke.request else { return None };
    let stored = records
        .payments
        .get(payment)
        .filter(|seen| seen.recorded == written.receipt.place)?
        .method
        .as_deref();
    let stated = case.lot.methods.get(&op.id()).map(Text::as_str);
    let is_derived =
        matches!(written.answer, WriteAnswer::Noticed { .. }) && stored == Some("virtual_account");
    (!written.receipt.replayed && stored != stated && !is_derived).then(|| {
        format!(
            "payment {} has the method {}, but was reported with {}",
            payment.payment_id,
            plain(&stored),
            plain(&stated)
        )
    })
}

/// Looks for an acknowledged reversal, dispute, failed transfer, correction or receipt. A claim, a
/// retry and an approval may leave no trace, so only the model can say what is left of them.
fn find_lost_return(records: &ScanRecords, request: &Request, place: Place) -> Option<String> {
    match request {
        Request::ReversePayment { payment, reference, .. } => {
            let mut reversals = records
                .payments
                .get(payment)
                .into_iter()
                .flat_map(|seen| seen.reversals.iter().chain(undone_reversals(&seen.failures)));
            let is_kept = reversals.any(|seen| seen.place == place && seen.reference == *reference);
            (!is_kept).then(|| {
                format!("reversal {reference} of payment {} is missing", payment.payment_id)
            })
        }
        Request::Refund { payment, step, .. } => {
            let (RefundStep::OpenDispute(reference) | RefundStep::FailTransfer(reference)) =
                &**step
            else {
                return None;
            };
            let is_kept = records.payments.get(payment).is_some_and(|seen| {
                let failure = seen.failures.iter().find(|failure| failure.reference == **reference);
                let mut others = seen
                    .reversals
                    .iter()
                    .map(|reversal| &reversal.reference)
                    .chain(&seen.open_disputes);
                if step.keeps_its_position() {
                    failure.is_some_and(|failure| failure.place == place)
                } else {
                    failure.is_some() || others.any(|other| *other == **reference)
                }
            });
            (!is_kept)
                .then(|| format!("{} of payment {} is missing", plain(&step), payment.payment_id))
        }
        Request::CorrectEntry { entry, .. } => {
            let is_kept = records.corrections.get(entry).is_some_and(|seen| seen.place == place);
            (!is_kept)
                .then(|| format!("the correction of the entry at position {entry} is missing"))
        }
        Request::RedeemReceipt { order, stamping, .. } => {
            let has_document =
                |stamping: &(Digest, _, _)| records.stampings.contains_key(&(*order, stamping.0));
            let is_kept =
                records.orders.contains_key(order) && stamping.as_deref().is_none_or(has_document);
            (!is_kept).then(|| {
                format!("what a receipt put back for order {} is missing", order_text(*order))
            })
        }
        Request::OpenSeries { .. }
        | Request::OpenSeriesWithFloor { .. }
        | Request::PlaceOrder { .. }
        | Request::RecordPayment { .. }
        | Request::VoidForSellerFault { .. }
        | Request::CancelOrder { .. }
        | Request::VoidOrder { .. }
        | Request::StampDocument { .. }
        | Request::SettleRefund { .. }
        | Request::SetPolicy { .. }
        | Request::SetRefundPolicy(_)
        | Request::Document(_)
        | Request::SetSeriesState { .. }
        | Request::RotateSerialKey { .. }
        | read_requests!() => None,
    }
}

fn find_lost_issue(
    records: &ScanRecords,
    order: [u8; 16],
    place: Place,
    answer: &WriteAnswer,
) -> Option<String> {
    let text = || order_text(order);
    let Some(seen) = records.orders.get(&order) else {
        return Some(format!("issued order {} is missing", text()));
    };
    let there = seen.serials.as_ref().map(|serials| (serials.first_number, serials.quantity));
    let issued = match answer {
        WriteAnswer::Recorded { serials, .. } => {
            serials.as_ref().map(|range| (range.first_number, range.quantity))
        }
        // The response to a notification has no serials.
        _ => there,
    };
    // The order may have been voided since. That is no loss, as long as it keeps its serials.
    let is_last_step = seen.state == OrderState::Issued && seen.settled == Some(place);
    let kept =
        (is_last_step || seen.state == OrderState::Voided) && there.is_some() && there == issued;
    (!kept).then(|| {
        format!(
            "order {} is {} with serials {}, but was issued {}",
            text(),
            plain(&seen.state),
            plain(&there),
            plain(&issued)
        )
    })
}

#[cfg(test)]
mod tests;
