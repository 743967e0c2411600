//! The release of a program, as its version text gives it.

use std::fmt;

/// A release without its patch number, which changes neither the protocol nor the feature level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    major: u32,
    minor: u32,
}

impl Release {
    #[must_use]
    pub const fn new(major: u32, minor: u32) -> Self {
        Self { major, minor }
    }

    /// Reads the output of `stampede version`, or the version in a node's status. Returns `None`
    /// for any other text.
    #[must_use]
    pub fn parse(version: &str) -> Option<Self> {
        let numbers = version.strip_prefix("version ").unwrap_or(version);
        let (major, rest) = numbers.split_once('.')?;
        let (minor, _patch) = rest.split_once('.')?;
        Some(Self::new(major.parse().ok()?, minor.parse().ok()?))
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.0", self.major, self.minor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_is_read_from_a_program_or_a_status_and_ordered_by_number() {
        let printed = Release::parse("version 0.3.1 revision unknown profile dev");
        assert_eq!(printed, Some(Release::new(0, 3)));
        assert!(Release::parse("0.10.0 (f9fcc7e)") > Some(Release::new(0, 9)));

        for text in ["", "unknown: no answer", "unknown: see 0.3.0", "version 1"] {
            assert_eq!(Release::parse(text), None, "{text}");
        }
    }
}
