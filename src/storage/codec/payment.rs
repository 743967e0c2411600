//! Encoding of payments and their reversals and failed transfers.

use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::failure::FailedTransfer;
use stampede_domain::{
    OrderId, Payment, PaymentName, Reversal, ReversalKind, ReversedAmount, ReversedPayment,
};

use super::fields::Fields;
use super::reply::{payment_outcome, write_payment_outcome};
use super::values::{paid, payment_name};
use super::{Encoding, Stored, append, corrupt, fixed_bytes, message};
use crate::proto::{reverse_payment, stated_amount};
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
        for reversal in &self.reversals {
            record.message::<proto::Reversal>(13, &reversal.store());
        }
        record.number(14, self.lost.as_idr());
        record.bytes(15, self.method.map(PaymentMethod::name).unwrap_or_default());
        // These rare fields have the highest numbers, so prost can encode them as a second message.
        // Protobuf reads concatenated messages as one.
        if !(self.disputes.is_empty() && self.failures.is_empty() && self.paid_links.is_empty()) {
            let rare = proto::PaymentRecord {
                disputes: self.disputes.store(),
                failures: self.failures.store(),
                paid_links: self.paid_links.store(),
                ..Default::default()
            };
            append(bytes, &rare);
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

        Ok(Payment {
            name: payment_name(what, &record.gateway, &record.payment_id)?,
            order: load!(what, record.order_id)?,
            amount: paid::load(&record.amount_idr, what, "amount_idr")?,
            outcome,
            recorded: load!(what, record.recorded)?,
            recorded_at: load!(what, record.recorded_at_ms)?,
            fee: load!(what, record.fee_idr)?,
            aliases: load!(what, record.aliases)?,
            reversals: load!(what, record.reversals)?,
            lost: load!(what, record.lost_idr)?,
            method: load!(what, record.method)?,
            disputes: Stored::load(&record.disputes, what, "reference")?,
            paid_links: Stored::load(&record.paid_links, what, "reference")?,
            failures: load!(what, record.failures)?,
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
    let OrderField { order_id } = message(what, bytes)?;
    fixed_bytes(what, "order_id", &order_id).map(OrderId::from_bytes)
}

impl Stored<String> for PaymentMethod {
    fn store(&self) -> String {
        self.name().to_owned()
    }

    fn load(name: &String, what: &str, _: &str) -> Result<Self, StorageError> {
        name.parse().map_err(|_| corrupt(what, format_args!("method {name:?} is unknown")))
    }
}

stored! {
    FailedTransfer as proto::FailedTransfer, "failed transfer" {
        reference,
        reversal,
        amount: amount_idr,
        made_due: made_due_idr,
        newly_owed: newly_owed_idr,
        place,
        at: at_ms,
    }
}

stored! {
    Reversal as proto::Reversal, "reversal" {
        reference,
        kind: is_chargeback,
        amount: amount_idr with paid,
        refund_part: refund_part_idr,
        settles_refund,
        stamps_voided,
        voids_order,
        loss: loss_idr,
        place,
        at: at_ms,
    }
}

stored! {
    ReversedPayment as proto::PaymentReversed, "reversed payment" {
        payment: PaymentName { gateway, payment_id },
        order: order_id,
        reversal,
    }
}

impl Stored<bool> for ReversalKind {
    fn store(&self) -> bool {
        *self == Self::Chargeback
    }

    fn load(is_chargeback: &bool, _: &str, _: &str) -> Result<Self, StorageError> {
        Ok(if *is_chargeback { Self::Chargeback } else { Self::Refund })
    }
}

/// Two messages have a `oneof` for the amount. It is not set if the whole payment is reversed.
macro_rules! reversed_amount {
    ($($message:ident),*) => {
        $(impl Stored<Option<$message::Amount>> for ReversedAmount {
            fn store(&self) -> Option<$message::Amount> {
                match self {
                    Self::Part(part) => Some($message::Amount::PartIdr(part.store())),
                    Self::Total(total) => Some($message::Amount::TotalIdr(total.store())),
                    Self::Whole => None,
                }
            }

            fn load(
                stored: &Option<$message::Amount>,
                what: &str,
                _: &str,
            ) -> Result<Self, StorageError> {
                let amount = |idr| paid::load(idr, what, "amount_idr");
                match stored {
                    Some($message::Amount::PartIdr(idr)) => amount(idr).map(Self::Part),
                    Some($message::Amount::TotalIdr(idr)) => amount(idr).map(Self::Total),
                    None => Ok(Self::Whole),
                }
            }
        })*
    };
}

reversed_amount!(reverse_payment, stated_amount);

impl Stored<proto::StatedAmount> for ReversedAmount {
    fn store(&self) -> proto::StatedAmount {
        proto::StatedAmount { amount: self.store() }
    }

    fn load(stated: &proto::StatedAmount, what: &str, _: &str) -> Result<Self, StorageError> {
        load!(what, stated.amount)
    }
}

never_missing!(ReversedAmount as proto::StatedAmount);
