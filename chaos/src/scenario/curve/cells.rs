//! Parsers for a curve's columns of times and rates.
//!
//! `1.234` and `05/09/2026` each have two meanings. So a whole column is read in every format, and
//! is accepted only if the formats that fit all its cells agree.

use std::fmt;

use anyhow::{bail, ensure};
use chrono::{DateTime, FixedOffset, NaiveDate, NaiveTime};
use stampede_chaos_util::stats::float;

use crate::limits::CURVE_CELL_CHARS_SHOWN;

/// Each decimal mark, with the thousands separator that goes with it.
const MARKS: [[char; 2]; 2] = [['.', ','], [',', '.']];
const DATES: [&str; 7] =
    ["%Y-%m-%d", "%Y/%m/%d", "%d/%m/%Y", "%m/%d/%Y", "%d-%m-%Y", "%d.%m.%Y", "%d %b %Y"];
const CLOCKS: [&str; 6] = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S %p", "%I:%M %p", "%H.%M.%S", "%H.%M"];
/// A larger time is in milliseconds since 1970, because as seconds it would be after the year 5000.
const EPOCH_MS_MIN: f64 = 1e11;
/// A spreadsheet's numbers for the days from 2009 to 2064.
const DAY_NUMBERS: std::ops::Range<f64> = 40_000.0..60_000.0;

#[derive(Clone, Copy)]
pub(super) struct Cell<'a> {
    pub(super) line: u64,
    pub(super) text: &'a str,
}

impl fmt::Display for Cell<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown: String = self.text.chars().take(CURVE_CELL_CHARS_SHOWN).collect();
        write!(f, "line {}: {shown:?}", self.line)
    }
}

/// Whether the text can only be a time.
pub(super) fn is_time(text: &str) -> bool {
    let is_clock = text.contains(':') && clock(text).is_some();
    is_clock || DATES.iter().any(|format| date_s(text, format).is_some())
}

/// Whether a column with this name holds times.
pub(super) fn is_name_of_time(name: &str) -> bool {
    let is_known = ["t", "time", "timestamp"].contains(&name.to_lowercase().as_str());
    is_known || (unit_s(name).is_some() && period(name).is_none())
}

fn unit_s(name: &str) -> Option<f64> {
    name.split(|c: char| !c.is_alphabetic()).find_map(seconds_in)
}

/// Returns the seconds since the first cell. The column's `name` may give the unit of numbers.
pub(super) fn times_s(name: &str, cells: &[Cell]) -> anyhow::Result<Vec<f64>> {
    let unit_s = unit_s(name);
    if let Some(first) = cells.first().filter(|_| unit_s.is_none()) {
        let mut numbers = MARKS.into_iter().filter_map(|marks| number(first.text, marks));
        ensure!(
            !numbers.any(|number| DAY_NUMBERS.contains(&number)),
            "{first} may be seconds or a spreadsheet's date; format the column as a date and time, \
             or name it \"seconds\""
        );
    }

    let dates = DATES.map(|format| read_all(cells, |text| date_s(text, format)));
    let numbers = MARKS.map(|marks| read_all(cells, |text| elapsed_s(text, marks, unit_s)));
    // Indonesians write a time of day as 08.15, which is also a number.
    let is_dotted =
        |text: &&str| unit_s.is_none() && text.rfind('.').is_some_and(|at| at + 3 == text.len());
    let clocks = read_all(cells, |text| Some(text).filter(is_dotted).and_then(clock_s));

    // Round to milliseconds, so that the result does not depend on the size of the first time.
    let since_first = |times: Vec<f64>| {
        times.iter().map(|at_s| ((at_s - times[0]) * 1_000.0).round() / 1_000.0).collect()
    };
    let readings = dates.into_iter().chain(numbers).chain([clocks]).map(since_first).collect();
    agree(cells, readings, "time", "2026-09-05 08:00:00")
}

/// Returns rates a second. The column's `name` may give another period, as in `orders/min`.
pub(super) fn rates(name: &str, cells: &[Cell]) -> anyhow::Result<Vec<f64>> {
    // The labels of a Prometheus series may hold a path.
    let period = period(name.split('{').next().unwrap_or_default());
    let has_units = cells.iter().all(|cell| cell.text.contains('/'));
    let Some(period_s) = period.filter(|_| !has_units).map_or(Some(1.0), |word| seconds_in(&word))
    else {
        bail!(
            "the column {name:?} has an unknown period; name it like \"orders\" or \"orders/min\""
        )
    };

    let readings = MARKS.map(|marks| read_all(cells, |text| rate(text, marks, period_s)));
    agree(cells, readings.into(), "rate", "1234.5, without a thousands separator")
}

/// Reads the cells up to the first that does not fit.
fn read_all(cells: &[Cell], read: impl Fn(&str) -> Option<f64>) -> Vec<f64> {
    cells.iter().map_while(|cell| read(cell.text)).collect()
}

