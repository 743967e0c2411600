//! Encoding of orders and of the ledger's metadata.

use prost::Message;
use stampede_domain::{Issue, LedgerTime, Order, OrderState, Place, Quantity, Revoked, SeriesCode};

use super::fields::Fields;
use super::values::{paid, payment_name, serial_range};
use super::{Encoding, Stored, corrupt, fixed_bytes, message, required};
use crate::audit_record::AuditHash;
use crate::proto::order_record::State;
use crate::{LedgerMeta, StateDigest, StorageError, proto};

impl Encoding for Order {
    fn write(&self, bytes: &mut Vec<u8>) {
        let mut record = Fields(bytes);
        record.bytes(1, self.id.as_bytes());
        record.bytes(2, self.account.as_str());
        record.bytes(3, self.series.as_bytes());
        record.number(4, self.quantity.get());
        record.number(5, self.amount.as_idr());
        record.place(6, self.placed);
        record.number(7, self.placed_at.0);
        record.number(8, self.expires_at.0);
        let ended =
            |place: &Place, at: &LedgerTime| proto::Ended { place: place.store(), at_ms: at.0 };
        match &self.state {
            OrderState::AwaitingPayment => record.message(9, &proto::Awaiting {}),
            OrderState::Issued { issue, stamped } => {
                record.nested(10, |issued| write_issue(issued, issue, *stamped))
            }
            OrderState::Cancelled { place, at } => record.message(11, &ended(place, at)),
            OrderState::Expired { place, at } => record.message(12, &ended(place, at)),
            OrderState::Voided { issue, place, at } => record.nested(13, |voided| {
                voided.nested(1, |issued| write_issue(issued, issue, 0));
                voided.place(2, *place);
                voided.number(3, at.0);
            }),
        }
        if let Some(revoked) = self.revoked {
            record.message::<proto::Revoked>(14, &revoked.store());
        }
        if let Some(portal) = &self.portal {
            record.bytes(15, portal.as_str());
        }
        record.number(16, self.reserved_until.0 - self.expires_at.0);
        record.number(17, self.is_void_refused);
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "order record";
        let record: proto::OrderRecord = message(what, bytes)?;
        let state = required(what, "state", record.state)?;
        let series = load!(what, record.series_code)?;
        let quantity: Quantity = load!(what, record.quantity)?;
        let state = match state {
            State::Awaiting(proto::Awaiting {}) => OrderState::AwaitingPayment,
            State::Issued(issued) if issued.stamped > quantity.get() => {
                let cause = format_args!("{} stamped of {} stamps", issued.stamped, quantity.get());
                return Err(corrupt(what, cause));
            }
            State::Issued(issued) => OrderState::Issued {
                issue: issue(what, series, quantity, &issued)?,
                stamped: issued.stamped,
            },
            State::Voided(voided) => {
                let issued = required(what, "voided.issued", voided.issued)?;
                if issued.stamped > 0 {
                    return Err(corrupt(what, "is voided, but has stamps on documents"));
                }
                let issue = issue(what, series, quantity, &issued)?;
                OrderState::Voided {
                    issue,
                    place: Stored::load(&voided.place, what, "voided.place")?,
                    at: LedgerTime(voided.at_ms),
                }
            }
            State::Cancelled(ended) => OrderState::Cancelled {
                place: Stored::load(&ended.place, what, "cancelled.place")?,
                at: LedgerTime(ended.at_ms),
            },
            State::Expired(ended) => OrderState::Expired {
                place: Stored::load(&ended.place, what, "expired.place")?,
                at: LedgerTime(ended.at_ms),
            },
        };
        // Every payment window has at least the minimum length. Ledger time may be 0 or `u64::MAX`,
        // so the sum saturates. The exception is an order that a receipt has put back: it never
        // awaited payment, so its window is empty.
        let expires_at_ms_min =
            record.placed_at_ms.saturating_add(stampede_domain::limits::PAYMENT_WINDOW_MS_MIN);
        let is_put_back = record.expires_at_ms == record.placed_at_ms
            && !matches!(state, OrderState::AwaitingPayment);
        if record.expires_at_ms < expires_at_ms_min && !is_put_back {
            let cause = format_args!(
                "expires_at_ms must be {expires_at_ms_min} or later, is {}",
                record.expires_at_ms
            );
            return Err(corrupt(what, cause));
        }
        let order = Order {
            id: load!(what, record.order_id)?,
            account: load!(what, record.account_id)?,
            series,
            quantity,
            amount: paid::load(&record.amount_idr, what, "amount_idr")?,
            placed: load!(what, record.placed)?,
            placed_at: LedgerTime(record.placed_at_ms),
            expires_at: LedgerTime(record.expires_at_ms),
            reserved_until: LedgerTime(record.expires_at_ms.saturating_add(record.reserved_for_ms)),
            is_void_refused: record.is_void_refused,
            state,
            revoked: load!(what, record.revoked)?,
            portal: load!(what, record.portal)?,
        };
        // `Order::valid_stamps` subtracts the revoked stamps from the quantity, which must not
        // underflow.
        let unused = if order.issue().is_some() { quantity.get() - order.stamped() } else { 0 };
        match order.revoked {
            Some(Revoked { stamps, .. }) if !(1..=unused).contains(&stamps) => {
                Err(corrupt(what, format_args!("{stamps} revoked of {unused} unused stamps")))
            }
            _ => Ok(order),
        }
    }
}

