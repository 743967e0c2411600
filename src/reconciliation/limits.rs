//! Limits of this crate, each with its unit and the reason for its value.

/// Refunds and payout links in one of Xendit's statements. They are held in memory until their
/// payments are found, at about 500 bytes each.
pub(crate) const STATEMENT_TRANSFERS_MAX: usize = 1_000_000;

/// Orders that a reconciliation fetches one by one. Their ids are held in memory, at about 30 bytes
/// each. With more orders it lists all payments, which needs no such memory.
pub(crate) const SELECTED_ORDERS_MAX: usize = 4_000_000;

/// Rows of a payout file, which is checked as a whole before any row is settled.
pub(crate) const PAYOUTS_MAX: usize = 1_000_000;
/// The most that a row of a payout file may be taken for a bank's fee: the usual price of an online
/// transfer between banks. The refund of one voided stamp is larger.
pub(crate) const BANK_FEE_IDR_MAX: i64 = 6_500;
/// Number of hash partitions. A reconciliation sorts orders by partition, and then by id.
pub(crate) const RECONCILE_PARTITIONS: usize = 128;
/// Bytes that a reconciliation sorts in memory before it spills to disk. This holds about 50,000
/// statement rows and 50,000 payments.
pub(crate) const RECONCILE_SORT_BYTES: usize = 32 * 1024 * 1024;
/// How far a payment's time in a statement may differ from its time in the ledger, when the two
/// cannot be matched by id.
pub(crate) const STATEMENT_TIME_TOLERANCE_MS: i64 = 60 * 60 * 1_000;
