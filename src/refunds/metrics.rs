//! Counters of the calls and attempts with which this node pays refunds.

use stampede_base::counters::{Counter, Gauge};
use stampede_input::gateway::Source;

/// Result of one HTTP call to a gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestResult {
    Ok,
    /// The gateway declined a request to pay.
    Rejected,
    /// There was no usable answer, or the key was not accepted.
    Failed,
}

impl RequestResult {
    pub const ALL: [Self; 3] = [Self::Ok, Self::Rejected, Self::Failed];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Rejected => "rejected",
            Self::Failed => "failed",
        }
    }
}

/// A step of an attempt that this node has committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptResult {
    Started,
    Resent,
    Paid,
    Failed,
}

impl AttemptResult {
    pub const ALL: [Self; 4] = [Self::Started, Self::Resent, Self::Paid, Self::Failed];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Started => "started",
            Self::Resent => "resent",
            Self::Paid => "paid",
            Self::Failed => "failed",
        }
    }
}

#[derive(Debug, Default)]
pub struct RefundMetrics {
    requests: [[Counter; RequestResult::ALL.len()]; Source::ALL.len()],
    attempts: [[Counter; AttemptResult::ALL.len()]; Source::ALL.len()],
    unconfigured: [Gauge; Source::ALL.len()],
}

impl RefundMetrics {
    pub fn requests(&self, source: Source, result: RequestResult) -> &Counter {
        &self.requests[source as usize][result as usize]
    }

    /// Payout links count under Xendit.
    pub fn attempts(&self, source: Source, result: AttemptResult) -> &Counter {
        &self.attempts[source as usize][result as usize]
    }

    /// 1 if the policy needs the gateway, but this node has no address or key for it.
    pub fn unconfigured(&self, source: Source) -> &Gauge {
        &self.unconfigured[source as usize]
    }
}
