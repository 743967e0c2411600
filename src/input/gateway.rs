//! Payment gateways, and the order ids in their notifications and statements.

use crate::domain::OrderId;

pub(crate) const UUID_CHARS: usize = 36;

/// Payment gateway whose notifications and statements can be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    Midtrans,
    Xendit,
}

impl Source {
    pub const ALL: [Self; 2] = [Self::Midtrans, Self::Xendit];

    /// Returns the name used in the URL path and in the ledger's payment names.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Midtrans => "midtrans",
            Self::Xendit => "xendit",
        }
    }
}

/// Parses one of our own order ids: a UUID, optionally followed by a dash and one or two digits,
/// which a portal appends for a second charge on the same order. More digits are not allowed,
/// because a signature over concatenated fields could have taken them from the next field.
pub(crate) fn parse_own_order(id: &str) -> Option<OrderId> {
    const SUFFIX_DIGITS_MAX: usize = 2;
    let (uuid, suffix) = id.split_at_checked(UUID_CHARS)?;
    let is_charge =
        |digits: &str| (1..=SUFFIX_DIGITS_MAX).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit());
    if !suffix.is_empty() && !suffix.strip_prefix('-').is_some_and(is_charge) {
        return None;
    }
    OrderId::parse(uuid).ok()
}

/// Returns the order id with which a merchant id begins, if something else was appended to it. Only
/// the ledger knows whether that order is ours. The payment keeps the name of a foreign one,
/// because the rest may be personal data, and because earlier releases recorded it under that name.
pub(crate) fn parse_extended_order(id: &str) -> Option<OrderId> {
    OrderId::parse(id.get(..UUID_CHARS)?).ok().filter(|_| parse_own_order(id).is_none())
}

/// Returns whether the id is a UUIDv8, the version reserved for payments of other systems' orders.
pub(crate) fn is_reserved_order_id(order: OrderId) -> bool {
    uuid::Uuid::from_bytes(*order.as_bytes()).get_version_num() == 8
}
