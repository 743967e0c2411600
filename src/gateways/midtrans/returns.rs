//! Refunds and chargebacks of a Midtrans transaction, compared with the ledger's reversals.
//!
//! Midtrans states what has gone back so far, and not what has changed. The reference of a
//! reversal shows where it came from, so that a clerk's entry is never undone automatically:
//!
//! | reference | reversal |
//! |---|---|
//! | `stp-…` | a refund that the leader asked for, under its key |
//! | `midtrans.KEY` | another listed refund |
//! | `refund-5000`, `chargeback-all` | one without a key, named by the running total |
//!
//! The ledger permanently refuses a reference that has failed, but a running total can be reached a
//! second time. So when Midtrans no longer shows a reversal that is named by its total, the node
//! records both `REFERENCE` and `REFERENCE.gone` as failed. The second entry allows a later
//! reversal to be named `REFERENCE.2`.
//!
//! A clerk's undo writes no such entry. If Midtrans still shows the reversal afterwards, the
//! notification is a conflict.

use serde_json::Value;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::key::attempt_of_key;
use stampede_domain::{
    Action, Command, Payment, PaymentName, Reversal, ReversalKind, ReversedAmount, Rupiah,
    SettlementReference,
};

use super::rupiah;
use crate::ReportedReversal;

const LISTED_PREFIX: &str = "midtrans.";
/// Length of the digest that replaces a key which the ledger cannot store.
const DIGEST_DIGITS: usize = 40;

/// Returns the reference under which the ledger records the refund that has this `refund_key`.
pub fn refund_reference(payment: &PaymentName, key: &str) -> Option<SettlementReference> {
    let prefix = if attempt_of_key(payment, key).is_some() { "" } else { LISTED_PREFIX };
    let digest = || {
        reference(&format!("{prefix}{}", &blake3::hash(key.as_bytes()).to_hex()[..DIGEST_DIGITS]))
    };
    (!key.is_empty())
        .then(|| SettlementReference::new(&format!("{prefix}{key}")).unwrap_or_else(|_| digest()))
}

fn reference(text: &str) -> SettlementReference {
    SettlementReference::new(text).expect("words and numbers")
}

fn total_reference(kind: ReversalKind, total: Option<Rupiah>) -> SettlementReference {
    reference(&format!(
        "{}-{}",
        kind.name(),
        total.map_or("all".to_owned(), |total| total.as_idr().to_string())
    ))
}

fn gone_marker(failed: &SettlementReference) -> SettlementReference {
    reference(&format!("{failed}.gone"))
}

/// Whether the reversal's reference is a [`total_reference`] whose total is plausible for this
/// payment.
fn is_named_by_total(reversal: &Reversal, payment: &Payment) -> bool {
    let text = reversal.reference.as_str();
    let name = text
        .split_once('.')
        .filter(|(_, nth)| nth.parse::<u8>().is_ok())
        .map_or(text, |(name, _)| name);
    let totals = reversal.amount.as_idr()..=2 * payment.amount.as_idr();
    let total = name.strip_prefix(reversal.kind.name()).and_then(|rest| rest.strip_prefix('-'));
    total.is_some_and(|total| {
        total == "all" || total.parse().is_ok_and(|total| totals.contains(&total))
    })
}

/// One entry of `refunds`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Listed {
    /// The `refund_key`, which is empty if the refund has none.
    pub(super) key: String,
    pub(super) amount: Rupiah,
    /// The bank or the wallet has confirmed it.
    pub(super) is_confirmed: bool,
}

impl Listed {
    pub(super) fn read(refund: &Value) -> Option<Self> {
        let text = |name: &str| refund.get(name).and_then(Value::as_str).unwrap_or_default();
        let key = text("refund_key").to_owned();
        let amount = rupiah(refund.get("refund_amount")?)?;
        Some(Self { key, amount, is_confirmed: !text("bank_confirmed_at").is_empty() })
    }
}

/// Money that went back to the buyer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Returned {
    pub(super) kind: ReversalKind,
    /// The total that has gone back so far. `None` means the whole payment.
    pub(super) total: Option<Rupiah>,
    /// The listed refunds, oldest first. The list is left empty for a chargeback, because its entry
    /// cannot be told from a refund.
    pub(super) listed: Vec<Listed>,
}

/// The ledger's side of a transaction.
pub struct Books<'a> {
    pub name: &'a PaymentName,
    /// The name that commands use for the payment. Unlike `name`, it cannot be taken by another
    /// transaction before the commands commit.
    pub address: &'a PaymentName,
    pub payment: Option<&'a Payment>,
    pub gross: Rupiah,
    pub has_refund_due: bool,
}

