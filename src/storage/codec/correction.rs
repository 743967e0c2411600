//! Encoding of corrections.
//!
//! The record has no field for the kind of the wrong entry. A payment has its outcome. Of the other
//! two kinds, only a second transfer has a loss.

use stampede_domain::{
    Correction, CorrectionReason, LedgerTime, PaymentName, Place, Rupiah, Undone,
};

use super::command::paid_amount;
use super::reply::{recorded_from_proto, recorded_to_proto};
use super::{
    Encoding, append, checked, message, order_id, order_id_bytes, payment_name, place,
    place_to_proto, required,
};
use crate::{StorageError, proto};

const WHAT: &str = "correction";

impl Encoding for Correction {
    fn write(&self, bytes: &mut Vec<u8>) {
        append(bytes, &correction_to_proto(self));
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        correction_from_proto(&message(WHAT, bytes)?)
    }
}

pub(super) fn correction_to_proto(correction: &Correction) -> proto::CorrectionRecord {
    proto::CorrectionRecord {
        request: Some(request_to_proto(&correction.payment, correction.entry, &correction.reason)),
        payment: match &correction.undone {
            Undone::Payment(outcome) => Some(recorded_to_proto(outcome)),
            Undone::Settlement | Undone::SecondTransfer => None,
        },
        order_id: order_id_bytes(correction.order),
        amount_idr: correction.amount.as_idr(),
        stamps_voided: correction.stamps_voided,
        voids_order: correction.voids_order,
        loss_idr: correction.loss.as_idr(),
        place: Some(place_to_proto(correction.place)),
        at_ms: correction.at.0,
    }
}

pub(super) fn correction_from_proto(
    record: &proto::CorrectionRecord,
) -> Result<Correction, StorageError> {
    let (payment, entry, reason) =
        request_from_proto(required(WHAT, "request", record.request.as_ref())?)?;
    let undone = match &record.payment {
        Some(recorded) => Undone::Payment(recorded_from_proto(WHAT, recorded)?),
        None if record.loss_idr > 0 => Undone::SecondTransfer,
        None => Undone::Settlement,
    };

    Ok(Correction {
        entry,
        undone,
        payment,
        order: order_id(WHAT, &record.order_id)?,
        amount: paid_amount(WHAT, record.amount_idr)?,
        reason,
        stamps_voided: record.stamps_voided,
        voids_order: record.voids_order,
        loss: Rupiah::from_idr(record.loss_idr),
        place: place(WHAT, "place", record.place)?,
        at: LedgerTime(record.at_ms),
    })
}

pub(super) fn request_to_proto(
    payment: &PaymentName,
    entry: Place,
    reason: &CorrectionReason,
) -> proto::CorrectEntry {
    proto::CorrectEntry {
        gateway: payment.gateway.to_string(),
        payment_id: payment.payment_id.to_string(),
        entry: Some(place_to_proto(entry)),
        reason: reason.to_string(),
    }
}

pub(super) fn request_from_proto(
    request: &proto::CorrectEntry,
) -> Result<(PaymentName, Place, CorrectionReason), StorageError> {
    Ok((
        payment_name(WHAT, &request.gateway, &request.payment_id)?,
        place(WHAT, "entry", request.entry)?,
        checked(WHAT, "reason", CorrectionReason::new(&request.reason))?,
    ))
}

#[cfg(test)]
mod tests {
    use stampede_domain::{OrderId, PaymentOutcome};

    use super::*;

    #[test]
    fn kind_is_stored_as_an_outcome_and_a_loss() {
        let payment = Undone::Payment(PaymentOutcome::WrongAmount);
        for (undone, has_outcome, loss_idr) in [
            (payment.clone(), true, 0),
            (payment, true, 20_000),
            (Undone::Settlement, false, 0),
            (Undone::SecondTransfer, false, 20_000),
        ] {
            let correction = Correction {
                entry: Place { log_index: 7, offset: 0 },
                undone,
                payment: payment_name(WHAT, "midtrans", "p").unwrap(),
                order: OrderId::from_bytes([7; 16]),
                amount: Rupiah::from_idr(20_000),
                reason: CorrectionReason::new("wrong").unwrap(),
                stamps_voided: 0,
                voids_order: false,
                loss: Rupiah::from_idr(loss_idr),
                place: Place { log_index: 9, offset: 0 },
                at: LedgerTime(5),
            };

            let record = correction_to_proto(&correction);
            assert_eq!((record.payment.is_some(), record.loss_idr), (has_outcome, loss_idr));
            assert_eq!(correction_from_proto(&record), Ok(correction));
        }
    }
}
