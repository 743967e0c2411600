//! Encoding of the commands that pay refunds, and of their outcomes. `AllowEntry` and
//! `SetRefundPolicy` are stored in the same message.

use stampede_domain::refund::command::{PaidOut, RefundCommand, RefundOutcome, RefundStep};
use stampede_domain::refund::failure::FailedTransferOf;
use stampede_domain::refund::payout::AttemptNote;
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::{Action, PaymentName, Place, ReversedAmount};

use super::values::{paid, payment_name};
use super::{Spread, Stored, corrupt};
use crate::proto::refund_command::note::Fact;
use crate::proto::refund_command::{Command as Kind, RecordPayout};
use crate::{StorageError, proto};

const WHAT: &str = "refund command";

pub(super) fn store_policy(policy: &RefundPolicy) -> proto::RefundCommand {
    proto::RefundCommand { command: Some(Kind::SetPolicy(policy.store())), ..Default::default() }
}

pub(super) fn store_allowance(payment: &PaymentName, entry: Place) -> proto::RefundCommand {
    proto::RefundCommand {
        gateway: payment.gateway.store(),
        payment_id: payment.payment_id.store(),
        command: Some(Kind::Allow(entry.store())),
        read_index: None,
    }
}

pub(super) fn load_action(command: &proto::RefundCommand) -> Result<Action, StorageError> {
    Ok(match &command.command {
        Some(Kind::SetPolicy(policy)) => {
            Action::SetRefundPolicy(Stored::load(policy, WHAT, "set_policy")?)
        }
        Some(Kind::Allow(entry)) => Action::AllowEntry {
            payment: payment_name(WHAT, &command.gateway, &command.payment_id)?,
            entry: Stored::load(entry, WHAT, "allow")?,
        },
        _ => Action::Refund(Box::new(RefundCommand::load(command, WHAT, "")?)),
    })
}

stored! {
    RefundCommand as proto::RefundCommand {
        step: command named "kind",
        payment: PaymentName { gateway, payment_id },
        read_index,
    }
}

stored_variants! {
    RefundStep as Kind {
        Approve(0),
        Claim(batch named "reference"),
        Unclaim(batch named "reference"),
        Retry {},
        Abandon(number),
        OpenDispute(reference),
        FailTransfer(reference),
        Defer { attempts, obstacle },
        Start { number, channel: link, amount: amount_idr with paid },
        Resend { number, sends },
        Accept { number, channel: link, amount: amount_idr with paid, reference },
        Fail { number, sends, obstacle, reference },
        Note { number, note: fact named "note.fact" },
        RecordPayout { number, paid with Spread, reference },
    }
    store {}
    load {
        Kind::SetPolicy(_) | Kind::Allow(_) => Err(corrupt(WHAT, "is no step of a refund")),
    }
}

stored_variants! {
    AttemptNote as Fact {
        Obstacle(0),
        Recipient(0),
    }
}

impl Spread<RecordPayout> for PaidOut {
    fn spread(&self, payout: &mut RecordPayout) {
        let (link, amount) = self.link_and_amount();
        payout.link = link;
        payout.amount = amount.store();
    }

    fn gather(payout: &RecordPayout, what: &str) -> Result<Self, StorageError> {
        match (payout.link, load!(what, payout.amount)?) {
            (0, amount) => Ok(Self::Refund(amount)),
            (link, ReversedAmount::Part(amount)) => Ok(Self::Link(link, amount)),
            _ => Err(corrupt(what, "a link's payout states no amount of its own")),
        }
    }
}

/// `Done` is the empty message.
impl Stored<proto::RefundOutcome> for RefundOutcome {
    fn store(&self) -> proto::RefundOutcome {
        match self {
            Self::Done => proto::RefundOutcome::default(),
            Self::TransferFailed(failed) => failed.store(),
        }
    }

    fn load(stored: &proto::RefundOutcome, what: &str, field: &str) -> Result<Self, StorageError> {
        if stored.failed.is_none() {
            return Ok(Self::Done);
        }
        Stored::load(stored, what, field).map(Self::TransferFailed)
    }
}

stored! {
    FailedTransferOf as proto::RefundOutcome, "refund outcome" {
        payment: PaymentName { gateway, payment_id },
        order: order_id,
        failure: failed,
    }
}
