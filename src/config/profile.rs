//! Timing profiles: consistent heartbeat and election timeouts for a distance between the nodes.

use std::time::Duration;

use strum::{EnumIter, EnumString, IntoStaticStr, VariantNames};

/// The profiles, shortest timing first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumIter, EnumString, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum Profile {
    /// One machine or one rack, with local disks.
    Local,
    /// Several machines or availability zones, with network disks.
    Zone,
    /// Data centres in different regions.
    Region,
}

/// The three settings that a profile stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    pub heartbeat: Duration,
    pub election_timeout_min: Duration,
    pub election_timeout_max: Duration,
}

impl Profile {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the profile's timing. The range of the election timeout is several round trips wide,
    /// to avoid split votes.
    #[must_use]
    pub const fn timing(self) -> Timing {
        let (heartbeat, min, max) = match self {
            Self::Local => (30, 100, 150),
            Self::Zone => (100, 500, 700),
            Self::Region => (400, 1_200, 2_000),
        };
        Timing {
            heartbeat: Duration::from_millis(heartbeat),
            election_timeout_min: Duration::from_millis(min),
            election_timeout_max: Duration::from_millis(max),
        }
    }
}

impl super::Raft {
    /// Returns the timing in effect: the profile's, except where a key overrides it.
    #[must_use]
    pub fn timing(&self) -> Timing {
        let Self { heartbeat, election_timeout_min, election_timeout_max, .. } = *self;
        Timing { heartbeat, election_timeout_min, election_timeout_max }
    }
}
