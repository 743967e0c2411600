//! Comparison of one order's rows in a statement with its payments in the ledger.
//!
//! A missing payment is recorded only if the same money cannot be counted twice. That takes two
//! conditions: the id that its notification would use is certain, and none of the order's recorded
//! payments may be the same payment under another name.

use std::ops::Range;

use stampede_domain::OrderId;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_input::gateway::{Source, parse_own_order};
use strum::{EnumCount, EnumIter, IntoStaticStr};

use super::movement::{Movement, Way};
use super::problem::Problem;
use super::recorded::{Kind, Recorded};
use super::returns::{self, Returns};
use super::rows::Rows;
use super::statement::{Entry, key_of};
use crate::limits::STATEMENT_TIME_TOLERANCE_MS;

#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumCount, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum FindingKind {
    Matches,
    MissingInLedger,
    MissingAtGateway,
    Differs,
}

impl FindingKind {
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[derive(Debug)]
pub(super) struct Finding<'a> {
    pub(super) kind: FindingKind,
    pub(super) entry: Option<&'a Entry>,
    pub(super) recorded: Option<&'a Recorded>,
    /// Why an operator has to look.
    pub(super) problem: Option<Problem>,
    pub(super) next: Option<String>,
    /// The ids under which to record a missing payment, starting with its name. Empty if there is a
    /// problem.
    pub(super) ids: Vec<String>,
}

impl<'a> Finding<'a> {
    const fn new(
        kind: FindingKind,
        entry: Option<&'a Entry>,
        recorded: Option<&'a Recorded>,
        problem: Option<Problem>,
    ) -> Self {
        Self { kind, entry, recorded, problem, next: None, ids: Vec::new() }
    }
}

/// Facts that apply to the whole statement.
pub(super) struct Scope {
    pub(super) source: Source,
    /// The period for which the statement should list every payment.
    pub(super) period: Range<i64>,
    /// The amount of the smallest refund that names no payment. That refund may belong to any
    /// payment of at least this amount.
    pub(super) unplaced_refund_idr: Option<i64>,
}

/// The payments of one order that have no counterpart yet.
struct Unpaired<'a> {
    rows: Vec<&'a Entry>,
    ledger: Vec<&'a Recorded>,
}

impl<'a> Unpaired<'a> {
    /// Pairs each row with the first payment for which `is_same` holds. Removes both from the
    /// unpaired lists, and compares their amounts.
    fn pair(&mut self, is_same: impl Fn(&Entry, &Recorded) -> bool) -> Vec<Finding<'a>> {
        let mut findings = Vec::new();
        self.rows.retain(|entry| {
            let Some(at) = self.ledger.iter().position(|recorded| is_same(entry, recorded)) else {
                return true;
            };
            let recorded = self.ledger.remove(at);
            let problem =
                (recorded.amount_idr != entry.amount_idr).then_some(Problem::AmountsDiffer);
            let kind = if problem.is_some() { FindingKind::Differs } else { FindingKind::Matches };
            findings.push(Finding::new(kind, Some(*entry), Some(recorded), problem));
            false
        });
        findings
    }
}

/// Returns the row that was paired with `payment`.
fn paired_row<'a>(pairs: &[Finding<'a>], payment: &Recorded) -> Option<&'a Entry> {
    let is_payment = |recorded: &Recorded| std::ptr::eq(recorded, payment);
    pairs.iter().find(|pair| pair.recorded.is_some_and(is_payment))?.entry
}

/// Returns how much of `payment` the ledger shows as returned, beyond what `rows` account for.
fn unmatched_returns_idr(payment: &Recorded, rows: &[&Entry]) -> i64 {
    let amounts = rows.iter().filter(|row| row.takes_money()).map(|row| row.amount_idr);
    let matched_idr = amounts.fold(0, i64::saturating_add);
    payment.reversed_idr() + payment.by_hand_idr - matched_idr
}

/// Only a UUID is certain to be spelled the same in a statement and in a notification.
fn is_uuid(id: &&String) -> bool {
    OrderId::parse(id).is_ok()
}

impl Entry {
    /// Midtrans' id of the transaction, if the ledger can be searched for it.
    fn transaction_id(&self) -> Option<&String> {
        self.transaction.as_ref().filter(is_uuid)
    }

    /// Whether the ledger shows that another transaction paid `recorded`.
    fn is_other_transaction(&self, recorded: &Recorded) -> bool {
        let mut known = recorded.aliases.iter().filter(is_uuid).peekable();
        self.transaction_id().is_some_and(|own| {
            known.peek().is_some() && known.all(|id| !id.eq_ignore_ascii_case(own))
        })
    }

