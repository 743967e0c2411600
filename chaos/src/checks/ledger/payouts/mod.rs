//! V30: by the provider's books, the nodes pay each refund exactly once.
//!
//! Three sources are compared: the provider's `books`, the `attempts` that the event stream shows
//! as committed, and the `refunds` of a final scan. V21 checks the stream itself, and V1 checks the
//! scan.
//!
//! The *lost history* is the part of the old cluster's log that a restore did not keep. The
//! provider's books include its refunds, because the buyers still have that money.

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

use self::attempts::{AttemptId, Attempts, recovery_end_ms};
use self::books::{Books, Transfer};
use self::refunds::Recorded;
use crate::{Evidence, Finding, Findings, Invariant};

pub(crate) use self::results::RefundResults;

const HOUR_MS: i64 = 60 * 60 * 1_000;

struct Observed {
    books: Books,
    attempts: Attempts,
    ledger: Map<PaymentName, Recorded>,
    /// The time from the last export of a destroyed cluster until its restore. The range is empty
    /// if the run had no restore.
    unexported_ns: Range<u64>,
    /// The ledger time at which the recovery finished, or 0.
    recovered_at_ms: i64,
}

/// Adds V30 to the `findings`, if the scenario has the nodes pay refunds.
pub(crate) fn refunds_are_paid_once(
    folder: &RunFolder,
    evidence: &Evidence,
    findings: &mut Findings,
) -> Option<RefundResults> {
    let required = &evidence.facts.required_refunds;
    if required.is_empty() {
        return None;
    }
    match Observed::read(folder, evidence) {
        Ok(seen) => {
            let results = RefundResults::from_observed(
                &seen,
                evidence.phase_start(Phase::WarmUp),
                evidence.facts.started_at_ms,
            );
            findings.add(check(&seen, &results.counts, required));
            Some(results)
        }
        Err(cause) => {
            let mut finding = Finding::of(Invariant::RefundsPaidOnce);
            finding.mark_inconclusive(format!("the evidence is incomplete: {cause}"));
            // After a restore, only the scan can tell a second payment from the rest of the first.
            if !folder.old_log().exists() {
                transfers_are_single(read_books(folder), &mut finding);
            }
            findings.add(finding);
            None
        }
    }
}

fn read_books(folder: &RunFolder) -> Books {
    Books::from_records(HistoryReader::readable(&folder.history()))
}

/// Finds refunds that were paid twice, in the provider's books alone.
fn transfers_are_single(books: Books, finding: &mut Finding) {
    let attempts = Attempts::default();
    let seen = Observed {
        books,
        attempts,
        ledger: Map::default(),
        unexported_ns: 0..0,
        recovered_at_ms: 0,
    };

    for (payment, transfers) in &seen.books.transfers {
        if let Some(fault) = double_payment(&seen, transfers) {
            finding.violated(&[], None, || format!("payment {} {fault}", payment.payment_id));
        }
    }
}

impl Observed {
    fn read(folder: &RunFolder, evidence: &Evidence) -> io::Result<Self> {
        if evidence.history_is_cut {
            return Err(io::Error::other("the history is truncated"));
        }
        let furthest = evidence.furthest_scan();
        let (node, scan) = furthest.ok_or_else(|| io::Error::other("no replica was scanned"))?;
        let restore = evidence.loss.as_ref().map(|loss| &loss.restore);
        let attempts =
            Attempts::read(folder, restore.map(|restore| restore.announced.kept_through))?;
        let ledger = refunds::read(&folder.scan(*node))?;
        // If the event stream ends early, the attempts that it lacks would look uncommitted.
        let last_paid_index = ledger.values().map(|recorded| recorded.paid_index).max();
        if let Some(index) = last_paid_index.filter(|index| *index > attempts.last_index) {
            let scanned = scan.header.applied_index;
            return Err(io::Error::other(format!(
                "the events end before index {index} of {scanned}"
            )));
        }
        let books = read_books(folder);
        let unexported_ns =
            restore.map_or(0..0, |restore| restore.exported_ns..restore.restored_ns);
        let recovered_at_ms = if restore.is_some() { recovery_end_ms(&folder.log())? } else { 0 };
        Ok(Self { books, attempts, ledger, unexported_ns, recovered_at_ms })
    }

