//! Encoding of payments and their reversals and failed transfers.

use prost::Message as _;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::failure::FailedTransfer;
use stampede_domain::{
    LedgerTime, OrderId, Payment, PaymentId, Reversal, ReversalKind, ReversedPayment, Rupiah,
    SettlementReference,
};

use super::command::paid_amount;
use super::fields::Fields;
use super::reply::{payment_outcome, write_payment_outcome};
use super::{
    Encoding, checked, corrupt, message, order_id, order_id_bytes, payment_name, place,
    place_to_proto, required,
};
use crate::{StorageError, proto};

impl Encoding for Payment {
    fn write(&self, bytes: &mut Vec<u8>) {
        let mut record = Fields(bytes);
        record.bytes(1, self.name.gateway.as_str());
        record.bytes(2, self.name.payment_id.as_str());
        record.bytes(3, self.order.as_bytes());
        record.number(4, self.amount.as_idr());
        write_payment_outcome(&mut record, 5, &self.outcome);
        record.place(9, self.recorded);
        record.number(10, self.recorded_at.0);
        record.number(11, self.fee.as_idr());
        self.aliases.iter().for_each(|alias| record.bytes(12, alias.as_str()));
        self.reversals.iter().for_each(|reversal| record.message(13, &reversal_to_proto(reversal)));
        record.number(14, self.lost.as_idr());
        record.bytes(15, method_name(self.method));
        // These rare fields have the highest numbers, so prost can encode them as a second message.
        // Protobuf reads concatenated messages as one.
        if !(self.disputes.is_empty() && self.failures.is_empty() && self.paid_links.is_empty()) {
            let [disputes, paid_links] = [&self.disputes, &self.paid_links]
                .map(|all| all.iter().map(ToString::to_string).collect());
            let failures = self.failures.iter().map(failure_to_proto).collect();
            bytes.extend(
                proto::PaymentRecord { disputes, failures, paid_links, ..Default::default() }
                    .encode_to_vec(),
            );
        }
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "payment record";
        let record: proto::PaymentRecord = message(what, bytes)?;
        let outcome = payment_outcome(
            what,
            record.outcome,
            &record.series_code,
            record.first_number,
            record.quantity,
        )?;
        if record.fee_idr >= record.amount_idr.max(1) {
            return Err(corrupt(
                what,
                format_args!("fee_idr is {} of {}", record.fee_idr, record.amount_idr),
            ));
        }
        let references = |all: &[String]| {
            all.iter()
                .map(|it| checked(what, "reference", SettlementReference::new(it)))
                .collect::<Result<_, _>>()
        };
        Ok(Payment {
            name: payment_name(what, &record.gateway, &record.payment_id)?,
            order: order_id(what, &record.order_id)?,
            amount: paid_amount(what, record.amount_idr)?,
            outcome,
            recorded: place(what, "recorded", record.recorded)?,
            recorded_at: LedgerTime(record.recorded_at_ms),
            fee: Rupiah::from_idr(record.fee_idr),
            aliases: payment_ids(what, "aliases", &record.aliases)?,
            reversals: record
                .reversals
                .iter()
                .map(reversal_from_proto)
                .collect::<Result<_, _>>()?,
            lost: Rupiah::from_idr(record.lost_idr),
            method: method(what, &record.method)?,
            disputes: references(&record.disputes)?,
            paid_links: references(&record.paid_links)?,
            failures: record.failures.iter().map(failure_from_proto).collect::<Result<_, _>>()?,
        })
    }
}

/// The field of a `PaymentRecord` that names its order.
#[derive(prost::Message)]
struct OrderField {
    #[prost(bytes = "vec", tag = "3")]
    order_id: Vec<u8>,
}

/// Decodes only the id of the order that a payment is for.
pub(crate) fn decode_order_of_payment(bytes: &[u8]) -> Result<OrderId, StorageError> {
    let what = "payment record";
    order_id(what, &message::<OrderField>(what, bytes)?.order_id)
}

pub(super) fn method_name(method: Option<PaymentMethod>) -> &'static str {
    method.map(PaymentMethod::name).unwrap_or_default()
}