    fn is_after(&self, recorded: &Recorded) -> bool {
        recorded.at_ms < self.time.start - STATEMENT_TIME_TOLERANCE_MS
    }
}

/// One order in the statement and in the ledger.
struct Order<'a> {
    id: &'a str,
    entries: &'a [Entry],
    ledger: &'a [Recorded],
    rows: Rows<'a>,
}

impl Scope {
    fn is_ours(&self, recorded: &Recorded) -> bool {
        recorded.gateway == self.source.name()
    }

    fn has_same_transaction(&self, entry: &Entry, recorded: &Recorded) -> bool {
        let is_match = |own: &String| recorded.ids().any(|id| id.eq_ignore_ascii_case(own));
        self.is_ours(recorded) && entry.transaction.as_ref().is_some_and(is_match)
    }

    fn has_same_name(&self, entry: &Entry, recorded: &Recorded) -> bool {
        let is_match = |id: &String| {
            entry.key == Some(key_of(self.source, id)) || entry.linked_ids.contains(id)
        };
        self.is_ours(recorded) && recorded.ids().any(is_match)
    }

    /// Whether the row names `recorded`, and not another of the Midtrans transactions that share
    /// its order id. The transaction is not compared for a refund's row, which may have its own
    /// transaction id.
    fn has_same_id(&self, entry: &Entry, recorded: &Recorded) -> bool {
        self.has_same_name(entry, recorded)
            && (entry.movement.is_transfer() || !entry.is_other_transaction(recorded))
    }

    /// Whether `recorded` is named by a Midtrans charge id of this order. A statement shows such an
    /// id unchanged, so the payment can be paired by id.
    fn is_charge_of(&self, order: &str, recorded: &Recorded) -> bool {
        let named = parse_own_order(&recorded.payment_id);
        self.source == Source::Midtrans
            && self.is_ours(recorded)
            && named.is_some_and(|named| named.to_string() == order)
    }

    /// Whether the row and the payment match by amount and time. This pairs a row that does not
    /// show which id the ledger would have for it.
    fn is_same_money(&self, order: &str, entry: &Entry, recorded: &Recorded) -> bool {
        let is_near = !entry.is_after(recorded)
            && recorded.at_ms < entry.time.end + STATEMENT_TIME_TOLERANCE_MS;
        let is_alike = entry.amount_idr == recorded.amount_idr
            && is_near
            && !entry.is_other_transaction(recorded);
        entry.notified_as.is_none()
            && self.is_ours(recorded)
            && !self.is_charge_of(order, recorded)
            && is_alike
    }

