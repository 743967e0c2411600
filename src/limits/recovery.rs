//! Limits of recovery receipts, and of the work after a restore.

use std::time::Duration;

/// Initial capacity for the bytes of a receipt. One of a stamping, with ids of usual length, fits.
pub(crate) const RECEIPT_BYTES_TYPICAL: usize = 256;
/// Interval at which the leader looks for payments whose lost orders were placed again. A portal
/// that reads the order right after placing it should rarely see it unpaid twice.
pub(crate) const EARLY_PAYMENT_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Bytes of a file of recovery receipts, which is read whole: about a million of them.
pub(crate) const RECEIPTS_FILE_BYTES_MAX: u64 = 256 << 20;
/// Refunds since a restore among which one call looks for payments that lack their order. It is
/// about a second of reading.
pub(crate) const RECOVERY_REFUNDS_EXAMINED_MAX: usize = 100_000;