pub(super) fn method(what: &str, name: &str) -> Result<Option<PaymentMethod>, StorageError> {
    let unknown = |_| corrupt(what, format_args!("method {name:?} is unknown"));
    (!name.is_empty()).then(|| name.parse().map_err(unknown)).transpose()
}

pub(super) fn failure_to_proto(failure: &FailedTransfer) -> proto::FailedTransfer {
    proto::FailedTransfer {
        reference: failure.reference.to_string(),
        reversal: failure.reversal.as_ref().map(reversal_to_proto),
        amount_idr: failure.amount.as_idr(),
        made_due_idr: failure.made_due.as_idr(),
        newly_owed_idr: failure.newly_owed.as_idr(),
        place: Some(place_to_proto(failure.place)),
        at_ms: failure.at.0,
    }
}

pub(super) fn failure_from_proto(
    failure: &proto::FailedTransfer,
) -> Result<FailedTransfer, StorageError> {
    let what = "failed transfer";
    Ok(FailedTransfer {
        reference: checked(what, "reference", SettlementReference::new(&failure.reference))?,
        reversal: failure.reversal.as_ref().map(reversal_from_proto).transpose()?,
        amount: Rupiah::from_idr(failure.amount_idr),
        made_due: Rupiah::from_idr(failure.made_due_idr),
        newly_owed: Rupiah::from_idr(failure.newly_owed_idr),
        place: place(what, "place", failure.place)?,
        at: LedgerTime(failure.at_ms),
    })
}

pub(super) fn payment_ids(
    what: &str,
    field: &str,
    ids: &[String],
) -> Result<Vec<PaymentId>, StorageError> {
    ids.iter().map(|id| checked(what, field, PaymentId::new(id))).collect()
}

pub(super) const fn reversal_kind(is_chargeback: bool) -> ReversalKind {
    if is_chargeback { ReversalKind::Chargeback } else { ReversalKind::Refund }
}

fn reversal_to_proto(reversal: &Reversal) -> proto::Reversal {
    proto::Reversal {
        reference: reversal.reference.to_string(),
        is_chargeback: reversal.kind == ReversalKind::Chargeback,
        amount_idr: reversal.amount.as_idr(),
        refund_part_idr: reversal.refund_part.as_idr(),
        settles_refund: reversal.settles_refund,
        stamps_voided: reversal.stamps_voided,
        voids_order: reversal.voids_order,
        loss_idr: reversal.loss.as_idr(),
        place: Some(place_to_proto(reversal.place)),
        at_ms: reversal.at.0,
    }
}

fn reversal_from_proto(reversal: &proto::Reversal) -> Result<Reversal, StorageError> {
    let what = "reversal";
    Ok(Reversal {
        reference: checked(what, "reference", SettlementReference::new(&reversal.reference))?,
        kind: reversal_kind(reversal.is_chargeback),
        amount: paid_amount(what, reversal.amount_idr)?,
        refund_part: Rupiah::from_idr(reversal.refund_part_idr),
        settles_refund: reversal.settles_refund,
        stamps_voided: reversal.stamps_voided,
        voids_order: reversal.voids_order,
        loss: Rupiah::from_idr(reversal.loss_idr),
        place: place(what, "place", reversal.place)?,
        at: LedgerTime(reversal.at_ms),
    })
}

pub(super) fn reversed_to_proto(reversed: &ReversedPayment) -> proto::PaymentReversed {
    proto::PaymentReversed {
        gateway: reversed.payment.gateway.to_string(),
        payment_id: reversed.payment.payment_id.to_string(),
        order_id: order_id_bytes(reversed.order),
        reversal: Some(reversal_to_proto(&reversed.reversal)),
    }
}

pub(super) fn reversed_from_proto(
    reversed: &proto::PaymentReversed,
) -> Result<ReversedPayment, StorageError> {
    let what = "reversed payment";
    Ok(ReversedPayment {
        payment: payment_name(what, &reversed.gateway, &reversed.payment_id)?,
        order: order_id(what, &reversed.order_id)?,
        reversal: reversal_from_proto(required(what, "reversal", reversed.reversal.as_ref())?)?,
    })
}
