//! Stampings (*pembubuhan*): the permanent binding of a serial number to a document's digest.

pub mod recovery;
pub mod reference;
pub mod seal;

pub use recovery::{SerialOrigin, StampingRecovery};
pub use reference::DocumentRef;
pub use seal::{Seal, SealedFile, Seals};

use super::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, Place, SeriesCode, StampNumber,
};

/// What a stamp is taken from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StampSource {
    Order(OrderId),
    /// The account's oldest order that has an unused stamp.
    Account(AccountId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamping {
    /// The order, the digest and the reference identify a stamping, so a retry gets the same stamp.
    pub order: OrderId,
    pub document: DocumentDigest,
    pub series: SeriesCode,
    pub number: StampNumber,
    pub place: Place,
    pub at: LedgerTime,
    pub recovery: StampingRecovery,
    pub reference: Option<DocumentRef>,
}

impl Stamping {
    /// Returns the stamping's key within its order. Without a reference, the key is the document's
    /// digest.
    pub fn key(&self) -> DocumentDigest {
        reference::stamping_key(self.document, self.reference)
    }

    /// Returns the keys under which the account's index lists this stamping.
    pub fn account_keys(&self) -> impl Iterator<Item = DocumentDigest> + use<> {
        let reference_keys = self
            .reference
            .map(|it| [it.index_key(), reference::order_index_key(self.order, self.document)]);
        // A stamping that a receipt put back may share its reference with an earlier stamping, so
        // it is also listed under its own key.
        let is_put_back =
            matches!(self.recovery.origin, SerialOrigin::Restored | SerialOrigin::Surplus);
        let own = self.reference.filter(|_| is_put_back).map(|_| self.key());
        std::iter::once(self.document).chain(reference_keys.into_iter().flatten()).chain(own)
    }

    /// Every serial that is on the document. Only a restore leads to more than one.
    pub fn serials(&self) -> impl Iterator<Item = (SeriesCode, StampNumber)> + use<> {
        std::iter::once((self.series, self.number))
            .chain(self.recovery.others.into_iter().flatten())
    }

    /// One copy for each of [`Self::serials`].
    pub fn for_each_serial(self) -> impl Iterator<Item = Self> {
        self.serials().map(move |(series, number)| Self { series, number, ..self })
    }
}
