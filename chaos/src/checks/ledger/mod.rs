//! Checks of the ledger: durability, serials, stock, money, expiry and restores (V1 to V7, V18,
//! V24, V25, V29, V30).

pub mod accounting;
pub mod durability;
pub mod expiry;
pub mod issued_or_refunded;
pub mod lost_notices;
pub mod money;
pub(crate) mod payouts;
pub mod reconciliation;
pub(crate) mod recovery;
pub mod restore;
mod returns;
mod reversals;
pub mod serials;
