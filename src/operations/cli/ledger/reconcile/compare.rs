//! Comparison of one order's rows in a statement with its payments in the ledger.
//!
//! A missing payment is recorded only if that cannot count the same money twice: its notification's
//! id is certain, and no payment of the order may be this one under another name.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::statement::{Entry, Movement, key_of};
use crate::limits::STATEMENT_TIME_TOLERANCE_MS;
use crate::transport::gateways::{Source, parse_own_order};

/// A payment in the ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Recorded {
    pub(super) gateway: String,
    pub(super) payment_id: String,
    pub(super) amount_idr: i64,
    pub(super) at_ms: i64,
    pub(super) is_refunded: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Matches,
    MissingInLedger,
    MissingAtGateway,
    Differs,
}

#[derive(Debug)]
pub(super) struct Finding<'a> {
    pub(super) verdict: Verdict,
    pub(super) entry: Option<&'a Entry>,
    pub(super) recorded: Option<&'a Recorded>,
    /// Why an operator has to look. A missing payment without one can be recorded.
    pub(super) problem: Option<&'static str>,
}

/// Exports that overlap repeat a row.
fn distinct_payments(entries: &[Entry]) -> Vec<&Entry> {
    let mut paid: Vec<&Entry> = Vec::new();
    for entry in entries.iter().filter(|entry| entry.movement != Movement::Reversed) {
        if !paid.iter().any(|seen| seen.key.is_some() && (&seen.key, seen.amount_idr) == (&entry.key, entry.amount_idr)) {
            paid.push(entry);
        }
    }
    paid
}

