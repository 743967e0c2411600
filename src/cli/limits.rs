//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Timeout of an optional look-up. The command continues if the look-up fails.
pub(crate) const CLI_OPTIONAL_CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// Bytes at the start of a file in which PDF readers look for its header.
pub(crate) const PDF_HEADER_SEARCH_BYTES: u64 = 1024;
/// Bytes of a PDF that the CLI holds in memory: twice what any sealer accepts.
pub(crate) const CLI_PDF_BYTES_MAX: u64 = 512 * 1024 * 1024;
/// Bytes of disk space that are reserved for a label and a signature: four times the usual size.
pub(crate) const CLI_PDF_SPARE_BYTES: usize = 64 * 1024;
/// `series open` asks before it accepts a shorter payment window, in which no person could pay.
pub(crate) const PAYMENT_WINDOW_USUAL_MIN: Duration = Duration::from_secs(60);
/// Range of the refresh interval of a command that repeats its output.
pub(crate) const REFRESH_INTERVAL_MIN: Duration = Duration::from_millis(100);
pub(crate) const REFRESH_INTERVAL_MAX: Duration = Duration::from_secs(60 * 60);

/// Time after which work shows its progress. Nobody takes a shorter silence for a hang.
pub(crate) const PROGRESS_DELAY: Duration = Duration::from_secs(2);
/// Interval between lines of progress without a terminal. An hour of work adds 360 lines to a log.
pub(crate) const PROGRESS_LINE_INTERVAL: Duration = Duration::from_secs(10);
/// Interval between updates of a progress bar's text, which a person must be able to read.
pub(crate) const PROGRESS_REDRAW_INTERVAL: Duration = Duration::from_millis(250);

/// How long blocking work may delay the exit after everything else has stopped.
pub(crate) const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// Bytes that the CLI accepts from one node for a bundle, which is more than a node produces.
pub(crate) const DEBUG_NODE_BYTES_MAX: usize = 64 << 20;
/// Size of a file of saved notifications, which is checked as a whole before any is sent.
pub(crate) const REPLAY_FILE_BYTES_MAX: u64 = 1 << 30;
/// Rows of a payout file or a statement, or saved notifications, that are sent at once.
pub(crate) const ROWS_IN_FLIGHT: usize = 16;
/// Claims that are sent at once. The leader puts those that wait into one log entry, so they share
/// a round of replication and a sync.
pub(crate) const CLAIMS_IN_FLIGHT: usize = 128;

/// Bytes of a file of recovery receipts, which is read whole: about a million of them.
pub(crate) const RECEIPTS_FILE_BYTES_MAX: u64 = 256 << 20;
