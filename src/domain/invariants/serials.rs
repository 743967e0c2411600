//! Serial number invariants: a number only ever belongs to one order, and lies within the range of
//! its series.

use super::findings::{Findings, Predicate};
use super::{Tables, Violation};
use crate::names::{OrderId, SeriesCode};
use crate::order::Order;
use crate::series::Series;

pub(super) fn find_overlaps<T: Tables>(tables: &T, found: &mut Findings) -> Result<(), T::Error> {
    // Compare each range with the earlier range that ends last, which need not be its direct
    // neighbour.
    let mut furthest: Option<(SeriesCode, u64, OrderId)> = None;
    for row in tables.serial_ranges() {
        let (range, order) = row?;
        let first = range.first.get();
        let past_last = first + u64::from(range.quantity.get());
        let held = furthest.filter(|(series, ..)| *series == range.series);
        if let Some((series, reach, holder)) = held
            && first < reach
        {
            let duplicate =
                Violation::DuplicateSerial { series, number: first, first: holder, second: order };
            found.add(Predicate::SerialsUnique, [duplicate]);
        }
        if held.is_none_or(|(_, reach, _)| reach < past_last) {
            furthest = Some((range.series, past_last, order));
        }
    }
    Ok(())
}

pub(super) fn check_range(order: &Order, series: Option<&Series>) -> Option<Violation> {
    let range = order.serials()?;
    let is_outside = series.is_none_or(|series| {
        let skipped: u64 = series.gaps.iter().map(|gap| gap.end - gap.first).sum();
        let taken = (series.issued + series.voided + skipped + series.recovery.replacements)
            .saturating_sub(series.recovery.restored);
        let run = series.first_number.get()..series.first_number.get() + taken;
        let past_last = range.first.get() + u64::from(range.quantity.get());
        let is_in_gap =
            series.gaps.iter().any(|gap| range.first.get() < gap.end && gap.first < past_last);
        // A range may lie in a gap if a receipt put it back. The stock invariant checks how many
        // such stamps there are.
        let is_put_back =
            series.recovery.restored > 0 && range.numbers().all(|number| series.is_skipped(number));
        range.first.get() < run.start || past_last > run.end || (is_in_gap && !is_put_back)
    });
    is_outside.then_some(Violation::SerialOutsideRange { order: order.id })
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{ALSO_ISSUED, AWAITING, ISSUED, VOIDED, clean, found_by, series};
    use super::*;
    use crate::ledger::MemoryLedger;
    use crate::{Change, OrderState, Quantity, SerialGap, StampNumber};

    fn no_serial_twice(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::SerialsUnique, ledger)
    }

    fn serials_within_their_series(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::SerialsInRange, ledger)
    }

    fn with_first(at: u64) -> MemoryLedger {
        let mut ledger = clean();
        ledger.damage_order(ALSO_ISSUED, |order| {
            let OrderState::Issued { issue, .. } = &mut order.state else {
                panic!("issued in the fixture")
            };
            issue.first = StampNumber::new(at).expect("valid");
        });
        ledger
    }

    #[test]
    fn adjacent_ranges_do_not_overlap() {
        assert_eq!(no_serial_twice(&clean()), []);
        assert_eq!(serials_within_their_series(&clean()), []);
    }

    #[test]
    fn overlapping_ranges_are_detected() {
        let duplicate = Violation::DuplicateSerial {
            series: series(),
            number: 102,
            first: ISSUED,
            second: ALSO_ISSUED,
        };
        assert_eq!(no_serial_twice(&with_first(102)), [duplicate]);
    }

    #[test]
    fn overlap_with_non_adjacent_range_is_detected() {
        // The ranges are 100..110, 103..106, 106..109 and 107..110. The first range overlaps each
        // of the others.
        let mut ledger = with_first(103);
        ledger.damage_order(ISSUED, |order| order.quantity = Quantity::new(10).expect("valid"));
        let issued = ledger.peek::<Order>(&ISSUED).expect("in the fixture").state.clone();
        ledger.damage_order(AWAITING, |order| order.state = issued);
        ledger.damage_order(AWAITING, |order| {
            let OrderState::Issued { issue, .. } = &mut order.state else { panic!("issued above") };
            issue.first = StampNumber::new(107).expect("valid");
        });
        let shared = |number, second| Violation::DuplicateSerial {
            series: series(),
            number,
            first: ISSUED,
            second,
        };
        assert_eq!(
            no_serial_twice(&ledger),
            [shared(103, ALSO_ISSUED), shared(106, VOIDED), shared(107, AWAITING)]
        );
    }

    #[test]
    fn serials_in_a_gap_are_detected() {
        let mut ledger = clean();
        let gaps = vec![SerialGap { first: 105, end: 106 }];
        ledger.absorb(Change::Series(Series {
            gaps,
            ..ledger.peek::<Series>(&series()).expect("in the fixture").clone()
        }));
        assert_eq!(
            serials_within_their_series(&ledger),
            [Violation::SerialOutsideRange { order: ALSO_ISSUED }]
        );
    }

    #[test]
    fn serials_outside_issued_range_are_detected() {
        for first in [99, 107] {
            let outside = Violation::SerialOutsideRange { order: ALSO_ISSUED };
            assert_eq!(serials_within_their_series(&with_first(first)), [outside]);
        }
    }
}
