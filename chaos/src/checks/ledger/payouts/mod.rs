//! V30: by the provider's books, the nodes pay each refund exactly once.
//!
//! Three records are compared: the provider's `books`, the `attempts` that the event stream shows
//! as committed, and the `refunds` of a final scan. V21 and V1 vouch for the last two. The books
//! span a restore, because money that a lost history paid is still with its buyer.

mod attempts;
mod books;
mod refunds;
mod results;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use stampede_chaos_history::{HistoryReader, PaymentName, Phase, RunFolder};
use stampede_chaos_util::hash::{Map, Set};

use self::attempts::{AttemptId, Attempts};
use self::books::{Books, Transfer};
use self::refunds::Recorded;
use crate::{Evidence, Finding, Invariant};

pub(crate) use self::results::RefundResults;

const HOUR_MS: i64 = 60 * 60 * 1_000;

struct Observed {
    books: Books,
    attempts: Attempts,
    ledger: Map<PaymentName, Recorded>,
    /// The time from the last export of a destroyed cluster until its restore. Empty without one.
    unexported_ns: Range<u64>,
}

/// Returns `None` unless the scenario has the nodes pay refunds.
pub(crate) fn refunds_are_paid_once(
    folder: &RunFolder,
    evidence: &Evidence,
) -> Option<(Finding, Option<RefundResults>)> {
    let required =
        Some(&evidence.facts.required_refunds).filter(|required| !required.is_empty())?;
    Some(match Observed::read(folder, evidence) {
        Ok(seen) => {
            let results = RefundResults::from_observed(
                &seen,
                evidence.phase_start(Phase::WarmUp),
                evidence.facts.started_at_ms,
            );
            (check(&seen, &results.counts, required), Some(results))
        }
        Err(cause) => {
            let mut finding = Finding::of(Invariant::RefundsPaidOnce);
            finding.mark_inconclusive(format!("the evidence is incomplete: {cause}"));
            (finding, None)
        }
    })
}

impl Observed {
    fn read(folder: &RunFolder, evidence: &Evidence) -> io::Result<Self> {
        if evidence.history_is_cut {
            return Err(io::Error::other("the history is truncated"));
        }
        let furthest = evidence.scans.iter().max_by_key(|(_, scan)| scan.header.applied_index);
        let (node, scan) = furthest.ok_or_else(|| io::Error::other("no replica was scanned"))?;
        let restore = evidence.loss.as_ref().map(|loss| &loss.restore);
        let attempts =
            Attempts::read(folder, restore.map(|restore| restore.announced.kept_through))?;
        let ledger = refunds::read(&folder.scan(*node))?;
        // Otherwise the attempts that the watcher missed would look uncommitted.
        if let Some(index) = ledger
            .values()
            .map(|it| it.paid_index)
            .max()
            .filter(|index| *index > attempts.last_index)
        {
            let scanned = scan.header.applied_index;
            return Err(io::Error::other(format!(
                "the events end before index {index} of {scanned}"
            )));
        }
        let books =
            Books::from_records(HistoryReader::open(&folder.history()).into_iter().flatten().flatten());
        let unexported_ns =
            restore.map_or(0..0, |restore| restore.exported_ns..restore.restored_ns);
        Ok(Self { books, attempts, ledger, unexported_ns })
    }

    /// Whether a lost history paid less than is owed now, and the leader has rightly left the rest
    /// to a clerk. The order's other payment may have been refunded too much in return.
    ///
    /// A lost link that nobody claimed needs a clerk too: no API shows it, and its key is in use.
    /// So does a payment that must cover used stamps.
    fn is_left_to_clerk(&self, payment: &PaymentName, recorded: &Recorded) -> bool {
        let is_part = |it: &Transfer| {
            it.is_paid() && it.amount_idr < recorded.owed_idr && self.is_of_lost_history(it)
        };
        let is_lost_link = |it: &Transfer| {
            it.is_link
                && it.claim.is_none()
                && it.failed_ns.is_some()
                && self.is_of_lost_history(it)
        };
        let transfers = self.books.transfers_of(payment);
        let has_key_in_use = recorded.is_duplicate && transfers.last().is_some_and(is_lost_link);
        let has_cause = transfers.iter().any(is_part)
            || has_key_in_use
            || self.is_held_for_used_stamps(payment, recorded);
        // The attempt stays open, with the portal as its payer, until a clerk abandons it.
        let must_be_abandoned = recorded.has_unanswered_link && has_key_in_use;
        must_be_abandoned || (recorded.is_with_clerk && has_cause)
    }