impl Books<'_> {
    fn reversal(&self, reference: &SettlementReference) -> Option<&Reversal> {
        self.payment?.reversals.iter().find(|reversal| reversal.reference == *reference)
    }

    fn has_failed(&self, reference: &SettlementReference) -> bool {
        self.payment.is_some_and(|payment| payment.failure(reference).is_some())
    }
}

/// The reversals that the ledger has and Midtrans does not show.
#[derive(Debug, Default)]
pub(crate) struct Gone<'a> {
    /// The missing reversals that were recorded from Midtrans' reports, and so can be undone
    /// automatically.
    pub(crate) reversals: Vec<&'a Reversal>,
    /// The steps that undo `reversals`, and that end the holds of refunds which were never
    /// confirmed.
    pub(crate) steps: Vec<RefundStep>,
    /// The sum of the other missing reversals, which an operator has to review.
    pub(crate) unexplained: Rupiah,
}

impl<'a> Gone<'a> {
    pub(crate) fn find(payment: &'a Payment, returned: Option<&Returned>, gross: Rupiah) -> Self {
        let listed =
            returned.map_or(Some(Vec::new()), |returned| returned.entries(&payment.name, gross));
        let is_unlisted = |reference: &SettlementReference| {
            let is_keyed = reference.as_str().starts_with(LISTED_PREFIX)
                || attempt_of_key(&payment.name, reference.as_str()).is_some();
            is_keyed
                && listed
                    .as_ref()
                    .is_some_and(|listed| listed.iter().all(|(known, _)| known != reference))
        };
        let mut reversals: Vec<_> = payment
            .gateway_reversals()
            .filter(|reversal| is_unlisted(&reversal.reference))
            .collect();
        let holds = payment.open_disputes().filter(|hold| is_unlisted(hold));
        let mut failed: Vec<_> =
            reversals.iter().map(|reversal| &reversal.reference).chain(holds).cloned().collect();

        let shown = returned.map_or(Rupiah::ZERO, |returned| returned.sum(gross));
        let missing = payment.reversed_at_gateway().minus_or_zero(shown);
        let mut unexplained =
            reversals.iter().fold(missing, |left, reversal| left.minus_or_zero(reversal.amount));
        for reversal in
            payment.reversals.iter().rev().filter(|reversal| is_named_by_total(reversal, payment))
        {
            if reversal.amount <= unexplained {
                unexplained = unexplained.minus_or_zero(reversal.amount);
                failed.extend([gone_marker(&reversal.reference), reversal.reference.clone()]);
                reversals.push(reversal);
            }
        }
        let steps =
            failed.into_iter().map(|reference| RefundStep::FailTransfer { reference }).collect();
        Self { reversals, steps, unexplained }
    }
}

impl Returned {
    /// A cancelled or denied payment.
    pub(crate) const WHOLE: Self =
        Self { kind: ReversalKind::Refund, total: None, listed: Vec::new() };

    pub fn sum(&self, gross: Rupiah) -> Rupiah {
        self.total.unwrap_or(gross)
    }

    pub(crate) fn is_chargeback(&self) -> bool {
        self.kind == ReversalKind::Chargeback
    }

    /// Whether `self`, which comes from a status, includes everything that `notified` states.
    pub(crate) fn covers(&self, notified: &Self, gross: Rupiah) -> bool {
        if notified.is_chargeback() && !self.is_chargeback() {
            // The status does not say "chargeback". It includes the chargeback only if a later
            // refund has replaced that word, and its total must then be higher.
            return self.sum(gross) > notified.sum(gross);
        }
        let is_shown = |refund: &Listed| {
            let mut same = self.listed.iter().filter(|shown| shown.key == refund.key);
            same.any(|shown| shown.is_confirmed || !refund.is_confirmed)
        };
        let has_each = self.listed.is_empty() || notified.listed.iter().all(is_shown);
        has_each && self.sum(gross) >= notified.sum(gross)
    }

    /// Returns the references of the refunds or the chargeback that the ledger has recorded neither
    /// as reversed nor as failed.
    pub(crate) fn unrecorded(&self, payment: &Payment, gross: Rupiah) -> Vec<SettlementReference> {
        let has_kind = payment.gateway_reversals().any(|reversal| reversal.kind == self.kind);
        let has_total = has_kind && payment.reversed_at_gateway() >= self.sum(gross);
        let is_new = |reference: &SettlementReference| {
            !payment.has_reversal(reference) && payment.failure(reference).is_none()
        };
        match self.entries(&payment.name, gross) {
            Some(entries) => {
                entries.into_iter().map(|(reference, _)| reference).filter(is_new).collect()
            }
            None if has_total => Vec::new(),
            None => vec![total_reference(self.kind, self.total)],
        }
    }

