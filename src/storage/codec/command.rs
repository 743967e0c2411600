//! Encoding of commands, for log entries and for proposals forwarded between peers.

use stampede_domain::series::{Origin, SeriesTerms};
use stampede_domain::stamping::StampSource;
use stampede_domain::{
    AccountId, Action, Command, DrillId, OrderId, PaymentDetails, PaymentId, PaymentName,
    PaymentReport, PolicyTerms, Quantity, ReversalKind, ReversedAmount, Rupiah, SeriesCode,
    SettlementReference, StampNumber, limits,
};

use super::access::{caller_from_proto, caller_to_proto};
use super::correction::{request_from_proto, request_to_proto};
use super::payment::{method, method_name, payment_ids, reversal_kind};
use super::{
    checked, corrupt, document, fixed_bytes, order_id, order_id_bytes, payment_name, portal,
    recovery, refund_command, required, series_state, stamping,
};
use crate::proto::command::Command as Kind;
use crate::proto::reverse_payment::Amount;
use crate::{StorageError, proto};

#[must_use]
pub fn command_to_proto(command: &Command) -> proto::Command {
    proto::Command {
        command: Some(action_to_proto(&command.action)),
        caller: command.caller.as_ref().map(caller_to_proto),
        drill_id: command.drill.map_or(0, DrillId::get),
    }
}

/// An action takes the oldest message that can hold it, so that lower feature levels can read it.
fn action_to_proto(action: &Action) -> Kind {
    match action {
        Action::OpenSeries(terms) => Kind::OpenSeries(terms_to_proto(terms)),
        Action::SetSeriesState(change) => {
            Kind::SetSeriesState(series_state::change_to_proto(*change))
        }
        Action::PlaceOrder { order, account, series, quantity } => {
            Kind::PlaceOrder(proto::PlaceOrder {
                order_id: order_id_bytes(*order),
                account_id: account.as_str().to_owned(),
                series_code: series.as_str().to_owned(),
                quantity: quantity.get(),
            })
        }
        Action::RecordPayment(report) => Kind::RecordPayment(report_to_proto(report)),
        Action::ReversePayment { payment, reference, kind, amount } => {
            reverse_to_proto(payment, reference, *kind, *amount)
        }
        Action::CorrectEntry { payment, entry, reason } => {
            Kind::CorrectEntry(request_to_proto(payment, *entry, reason))
        }
        Action::AllowEntry { payment, entry } => {
            Kind::Refund(Box::new(refund_command::allow_to_proto(payment, *entry)))
        }
        Action::CancelOrder { order } => {
            Kind::CancelOrder(proto::CancelOrder { order_id: order_id_bytes(*order) })
        }
        Action::VoidOrder { order, paid_by, is_seller_fault } => {
            void_to_proto(*order, paid_by.as_ref(), *is_seller_fault)
        }
        Action::StampDocument { source, document, reference } => {
            stamping::stamp_to_proto(source, *document, *reference)
        }
        Action::RecordSeal(sealed) => Kind::RecordSeal(stamping::sealed_to_proto(sealed)),
        Action::SettleRefund { payment, amount, reference } => {
            Kind::SettleRefund(proto::SettleRefund {
                gateway: payment.gateway.as_str().to_owned(),
                payment_id: payment.payment_id.as_str().to_owned(),
                amount_idr: amount.as_idr(),
                reference: reference.as_str().to_owned(),
            })
        }
        Action::SetPolicy(terms) => Kind::SetPolicy(proto::SetPolicy {
            version: terms.version(),
            void_refund_percent: terms.void_refund_percent().get(),
            void_window_ms: terms.void_window_ms(),
        }),
        Action::ExpireOrders { limit } => Kind::ExpireOrders(proto::ExpireOrders { limit: *limit }),
        Action::HoldOrders { order, for_ms } => Kind::HoldOrders(proto::HoldOrders {
            order_id: order.map(order_id_bytes).unwrap_or_default(),
            for_ms: *for_ms,
        }),
        Action::RecordRestore { old_cluster, at_ms } => Kind::RecordRestore(proto::RecordRestore {
            old_cluster_id: bytes::Bytes::copy_from_slice(old_cluster),
            restored_at_ms: *at_ms,
        }),
        Action::SkipSerials { series, floor } => Kind::SkipSerials(proto::SkipSerials {
            series_code: series.as_str().to_owned(),
            floor: *floor,
        }),
        Action::Recovery(command) => Kind::Recovery(Box::new(recovery::command_to_proto(command))),
        Action::Refund(command) => {
            Kind::Refund(Box::new(refund_command::command_to_proto(command)))
        }
        Action::Portal(command) => Kind::Portal(Box::new(portal::command_to_proto(command))),
        Action::SetRefundPolicy(policy) => {
            Kind::Refund(Box::new(refund_command::set_policy_to_proto(policy)))
        }
        Action::RotateSerialKey { from, to } => Kind::RotateSerialKey(proto::RotateSerialKey {
            from_key_check: bytes::Bytes::copy_from_slice(from),
            to_key_check: bytes::Bytes::copy_from_slice(to),
        }),
    }
}

