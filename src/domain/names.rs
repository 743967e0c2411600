//! Validated newtypes for ids, counts, money and time. A value is checked when it is constructed,
//! and the domain does not check it again.

use std::fmt;
use std::iter::Sum;
use std::sync::Arc;

use crate::limits;

/// A validation error. The caller adds the field's name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidValue {
    #[error("must have {min} to {max} characters, has {got}")]
    Length { min: usize, max: usize, got: usize },
    #[error("may contain only {allowed}")]
    Characters { allowed: &'static str },
    #[error("must be {min} to {max}, is {got}")]
    Range { min: u64, max: u64, got: i128 },
    #[error("must be a UUID")]
    Uuid,
    #[error("must have 32 bytes, has {got}")]
    Sha256 { got: usize },
}

pub(super) fn checked_text(
    text: &str,
    chars_max: usize,
    allowed: &'static str,
    is_allowed: impl Fn(u8) -> bool,
) -> Result<Arc<str>, InvalidValue> {
    // Unlike `all`, a count needs no branch, and the branches for a random id are mispredicted.
    if text.bytes().filter(|byte| !is_allowed(*byte)).count() > 0 {
        return Err(InvalidValue::Characters { allowed });
    }
    // All characters are ASCII here, so bytes are characters.
    if text.is_empty() || text.len() > chars_max {
        return Err(InvalidValue::Length { min: 1, max: chars_max, got: text.len() });
    }
    Ok(text.into())
}

pub(super) fn checked_range(got: i128, min: u64, max: u64) -> Result<u64, InvalidValue> {
    match u64::try_from(got) {
        Ok(value) if (min..=max).contains(&value) => Ok(value),
        _ => Err(InvalidValue::Range { min, max, got }),
    }
}

macro_rules! text_name {
    ($(#[$doc:meta])* $name:ident, $max:expr, $allowed:literal, $is_allowed:expr) => {
        $(#[$doc])*
        ///
        /// Reference-counted, because the rules pass records by value.
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Arc<str>);

        impl $name {
            /// # Errors
            /// Names the limit that `text` breaks.
            pub fn new(text: &str) -> Result<Self, InvalidValue> {
                checked_text(text, $max, $allowed, $is_allowed).map(Self)
            }

            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

text_name!(
    /// The buyer: an opaque id from the portal, never a person's name or number.
    AccountId, limits::ACCOUNT_ID_CHARS_MAX, "A-Z a-z 0-9 . _ -",
    |b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-')
);
text_name!(
    /// A payment gateway, such as `midtrans`.
    Gateway, limits::GATEWAY_CHARS_MAX, "a-z 0-9 -",
    |b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-'
);
text_name!(
    /// A gateway's own id of a payment.
    PaymentId, limits::PAYMENT_ID_CHARS_MAX, "A-Z a-z 0-9 . _ -",
    |b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-')
);

text_name!(
    /// The payer's reference for a settled refund, such as a bank transfer number. It is never a
    /// person's name or account number.
    SettlementReference, limits::SETTLEMENT_REFERENCE_CHARS_MAX, "A-Z a-z 0-9 . _ -",
    |b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-')
);

/// The permanent, unique identifier of a payment.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PaymentName {
    pub gateway: Gateway,
    pub payment_id: PaymentId,
}

impl PaymentName {
    /// The name of `payment_id` at the same gateway.
    #[must_use]
    pub fn with_id(&self, payment_id: PaymentId) -> Self {
        Self { gateway: self.gateway.clone(), payment_id }
    }
}

impl fmt::Display for PaymentName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.gateway, self.payment_id)
    }
}

/// A UUID that the client generates before its first request. Ids sort by their bytes, so version 7
/// UUIDs sort by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OrderId([u8; 16]);

impl OrderId {
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// # Errors
    /// `text` is not a UUID in hyphenated form.
    pub fn parse(text: &str) -> Result<Self, InvalidValue> {
        // Accept only the hyphenated form. Upper-case and lower-case digits name the same id.
        if text.len() != 36 {
            return Err(InvalidValue::Uuid);
        }
        uuid::Uuid::try_parse(text).map(|id| Self(id.into_bytes())).map_err(|_| InvalidValue::Uuid)
    }

    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

impl fmt::Display for OrderId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        uuid::Uuid::from_bytes(self.0).fmt(f)
    }
}

/// The SHA-256 of a document, computed by the client. The ledger never sees the document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DocumentDigest([u8; 32]);

