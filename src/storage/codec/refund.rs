//! Encoding of refunds and void policies.

use stampede_domain::{LedgerTime, Policy, Refund, RefundReason, Rupiah};

use super::command::{paid_amount, policy_terms};
use super::payout::{
    payout_from_proto, payout_to_proto, settlement_from_proto, settlement_to_proto,
};
use super::{
    Encoding, append, corrupt, message, order_id, order_id_bytes, payment_name, place,
    place_to_proto,
};
use crate::{StorageError, proto};

impl Encoding for Refund {
    fn write(&self, bytes: &mut Vec<u8>) {
        let reason = match self.reason {
            RefundReason::OrderUnknown => proto::RefundReason::OrderUnknown,
            RefundReason::OrderCancelled => proto::RefundReason::OrderCancelled,
            RefundReason::OrderVoided => proto::RefundReason::OrderVoided,
            RefundReason::AlreadyPaid => proto::RefundReason::AlreadyPaid,
            RefundReason::WrongAmount => proto::RefundReason::WrongAmount,
            RefundReason::NoStock => proto::RefundReason::NoStock,
            RefundReason::Void => proto::RefundReason::Void,
            RefundReason::SellerFault => proto::RefundReason::SellerFault,
            RefundReason::ReversalUndone => proto::RefundReason::ReversalUndone,
        };
        let record = proto::RefundRecord {
            gateway: self.payment.gateway.as_str().to_owned(),
            payment_id: self.payment.payment_id.as_str().to_owned(),
            order_id: order_id_bytes(self.order),
            amount_idr: self.amount.as_idr(),
            reason: reason.into(),
            due: Some(place_to_proto(self.due)),
            due_at_ms: self.due_at.0,
            settled: self.settled.as_ref().map(settlement_to_proto),
            returned_idr: self.returned.as_idr(),
            payout: payout_to_proto(&self.payout),
        };
        append(bytes, &record);
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "refund record";
        let record: proto::RefundRecord = message(what, bytes)?;
        let reason =
            proto::RefundReason::try_from(record.reason).map_err(|error| corrupt(what, error))?;
        let reason = match reason {
            proto::RefundReason::Unspecified => return Err(corrupt(what, "reason is missing")),
            proto::RefundReason::OrderUnknown => RefundReason::OrderUnknown,
            proto::RefundReason::OrderCancelled => RefundReason::OrderCancelled,
            proto::RefundReason::OrderVoided => RefundReason::OrderVoided,
            proto::RefundReason::AlreadyPaid => RefundReason::AlreadyPaid,
            proto::RefundReason::WrongAmount => RefundReason::WrongAmount,
            proto::RefundReason::NoStock => RefundReason::NoStock,
            proto::RefundReason::Void => RefundReason::Void,
            proto::RefundReason::SellerFault => RefundReason::SellerFault,
            proto::RefundReason::ReversalUndone => RefundReason::ReversalUndone,
        };
        Ok(Refund {
            payment: payment_name(what, &record.gateway, &record.payment_id)?,
            order: order_id(what, &record.order_id)?,
            amount: paid_amount(what, record.amount_idr)?,
            reason,
            due: place(what, "due", record.due)?,
            due_at: LedgerTime(record.due_at_ms),
            settled: record
                .settled
                .as_ref()
                .map(|settled| settlement_from_proto(what, settled))
                .transpose()?,
            returned: Rupiah::from_idr(record.returned_idr),
            payout: record.payout.as_ref().map(payout_from_proto).transpose()?.unwrap_or_default(),
        })
    }
}

impl Encoding for Policy {
    fn write(&self, bytes: &mut Vec<u8>) {
        let record = proto::PolicyRecord {
            version: self.terms.version(),
            void_refund_percent: self.terms.void_refund_percent().get(),
            void_window_ms: self.terms.void_window_ms(),
            set: Some(place_to_proto(self.set)),
            set_at_ms: self.set_at.0,
        };
        append(bytes, &record);
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "policy record";
        let record: proto::PolicyRecord = message(what, bytes)?;
        let proto::PolicyRecord { version, void_refund_percent, void_window_ms, set, set_at_ms } =
            record;
        let terms =
            policy_terms(what, &proto::SetPolicy { version, void_refund_percent, void_window_ms })?;
        Ok(Policy { terms, set: place(what, "set", set)?, set_at: LedgerTime(set_at_ms) })
    }
}
