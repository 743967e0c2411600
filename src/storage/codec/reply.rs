//! Encoding of the ledger's replies, for audit records and for responses between peers.

use stampede_domain::{Outcome, PaymentOutcome, Quantity, Refusal, Reply, SerialRange, SeriesCode};

use super::fields::Fields;
use super::stamping::write_serial;
use super::values::serial_range;
use super::{Stored, checked, corrupt};
use crate::proto::reply::Outcome as Kind;
use crate::{StorageError, proto};

const WHAT: &str = "reply";

#[must_use]
pub fn reply_to_proto(reply: &Reply) -> proto::Reply {
    reply.store()
}

/// # Errors
/// [`StorageError::Corrupt`] names the invalid field.
pub fn reply_from_proto(reply: &proto::Reply) -> Result<Reply, StorageError> {
    Stored::load(reply, WHAT, "")
}

stored! {
    Reply as proto::Reply { place, replayed, outcome }
}

stored_variants! {
    Outcome as Kind {
        SeriesOpened {},
        SeriesStateSet {},
        OrderPlaced { amount: amount_idr, expires_at: expires_at_ms },
        PaymentRecorded(0),
        PaymentReversed(0),
        EntryCorrected(0),
        Recovery(0),
        Refund(0),
        OrderCancelled {},
        OrderVoided { refund: refund_idr },
        DocumentStamped { series: series_code, number },
        StampedFromAccount { order: order_id, series: series_code, number },
        SealRecorded { count },
        PortalUpdated {},
        RefundSettled {},
        PolicySet {},
        OrdersExpired { count },
        RestoreRecorded {},
        SerialsSkipped(0),
        SerialKeyRotated {},
        Refused(0),
    }
}

/// Appends the same bytes as encoding the result of [`reply_to_proto`]. The common replies are
/// written directly, which saves building the message.
pub(super) fn write_reply(parent: &mut Fields<'_>, field: u8, reply: &Reply) {
    let head = |fields: &mut Fields<'_>| {
        fields.place(1, reply.place);
        fields.number(2, reply.replayed);
    };
    match &reply.outcome {
        Outcome::OrderPlaced { amount, expires_at } => parent.nested(field, |fields| {
            head(fields);
            fields.nested(4, |placed| {
                placed.number(1, amount.as_idr());
                placed.number(2, expires_at.0);
            });
        }),
        Outcome::PaymentRecorded(outcome) => parent.nested(field, |fields| {
            head(fields);
            fields.nested(5, |recorded| write_payment_outcome(recorded, 1, outcome));
        }),
        Outcome::DocumentStamped { series, number } => parent.nested(field, |fields| {
            head(fields);
            fields.nested(10, |stamped| write_serial(stamped, 1, *series, *number));
        }),
        Outcome::StampedFromAccount { order, series, number } => parent.nested(field, |fields| {
            head(fields);
            fields.nested(17, |stamped| {
                stamped.bytes(1, order.as_bytes());
                write_serial(stamped, 2, *series, *number);
            });
        }),
        Outcome::SeriesOpened
        | Outcome::OrderCancelled
        | Outcome::OrderVoided { .. }
        | Outcome::RefundSettled
        | Outcome::PolicySet
        | Outcome::OrdersExpired { .. }
        | Outcome::RestoreRecorded
        | Outcome::SerialsSkipped(_)
        | Outcome::SeriesStateSet
        | Outcome::SerialKeyRotated
        | Outcome::Refused(_)
        | Outcome::PaymentReversed(_)
        | Outcome::EntryCorrected(_)
        | Outcome::Recovery(_)
        | Outcome::Refund(_)
        | Outcome::SealRecorded { .. }
        | Outcome::PortalUpdated => parent.message(field, &reply_to_proto(reply)),
    }
}

/// Appends the four fields of a `PaymentRecorded`, numbered from `first`.
pub(super) fn write_payment_outcome(fields: &mut Fields<'_>, first: u8, outcome: &PaymentOutcome) {
    let (outcome, serials) = payment_outcome_to_proto(outcome);
    fields.number(first, i32::from(outcome).unsigned_abs());
    if let Some(serials) = serials {
        fields.bytes(first + 1, serials.series.as_bytes());
        fields.number(first + 2, serials.first.get());
        fields.number(first + 3, serials.quantity.get());
    }
}

impl Stored<proto::PaymentRecorded> for PaymentOutcome {
    fn store(&self) -> proto::PaymentRecorded {
        let (outcome, serials) = payment_outcome_to_proto(self);
        proto::PaymentRecorded {
            outcome: outcome.into(),
            series_code: serials.map(|serials| serials.series).store(),
            first_number: serials.map(|serials| serials.first.get()).unwrap_or_default(),
            quantity: serials.map(|serials| serials.quantity.get()).unwrap_or_default(),
        }
    }

    fn load(stored: &proto::PaymentRecorded, what: &str, _: &str) -> Result<Self, StorageError> {
        let proto::PaymentRecorded { outcome, series_code, first_number, quantity } = stored;
        payment_outcome(what, *outcome, series_code, *first_number, *quantity)
    }
}

