//! Keys on the stack, for the records and for the indexes that every sale or stamping uses.

use std::borrow::Borrow;
use std::ops::Deref;

use smallvec::SmallVec;
use stampede_domain::{
    AccountId, DocumentDigest, DrillId, LedgerTime, OrderId, PaymentName, Place, SeriesCode,
    StampNumber,
};

use super::{StoredRecord, Table, account_quota_parts, in_group, payment_parts, place, tagged};
use crate::limits::STACK_KEY_BYTES;

/// A key that needs no allocation unless it is unusually long. It compares and hashes like a byte
/// slice.
#[derive(PartialEq, Eq, Hash)]
pub struct Key(SmallVec<[u8; STACK_KEY_BYTES]>);

impl Key {
    #[inline]
    pub(super) fn new<const N: usize>(table: Table, parts: &[&[u8]; N]) -> Self {
        let mut bytes = [0; STACK_KEY_BYTES];
        bytes[0] = table as u8;
        let mut length = 1;
        for part in parts {
            let Some(room) = bytes.get_mut(length..length + part.len()) else {
                return Self(SmallVec::from_vec(tagged(table, parts)));
            };
            room.copy_from_slice(part);
            length += part.len();
        }
        Self(SmallVec::from_buf_and_len(bytes, length))
    }

    pub(crate) fn from_slice(key: &[u8]) -> Self {
        Self(SmallVec::from_slice(key))
    }

    pub(crate) fn in_drill(drill: DrillId, key: &[u8]) -> Self {
        Self::new(Table::Drills, &[&drill.get().to_be_bytes(), key])
    }

    /// Adds the drill's prefix to this key. If `drill` is `None`, the key belongs to the real
    /// ledger and is returned unchanged.
    #[inline]
    pub(crate) fn in_ledger(self, drill: Option<DrillId>) -> Self {
        match drill {
            Some(drill) => Self::in_drill(drill, &self),
            None => self,
        }
    }

    pub(crate) fn of<R: StoredRecord>(key: &R::Key) -> Self {
        R::stored_key(key)
    }

    pub(crate) fn account_quota(account: &AccountId) -> Self {
        Self::new(Table::Quotas, &account_quota_parts(account))
    }

    pub(crate) fn alias(alias: &PaymentName) -> Self {
        Self::payment_in(Table::Aliases, alias)
    }

    pub(super) fn payment_in(table: Table, name: &PaymentName) -> Self {
        Self::new(table, &payment_parts(name))
    }

    pub(crate) fn expiry(at: LedgerTime, id: OrderId) -> Self {
        Self::new(Table::Expiry, &[&at.0.to_be_bytes(), id.as_bytes()])
    }

    pub(crate) fn holder(series: SeriesCode, first: StampNumber) -> Self {
        Self::new(Table::Holders, &[series.as_bytes(), &first.get().to_be_bytes()])
    }

    pub(crate) fn document(series: SeriesCode, number: StampNumber) -> Self {
        Self::new(Table::Documents, &[series.as_bytes(), &number.get().to_be_bytes()])
    }

    pub(crate) fn account_row(account: &AccountId) -> Self {
        Self::new(Table::AccountRows, &[account.as_str().as_bytes(), b"/"])
    }

    pub(crate) fn account_stamping(
        account: &AccountId,
        document: DocumentDigest,
        stamped: Option<Place>,
    ) -> Self {
        let stamped = stamped.map(place);
        Self::new(
            Table::AccountDocuments,
            &[account.as_str().as_bytes(), b"/", document.as_bytes(), in_group(&stamped)],
        )
    }
}

impl Deref for Key {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl AsRef<[u8]> for Key {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Borrow<[u8]> for Key {
    fn borrow(&self) -> &[u8] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn key_of_any_length_is_found_by_its_bytes() {
        for length in 0..2 * STACK_KEY_BYTES {
            let id = vec![7_u8; length];
            let parts: [&[u8]; 3] = [b"a", &id, b"/"];
            let keys = HashSet::from([Key::new(Table::Quotas, &parts)]);
            assert!(keys.contains(tagged(Table::Quotas, &parts).as_slice()));
        }
    }
}
