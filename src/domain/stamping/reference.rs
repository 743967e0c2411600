//! Document references: a caller's own name for one stamp on one document.
//!
//! The ledger finds stampings by 32-byte keys. Without a reference, the key is the document's
//! digest. With a reference, a key of the same size is derived, so both kinds of stamping share one
//! table and one index. Derived keys begin with a marker, and no request may use a digest that
//! begins with this marker.

use std::fmt;

use crate::caller::ShortText;
use crate::limits;
use crate::names::{DocumentDigest, InvalidValue, OrderId, checked_text};

/// The start of every derived key. Only one in 2^64 real SHA-256 digests begins with these bytes.
const MARKER: &[u8; 8] = b"stampref";
/// The start of a reference that stands for an `Idempotency-Key`. It is part of the stored format.
const KEY_PREFIX: &str = "stampede:key:";

/// Names one stamp within an account. It is never a person's name or number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DocumentRef(ShortText<{ limits::DOCUMENT_REF_CHARS_MAX }>);

impl DocumentRef {
    /// # Errors
    /// Names the limit that `text` breaks.
    pub fn new(text: &str) -> Result<Self, InvalidValue> {
        let is_allowed =
            |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-' | b':' | b'/');
        checked_text(text, limits::DOCUMENT_REF_CHARS_MAX, "A-Z a-z 0-9 . _ - : /", is_allowed)?;
        ShortText::new(text).map(Self)
    }

    /// The reference that stands for an `Idempotency-Key`. It is a hash, because a key may have any
    /// length, and may name a person.
    pub fn from_key(key: &[u8]) -> Self {
        let hash = blake3::hash(key).to_hex();
        Self::new(&format!("{KEY_PREFIX}{}", &hash[..32])).expect("45 allowed characters")
    }

    pub(crate) fn is_from_key(&self) -> bool {
        self.as_str().starts_with(KEY_PREFIX)
    }

    /// Reads a field in which empty text means no reference.
    pub fn optional(text: &str) -> Result<Option<Self>, InvalidValue> {
        (!text.is_empty()).then(|| Self::new(text)).transpose()
    }

    /// The inverse of [`Self::optional`].
    pub fn text_of(reference: Option<Self>) -> String {
        reference.map(|reference| reference.to_string()).unwrap_or_default()
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// The key under which an account's index has the stamping with this reference.
    pub fn index_key(self) -> DocumentDigest {
        derived_key("stampede document reference", &[self.as_str().as_bytes()])
    }
}

impl fmt::Display for DocumentRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The key of a stamping within its order.
pub fn stamping_key(document: DocumentDigest, reference: Option<DocumentRef>) -> DocumentDigest {
    reference.map_or(document, |reference| {
        derived_key(
            "stampede referenced stamping",
            &[document.as_bytes(), reference.as_str().as_bytes()],
        )
    })
}

/// Returns the key under which an account's index lists this order's stampings on this document.
/// Only stampings with a reference are listed under it.
pub fn order_index_key(order: OrderId, document: DocumentDigest) -> DocumentDigest {
    derived_key("stampede document of an order", &[order.as_bytes(), document.as_bytes()])
}

/// Whether `digest` could be mistaken for the key of a reference.
pub fn is_derived_key(digest: DocumentDigest) -> bool {
    digest.as_bytes().starts_with(MARKER)
}

/// `context` is part of the stored format.
fn derived_key(context: &str, parts: &[&[u8]]) -> DocumentDigest {
    let mut hasher = blake3::Hasher::new_derive_key(context);
    for part in parts {
        hasher.update(part);
    }
    let mut key = *hasher.finalize().as_bytes();
    key[..MARKER.len()].copy_from_slice(MARKER);
    DocumentDigest::from_bytes(key)
}