    /// Returns the returned money as one reversal, which is named by the running total.
    pub(crate) fn as_reversal(&self, payment: Option<PaymentName>) -> ReportedReversal {
        let amount = self.total.map_or(ReversedAmount::Whole, ReversedAmount::Total);
        let reference = total_reference(self.kind, self.total);
        ReportedReversal {
            names: payment.into_iter().collect(),
            reference,
            kind: self.kind,
            amount,
        }
    }

    /// Returns the listed refunds with their references. Returns `None` if a refund has no key, or
    /// if the refunds do not add up to the total.
    fn entries(
        &self,
        payment: &PaymentName,
        gross: Rupiah,
    ) -> Option<Vec<(SettlementReference, &Listed)>> {
        let total = self.listed.iter().fold(Rupiah::ZERO, |sum, listed| sum.plus(listed.amount));
        let entries = self
            .listed
            .iter()
            .map(|listed| Some((refund_reference(payment, &listed.key)?, listed)));
        entries.collect::<Option<_>>().filter(|_| total == self.sum(gross))
    }

    /// Returns a numbered reference, such as `refund-5000.2`, if this total was reached before and
    /// then disappeared from Midtrans' status.
    pub(crate) fn renewed_reference(&self, books: &Books<'_>) -> Option<SettlementReference> {
        let first = total_reference(self.kind, self.total);
        let later = (2..=u8::MAX).map(|nth| reference(&format!("{first}.{nth}")));
        let mut references = std::iter::once(first.clone()).chain(later);
        references
            .find(|reference| !books.has_failed(&gone_marker(reference)))
            .filter(|reference| *reference != first)
    }

    /// Returns the commands that record the returned money.
    ///
    /// A refund that the bank has not confirmed is normally recorded at once, which voids stamps.
    /// But if the payment has a refund due, the unconfirmed refund only puts that on hold. A hold
    /// needs the refund's key, so the result is `None` if the list has no usable keys.
    pub fn commands(
        &self,
        books: &Books<'_>,
        renewed: Option<SettlementReference>,
    ) -> Option<Vec<Command>> {
        let reverse = |reference, kind, amount| {
            Command::new(Action::ReversePayment {
                payment: books.address.clone(),
                reference,
                kind,
                amount,
            })
        };
        let waits = |listed: &Listed| books.has_refund_due && !listed.is_confirmed;
        let Some(entries) = self.entries(books.name, books.gross) else {
            let ReportedReversal { reference, kind, amount, .. } = self.as_reversal(None);
            let command = reverse(renewed.unwrap_or(reference), kind, amount);
            return (!self.listed.iter().any(waits)).then(|| vec![command]);
        };
        let (known, new): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|(reference, _)| books.reversal(reference).is_some());
        let mut total = known.iter().fold(Rupiah::ZERO, |sum, (_, listed)| sum.plus(listed.amount));
        let mut commands = Vec::new();
        let mut is_waiting = false;
        for (reference, listed) in
            new.into_iter().filter(|(reference, _)| !books.has_failed(reference))
        {
            if !waits(listed) {
                total = total.plus(listed.amount);
                // This refund may have been recorded without its key, and then undone by a clerk.
                // Use the old reference in that case, so that the ledger reports a conflict.
                let unkeyed =
                    total_reference(self.kind, Some(total).filter(|total| *total != books.gross));
                if books.has_failed(&unkeyed) && !books.has_failed(&gone_marker(&unkeyed)) {
                    return Some(vec![reverse(unkeyed, self.kind, ReversedAmount::Total(total))]);
                }
                commands.push(reverse(reference, self.kind, ReversedAmount::Total(total)));
                continue;
            }
            is_waiting = true;
            // A refund that the leader requested needs no hold, because its open attempt already
            // blocks other payouts.
            if reference.as_str().starts_with(LISTED_PREFIX) {
                commands.push(
                    RefundStep::OpenDispute { reference }.into_command(books.address.clone()),
                );
            }
        }
        let last = known
            .last()
            .and_then(|(reference, _)| books.reversal(reference))
            .filter(|_| commands.is_empty() && !is_waiting);
        commands.extend(
            last.map(|it| reverse(it.reference.clone(), it.kind, ReversedAmount::Part(it.amount))),
        );
        Some(commands)
    }
}