fn void_to_proto(order: OrderId, paid_by: Option<&PaymentName>, is_seller_fault: bool) -> Kind {
    let order_id = order_id_bytes(order);
    match paid_by {
        Some(paid_by) => Kind::VoidPaidOrder(proto::VoidPaidOrder {
            order_id,
            gateway: paid_by.gateway.as_str().into(),
            payment_id: paid_by.payment_id.as_str().into(),
            is_seller_fault,
        }),
        None if is_seller_fault => Kind::VoidForSellerFault(proto::VoidOrder { order_id }),
        None => Kind::VoidOrder(proto::VoidOrder { order_id }),
    }
}

fn terms_to_proto(terms: &SeriesTerms) -> proto::OpenSeries {
    proto::OpenSeries {
        series_code: terms.code().as_str().to_owned(),
        first_number: terms.first_number().get(),
        capacity: terms.capacity(),
        face_value_idr: terms.face_value().as_idr(),
        payment_window_ms: terms.payment_window_ms(),
        key_check: bytes::Bytes::copy_from_slice(&terms.key_check()),
        floor: terms.floor(),
        origin: origin_to_proto(terms.origin()),
    }
}

pub(super) fn origin_to_proto(origin: Option<Origin>) -> bytes::Bytes {
    origin.map(|origin| bytes::Bytes::copy_from_slice(&origin)).unwrap_or_default()
}

pub(super) fn origin_from_proto(
    what: &str,
    origin: &bytes::Bytes,
) -> Result<Option<Origin>, StorageError> {
    (!origin.is_empty()).then(|| fixed_bytes(what, "origin", origin)).transpose()
}

/// # Errors
/// [`StorageError::Corrupt`] names the field that violates a limit of the domain.
pub fn command_from_proto(command: &proto::Command) -> Result<Command, StorageError> {
    Ok(Command {
        action: action_from_proto(command)?,
        caller: command.caller.as_ref().map(caller_from_proto).transpose()?,
        drill: DrillId::new(command.drill_id),
    })
}

