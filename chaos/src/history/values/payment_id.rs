//! Compact string type for a gateway's payment id.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;

use crate::coded::{Coded, Decoded, as_text, get_bytes, put_bytes};

/// The length of a Midtrans payment id: an order id followed by the number of the charge.
const INLINE_BYTES_MAX: usize = 40;

/// String of any length. A drill's ids are stored inline, because the checker reads, copies and
/// compares tens of millions.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct PaymentId(Storage);

/// Each string has exactly one representation, so the derived equality compares the strings.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Storage {
    /// UTF-8, padded with zeros.
    InPlace([u8; INLINE_BYTES_MAX], u8),
    Longer(Box<str>),
}

impl PaymentId {
    #[inline]
    fn in_place(utf8: &[u8]) -> Option<Self> {
        let length = u8::try_from(utf8.len()).ok()?;
        let mut bytes = [0; INLINE_BYTES_MAX];
        bytes.get_mut(..utf8.len())?.copy_from_slice(utf8);
        Some(Self(Storage::InPlace(bytes, length)))
    }

    #[inline]
    fn utf8(&self) -> &[u8] {
        match &self.0 {
            Storage::InPlace(bytes, length) => &bytes[..usize::from(*length)],
            Storage::Longer(text) => text.as_bytes(),
        }
    }
}

impl From<&str> for PaymentId {
    #[inline]
    fn from(text: &str) -> Self {
        Self::in_place(text.as_bytes()).unwrap_or_else(|| Self(Storage::Longer(text.into())))
    }
}

impl From<String> for PaymentId {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl Deref for PaymentId {
    type Target = str;

    #[inline]
    fn deref(&self) -> &str {
        as_text(self.utf8()).expect("it was made of a text")
    }
}

impl Ord for PaymentId {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.utf8().cmp(other.utf8())
    }
}

impl PartialOrd for PaymentId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for PaymentId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&**self, out)
    }
}

impl fmt::Debug for PaymentId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, out)
    }
}

impl Coded for PaymentId {
    #[inline]
    fn put(&self, out: &mut Vec<u8>) {
        put_bytes(self.utf8(), out);
    }

    #[inline]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        let bytes = get_bytes(input)?;
        // Checking for ASCII is faster than validating UTF-8.
        match Self::in_place(bytes) {
            Some(id) if bytes.is_ascii() => Ok(id),
            _ => as_text(bytes).map(Into::into),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_any_length_are_preserved_and_sort_as_text() {
        let texts = ["a".repeat(INLINE_BYTES_MAX), "a".repeat(INLINE_BYTES_MAX + 1), "b".into()];
        let ids = texts.clone().map(PaymentId::from);
        assert!(ids.is_sorted_by(|one, next| one < next));
        assert_eq!(ids.map(|id| id.to_string()), texts);
    }

    #[test]
    fn id_round_trips_and_must_be_utf8() {
        let read = |utf8: &[u8]| {
            let mut bytes = Vec::new();
            put_bytes(utf8, &mut bytes);
            PaymentId::get(&mut bytes.as_slice())
        };
        for text in ["", "p", "p\0", "pé", &"p".repeat(INLINE_BYTES_MAX + 1), &"p".repeat(257)] {
            let id = read(text.as_bytes()).unwrap();
            assert_eq!((&*id, &id), (text, &text.into()));
        }
        assert!(read(b"p\xff").is_err());
    }

    #[test]
    fn id_is_debug_printed_as_text() {
        assert_eq!(format!("{:?}", PaymentId::from("p-1")), r#""p-1""#);
    }
}
