//! Seals: the files that a sealer made from a stamped document, by adding a label and a signature.
//!
//! A stamp may have several, because its label can be moved and the signing key can change.

use crate::names::{DocumentDigest, LedgerTime, Place, SeriesCode, StampNumber};

/// The seals of one stamp. The list only grows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seals {
    pub series: SeriesCode,
    pub number: StampNumber,
    /// Oldest first, and never empty.
    pub files: Vec<Seal>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seal {
    /// The digest of the whole sealed file.
    pub file: DocumentDigest,
    pub place: Place,
    pub at: LedgerTime,
}

impl Seals {
    #[must_use]
    pub fn contains(&self, file: DocumentDigest) -> bool {
        self.files.iter().any(|seal| seal.file == file)
    }
}

/// A sealer's statement that it made `file` from `document`, with this stamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SealedFile {
    pub series: SeriesCode,
    pub number: StampNumber,
    pub document: DocumentDigest,
    pub file: DocumentDigest,
}
