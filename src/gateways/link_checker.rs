//! Interface between the webhook port and the refund engine, which is built on this crate.

use std::time::Duration;

use futures_util::future::BoxFuture;
use stampede_domain::{PaymentName, SettlementReference};
use stampede_net::errors::Failure;

pub trait LinkChecker: Send + Sync {
    /// Looks a notified payout link up at its gateway, and records its state.
    fn check<'a>(
        &'a self,
        notified: &'a NotifiedLink,
        within: Duration,
    ) -> BoxFuture<'a, Result<LinkNotice, Failure>>;
}

/// What a notification says about a payout link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotifiedLink {
    pub payment: PaymentName,
    /// The number in the link's key, if the notification has that key.
    pub number: Option<u32>,
    /// The id of the link, or of its disbursement.
    pub id: SettlementReference,
    pub has_failed: bool,
}

/// Result of a notification about a payout link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LinkNotice {
    Recorded,
    Replayed,
    /// It needs review, for this reason.
    Unknown(String),
}
