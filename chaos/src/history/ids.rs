//! Conversions between order ids or series codes and their text.

use super::{OrderId, SeriesCode};

/// `None` if it is no UUID.
#[must_use]
pub fn order_id(text: &str) -> Option<OrderId> {
    uuid::Uuid::try_parse(text).ok().map(uuid::Uuid::into_bytes)
}

#[must_use]
pub fn order_text(order: OrderId) -> String {
    uuid::Uuid::from_bytes(order).to_string()
}

/// `None` if it has not three bytes.
#[must_use]
pub fn series_code(text: &str) -> Option<SeriesCode> {
    text.as_bytes().try_into().ok()
}

#[must_use]
pub fn series_text(series: SeriesCode) -> String {
    String::from_utf8_lossy(&series).into_owned()
}