fn action_from_proto(command: &proto::Command) -> Result<Action, StorageError> {
    match required("command", "kind", command.command.as_ref())? {
        Kind::OpenSeries(command) => {
            series_terms("OpenSeries command", command).map(Action::OpenSeries)
        }
        Kind::SetSeriesState(change) => {
            series_state::change_from_proto(change).map(Action::SetSeriesState)
        }
        Kind::PlaceOrder(command) => {
            let what = "PlaceOrder command";
            Ok(Action::PlaceOrder {
                order: order_id(what, &command.order_id)?,
                account: checked(what, "account_id", AccountId::new(&command.account_id))?,
                series: checked(what, "series_code", SeriesCode::new(&command.series_code))?,
                quantity: checked(what, "quantity", Quantity::new(command.quantity))?,
            })
        }
        Kind::RecordPayment(command) => report_from_proto(command).map(Action::RecordPayment),
        Kind::Recovery(command) => {
            Ok(Action::Recovery(Box::new(recovery::command_from_proto(command)?)))
        }
        Kind::Refund(command) => refund_command::action_from_proto(command),
        Kind::Portal(command) => Ok(Action::Portal(Box::new(portal::command_from_proto(command)?))),
        Kind::StampWithReference(command) => stamping::stamp_from_proto(command),
        Kind::RecordSeal(sealed) => stamping::sealed_from_proto(sealed).map(Action::RecordSeal),
        Kind::ReversePayment(command) => reverse_from_proto(command),
        Kind::CorrectEntry(command) => request_from_proto(command)
            .map(|(payment, entry, reason)| Action::CorrectEntry { payment, entry, reason }),
        Kind::VoidForSellerFault(command) => Ok(Action::VoidOrder {
            order: order_id("VoidForSellerFault command", &command.order_id)?,
            paid_by: None,
            is_seller_fault: true,
        }),
        Kind::CancelOrder(command) => {
            Ok(Action::CancelOrder { order: order_id("CancelOrder command", &command.order_id)? })
        }
        Kind::VoidPaidOrder(command) => {
            let what = "VoidPaidOrder command";
            Ok(Action::VoidOrder {
                order: order_id(what, &command.order_id)?,
                paid_by: Some(payment_name(what, &command.gateway, &command.payment_id)?),
                is_seller_fault: command.is_seller_fault,
            })
        }
        Kind::HoldOrders(command) => {
            let id = Some(&command.order_id).filter(|id| !id.is_empty());
            let order = id.map(|id| order_id("HoldOrders command", id)).transpose()?;
            Ok(Action::HoldOrders { order, for_ms: command.for_ms })
        }
        Kind::VoidOrder(command) => Ok(Action::VoidOrder {
            order: order_id("VoidOrder command", &command.order_id)?,
            paid_by: None,
            is_seller_fault: false,
        }),
        Kind::StampDocument(command) => {
            let what = "StampDocument command";
            let document = document(what, &command.document_sha256)?;
            let source = StampSource::Order(order_id(what, &command.order_id)?);
            Ok(Action::StampDocument { source, document, reference: None })
        }
        Kind::StampFromAccount(command) => {
            let what = "StampFromAccount command";
            let account = checked(what, "account_id", AccountId::new(&command.account_id))?;
            let document = document(what, &command.document_sha256)?;
            Ok(Action::StampDocument {
                source: StampSource::Account(account),
                document,
                reference: None,
            })
        }
        Kind::SettleRefund(command) => {
            let what = "SettleRefund command";
            Ok(Action::SettleRefund {
                payment: payment_name(what, &command.gateway, &command.payment_id)?,
                amount: paid_amount(what, command.amount_idr)?,
                reference: checked(
                    what,
                    "reference",
                    SettlementReference::new(&command.reference),
                )?,
            })
        }
        Kind::SetPolicy(command) => {
            policy_terms("SetPolicy command", command).map(Action::SetPolicy)
        }
        Kind::ExpireOrders(command) if (1..=limits::EXPIRE_ORDERS_MAX).contains(&command.limit) => {
            Ok(Action::ExpireOrders { limit: command.limit })
        }
        Kind::ExpireOrders(command) => Err(corrupt(
            "ExpireOrders command",
            format_args!("limit must be 1 to {}, is {}", limits::EXPIRE_ORDERS_MAX, command.limit),
        )),
        Kind::RecordRestore(command) => Ok(Action::RecordRestore {
            old_cluster: fixed_bytes(
                "RecordRestore command",
                "old_cluster_id",
                &command.old_cluster_id,
            )?,
            at_ms: command.restored_at_ms,
        }),
        Kind::SkipSerials(command) => Ok(Action::SkipSerials {
            series: checked(
                "SkipSerials command",
                "series_code",
                SeriesCode::new(&command.series_code),
            )?,
            floor: command.floor,
        }),
        Kind::RotateSerialKey(command) => Ok(Action::RotateSerialKey {
            from: fixed_bytes(
                "RotateSerialKey command",
                "from_key_check",
                &command.from_key_check,
            )?,
            to: fixed_bytes("RotateSerialKey command", "to_key_check", &command.to_key_check)?,
        }),
    }
}