fn payment_outcome_to_proto(
    outcome: &PaymentOutcome,
) -> (proto::PaymentOutcome, Option<&SerialRange>) {
    match outcome {
        PaymentOutcome::Applied(serials) => (proto::PaymentOutcome::Applied, Some(serials)),
        PaymentOutcome::OrderUnknown => (proto::PaymentOutcome::OrderUnknown, None),
        PaymentOutcome::OrderCancelled => (proto::PaymentOutcome::OrderCancelled, None),
        PaymentOutcome::OrderVoided => (proto::PaymentOutcome::OrderVoided, None),
        PaymentOutcome::AlreadyPaid => (proto::PaymentOutcome::AlreadyPaid, None),
        PaymentOutcome::WrongAmount => (proto::PaymentOutcome::WrongAmount, None),
        PaymentOutcome::NoStock => (proto::PaymentOutcome::NoStock, None),
    }
}

/// Decodes a payment's outcome, and checks that only an applied payment has stamps.
pub(super) fn payment_outcome(
    what: &str,
    outcome: i32,
    series_code: &str,
    first_number: u64,
    quantity: u32,
) -> Result<PaymentOutcome, StorageError> {
    let outcome = proto::PaymentOutcome::try_from(outcome).map_err(|error| corrupt(what, error))?;
    Ok(match outcome {
        proto::PaymentOutcome::Unspecified => return Err(corrupt(what, "outcome is missing")),
        proto::PaymentOutcome::Applied => {
            let series = checked(what, "series_code", SeriesCode::new(series_code))?;
            let quantity = checked(what, "quantity", Quantity::new(quantity))?;
            PaymentOutcome::Applied(serial_range(what, series, first_number, quantity)?)
        }
        _ if !series_code.is_empty() || first_number != 0 || quantity != 0 => {
            return Err(corrupt(what, "has stamps, but is a refund due"));
        }
        proto::PaymentOutcome::OrderUnknown => PaymentOutcome::OrderUnknown,
        proto::PaymentOutcome::OrderCancelled => PaymentOutcome::OrderCancelled,
        proto::PaymentOutcome::OrderVoided => PaymentOutcome::OrderVoided,
        proto::PaymentOutcome::AlreadyPaid => PaymentOutcome::AlreadyPaid,
        proto::PaymentOutcome::WrongAmount => PaymentOutcome::WrongAmount,
        proto::PaymentOutcome::NoStock => PaymentOutcome::NoStock,
    })
}

/// Fields that a `*_REUSED` refusal can name.
const FIELDS: [&str; 20] = [
    "first_number",
    "capacity",
    "face_value_idr",
    "payment_window_ms",
    "key_check",
    "account_id",
    "series_code",
    "quantity",
    "order_id",
    "amount_idr",
    "reference",
    "void_refund_percent",
    "void_window_ms",
    "terms",
    "floor",
    "fee_idr",
    "kind",
    "payment_id",
    "reason",
    "document_sha256",
];

impl Stored<proto::Refused> for Refusal {
    fn store(&self) -> proto::Refused {
        proto::Refused {
            reason: self.reason().to_owned(),
            field: self.field().unwrap_or_default().to_owned(),
        }
    }

    fn load(refused: &proto::Refused, what: &str, _: &str) -> Result<Self, StorageError> {
        let known = Self::of_reason(&refused.reason, "");
        let refusal = known
            .ok_or_else(|| corrupt(what, format_args!("unknown reason {:?}", refused.reason)))?;
        if refusal.field().is_none() {
            return Ok(refusal);
        }
        let mut fields = FIELDS.into_iter().chain([Self::CORRECTION_FIELD]);
        let known = fields.find(|field| *field == refused.field);
        let field = known
            .ok_or_else(|| corrupt(what, format_args!("unknown field {:?}", refused.field)))?;
        Ok(Self::of_reason(&refused.reason, field).expect("the reason is known"))
    }
}

#[cfg(test)]
mod tests {
    use std::iter::successors;

    use stampede_domain::{LedgerTime, Place, Rupiah, SerialGap, StampNumber};

    use super::*;

    // Each function maps a variant to the next one, so a new variant does not compile until it is
    // covered here.

    fn payment_outcome_after(outcome: Option<&PaymentOutcome>) -> Option<PaymentOutcome> {
        Some(match outcome {
            None => PaymentOutcome::Applied(SerialRange {
                series: SeriesCode::new("A24").expect("three of base 32"),
                first: StampNumber::new(7).expect("in range"),
                quantity: Quantity::new(3).expect("in range"),
            }),
            Some(PaymentOutcome::Applied(_)) => PaymentOutcome::OrderUnknown,
            Some(PaymentOutcome::OrderUnknown) => PaymentOutcome::OrderCancelled,
            Some(PaymentOutcome::OrderCancelled) => PaymentOutcome::OrderVoided,
            Some(PaymentOutcome::OrderVoided) => PaymentOutcome::AlreadyPaid,
            Some(PaymentOutcome::AlreadyPaid) => PaymentOutcome::WrongAmount,
            Some(PaymentOutcome::WrongAmount) => PaymentOutcome::NoStock,
            Some(PaymentOutcome::NoStock) => return None,
        })
    }

