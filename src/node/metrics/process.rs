//! Process metrics, under the names that Prometheus client libraries share. A value that the
//! operating system does not report is left out.

use stampede_base::metrics::publish::{Page, as_f64};

pub fn publish(page: &mut Page, started_at_ms: u64) {
    page.gauge(
        "process_start_time_seconds",
        "Unix time at which the process started",
        as_f64(started_at_ms) / 1e3,
    );
    let process = metrics_process::collector::collect();
    if let Some(seconds) = process.cpu_seconds_total {
        page.fractional_counters(
            "process_cpu_seconds_total",
            "User and system CPU time",
            [([], seconds)],
        );
    }
    let gauges = [
        ("process_resident_memory_bytes", "Resident memory", process.resident_memory_bytes),
        ("process_virtual_memory_bytes", "Virtual memory", process.virtual_memory_bytes),
        ("process_open_fds", "Open file descriptors", process.open_fds),
        // The library reports "unlimited" as 0. Leave that value out, because it would fire every
        // alert on the ratio of open descriptors to their limit.
        (
            "process_max_fds",
            "Limit on open file descriptors",
            process.max_fds.filter(|limit| *limit > 0),
        ),
        ("process_threads", "Threads", process.threads),
    ];
    for (name, help, value) in gauges {
        if let Some(value) = value {
            page.gauge(name, help, value);
        }
    }
}
