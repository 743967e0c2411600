//! Process and machine statistics from `/proc`, for a debug bundle.
//!
//! They exclude other processes, the command line and the environment.

use std::path::Path;

use stampede_storage::limits::DEBUG_FILE_BYTES_MAX;
use stampede_storage::read_file_tail;

/// Name in the bundle, and source path. Files that the kernel does not provide are skipped.
const FILES: [(&str, &str); 11] = [
    ("process/status.txt", "/proc/self/status"),
    ("process/limits.txt", "/proc/self/limits"),
    ("process/io.txt", "/proc/self/io"),
    ("process/schedstat.txt", "/proc/self/schedstat"),
    ("machine/kernel.txt", "/proc/sys/kernel/osrelease"),
    ("machine/loadavg.txt", "/proc/loadavg"),
    ("machine/meminfo.txt", "/proc/meminfo"),
    ("machine/diskstats.txt", "/proc/diskstats"),
    ("machine/pressure-cpu.txt", "/proc/pressure/cpu"),
    ("machine/pressure-io.txt", "/proc/pressure/io"),
    ("machine/pressure-memory.txt", "/proc/pressure/memory"),
];

pub(super) fn files() -> Vec<(String, Vec<u8>)> {
    let read =
        |(name, path): (&str, &str)| Some((name.to_owned(), from_kernel(Path::new(path)).ok()?));
    FILES.into_iter().filter_map(read).collect()
}

/// Reads a file of `/proc`. The kernel reports the size of such a file as 0, so `read_file_tail`
/// reads from the file's beginning.
fn from_kernel(path: &Path) -> std::io::Result<Vec<u8>> {
    read_file_tail(path, DEBUG_FILE_BYTES_MAX)
}
