//! Byte sizes in the configuration, such as `"64MiB"`.
//!
//! The unit is required. `GB` and `G` are powers of 1000, and `GiB` and `Gi` powers of 1024.

use std::fmt;
use std::str::FromStr;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Size(u64);

/// Units for printing, largest first.
const UNITS: [(&str, u64); 7] = [
    ("TiB", bytesize::TIB),
    ("TB", bytesize::TB),
    ("GiB", bytesize::GIB),
    ("GB", bytesize::GB),
    ("MiB", bytesize::MIB),
    ("MB", bytesize::MB),
    ("KiB", bytesize::KIB),
];

impl Size {
    #[must_use]
    pub const fn of(bytes: u64) -> Self {
        Self(bytes)
    }

    #[must_use]
    pub const fn bytes(self) -> u64 {
        self.0
    }
}

impl FromStr for Size {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        // A bare 1024 may have been meant as megabytes.
        if text != "0" && !text.ends_with(|c: char| c.is_ascii_alphabetic()) {
            return Err(());
        }
        let size: bytesize::ByteSize =
            text.replace(char::is_whitespace, " ").parse().map_err(drop)?;
        // The library returns `u64::MAX` on overflow instead of an error.
        if size.as_u64() == u64::MAX { Err(()) } else { Ok(Self(size.as_u64())) }
    }
}

impl fmt::Display for Size {
    /// Uses the largest unit that represents the size exactly.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fits = |(_, unit): &&(&str, u64)| self.0 >= *unit && self.0.is_multiple_of(*unit);
        let (name, unit) = UNITS.iter().find(fits).unwrap_or(&("B", 1));
        write!(f, "{}{name}", self.0 / unit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_round_trips_through_text() {
        for text in ["0B", "1B", "1000B", "64KiB", "1536MiB", "1GiB", "2TiB", "1GB", "1500MB"] {
            assert_eq!(text.parse::<Size>().unwrap().to_string(), text);
        }
        assert_eq!("1024 MiB".parse::<Size>().unwrap().to_string(), "1GiB");
        assert_eq!("1GiB".parse::<Size>().unwrap().bytes(), 1 << 30);
    }

    #[test]
    fn takes_decimal_units_fractions_and_any_case() {
        let table = [
            ("1GB", 1_000_000_000),
            ("1 g", 1_000_000_000),
            ("1.5GiB", 3 << 29),
            ("1gib", 1 << 30),
            ("2Gi", 2 << 30),
            ("0", 0),
        ];
        for (text, bytes) in table {
            assert_eq!(text.parse(), Ok(Size::of(bytes)), "{text}");
        }
    }

    #[test]
    fn rejects_missing_unit_unknown_unit_and_bad_number() {
        for text in ["", "1", "GiB", "1.5", "1GX", "1,5GiB", "-1GiB", "99999999999TiB"] {
            assert_eq!(text.parse::<Size>(), Err(()), "{text}");
        }
    }
}
