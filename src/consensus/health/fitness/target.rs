//! Detection of a node that alone cannot write to the backup target, or use a route.
//!
//! The nodes notice the start and the end of a shared outage at different times. So one node's
//! failure and another's success prove nothing. The failure is this node's own only if a peer's
//! write succeeded between two of this node's failed attempts.

use std::time::Duration;

/// Times are durations since the node started.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum TargetAccess {
    /// The node has no target, or has nothing to write there.
    #[default]
    Unknown,
    Written {
        at: Duration,
    },
    Failing {
        since: Duration,
    },
    /// A peer has written since the first failure. The next attempt decides.
    FailingAfterPeer,
    FailingAlone,
}

impl TargetAccess {
    /// Returns the state after a failed attempt. `peer_wrote_at` is the start of the latest
    /// successful attempt of any peer.
    pub(super) fn after_failure(self, began: Duration, peer_wrote_at: Option<Duration>) -> Self {
        let since = match self {
            Self::Unknown | Self::Written { .. } => began,
            Self::Failing { since } => since,
            Self::FailingAfterPeer | Self::FailingAlone => {
                return peer_wrote_at
                    .map_or(Self::Failing { since: began }, |_| Self::FailingAlone);
            }
        };

        if peer_wrote_at > Some(since) { Self::FailingAfterPeer } else { Self::Failing { since } }
    }

    pub(super) const fn is_failing(self) -> bool {
        !matches!(self, Self::Unknown | Self::Written { .. })
    }

    pub(super) const fn written_at(self) -> Option<Duration> {
        if let Self::Written { at } = self { Some(at) } else { None }
    }
}
