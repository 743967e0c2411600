//! Names of the five failures of September 2024. A scenario lists the failures whose conditions its
//! run must reproduce.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

/// In the order of the published reports.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Deserialize,
    Serialize,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum FailureOf2024 {
    PaidButNoQuota,
    PaidTwice,
    BurnedStamp,
    Unreachable,
    Unknown,
}

impl FailureOf2024 {
    /// The name used in scenarios and verdicts.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.into_str()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_matches_serialised_form() {
        for failure in FailureOf2024::VARIANTS {
            assert_eq!(serde_json::to_value(failure).unwrap(), failure.name());
        }
    }
}
