//! Checks of the ledger: durability, serials, stock, money, expiry and restores (V1 to V7, V18,
//! V24, V25, V29, V30).

pub(crate) mod accounting;
pub(crate) mod durability;
pub(crate) mod expiry;
pub(crate) mod issued_or_refunded;
pub(crate) mod lost_notices;
pub(crate) mod money;
pub(crate) mod payouts;
pub(crate) mod reconciliation;
pub(crate) mod recovery;
pub mod restore;
mod returns;
mod reversals;
pub(crate) mod serials;