    /// Whether the leader was right to leave this refund to a clerk. There are four valid reasons:
    ///
    /// - The lost history paid less than is owed now. It may also have refunded too much of the
    ///   order's other payment.
    /// - The lost history created a payout link that nobody claimed. No API shows that link, and
    ///   its key cannot be used again.
    /// - The payment may have to cover stamps whose own payment the lost history refunded.
    /// - Another payment put the refund in doubt after an attempt had started.
    fn is_left_to_clerk(&self, payment: &PaymentName, recorded: &Recorded) -> bool {
        let is_part = |it: &Transfer| {
            it.is_paid() && it.amount_idr < recorded.owed_idr && self.began_in_lost_history(it)
        };
        let is_lost_link = |it: &Transfer| {
            it.is_link
                && it.claim.is_none()
                && it.failed_ns.is_some()
                && self.began_in_lost_history(it)
        };
        let transfers = self.books.transfers_of(payment);
        let has_last_key = |it: &Transfer| {
            let last = self.books.requests.iter().rfind(|asked| asked.payment == *payment);
            last.is_some_and(|asked| asked.key == it.key)
        };
        let has_key_in_use = recorded.is_duplicate
            && transfers.iter().any(|it| is_lost_link(it) && has_last_key(it));
        let has_cause = transfers.iter().any(is_part)
            || has_key_in_use
            || self.is_held_for_stamps(payment, recorded)
            || (recorded.is_held()
                && self.started_before_doubt(payment, recorded).next().is_some());
        // The attempt stays open, with the portal as its payer, until a clerk abandons it.
        let must_be_abandoned = recorded.has_unanswered_link && has_key_in_use;
        must_be_abandoned || (recorded.is_with_clerk && has_cause)
    }

    /// Whether an unpaid refund is held because the lost history refunded the other payment of its
    /// order, and that payment has now issued the stamps.
    fn is_held_for_stamps(&self, payment: &PaymentName, recorded: &Recorded) -> bool {
        let Some(issue) = &recorded.issue else { return false };
        if !recorded.is_held() || issue.paid_by == *payment {
            return false;
        }

        let has_unpaid_used_stamps =
            issue.has_used_stamps && self.is_returned_whole_by_lost_history(&issue.paid_by);
        // The leader examines no refund before it is due, and holds none during a recovery.
        let since_ms = recorded.due_at_ms.max(self.recovered_at_ms);
        let had_valid_stamps = issue.voided_at_ms.is_none_or(|at_ms| at_ms >= since_ms);
        has_unpaid_used_stamps
            || (had_valid_stamps && self.lacked_lost_refund(&issue.paid_by, since_ms))
    }

    /// Whether the gateway showed a lost refund of `issuing` that the ledger lacked at that time.
    fn lacked_lost_refund(&self, issuing: &PaymentName, time_ms: i64) -> bool {
        let restored_ns = self.unexported_ns.end;
        // A gateway does not show a payout link among a payment's refunds.
        let shown = self.books.transfers_of(issuing).iter().filter(|transfer| {
            let had_failed = transfer.failed_ns.is_some_and(|at_ns| at_ns < restored_ns);
            !transfer.is_link && transfer.accepted_ns < restored_ns && !had_failed
        });

        let shown_idr: i64 = shown.clone().map(|transfer| transfer.amount_idr).sum();
        let known_idr = self.ledger.get(issuing).map_or(0, |it| it.reversed_idr_at(time_ms));
        shown_idr > known_idr && shown.clone().any(|it| self.began_in_lost_history(it))
    }

    /// Whether the lost history refunded all of the payment `issuing`, whose stamps are used.
    ///
    /// A clerk's payout has no attempt, so it counts as lost if it was made before the restore.
    /// That is safe: the kept history cannot have owed all of a payment whose stamps are used (V5).
    fn is_returned_whole_by_lost_history(&self, issuing: &PaymentName) -> bool {
        let Some(&charged_idr) = self.books.charged.get(issuing) else { return false };
        let transfers = self.books.transfers_of(issuing).iter();
        let by_nodes_idr: i64 = transfers
            .filter(|transfer| transfer.is_paid() && self.began_in_lost_history(transfer))
            .map(|transfer| transfer.amount_idr)
            .sum();
        let payouts = self.books.clerk_payouts.get(issuing).into_iter().flatten();
        let by_clerk_idr: i64 = payouts
            .filter(|payout| payout.at_ns < self.unexported_ns.end)
            .map(|payout| payout.amount_idr)
            .sum();
        by_nodes_idr + by_clerk_idr >= charged_idr
    }

    /// The attempts of this refund that started before another payment put it in doubt.
    fn started_before_doubt(
        &self,
        payment: &PaymentName,
        recorded: &Recorded,
    ) -> impl Iterator<Item = &AttemptId> {
        let starts = self.attempts.permits.iter().filter(|it| it.is_start && !it.is_lost);
        let earlier = starts.filter(|it| it.log_index <= recorded.doubt_index);
        earlier.map(|it| &it.attempt).filter(move |attempt| attempt.payment == *payment)
    }

