//! The state of a series: whether it takes new orders.

use strum::{EnumIter, IntoStaticStr};

use crate::names::{Place, SeriesCode};

/// A series that is paused or closed is *stopped*: it sells only what it has already reserved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumIter, IntoStaticStr)]
pub enum SeriesState {
    #[strum(serialize = "on_sale")]
    OnSale,
    /// The series keeps its free stamps, and can be put on sale again.
    #[strum(serialize = "paused")]
    Paused,
    /// Final: the stamps that are not reserved are never issued.
    #[strum(serialize = "closed")]
    Closed,
}

impl SeriesState {
    /// The stable name in metrics, audit exports and output.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// A request to put a series into a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateChange {
    pub series: SeriesCode,
    pub state: SeriesState,
    /// One higher than the version of the state in force. Closing ignores it.
    pub version: u64,
}

/// The latest change of a series' state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateSetting {
    pub state: SeriesState,
    /// Counts the changes, from 1.
    pub version: u64,
    pub place: Place,
}
