//! The watch of a Prometheus during a run: it records when each alert fires and clears, and stops
//! the run for those in `alerts.abort`.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use stampede_chaos_checks::limits::PROMETHEUS_SILENCE_MAX;
use stampede_chaos_checks::liveness::alerts::{AlertHistory, AlertSpan};
use stampede_chaos_history::Recorder;
use stampede_chaos_scenario::Alerts;
use stampede_chaos_util::stats::ms;
use tokio::time::{Instant, sleep};

use super::prometheus::{Firing, Prometheus};
use crate::limits;

pub struct AlertWatch {
    prometheus: Prometheus,
    history: Mutex<AlertHistory>,
}

impl AlertWatch {
    pub(super) fn new(
        prometheus: Prometheus,
        expected: Alerts,
        firing_before: BTreeSet<String>,
    ) -> Self {
        Self {
            prometheus,
            history: Mutex::new(AlertHistory {
                expected,
                firing_before,
                ..AlertHistory::default()
            }),
        }
    }

    pub fn history(&self) -> AlertHistory {
        self.history.lock().clone()
    }

    /// Records alerts until the run must stop, and returns the reason.
    pub(crate) async fn trip(&self, recorder: &Recorder) -> String {
        let AlertHistory { expected, firing_before: mut old, .. } = self.history();
        let mut seen_at = Instant::now();
        loop {
            let firing = self.prometheus.firing().await;
            let gap = seen_at.elapsed();
            {
                let mut history = self.history.lock();
                history.longest_gap_ms = history.longest_gap_ms.max(gap.as_secs_f64() * 1e3);
            }
            match firing {
                Ok(mut firing) => {
                    seen_at = Instant::now();
                    // An alert that was firing before the run is ignored until it has cleared once.
                    old.retain(|name| firing.remove(name).is_some());
                    let fatal = expected.abort.iter().find(|name| firing.contains_key(*name));
                    record(&mut self.history.lock().spans, firing, ms(recorder.now_ns()));
                    if let Some(name) = fatal {
                        return format!("alerts.abort: the alert {name} fired");
                    }
                }
                Err(error) if !expected.abort.is_empty() && gap > PROMETHEUS_SILENCE_MAX => {
                    return format!("alerts.abort: the alerts cannot be watched: {error:#}");
                }
                // Keep polling. The time without a response is recorded, and a long gap makes the
                // check of the alerts inconclusive.
                Err(_) => {}
            }
            sleep(limits::ALERT_POLL_INTERVAL).await;
        }
    }

    /// Waits until the expected alerts have fired and cleared, or for `alerts.wait`.
    pub(crate) async fn wait_complete(&self) {
        let end = Instant::now() + self.history.lock().expected.wait.get();
        while !self.history.lock().is_complete() && Instant::now() < end {
            sleep(limits::ALERT_POLL_INTERVAL).await;
        }
    }
}

fn record(spans: &mut Vec<AlertSpan>, mut firing: Firing, now_ms: f64) {
    for span in spans.iter_mut().filter(|span| span.cleared_ms.is_none()) {
        match firing.remove(&span.name) {
            Some(instances) => span.instances.extend(instances),
            None => span.cleared_ms = Some(now_ms),
        }
    }
    spans.extend(firing.into_iter().map(|(name, instances)| AlertSpan {
        name,
        instances,
        fired_ms: now_ms,
        cleared_ms: None,
    }));
}
