//! Encoding of commands, for log entries and for proposals forwarded between peers.

use stampede_domain::stamping::{DocumentRef, StampSource};
use stampede_domain::{
    Action, Command, DocumentDigest, DrillId, OrderId, PaymentDetails, PaymentName, PaymentReport,
    limits,
};

use super::values::{paid, payment_name};
use super::{Stored, corrupt, refund_command};
use crate::proto::command::Command as Kind;
use crate::proto::stamp_with_reference::Source;
use crate::{StorageError, proto};

#[must_use]
pub fn command_to_proto(command: &Command) -> proto::Command {
    command.store()
}

/// # Errors
/// [`StorageError::Corrupt`] names the field that violates a limit of the domain.
pub fn command_from_proto(command: &proto::Command) -> Result<Command, StorageError> {
    Stored::load(command, "command", "")
}

stored! {
    Command as proto::Command { action: command named "kind", caller, drill: drill_id }
}

impl Stored<u64> for Option<DrillId> {
    fn store(&self) -> u64 {
        self.map_or(0, DrillId::get)
    }

    fn load(id: &u64, _: &str, _: &str) -> Result<Self, StorageError> {
        Ok(DrillId::new(*id))
    }
}

stored_variants! {
    Action as Kind {
        OpenSeries(0) in "OpenSeries command",
        SetSeriesState(0) in "SetSeriesState command",
        SkipSerials { series: series_code, floor } in "SkipSerials command",
        RotateSerialKey { from: from_key_check, to: to_key_check } in "RotateSerialKey command",
        PlaceOrder {
            order: order_id,
            account: account_id,
            series: series_code,
            quantity,
        } in "PlaceOrder command",
        CancelOrder { order: order_id } in "CancelOrder command",
        ExpireOrders { limit with expiry_limit } in "ExpireOrders command",
        HoldOrders { order: order_id, for_ms } in "HoldOrders command",
        SetPolicy(0) in "SetPolicy command",
        RecordPayment(0),
        ReversePayment {
            payment: PaymentName { gateway, payment_id },
            reference,
            kind: is_chargeback,
            amount,
        } in "ReversePayment command",
        CorrectEntry {
            payment: PaymentName { gateway, payment_id },
            entry,
            reason,
        } in "correction",
        SettleRefund {
            payment: PaymentName { gateway, payment_id },
            amount: amount_idr with paid,
            reference,
        } in "SettleRefund command",
        RecordSeal(0),
        Portal(0),
        RecordRestore {
            old_cluster: old_cluster_id,
            at_ms: restored_at_ms,
        } in "RecordRestore command",
        Recovery(0),
    }
    // An action takes the oldest message that can hold it, so that lower feature levels can read
    // it.
    store {
        Action::VoidOrder { order, paid_by, is_seller_fault } => {
            store_void(*order, paid_by.as_ref(), *is_seller_fault)
        }
        Action::StampDocument { source, document, reference } => {
            store_stamp(source, *document, *reference)
        }
        Action::Refund(command) => Kind::Refund(command.store()),
        Action::SetRefundPolicy(policy) => {
            Kind::Refund(Box::new(refund_command::store_policy(policy)))
        }
        Action::AllowEntry { payment, entry } => {
            Kind::Refund(Box::new(refund_command::store_allowance(payment, *entry)))
        }
    }
    load {
        Kind::VoidOrder(void) => Ok(Action::VoidOrder {
            order: load!("VoidOrder command", void.order_id)?,
            paid_by: None,
            is_seller_fault: false,
        }),
        Kind::VoidForSellerFault(void) => Ok(Action::VoidOrder {
            order: load!("VoidForSellerFault command", void.order_id)?,
            paid_by: None,
            is_seller_fault: true,
        }),
        Kind::VoidPaidOrder(void) => {
            let what = "VoidPaidOrder command";
            Ok(Action::VoidOrder {
                order: load!(what, void.order_id)?,
                paid_by: Some(payment_name(what, &void.gateway, &void.payment_id)?),
                is_seller_fault: void.is_seller_fault,
            })
        }
        Kind::StampDocument(stamp) => {
            let what = "StampDocument command";
            Ok(Action::StampDocument {
                document: load!(what, stamp.document_sha256)?,
                source: StampSource::Order(load!(what, stamp.order_id)?),
                reference: None,
            })
        }
        Kind::StampFromAccount(stamp) => {
            let what = "StampFromAccount command";
            Ok(Action::StampDocument {
                source: StampSource::Account(load!(what, stamp.account_id)?),
                document: load!(what, stamp.document_sha256)?,
                reference: None,
            })
        }
        Kind::StampWithReference(stamp) => {
            let what = "StampWithReference command";
            Ok(Action::StampDocument {
                source: load!(what, stamp.source)?,
                document: load!(what, stamp.document_sha256)?,
                reference: Some(load!(what, stamp.document_ref)?),
            })
        }
        Kind::Refund(command) => refund_command::load_action(command),
    }
}

fn store_void(order: OrderId, paid_by: Option<&PaymentName>, is_seller_fault: bool) -> Kind {
    let order_id = order.store();
    match paid_by {
        Some(paid_by) => Kind::VoidPaidOrder(proto::VoidPaidOrder {
            order_id,
            gateway: paid_by.gateway.store(),
            payment_id: paid_by.payment_id.store(),
            is_seller_fault,
        }),
        None if is_seller_fault => Kind::VoidForSellerFault(proto::VoidOrder { order_id }),
        None => Kind::VoidOrder(proto::VoidOrder { order_id }),
    }
}

fn store_stamp(
    source: &StampSource,
    document: DocumentDigest,
    reference: Option<DocumentRef>,
) -> Kind {
    let document_sha256 = document.store();
    match (source.store(), reference) {
        (Source::OrderId(order_id), None) => {
            Kind::StampDocument(proto::StampDocument { order_id, document_sha256 })
        }
        (Source::AccountId(account_id), None) => {
            Kind::StampFromAccount(proto::StampFromAccount { account_id, document_sha256 })
        }
        (source, Some(reference)) => Kind::StampWithReference(proto::StampWithReference {
            source: Some(source),
            document_sha256,
            document_ref: reference.store(),
        }),
    }
}

stored_variants! {
    StampSource as Source {
        Order(0 named "order_id") as OrderId,
        Account(0 named "account_id") as AccountId,
    }
}

mod expiry_limit {
    use super::{StorageError, corrupt, limits};

    pub(super) const fn store(limit: &u32) -> u32 {
        *limit
    }

    pub(super) fn load(limit: &u32, what: &str, field: &str) -> Result<u32, StorageError> {
        let max = limits::EXPIRE_ORDERS_MAX;
        if !(1..=max).contains(limit) {
            return Err(corrupt(what, format_args!("{field} must be 1 to {max}, is {limit}")));
        }
        Ok(*limit)
    }
}

stored! {
    PaymentReport as proto::RecordPayment, "RecordPayment command" {
        name: PaymentName { gateway, payment_id },
        order: order_id,
        amount: amount_idr with paid,
        details: PaymentDetails { fee: fee_idr, other_ids, exclusive_id, method },
    }
    check check_report
}

fn check_report(report: &PaymentReport, what: &str) -> Result<(), StorageError> {
    let checked = report.details.check(report.amount);
    checked.map_err(|(field, limit)| corrupt(what, format_args!("{field} {limit}")))
}
