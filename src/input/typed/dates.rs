//! Times in other forms than ISO 8601, as people, gateways and spreadsheets write them.

use std::ops::Range;

use super::time::{Time, Zone};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateOrder {
    /// 05/10/2026 is in October
    Dmy,
    /// 05/10/2026 is in May
    Mdy,
}

/// The first letters of each month, in English and in Indonesian.
const MONTHS: [&str; 12] = [
    "jan",
    "feb peb",
    "mar",
    "apr",
    "may mei",
    "jun",
    "jul",
    "aug agu ags agt",
    "sep",
    "oct okt",
    "nov nop",
    "dec des",
];
const MINUTE_MS: i64 = 60 * 1_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;
const UNKNOWN: &str = "must be a time such as 2026-10-05 10:14:51";
pub const AMBIGUOUS: &str = "has an ambiguous day and month: pass --date-order dmy or mdy";

/// Rewrites the value of a flag so that [`Time::parse`] reads it.
pub fn standardize(text: &str) -> Result<String, String> {
    let text = crate::unquote(text);
    let Err(why) = Time::parse(text) else { return Ok(text.to_owned()) };
    let (local, _) = split_zone(text);
    // Require a four-digit year, because 24-09-02 may begin or end with its year. Allow only two
    // dashes, because a third may start an offset.
    let has_year = local.split(|c: char| !c.is_ascii_digit()).any(|number| number.len() == 4);
    match (has_year && local.matches('-').count() <= 2).then(|| rewrite(text, None)) {
        Some(Ok(rewritten)) if Time::parse(&rewritten).is_ok() => Ok(rewritten),
        Some(Err(AMBIGUOUS)) => {
            Err("has an ambiguous day and month: write 2024-09-02 or \"2 Sep 2024\"".to_owned())
        }
        _ => Err(why),
    }
}

/// Returns a statement's time in Unix milliseconds. A time without an offset is in `zone`.
pub(crate) fn parse(text: &str, zone: Zone, order: Option<DateOrder>) -> Result<i64, String> {
    let time =
        Time::parse(text).or_else(|_| Time::parse(&rewrite(text, order)?).map_err(|_| UNKNOWN))?;
    time.unix_ms(zone)
}

/// Like [`parse`], but a date without a time of day covers that whole day.
pub fn span(text: &str, zone: Zone, order: Option<DateOrder>) -> Result<Range<i64>, String> {
    let start = parse(text, zone, order)?;
    let standard = || {
        if Time::parse(text).is_ok() {
            text.to_owned()
        } else {
            rewrite(text, order).unwrap_or_default()
        }
    };
    let is_day = start % MINUTE_MS == 0
        && text.parse::<i64>().is_err()
        && !split_zone(&standard()).0.contains(':');
    Ok(start..start + if is_day { DAY_MS } else { 1 })
}

/// Whether it is only a time of day, such as `14:14:00`, `14.14 WIB` or `2:14 PM`.
pub fn is_clock(text: &str) -> bool {
    let (clock, rest) = text.split_once(' ').unwrap_or((text, ""));
    let parts: Vec<_> = clock.split([':', '.']).collect();
    let are_short = parts
        .iter()
        .take(3)
        .all(|part| (1..=2).contains(&part.len()) && part.parse::<u8>().is_ok());
    // 05.10.26 can be a time or a date. It counts as a date only if a time follows it.
    are_short && parts.len() >= 2 && !rest.starts_with(|c: char| c.is_ascii_digit())
}

/// Separates a last word that is a zone or an offset.
fn split_zone(text: &str) -> (&str, &str) {
    text.rsplit_once(char::is_whitespace)
        .filter(|(_, zone)| Zone::parse(zone).is_ok())
        .unwrap_or((text, ""))
}

/// Puts the year first, and the time on a 24-hour clock.
fn rewrite(text: &str, order: Option<DateOrder>) -> Result<String, &'static str> {
    let (text, zone) = split_zone(text);
    let text = text.to_ascii_lowercase();
    let parts: Vec<_> = text
        .split(|c: char| c.is_whitespace() || "/-.,:".contains(c))
        .filter(|part| !["", "pukul"].contains(part))
        .collect();
    let [first, second, third, rest @ ..] = &parts[..] else { return Err(UNKNOWN) };
    // After the date, only a dash that stands alone is a separator. Any other starts an offset.
    let after_date = &text[third.as_ptr().addr() - text.as_ptr().addr() + third.len()..];
    if after_date.strip_prefix(" - ").unwrap_or(after_date).contains('-') {
        return Err(UNKNOWN);
    }
    let number =
        |part: &str| part.parse::<usize>().ok().filter(|_| !part.starts_with('+')).ok_or(UNKNOWN);
    let named = |part: &str| {
        MONTHS
            .iter()
            .position(|names| names.split(' ').any(|name| part.starts_with(name)))
            .map(|at| at + 1)
    };
    let (year, month, day) = match (named(first), named(second)) {
        (Some(month), _) => (third, month, number(second)?),
        (_, Some(month)) => (third, month, number(first)?),
        _ if first.len() == 4 => (first, number(second)?, number(third)?),
        _ => match (number(first)?, number(second)?, order) {
            (month, day, Some(DateOrder::Mdy)) | (month, day @ 13.., None) => (third, month, day),
            (day, month, _) if order.is_some() || day > 12 || day == month => (third, month, day),
            _ => return Err(AMBIGUOUS),
        },
    };
    let year = if year.len() == 2 { 2000 + number(year)? } else { number(year)? };
    let clock: Vec<_> = rest.iter().map_while(|part| number(part).ok()).collect();
    let [hour, minute, second] = [0, 1, 2].map(|at| clock.get(at).copied().unwrap_or(0));
    let hour = match (clock.len(), &rest[clock.len()..]) {
        (0, []) => return Ok(format!("{year}-{month:02}-{day:02} {zone}")),
        (1..=3, []) => hour,
        (1..=3, ["am"]) if hour <= 12 => hour % 12,
        (1..=3, ["pm"]) if hour < 24 => hour % 12 + 12,
        _ => return Err(UNKNOWN),
    };
    Ok(format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02} {zone}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn date_without_a_time_covers_its_day() {
        let zone = Zone::parse("WIB").unwrap();
        let midnight = parse("2026-10-04T17:00:00Z", zone, None).unwrap();
        for text in
            ["2026-10-05", "5 Okt 2026", "05/10/2026", "2026-10-05 +07:00", "5 Oct 2026 WIB"]
        {
            let day = span(text, zone, Some(DateOrder::Dmy));
            assert_eq!(day, Ok(midnight..midnight + DAY_MS), "{text}");
        }
        for text in
            ["2026-10-05 00:00", "5 Okt 2026 00.00", "2026-10-04T17:00:00Z", &midnight.to_string()]
        {
            assert_eq!(span(text, zone, None), Ok(midnight..midnight + 1), "{text}");
        }
        assert!(["14:14:00.000", "14.14 WIB", "2:14 PM"].into_iter().all(is_clock));
        for text in ["", "14", "2026-10-05 14:14", "05.10.2026", "05.10.26 14.14", "5 Okt 2026"] {
            assert!(!is_clock(text), "{text}");
        }
    }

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
            ("5 Oct 2026 - 14:14", None),
            ("05 Oct 2026 15:14:00 +08:00", None),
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
        for offset in ["2 Sep 2024 14:00 -07", "2024/09/02 14:00-07", "2 Sep 2024-07:00"] {
            assert!(
                parse(offset, None).is_err() && standardize(offset).is_err(),
                "{offset} was read as a time of day"
            );
        }
    }
}