fn agree(
    cells: &[Cell],
    mut readings: Vec<Vec<f64>>,
    what: &str,
    example: &str,
) -> anyhow::Result<Vec<f64>> {
    let furthest = readings.iter().map(Vec::len).max().unwrap_or(0);
    if let Some(cell) = cells.get(furthest) {
        bail!("{cell} is not a {what}, or not in its column's format; write it like {example}");
    }

    readings.retain(|values| values.len() == cells.len());
    let chosen = readings.swap_remove(0);
    for (at, cell) in cells.iter().enumerate() {
        let is_clear = readings.iter().all(|other| other[at] == chosen[at]);
        ensure!(is_clear, "{cell} can be read in two ways; write each {what} like {example}");
    }
    Ok(chosen)
}

/// Reads a date with an optional time of day. Without an offset, the time zone does not matter.
fn date_s(text: &str, format: &str) -> Option<f64> {
    let moment = match text.parse::<DateTime<FixedOffset>>() {
        Ok(moment) => moment.naive_utc(),
        Err(_) => {
            let (date, rest) = NaiveDate::parse_and_remainder(text, format).ok()?;
            let rest = rest.trim_start_matches(['T', ',', ' ']);
            date.and_time(if rest.is_empty() { NaiveTime::MIN } else { clock(rest)? })
        }
    };
    // A year of two digits is read as it stands, so count from before the year 0.
    let since = moment - NaiveDate::from_ymd_opt(0, 1, 1)?.and_time(NaiveTime::MIN);
    Some(since.to_std().ok()?.as_secs_f64())
}

fn clock(text: &str) -> Option<NaiveTime> {
    CLOCKS.iter().find_map(|format| NaiveTime::parse_from_str(text, format).ok())
}

fn clock_s(text: &str) -> Option<f64> {
    let since_midnight = clock(text)? - NaiveTime::MIN;
    Some(float(since_midnight.num_milliseconds().unsigned_abs()) / 1_000.0)
}

/// Reads a time of day, a number of `unit_s`, or a duration such as `90s`.
fn elapsed_s(text: &str, marks: [char; 2], unit_s: Option<f64>) -> Option<f64> {
    if text.contains(':') {
        return clock_s(text);
    }
    match number(text, marks) {
        Some(number) if number >= EPOCH_MS_MIN => Some(number / 1_000.0),
        Some(number) => Some(number * unit_s.unwrap_or(1.0)),
        None => humantime::parse_duration(text).ok().map(|length| length.as_secs_f64()),
    }
}

/// Reads a number with an optional scale and unit, as Grafana formats it: `1.2K req/s`.
fn rate(text: &str, marks: [char; 2], column_period_s: f64) -> Option<f64> {
    let (digits, suffix) = text.split_at(text.rfind(|c: char| c.is_ascii_digit())? + 1);
    // A formatted value has no thousands separator.
    if !suffix.is_empty() && digits.contains('.') && marks[0] != '.' {
        return None;
    }

    let suffix = suffix.trim_start();
    let (scale, unit) = match suffix.split_once(' ').unwrap_or((suffix, "")) {
        ("K" | "k", unit) => (1e3, unit),
        ("M" | "Mil", unit) => (1e6, unit),
        _ => (1.0, suffix),
    };
    let period_s = match unit {
        "" => column_period_s,
        "ops" | "rps" | "reqps" => 1.0,
        _ if unit.contains(' ') => return None,
        _ => seconds_in(&period(unit)?)?,
    };
    Some(number(digits, marks)? * scale / period_s)
}

fn number(text: &str, [decimal, thousands]: [char; 2]) -> Option<f64> {
    let (whole, fraction) = text.split_once(decimal).unwrap_or((text, ""));
    let groups: Vec<&str> = whole.split([thousands, ' ', '\u{a0}', '\u{202f}']).collect();
    if let [first, rest @ ..] = &groups[..]
        && !rest.is_empty()
    {
        let is_group = |group: &&str| group.len() == 3 && group.parse::<u16>().is_ok();
        if !matches!(first.parse::<u16>(), Ok(1..1_000)) || !rest.iter().all(is_group) {
            return None;
        }
    }

    let point = if fraction.is_empty() { "" } else { "." };
    let number: f64 = format!("{}{point}{fraction}", groups.concat()).parse().ok()?;
    (number.is_finite() && number >= 0.0).then_some(number)
}

/// The word after `/` or `per`, in a unit or a name such as `req/s` or `Orders Per Minute`.
fn period(text: &str) -> Option<String> {
    let text = text.to_lowercase().replace('/', " per ");
    let mut words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    words.find(|word| *word == "per")?;
    Some(words.next().unwrap_or_default().to_owned())
}

/// The length of a unit such as `min`, or of a period such as `5m`.
fn seconds_in(unit: &str) -> Option<f64> {
    let count = if unit.starts_with(|c: char| c.is_ascii_digit()) { "" } else { "1" };
    let length = humantime::parse_duration(&format!("{count}{}", unit.to_lowercase())).ok()?;
    (!length.is_zero()).then_some(length.as_secs_f64())
}