    /// Whether an unpaid refund is held because its order has used stamps, and a lost history
    /// returned the other payment, which has now issued them.
    fn is_held_for_used_stamps(&self, payment: &PaymentName, recorded: &Recorded) -> bool {
        let Some(issuing) = &recorded.used_stamps_paid_by else { return false };
        let is_held = recorded.books_differ && !recorded.is_settled && recorded.paid_idr == 0;
        is_held && issuing != payment && self.is_returned_whole_by_lost_history(issuing)
    }

    /// A clerk's payout has no attempt, so only its time places it. No kept history can have owed
    /// a whole payment whose stamps are used, which V5 checks.
    fn is_returned_whole_by_lost_history(&self, issuing: &PaymentName) -> bool {
        let Some(&charged_idr) = self.books.charged.get(issuing) else { return false };
        let transfers = self.books.transfers_of(issuing).iter();
        let by_nodes_idr: i64 = transfers
            .filter(|transfer| transfer.is_paid() && self.is_of_lost_history(transfer))
            .map(|transfer| transfer.amount_idr)
            .sum();
        let payouts = self.books.clerk_payouts.get(issuing).into_iter().flatten();
        let by_clerk_idr: i64 = payouts
            .filter(|payout| payout.at_ns < self.unexported_ns.end)
            .map(|payout| payout.amount_idr)
            .sum();
        by_nodes_idr + by_clerk_idr >= charged_idr
    }

    /// Whether a history that a restore lost began this transfer.
    fn is_of_lost_history(&self, transfer: &Transfer) -> bool {
        let is_kept =
            transfer.attempt().is_some_and(|attempt| self.attempts.kept.contains(&attempt));
        transfer.accepted_ns < self.unexported_ns.end && !is_kept
    }
}

fn check(
    seen: &Observed,
    counts: &BTreeMap<String, u64>,
    required: &BTreeMap<String, u64>,
) -> Finding {
    let mut finding = Finding::of(Invariant::RefundsPaidOnce);
    for (payment, transfers) in &seen.books.transfers {
        finding.checked += transfers.len() as u64;
        let overpaid = || transfers.iter().find_map(|transfer| overpayment(seen, transfer));
        if let Some(fault) = double_payment(seen, transfers).or_else(overpaid) {
            finding.violated(&[], None, || format!("payment {} {fault}", payment.payment_id));
        }
    }
    requests_were_committed(seen, &mut finding);
    cap_holds(seen, &mut finding);
    corrections_hold(seen, &mut finding);
    for (payment, recorded) in &seen.ledger {
        if let Some(fault) = difference(seen, payment, recorded) {
            finding.violated(&[], None, || format!("payment {} {fault}", payment.payment_id));
        }
        finding.checked += u64::from(recorded.owed_idr > 0);
    }
    for (kind, least) in required {
        let count = counts.get(kind).copied().unwrap_or(0);
        if count < *least {
            finding.mark_inconclusive(format!(
                "the count of `{kind}` is {count}, but the scenario needs at least {least}"
            ));
        }
    }
    finding.conclude()
}

/// A second transfer is right only if the first had come back by then, or if it pays the rest of
/// a refund that is larger than in the history that a restore lost.
fn double_payment(seen: &Observed, transfers: &[Transfer]) -> Option<String> {
    transfers.iter().find_map(|second| {
        let paid = || transfers.iter().filter(|transfer| transfer.is_paid_at(second.paid_ns));
        let owed_idr = seen.ledger.get(&second.payment).map_or(0, |recorded| recorded.owed_idr);
        let is_within_refund = paid().map(|transfer| transfer.amount_idr).sum::<i64>() <= owed_idr;
        let is_rest_of = |first| {
            is_within_refund && seen.is_of_lost_history(first) && !seen.is_of_lost_history(second)
        };
        let first =
            paid().find(|first| first.reference != second.reference && !is_rest_of(first))?;
        Some(format!("was refunded twice, by {first} and by {second}"))
    })
}

/// A transfer that failed counts too, because only luck kept its money.
fn overpayment(seen: &Observed, transfer: &Transfer) -> Option<String> {
    let received_idr = seen.books.charged.get(&transfer.payment).copied().unwrap_or(0);
    if transfer.amount_idr > received_idr {
        return Some(format!("brought in {received_idr}, but was refunded by {transfer}"));
    }
    let recorded = seen.ledger.get(&transfer.payment).filter(|recorded| recorded.is_automatic);
    let owed_idr = recorded.map_or(0, |recorded| recorded.owed_idr);
    // What a lost history owed is known only from its attempts, which the requests must match.
    (transfer.amount_idr > owed_idr && !seen.is_of_lost_history(transfer))
        .then(|| format!("is owed {owed_idr} automatically, but was refunded by {transfer}"))
}

