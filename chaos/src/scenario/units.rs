//! Values with units, as scenario files write them: `"400ms"`, `"2400/s"`, `"2.5%"`, `"4GiB"`.
//!
//! A bare number is an error, because 5 could mean seconds or milliseconds.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize};
use stampede_chaos_util::quoted;

use crate::limits::TIMES_CAPACITY_MAX;

pub use stampede_chaos_util::share::Share;

/// A duration: `"400ms"`, `"5s"`, `"2min"`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "String")]
pub struct Span(Duration);

impl Span {
    #[must_use]
    pub const fn from_millis(ms: u64) -> Self {
        Self(Duration::from_millis(ms))
    }

    #[must_use]
    #[inline]
    pub const fn get(self) -> Duration {
        self.0
    }

    /// Whole milliseconds.
    #[must_use]
    #[inline]
    pub fn ms(self) -> u64 {
        u64::try_from(self.0.as_millis()).expect("a parsed span is far below 2^64 milliseconds")
    }
}

impl From<Duration> for Span {
    fn from(length: Duration) -> Self {
        Self(length)
    }
}

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        quoted::deserialize(deserializer, "a duration such as \"400ms\" or \"5s\"")
    }
}

impl TryFrom<String> for Span {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        humantime::parse_duration(&text).map(Self).map_err(|cause| {
            format!("\"{text}\" is not a duration such as \"400ms\" or \"5s\": {cause}")
        })
    }
}

impl From<Span> for String {
    fn from(span: Span) -> Self {
        span.to_string()
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        humantime::format_duration(self.0).fmt(f)
    }
}

/// Events a second: `"2400/s"`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "String")]
pub struct Rate(u32);

impl Rate {
    #[must_use]
    pub(crate) const fn new(per_second: u32) -> Self {
        Self(per_second)
    }

    #[must_use]
    #[inline]
    pub const fn per_second(self) -> u32 {
        self.0
    }
}

impl<'de> Deserialize<'de> for Rate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        quoted::deserialize(deserializer, "a rate such as \"2400/s\"")
    }
}

impl TryFrom<String> for Rate {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let number = text.strip_suffix("/s").map(str::trim).and_then(|number| number.parse().ok());
        number.map(Self).ok_or_else(|| format!("\"{text}\" is not a rate such as \"2400/s\""))
    }
}

impl From<Rate> for String {
    fn from(rate: Rate) -> Self {
        rate.to_string()
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/s", self.0)
    }
}

/// A multiple of the measured capacity, such as `0.3` or `3`, or `false` for a fixed rate. It is
/// kept in parts per million.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "toml::Value", into = "toml::Value")]
pub struct Multiple(Option<u32>);

impl Multiple {
    pub const OFF: Self = Self(None);

    pub(crate) const fn whole(times: u32) -> Self {
        Self(Some(times * Share::WHOLE))
    }

    /// `None` for a fixed rate.
    #[must_use]
    pub fn get(self) -> Option<f64> {
        self.0.map(|ppm| f64::from(ppm) / f64::from(Share::WHOLE))
    }

    /// This multiple of the capacity, but at most `limit`.
    pub(crate) fn of(self, capacity_per_s: u32, limit: Rate) -> Rate {
        let Some(ppm) = self.0 else { return limit };
        let scaled = u64::from(capacity_per_s) * u64::from(ppm) / u64::from(Share::WHOLE);
        Rate(u32::try_from(scaled).unwrap_or(u32::MAX).max(1)).min(limit)
    }

    /// The lowest capacity at which [`Self::of`] reaches `limit`. `None` for a fixed rate.
    pub(crate) fn capacity_for(self, limit: Rate) -> Option<Rate> {
        let capacity = (u64::from(limit.0) * u64::from(Share::WHOLE)).div_ceil(self.0?.into());
        Some(Rate(u32::try_from(capacity).unwrap_or(u32::MAX)))
    }
}

impl TryFrom<toml::Value> for Multiple {
    type Error = String;

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "checked range")]
    fn try_from(value: toml::Value) -> Result<Self, String> {
        if value.as_bool() == Some(false) {
            return Ok(Self::OFF);
        }

        let times: f64 = value.clone().try_into().unwrap_or_default();
        let ppm = (times * f64::from(Share::WHOLE)).round();
        if ppm >= 1.0 && times <= f64::from(TIMES_CAPACITY_MAX) {
            return Ok(Self(Some(ppm as u32)));
        }
        Err(format!(
            "must be above 0 and at most {TIMES_CAPACITY_MAX}, or false for a fixed rate, but is \
             {value}"
        ))
    }
}

impl From<Multiple> for toml::Value {
    fn from(multiple: Multiple) -> Self {
        multiple.get().map_or(Self::Boolean(false), Self::Float)
    }
}

/// An amount of storage: `"4GiB"`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "String")]
pub struct Size(u64);

impl Size {
    #[must_use]
    #[inline]
    pub const fn bytes(self) -> u64 {
        self.0
    }
}

impl<'de> Deserialize<'de> for Size {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        quoted::deserialize(deserializer, "a size such as \"512MiB\" or \"4GiB\"")
    }
}

impl TryFrom<String> for Size {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        const UNITS: [(&str, u64); 3] = [("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)];
        let parse = || {
            let (number, unit) =
                UNITS.iter().find_map(|(name, unit)| Some((text.strip_suffix(name)?, unit)))?;
            number.trim().parse::<u64>().ok()?.checked_mul(*unit)
        };
        parse()
            .map(Self)
            .ok_or_else(|| format!("\"{text}\" is not a size such as \"512MiB\" or \"4GiB\""))
    }
}

impl From<Size> for String {
    fn from(size: Size) -> Self {
        size.to_string()
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_multiple_of(1 << 30) {
            write!(f, "{}GiB", self.0 >> 30)
        } else {
            write!(f, "{}KiB", self.0 >> 10)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_round_trip() {
        for text in ["400ms", "5s", "1m 30s"] {
            assert_eq!(Span::try_from(text.to_owned()).expect("a span").to_string(), text);
        }
        for text in ["0%", "2.5%", "100%", "0.0001%"] {
            assert_eq!(Share::try_from(text.to_owned()).expect("a share").to_string(), text);
        }
        assert_eq!(Rate::try_from("2400/s".to_owned()).expect("a rate").to_string(), "2400/s");
        assert_eq!(Size::try_from("4GiB".to_owned()).expect("a size").to_string(), "4GiB");
    }

    #[test]
    fn number_without_unit_is_rejected() {
        assert!(Span::try_from("5".to_owned()).is_err());
        assert!(Rate::try_from("2400".to_owned()).is_err());
        assert!(Share::try_from("2.5".to_owned()).is_err());
        assert!(Share::try_from("100.1%".to_owned()).is_err());
        assert!(Share::try_from("1.00001%".to_owned()).is_err());
        assert!(Size::try_from("4".to_owned()).is_err());
    }
}
