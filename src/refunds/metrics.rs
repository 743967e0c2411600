//! Counters of the calls and attempts with which this node pays refunds.

use metrics::{Counter, Gauge, counter, gauge};
use stampede_input::gateway::Source;

/// Result of one HTTP call to a gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestResult {
    Ok,
    /// The gateway declined a request to pay.
    Rejected,
    /// There was no usable answer, or the key was not accepted.
    Failed,
}

impl RequestResult {
    pub(crate) const ALL: [Self; 3] = [Self::Ok, Self::Rejected, Self::Failed];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Rejected => "rejected",
            Self::Failed => "failed",
        }
    }
}

/// A step of an attempt that this node has committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AttemptResult {
    Started,
    Resent,
    Paid,
    Failed,
}

impl AttemptResult {
    pub(crate) const ALL: [Self; 4] = [Self::Started, Self::Resent, Self::Paid, Self::Failed];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Started => "started",
            Self::Resent => "resent",
            Self::Paid => "paid",
            Self::Failed => "failed",
        }
    }
}

#[derive(Debug)]
pub struct RefundMetrics {
    requests: [[Counter; RequestResult::ALL.len()]; Source::ALL.len()],
    attempts: [[Counter; AttemptResult::ALL.len()]; Source::ALL.len()],
    unconfigured: [Gauge; Source::ALL.len()],
}

/// Metrics that record nothing, for a port that is served without a metrics page.
impl Default for RefundMetrics {
    fn default() -> Self {
        metrics::with_local_recorder(&metrics::NoopRecorder, Self::register)
    }
}

impl RefundMetrics {
    /// Registers every series with the current recorder.
    pub fn register() -> Self {
        let requests = |source: Source, result: RequestResult| {
            counter!(
                description: "Calls to a gateway's API for refunds, with look-ups, by result: ok; \
                              rejected (it declined to pay); failed (no usable response)",
                "stampede_refund_gateway_requests_total",
                "gateway" => source.name(),
                "result" => result.name(),
            )
        };
        let attempts = |source: Source, result: AttemptResult| {
            counter!(
                description: "Steps of attempts that this node committed, without those of \
                              notifications; payout links count under xendit",
                "stampede_refund_attempts_total",
                "gateway" => source.name(),
                "result" => result.name(),
            )
        };
        let unconfigured = |source: Source| {
            gauge!(
                description: "1 if the refund policy needs a gateway whose URL or key this node \
                              lacks",
                "stampede_refund_gateway_unconfigured",
                "gateway" => source.name(),
            )
        };
        Self {
            requests: Source::ALL.map(|source| RequestResult::ALL.map(|it| requests(source, it))),
            attempts: Source::ALL.map(|source| AttemptResult::ALL.map(|it| attempts(source, it))),
            unconfigured: Source::ALL.map(unconfigured),
        }
    }

    pub(crate) fn requests(&self, source: Source, result: RequestResult) -> &Counter {
        &self.requests[source as usize][result as usize]
    }

    /// Payout links count under Xendit.
    pub(crate) fn attempts(&self, source: Source, result: AttemptResult) -> &Counter {
        &self.attempts[source as usize][result as usize]
    }

    /// 1 if the policy needs the gateway, but this node has no address or key for it.
    pub(crate) fn unconfigured(&self, source: Source) -> &Gauge {
        &self.unconfigured[source as usize]
    }
}