    /// Whether the refund is in doubt now, but was not when this transfer's attempt started.
    fn began_before_doubt(&self, transfer: &Transfer, recorded: &Recorded) -> bool {
        let mut earlier = self.started_before_doubt(&transfer.payment, recorded);
        let attempt = transfer.attempt();
        recorded.may_be_same_money && earlier.any(|it| Some(it) == attempt.as_ref())
    }

    /// Whether this transfer was started in the part of the history that a restore lost.
    fn began_in_lost_history(&self, transfer: &Transfer) -> bool {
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

/// Reports a refund that was paid twice. A second transfer is allowed in two cases: the first
/// transfer had failed by then, or the lost history paid a smaller refund and the second transfer
/// pays the rest.
fn double_payment(seen: &Observed, transfers: &[Transfer]) -> Option<String> {
    transfers.iter().find_map(|second| {
        let paid = || transfers.iter().filter(|transfer| transfer.is_paid_at(second.paid_ns));
        let owed_idr = seen.ledger.get(&second.payment).map_or(0, |recorded| recorded.owed_idr);
        let is_within_refund = paid().map(|transfer| transfer.amount_idr).sum::<i64>() <= owed_idr;
        let is_rest_of = |first| {
            is_within_refund
                && seen.began_in_lost_history(first)
                && !seen.began_in_lost_history(second)
        };
        let first =
            paid().find(|first| first.reference != second.reference && !is_rest_of(first))?;
        Some(format!("was refunded twice, by {first} and by {second}"))
    })
}

/// Reports a transfer of more than was received or is owed. A failed transfer counts too, because
/// the node still tried to send the money.
fn overpayment(seen: &Observed, transfer: &Transfer) -> Option<String> {
    let received_idr = seen.books.charged.get(&transfer.payment).copied().unwrap_or(0);
    if transfer.amount_idr > received_idr {
        return Some(format!("brought in {received_idr}, but was refunded by {transfer}"));
    }
    let recorded = seen
        .ledger
        .get(&transfer.payment)
        .filter(|recorded| recorded.is_automatic || seen.began_before_doubt(transfer, recorded));
    let owed_idr = recorded.map_or(0, |recorded| recorded.owed_idr);
    // The final scan does not show what the lost history owed. `requests_were_committed` checks
    // those amounts against the attempts instead.
    (transfer.amount_idr > owed_idr && !seen.began_in_lost_history(transfer))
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
        let attempt = AttemptId::from_key(&request.payment, key);
        let permits_left = attempt.and_then(|attempt| permitted.get_mut(&(attempt, amount_idr)));
        match permits_left {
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

/// Checks that each day's refunds stay within the daily cap. Failed transfers do not count, because
/// the ledger may free their share of the cap. Transfers of the lost history do not count either,
/// because the restored ledger does not know them.
fn cap_holds(seen: &Observed, finding: &mut Finding) {
    let transfers =
        seen.books.transfers.values().flatten().filter(|transfer| transfer.failed_ns.is_none());
    let mut uncounted: Set<AttemptId> = transfers.filter_map(Transfer::attempt).collect();
    // If the provider never saw a link, the next `Start` uses the same key. So only the last
    // `Start` with each key counts.
    let starts =
        seen.attempts.permits.iter().rev().filter(|permit| permit.is_start && !permit.is_lost);
    let starts: Vec<_> = starts.filter(|start| uncounted.remove(&start.attempt)).collect();
    let mut spent: BTreeMap<i64, i64> = BTreeMap::new();
    for start in starts.into_iter().rev() {
        finding.checked += 1;
        // A day ends at midnight in Jakarta, which is UTC+7.
        let day = (start.time_ms + 7 * HOUR_MS) / (24 * HOUR_MS);
        let spent_idr = spent.entry(day).or_default();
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

/// Checks that once a node has acknowledged a corrected address, no other address has or gets the
/// money. A claim that fails after the correction counts too, because it could have succeeded.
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

/// Compares a payment's refund in the final ledger with what the provider's books show as paid.
fn difference(seen: &Observed, payment: &PaymentName, recorded: &Recorded) -> Option<String> {
    let paid: Vec<&Transfer> =
        seen.books.transfers_of(payment).iter().filter(|transfer| transfer.is_paid()).collect();
    let paid_idr: i64 = paid.iter().map(|transfer| transfer.amount_idr).sum();
    // Only the lost history owed this refund. The restored ledger cannot know of the transfers
    // unless an operator imports a payout file.
    if recorded.paid_idr == 0
        && !recorded.is_automatic
        && paid.iter().all(|transfer| seen.began_in_lost_history(transfer))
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
        // The ledger must record each transfer's id. A Midtrans refund is exempt, because Midtrans
        // reports running totals, which need not name a transfer.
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