/// Each `Start` and each `Resend` permits one request for its amount.
fn requests_were_committed(seen: &Observed, finding: &mut Finding) {
    let mut permitted: Map<(AttemptId, i64), u64> = Map::default();
    for permit in &seen.attempts.permits {
        *permitted.entry((permit.attempt.clone(), permit.amount_idr)).or_default() += 1;
    }
    for request in
        seen.books.requests.iter().filter(|request| !seen.unexported_ns.contains(&request.at_ns))
    {
        finding.checked += 1;
        let id = &request.payment.payment_id;
        let key = &request.key;
        let amount_idr = request.amount_idr;
        match AttemptId::from_key(&request.payment, key)
            .and_then(|attempt| permitted.get_mut(&(attempt, amount_idr)))
        {
            Some(left @ 1..) => *left -= 1,
            _ => finding.violated(&[], None, || {
                format!(
                    "payment {id}: no committed attempt permitted a request for {amount_idr} with \
                     the key {key}"
                )
            }),
        }
    }
}

/// Only transfers that never failed count, because the ledger may take the others back. A lost
/// history had a cap of its own.
fn cap_holds(seen: &Observed, finding: &mut Finding) {
    let transfers =
        seen.books.transfers.values().flatten().filter(|transfer| transfer.failed_ns.is_none());
    let mut uncounted: Set<AttemptId> = transfers.filter_map(Transfer::attempt).collect();
    // The key of a link that the provider never saw is used again, so its last start made it.
    let starts =
        seen.attempts.permits.iter().rev().filter(|permit| permit.is_start && !permit.is_lost);
    let starts: Vec<_> = starts.filter(|start| uncounted.remove(&start.attempt)).collect();
    let mut spent: BTreeMap<i64, i64> = BTreeMap::new();
    for start in starts.into_iter().rev() {
        finding.checked += 1;
        // A day ends at midnight in Jakarta, which is UTC+7.
        let spent_idr = spent.entry((start.time_ms + 7 * HOUR_MS) / (24 * HOUR_MS)).or_default();
        *spent_idr += start.amount_idr;
        if *spent_idr > start.cap_idr {
            finding.violated(&[], Some(start.log_index), || {
                let id = &start.attempt.payment.payment_id;
                format!(
                    "payment {id} took the day's refunds to {spent_idr}, above the cap of {}",
                    start.cap_idr
                )
            });
        }
    }
}

/// Once a node has acknowledged a corrected address, no other address has or gets the money. A
/// claim that fails later counts too, because only luck kept its money.
fn corrections_hold(seen: &Observed, finding: &mut Finding) {
    for correction in &seen.books.corrections {
        finding.checked += 1;
        for link in seen.books.transfers_of(&correction.payment) {
            let Some(claim) = &link.claim else { continue };
            let had_failed = link.failed_ns.is_some_and(|failed_ns| failed_ns <= correction.at_ns);
            if claim.address == correction.address || had_failed {
                continue;
            }
            finding.violated(&[], None, || {
                format!(
                    "payment {}: {link} went to {}, although a node acknowledged the correction \
                     to {}",
                    correction.payment.payment_id, claim.address, correction.address
                )
            });
        }
    }
}

/// Compares the end of the ledger with the end of the books.
fn difference(seen: &Observed, payment: &PaymentName, recorded: &Recorded) -> Option<String> {
    let paid: Vec<&Transfer> =
        seen.books.transfers_of(payment).iter().filter(|transfer| transfer.is_paid()).collect();
    let paid_idr: i64 = paid.iter().map(|transfer| transfer.amount_idr).sum();
    // Such a refund is not due in this history. Only an operator's payout file could record it.
    if recorded.paid_idr == 0
        && !recorded.is_automatic
        && paid.iter().all(|transfer| seen.is_of_lost_history(transfer))
    {
        return None;
    }
    if paid_idr != recorded.paid_idr {
        return Some(format!(
            "got {paid_idr} back by the provider's books, but {} by the ledger",
            recorded.paid_idr
        ));
    }
    for transfer in paid {
        // Midtrans reports running totals, which need not name a transfer.
        let needs_name = transfer.is_link || payment.gateway != "midtrans";
        let is_named = recorded.references.iter().any(|id| transfer.has_id(id));
        if needs_name && !is_named {
            let names = recorded.references.join(", ");
            return Some(format!("was refunded by {transfer}, but the ledger names {names}"));
        }
    }
    if !recorded.is_automatic || seen.is_left_to_clerk(payment, recorded) {
        return None;
    }
    match (paid_idr >= recorded.owed_idr, recorded.is_settled) {
        (true, true) => None,
        (true, false) => Some("was refunded, but its refund is still due".to_owned()),
        (false, true) => {
            Some(format!("got {paid_idr} back, but its refund of {} is settled", recorded.owed_idr))
        }
        (false, false) => Some(format!(
            "is owed {}, which was never paid: {}",
            recorded.owed_idr, recorded.whereabouts
        )),
    }
}
