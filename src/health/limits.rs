//! Limits of this crate, each with its unit and the reason for its value.

/// Maximum number of entries that a node may have committed but not yet applied, and still count as
/// caught up. Applying this many takes well under a second.
pub const READY_APPLY_LAG_ENTRIES_MAX: u64 = 1_000;
