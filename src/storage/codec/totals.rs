//! Encoding of the ledger's running totals.

use stampede_domain::serial_keys::KeyRotation;
use stampede_domain::{LedgerTime, OutageHold, PaymentCounts, Rupiah, Totals};

use super::{Encoding, append, corrupt, fixed_bytes, message, place, place_to_proto};
use crate::{StorageError, proto};

impl Encoding for Totals {
    fn write(&self, bytes: &mut Vec<u8>) {
        let record = proto::TotalsRecord {
            orders_awaiting_payment: self.orders_awaiting_payment,
            orders_issued: self.orders_issued,
            orders_cancelled: self.orders_cancelled,
            orders_expired: self.orders_expired,
            orders_voided: self.orders_voided,
            serials_issued: self.serials_issued,
            serials_voided: self.serials_voided,
            stampings: self.stampings,
            payments_applied: self.payments.applied,
            payments_order_unknown: self.payments.order_unknown,
            payments_order_cancelled: self.payments.order_cancelled,
            payments_order_voided: self.payments.order_voided,
            payments_already_paid: self.payments.already_paid,
            payments_wrong_amount: self.payments.wrong_amount,
            payments_no_stock: self.payments.no_stock,
            refunds: self.refunds,
            refunds_settled: self.refunds_settled,
            received_idr: self.received.as_idr(),
            issued_ever_idr: self.issued_ever.as_idr(),
            voided_value_idr: self.voided_value.as_idr(),
            held_idr: self.held.as_idr(),
            due_ever_idr: self.due_ever.as_idr(),
            refunded_idr: self.refunded.as_idr(),
            policy_version: self.policy_version,
            ledger_time_ms: self.ledger_time.0,
            restored_at_index: self.restored_at_index,
            key_rotations: self.key_rotations.iter().map(rotation_to_proto).collect(),
            origin: super::command::origin_to_proto(self.origin),
            fees_idr: self.fees.as_idr(),
            reversed_idr: self.reversed.as_idr(),
            lost_idr: self.lost.as_idr(),
            reversals: self.reversals,
            corrections: self.corrections,
            recovery: super::recovery::state_to_proto(&self.recovery),
            payouts: super::payout::totals_to_proto(&self.payouts),
            longest_hold: hold_to_proto(self.outage_holds[0]),
            latest_hold: hold_to_proto(self.outage_holds[1]),
        };
        append(bytes, &record);
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "totals record";
        let record: proto::TotalsRecord = message(what, bytes)?;
        // Totals are first written when there is something to count.
        if record == proto::TotalsRecord::default() {
            return Err(corrupt(what, "all fields are zero"));
        }
        // `Totals::refunds_due` subtracts the settled refunds from all refunds, which must not
        // underflow.
        if record.refunds_settled > record.refunds {
            let cause =
                format_args!("{} refunds settled of {}", record.refunds_settled, record.refunds);
            return Err(corrupt(what, cause));
        }
        Ok(Totals {
            orders_awaiting_payment: record.orders_awaiting_payment,
            orders_issued: record.orders_issued,
            orders_cancelled: record.orders_cancelled,
            orders_expired: record.orders_expired,
            orders_voided: record.orders_voided,
            serials_issued: record.serials_issued,
            serials_voided: record.serials_voided,
            stampings: record.stampings,
            payments: PaymentCounts {
                applied: record.payments_applied,
                order_unknown: record.payments_order_unknown,
                order_cancelled: record.payments_order_cancelled,
                order_voided: record.payments_order_voided,
                already_paid: record.payments_already_paid,
                wrong_amount: record.payments_wrong_amount,
                no_stock: record.payments_no_stock,
            },
            refunds: record.refunds,
            refunds_settled: record.refunds_settled,
            received: Rupiah::from_idr(record.received_idr),
            issued_ever: Rupiah::from_idr(record.issued_ever_idr),
            voided_value: Rupiah::from_idr(record.voided_value_idr),
            held: Rupiah::from_idr(record.held_idr),
            due_ever: Rupiah::from_idr(record.due_ever_idr),
            refunded: Rupiah::from_idr(record.refunded_idr),
            policy_version: record.policy_version,
            ledger_time: LedgerTime(record.ledger_time_ms),
            restored_at_index: record.restored_at_index,
            key_rotations: record
                .key_rotations
                .iter()
                .map(rotation_from_proto)
                .collect::<Result<_, _>>()?,
            origin: super::command::origin_from_proto(what, &record.origin)?,
            fees: Rupiah::from_idr(record.fees_idr),
            reversed: Rupiah::from_idr(record.reversed_idr),
            lost: Rupiah::from_idr(record.lost_idr),
            reversals: record.reversals,
            corrections: record.corrections,
            recovery: super::recovery::state_from_proto(record.recovery.as_ref())?,
            payouts: record
                .payouts
                .as_ref()
                .map(super::payout::totals_from_proto)
                .transpose()?
                .unwrap_or_default(),
            outage_holds: [record.longest_hold, record.latest_hold].map(hold_from_proto),
        })
    }
}

fn hold_to_proto(hold: OutageHold) -> Option<proto::OutageHold> {
    (hold != OutageHold::default())
        .then_some(proto::OutageHold { placed_by_ms: hold.placed_by.0, until_ms: hold.until.0 })
}

fn hold_from_proto(hold: Option<proto::OutageHold>) -> OutageHold {
    let proto::OutageHold { placed_by_ms, until_ms } = hold.unwrap_or_default();
    OutageHold { placed_by: LedgerTime(placed_by_ms), until: LedgerTime(until_ms) }
}

fn rotation_to_proto(rotation: &KeyRotation) -> proto::KeyRotation {
    proto::KeyRotation {
        from_key_check: bytes::Bytes::copy_from_slice(&rotation.from),
        to_key_check: bytes::Bytes::copy_from_slice(&rotation.to),
        place: Some(place_to_proto(rotation.place)),
    }
}

fn rotation_from_proto(rotation: &proto::KeyRotation) -> Result<KeyRotation, StorageError> {
    let what = "key rotation";
    Ok(KeyRotation {
        from: fixed_bytes(what, "from_key_check", &rotation.from_key_check)?,
        to: fixed_bytes(what, "to_key_check", &rotation.to_key_check)?,
        place: place(what, "place", rotation.place)?,
    })
}
