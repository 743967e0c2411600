//! Encoding of corrections.
//!
//! The record has no field for the kind of the wrong entry. A payment has its outcome. Of the other
//! two kinds, only a second transfer has a loss.

use stampede_domain::{Correction, Undone};

use super::values::{paid, payment_name};
use super::{Stored, required};
use crate::{StorageError, proto};

const WHAT: &str = "correction";

encoding!(Correction as proto::CorrectionRecord, "correction");

impl Stored<proto::CorrectionRecord> for Correction {
    fn store(&self) -> proto::CorrectionRecord {
        proto::CorrectionRecord {
            request: Some(proto::CorrectEntry {
                gateway: self.payment.gateway.store(),
                payment_id: self.payment.payment_id.store(),
                entry: self.entry.store(),
                reason: self.reason.store(),
            }),
            payment: match &self.undone {
                Undone::Payment(outcome) => Some(outcome.store()),
                Undone::Settlement | Undone::SecondTransfer => None,
            },
            order_id: self.order.store(),
            amount_idr: self.amount.store(),
            stamps_voided: self.stamps_voided,
            voids_order: self.voids_order,
            loss_idr: self.loss.store(),
            place: self.place.store(),
            at_ms: self.at.store(),
        }
    }

    fn load(record: &proto::CorrectionRecord, _: &str, _: &str) -> Result<Self, StorageError> {
        let request = required(WHAT, "request", record.request.as_ref())?;
        Ok(Self {
            payment: payment_name(WHAT, &request.gateway, &request.payment_id)?,
            entry: load!(WHAT, request.entry)?,
            reason: load!(WHAT, request.reason)?,
            undone: match load!(WHAT, record.payment)? {
                Some(outcome) => Undone::Payment(outcome),
                None if record.loss_idr > 0 => Undone::SecondTransfer,
                None => Undone::Settlement,
            },
            order: load!(WHAT, record.order_id)?,
            amount: paid::load(&record.amount_idr, WHAT, "amount_idr")?,
            stamps_voided: record.stamps_voided,
            voids_order: record.voids_order,
            loss: load!(WHAT, record.loss_idr)?,
            place: load!(WHAT, record.place)?,
            at: load!(WHAT, record.at_ms)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::{CorrectionReason, LedgerTime, OrderId, PaymentOutcome, Place, Rupiah};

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

            let record: proto::CorrectionRecord = correction.store();
            assert_eq!((record.payment.is_some(), record.loss_idr), (has_outcome, loss_idr));
            assert_eq!(Correction::load(&record, WHAT, ""), Ok(correction));
        }
    }
}
