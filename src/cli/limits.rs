//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Default of `--timeout`: time for an election and a few attempts.
pub(crate) const CLI_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout of a TCP connection to one server.
pub(crate) const CLI_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of one attempt, after which the CLI tries the next server with the same id.
pub(crate) const CLI_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout of an optional look-up. The command continues if the look-up fails.
pub(crate) const CLI_OPTIONAL_CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// Delay between two rounds over all servers.
pub(crate) const CLI_RETRY_DELAY: Duration = Duration::from_millis(50);
/// No further round begins with less time than this. Its attempt could time out at a healthy
/// server, which would turn clear refusals into an unknown outcome.
pub(crate) const CLI_RETRY_TIME_MIN: Duration = Duration::from_millis(200);
/// Default timeout of a request to the sealers, including retries. With several sealers, each
/// attempt gets half of this time, which covers the 40 s that a sealer may need.
pub(crate) const CLI_SEALER_TIMEOUT: Duration = Duration::from_secs(90);
/// Transfer rate by which [`CLI_SEALER_TIMEOUT`] is extended for the file's size. It allows for
/// sending and receiving the file over a link of 2 Mbit/s.
pub(crate) const CLI_UPLOAD_BYTES_PER_SECOND_MIN: u64 = 125_000;
/// Longest delay between two rounds over all sealers. The delay doubles after each round, because
/// every attempt uploads the whole file.
pub(crate) const CLI_SEALER_RETRY_DELAY_MAX: Duration = Duration::from_secs(2);
/// Bytes at the start of a file in which PDF readers look for its header.
pub(crate) const PDF_HEADER_SEARCH_BYTES: u64 = 1024;
/// Bytes of a PDF that the CLI holds in memory: twice what any sealer accepts.
pub(crate) const CLI_PDF_BYTES_MAX: u64 = 512 * 1024 * 1024;
/// Bytes by which a sealer's response may exceed the original: far more than its largest update.
pub(crate) const CLI_PDF_GROWTH_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Bytes of disk space that are reserved for a label and a signature: four times the usual size.
pub(crate) const CLI_PDF_SPARE_BYTES: usize = 64 * 1024;
/// `series open` asks before it accepts a shorter payment window, in which no person could pay.
pub(crate) const PAYMENT_WINDOW_USUAL_MIN: Duration = Duration::from_secs(60);
/// Polling interval while waiting for a new member to join or catch up.
pub(crate) const MEMBER_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout per node for a command that polls all nodes.
pub(crate) const HEALTH_POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// Polling interval while waiting for the cluster to become healthy.
pub(crate) const HEALTH_POLL_INTERVAL: Duration = Duration::from_millis(250);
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
/// Validity of a certificate from `generate`: a year, like the default of `cert create-node`.
pub(crate) const GENERATED_CERTIFICATE_LIFETIME: Duration = Duration::from_secs(8_766 * 60 * 60);
/// Validity of a CA from `generate`: ten years, because replacing it involves every client.
pub(crate) const GENERATED_CA_LIFETIME: Duration =
    GENERATED_CERTIFICATE_LIFETIME.saturating_mul(10);
/// Longest notice that the caller's certificate expires. A month outlasts a holiday.
pub(crate) const CERTIFICATE_WARNING_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Shortest such notice, which leaves time to run the renewal command.
pub(crate) const CERTIFICATE_WARNING_MIN: Duration = Duration::from_secs(5 * 60);
/// Size of a file of saved notifications, which is checked as a whole before any is sent.
pub(crate) const REPLAY_FILE_BYTES_MAX: u64 = 1 << 30;
/// Rows of a payout file or a statement, or saved notifications, that are sent at once.
pub(crate) const ROWS_IN_FLIGHT: usize = 16;
/// Claims that are sent at once. The leader puts those that wait into one log entry, so they share
/// a round of replication and a sync.
pub(crate) const CLAIMS_IN_FLIGHT: usize = 128;

/// Bytes of a file of recovery receipts, which is read whole: about a million of them.
pub(crate) const RECEIPTS_FILE_BYTES_MAX: u64 = 256 << 20;

/// The shortest deadline that a load balancer gives one attempt. It covers an election in the
/// profile `zone`, and a gateway's notification.
pub(crate) const BALANCER_ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_secs(2);
/// How long a load balancer waits for a response after the attempt's deadline.
pub(crate) const BALANCER_RESPONSE_MARGIN: Duration = Duration::from_millis(500);
/// An attempt's deadline is this many times as long as a node's machine may leave data
/// unacknowledged. The shortest such time lets TCP send a lost packet twice more.
pub(crate) const BALANCER_UNACKNOWLEDGED_DIVISOR: u32 = 4;
/// The same for the time in which a machine must accept a connection. In every `raft.profile`, it
/// exceeds the longest round trip.
pub(crate) const BALANCER_MACHINE_CHECK_DIVISOR: u32 = 10;
/// Time for a load balancer to notice that a server has become ready or unready: four checks.
pub(crate) const BALANCER_NOTICE_TIME: Duration = Duration::from_secs(3);
/// Time for which a doubtful reason to stop a node must last. It covers an election, and the
/// shutdown of another node that has just decided to stop.
pub(crate) const STOP_SETTLE_TIME: Duration = Duration::from_secs(10);
/// Time for a node or a sealer to load changed certificates: four polls of their files.
pub(crate) const INSTALL_RELOAD_TIME: Duration = Duration::from_secs(2);
/// Added to the interval of the writes to the backup target, for a retry and a report to peers.
pub(crate) const INSTALL_WATCH_MARGIN: Duration = Duration::from_secs(4);
/// Time for a problem that a change has caused to end by itself. A node checks its backup target
/// three times meanwhile.
pub(crate) const INSTALL_RECOVERY_TIME: Duration = Duration::from_secs(30);
/// Validity of the installer's join tokens. It covers the copying of the program to all machines.
pub(crate) const INSTALL_TOKEN_LIFETIME: Duration = Duration::from_secs(6 * 60 * 60);
