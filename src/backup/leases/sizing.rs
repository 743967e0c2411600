//! Size of a lease: enough for the expected sales, but at most half of the free stock.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use stampede_domain::{Series, SeriesCode};
use tokio::time::Instant;

use crate::limits::{LEASE_RATE_SAMPLES, LEASE_RATE_WINDOW_MIN};

/// The stock of a series, in stamps.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stock {
    pub(super) next_number: u64,
    pub(super) reserved: u64,
    pub(super) end_number: u64,
}

impl Stock {
    pub(super) fn from_series(series: &Series) -> Self {
        let next_number = series.next_number();
        let reserved = series.reserved;
        // A closed series has no free stamps, so its stock ends after the reserved ones.
        let end_number = series.end_number().min(next_number + reserved + series.free());
        Self { next_number, reserved, end_number }
    }

    /// Returns the stock with the `quantity` of a refused order counted as reserved. The stock is
    /// unchanged if fewer stamps than that are free.
    pub(super) fn with_order(self, quantity: u64) -> Self {
        if quantity <= self.free() {
            Self { reserved: self.reserved + quantity, ..self }
        } else {
            self
        }
    }

    /// Returns the lowest ceiling that covers every reserved stamp, so that all unpaid orders can
    /// still be issued.
    pub(super) fn promised(self) -> u64 {
        (self.next_number + self.reserved).min(self.end_number)
    }

    fn free(self) -> u64 {
        self.end_number - self.promised()
    }

    /// Returns the ceiling for `wanted` more stamps. A restore skips all leased serials, so a lease
    /// covers at most half of the free stock. The half is rounded up, so that the last serial can
    /// be leased too.
    pub(super) fn ceiling(self, wanted: u64) -> u64 {
        self.promised() + wanted.min(self.free().div_ceil(2))
    }

    /// Whether the lease that ends at `ceiling` is running out: it has less than half as many
    /// serials left as a new lease for `wanted` stamps would have.
    pub(super) fn is_short(self, ceiling: u64, wanted: u64) -> bool {
        let Some(room) = ceiling.checked_sub(self.promised()) else { return true };
        let full_lease = self.ceiling(wanted) - self.promised();
        2 * room < full_lease
    }
}

/// The recent sales of each series, as this process has seen them.
pub(super) struct Sales {
    /// `backup.lease_ahead`
    window: Duration,
    /// Samples of how many serials each series had used, oldest first.
    samples: VecDeque<(Instant, BTreeMap<SeriesCode, u64>)>,
}

/// Counts the serials that went to orders or onto documents. Serials that a recovery receipt put
/// back lie in a gap, and do not count.
fn used(series: &Series) -> u64 {
    series.next_number() - series.first_number.get() - series.skipped()
}

impl Sales {
    pub(super) const fn new(window: Duration) -> Self {
        Self { window, samples: VecDeque::new() }
    }

    pub(super) fn observe(&mut self, series: &[Series], now: Instant) {
        // Take no sample of an empty ledger. A node that receives its ledger later would count all
        // past sales as recent.
        let is_due =
            self.samples.back().is_none_or(|(at, _)| now - *at >= self.window / LEASE_RATE_SAMPLES);
        if is_due && !series.is_empty() {
            self.samples.push_back((
                now,
                series.iter().map(|series| (series.code, used(series))).collect(),
            ));
        }
        while self.samples.get(1).is_some_and(|(at, _)| now - *at >= self.window) {
            self.samples.pop_front();
        }
    }

    /// Returns how many stamps `series` would sell in one window at its recent rate.
    pub(super) fn expected(&self, series: &Series, now: Instant) -> u64 {
        let Some((since, before)) = self.samples.front() else { return 0 };
        let sold = used(series).saturating_sub(before.get(&series.code).copied().unwrap_or(0));
        let elapsed = (now - *since).max(self.window.min(LEASE_RATE_WINDOW_MIN));
        u64::try_from(u128::from(sold) * self.window.as_millis() / elapsed.as_millis())
            .unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::series::{SeriesTerms, StateSetting};
    use stampede_domain::{Place, SeriesState, StampNumber};

    use super::*;
    use crate::limits::LEASE_STAMPS_MIN_DEFAULT;

    #[test]
    fn lease_covers_open_orders_and_at_most_half_of_the_free_stock() {
        let stock = Stock { next_number: 100, reserved: 20, end_number: 220 };
        assert_eq!([10, 50, 9_000].map(|wanted| stock.ceiling(wanted)), [130, 170, 170]);
        assert_eq!([119, 124, 125].map(|ceiling| stock.is_short(ceiling, 10)), [true, true, false]);
        assert_eq!([100, 101].map(|quantity| stock.with_order(quantity).ceiling(10)), [220, 130]);
        assert_eq!(
            Stock { next_number: 220, ..stock }.ceiling(10),
            220,
            "a sealed series with open orders"
        );
    }

    #[test]
    fn default_lease_outlasts_an_hour_of_rush_whenever_the_outage_begins() {
        const RUSH_STAMPS_PER_MINUTE: u64 = 2_000 * 2 * 60;
        let mut stock = Stock { next_number: 0, reserved: 0, end_number: 200_000_000 };
        let mut ceiling = 0;
        for minute in 0..6 * 60 {
            if stock.is_short(ceiling, LEASE_STAMPS_MIN_DEFAULT) {
                ceiling = stock.ceiling(LEASE_STAMPS_MIN_DEFAULT);
            }
            assert!(ceiling - stock.promised() >= 60 * RUSH_STAMPS_PER_MINUTE, "minute {minute}");
            stock.next_number += RUSH_STAMPS_PER_MINUTE;
        }
    }

    #[test]
    fn closed_series_needs_a_lease_only_for_its_open_orders() {
        let code = SeriesCode::new("A24").unwrap();
        let first_number = StampNumber::new(100).unwrap();
        let terms = SeriesTerms::new(code, first_number, 1_000, 10_000, 60_000, [7; 8]).unwrap();
        let place = Place { log_index: 1, offset: 0 };
        let stock = |state| {
            let setting = Some(StateSetting { state, version: 1, place });
            Stock::from_series(&Series { reserved: 20, setting, ..Series::opened(&terms, place) })
        };

        let states = [SeriesState::OnSale, SeriesState::Paused, SeriesState::Closed];
        assert_eq!(states.map(|state| stock(state).ceiling(50)), [170, 170, 120]);
        let closed = stock(SeriesState::Closed);
        assert_eq!([119, 120].map(|ceiling| closed.is_short(ceiling, 50)), [true, false]);
    }

    #[test]
    fn renewals_let_a_series_sell_its_last_stamp() {
        let mut ceiling = 0;
        for next_number in 0..1_000 {
            let stock = Stock { next_number, reserved: 0, end_number: 1_000 };
            if stock.is_short(ceiling, 64) {
                ceiling = stock.ceiling(64);
            }
            assert!(next_number < ceiling && ceiling <= 1_000);
        }
    }
}
