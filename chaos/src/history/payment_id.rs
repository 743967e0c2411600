//! What a gateway calls a payment.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;

use arrayvec::ArrayString;

use super::coded::{Coded, Decoded, get_text, put_text};

/// Bytes of an order's id with the number of a charge, as Midtrans calls payments.
const IN_PLACE_MAX: usize = 40;

/// Text of any length. Those of a drill are kept in place: the judge reads, copies and compares tens of millions.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct PaymentId(Kept);

/// Each text has one form: they are equal if their texts are.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Kept {
    InPlace(ArrayString<IN_PLACE_MAX>),
    Longer(Box<str>),
}

impl From<&str> for PaymentId {
    #[inline]
    fn from(text: &str) -> Self {
        Self(ArrayString::from(text).map_or_else(|_| Kept::Longer(text.into()), Kept::InPlace))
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
        match &self.0 {
            Kept::InPlace(text) => text,
            Kept::Longer(text) => text,
        }
    }
}

impl Ord for PaymentId {
    fn cmp(&self, other: &Self) -> Ordering {
        str::cmp(self, other)
    }
}

impl PartialOrd for PaymentId {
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
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }

    #[inline]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        get_text(input).map(Into::into)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_any_length_are_kept_whole_and_stand_in_the_order_of_their_texts() {
        let texts = ["a".repeat(IN_PLACE_MAX), "a".repeat(IN_PLACE_MAX + 1), "b".into()];
        let ids = texts.clone().map(PaymentId::from);
        assert!(ids.is_sorted_by(|one, next| one < next));
        assert_eq!(ids.map(|id| id.to_string()), texts);
    }

    #[test]
    fn an_id_is_shown_in_a_difference_as_its_text_is() {
        assert_eq!(format!("{:?}", PaymentId::from("p-1")), r#""p-1""#);
    }
}
