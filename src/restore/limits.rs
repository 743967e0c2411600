//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Wait of a restore for the response of an old member. All are asked at once.
pub(crate) const RESTORE_PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Longest wait of a restore for a recent archive to grow: three of the default intervals.
pub(crate) const RESTORE_ARCHIVE_WAIT_MAX: Duration = Duration::from_secs(30);
/// The newest segments, whose times show the interval at which an archive is written.
pub(crate) const RESTORE_ARCHIVE_SEGMENTS_TIMED: usize = 8;
/// How far a recovery point may lie ahead of this machine's clock, which may be slow.
pub(crate) const RESTORE_CLOCK_TOLERANCE: Duration = Duration::from_secs(5 * 60);
/// Archived records that `recover` adds to the survivors' history. They are held in memory.
pub(crate) const RECOVER_CONTINUATION_BYTES_MAX: usize = 256 * 1024 * 1024;
