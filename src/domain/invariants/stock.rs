//! Stock invariant: capacity = issued + voided + replacements + gaps - restored + reserved + free,
//! and the counters of a series match its orders.

use std::collections::BTreeMap;

use super::Violation;
use crate::names::SeriesCode;
use crate::order::{Order, OrderState};
use crate::series::{Series, SeriesState};
use crate::stamping::{SerialOrigin, Stamping};

#[derive(Default)]
pub(super) struct StockCounts(BTreeMap<SeriesCode, Counts>);

/// The stamps of one series that its orders and stampings have.
#[derive(Default)]
struct Counts {
    issued: u64,
    voided: u64,
    reserved: u64,
    /// Stamps of open orders that were placed after the series was paused or closed.
    reserved_while_stopped: u64,
    restored: u64,
    replacements: u64,
}

impl StockCounts {
    pub(super) fn add_stamping(&mut self, stamping: &Stamping) {
        if stamping.recovery.origin == SerialOrigin::Replacement {
            self.0.entry(stamping.series).or_default().replacements += 1;
        }
    }

    pub(super) fn add_order(&mut self, order: &Order, series: Option<&Series>) {
        let Counts { issued, voided, reserved, reserved_while_stopped, restored, .. } =
            self.0.entry(order.series).or_default();
        if let Some(issue) = order.issue()
            && let Some(series) = series
            && series.is_skipped(issue.first.get())
        {
            *restored += u64::from(order.quantity.get());
        }
        if order.is_awaiting_payment()
            && let Some(setting) = series.and_then(|series| series.setting)
            && setting.state != SeriesState::OnSale
            && order.placed > setting.place
        {
            *reserved_while_stopped += u64::from(order.quantity.get());
        }
        match order.state {
            OrderState::Issued { .. } => {
                *issued += u64::from(order.valid_stamps());
                *voided += u64::from(order.revoked_stamps());
            }
            OrderState::Voided { .. } => *voided += u64::from(order.quantity.get()),
            OrderState::AwaitingPayment => *reserved += u64::from(order.quantity.get()),
            OrderState::Cancelled { .. } | OrderState::Expired { .. } => {}
        }
    }

    pub(super) fn check<'a>(
        mut self,
        all_series: impl Iterator<Item = &'a Series>,
    ) -> Vec<Violation> {
        let mut found = Vec::new();
        for series in all_series {
            let Counts { issued, voided, reserved, reserved_while_stopped, restored, replacements } =
                self.0.remove(&series.code).unwrap_or_default();
            let mut compare = |what, kept, counted| {
                if kept != counted {
                    found.push(Violation::StockUnaccounted {
                        series: series.code,
                        what,
                        kept,
                        counted,
                    });
                }
            };
            compare("issued", series.issued, issued);
            compare("voided", series.voided, voided);
            compare("reserved", series.reserved, reserved);
            compare("reserved while stopped", 0, reserved_while_stopped);
            compare("restored", series.recovery.restored, restored);
            compare("replacements", series.recovery.replacements, replacements);
            // The orders must not take more stamps than the series has. A gap may take the stamps
            // that were reserved, so only the larger of the reserved and the skipped count is
            // added.
            let skipped: u64 = series.gaps.iter().map(|gap| gap.end - gap.first).sum();
            let taken = issued + voided + replacements - restored + reserved.max(skipped);
            compare("capacity", series.capacity, series.capacity.max(taken));
        }
        // Orders of series that do not exist.
        for (series, Counts { issued, voided, reserved, replacements, .. }) in self.0 {
            let counted = issued + voided + reserved + replacements;
            found.push(Violation::StockUnaccounted { series, what: "capacity", kept: 0, counted });
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::super::findings::Predicate;
    use super::super::fixture::{clean, found_by, series};
    use super::*;
    use crate::Change;
    use crate::ledger::MemoryLedger;
    use crate::series::StateSetting;

    fn stock_adds_up(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::Stock, ledger)
    }

    fn damaged(damage: impl FnOnce(&mut Series)) -> Vec<Violation> {
        let mut ledger = clean();
        let mut record = ledger.peek::<Series>(&series()).expect("in the fixture").clone();
        damage(&mut record);
        ledger.absorb(Change::Series(record));
        stock_adds_up(&ledger)
    }

    fn unaccounted(what: &'static str, kept: u64, counted: u64) -> Violation {
        Violation::StockUnaccounted { series: series(), what, kept, counted }
    }

    #[test]
    fn series_counters_match_orders() {
        assert_eq!(stock_adds_up(&clean()), []);
    }

    #[test]
    fn lost_issue_is_detected() {
        assert_eq!(damaged(|series| series.issued = 3), [unaccounted("issued", 3, 6)]);
    }

    #[test]
    fn leaked_reservation_is_detected() {
        assert_eq!(damaged(|series| series.reserved = 4), [unaccounted("reserved", 4, 3)]);
    }

    #[test]
    fn resale_of_voided_stamps_is_detected() {
        assert_eq!(damaged(|series| series.voided = 0), [unaccounted("voided", 0, 3)]);
    }

    #[test]
    fn order_after_the_close_is_detected() {
        let close = |series: &mut Series| {
            let place = series.opened;
            series.setting = Some(StateSetting { state: SeriesState::Closed, version: 1, place });
        };
        assert_eq!(damaged(close), [unaccounted("reserved while stopped", 0, 3)]);
    }

    #[test]
    fn oversold_series_is_detected() {
        assert_eq!(damaged(|series| series.capacity = 11), [unaccounted("capacity", 11, 12)]);
    }
}
