//! Comparison of one order's rows in a statement with its payments in the ledger.
//!
//! A missing payment is recorded only if that cannot count the same money twice: its notification's
//! id is certain, and no payment of the order may be this one under another name.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::problem::Problem;
use super::statement::{Entry, Movement, key_of};
use crate::input::gateway::{Source, parse_own_order};
use crate::limits::STATEMENT_TIME_TOLERANCE_MS;

/// A payment in the ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Recorded {
    pub(super) gateway: String,
    pub(super) payment_id: String,
    pub(super) amount_idr: i64,
    pub(super) at_ms: i64,
    /// Its refund is settled, or it has a reversal.
    pub(super) is_refunded: bool,
    pub(super) aliases: Vec<String>,
    /// The sum of its reversals.
    pub(super) reversed_idr: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Matches,
    MissingInLedger,
    MissingAtGateway,
    Differs,
}

impl Verdict {
    pub(crate) const ALL: [Self; 4] = [Self::Matches, Self::MissingInLedger, Self::MissingAtGateway, Self::Differs];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Matches => "matches",
            Self::MissingInLedger => "missing_in_ledger",
            Self::MissingAtGateway => "missing_at_gateway",
            Self::Differs => "differs",
        }
    }
}

#[derive(Debug)]
pub(super) struct Finding<'a> {
    pub(super) verdict: Verdict,
    pub(super) entry: Option<&'a Entry>,
    pub(super) recorded: Option<&'a Recorded>,
    /// Why an operator has to look. A missing payment without one can be recorded.
    pub(super) problem: Option<Problem>,
}

/// What holds for the whole statement.
pub(super) struct Scope {
    pub(super) source: Source,
    /// The time in which it should have every payment.
    pub(super) period: Range<i64>,
    /// The smallest refund that names no payment. It may be of any payment that is not smaller.
    pub(super) unplaced_refund_idr: Option<i64>,
    /// The ledger recognises a payment by [`Entry::linked_ids`].
    pub(super) links_ids: bool,
}

/// The rows of one order.
struct Rows<'a> {
    payments: Vec<&'a Entry>,
    reversals: Vec<&'a Entry>,
}

impl<'a> Rows<'a> {
    /// Leaves out the rows that overlapping exports repeat, and attempts that were never paid.
    fn distinct(entries: &'a [Entry]) -> Self {
        let was_paid = |entry: &Entry| {
            entries.iter().any(|it| it.movement.is_payment() && it.transaction.is_some() && it.transaction == entry.transaction)
        };
        let mut rows: Vec<&Entry> = Vec::new();
        for entry in entries.iter().filter(|entry| entry.movement != Movement::Denied || was_paid(entry)) {
            let is_repeat = |seen: &&Entry| {
                seen.is_same_charge(entry)
                    && !seen.contradicts(entry)
                    && seen.movement.is_payment() == entry.movement.is_payment()
            };
            if !rows.iter().any(is_repeat) {
                rows.push(entry);
            }
        }
        let (payments, reversals) = rows.into_iter().partition(|entry| entry.movement.is_payment());
        Self { payments, reversals }
    }
}

/// The payments of one order that have no counterpart yet.
struct Unpaired<'a> {
    rows: Vec<&'a Entry>,
    ledger: Vec<&'a Recorded>,
}

impl<'a> Unpaired<'a> {
    /// Takes out each row with the first payment that `is_same`, and compares their amounts.
    fn pair(&mut self, is_same: impl Fn(&Entry, &Recorded) -> bool) -> Vec<Finding<'a>> {
        let mut findings = Vec::new();
        self.rows.retain(|entry| {
            let Some(at) = self.ledger.iter().position(|recorded| is_same(entry, recorded)) else { return true };
            let recorded = self.ledger.remove(at);
            let problem = (recorded.amount_idr != entry.amount_idr).then_some(Problem::AmountsDiffer);
            let verdict = if problem.is_some() { Verdict::Differs } else { Verdict::Matches };
            findings.push(Finding { verdict, entry: Some(*entry), recorded: Some(recorded), problem });
            false
        });
        findings
    }
}

impl Entry {
    fn is_same_charge(&self, other: &Self) -> bool {
        self.key.is_some() && self.key == other.key
    }

    fn contradicts(&self, other: &Self) -> bool {
        self.is_same_charge(other) && (self.amount_idr, &self.transaction) != (other.amount_idr, &other.transaction)
    }
}

impl Scope {
    fn is_ours(&self, recorded: &Recorded) -> bool {
        recorded.gateway == self.source.name()
    }

    fn has_same_id(&self, entry: &Entry, recorded: &Recorded) -> bool {
        let mut ids = std::iter::once(&recorded.payment_id).chain(&recorded.aliases);
        self.is_ours(recorded) && ids.any(|id| entry.key == Some(key_of(self.source, id)) || entry.linked_ids.contains(id))
    }

