//! Interface between the webhook port and the refund engine, which is built on this crate.

use std::time::Duration;

use futures_util::future::BoxFuture;
use stampede_transport::errors::Failure;

pub trait LinkChecker: Send + Sync {
    /// Looks a notified payout link up at its gateway, and records its state.
    fn check<'a>(
        &'a self,
        payout_id: &'a str,
        within: Duration,
    ) -> BoxFuture<'a, Result<LinkNotice, Failure>>;
}

/// Result of a notification about a payout link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LinkNotice {
    Recorded,
    Replayed,
    /// It needs review, for this reason.
    Unknown(String),
}
