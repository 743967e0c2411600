//! The serials that a stamping can have after a restore.

use crate::limits;
use crate::names::{SeriesCode, StampNumber};

/// The part of a stamping that concerns restores.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StampingRecovery {
    pub origin: SerialOrigin,
    /// Serials that lost histories put on the same document. They use no further stamp.
    pub others: [Option<(SeriesCode, StampNumber)>; limits::OTHER_SERIALS_MAX],
}

/// Where the serial of a stamping comes from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum SerialOrigin {
    /// It is the next of the order's own range.
    #[default]
    Own,
    /// It is new, because the order is unconfirmed.
    Replacement,
    /// A receipt put it back.
    Restored,
    /// A receipt put it back when the order had no unused stamp, so it used none.
    Surplus,
}
