//! Calendar days, which end at midnight in Jakarta, and the periods that requests name.

use std::fmt;
use std::ops::{Range, RangeInclusive};

use chrono::{Datelike as _, NaiveDate, NaiveTime, Timelike as _};
use stampede_domain::LedgerTime;
use stampede_domain::refund::policy::{day_of, start_of_day};
use stampede_net::errors::Failure;
use stampede_proto::admin::ListNewestRequest;

pub(super) const ZONE: &str = "Asia/Jakarta";

/// The number that `chrono` gives to 1970-01-01.
const EPOCH_DAYS_FROM_CE: i32 = 719_163;
const MINUTE_MS: u64 = 60_000;

/// A calendar day, as the number of days since 1970-01-01.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Day(u32);

impl Day {
    const FIRST: Self = Self(0);
    /// 9999-12-31.
    const LAST: Self = Self(2_932_896);

    pub(super) fn containing(time: LedgerTime) -> Self {
        Self::from_number(day_of(time))
    }

    /// Takes a day as the ledger counts it.
    pub(super) fn from_number(day: u64) -> Self {
        u32::try_from(day).map_or(Self::LAST, Self).min(Self::LAST)
    }

    fn parse(field: &str, text: &str, unset: Self) -> Result<Self, Failure> {
        if text.trim().is_empty() {
            return Ok(unset);
        }
        let date = text.trim().parse::<NaiveDate>().ok();
        let day = date
            .and_then(|date| u32::try_from(date.num_days_from_ce() - EPOCH_DAYS_FROM_CE).ok())
            .map(Self);
        day.filter(|day| *day <= Self::LAST)
            .ok_or_else(|| Failure::invalid(field, "must be a day such as 2024-09-02"))
    }

    pub(super) const fn start(self) -> LedgerTime {
        start_of_day(self.0 as u64)
    }

    /// Parses a minute of this day, such as `14:05`, and returns the times that it covers. An empty
    /// text covers the whole day.
    fn times(self, field: &str, minute: &str) -> Result<Range<LedgerTime>, Failure> {
        if minute.trim().is_empty() {
            return Ok(self.start()..self.end());
        }
        // These two days stand for an empty field.
        if self == Self::FIRST || self == Self::LAST {
            return Err(Failure::invalid(field, "needs its day"));
        }
        let Ok(time) = NaiveTime::parse_from_str(minute.trim(), "%H:%M") else {
            return Err(Failure::invalid(field, "must be a time such as 14:05"));
        };

        let minutes = u64::from(time.hour() * 60 + time.minute());
        let start = self.start().0 + minutes * MINUTE_MS;
        Ok(LedgerTime(start)..LedgerTime(start + MINUTE_MS))
    }

    /// The start of the next day.
    pub(super) const fn end(self) -> LedgerTime {
        start_of_day(self.0 as u64 + 1)
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let date = NaiveDate::from_num_days_from_ce_opt(self.0.cast_signed() + EPOCH_DAYS_FROM_CE);
        date.expect("every day up to the last has a date").fmt(f)
    }
}

/// Parses the fields `first_day` and `last_day` of a request. An empty field sets no bound.
pub(super) fn period(first: &str, last: &str) -> Result<RangeInclusive<Day>, Failure> {
    let days =
        Day::parse("first_day", first, Day::FIRST)?..=Day::parse("last_day", last, Day::LAST)?;
    if days.is_empty() {
        return Err(Failure::invalid("last_day", "must not be before first_day"));
    }
    Ok(days)
}

/// Parses the days and minutes of a list's request, and returns the times that they cover.
pub(super) fn list_period(request: &ListNewestRequest) -> Result<Range<LedgerTime>, Failure> {
    let days = period(&request.first_day, &request.last_day)?;
    let first = days.start().times("first_minute", &request.first_minute)?;
    let last = days.end().times("last_minute", &request.last_minute)?;

    if last.end <= first.start {
        return Err(Failure::invalid("last_minute", "must not be before first_minute"));
    }
    Ok(first.start..last.end)
}

/// Returns the days of a period as the ledger counts them.
pub(super) fn numbers(period: &RangeInclusive<Day>) -> Range<u64> {
    let first = u64::from(period.start().0);
    let last = u64::from(period.end().0);
    first..last + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn day_ends_at_midnight_in_jakarta() {
        // 2024-09-01T17:00:00Z.
        let midnight = LedgerTime(1_725_210_000_000);
        let days = [LedgerTime(midnight.0 - 1), midnight].map(Day::containing);
        assert_eq!(days.map(|day| day.to_string()), ["2024-09-01", "2024-09-02"]);
        assert_eq!([days[0].end(), days[1].start()], [midnight; 2]);
        assert_eq!(period("2024-09-01", " 2024-09-02 ").unwrap(), days[0]..=days[1]);
        assert_eq!(
            [0, u64::MAX].map(|ms| Day::containing(LedgerTime(ms)).to_string()),
            ["1970-01-01", "9999-12-31"]
        );
    }

    #[test]
    fn impossible_period_is_refused() {
        for (first, last) in [
            ("2024-02-30", ""),
            ("02/09/2024", ""),
            ("", "1969-12-31"),
            ("2024-09-02", "2024-09-01"),
        ] {
            assert!(period(first, last).is_err(), "{first} to {last}");
        }
    }

    /// Each end is a day and a minute.
    fn listed(first: [&str; 2], last: [&str; 2]) -> Result<Range<LedgerTime>, Failure> {
        list_period(&ListNewestRequest {
            first_day: first[0].to_owned(),
            first_minute: first[1].to_owned(),
            last_day: last[0].to_owned(),
            last_minute: last[1].to_owned(),
            ..ListNewestRequest::default()
        })
    }

    #[test]
    fn list_period_includes_all_of_its_last_minute() {
        // 2024-09-02T07:05:00Z.
        let start = 1_725_260_700_000;
        let minute = ["2024-09-02", "14:05"];
        assert_eq!(listed(minute, minute).unwrap(), LedgerTime(start)..LedgerTime(start + 60_000));

        let whole_day = listed(["2024-09-02", ""], ["2024-09-02", ""]).unwrap();
        assert_eq!(listed(["2024-09-02", "00:00"], ["2024-09-02", "23:59"]).unwrap(), whole_day);
    }

    #[test]
    fn impossible_minutes_are_refused() {
        for (first, last) in [
            (["2024-09-02", "24:00"], ["", ""]),
            (["2024-09-02", "14:05:09"], ["", ""]),
            (["", "14:05"], ["2024-09-02", ""]),
            (["2024-09-02", ""], ["", "14:05"]),
            (["2024-09-02", "14:05"], ["2024-09-02", "14:04"]),
        ] {
            assert!(listed(first, last).is_err(), "{first:?} to {last:?}");
        }
    }
}