impl DocumentDigest {
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// # Errors
    /// `bytes` is not 32 bytes long.
    pub fn new(bytes: &[u8]) -> Result<Self, InvalidValue> {
        bytes.try_into().map(Self).map_err(|_| InvalidValue::Sha256 { got: bytes.len() })
    }

    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

/// 64 lower-case hexadecimal digits.
impl fmt::Display for DocumentDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// Three characters of Crockford base 32 (no I, L, O, U).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SeriesCode([u8; 3]);

impl SeriesCode {
    /// # Errors
    /// Names the limit that `text` breaks.
    pub fn new(text: &str) -> Result<Self, InvalidValue> {
        let is_crockford = |b: u8| {
            b.is_ascii_digit()
                || (b.is_ascii_uppercase() && !matches!(b, b'I' | b'L' | b'O' | b'U'))
        };
        if !text.bytes().all(is_crockford) {
            return Err(InvalidValue::Characters { allowed: "0-9 A-Z without I L O U" });
        }
        let bytes = text.as_bytes().try_into().map_err(|_| InvalidValue::Length {
            min: 3,
            max: 3,
            got: text.len(),
        })?;
        Ok(Self(bytes))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("checked to be ASCII when made")
    }

    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 3] {
        &self.0
    }
}

impl fmt::Display for SeriesCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A serial number within its series' run: 0 to [`limits::STAMP_NUMBER_MAX`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StampNumber(u64);

impl StampNumber {
    /// # Errors
    /// `number` does not fit in the nine digits of the printed code.
    pub fn new(number: u64) -> Result<Self, InvalidValue> {
        checked_range(number.into(), 0, limits::STAMP_NUMBER_MAX).map(Self)
    }

    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }
}

/// Stamps in one order: 1 to [`limits::ORDER_QUANTITY_MAX`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Quantity(u32);

impl Quantity {
    /// # Errors
    /// `quantity` is 0 or above the limit.
    pub fn new(quantity: u32) -> Result<Self, InvalidValue> {
        checked_range(quantity.into(), 1, limits::ORDER_QUANTITY_MAX.into())?;
        Ok(Self(quantity))
    }

    #[must_use]
    pub const fn get(self) -> u32 {
        self.0
    }
}

/// A percentage from 1 to 100.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Percent(u32);

impl Percent {
    /// # Errors
    /// `percent` is 0 or above 100.
    pub fn new(percent: u32) -> Result<Self, InvalidValue> {
        checked_range(percent.into(), 1, 100)?;
        Ok(Self(percent))
    }

    /// For constants, where a value out of range fails to compile.
    pub(super) const fn from_const(percent: u32) -> Self {
        assert!(percent >= 1 && percent <= 100);
        Self(percent)
    }

    #[must_use]
    pub const fn get(self) -> u32 {
        self.0
    }
}

/// An amount in whole rupiah. It is never negative: a debt is kept in a field of its own.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Rupiah(u64);

impl Rupiah {
    pub const ZERO: Self = Self(0);

    #[must_use]
    pub const fn from_idr(idr: u64) -> Self {
        Self(idr)
    }

    /// A paid amount: 1 to [`limits::PAYMENT_AMOUNT_IDR_MAX`].
    ///
    /// # Errors
    /// `idr` is negative, zero or above the limit.
    pub fn payment(idr: i64) -> Result<Self, InvalidValue> {
        checked_range(idr.into(), 1, limits::PAYMENT_AMOUNT_IDR_MAX).map(Self)
    }

    #[must_use]
    pub const fn as_idr(self) -> u64 {
        self.0
    }

    /// Saturating addition. It takes 18 million payments of the maximum amount to saturate, which
    /// is more money than exists, but the nodes must keep running if a client reports them.
    #[must_use]
    pub const fn plus(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }

    /// Subtracts `other`, and stops at zero if `other` is the larger.
    #[must_use]
    pub const fn minus_or_zero(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }

    /// Subtracts `part`, which the caller knows to be at most `self`. Only a debug build checks
    /// that. A release build stops at zero, because a panic would stop every replica.
    #[must_use]
    pub const fn minus_exact(self, part: Self) -> Self {
        debug_assert!(part.0 <= self.0, "an exact subtraction does not go below zero");
        self.minus_or_zero(part)
    }

    /// A share; a fraction of a rupiah is rounded up.
    #[must_use]
    pub(super) fn percent_rounded_up(self, percent: Percent) -> Self {
        // The product fits in 128 bits. The result fits in 64, because it is at most `self`.
        let share = (u128::from(self.0) * u128::from(percent.get())).div_ceil(100);
        Self(u64::try_from(share).expect("at most 100 percent"))
    }

    /// Returns the price of `quantity` stamps of this face value.
    #[must_use]
    pub(super) fn times(self, quantity: Quantity) -> Self {
        Self(self.0.saturating_mul(quantity.get().into()))
    }
}

impl Sum for Rupiah {
    fn sum<I: Iterator<Item = Self>>(amounts: I) -> Self {
        amounts.fold(Self::ZERO, Self::plus)
    }
}

impl fmt::Display for Rupiah {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rp{}", self.0)
    }
}

/// Unix milliseconds by the ledger's clock, which comes from the log and never goes back.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LedgerTime(pub u64);

/// The position of a command: its log index and its offset within the entry. Positions totally
/// order all commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Place {
    pub log_index: u64,
    pub offset: u32,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.log_index, self.offset)
    }
}