    fn outcome_after(outcome: Option<&Outcome>) -> Option<Outcome> {
        Some(match outcome {
            None => Outcome::SeriesOpened,
            Some(Outcome::SeriesOpened) => Outcome::SeriesStateSet,
            Some(Outcome::SeriesStateSet) => Outcome::OrderPlaced {
                amount: Rupiah::from_idr(20_000),
                expires_at: LedgerTime(1_725_498_000_000),
            },
            Some(Outcome::OrderPlaced { .. }) => Outcome::OrderCancelled,
            Some(Outcome::OrderCancelled) => {
                Outcome::OrderVoided { refund: Rupiah::from_idr(15_000) }
            }
            Some(Outcome::OrderVoided { .. }) => Outcome::DocumentStamped {
                series: SeriesCode::new("A24").expect("three of base 32"),
                number: StampNumber::new(7).expect("in range"),
            },
            Some(&Outcome::DocumentStamped { series, number }) => Outcome::StampedFromAccount {
                order: stampede_domain::OrderId::from_bytes([3; 16]),
                series,
                number,
            },
            Some(Outcome::StampedFromAccount { .. }) => Outcome::SealRecorded { count: 2 },
            Some(Outcome::SealRecorded { .. }) => Outcome::PortalUpdated,
            Some(Outcome::PortalUpdated) => Outcome::RefundSettled,
            Some(Outcome::RefundSettled) => Outcome::PolicySet,
            Some(Outcome::PolicySet) => Outcome::OrdersExpired { count: 5 },
            Some(Outcome::OrdersExpired { .. }) => Outcome::RestoreRecorded,
            Some(Outcome::RestoreRecorded) => {
                Outcome::SerialsSkipped(SerialGap { first: 7, end: 90 })
            }
            Some(Outcome::SerialsSkipped(_)) => Outcome::SerialKeyRotated,
            Some(Outcome::SerialKeyRotated) => {
                Outcome::PaymentRecorded(payment_outcome_after(None)?)
            }
            Some(Outcome::PaymentRecorded(outcome)) => {
                Outcome::PaymentRecorded(payment_outcome_after(Some(outcome))?)
            }
            Some(Outcome::Refused(_)) => return None,
            // These outcomes are skipped here, because `tests/storage/golden.rs` round-trips them.
            Some(
                Outcome::PaymentReversed(_)
                | Outcome::EntryCorrected(_)
                | Outcome::Recovery(_)
                | Outcome::Refund(_),
            ) => {
                return None;
            }
        })
    }

    #[test]
    fn every_reply_round_trips() {
        let outcomes = successors(outcome_after(None), |outcome| outcome_after(Some(outcome)));
        let refusals = FIELDS.into_iter().flat_map(Refusal::all).map(Outcome::Refused);
        for (outcome, offset) in outcomes.chain(refusals).zip(0..) {
            let reply =
                Reply { place: Place { log_index: 9, offset }, replayed: offset % 2 == 1, outcome };
            let mut written = Vec::new();
            write_reply(&mut Fields(&mut written), 2, &reply);
            let mut generated = Vec::new();
            Fields(&mut generated).message(2, &reply_to_proto(&reply));
            assert_eq!(written, generated);
            assert_eq!(reply_from_proto(&reply_to_proto(&reply)), Ok(reply));
        }
    }

    fn refusal(stored: &proto::Refused) -> Result<Refusal, StorageError> {
        Refusal::load(stored, WHAT, "refused")
    }

    #[test]
    fn repeat_of_a_corrected_entry_is_stored_as_a_reused_id() {
        for (repeat, reason) in [
            (Refusal::PaymentCorrected, "PAYMENT_ID_REUSED"),
            (Refusal::SettlementCorrected, "REFUND_REUSED"),
        ] {
            let place = Place { log_index: 9, offset: 0 };
            let reply = Reply { place, replayed: false, outcome: Outcome::Refused(repeat) };
            let stored = proto::Refused { reason: reason.into(), field: "correction".into() };

            assert_eq!(refusal(&stored), Ok(repeat));
            assert_eq!(reply_to_proto(&reply).outcome, Some(Kind::Refused(stored)));
        }
    }

    #[test]
    fn unknown_reason_or_field_is_rejected() {
        let refused = |reason: &str, field: &str| proto::Refused {
            reason: reason.to_owned(),
            field: field.to_owned(),
        };
        assert!(refusal(&refused("OUT_OF_PAPER", "")).is_err());
        assert!(refusal(&refused("ORDER_ID_REUSED", "")).is_err());
        assert!(refusal(&refused("ORDER_ID_REUSED", "colour")).is_err());
        assert!(reply_from_proto(&proto::Reply::default()).is_err());
    }
}
