//! Types of the portals' events.

pub(super) const ORDER_PAID: &str = "order.paid";
pub(super) const ORDER_EXPIRED: &str = "order.expired";
pub(super) const ORDER_VOIDED: &str = "order.voided";
pub(super) const DOCUMENT_STAMPED: &str = "document.stamped";
pub(super) const REFUND_DUE: &str = "refund.due";
pub(super) const REFUND_PAID: &str = "refund.paid";
pub(super) const LEDGER_RESTORED: &str = "ledger.restored";
pub(super) const ORDER_CANCELLED: &str = "order.cancelled";
pub(super) const STAMPS_VOIDED: &str = "stamps.voided";
pub(super) const REFUND_UPDATED: &str = "refund.updated";
pub(super) const REFUNDS_RELEASED: &str = "ledger.refunds_released";

/// Every type of event, oldest first.
pub const TYPES: [&str; 11] = [
    ORDER_PAID,
    ORDER_EXPIRED,
    ORDER_VOIDED,
    DOCUMENT_STAMPED,
    REFUND_DUE,
    REFUND_PAID,
    LEDGER_RESTORED,
    ORDER_CANCELLED,
    STAMPS_VOIDED,
    REFUND_UPDATED,
    REFUNDS_RELEASED,
];

/// The length of [`TYPES`] in each release that added event types, starting with 0.3.0.
const TYPES_BY_RELEASE: [usize; 2] = [7, 11];

/// Returns the index in `TYPES_BY_RELEASE` of the release that introduced this type.
pub(super) fn generation(kind: &str) -> usize {
    TYPES_BY_RELEASE.iter().take_while(|count| !TYPES[..**count].contains(&kind)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_type_is_in_the_manual_and_the_proto_file() {
        let manual = include_str!("../../../docs/integrate/events.md");
        let proto = include_str!("../../../proto/stampede/v1/events.proto");
        for kind in TYPES {
            assert!(manual.contains(&format!("| `{kind}` |")), "{kind}");
            assert!(proto.contains(kind), "{kind}");
        }
    }
}
