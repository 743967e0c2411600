//! The entrance of every handler: what a call brings besides its message.

use std::time::{Duration, Instant};

use tonic::metadata::MetadataMap;
use tonic::{Extensions, Request};

use crate::deadline;
use crate::metrics::Timer;
use crate::security::Rights;

/// A call that has reached its handler.
pub struct Call {
    pub rights: Rights,
    /// The part of the caller's timeout that the node may use.
    pub budget: Duration,
    /// The time at which the budget ends.
    pub deadline: Instant,
    pub metadata: MetadataMap,
    pub extensions: Extensions,
}

impl Call {
    /// Splits a request into its call and its message, and starts the call's budget and its count
    /// in the [metrics](crate::metrics). It is the first step of every handler.
    pub fn begin<T>(request: Request<T>) -> (Self, T) {
        let (metadata, extensions, message) = request.into_parts();
        (Self::new(metadata, extensions), message)
    }

    fn new(metadata: MetadataMap, mut extensions: Extensions) -> Self {
        let now = Instant::now();
        Timer::start_current(now);

        let rights = extensions.remove().unwrap_or_default();
        let budget = deadline::budget(&metadata);
        Self { rights, budget, deadline: now + budget, metadata, extensions }
    }

    pub fn time_left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }
}
