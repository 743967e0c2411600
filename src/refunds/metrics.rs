//! Counters of the calls and attempts with which this node pays refunds.

use stampede_base::metrics::publish::Page;
use stampede_base::metrics::{Counter, Gauge};
use stampede_input::gateway::Source;
use strum::{EnumCount, EnumIter, IntoEnumIterator, IntoStaticStr};

/// Result of one HTTP call to a gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumCount, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum RequestResult {
    Ok,
    /// The gateway declined a request to pay.
    Rejected,
    /// There was no usable answer, or the key was not accepted.
    Failed,
}

impl RequestResult {
    pub(crate) fn name(self) -> &'static str {
        self.into()
    }
}

/// A step of an attempt that this node has committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumCount, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum AttemptResult {
    Started,
    Resent,
    Paid,
    Failed,
}

impl AttemptResult {
    pub(crate) fn name(self) -> &'static str {
        self.into()
    }
}

#[derive(Debug, Default)]
pub struct RefundMetrics {
    requests: [[Counter; RequestResult::COUNT]; Source::ALL.len()],
    attempts: [[Counter; AttemptResult::COUNT]; Source::ALL.len()],
    unconfigured: [Gauge; Source::ALL.len()],
}

impl RefundMetrics {
    pub fn publish(&self, page: &mut Page) {
        let labels =
            |source: Source, result: &'static str| [("gateway", source.name()), ("result", result)];

        let requests = Source::ALL.into_iter().flat_map(|source| {
            RequestResult::iter()
                .map(move |it| (labels(source, it.name()), self.requests(source, it).get()))
        });
        page.counters(
            "stampede_refund_gateway_requests_total",
            "Calls to a gateway's API for refunds, with look-ups, by result: ok; rejected (it \
             declined to pay); failed (no usable response)",
            requests,
        );

        let attempts = Source::ALL.into_iter().flat_map(|source| {
            AttemptResult::iter()
                .map(move |it| (labels(source, it.name()), self.attempts(source, it).get()))
        });
        page.counters(
            "stampede_refund_attempts_total",
            "Steps of attempts that this node committed, without those of notifications; payout \
             links count under xendit",
            attempts,
        );

        page.gauges(
            "stampede_refund_gateway_unconfigured",
            "1 if the refund policy needs a gateway whose URL or key this node lacks",
            Source::ALL.map(|it| ([("gateway", it.name())], self.unconfigured(it).get())),
        );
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
