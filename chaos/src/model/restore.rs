//! Rules of a restore: its entry in the log, and the gaps of serial numbers that are never issued.

use std::ops::Range;

use stampede_chaos_history::{Place, SeriesCode};

use super::books::day_in_jakarta;
use super::ledger::{Ledger, Series};
use super::reply::{Answer, Reply, executed, refused};

impl Series {
    /// The number that the next issue starts with.
    #[must_use]
    pub fn next_number(&self) -> u64 {
        let skipped: u64 = self.gaps.iter().map(|gap| gap.end - gap.start).sum();
        self.first_number + self.given_out() + skipped + self.recovery.replacements
            - self.recovery.restored
    }

    #[must_use]
    pub fn is_in_gap(&self, number: u64) -> bool {
        self.gaps.iter().any(|gap| gap.contains(&number))
    }

    /// Whether this number was issued outside the gaps.
    #[must_use]
    pub fn has_issued(&self, number: u64) -> bool {
        (self.first_number..self.next_number()).contains(&number) && !self.is_in_gap(number)
    }

    /// Numbers that can still be issued, reserved ones included.
    pub(crate) fn remaining(&self) -> u64 {
        self.end_number().saturating_sub(self.next_number())
    }

    pub(crate) fn end_number(&self) -> u64 {
        self.first_number.saturating_add(self.capacity)
    }

    /// Retires the series if `number` is its next number or a later one. A lost sale has already
    /// used `number`, so the series must not issue it again.
    pub(crate) fn retire_if_reached(&mut self, number: u64) {
        if number >= self.next_number() {
            self.skip_to(self.end_number());
        }
    }

    /// Returns the new gap, which is empty unless `floor` is above the next number.
    pub(crate) fn skip_to(&mut self, floor: u64) -> Range<u64> {
        let next = self.next_number();
        let gap = next..floor.min(self.end_number()).max(next);
        if !gap.is_empty() {
            self.gaps.push(gap.clone());
        }
        gap
    }
}

impl Ledger {
    pub(crate) fn record_restore(&mut self, place: Place, restored_at_ms: i64) -> Reply {
        self.restored_at_index = place.log_index;
        // On a later day, `Begin` may come after the time of the recovery point.
        if day_in_jakarta(restored_at_ms) > day_in_jakarta(self.now_ms) {
            self.open_recovery(place);
        }
        executed(place, Answer::RestoreRecorded)
    }

    pub(crate) fn skip_serials(&mut self, place: Place, code: SeriesCode, floor: u64) -> Reply {
        let Some(series) = self.series.get_mut(&code) else {
            return refused(place, "SERIES_UNKNOWN", vec![]);
        };
        let gap = series.skip_to(floor);
        executed(place, Answer::SerialsSkipped { first_number: gap.start, end_number: gap.end })
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{OrderState, PaymentName, PaymentOutcome, Request};

    use super::*;
    use crate::LoggedCommand;

    const SERIES: SeriesCode = *b"A24";

    fn apply(ledger: &mut Ledger, command: &LoggedCommand) -> Answer {
        ledger.apply(Place { log_index: 7, offset: 0 }, 0, command).answer
    }

    fn send(ledger: &mut Ledger, request: Request) -> Answer {
        apply(ledger, &LoggedCommand::Client(request))
    }

    fn open(series: SeriesCode) -> Request {
        Request::OpenSeries {
            series,
            first_number: 100,
            capacity: 10,
            face_value_idr: 1,
            payment_window_ms: 1_000,
        }
    }

    fn pay(order: u8) -> Request {
        let payment =
            PaymentName { gateway: "xendit".into(), payment_id: format!("p-{order}").into() };
        Request::RecordPayment { payment, order: [order; 16], amount_idr: 2, details: None }
    }

    /// Of the numbers 100 to 109, the first two are issued to order 1, and two are reserved for
    /// order 2.
    fn restored_with(floor: u64) -> (Ledger, Answer) {
        let place = |order| Request::PlaceOrder {
            order: [order; 16],
            account: "a".into(),
            series: SERIES,
            quantity: 2,
        };
        let mut ledger = Ledger::default();
        for request in [open(SERIES), place(1), pay(1), place(2)] {
            send(&mut ledger, request);
        }
        apply(
            &mut ledger,
            &LoggedCommand::RecordRestore { old_cluster_id: "old".into(), restored_at_ms: 0 },
        );
        let skipped = apply(&mut ledger, &LoggedCommand::SkipSerials { series: SERIES, floor });
        (ledger, skipped)
    }

    #[test]
    fn awaiting_order_is_issued_above_the_gap_if_enough_remains() {
        for (floor, end_number, issued_from) in [
            (0, 102, Some(102)),
            (108, 108, Some(108)),
            (109, 109, None),
            (110, 110, None),
            (999, 110, None),
        ] {
            let (mut ledger, skipped) = restored_with(floor);
            assert_eq!(skipped, Answer::SerialsSkipped { first_number: 102, end_number });
            assert_eq!(ledger.series[&SERIES].gaps.is_empty(), end_number == 102);
            let (outcome, state) = match issued_from {
                Some(_) => (PaymentOutcome::Applied, OrderState::Issued),
                None => (PaymentOutcome::NoStock, OrderState::AwaitingPayment),
            };
            let serials = issued_from.map(|first| (SERIES, first, 2));
            assert_eq!(
                send(&mut ledger, pay(2)),
                Answer::Recorded { outcome, serials },
                "floor {floor}"
            );
            assert_eq!(ledger.orders[&[2; 16]].state, state);
        }
    }

    #[test]
    fn only_a_new_series_needs_a_floor() {
        let (mut ledger, _) = restored_with(110);
        assert_eq!(send(&mut ledger, open(SERIES)), Answer::SeriesOpened);
        assert_eq!(
            send(&mut ledger, open(*b"B24")),
            Answer::Refused { reason: "FLOOR_REQUIRED".into(), differs: vec![] }
        );
        let series = *b"B24";
        let first_number = 100;
        let capacity = 10;
        let face_value_idr = 1;
        let payment_window_ms = 1_000;
        let open = Request::OpenSeriesWithFloor {
            series,
            first_number,
            capacity,
            face_value_idr,
            payment_window_ms,
            floor: 103,
        };
        assert_eq!(send(&mut ledger, open), Answer::SeriesOpened);
        let opened = &ledger.series[&series];
        assert_eq!(
            (opened.next_number(), opened.is_in_gap(102), opened.has_issued(102)),
            (103, true, false)
        );
    }
}
