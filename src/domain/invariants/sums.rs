//! Consistency checks on the stored totals alone. They read no orders or payments, so they are
//! cheap enough to run repeatedly on a live node. The other predicates need every record.

use strum::{EnumCount, EnumIter, IntoEnumIterator, IntoStaticStr};

use crate::series::Series;
use crate::totals::Totals;

/// Sums that cannot all be right.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumCount, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Contradiction {
    /// received + lost = issued value + fees + held + refund due + refunded + reversed.
    Money,
    /// Every payment that was applied issued one order, and no other did.
    IssuedWithoutPayment,
    /// The stamp counts of the series match the totals, and no series exceeds its capacity.
    Stock,
}

impl Contradiction {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    fn is_in(self, totals: &Totals, series: &[Series]) -> bool {
        match self {
            Self::Money => {
                let received = totals.received.as_idr();
                let parts = [
                    totals.issued_value(),
                    totals.fees,
                    totals.held,
                    totals.refund_due(),
                    totals.refunded,
                    totals.reversed,
                ];
                let sum: u128 = parts.iter().map(|part| u128::from(part.as_idr())).sum();
                // Skip the check once `received` has saturated, because it is no longer exact.
                received != u64::MAX
                    && sum != u128::from(received) + u128::from(totals.lost.as_idr())
            }
            Self::IssuedWithoutPayment => {
                totals.payments.applied != totals.orders_issued + totals.orders_voided
            }
            Self::Stock => {
                let sum = |count: fn(&Series) -> u64| {
                    series.iter().map(|series| u128::from(count(series))).sum::<u128>()
                };
                let is_over = |series: &Series| {
                    let withheld = series.reserved.max(series.skipped());
                    let parts =
                        [series.issued, series.voided, series.recovery.replacements, withheld];
                    let promised: u128 = parts.into_iter().map(u128::from).sum();
                    promised > u128::from(series.capacity) + u128::from(series.recovery.restored)
                };
                sum(|series| series.issued) != u128::from(totals.serials_issued)
                    || sum(|series| series.voided) != u128::from(totals.serials_voided)
                    || series.iter().any(is_over)
            }
        }
    }
}

/// `series` must be all series, from the same state as `totals`.
#[must_use]
pub fn contradictions(totals: &Totals, series: &[Series]) -> Vec<Contradiction> {
    Contradiction::iter().filter(|one| one.is_in(totals, series)).collect()
}

#[cfg(test)]
mod tests {
    use super::super::fixture::clean;
    use super::*;
    use crate::Rupiah;
    use crate::ledger::LedgerView;

    fn kept() -> (Totals, Vec<Series>) {
        let ledger = clean();
        let Ok(totals) = ledger.totals();
        (totals, ledger.all::<Series>().cloned().collect())
    }

    #[test]
    fn clean_ledger_totals_agree() {
        let (totals, series) = kept();
        assert_eq!(contradictions(&totals, &series), []);
        assert_eq!(contradictions(&Totals::default(), &[]), []);
    }

    #[test]
    fn unaccounted_money_is_detected_unless_saturated() {
        let (mut totals, series) = kept();
        totals.received = totals.received.plus(Rupiah::from_idr(1));
        assert_eq!(contradictions(&totals, &series), [Contradiction::Money]);
        totals.received = Rupiah::from_idr(u64::MAX);
        assert_eq!(contradictions(&totals, &series), []);
    }

    #[test]
    fn applied_payment_without_order_is_detected() {
        let (mut totals, series) = kept();
        totals.payments.applied += 1;
        assert_eq!(contradictions(&totals, &series), [Contradiction::IssuedWithoutPayment]);
    }

    #[test]
    fn stock_mismatch_is_detected() {
        let (totals, series) = kept();
        let mut more = series.clone();
        more[0].issued += 1;
        assert_eq!(contradictions(&totals, &more), [Contradiction::Stock]);
        let mut promised = series;
        promised[0].reserved = promised[0].capacity + 1;
        assert_eq!(contradictions(&totals, &promised), [Contradiction::Stock]);
    }
}
