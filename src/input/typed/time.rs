//! Times in ISO 8601: with an offset, with a zone, or in a zone that is given separately.

use std::fmt;
use std::ops::Range;

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, TimeZone as _};
use chrono_tz::{TZ_VARIANTS, Tz};

use super::dates;

/// Numbers of 13 digits, which cover the years 2001 to 2286. Other numbers are probably Unix
/// seconds or dates, such as 20240902, 202409020700 or 20240902070000.
const PLAUSIBLE_UNIX_MS: Range<i64> = 1_000_000_000_000..10_000_000_000_000;
const INDONESIAN_ZONES: [(&str, Tz); 3] =
    [("WIB", Tz::Asia__Jakarta), ("WITA", Tz::Asia__Makassar), ("WIT", Tz::Asia__Jayapura)];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Zone {
    Named(Tz),
    Offset(FixedOffset),
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Named(zone) => f.write_str(zone.name()),
            Self::Offset(offset) => write!(f, "{offset}"),
        }
    }
}

impl Zone {
    pub const JAKARTA: Self = Self::Named(Tz::Asia__Jakarta);

    pub fn parse(text: &str) -> Result<Self, String> {
        let text = crate::unquote(text);
        let mut names = INDONESIAN_ZONES
            .into_iter()
            .chain([("Z", Tz::UTC)])
            .chain(TZ_VARIANTS.map(|zone| (zone.name(), zone)));
        let named = names
            .find(|(name, _)| name.eq_ignore_ascii_case(text))
            .map(|(_, zone)| Self::Named(zone));
        // Limit the length, because chrono's parser ignores any text after an offset.
        let offset = text.parse().ok().filter(|_| text.len() <= "+07:00".len()).map(Self::Offset);
        named.or(offset).ok_or_else(|| {
            "must be a zone such as Asia/Jakarta or WIB, or an offset such as +07:00".to_owned()
        })
    }

    /// Also reads the forms that label a report's times: `+0700 UTC`, `UTC+7` and `GMT+07:00`.
    pub fn parse_label(text: &str) -> Result<Self, String> {
        let upper = crate::unquote(text).to_ascii_uppercase();
        let offset = ["UTC", "GMT"]
            .into_iter()
            .find_map(|base| upper.strip_prefix(base).or_else(|| upper.strip_suffix(base)));
        match offset.and_then(|offset| offset.trim().split_at_checked(1)) {
            Some((sign @ ("+" | "-"), hours)) if (1..=2).contains(&hours.len()) => {
                Self::parse(&format!("{sign}{hours:0>2}:00"))
            }
            Some((sign @ ("+" | "-"), rest)) => Self::parse(&format!("{sign}{rest}")),
            _ => Self::parse(text),
        }
    }

    pub fn unix_ms(self, local: NaiveDateTime) -> Result<i64, String> {
        let exact = match self {
            Self::Named(zone) => {
                zone.from_local_datetime(&local).single().map(|time| time.timestamp_millis())
            }
            Self::Offset(offset) => {
                offset.from_local_datetime(&local).single().map(|time| time.timestamp_millis())
            }
        };
        exact
            .ok_or_else(|| {
                "is skipped or repeated by that zone's daylight saving time: give an offset"
                    .to_owned()
            })
            .and_then(positive)
    }

    pub fn day_of(self, unix_ms: i64) -> NaiveDate {
        let time = DateTime::from_timestamp_millis(unix_ms).unwrap_or_default();
        match self {
            Self::Named(zone) => time.with_timezone(&zone).date_naive(),
            Self::Offset(offset) => time.with_timezone(&offset).date_naive(),
        }
    }
}