    /// Whether it has the form of Midtrans' charge ids of this order, which a statement shows as
    /// they are.
    fn is_charge_of(&self, order: &str, recorded: &Recorded) -> bool {
        let named = parse_own_order(&recorded.payment_id);
        self.source == Source::Midtrans && self.is_ours(recorded) && named.is_some_and(|named| named.to_string() == order)
    }

    /// Pairs a row whose id in the ledger cannot be known.
    fn is_same_money(&self, order: &str, entry: &Entry, recorded: &Recorded) -> bool {
        let is_alike =
            entry.amount_idr == recorded.amount_idr && (recorded.at_ms - entry.at_ms).abs() <= STATEMENT_TIME_TOLERANCE_MS;
        entry.notified_as.is_none() && self.is_ours(recorded) && !self.is_charge_of(order, recorded) && is_alike
    }

    pub(super) fn compare<'a>(&self, order: &str, entries: &'a [Entry], ledger: &'a [Recorded]) -> Vec<Finding<'a>> {
        let rows = Rows::distinct(entries);
        let mut unpaired = Unpaired { rows: rows.payments.clone(), ledger: ledger.iter().collect() };
        let mut findings = unpaired.pair(|entry, recorded| self.has_same_id(entry, recorded));
        findings.extend(unpaired.pair(|entry, recorded| self.is_same_money(order, entry, recorded)));
        findings.extend(unpaired.rows.iter().map(|entry| self.missing_in_ledger(order, entry, &rows, &unpaired.ledger)));
        findings.extend(self.check_reversals(&rows.reversals, !rows.payments.is_empty(), ledger));
        findings.extend(unpaired.ledger.iter().filter_map(|recorded| self.missing_at_gateway(recorded, &rows.reversals)));
        findings
    }