pub(super) fn report_to_proto(report: &PaymentReport) -> proto::RecordPayment {
    let PaymentReport { name, order, amount, details } = report;
    proto::RecordPayment {
        gateway: name.gateway.as_str().to_owned(),
        payment_id: name.payment_id.as_str().to_owned(),
        order_id: order_id_bytes(*order),
        amount_idr: amount.as_idr(),
        fee_idr: details.fee.as_idr(),
        other_ids: details.other_ids.iter().map(ToString::to_string).collect(),
        exclusive_id: details.exclusive_id.as_ref().map(ToString::to_string).unwrap_or_default(),
        method: method_name(details.method).to_owned(),
    }
}

pub(super) fn report_from_proto(
    command: &proto::RecordPayment,
) -> Result<PaymentReport, StorageError> {
    let what = "RecordPayment command";
    let name = payment_name(what, &command.gateway, &command.payment_id)?;
    let order = order_id(what, &command.order_id)?;
    let amount = paid_amount(what, command.amount_idr)?;
    let exclusive_id =
        (!command.exclusive_id.is_empty()).then(|| PaymentId::new(&command.exclusive_id));
    let details = PaymentDetails {
        fee: Rupiah::from_idr(command.fee_idr),
        other_ids: payment_ids(what, "other_ids", &command.other_ids)?,
        exclusive_id: checked(what, "exclusive_id", exclusive_id.transpose())?,
        method: method(what, &command.method)?,
    };
    details
        .check(amount)
        .map_err(|(field, limit)| corrupt(what, format_args!("{field} {limit}")))?;
    Ok(PaymentReport { name, order, amount, details })
}

fn reverse_to_proto(
    payment: &PaymentName,
    reference: &SettlementReference,
    kind: ReversalKind,
    amount: ReversedAmount,
) -> Kind {
    Kind::ReversePayment(proto::ReversePayment {
        gateway: payment.gateway.to_string(),
        payment_id: payment.payment_id.to_string(),
        reference: reference.to_string(),
        is_chargeback: kind == ReversalKind::Chargeback,
        amount: match amount {
            ReversedAmount::Part(part) => Some(Amount::PartIdr(part.as_idr())),
            ReversedAmount::Total(total) => Some(Amount::TotalIdr(total.as_idr())),
            ReversedAmount::Whole => None,
        },
    })
}

fn reverse_from_proto(command: &proto::ReversePayment) -> Result<Action, StorageError> {
    let what = "ReversePayment command";
    Ok(Action::ReversePayment {
        payment: payment_name(what, &command.gateway, &command.payment_id)?,
        reference: checked(what, "reference", SettlementReference::new(&command.reference))?,
        kind: reversal_kind(command.is_chargeback),
        amount: match command.amount {
            Some(Amount::PartIdr(idr)) => ReversedAmount::Part(paid_amount(what, idr)?),
            Some(Amount::TotalIdr(idr)) => ReversedAmount::Total(paid_amount(what, idr)?),
            None => ReversedAmount::Whole,
        },
    })
}

pub(super) fn series_terms(
    what: &str,
    terms: &proto::OpenSeries,
) -> Result<SeriesTerms, StorageError> {
    let floor = terms.floor;
    let origin = origin_from_proto(what, &terms.origin)?;
    let terms = SeriesTerms::new(
        checked(what, "series_code", SeriesCode::new(&terms.series_code))?,
        checked(what, "first_number", StampNumber::new(terms.first_number))?,
        terms.capacity,
        terms.face_value_idr,
        terms.payment_window_ms,
        fixed_bytes(what, "key_check", &terms.key_check)?,
    );
    terms
        .and_then(|terms| terms.with_origin(origin).with_floor(floor))
        .map_err(|term| corrupt(what, term))
}

pub(super) fn policy_terms(
    what: &str,
    terms: &proto::SetPolicy,
) -> Result<PolicyTerms, StorageError> {
    let terms = PolicyTerms::new(terms.version, terms.void_refund_percent, terms.void_window_ms);
    terms.map_err(|term| corrupt(what, term))
}

pub(super) fn paid_amount(what: &str, amount_idr: u64) -> Result<Rupiah, StorageError> {
    let amount = i64::try_from(amount_idr)
        .map_err(|error| corrupt(what, format_args!("amount_idr {error}")))?;
    checked(what, "amount_idr", Rupiah::payment(amount))
}