/// Refuses a time at or before the Unix epoch, because the API treats 0 as "no bound".
fn positive(unix_ms: i64) -> Result<i64, String> {
    if unix_ms > 0 { Ok(unix_ms) } else { Err("must be later than 1970".to_owned()) }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Time {
    UnixMs(i64),
    /// Has neither an offset nor a zone.
    Local(NaiveDateTime),
}

impl Time {
    /// Returns the time in Unix milliseconds. A time without an offset is in `zone`.
    pub fn unix_ms(self, zone: Zone) -> Result<i64, String> {
        match self {
            Self::UnixMs(ms) => Ok(ms),
            Self::Local(local) => zone.unix_ms(local),
        }
    }

    /// Like [`Self::parse`], and also reads any other form that has one meaning.
    pub fn parse_typed(text: &str) -> Result<Self, String> {
        Self::parse(&dates::standardize(text)?)
    }

    pub fn parse(text: &str) -> Result<Self, String> {
        let text = crate::unquote(text).to_ascii_uppercase();
        if let Ok(ms) = text.parse::<i64>() {
            let refused = "must be a date such as 2024-09-02, or Unix milliseconds of 13 digits";
            return if PLAUSIBLE_UNIX_MS.contains(&ms) {
                Ok(Self::UnixMs(ms))
            } else {
                Err(refused.to_owned())
            };
        }
        // Require the year to come first, because any other order of day, month and year is
        // ambiguous.
        let date = NaiveDate::parse_and_remainder(&text, "%Y-%m-%d")
            .ok()
            .filter(|_| text.find('-') == Some(4));
        let (date, rest) = date.ok_or(
            "must be a time such as 2024-09-02, 2024-09-02T07:00:00Z or \"2024-09-02 14:00 \
             Asia/Jakarta\"",
        )?;
        let clock = ["%H:%M:%S%.f", "%H:%M"].into_iter().find_map(|form| {
            chrono::NaiveTime::parse_and_remainder(rest.strip_prefix(['T', ' '])?, form).ok()
        });
        let (clock, zone) = clock.unwrap_or((chrono::NaiveTime::MIN, rest));
        if zone == rest && !zone.is_empty() && !zone.starts_with(' ') {
            return Err("must have a T or a space after its date".to_owned());
        }
        match zone.trim() {
            "" => positive(date.and_time(clock).and_utc().timestamp_millis())
                .map(|_| Self::Local(date.and_time(clock))),
            zone => Zone::parse(zone)
                .map_err(|why| format!("its end {why}"))?
                .unix_ms(date.and_time(clock))
                .map(Self::UnixMs),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unix_ms(text: &str, zone: &str) -> Result<i64, String> {
        Time::parse_typed(text)?.unix_ms(Zone::parse(zone)?)
    }

    #[test]
    fn every_way_to_write_a_time_gives_the_same() {
        for (text, zone) in [
            ("1725260400000", "WIB"),
            ("2024-09-02T07:00:00Z", "WIB"),
            ("2024-09-02 07:00:00.000", "UTC"),
            (" 2024-09-02t14:00:00+07:00", "UTC"),
            ("2024-09-02 14:00 +0700", "UTC"),
            ("2024-09-02 14:00 asia/jakarta", "UTC"),
            ("2024-09-02 15:00:00 WITA", "WIB"),
            ("2024-09-02T14:00", "Asia/Jakarta"),
            ("2024-09-02", "-07:00"),
            ("2024/09/02 14.00", "WIB"),
            ("2024-09-02 02:00 PM", "WIB"),
            ("2 September 2024 pukul 14.00 WIB", "UTC"),
            ("Sep 2, 2024 2:00 pm Asia/Jakarta", "UTC"),
            ("02-Sep-2024 -07:00", "UTC"),
            ("2024-09-02 America/Los_Angeles", "UTC"),
        ] {
            assert_eq!(unix_ms(text, zone), Ok(1_725_260_400_000), "{text} in {zone}");
        }
        assert_eq!(unix_ms("25/10/2024", "WIB"), unix_ms("2024-10-25", "WIB"));
        let late = 1_725_296_400_000;
        assert_eq!(
            ["UTC", "WIB"].map(|zone| Zone::parse(zone).unwrap().day_of(late).to_string()),
            ["2024-09-02", "2024-09-03"]
        );
    }

    #[test]
    fn label_of_a_report_gives_its_zone() {
        for label in ["+0700 UTC", "UTC+7", "gmt+07:00", "GMT +0700", "+07:00"] {
            assert_eq!(Zone::parse_label(label), Zone::parse("+07:00"), "{label}");
        }
        assert_eq!(
            ["UTC", "WITA", "UTC-10"].map(Zone::parse_label),
            ["UTC", "WITA", "-10:00"].map(Zone::parse)
        );
        for label in ["", "UTC+", "7", "UTC+7.5", "Jakarta"] {
            assert!(Zone::parse_label(label).is_err(), "{label}");
        }
    }

    #[test]
    fn ambiguous_time_is_refused_with_the_wanted_form() {
        for bad in [
            "2024",
            "20240902",
            "202409020700",
            "20240902070000",
            "1725260400",
            "0",
            "-1",
            "yesterday",
            "2024-13-01",
            "02-09-24",
            "24-09-02",
            "2 Sep 2024+07:00",
            "02/09/2024",
        ] {
            assert!(unix_ms(bad, "UTC").is_err_and(|why| why.contains("2024-09-02")), "{bad}");
        }
        for (bad, cause) in [
            ("1970-01-01", "later than 1970"),
            ("2024-09-02-14:00", "a T or a space"),
            ("2024-09-02 14:00 Jakarta", "Asia/Jakarta"),
            ("2024-09-02 14:00 AM", "Asia/Jakarta"),
            ("02/09/2024", "ambiguous day and month"),
            ("2024-09-02 25:00", "Asia/Jakarta"),
            ("2024-10-27 02:30 Europe/Amsterdam", "daylight saving"),
        ] {
            assert!(unix_ms(bad, "UTC").is_err_and(|why| why.contains(cause)), "{bad}");
        }
    }
}
