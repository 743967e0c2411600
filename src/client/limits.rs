//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Default of `--timeout`: time for an election and a few attempts.
pub(crate) const CLI_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout of a TCP connection to one server.
pub const CLI_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of one attempt, after which the CLI tries the next server with the same id.
pub const CLI_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// Delay between two rounds over all servers.
pub const CLI_RETRY_DELAY: Duration = Duration::from_millis(50);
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
/// Bytes by which a sealer's response may exceed the original: far more than its largest update.
pub const CLI_PDF_GROWTH_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Polling interval while waiting for a new member to join or catch up.
pub const MEMBER_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout per node for a command that polls all nodes.
pub const HEALTH_POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// Polling interval while waiting for the cluster to become healthy.
pub const HEALTH_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time for a load balancer to notice that a server has become ready or unready: four checks.
pub const BALANCER_NOTICE_TIME: Duration = Duration::from_secs(3);
/// Time for which a doubtful reason to stop a node must last. It covers an election, and the
/// shutdown of another node that has just decided to stop.
pub(crate) const STOP_SETTLE_TIME: Duration = Duration::from_secs(10);

/// Longest notice that the caller's certificate expires. A month outlasts a holiday.
pub(crate) const CERTIFICATE_WARNING_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Shortest such notice, which leaves time to run the renewal command.
pub(crate) const CERTIFICATE_WARNING_MIN: Duration = Duration::from_secs(5 * 60);
