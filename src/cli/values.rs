//! Values that several commands take: durations, periods and the order of a date.

use std::time::Duration;

use clap::builder::PossibleValue;
use clap::{Args, ValueEnum};

use super::output::note;
use crate::input::typed;
use crate::input::typed::dates::DateOrder;
use crate::input::typed::time::{Time, Zone};
use crate::limits::{REFRESH_INTERVAL_MAX, REFRESH_INTERVAL_MIN};
use crate::operations::exit::{Code, Failure};

/// Parses a duration, and warns of a number that may have been meant as thousands.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let duration = typed::duration(text)?;
    if let Some((number, whole)) = typed::ambiguous_number(text) {
        note!("warning: {number} in {text} is read as a fraction; for thousands, write {whole}");
    }
    Ok(duration)
}

/// Parses a refresh interval.
pub(crate) fn interval(text: &str) -> Result<Duration, String> {
    let every = duration(text)?;
    if (REFRESH_INTERVAL_MIN..=REFRESH_INTERVAL_MAX).contains(&every) {
        return Ok(every);
    }
    let shown = |duration| humantime::format_duration(duration).to_string();
    Err(format!("must be {} to {}", shown(REFRESH_INTERVAL_MIN), shown(REFRESH_INTERVAL_MAX)))
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct PeriodArgs {
    /// Start time, inclusive: 2024-09-02, 2024-09-02T14:00+07:00, "2 Sep 2024 14.00 WIB", or Unix
    /// milliseconds
    #[arg(long, value_name = "TIME", value_parser = Time::parse_typed)]
    from: Option<Time>,
    /// End time, exclusive
    #[arg(long, value_name = "TIME", value_parser = Time::parse_typed)]
    until: Option<Time>,
    /// Zone of the times that name none, and of a report's days: Asia/Jakarta, WIB or +07:00
    #[arg(long, value_name = "ZONE", default_value = "UTC", allow_hyphen_values = true, value_parser = Zone::parse)]
    pub(crate) zone: Zone,
}

impl PeriodArgs {
    /// Returns the start and the end in Unix milliseconds. 0 means unbounded.
    pub(crate) fn bounds(&self) -> Result<[i64; 2], Failure> {
        let resolve = |flag, time: Option<Time>| {
            let unix_ms = time.map_or(Ok(0), |time| time.unix_ms(self.zone));
            unix_ms.map_err(|why| Failure::new(Code::Usage, format!("{flag} {why}"), "correct it"))
        };
        match [resolve("--from", self.from)?, resolve("--until", self.until)?] {
            [from, until] if until != 0 && until < from => {
                Err(Failure::new(Code::Usage, "--until is before --from", "swap them"))
            }
            bounds => Ok(bounds),
        }
    }
}

impl ValueEnum for DateOrder {
    fn value_variants<'a>() -> &'a [Self] {
        &[Self::Dmy, Self::Mdy]
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(match self {
            Self::Dmy => PossibleValue::new("dmy").help("05/10/2026 is in October"),
            Self::Mdy => PossibleValue::new("mdy").help("05/10/2026 is in May"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refresh_interval_is_bounded() {
        assert_eq!(interval("2s"), Ok(Duration::from_secs(2)));
        for out in ["99ms", "0s", "61m"] {
            assert_eq!(interval(out).unwrap_err(), "must be 100ms to 1h");
        }
        assert!(interval("soon").is_err());
    }
}
