//! Process metrics, under the names that Prometheus client libraries share. A value that the
//! operating system does not report is left out.

use std::fmt;

use super::page::{Page, as_f64};

pub fn encode(page: &mut Page<'_>, started_at_ms: u64) -> fmt::Result {
    page.gauge(
        "process_start_time_seconds",
        "Unix time at which the process started",
        as_f64(started_at_ms) / 1e3,
    )?;
    let process = metrics_process::collector::collect();
    if let Some(seconds) = process.cpu_seconds_total {
        page.counter_of_seconds("process_cpu_seconds", "User and system CPU time", seconds)?;
    }
    let gauges = [
        ("process_resident_memory_bytes", "Resident memory", process.resident_memory_bytes),
        ("process_virtual_memory_bytes", "Virtual memory", process.virtual_memory_bytes),
        ("process_open_fds", "Open file descriptors", process.open_fds),
        // The library reports "unlimited" as 0, which would make every alert on the ratio fire.
        (
            "process_max_fds",
            "Limit on open file descriptors",
            process.max_fds.filter(|limit| *limit > 0),
        ),
        ("process_threads", "Threads", process.threads),
    ];
    gauges.into_iter().try_for_each(|(name, help, value)| {
        value.map_or(Ok(()), |value| page.gauge(name, help, value))
    })
}
