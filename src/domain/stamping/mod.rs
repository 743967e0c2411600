//! Stampings (*pembubuhan*): the permanent binding of a serial number to a document's digest.

pub(crate) mod recovery;

pub(crate) use recovery::{Origin, StampingRecovery};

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
    pub recovery: StampingRecovery,
}

impl Stamping {
    /// Every serial that is on the document. Only a restore leads to more than one.
    pub(crate) fn serials(&self) -> impl Iterator<Item = (SeriesCode, StampNumber)> + use<> {
        std::iter::once((self.series, self.number)).chain(self.recovery.others.into_iter().flatten())
    }

    /// One copy for each of [`Self::serials`].
    pub(crate) fn for_each_serial(self) -> impl Iterator<Item = Self> {
        self.serials().map(move |(series, number)| Self { series, number, ..self })
    }
}
