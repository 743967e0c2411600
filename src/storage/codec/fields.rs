//! Protobuf output from borrowed values, for the records that every order writes.
//!
//! A generated message owns its strings, so building one costs an allocation for each string. The
//! bytes here must be those that prost would write: fields in the order of their numbers, and no
//! default values.

use prost::Message;
use stampede_domain::Place;

/// Appends the fields of one message.
pub(super) struct Fields<'a>(pub(super) &'a mut Vec<u8>);

const VARINT: u8 = 0;
const LENGTH_DELIMITED: u8 = 2;

impl Fields<'_> {
    #[inline]
    fn key(&mut self, field: u8, wire_type: u8) {
        self.varint((u64::from(field) << 3) | u64::from(wire_type));
    }

    #[inline]
    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value.to_le_bytes()[0] | 0x80);
            value >>= 7;
        }
        self.0.push(value.to_le_bytes()[0]);
    }

    #[inline]
    pub(super) fn number(&mut self, field: u8, value: impl Into<u64>) {
        let value = value.into();
        if value != 0 {
            self.key(field, VARINT);
            self.varint(value);
        }
    }

    #[inline]
    pub(super) fn bytes(&mut self, field: u8, value: impl AsRef<[u8]>) {
        let value = value.as_ref();
        if !value.is_empty() {
            self.key(field, LENGTH_DELIMITED);
            self.varint(value.len() as u64);
            self.0.extend_from_slice(value);
        }
    }

    #[inline]
    pub(super) fn nested(&mut self, field: u8, write: impl FnOnce(&mut Self)) {
        self.key(field, LENGTH_DELIMITED);
        // The length is known only after the contents are written. Reserve one byte for it, which
        // is nearly always enough.
        let at = self.0.len();
        self.0.push(0);
        write(self);
        let length = self.0.len() - at - 1;
        match u8::try_from(length) {
            Ok(short @ ..0x80) => self.0[at] = short,
            _ => self.set_long_length(at, length),
        }
    }

    #[cold]
    fn set_long_length(&mut self, at: usize, length: usize) {
        let mut encoded = Vec::new();
        Fields(&mut encoded).varint(length as u64);
        self.0.splice(at..=at, encoded);
    }

    pub(super) fn message<M: Message>(&mut self, field: u8, message: &M) {
        self.nested(field, |fields| message.encode(fields.0).expect("a vector grows"));
    }

    pub(super) fn place(&mut self, field: u8, place: Place) {
        self.nested(field, |fields| {
            fields.number(1, place.log_index);
            fields.number(2, place.offset);
        });
    }
}
