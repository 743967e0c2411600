//! The ceiling of a series, and its counts after a restore.

/// The part of a series that concerns restores.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SeriesRecovery {
    /// With serial leases, the series issues only numbers below this one.
    pub ceiling: u64,
    /// Serials that went onto documents in place of unconfirmed ones. No order's range has them.
    pub replacements: u64,
    /// Serials in its gaps that belong to an order again, because their sale was put back.
    pub restored: u64,
}
