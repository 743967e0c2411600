//! Commands that configure portals.

use super::endpoint::{
    DeliveryProblem, EndpointState, EndpointTarget, FailedDelivery, FailureRange, FeedPosition,
    SecretSeed,
};
use super::name::PortalName;
use super::quota::QuotaTerms;
use crate::level::FeatureLevel;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PortalCommand {
    /// Sets the limits of one portal, or the default limits if `portal` is `None`.
    SetQuota { portal: Option<PortalName>, terms: QuotaTerms },
    /// Changes a webhook endpoint. `version` is the endpoint's version after the change. `request`
    /// is a hash of what the admin sent. A repeat is recognised by this hash, because `change` may
    /// have a new random salt each time.
    ChangeEndpoint { portal: PortalName, version: u32, request: [u8; 16], change: EndpointChange },
    /// Records the leader's progress with deliveries, if the endpoint is still at `revision`.
    RecordDeliveries { portal: PortalName, revision: u64, report: DeliveryReport },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EndpointChange {
    /// Creates the endpoint, or changes its target. An existing endpoint ignores `secret`.
    Set {
        target: EndpointTarget,
        secret: SecretSeed,
    },
    RotateSecret {
        secret: SecretSeed,
        overlap_ms: u64,
    },
    SetState(EndpointState),
    /// Moves the cursor back to this position, and never forward.
    Replay(FeedPosition),
    RetryFailures,
    DiscardFailures,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeliveryReport {
    pub cursor: FeedPosition,
    /// `None` if the list is unchanged.
    pub failures: Option<Vec<FailedDelivery>>,
    pub overflow: Vec<FailureRange>,
    pub problem: Option<DeliveryProblem>,
}

impl PortalCommand {
    pub(crate) const fn level(&self) -> FeatureLevel {
        let needs_three = match self {
            Self::SetQuota { .. } => false,
            Self::ChangeEndpoint { change, .. } => match change {
                EndpointChange::Set { target, .. } => !target.event_types.is_empty(),
                EndpointChange::RotateSecret { .. }
                | EndpointChange::SetState(_)
                | EndpointChange::Replay(_)
                | EndpointChange::RetryFailures
                | EndpointChange::DiscardFailures => false,
            },
            Self::RecordDeliveries { report, .. } => !report.overflow.is_empty(),
        };
        if needs_three { FeatureLevel::THREE } else { FeatureLevel::TWO }
    }

    /// Stable: the command's name in the exports of the log and of the audit trail.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::SetQuota { .. } => "SET_QUOTA",
            Self::ChangeEndpoint { change, .. } => match change {
                EndpointChange::Set { .. } => "SET_ENDPOINT",
                EndpointChange::RotateSecret { .. } => "ROTATE_ENDPOINT_SECRET",
                EndpointChange::SetState(_) => "SET_ENDPOINT_STATE",
                EndpointChange::Replay(_) => "REPLAY_EVENTS",
                EndpointChange::RetryFailures => "RETRY_DELIVERIES",
                EndpointChange::DiscardFailures => "DISCARD_DELIVERIES",
            },
            Self::RecordDeliveries { .. } => "RECORD_DELIVERIES",
        }
    }
}
