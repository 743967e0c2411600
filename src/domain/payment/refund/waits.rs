//! Histogram of the time from due to paid. It is part of the totals, so that each settlement counts
//! once for the cluster, whichever command made it and however often its entry is replayed.

use crate::legacy::Rules;
use crate::limits::REFUND_WAIT_BOUNDS_MS;
use crate::refund::Refund;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Waits {
    /// The number of settlements in each bucket, not cumulative. The last bucket has the waits
    /// above the highest bound.
    pub counts: [u64; REFUND_WAIT_BOUNDS_MS.len() + 1],
    pub sum_ms: u64,
}

impl Waits {
    /// Counts a refund that was just settled. A refund that had bounced counts again, with the time
    /// since it first fell due.
    pub(crate) fn count(&mut self, rules: Rules, refund: &Refund) {
        let Some(settled) = refund.settled.as_ref().filter(|_| rules.counts_refund_waits()) else {
            return;
        };
        let wait_ms = settled.at.0.saturating_sub(refund.due_at.0);
        let bucket = REFUND_WAIT_BOUNDS_MS.partition_point(|bound| *bound < wait_ms);
        self.counts[bucket] += 1;
        self.sum_ms = self.sum_ms.saturating_add(wait_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        FeatureLevel, Gateway, LedgerTime, OrderId, PaymentId, PaymentName, Place, RefundReason,
        Rupiah, Settlement,
    };

    fn paid_after(wait_ms: u64) -> Refund {
        let place = Place { log_index: 1, offset: 0 };
        let reference = crate::SettlementReference::new("t").unwrap();
        Refund {
            payment: PaymentName {
                gateway: Gateway::new("bank").unwrap(),
                payment_id: PaymentId::new("p").unwrap(),
            },
            order: OrderId::from_bytes([1; 16]),
            amount: Rupiah::from_idr(1),
            reason: RefundReason::Void,
            due: place,
            due_at: LedgerTime(7),
            settled: Some(Settlement { reference, place, at: LedgerTime(7 + wait_ms) }),
            returned: Rupiah::ZERO,
            payout: crate::refund::payout::Payout::default(),
        }
    }

    #[test]
    fn wait_counts_in_the_first_bucket_that_holds_it_and_only_from_level_two() {
        let mut waits = Waits::default();
        waits.count(Rules::at(FeatureLevel::ONE), &paid_after(5));
        assert_eq!(waits, Waits::default());
        for wait_ms in [0, 10_000, 10_001, 1 << 40] {
            waits.count(Rules::at(FeatureLevel::TWO), &paid_after(wait_ms));
        }
        assert_eq!(
            waits,
            Waits { counts: [2, 1, 0, 0, 0, 0, 0, 0, 0, 0, 1], sum_ms: 20_001 + (1 << 40) }
        );
    }
}
