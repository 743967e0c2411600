//! The rows of one order, without repeats, and with each transfer netted against its return.

use super::movement::{Movement, Way};
use super::recorded::Recorded;
use super::statement::Entry;

pub(super) struct Rows<'a> {
    pub(super) payments: Vec<&'a Entry>,
    /// Money that went back or is in flight to the buyer, and transfers that failed.
    pub(super) returns: Vec<&'a Entry>,
}

impl Entry {
    pub(super) fn is_same_charge(&self, other: &Self) -> bool {
        self.key.is_some() && self.key == other.key
    }

    pub(super) const fn is_link(&self) -> bool {
        matches!(self.way, Way::Link(_))
    }

    /// Whether the row shows that the gateway has returned, or is returning, money of the payment.
    pub(super) fn takes_money(&self) -> bool {
        !self.movement.is_payment() && !self.movement.is_failure() && !self.is_link()
    }

    /// Whether both rows are about one payment or transfer, as in exports that overlap.
    fn is_same_subject(&self, other: &Self) -> bool {
        let is_alike = self.is_same_charge(other)
            && (self.amount_idr, &self.transaction) == (other.amount_idr, &other.transaction);
        // If the row has no id of its own, only an exact time distinguishes a repeated row from a
        // second movement of the same amount.
        let is_identified =
            self.has_own_id || self.time == other.time && self.time.end - self.time.start == 1;
        // Transfers must also have the same time, because a chargeback that the seller won can be
        // raised again.
        is_alike
            && is_identified
            && (!self.movement.is_transfer()
                || (&self.time, &self.transfer) == (&other.time, &other.transfer))
    }
}

impl<'a> Rows<'a> {
    pub(super) fn from_entries(entries: &'a [Entry], ledger: &[Recorded]) -> Self {
        let was_paid = |entry: &Entry| {
            let is_in_ledger = |id| ledger.iter().flat_map(Recorded::ids).any(|it| it == id);
            let has_row = |id| {
                entries
                    .iter()
                    .any(|it| it.movement.is_payment() && it.transaction.as_ref() == Some(id))
            };
            entry.transaction.as_ref().is_some_and(|id| has_row(id) || is_in_ledger(id))
        };
        let mut payments = Vec::<&Entry>::new();
        let mut returns = Vec::<&Entry>::new();
        for entry in
            entries.iter().filter(|entry| entry.movement != Movement::Denied || was_paid(entry))
        {
            // A credit is kept as a separate row from its debit. In all other cases, a later state
            // replaces an earlier state.
            let group = |it: &Entry| (it.movement.is_transfer(), it.movement == Movement::CameBack);
            let rows = if entry.movement.is_payment() { &mut payments } else { &mut returns };
            match rows
                .iter_mut()
                .find(|seen| group(seen) == group(entry) && seen.is_same_subject(entry))
            {
                Some(seen) if seen.movement < entry.movement => *seen = entry,
                Some(_) => {}
                None => rows.push(entry),
            }
        }
        for credit in returns.clone().into_iter().filter(|it| it.movement == Movement::CameBack) {
            let is_debit = |it: &Entry| {
                let is_same_way = it.way == credit.way
                    || it.way == Way::PartialRefund && credit.way == Way::Refund;
                it.movement == Movement::Sent && it.amount_idr == credit.amount_idr && is_same_way
            };
            let by_id = returns.iter().position(|it| {
                is_debit(it) && it.transfer.is_some() && it.transfer == credit.transfer
            });
            // Without a matching id, match by amount. But two refunds with different ids are
            // different refunds, and a debit after the credit is a transfer that was sent again.
            let may_match_credit = |it: &Entry| {
                it.way != Way::Refund || it.transfer.is_none() || credit.transfer.is_none()
            };
            let by_amount = || {
                returns.iter().position(|it| {
                    is_debit(it) && may_match_credit(it) && it.time.start < credit.time.end
                })
            };
            if let Some(debit) = by_id.or_else(by_amount) {
                returns.remove(debit);
            }
        }
        Self { payments, returns }
    }
}
