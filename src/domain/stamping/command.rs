//! Commands that stamp a document under the caller's reference, and that record its seals.

use super::reference::DocumentRef;
use super::seal::SealedFile;
use crate::names::{AccountId, DocumentDigest, OrderId};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DocumentCommand {
    /// `StampDocument` or `StampFromAccount` with a reference. It has the same outcomes as those
    /// commands.
    Stamp {
        source: StampSource,
        document: DocumentDigest,
        reference: DocumentRef,
    },
    RecordSeal(SealedFile),
}

/// What a stamp is taken from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StampSource {
    Order(OrderId),
    /// The account's oldest order that has an unused stamp.
    Account(AccountId),
}
