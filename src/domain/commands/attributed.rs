//! Checks of the rights of a command's caller. They run before all other checks, so that a portal
//! cannot see another portal's order even by repeating its request.

use crate::caller::{Caller, Role};
use crate::command::Command;
use crate::decision::Refusal;
use crate::ledger::{LedgerView, payment_ids};
use crate::recovery::RecoveryCommand;
use crate::refund::command::RefundCommand;
use crate::stamping::{DocumentCommand, StampSource};

pub(super) fn refusal<V: LedgerView>(
    view: &V,
    caller: &Caller,
    command: &Command,
) -> Result<Option<Refusal>, V::Error> {
    if !caller.may_give(command) {
        return Ok(Some(Refusal::NotPermitted));
    }
    let order = match command {
        _ if caller.role != Role::Portal => return Ok(None),
        Command::CancelOrder { order }
        | Command::VoidOrder { order }
        | Command::StampDocument { order, .. } => *order,
        Command::Document(command) => match &**command {
            DocumentCommand::Stamp { source: StampSource::Order(order), .. } => *order,
            DocumentCommand::Stamp { source: StampSource::Account(_), .. }
            | DocumentCommand::RecordSeal(_) => return Ok(None),
        },
        Command::Recovery(command) => match &**command {
            RecoveryCommand::RestoreSale(sale) => sale.order,
            RecoveryCommand::RestoreStamping(stamping) => stamping.order,
            RecoveryCommand::RestoreSeal(sealed) => {
                match view.holder(sealed.series, sealed.number)? {
                    Some(order) => order,
                    None => return Ok(None),
                }
            }
            RecoveryCommand::Begin(_)
            | RecoveryCommand::Resume
            | RecoveryCommand::Finish
            | RecoveryCommand::ReapplyPayment { .. }
            | RecoveryCommand::RecordLostPayout { .. }
            | RecoveryCommand::SetLeases(_) => return Ok(None),
        },
        Command::Refund(command) => {
            let RefundCommand::Of(name, _) = &**command else { return Ok(None) };
            let order = match payment_ids::find(view, name)? {
                Some(payment) => view.order(payment.order)?,
                None => None,
            };
            let is_own = order.is_some_and(|order| caller.sees_account(&order.account));
            return Ok((!is_own).then_some(Refusal::PaymentUnknown));
        }
        Command::OpenSeries(_)
        | Command::PlaceOrder { .. }
        | Command::RecordPayment { .. }
        | Command::SettleRefund { .. }
        | Command::SetPolicy(_)
        | Command::ExpireOrders { .. }
        | Command::RecordRestore { .. }
        | Command::SkipSerials { .. }
        | Command::RotateSerialKey { .. }
        | Command::Attributed(_)
        | Command::RecordDetailedPayment { .. }
        | Command::ReversePayment { .. }
        | Command::CorrectEntry { .. }
        | Command::VoidForSellerFault { .. }
        | Command::StampFromAccount { .. }
        | Command::Drill(_)
        | Command::Portal(_) => return Ok(None),
    };
    // Another portal's order is reported as unknown, so that the caller learns nothing about it.
    let is_foreign = view.order(order)?.is_some_and(|order| !caller.sees_account(&order.account));
    Ok(is_foreign.then_some(Refusal::OrderUnknown))
}
