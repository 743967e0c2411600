//! Times in a statement, as gateways write them and as spreadsheets rewrite them.

use clap::ValueEnum;

use crate::operations::cli::time::{Time, Zone};

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum DateOrder {
    /// 05/10/2026 is in October
    Dmy,
    /// 05/10/2026 is in May
    Mdy,
}

/// The first letters of each month, in English and in Indonesian.
const MONTHS: [&str; 12] =
    ["jan", "feb peb", "mar", "apr", "may mei", "jun", "jul", "aug agu ags agt", "sep", "oct okt", "nov nop", "dec des"];
const UNKNOWN: &str = "must be a time such as 2026-10-05 10:14:51";

/// Returns Unix milliseconds. A time without an offset is in `zone`.
pub(super) fn parse(text: &str, zone: Zone, order: Option<DateOrder>) -> Result<i64, String> {
    let time = Time::parse(text).or_else(|_| Time::parse(&rewrite(text, order)?).map_err(|_| UNKNOWN))?;
    match time {
        Time::UnixMs(ms) => Ok(ms),
        Time::Local(local) => zone.unix_ms(local),
    }
}

/// Puts the year first, and the time on a 24-hour clock.
fn rewrite(text: &str, order: Option<DateOrder>) -> Result<String, &'static str> {
    let text = text.to_ascii_lowercase();
    let parts: Vec<_> =
        text.split(|c: char| c.is_whitespace() || "/-.,:".contains(c)).filter(|part| !["", "pukul"].contains(part)).collect();
    let [first, second, third, rest @ ..] = &parts[..] else { return Err(UNKNOWN) };
    let number = |part: &str| part.parse::<usize>().map_err(|_| UNKNOWN);
    let named =
        |part: &str| MONTHS.iter().position(|names| names.split(' ').any(|name| part.starts_with(name))).map(|at| at + 1);
    let (year, month, day) = match (named(first), named(second)) {
        (Some(month), _) => (third, month, number(second)?),
        (_, Some(month)) => (third, month, number(first)?),
        _ if first.len() == 4 => (first, number(second)?, number(third)?),
        _ => match (number(first)?, number(second)?, order) {
            (month, day, Some(DateOrder::Mdy)) | (month, day @ 13.., None) => (third, month, day),
            (day, month, _) if order.is_some() || day > 12 || day == month => (third, month, day),
            _ => return Err("has an ambiguous day and month: pass --date-order dmy or mdy"),
        },
    };
    let year = if year.len() == 2 { 2000 + number(year)? } else { number(year)? };
    let clock: Vec<_> = rest.iter().map_while(|part| number(part).ok()).collect();
    let [hour, minute, second] = [0, 1, 2].map(|at| clock.get(at).copied().unwrap_or(0));
    let (hour, zone) = match &rest[clock.len()..] {
        ["am", zone @ ..] => (hour % 12, zone),
        ["pm", zone @ ..] => (hour % 12 + 12, zone),
        zone => (hour, zone),
    };
    if clock.len() > 3 {
        return Err(UNKNOWN);
    }
    Ok(format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02} {}", zone.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_gives_the_same_time_or_names_the_ambiguity() {
        let parse = |text, order| parse(text, Zone::parse("WIB").unwrap(), order);
        let wanted = parse("2026-10-05T07:14:00.000Z", None).unwrap();
        for (text, order) in [
            ("2026-10-05 14:14:00", None),
            ("2026/10/05 14.14", None),
            ("05 Oct 2026, 14:14:00", None),
            ("5 Oktober 2026 pukul 15.14 WITA", None),
            ("Oct 5, 2026 2:14 PM", None),
            ("05-Okt-26 14:14", None),
            ("05/10/2026 14.14.00", Some(DateOrder::Dmy)),
            ("10/5/26 2:14:00 pm", Some(DateOrder::Mdy)),
        ] {
            assert_eq!(parse(text, order), Ok(wanted), "{text}");
        }
        assert_eq!(parse("25/10/2026", None), parse("10/25/2026", None));
        assert!(parse("05/10/2026 14:14", None).unwrap_err().contains("--date-order"));
        for bad in ["", "46300.59", "########", "31/02/2026", "5 Smarch 2026"] {
            assert_eq!(parse(bad, None), Err(UNKNOWN.to_owned()), "{bad}");
        }
    }
}
