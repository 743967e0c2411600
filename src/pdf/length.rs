//! Lengths on a page, as people type them.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

pub(super) const POINTS_PER_MM: f64 = 72.0 / 25.4;

/// A suffix and its size in points. A percentage has no fixed size.
type Unit = (&'static str, Option<f64>);

const UNITS: [Unit; 5] = [
    ("pt", Some(1.0)),
    ("mm", Some(POINTS_PER_MM)),
    ("cm", Some(10.0 * POINTS_PER_MM)),
    ("in", Some(72.0)),
    ("%", None),
];

/// A distance such as `72`, `25mm`, `2,5 cm`, `1in` or `40%`. A bare number is in points.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Length {
    amount: f64,
    unit: Unit,
}

impl Length {
    /// The length in points, on a side of the page that is `side` points long.
    pub(super) fn points(self, side: f64) -> f64 {
        self.amount * self.unit.1.unwrap_or(side / 100.0)
    }
}

impl FromStr for Length {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim().to_ascii_lowercase();
        let suffixed =
            UNITS.into_iter().find_map(|unit| Some((text.strip_suffix(unit.0)?.trim_end(), unit)));
        let (number, unit) = suffixed.unwrap_or((&text, UNITS[0]));
        if number.starts_with('-') {
            return Err("a length cannot be negative: measure from the top left corner of the \
                        page"
                .to_owned());
        }
        if number.split_once(',').is_some_and(|(_, decimals)| decimals.len() == 3) {
            return Err("a comma before three digits may separate thousands or decimals: write \
                        1200 or 1.2"
                .to_owned());
        }
        let is_plain = number.bytes().all(|byte| byte.is_ascii_digit() || b".,".contains(&byte));
        match number.replace(',', ".").parse::<f64>() {
            Ok(amount) if is_plain && amount.is_finite() => Ok(Self { amount, unit }),
            _ => {
                Err("expected a length such as 25mm, 2.5cm, 1in, 72pt or 40% (of the page)"
                    .to_owned())
            }
        }
    }
}

impl fmt::Display for Length {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.amount, self.unit.0)
    }
}

impl TryFrom<String> for Length {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Length> for String {
    fn from(length: Length) -> Self {
        length.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_are_read_as_people_type_them() {
        for text in ["72", "72pt", " 72.0 PT ", "25.4mm", "2,54 cm", "1in", "1.in", "36%", "36 %"] {
            let length: Length = text.parse().unwrap();
            assert!((length.points(200.0) - 72.0).abs() < 1e-9, "{text}");
            assert_eq!(
                serde_json::from_str::<Length>(&serde_json::to_string(&length).unwrap()).unwrap(),
                length
            );
        }
        for text in ["", "mm", "12px", "1e3", "NaN", "inf", "1.2.3", "1 2", "+5", &"9".repeat(400)]
        {
            assert!(text.parse::<Length>().unwrap_err().starts_with("expected a length"), "{text}");
        }
        assert!("-5mm".parse::<Length>().unwrap_err().contains("negative"));
        assert!("1,200".parse::<Length>().unwrap_err().contains("thousands"));
    }
}
