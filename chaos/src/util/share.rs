//! Percentages, as scenarios and the limits state them.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize};

use crate::quoted;

/// A part of a whole: `"2.5%"`. Kept in parts per million, so that draws from a seed are integer
/// arithmetic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "String")]
pub struct Share(u32);

impl Share {
    pub const WHOLE: u32 = 1_000_000;

    #[must_use]
    pub const fn from_percent(percent: u32) -> Self {
        Self(percent * (Self::WHOLE / 100))
    }

    /// Parts per million.
    #[must_use]
    pub const fn ppm(self) -> u32 {
        self.0
    }
}

impl<'de> Deserialize<'de> for Share {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        quoted::deserialize(deserializer, "a share such as \"2.5%\"")
    }
}

impl TryFrom<String> for Share {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let parse = || {
            let (whole, fraction) = match text.strip_suffix('%')?.trim().split_once('.') {
                Some((whole, fraction)) => (whole, fraction.to_owned()),
                None => (text.strip_suffix('%')?.trim(), String::new()),
            };
            // Pad the decimals to four digits, which gives parts per million: 0.5% is 5,000.
            let fraction: u32 = if fraction.len() <= 4 {
                format!("{fraction:0<4}").parse().ok()?
            } else {
                return None;
            };
            whole.parse::<u32>().ok()?.checked_mul(10_000)?.checked_add(fraction)
        };
        parse()
            .filter(|ppm| *ppm <= Self::WHOLE)
            .map(Self)
            .ok_or_else(|| format!("\"{text}\" is not a share from 0% to 100%, such as \"2.5%\""))
    }
}

impl From<Share> for String {
    fn from(share: Share) -> Self {
        share.to_string()
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = self.0 / 10_000;
        let fraction = self.0 % 10_000;
        match format!("{fraction:04}").trim_end_matches('0') {
            "" => write!(f, "{whole}%"),
            digits => write!(f, "{whole}.{digits}%"),
        }
    }
}
