//! Limits of statements and payout files.

/// Hexadecimal digits of the digest that ends a rewritten reference. References are compared only
/// within one payment, so 64 bits rule out a collision.
pub(crate) const REFERENCE_DIGEST_DIGITS: usize = 16;
/// Skipped rows of one file that are named one by one. More would hide the result.
pub(crate) const SKIPPED_ROWS_NAMED_MAX: u64 = 10;
/// Refunds and payout links in one of Xendit's statements. They are held in memory until their
/// payments are found, at about 500 bytes each.
pub(crate) const STATEMENT_TRANSFERS_MAX: usize = 1_000_000;