/// `period` is the time in which the statement should have every payment.
pub(super) fn compare<'a>(
    source: Source,
    entries: &'a [Entry],
    ledger: &'a [Recorded],
    period: &Range<i64>,
) -> Vec<Finding<'a>> {
    let reversal = entries.iter().find(|entry| entry.movement == Movement::Reversed);
    let mut paid = distinct_payments(entries);
    let (mut unmatched, mut findings): (Vec<&Recorded>, _) = (ledger.iter().collect(), Vec::new());
    let is_ours = |recorded: &Recorded| recorded.gateway == source.name();
    // Midtrans' own charge ids are exact, so two that differ are two payments.
    let has_exact_id = |recorded: &Recorded| {
        source == Source::Midtrans && is_ours(recorded) && parse_own_order(&recorded.payment_id).is_some()
    };
    let same_id = |entry: &Entry, recorded: &Recorded| entry.key == Some(key_of(source, &recorded.payment_id));
    let same_money = |entry: &Entry, recorded: &Recorded| {
        !has_exact_id(recorded)
            && entry.amount_idr == recorded.amount_idr
            && recorded.at_ms >= entry.at_ms - STATEMENT_TIME_TOLERANCE_MS
    };
    for is_same in [&same_id as &dyn Fn(&Entry, &Recorded) -> bool, &same_money] {
        paid.retain(|entry| {
            let Some(at) = unmatched.iter().position(|recorded| is_ours(recorded) && is_same(entry, recorded)) else {
                return true;
            };
            let recorded = unmatched.remove(at);
            let problem = (recorded.amount_idr != entry.amount_idr).then_some("the amounts differ");
            let verdict = if problem.is_some() { Verdict::Differs } else { Verdict::Matches };
            findings.push(Finding { verdict, entry: Some(*entry), recorded: Some(recorded), problem });
            false
        });
    }
    for entry in &paid {
        let other = unmatched.iter().copied().find(|recorded| !has_exact_id(recorded));
        let is_listed_twice =
            entries.iter().any(|it| it.key.is_some() && it.key == entry.key && it.amount_idr != entry.amount_idr);
        let problem = match () {
            () if reversal.is_some() => Some("the gateway has returned money of this order"),
            () if is_listed_twice => Some("the statement has this payment with two amounts"),
            () if other.is_some() => Some("the order's other payment may be the same money"),
            () if entry.movement == Movement::Captured => Some("it is not settled yet"),
            () => entry.notified_as.is_none().then_some("its id is uncertain: resend its notification from the dashboard"),
        };
        findings.push(Finding { verdict: Verdict::MissingInLedger, entry: Some(*entry), recorded: other, problem });
    }
    if let Some(reversal) = reversal {
        let kept =
            ledger.iter().find(|recorded| is_ours(recorded)).filter(|_| !ledger.iter().any(|recorded| recorded.is_refunded));
        let problem = Some("the gateway has returned money, and the ledger has no settled refund");
        findings.extend(kept.map(|recorded| Finding {
            verdict: Verdict::Differs,
            entry: Some(reversal),
            recorded: Some(recorded),
            problem,
        }));
        // Midtrans replaces a payment's row by its refund.
        unmatched
            .retain(|recorded| !entries.iter().any(|entry| entry.movement == Movement::Reversed && same_id(entry, recorded)));
    }
    for recorded in unmatched.into_iter().filter(|recorded| is_ours(recorded) && period.contains(&recorded.at_ms)) {
        let problem = Some("check at the gateway that the money arrived");
        findings.push(Finding { verdict: Verdict::MissingAtGateway, entry: None, recorded: Some(recorded), problem });
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Differs, Matches, MissingAtGateway, MissingInLedger};
    use super::*;

    const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";
    const NOON: i64 = 1_790_000_000_000;

    fn entry(source: Source, id: &str, movement: Movement, amount_idr: i64) -> Entry {
        let notified_as = parse_own_order(id).map(|_| id.to_owned());
        Entry { row: 2, movement, amount_idr, at_ms: NOON, notified_as, key: Some(key_of(source, id)) }
    }

    fn recorded(name: &str) -> Recorded {
        let (gateway, payment_id) = name.split_once('/').unwrap();
        Recorded { gateway: gateway.into(), payment_id: payment_id.into(), amount_idr: 20_000, at_ms: NOON, is_refunded: false }
    }

    /// Returns each verdict, and whether it needs an operator.
    fn verdicts(source: Source, entries: &[Entry], ledger: &[Recorded]) -> Vec<(Verdict, bool)> {
        compare(source, entries, ledger, &(NOON..NOON + 1)).iter().map(|it| (it.verdict, it.problem.is_some())).collect()
    }

    #[test]
    fn midtrans_payment_is_recorded_only_if_it_cannot_count_twice() {
        let row = |suffix, movement, amount| entry(Source::Midtrans, &format!("{ORDER}{suffix}"), movement, amount);
        let (paid, returned, ours) = (
            || row("", Movement::Paid, 20_000),
            || row("", Movement::Reversed, 20_000),
            || recorded(&format!("midtrans/{ORDER}")),
        );
        let (matches, to_record, withheld) = ((Matches, false), (MissingInLedger, false), (MissingInLedger, true));
        for (entries, ledger, wanted) in [
            (vec![paid()], vec![ours()], vec![matches]),
            (vec![paid(), paid()], vec![], vec![to_record]),
            (vec![row("-2", Movement::Paid, 20_000)], vec![Recorded { at_ms: NOON + 5, ..ours() }], vec![to_record]),
            (vec![row("_a", Movement::Paid, 20_000)], vec![recorded("midtrans/foreign-1")], vec![matches]),
            (vec![row("_a", Movement::Paid, 20_000)], vec![], vec![withheld]),
            (vec![paid()], vec![recorded("manual/1")], vec![withheld]),
            (vec![paid(), returned()], vec![], vec![withheld]),
            (vec![paid(), row("", Movement::Paid, 2_000)], vec![], vec![withheld, withheld]),
            (vec![row("", Movement::Captured, 20_000)], vec![], vec![withheld]),
            (vec![row("", Movement::Paid, 2_000)], vec![ours()], vec![(Differs, true)]),
            (vec![returned()], vec![ours()], vec![(Differs, true)]),
            (vec![returned()], vec![Recorded { is_refunded: true, ..ours() }], vec![]),
            (vec![], vec![ours(), recorded("xendit/1")], vec![(MissingAtGateway, true)]),
            (vec![], vec![Recorded { at_ms: NOON - 1, ..ours() }], vec![]),
        ] {
            assert_eq!(verdicts(Source::Midtrans, &entries, &ledger), wanted, "{entries:?} {ledger:?}");
        }
    }

    #[test]
    fn xendit_payment_matches_without_its_prefix_or_by_its_amount() {
        let row = |id| entry(Source::Xendit, id, Movement::Paid, 20_000);
        let earlier = |name| Recorded { at_ms: NOON - 2 * STATEMENT_TIME_TOLERANCE_MS, ..recorded(name) };
        let verdicts = |entries: &[Entry], ledger: &[Recorded]| verdicts(Source::Xendit, entries, ledger);
        assert_eq!(verdicts(&[row("5b0c1d52-7f3e")], &[earlier("xendit/ewc_5b0c1d52-7f3e")]), [(Matches, false)]);
        assert_eq!(verdicts(&[row("57fb")], &[earlier("xendit/1476")]), [(MissingInLedger, true)]);
        assert_eq!(
            verdicts(&[row("57fb"), row("57fc")], &[recorded("xendit/1476")]),
            [(Matches, false), (MissingInLedger, true)]
        );
    }
}
