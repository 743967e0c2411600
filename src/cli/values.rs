//! Values that several commands take: sizes, intervals, periods, gateways and the order of a date.

use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_client::values::parse_duration;
use stampede_input as input;
use stampede_input::gateway::Source;
use stampede_input::typed;
use stampede_input::typed::dates::DateOrder;
use stampede_input::typed::time::{Time, Zone};

use crate::limits::{REFRESH_INTERVAL_MAX, REFRESH_INTERVAL_MIN};

/// Parses a limit in bytes. `MB` and `KB` are read as decimal units, and fractions of a byte are
/// dropped. The result is therefore never larger than intended, even if the user meant binary
/// units.
pub(crate) fn size(text: &str) -> Result<u64, String> {
    const WANTED: &str = "must be a size above 0, such as 1MB, 1.5MB, 900KB or 1000000";
    let text = input::unquote(text).to_ascii_lowercase();
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let number = number.trim();
    let unit: u128 = match unit {
        "" | "b" | "byte" | "bytes" => {
            return typed::count(number).ok().filter(|bytes| *bytes > 0).ok_or(WANTED.to_owned());
        }
        "k" | "kb" => 1_000,
        "m" | "mb" => 1_000_000,
        "g" | "gb" => 1_000_000_000,
        "kib" => 1 << 10,
        "mib" => 1 << 20,
        "gib" => 1 << 30,
        _ => return Err(WANTED.to_owned()),
    };
    if let Some((number, whole)) = typed::ambiguous_number(number) {
        return Err(format!(
            "{number} may be thousands or a fraction: write {whole}, or use a smaller unit"
        ));
    }
    let (whole, fraction) = number.split_once(['.', ',']).unwrap_or((number, ""));
    let bytes = || {
        let digits: u64 = format!("{whole}{fraction}").parse().ok()?;
        let decimals = u32::try_from(fraction.len()).ok()?;
        let divisor = 10_u128.checked_pow(decimals)?;
        u64::try_from(u128::from(digits) * unit / divisor).ok()
    };
    bytes().filter(|bytes| *bytes > 0).ok_or(WANTED.to_owned())
}

/// Parses a refresh interval.
pub(crate) fn interval(text: &str) -> Result<Duration, String> {
    let every = parse_duration(text)?;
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
    /// Returns the start and the end in Unix milliseconds, where 0 means unbounded. If a time has
    /// no zone of its own, a note tells the user which zone was assumed.
    pub(crate) fn bounds(&self) -> Result<[i64; 2], Failure> {
        if [self.from, self.until].iter().any(|time| matches!(time, Some(Time::Local(_)))) {
            note!("note: a time without a zone is read in {}; --zone sets another", self.zone);
        }
        let resolve = |flag, time: Option<Time>| {
            let unix_ms = time.map_or(Ok(0), |time| time.unix_ms(self.zone));
            unix_ms.map_err(|why| Failure::new(Code::Usage, format!("{flag} {why}"), "correct it"))
        };
        match [resolve("--from", self.from)?, resolve("--until", self.until)?] {
            [from, until] if until != 0 && until < from => {
                Err(Failure::new(Code::Usage, "--until is before --from", "swap them"))
            }
            [from, until] if until != 0 && until == from => Err(Failure::new(
                Code::Usage,
                "the period is empty, because it ends just before --until",
                self.advice_for_one_day(from),
            )),
            bounds => Ok(bounds),
        }
    }

    fn advice_for_one_day(&self, from_ms: i64) -> String {
        let day = self.zone.day_of(from_ms);
        let next = day.succ_opt().unwrap_or(day);
        format!("name a later time; for that whole day, pass --from {day} --until {next}")
    }
}

/// Parses the name of a gateway whose statements can be read.
pub(crate) fn gateway(text: &str) -> Result<Source, &'static str> {
    Source::ALL
        .into_iter()
        .find(|source| source.name().eq_ignore_ascii_case(text.trim()))
        .ok_or("must be midtrans or xendit")
}

/// Parser of `--date-order`.
pub(super) fn date_order() -> impl TypedValueParser<Value = DateOrder> {
    let names = [
        PossibleValue::new("dmy").help("05/10/2026 is in October"),
        PossibleValue::new("mdy").help("05/10/2026 is in May"),
    ];
    PossibleValuesParser::new(names)
        .map(|name| if name.eq_ignore_ascii_case("dmy") { DateOrder::Dmy } else { DateOrder::Mdy })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_is_read_as_typed_and_never_rounded_up() {
        for (typed, bytes) in [
            ("1MB", 1_000_000),
            ("900 kb", 900_000),
            (" '1,5 Mb'", 1_500_000),
            ("0.9999999M", 999_999),
            ("1MiB", 1_048_576),
            ("1.000.000", 1_000_000),
            ("4096 bytes", 4_096),
        ] {
            assert_eq!(size(typed), Ok(bytes), "{typed}");
        }
        for typed in [
            "",
            "MB",
            "0",
            "0KB",
            "-1MB",
            "1.5",
            "1.500KB",
            "1.2.3MB",
            "1 mega",
            "1e6",
            "99999999999GB",
        ] {
            assert!(size(typed).is_err(), "{typed}");
        }
    }

    #[test]
    fn refresh_interval_is_bounded() {
        assert_eq!(interval("2s"), Ok(Duration::from_secs(2)));
        for out in ["99ms", "0s", "61m"] {
            assert_eq!(interval(out).unwrap_err(), "must be 100ms to 1h");
        }
        assert!(interval("soon").is_err());
    }
}
