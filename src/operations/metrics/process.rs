//! Process metrics, under the names that Prometheus client libraries share. A value that the
//! operating system does not report is left out.

use std::fmt;

use super::page::{Page, as_f64};

pub(super) fn encode(page: &mut Page<'_>, started_at_ms: u64) -> fmt::Result {
    page.gauge("process_start_time_seconds", "Unix time at which the process started", as_f64(started_at_ms) / 1e3)?;
    #[cfg(target_os = "linux")]
    encode_usage(page)?;
    Ok(())
}

#[cfg(target_os = "linux")]
fn encode_usage(page: &mut Page<'_>) -> fmt::Result {
    use procfs::WithCurrentSystemInfo as _;

    let Ok(process) = procfs::process::Process::myself() else { return Ok(()) };
    let stat = process.stat().ok();
    let stat = stat.as_ref();
    if let Some(stat) = stat {
        let seconds = as_f64(stat.utime + stat.stime) / as_f64(procfs::ticks_per_second());
        page.counter_of_seconds("process_cpu_seconds", "User and system CPU time", seconds)?;
    }
    let max_fds = rlimit::Resource::NOFILE.get_soft().ok().filter(|limit| *limit != rlimit::INFINITY);
    let gauges = [
        ("process_resident_memory_bytes", "Resident memory", stat.map(|stat| stat.rss_bytes().get())),
        ("process_virtual_memory_bytes", "Virtual memory", stat.map(|stat| stat.vsize)),
        ("process_open_fds", "Open file descriptors", process.fd_count().ok().map(|count| count as u64)),
        ("process_max_fds", "Limit on open file descriptors", max_fds),
        ("process_threads", "Threads", stat.map(|stat| stat.num_threads.unsigned_abs())),
    ];
    gauges.into_iter().try_for_each(|(name, help, value)| value.map_or(Ok(()), |value| page.gauge(name, help, value)))
}
