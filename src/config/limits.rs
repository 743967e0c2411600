//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

// Disk space

/// Default of `node.disk_floor`, the free space required to accept new orders. It covers a snapshot
/// install and minutes of full-load payments for existing orders.
pub(crate) const MINIMUM_FREE_SPACE_BYTES_DEFAULT: u64 = 1 << 30;
/// The highest `node.disk_floor`. A larger value is taken to be a typo.
pub(crate) const MINIMUM_FREE_SPACE_BYTES_MAX: u64 = 1 << 40;

// Traces

/// Calls that a node traces in a second. It covers every call of a quiet day, and under one in a
/// hundred in a rush.
pub(crate) const TRACED_CALLS_PER_SECOND_DEFAULT: u64 = 10;
/// The most that can be configured. The exporter's queue holds 2,048 spans, and an order has
/// several.
pub(crate) const TRACED_CALLS_PER_SECOND_MAX: u64 = 1_000;

// Credentials and keys

/// Shortest token of `/metrics`. Attempts are not limited, so a token must be too long to guess.
pub(crate) const METRICS_TOKEN_BYTES_MIN: usize = 16;
/// Largest file of such tokens. It is read at each scrape.
pub(crate) const METRICS_TOKEN_FILE_BYTES_MAX: u64 = 4 * 1024;
/// How far a new certificate's start of validity is backdated, so that a machine with a slow clock
/// accepts the certificate at once.
pub const CERTIFICATE_BACKDATE: Duration = Duration::from_secs(60 * 60);
/// Serial keys that one node can hold, and therefore that one ledger can use. A forged code is
/// checked against each.
pub const SERIAL_KEYS_MAX: usize = 64;
/// Minimum lifetime of a new root for signing certificates: 30 years. PDF readers must trust the
/// root for as long as documents are kept.
pub(crate) const SIGNING_ROOT_LIFETIME: Duration = Duration::from_secs(10_958 * 24 * 60 * 60);
