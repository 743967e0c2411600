//! Webhook endpoints: the address to which a portal's events are sent, and the progress of
//! delivery.
//!
//! An admin's change raises the endpoint's `version`, and every change raises its `revision`. The
//! leader names the revision when it records deliveries, so it never undoes a change that it has
//! not seen.

use std::fmt;

use super::name::PortalName;
use crate::names::{LedgerTime, Place};
use crate::series::KeyCheck;

/// A portal's webhook endpoint. The record stays after a removal, so that no version is used twice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    pub portal: PortalName,
    pub version: u32,
    /// The hash of the request that made this version. `changed` is that request's log position.
    pub request: [u8; 16],
    pub changed: Place,
    pub revision: u64,
    pub state: EndpointState,
    pub target: EndpointTarget,
    pub secret: SecretSeed,
    /// The secret from before the latest rotation, and the time until which it also signs events.
    pub previous_secret: Option<(SecretSeed, LedgerTime)>,
    pub progress: DeliveryProgress,
}

impl Endpoint {
    pub fn exists(&self) -> bool {
        self.state != EndpointState::Removed
    }

    /// Whether deliveries wait for an admin after a restore. The lost history may have removed the
    /// endpoint, or replaced its URL or its secret.
    pub fn is_held(&self, restored_at_index: u64) -> bool {
        self.state == EndpointState::Active && self.changed.log_index < restored_at_index
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EndpointState {
    Active,
    Disabled,
    /// Disabled, because it answered 410.
    Gone,
    Removed,
}

impl EndpointState {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Disabled => "disabled",
            Self::Gone => "gone",
            Self::Removed => "removed",
        }
    }
}

/// The destination of a portal's events. The ledger does not validate these fields. A node checks
/// them before it proposes or uses them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EndpointTarget {
    pub url: String,
    pub account_prefix: String,
    /// The internal networks that the URL may lead to, in CIDR notation.
    pub allowed_networks: Vec<String>,
    /// The CA certificates to trust. If this is empty, the node uses its system's CAs.
    pub ca_pem: String,
    /// The types of event to send, or empty for all types. A list needs feature level 3.
    pub event_types: Vec<String>,
}

impl EndpointTarget {
    pub fn wants(&self, event_type: &str) -> bool {
        self.event_types.is_empty() || self.event_types.iter().any(|chosen| chosen == event_type)
    }
}

/// The public inputs of a signing secret. Only a holder of the serial key can derive the secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SecretSeed {
    pub key: KeyCheck,
    pub salt: [u8; 16],
}

/// The position of an event: its log index, and its number among all events of that entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeedPosition {
    pub log_index: u64,
    pub event: u32,
}

impl FeedPosition {
    #[must_use]
    pub const fn start_of(log_index: u64) -> Self {
        Self { log_index, event: 0 }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeliveryProgress {
    /// Every event before this position was delivered, or is in `failures` or `overflow`.
    pub cursor: FeedPosition,
    /// The failed events, sorted by position.
    pub failures: Vec<FailedDelivery>,
    /// Failed events that did not fit in `failures`, with at most one range for each type of event.
    /// This needs feature level 3.
    pub overflow: Vec<FailureRange>,
    /// Set while the endpoint takes no events.
    pub problem: Option<DeliveryProblem>,
}

impl DeliveryProgress {
    /// The number of events in the list of failures and in its overflow.
    pub fn failed_events(&self) -> u64 {
        let overflowed: u64 = self.overflow.iter().map(|range| range.events).sum();
        self.failures.len() as u64 + overflowed
    }
}

/// The events of one type that failed while the list of failures was full.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailureRange {
    pub event_type: String,
    /// The oldest event of the range. It holds the latest problem and the retry schedule for the
    /// whole range.
    pub first: FailedDelivery,
    pub last: FeedPosition,
    /// The number of events in the range. An event that was sent again, for example by a new
    /// leader, may count twice until the next retry.
    pub events: u64,
}

/// An event that keeps failing, and is retried apart from the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FailedDelivery {
    pub position: FeedPosition,
    pub problem: DeliveryProblem,
    pub retries: u32,
    /// `None` once the retry schedule has ended.
    pub retry_at: Option<LedgerTime>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeliveryProblem {
    /// An HTTP status other than 2xx.
    Status(u16),
    TimedOut,
    /// The DNS look-up, the connection or the TLS handshake failed.
    Unreachable,
    AddressNotAllowed,
    /// The leader lacks the serial key from which the secret is derived, or has no CAs to trust.
    NotConfigured,
}

impl DeliveryProblem {
    pub const GONE: Self = Self::Status(410);
}

impl fmt::Display for DeliveryProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(f, "HTTP status {status}"),
            Self::TimedOut => f.write_str("no response in time"),
            Self::Unreachable => f.write_str("the name, the connection or TLS failed"),
            Self::AddressNotAllowed => f.write_str("the name resolves to no allowed address"),
            Self::NotConfigured => f.write_str("the leader lacks the serial key or the CAs"),
        }
    }
}
