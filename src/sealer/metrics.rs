//! Metrics page of a sealer. `cluster-config/monitoring/sealer-metrics.md` documents it.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use stampede_base::metrics::publish::{Page, as_f64};
use stampede_base::metrics::{Counter, Latencies};
use stampede_net::errors::{Effect, Reason};
use stampede_net::security::Validity;
use stampede_node::http::Monitored as _;
use stampede_node::metrics::process;

use super::keys::Keys;
use super::problems;
use super::state::Sealer;

const OK: &str = "OK";
const STAMP: &str = "stamp";
const PREVIEW: &str = "preview";

pub(super) struct Metrics {
    /// The counters by kind and reason.
    requests: Mutex<BTreeMap<(&'static str, &'static str), Counter>>,
    durations: Latencies,
}

impl Metrics {
    /// Starts the counter of every reason that an alert may watch at 0. The counter for a node's
    /// refusal appears only when that refusal first occurs.
    pub(super) fn new() -> Self {
        let faults = Reason::ALL.iter().filter(|reason| {
            reason.effect() == Effect::Retry || **reason == Reason::OutcomeUnknown
        });
        let reasons = faults.map(|reason| reason.name()).chain(problems::reasons()).chain([OK]);
        let requests = reasons
            .flat_map(|reason| [STAMP, PREVIEW].map(|kind| ((kind, reason), Counter::default())));
        Self { requests: Mutex::new(requests.collect()), durations: Latencies::default() }
    }

    /// Counts a request that has ended.
    pub(super) fn record(&self, is_preview: bool, error: Option<&'static str>, duration: Duration) {
        let kind = if is_preview { PREVIEW } else { STAMP };
        self.requests.lock().entry((kind, error.unwrap_or(OK))).or_default().add(1);
        self.durations.record(duration);
    }

    fn publish(&self, page: &mut Page) {
        page.counters(
            "stampede_sealer_requests_total",
            "Requests to stamp or preview a document, by the reason of their error, or OK",
            self.requests.lock().iter().map(|((kind, reason), count)| {
                ([("kind", *kind), ("reason", *reason)], count.get())
            }),
        );
        page.latencies(
            "stampede_sealer_request_duration_seconds",
            "Time from a request's headers to those of its response, including the upload",
            &self.durations,
        );
    }
}

pub(super) fn render(sealer: &Sealer) -> String {
    Page::render(|page| {
        sealer.metrics.publish(page);
        publish_state(page, sealer);
        publish_keys(page, &sealer.keys);
        process::publish(page, sealer.started_at_ms);
    })
}

fn publish_state(page: &mut Page, sealer: &Sealer) {
    page.gauge(
        "stampede_sealer_in_flight",
        "Requests that are admitted and not yet sent",
        sealer.budget.in_flight(),
    );
    page.counter(
        "stampede_sealer_worker_restarts_total",
        "Worker processes that were lost",
        sealer.pool.restarts.get(),
    );
    let is_ready = sealer.checks().iter().all(|check| check.is_ok);
    page.gauge("stampede_sealer_ready", "1 while every check of /readyz passes", is_ready);
}

fn publish_keys(page: &mut Page, keys: &Keys) {
    let signing = keys.signer.load().valid_ms();
    let periods = [
        (
            "signing",
            Some(Validity { not_before: signing.start / 1_000, not_after: signing.end / 1_000 }),
        ),
        ("https", keys.https.as_ref().map(|https| https.load().validity)),
        ("client", keys.connections.load().validity),
    ];
    let periods =
        periods.map(|(name, period)| ([("certificate", name)], period.unwrap_or_default()));
    page.gauges(
        "stampede_sealer_certificate_expiry_timestamp_seconds",
        "Unix time at which a certificate in use expires; 0 if there is none",
        periods.map(|(labels, period)| (labels, as_f64(period.not_after))),
    );
    page.gauges(
        "stampede_sealer_certificate_lifetime_seconds",
        "Time from the start to the end of that certificate's validity; 0 if there is none",
        periods.map(|(labels, period)| {
            (labels, as_f64(period.not_after.saturating_sub(period.not_before)))
        }),
    );
    page.counters(
        "stampede_sealer_reload_failures_total",
        "Changes of files that were refused",
        keys.reloads.iter().map(|reloads| ([("files", reloads.files)], reloads.failures.get())),
    );
    page.gauges(
        "stampede_sealer_reload_failing",
        "1 while changed files are refused, and their previous version stays in use",
        keys.reloads.iter().map(|reloads| {
            ([("files", reloads.files)], reloads.is_failing.load(Ordering::Relaxed))
        }),
    );
}
