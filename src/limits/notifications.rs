//! Limits of the checks on the gateways' notifications.

/// Midtrans' status may lag behind a refund that is this young, so its absence there undoes
/// nothing yet. Midtrans resends the notification after two minutes.
pub(crate) const MIDTRANS_STATUS_LAG_MS: u64 = 10_000;
/// Decisions about one Midtrans notification: one that loses a race for the payment's name, one
/// that finds the status at odds with the ledger, and one that has seen both again.
pub(crate) const MIDTRANS_DECISIONS_MAX: usize = 3;
/// The capture of a Xendit session lists no fee. What it pays above the price counts as one up to
/// this sum plus [`SESSION_FEE_PERCENT_MAX`] of the price, which covers transfers and cards.
pub(crate) const SESSION_FEE_IDR_MAX: u64 = 7_500;
/// See [`SESSION_FEE_IDR_MAX`]. Cards cost about 3%, plus tax.
pub(crate) const SESSION_FEE_PERCENT_MAX: u64 = 5;
/// Sizes of the RSA keys whose signatures `ring` verifies.
pub(crate) const SNAP_KEY_BITS: std::ops::RangeInclusive<usize> = 2_048..=8_192;
