//! Periods of whole days: one day or one month.

use chrono::{Months, NaiveDate, NaiveTime};

use super::time::Time;

const WANTED: &str = "must be a day such as 2024-09-02 or \"2 Sep 2024\", a month such as 2024-09, \
                      today or yesterday";

/// Both days are included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Days {
    pub first: NaiveDate,
    pub last: NaiveDate,
}

impl Days {
    pub fn parse(text: &str, today: NaiveDate) -> Result<Self, &'static str> {
        let text = crate::unquote(text);
        let day = match text.to_ascii_lowercase().as_str() {
            "today" | "hari ini" => Some(today),
            "yesterday" | "kemarin" => today.pred_opt(),
            _ => date(text),
        };
        let one_day = day.map(|day| Self { first: day, last: day });
        one_day.or_else(|| Self::month(text)).ok_or(WANTED)
    }

    fn month(text: &str) -> Option<Self> {
        let first = if text.starts_with(char::is_alphabetic) {
            date(&format!("1 {text}"))?
        } else {
            let (year, month) = text.split_once('-').filter(|(year, _)| year.len() == 4)?;
            NaiveDate::from_ymd_opt(year.parse().ok()?, month.parse().ok()?, 1)?
        };
        let last = first.checked_add_months(Months::new(1))?.pred_opt()?;
        Some(Self { first, last })
    }
}

/// Reads a date that has neither a zone nor a time of day.
fn date(text: &str) -> Option<NaiveDate> {
    let Ok(Time::Local(time)) = Time::parse_typed(text) else { return None };
    (time.time() == NaiveTime::MIN).then_some(time.date())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn day_or_month_is_read_and_anything_else_is_refused() {
        let today = NaiveDate::from_ymd_opt(2024, 3, 1).unwrap();
        for (typed, first, last) in [
            ("Today", "2024-03-01", "2024-03-01"),
            ("yesterday", "2024-02-29", "2024-02-29"),
            ("2024-09-02", "2024-09-02", "2024-09-02"),
            ("2 Sep 2024", "2024-09-02", "2024-09-02"),
            ("2024-02", "2024-02-01", "2024-02-29"),
            ("Desember 2024", "2024-12-01", "2024-12-31"),
        ] {
            let days = Days::parse(typed, today).unwrap();
            assert_eq!([days.first.to_string(), days.last.to_string()], [first, last]);
        }
        for typed in ["", "2024", "24-09", "2024-13", "02/09/2024", "2024-09-02T14:00", "soon"] {
            assert_eq!(Days::parse(typed, today), Err(WANTED), "{typed}");
        }
    }
}
