//! Basic values that the records share: ids, names, log positions and payment outcomes.

mod payment_id;

use ecow::EcoString;

pub use payment_id::PaymentId;

/// A short string, such as a name, a reason or a code. It is never truncated.
pub type Text = EcoString;
/// A UUID's bytes.
pub type OrderId = [u8; 16];
/// Three ASCII characters.
pub type SeriesCode = [u8; 3];
/// SHA-256 of a document.
pub type Digest = [u8; 32];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consistency {
    Linearizable,
    Stale,
}

/// Identifies one call, or one command of a batch. Unique within a run, and counted from 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpId(pub u64);

/// A command's log position: the log index, then the offset within the entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Place {
    pub log_index: u64,
    pub offset: u32,
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.log_index, self.offset)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PaymentName {
    pub gateway: Text,
    pub payment_id: PaymentId,
}

/// The outcome of a payment. The variants are in the order of the protocol file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum PaymentOutcome {
    Applied,
    OrderUnknown,
    OrderCancelled,
    OrderVoided,
    AlreadyPaid,
    WrongAmount,
    NoStock,
}

/// Returns `None` unless the text is a UUID.
#[must_use]
pub fn order_id(text: &str) -> Option<OrderId> {
    uuid::Uuid::try_parse(text).ok().map(uuid::Uuid::into_bytes)
}

#[must_use]
pub fn order_text(order: OrderId) -> String {
    uuid::Uuid::from_bytes(order).to_string()
}

/// Returns `None` unless the text has three bytes.
#[must_use]
pub fn series_code(text: &str) -> Option<SeriesCode> {
    text.as_bytes().try_into().ok()
}

#[must_use]
pub fn series_text(series: SeriesCode) -> String {
    String::from_utf8_lossy(&series).into_owned()
}
