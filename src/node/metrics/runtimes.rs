//! Metrics of the two async runtimes: one for consensus, peers and operators, one for clients.

use stampede_base::metrics::publish::Page;
use tokio::runtime::{Handle, RuntimeMetrics};

pub struct Runtimes([(&'static str, RuntimeMetrics); 2]);

impl Runtimes {
    #[must_use]
    pub fn new(consensus: &Handle, clients: &Handle) -> Self {
        Self([("consensus", consensus.metrics()), ("clients", clients.metrics())])
    }

    pub(super) fn publish(&self, page: &mut Page) {
        let each = || self.0.iter().map(|(name, runtime)| ([("runtime", *name)], runtime));
        let busy = |runtime: &RuntimeMetrics| -> f64 {
            (0..runtime.num_workers())
                .map(|worker| runtime.worker_total_busy_duration(worker).as_secs_f64())
                .sum()
        };
        page.gauges(
            "stampede_runtime_threads",
            "Worker threads of a runtime",
            each().map(|(labels, runtime)| (labels, runtime.num_workers())),
        );
        page.gauges(
            "stampede_runtime_tasks",
            "Live tasks",
            each().map(|(labels, runtime)| (labels, runtime.num_alive_tasks())),
        );
        page.gauges(
            "stampede_runtime_waiting_tasks",
            "Runnable tasks waiting in the runtime's global queue",
            each().map(|(labels, runtime)| (labels, runtime.global_queue_depth())),
        );
        page.fractional_counters(
            "stampede_runtime_busy_seconds_total",
            "Total time that the worker threads spent running tasks",
            each().map(|(labels, runtime)| (labels, busy(runtime))),
        );
    }
}