stored! {
    Revoked as proto::Revoked { stamps, at: at_ms }
}

/// The field of an `OrderRecord` that is set while the order awaits payment.
#[derive(Message)]
struct AwaitingField {
    #[prost(message, optional, tag = "9")]
    awaiting: Option<proto::Awaiting>,
}

/// Decodes an order only if it awaits payment.
pub(crate) fn decode_unpaid_order(bytes: &[u8]) -> Result<Option<Order>, StorageError> {
    let AwaitingField { awaiting } = message("order record", bytes)?;
    Ok(awaiting.map(|_| Order::decode(bytes)).transpose()?.filter(Order::is_awaiting_payment))
}

fn write_issue(issued: &mut Fields<'_>, issue: &Issue, stamped: u32) {
    issued.number(1, issue.first.get());
    issued.bytes(2, issue.paid_by.gateway.as_str());
    issued.bytes(3, issue.paid_by.payment_id.as_str());
    issued.place(4, issue.place);
    issued.number(5, issue.at.0);
    issued.number(6, stamped);
}

fn issue(
    what: &str,
    series: SeriesCode,
    quantity: Quantity,
    issued: &proto::Issued,
) -> Result<Issue, StorageError> {
    Ok(Issue {
        first: serial_range(what, series, issued.first_number, quantity)?.first,
        paid_by: payment_name(what, &issued.gateway, &issued.payment_id)?,
        place: Stored::load(&issued.place, what, "issued.place")?,
        at: LedgerTime(issued.at_ms),
    })
}

#[must_use]
pub fn meta_to_proto(meta: &LedgerMeta) -> proto::LedgerMeta {
    proto::LedgerMeta {
        applied: meta.applied,
        membership: meta.membership.clone(),
        digest: meta.digest.to_bytes().store(),
        audit_head: meta.audit_head.as_bytes().store(),
        cluster: super::cluster::record_to_proto(&meta.cluster),
    }
}

/// # Errors
/// [`StorageError::Corrupt`] if the digest, the audit head or a field of a token has the wrong
/// length.
pub(crate) fn meta_from_proto(meta: proto::LedgerMeta) -> Result<LedgerMeta, StorageError> {
    let digest = StateDigest::from_bytes(fixed_bytes("ledger meta", "digest", &meta.digest)?);
    let audit_head = AuditHash(fixed_bytes("ledger meta", "audit_head", &meta.audit_head)?);
    let cluster = super::cluster::record_from_proto(meta.cluster)?;
    Ok(LedgerMeta {
        applied: meta.applied,
        membership: meta.membership,
        digest,
        audit_head,
        cluster,
    })
}

#[must_use]
pub fn encode_meta(meta: &LedgerMeta) -> Vec<u8> {
    meta_to_proto(meta).encode_to_vec()
}

/// # Errors
/// As [`meta_from_proto`].
pub fn decode_meta(bytes: &[u8]) -> Result<LedgerMeta, StorageError> {
    meta_from_proto(message("ledger meta", bytes)?)
}
