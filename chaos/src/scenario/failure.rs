//! Names of the five failures of September 2024. A scenario lists the failures whose conditions its
//! run must reproduce.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureOf2024 {
    PaidButNoQuota,
    PaidTwice,
    BurnedStamp,
    Unreachable,
    Unknown,
}

impl FailureOf2024 {
    /// In the order of the published reports.
    pub const ALL: [Self; 5] = [
        Self::PaidButNoQuota,
        Self::PaidTwice,
        Self::BurnedStamp,
        Self::Unreachable,
        Self::Unknown,
    ];

    /// The name used in scenarios and verdicts.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::PaidButNoQuota => "paid-but-no-quota",
            Self::PaidTwice => "paid-twice",
            Self::BurnedStamp => "burned-stamp",
            Self::Unreachable => "unreachable",
            Self::Unknown => "unknown",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_matches_serialised_form() {
        for failure in FailureOf2024::ALL {
            assert_eq!(serde_json::to_value(failure).unwrap(), failure.name());
        }
    }
}