    /// Pairs rows with payments, by the strongest evidence first.
    fn pair<'a>(&self, order: &str, unpaired: &mut Unpaired<'a>) -> Vec<Finding<'a>> {
        let mut pairs = unpaired.pair(|entry, recorded| self.has_same_transaction(entry, recorded));
        pairs.extend(unpaired.pair(|entry, recorded| self.has_same_id(entry, recorded)));
        pairs.extend(unpaired.pair(|entry, recorded| self.is_same_money(order, entry, recorded)));
        pairs
    }

    /// Whether an earlier statement has this payment, with the same amount. All of the order's
    /// payments are paired, so that one row cannot account for two of them.
    fn was_paid_earlier(&self, order: &Order<'_>, earlier: &[Entry], recorded: &Recorded) -> bool {
        let rows = Rows::from_entries(earlier, order.ledger).payments;
        let mut unpaired = Unpaired { rows, ledger: order.ledger.iter().collect() };
        let pairs = self.pair(order.id, &mut unpaired);
        paired_row(&pairs, recorded).is_some_and(|row| row.amount_idr == recorded.amount_idr)
    }

    pub(super) fn compare<'a>(
        &self,
        id: &'a str,
        entries: &'a [Entry],
        earlier: &[Entry],
        ledger: &'a [Recorded],
    ) -> Vec<Finding<'a>> {
        let order = Order { id, entries, ledger, rows: Rows::from_entries(entries, ledger) };
        let mut unpaired =
            Unpaired { rows: order.rows.payments.clone(), ledger: ledger.iter().collect() };
        let mut findings = self.pair(id, &mut unpaired);
        let doubts = self.refunds_in_doubt(&order, &unpaired.ledger);
        findings.extend(unpaired.pair(|entry, recorded| {
            // Such a row does not show the id that the ledger had for it.
            let may_be_duplicate = entry.notified_as.is_none() && !recorded.duplicates.is_empty();
            may_be_duplicate || self.names_duplicate_of(entry, recorded)
        }));
        let (owned, ownerless) = self.assign_returns(&order, &findings);
        let returns_of = |recorded: &Recorded| {
            ledger
                .iter()
                .position(|it| std::ptr::eq(it, recorded))
                .map_or(&[][..], |at| owned[at].as_slice())
        };
        for finding in &mut findings {
            if finding.kind == FindingKind::Matches
                && finding.recorded.is_some_and(|it| returns_of(it).iter().all(|it| it.is_link()))
            {
                self.check_still_paid(&order, finding);
            }
        }
        findings.extend(
            unpaired
                .rows
                .iter()
                .map(|entry| self.missing_in_ledger(&order, entry, &unpaired.ledger)),
        );
        for (payment, rows) in ledger.iter().zip(&owned) {
            let differences = Returns { payment, rows }.differences();
            for (entry, problem, next) in differences {
                let finding =
                    Finding::new(FindingKind::Differs, Some(entry), Some(payment), Some(problem));
                findings.push(Finding { next: Some(next), ..finding });
            }
        }
        let is_partial = |it: &&Entry| {
            it.takes_money()
                && (it.movement == Movement::PartlyReversed || it.way == Way::PartialRefund)
        };
        let is_whole = ownerless.iter().any(|it| it.movement == Movement::Reversed);
        let partial = ownerless
            .into_iter()
            .find(is_partial)
            .filter(|_| order.rows.payments.is_empty() && !is_whole);
        findings.extend(partial.map(|it| {
            Finding::new(
                FindingKind::MissingInLedger,
                Some(it),
                None,
                Some(Problem::PartlyReturned),
            )
        }));
        findings.extend(
            unpaired
                .ledger
                .iter()
                .filter(|recorded| !self.was_paid_earlier(&order, earlier, recorded))
                .filter_map(|recorded| self.missing_at_gateway(recorded, returns_of(recorded))),
        );
        findings.extend(doubts);
        findings
    }

    /// Whether the row names a payment that a clerk has corrected, and so found to be the same
    /// money as `recorded`.
    fn names_duplicate_of(&self, entry: &Entry, recorded: &Recorded) -> bool {
        let is_named = |it| self.has_same_transaction(entry, it) || self.has_same_id(entry, it);
        recorded.duplicates.iter().any(is_named)
    }

    /// Reports the refunds that the order's other payments put in doubt, whatever their period.
    /// `without_row` has the payments that the statement does not confirm. A node selects the
    /// orders of such refunds by the same obstacles.
    fn refunds_in_doubt<'a>(
        &self,
        order: &Order<'a>,
        without_row: &[&Recorded],
    ) -> Vec<Finding<'a>> {
        if !order.ledger.iter().any(|recorded| self.is_ours(recorded)) {
            return Vec::new();
        }

        let report = |recorded: &'a Recorded| {
            let problem = match Obstacle::named(&recorded.obstacle)? {
                Obstacle::SameMoney if !without_row.is_empty() => Problem::PossibleDuplicate,
                Obstacle::FirstPaymentReturned => Problem::FirstPaymentReturned,
                _ => return None,
            };
            let next = format!("stampede payment get {}", recorded.name());
            let finding = Finding::new(FindingKind::Differs, None, Some(recorded), Some(problem));
            Some(Finding { next: Some(next), ..finding })
        };
        order.ledger.iter().filter_map(report).collect()
    }

    /// Returns the index of the payment that a row of returned money names.
    fn named_by(&self, entry: &Entry, ledger: &[Recorded]) -> Option<usize> {
        let has_transfer =
            |it: &Recorded| entry.transfer.as_ref().is_some_and(|key| it.transfer(key).is_some());
        let by_owner = ledger
            .iter()
            .position(|it| entry.owner.as_ref().is_some_and(|owner| *owner == it.name()));
        by_owner
            .or_else(|| {
                ledger
                    .iter()
                    .position(|it| has_transfer(it) || self.has_same_transaction(entry, it))
            })
            .or_else(|| ledger.iter().position(|it| self.has_same_id(entry, it)))
            .or_else(|| ledger.iter().position(|it| self.names_duplicate_of(entry, it)))
    }

    /// Assigns each row of returned money to a payment. Returns the rows for each payment of
    /// `order.ledger`, and the rows that belong to no payment.
    fn assign_returns<'a>(
        &self,
        order: &Order<'a>,
        pairs: &[Finding<'a>],
    ) -> (Vec<Vec<&'a Entry>>, Vec<&'a Entry>) {
        let mut owned = vec![Vec::<&Entry>::new(); order.ledger.len()];
        let mut ownerless = Vec::new();
        let returns = order.rows.returns.iter();
        let (named, unnamed): (Vec<_>, Vec<_>) = returns
            .map(|entry| (*entry, self.named_by(entry, order.ledger)))
            .partition(|(_, at)| at.is_some());
        // Rows that name a payment go first, so that the other rows take only what is left.
        for (entry, named) in named.into_iter().chain(unnamed) {
            match self.choose_owner(order, pairs, &owned, entry, named) {
                Some(at) => owned[at].push(entry),
                None => ownerless.push(entry),
            }
        }
        (owned, ownerless)
    }

    /// Returns the index of the payment to which a row of returned money belongs. `owned` has the
    /// rows that are already assigned, and `named` is the payment that `entry` names.
    fn choose_owner(
        &self,
        order: &Order<'_>,
        pairs: &[Finding<'_>],
        owned: &[Vec<&Entry>],
        entry: &Entry,
        named: Option<usize>,
    ) -> Option<usize> {
        let row_of = |at: usize| paired_row(pairs, &order.ledger[at]);
        let has_same_charge = |at: &usize| row_of(*at).is_some_and(|row| row.is_same_charge(entry));
        let may_be_owner = |at: &usize| {
            let recorded = &order.ledger[*at];
            let is_free =
                entry.movement.is_transfer() || row_of(*at).is_none() || has_same_charge(at);
            let is_ours = self.is_ours(recorded) || !recorded.duplicates.is_empty();
            is_ours && !self.is_charge_of(order.id, recorded) && is_free
        };
        let candidates = || (0..order.ledger.len()).filter(may_be_owner);

        let unmatched_idr = |at: usize| unmatched_returns_idr(&order.ledger[at], &owned[at]);
        let is_returned = |at: &usize| unmatched_idr(*at) >= entry.amount_idr;
        let is_returned_or_due =
            |at: &usize| unmatched_idr(*at) + order.ledger[*at].due_idr >= entry.amount_idr;

        let Some(named_at) = named else {
            return candidates()
                .find(has_same_charge)
                .or_else(|| candidates().find(is_returned))
                .or_else(|| candidates().next());
        };
        // At Midtrans, further transactions share the order id, and are refunded as duplicates.
        // So a refund that names only the order id may belong to any of them.
        let is_name_shared = self.source == Source::Midtrans
            && entry.movement.is_transfer()
            && !self.has_same_transaction(entry, &order.ledger[named_at]);
        if !is_name_shared {
            return named;
        }
        let named_first = || std::iter::once(named_at).chain(candidates());
        named_first().find(is_returned).or_else(|| named_first().find(is_returned_or_due)).or(named)
    }

    fn may_have_unplaced_refund(&self, entry: &Entry) -> bool {
        self.unplaced_refund_idr.is_some_and(|idr| idr <= entry.amount_idr)
    }

    /// Reports a row that shows a payment as paid, although the ledger has reversed all of it.
    /// Nothing is reported if the statement may simply be older than the reversal.
    fn check_still_paid(&self, order: &Order<'_>, finding: &mut Finding<'_>) {
        let (Some(entry), Some(recorded)) = (finding.entry, finding.recorded) else { return };
        let Some(last) =
            recorded.reversals().last().filter(|_| recorded.reversed_idr() >= recorded.amount_idr)
        else {
            return;
        };
        // Midtrans changes the status of the payment's own row after a chargeback. So the row
        // should show the chargeback, even if that came weeks after the statement's period.
        let changes_status = self.source == Source::Midtrans && last.kind == Kind::Chargeback;
        let was_paid_again = order
            .entries
            .iter()
            .any(|it| it.movement == Movement::Denied && it.is_same_charge(entry));
        let should_show = last.at_ms < self.period.end || changes_status || was_paid_again;
        if should_show
            && entry.movement != Movement::Refunding
            && !self.may_have_unplaced_refund(entry)
        {
            finding.kind = FindingKind::Differs;
            finding.problem = Some(Problem::ReversedOnlyInLedger);
            finding.next = Some(returns::undo_if_confirmed(recorded, last));
        }
    }

    /// Whether the row is certainly a different transaction from `recorded`, which has the same
    /// order id. Different transaction ids are not enough: the row must also be later, or
    /// `recorded` must have a row of its own.
    fn is_second_transaction(&self, order: &Order<'_>, entry: &Entry, recorded: &Recorded) -> bool {
        let has_row = || order.entries.iter().any(|it| self.has_same_transaction(it, recorded));
        self.has_same_name(entry, recorded)
            && entry.is_other_transaction(recorded)
            && (entry.is_after(recorded) || has_row())
    }

    /// Decides whether a row without a payment in the ledger may be recorded. The first problem
    /// that applies is reported.
    fn missing_in_ledger<'a>(
        &self,
        order: &Order<'a>,
        entry: &'a Entry,
        unpaired: &[&'a Recorded],
    ) -> Finding<'a> {
        let is_second = order.ledger.iter().any(|it| self.is_second_transaction(order, entry, it));
        let is_name_taken =
            !is_second && order.ledger.iter().any(|it| self.has_same_name(entry, it));
        // Look for an unpaired payment that may be this row's money under another name. Two kinds
        // are ruled out: a different charge that was recorded before this row was paid, and a
        // payment that is proven to be another transaction.
        let is_earlier = |it: &Recorded| self.is_charge_of(order.id, it) && entry.is_after(it);
        let other = unpaired
            .iter()
            .copied()
            .find(|it| !is_earlier(it) && !self.is_second_transaction(order, entry, it));
        let ids = Self::ids_to_record(entry, is_second);
        let checks = [
            (entry.movement == Movement::Unknown, Problem::UnknownType),
            (self.may_be_returned(order, entry), Problem::MoneyReturned),
            (self.may_have_unplaced_refund(entry), Problem::UnplacedRefund),
            (Self::is_id_contested(order, entry, is_second), Problem::DuplicateId),
            (other.is_some() || is_name_taken, Problem::PossibleDuplicate),
            (entry.movement == Movement::Captured, Problem::NotSettled),
            (ids.is_empty(), Problem::UncertainId),
        ];
        let problem = checks.into_iter().find_map(|(applies, problem)| applies.then_some(problem));
        Finding {
            ids: if problem.is_none() { ids } else { Vec::new() },
            ..Finding::new(FindingKind::MissingInLedger, Some(entry), other, problem)
        }
    }

    /// Returns the ids under which to record the row, starting with its name. `is_second` says that
    /// the ledger has another transaction under the row's order id.
    fn ids_to_record(entry: &Entry, is_second: bool) -> Vec<String> {
        let transaction = entry.transaction_id().map(|id| id.to_ascii_lowercase());
        match (&entry.notified_as, transaction) {
            (Some(_), Some(transaction)) if is_second => vec![transaction],
            (Some(id), Some(transaction)) => vec![id.clone(), transaction],
            (Some(id), None) => vec![id.clone()],
            (None, _) => entry.linked_ids.clone(),
        }
    }

    /// Whether the statement shows a return of money that may belong to the payment in `entry`.
    fn may_be_returned(&self, order: &Order<'_>, entry: &Entry) -> bool {
        let may_belong_to_entry = |row: &Entry| {
            let Some(at) = self.named_by(row, order.ledger) else { return true };
            let named = &order.ledger[at];
            self.has_same_name(entry, named) && !self.has_same_transaction(row, named)
        };
        entry.movement == Movement::Refunding
            || order.rows.returns.iter().any(|row| row.takes_money() && may_belong_to_entry(row))
    }

    /// Whether another row with the same order id keeps `entry` from being recorded. If the rows
    /// are different transactions, the first is recorded, and the others wait for a second run.
    fn is_id_contested(order: &Order<'_>, entry: &Entry, is_second: bool) -> bool {
        order.rows.payments.iter().any(|row| {
            let transactions = row.transaction_id().zip(entry.transaction_id());
            let are_distinct = transactions.is_some_and(|(a, b)| a != b);
            let can_go_first = are_distinct && (is_second || entry.location < row.location);
            !std::ptr::eq(*row, entry) && row.is_same_charge(entry) && !can_go_first
        })
    }

    /// Reports a payment without a row, if the statement should have had one.
    fn missing_at_gateway<'a>(
        &self,
        recorded: &'a Recorded,
        returns: &[&Entry],
    ) -> Option<Finding<'a>> {
        // The statement may have replaced the payment's row by a row that shows only its return.
        let is_match =
            |it: &&Entry| self.has_same_transaction(it, recorded) || self.has_same_id(it, recorded);
        let is_replaced = returns.iter().any(|it| is_match(it) || !it.movement.is_transfer());
        let is_expected =
            self.is_ours(recorded) && self.period.contains(&recorded.at_ms) && !is_replaced;
        is_expected.then_some(Finding::new(
            FindingKind::MissingAtGateway,
            None,
            Some(recorded),
            Some(Problem::NotInStatement),
        ))
    }
}
