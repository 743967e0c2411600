//! Stored forms of the values that many messages have: numbers, names, ids and their containers.

use std::sync::Arc;

use bytes::Bytes;
use stampede_domain::portal::PortalName;
use stampede_domain::stamping::DocumentRef;
use stampede_domain::{
    AccountId, CorrectionReason, DocumentDigest, Gateway, LedgerTime, OrderId, PaymentId,
    PaymentName, Place, Quantity, Rupiah, SerialRange, SeriesCode, SettlementReference,
    StampNumber,
};

use super::{Stored, checked, fixed_bytes};
use crate::{StorageError, proto};

/// Implements [`Stored`] for values that fill one field of a scalar type.
macro_rules! scalars {
    ($($($type:ty),+ as $stored:ty: |$value:ident| $store:expr, |$raw:ident| $load:expr;)*) => {
        $($(impl Stored<$stored> for $type {
            fn store(&self) -> $stored {
                let $value = self;
                $store
            }

            fn load($raw: &$stored, what: &str, field: &str) -> Result<Self, StorageError> {
                checked(what, field, $load)
            }
        })+)*
    };
}

scalars! {
    bool as bool: |value| *value, |stored| Ok(*stored);
    u32 as u32: |value| *value, |stored| Ok(*stored);
    u64 as u64: |value| *value, |stored| Ok(*stored);
    String as String: |text| text.clone(), |text| Ok(text.clone());
    Arc<str> as String: |text| text.to_string(), |text| Ok(text.as_str().into());
    LedgerTime as u64: |time| time.0, |ms| Ok(Self(*ms));
    Rupiah as u64: |amount| amount.as_idr(), |idr| Ok(Self::from_idr(*idr));
    Quantity as u32: |quantity| quantity.get(), |stamps| Self::new(*stamps);
    StampNumber as u64: |number| number.get(), |number| Self::new(*number);
    DocumentDigest as Bytes: |digest| digest.as_bytes().store(), |bytes| Self::new(bytes);
    AccountId, CorrectionReason, DocumentRef, Gateway, PaymentId, PortalName, SeriesCode,
    SettlementReference as String: |name| name.as_str().to_owned(), |text| Self::new(text);
}

impl<const N: usize> Stored<Bytes> for [u8; N] {
    fn store(&self) -> Bytes {
        Bytes::copy_from_slice(self)
    }

    fn load(bytes: &Bytes, what: &str, field: &str) -> Result<Self, StorageError> {
        fixed_bytes(what, field, bytes)
    }
}

impl Stored<Bytes> for OrderId {
    fn store(&self) -> Bytes {
        self.as_bytes().store()
    }

    fn load(bytes: &Bytes, what: &str, field: &str) -> Result<Self, StorageError> {
        fixed_bytes(what, field, bytes).map(Self::from_bytes)
    }
}

stored! {
    Place as proto::Place { log_index, offset }
}

impl<P, T: Stored<P>> Stored<Vec<P>> for Vec<T> {
    fn store(&self) -> Vec<P> {
        self.iter().map(T::store).collect()
    }

    fn load(stored: &Vec<P>, what: &str, field: &str) -> Result<Self, StorageError> {
        stored.iter().map(|item| T::load(item, what, field)).collect()
    }
}

impl<P, T: Stored<P>> Stored<Box<P>> for Box<T> {
    fn store(&self) -> Box<P> {
        Box::new(T::store(self))
    }

    fn load(stored: &Box<P>, what: &str, field: &str) -> Result<Self, StorageError> {
        T::load(stored, what, field).map(Box::new)
    }
}

impl<P, T: Stored<P>> Stored<Option<P>> for Option<T> {
    fn store(&self) -> Option<P> {
        self.as_ref().map(T::store)
    }

    fn load(stored: &Option<P>, what: &str, field: &str) -> Result<Self, StorageError> {
        stored.as_ref().map(|value| T::load(value, what, field)).transpose()
    }
}

/// No name or id is empty, so an empty field stands for `None`.
macro_rules! empty_if_absent {
    ($($stored:ty),*) => {
        $(impl<T: Stored<$stored>> Stored<$stored> for Option<T> {
            fn store(&self) -> $stored {
                self.as_ref().map(T::store).unwrap_or_default()
            }

            fn load(stored: &$stored, what: &str, field: &str) -> Result<Self, StorageError> {
                (!stored.is_empty()).then(|| T::load(stored, what, field)).transpose()
            }
        })*
    };
}

empty_if_absent!(String, Bytes);

/// An amount that one payment can have, and so is never 0.
pub(super) mod paid {
    use stampede_domain::Rupiah;

    use crate::StorageError;
    use crate::codec::{checked, corrupt};

    pub(in crate::codec) fn store(amount: &Rupiah) -> u64 {
        amount.as_idr()
    }

    pub(in crate::codec) fn load(
        idr: &u64,
        what: &str,
        field: &str,
    ) -> Result<Rupiah, StorageError> {
        let amount =
            i64::try_from(*idr).map_err(|error| corrupt(what, format_args!("{field} {error}")))?;
        checked(what, field, Rupiah::payment(amount))
    }
}

/// A message that is omitted while it has its default value. A record that does not use a later
/// feature thereby keeps the bytes that it had before that feature.
pub(super) mod unless_default {
    use crate::StorageError;
    use crate::codec::Stored;

    pub(in crate::codec) fn store<P, T: Stored<P> + Default + PartialEq>(value: &T) -> Option<P> {
        (*value != T::default()).then(|| value.store())
    }

    pub(in crate::codec) fn load<P, T: Stored<P> + Default>(
        stored: &Option<P>,
        what: &str,
        field: &str,
    ) -> Result<T, StorageError> {
        stored.as_ref().map_or_else(|| Ok(T::default()), |stored| T::load(stored, what, field))
    }
}

pub(super) fn payment_name(
    what: &str,
    gateway: &str,
    payment_id: &str,
) -> Result<PaymentName, StorageError> {
    Ok(PaymentName {
        gateway: checked(what, "gateway", Gateway::new(gateway))?,
        payment_id: checked(what, "payment_id", PaymentId::new(payment_id))?,
    })
}

/// Decodes a range of issued stamps, and checks that its last number is valid too.
pub(super) fn serial_range(
    what: &str,
    series: SeriesCode,
    first_number: u64,
    quantity: Quantity,
) -> Result<SerialRange, StorageError> {
    let first = checked(what, "first_number", StampNumber::new(first_number))?;
    let last = first_number + u64::from(quantity.get()) - 1;
    checked(what, "last number", StampNumber::new(last))?;
    Ok(SerialRange { series, first, quantity })
}