    /// Decides whether a row without a payment in the ledger may be recorded. The first problem
    /// that applies is reported.
    fn missing_in_ledger<'a>(&self, order: &str, entry: &'a Entry, rows: &Rows<'_>, unpaired: &[&'a Recorded]) -> Finding<'a> {
        // Only another charge that was recorded before this one was paid is surely other money.
        let is_earlier = |it: &Recorded| self.is_charge_of(order, it) && it.at_ms < entry.at_ms - STATEMENT_TIME_TOLERANCE_MS;
        let other = unpaired.iter().copied().find(|recorded| !is_earlier(recorded));
        let has_certain_id = entry.notified_as.is_some() || (self.links_ids && !entry.linked_ids.is_empty());
        let checks = [
            (!rows.reversals.is_empty(), Problem::MoneyReturned),
            (self.unplaced_refund_idr.is_some_and(|idr| idr <= entry.amount_idr), Problem::UnplacedRefund),
            (rows.payments.iter().any(|it| it.contradicts(entry)), Problem::DuplicateId),
            (other.is_some(), Problem::PossibleDuplicate),
            (entry.movement == Movement::Captured, Problem::NotSettled),
            (!has_certain_id, Problem::UncertainId),
        ];
        let problem = checks.into_iter().find_map(|(applies, problem)| applies.then_some(problem));
        Finding { verdict: Verdict::MissingInLedger, entry: Some(entry), recorded: other, problem }
    }

    /// Reports a payment without a row, if the statement should have had one.
    fn missing_at_gateway<'a>(&self, recorded: &'a Recorded, reversals: &[&Entry]) -> Option<Finding<'a>> {
        // Midtrans replaces a payment's row by its refund.
        let is_replaced = reversals.iter().any(|entry| self.has_same_id(entry, recorded));
        let is_expected = self.is_ours(recorded) && self.period.contains(&recorded.at_ms) && !is_replaced;
        let problem = Some(Problem::NotInStatement);
        is_expected.then_some(Finding { verdict: Verdict::MissingAtGateway, entry: None, recorded: Some(recorded), problem })
    }

    /// Each reversal needs one in the ledger, or a settled refund of its own.
    fn check_reversals<'a>(&self, reversals: &[&'a Entry], has_paid_row: bool, ledger: &'a [Recorded]) -> Vec<Finding<'a>> {
        let named = |entry: &Entry| ledger.iter().find(|recorded| self.has_same_id(entry, recorded));
        let is_spare =
            |it: &&Recorded| self.is_ours(it) && it.is_refunded && !reversals.iter().any(|entry| self.has_same_id(entry, it));
        let mut spare_refunds = ledger.iter().filter(is_spare);
        let returned: i64 =
            reversals.iter().filter(|entry| entry.movement == Movement::Reversed).map(|entry| entry.amount_idr).sum();
        let reversed: i64 = ledger
            .iter()
            .filter(|it| self.is_ours(it))
            .map(|it| if it.is_refunded && it.reversed_idr == 0 { it.amount_idr } else { it.reversed_idr })
            .sum();
        let check = |entry: &&'a Entry| {
            let recorded = named(entry)
                .or_else(|| spare_refunds.next())
                .or_else(|| ledger.iter().find(|it| self.is_ours(it) && !it.is_refunded));
            let (verdict, problem) = match recorded {
                Some(recorded) if !recorded.is_refunded => (Verdict::Differs, Problem::ReversalNotRecorded),
                _ if (1..returned).contains(&reversed) && entry.movement == Movement::Reversed => {
                    (Verdict::Differs, Problem::ReversalTooSmall)
                }
                None if entry.movement == Movement::PartlyReversed && !has_paid_row => {
                    (Verdict::MissingInLedger, Problem::PartlyReturned)
                }
                _ => return None,
            };
            Some(Finding { verdict, entry: Some(*entry), recorded, problem: Some(problem) })
        };
        reversals.iter().filter_map(check).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Differs, Matches, MissingAtGateway, MissingInLedger};
    use super::*;

    const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";
    const NOON: i64 = 1_790_000_000_000;

    fn entry(source: Source, id: &str, movement: Movement, amount_idr: i64) -> Entry {
        let notified_as = parse_own_order(id).map(|_| id.to_owned());
        Entry {
            row: 2,
            movement,
            amount_idr,
            at_ms: NOON,
            notified_as,
            linked_ids: Vec::new(),
            key: Some(key_of(source, id)),
            transaction: Some("t".into()),
        }
    }

    fn recorded(name: &str) -> Recorded {
        let (gateway, payment_id) = name.split_once('/').unwrap();
        Recorded {
            gateway: gateway.into(),
            payment_id: payment_id.into(),
            amount_idr: 20_000,
            at_ms: NOON,
            is_refunded: false,
            aliases: Vec::new(),
            reversed_idr: 0,
        }
    }

    /// Returns each verdict, and whether it needs an operator.
    fn verdicts(source: Source, entries: &[Entry], ledger: &[Recorded]) -> Vec<(Verdict, bool)> {
        Scope { source, period: NOON..NOON + 1, unplaced_refund_idr: None, links_ids: true }
            .compare(ORDER, entries, ledger)
            .iter()
            .map(|it| (it.verdict, it.problem.is_some()))
            .collect()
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
            (vec![row("-2", Movement::Paid, 20_000)], vec![Recorded { at_ms: 5, ..ours() }], vec![to_record]),
            (vec![row("-2", Movement::Paid, 20_000)], vec![Recorded { at_ms: NOON + 5, ..ours() }], vec![withheld]),
            (vec![paid(), row("-2", Movement::Paid, 20_000)], vec![ours()], vec![matches, to_record]),
            (
                vec![paid()],
                vec![Recorded { at_ms: 5, ..recorded("midtrans/0f6e7c1a-0000-4000-8000-000000000001") }],
                vec![withheld],
            ),
            (vec![paid()], vec![recorded("midtrans/foreign-1")], vec![withheld, (MissingAtGateway, true)]),
            (vec![paid(), row("", Movement::Denied, 20_000)], vec![], vec![withheld]),
            (
                vec![paid(), Entry { transaction: Some("u".into()), ..row("", Movement::Denied, 20_000) }],
                vec![],
                vec![to_record],
            ),
            (vec![paid(), Entry { transaction: Some("u".into()), ..paid() }], vec![ours()], vec![matches, withheld]),
            (vec![row("", Movement::PartlyReversed, 20_000)], vec![], vec![withheld]),
            (
                vec![returned()],
                vec![ours(), Recorded { is_refunded: true, at_ms: 5, ..recorded(&format!("midtrans/{ORDER}-2")) }],
                vec![(Differs, true)],
            ),
            (vec![row("_a", Movement::Paid, 20_000)], vec![recorded("midtrans/foreign-1")], vec![matches]),
            (vec![row("_a", Movement::Paid, 20_000)], vec![], vec![withheld]),
            (vec![paid()], vec![recorded("manual/1")], vec![withheld]),
            (vec![paid(), returned()], vec![], vec![withheld]),
            (vec![paid(), row("", Movement::Paid, 2_000)], vec![], vec![withheld, withheld]),
            (vec![row("", Movement::Captured, 20_000)], vec![], vec![withheld]),
            (vec![row("", Movement::Paid, 2_000)], vec![ours()], vec![(Differs, true)]),
            (vec![returned()], vec![ours()], vec![(Differs, true)]),
            (vec![returned()], vec![Recorded { is_refunded: true, ..ours() }], vec![]),
            (vec![returned()], vec![Recorded { is_refunded: true, reversed_idr: 20_000, ..ours() }], vec![]),
            (vec![returned()], vec![Recorded { is_refunded: true, reversed_idr: 5_000, ..ours() }], vec![(Differs, true)]),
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
        let next_day = Recorded { at_ms: NOON + 24 * STATEMENT_TIME_TOLERANCE_MS, ..recorded("xendit/1476") };
        assert_eq!(verdicts(&[row("57fb")], &[next_day]), [(MissingInLedger, true)]);
        assert_eq!(verdicts(&[row("57fb")], &[earlier("xendit/1476")]), [(MissingInLedger, true)]);
        assert_eq!(
            verdicts(&[row("57fb"), row("57fc")], &[recorded("xendit/1476")]),
            [(Matches, false), (MissingInLedger, true)]
        );
    }
}
