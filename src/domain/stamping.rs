//! Stampings (*pembubuhan*): the permanent binding of a serial number to a document's digest.

use super::names::{DocumentDigest, LedgerTime, OrderId, Place, SeriesCode, StampNumber};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamping {
    /// The order and the digest identify a stamping, so a retry gets the same stamp.
    pub order: OrderId,
    pub document: DocumentDigest,
    pub series: SeriesCode,
    pub number: StampNumber,
    pub place: Place,
    pub at: LedgerTime,
}
