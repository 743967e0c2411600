//! Refunds due in the console's groups, by status and by age.
//!
//! The console groups a few refunds itself, and takes the groups of a backlog from the survey.

use std::collections::{BTreeMap, BTreeSet};

use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::status::{Payer, RefundState, RefundStatus};
use stampede_domain::{LedgerTime, PaymentName, Place, Refund};
use stampede_storage::DueTotal;

use crate::limits::{REFUND_AGES_MS, REFUNDS_LISTED_MAX};

/// Payments whose refunds are due, oldest first.
type Oldest = BTreeSet<(LedgerTime, Place, PaymentName)>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RefundGroups {
    pub all: DueTotal,
    pub by_status: BTreeMap<(RefundState, Payer, Option<Obstacle>), DueTotal>,
    /// One sum for each of [`REFUND_AGES_MS`].
    pub by_age: [DueTotal; REFUND_AGES_MS.len()],
    oldest_by_hand: Oldest,
    oldest_others: Oldest,
}

impl RefundGroups {
    pub fn add(&mut self, refund: &Refund, status: RefundStatus, now: LedgerTime) {
        let age_ms = now.0.saturating_sub(refund.due_at.0);
        let of_age = &mut self.by_age[age_group(age_ms)];
        let of_status =
            self.by_status.entry((status.state, status.payer, status.obstacle)).or_default();
        for due in [&mut self.all, of_age, of_status] {
            due.refunds += 1;
            due.amount_idr += u128::from(refund.amount.as_idr());
        }

        let is_by_hand = status.is_payable_by_hand();
        let oldest = if is_by_hand { &mut self.oldest_by_hand } else { &mut self.oldest_others };
        oldest.insert((refund.due_at, refund.due, refund.payment.clone()));
        if oldest.len() > REFUNDS_LISTED_MAX {
            oldest.pop_last();
        }
    }

    /// Returns the payments of the oldest refunds that a clerk may pay by hand, and of the oldest
    /// other refunds.
    pub fn oldest(&self) -> impl Iterator<Item = &PaymentName> {
        self.oldest_by_hand.iter().chain(&self.oldest_others).map(|(.., payment)| payment)
    }
}

fn age_group(age_ms: u64) -> usize {
    REFUND_AGES_MS.partition_point(|min_ms| age_ms < *min_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refund_joins_a_group_exactly_at_its_lower_bound() {
        assert_eq!(REFUND_AGES_MS.map(age_group), [0, 1, 2, 3, 4]);
        assert_eq!(
            REFUND_AGES_MS.map(|min_ms| age_group(min_ms.saturating_sub(1))),
            [1, 2, 3, 4, 4]
        );
    }
}
