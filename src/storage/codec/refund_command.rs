//! Encoding of the commands that pay refunds, and of their outcomes. `AllowEntry` and
//! `SetRefundPolicy` are stored in the same message.

use stampede_domain::refund::command::{PaidOut, RefundCommand, RefundOutcome, RefundStep};
use stampede_domain::refund::failure::FailedTransferOf;
use stampede_domain::refund::payout::{AttemptNote, Channel};
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::{Action, PaymentName, Place, ReversedAmount, Rupiah};

use super::command::paid_amount;
use super::payment::{failure_from_proto, failure_to_proto};
use super::payout::{
    entry_from_proto, entry_to_proto, obstacle, obstacle_to_proto, optional_obstacle,
    optional_reference, policy_from_proto, policy_to_proto, reference, stated_from_proto,
    stated_to_proto,
};
use super::{corrupt, order_id, order_id_bytes, payment_name, place, place_to_proto, required};
use crate::proto::refund_command as step;
use crate::proto::refund_command::Command as Kind;
use crate::proto::refund_command::note::Fact;
use crate::{StorageError, proto};

const WHAT: &str = "refund command";

pub(super) fn command_to_proto(command: &RefundCommand) -> proto::RefundCommand {
    proto::RefundCommand {
        gateway: command.payment.gateway.to_string(),
        payment_id: command.payment.payment_id.to_string(),
        command: Some(step_to_proto(&command.step)),
        read_index: command.read_index,
    }
}

pub(super) fn set_policy_to_proto(policy: &RefundPolicy) -> proto::RefundCommand {
    proto::RefundCommand {
        command: Some(Kind::SetPolicy(policy_to_proto(policy))),
        ..Default::default()
    }
}

pub(super) fn allow_to_proto(payment: &PaymentName, entry: Place) -> proto::RefundCommand {
    proto::RefundCommand {
        gateway: payment.gateway.to_string(),
        payment_id: payment.payment_id.to_string(),
        command: Some(Kind::Allow(place_to_proto(entry))),
        read_index: None,
    }
}

fn step_to_proto(action: &RefundStep) -> Kind {
    let start = |number: u32, channel: Channel, amount: Rupiah, reference: String| step::Start {
        number,
        link: channel.link(),
        amount_idr: amount.as_idr(),
        reference,
    };
    match action {
        RefundStep::Approve(entry) => Kind::Approve(entry_to_proto(entry)),
        RefundStep::Claim { batch } => Kind::Claim(batch.to_string()),
        RefundStep::Unclaim { batch } => Kind::Unclaim(batch.to_string()),
        RefundStep::Retry => Kind::Retry(step::Retry {}),
        RefundStep::Abandon { number } => Kind::Abandon(*number),
        RefundStep::OpenDispute { reference } => Kind::OpenDispute(reference.to_string()),
        RefundStep::FailTransfer { reference } => Kind::FailTransfer(reference.to_string()),
        RefundStep::Defer { attempts, obstacle } => {
            Kind::Defer(step::Defer { attempts: *attempts, obstacle: obstacle.name().to_owned() })
        }
        RefundStep::Start { number, channel, amount } => {
            Kind::Start(start(*number, *channel, *amount, String::new()))
        }
        RefundStep::Resend { number, sends } => {
            Kind::Resend(step::Resend { number: *number, sends: *sends })
        }
        RefundStep::Accept { number, channel, amount, reference } => {
            Kind::Accept(start(*number, *channel, *amount, reference.to_string()))
        }
        RefundStep::Fail { number, sends, obstacle, reference } => Kind::Fail(step::Fail {
            number: *number,
            sends: *sends,
            obstacle: obstacle.name().to_owned(),
            reference: reference.as_ref().map(ToString::to_string).unwrap_or_default(),
        }),
        RefundStep::Note { number, note } => {
            let fact = match *note {
                AttemptNote::Obstacle(obstacle) => Fact::Obstacle(obstacle_to_proto(obstacle)),
                AttemptNote::Recipient(recipient) => Fact::Recipient(recipient),
            };
            Kind::Note(step::Note { number: *number, fact: Some(fact) })
        }
        RefundStep::RecordPayout { number, paid, reference } => {
            let (link, amount) = paid.link_and_amount();
            let number = *number;
            let reference = reference.to_string();
            let amount = Some(stated_to_proto(amount));
            Kind::RecordPayout(step::RecordPayout { number, link, reference, amount })
        }
    }
}

pub(super) fn action_from_proto(command: &proto::RefundCommand) -> Result<Action, StorageError> {
    let payment = || payment_name(WHAT, &command.gateway, &command.payment_id);
    let step = match required(WHAT, "kind", command.command.as_ref())? {
        Kind::SetPolicy(policy) => {
            return Ok(Action::SetRefundPolicy(policy_from_proto(policy)));
        }
        Kind::Allow(entry) => {
            let entry = place(WHAT, "allow", Some(*entry))?;
            return Ok(Action::AllowEntry { payment: payment()?, entry });
        }
        Kind::Approve(entry) => RefundStep::Approve(entry_from_proto(entry)?),
        Kind::Claim(batch) => RefundStep::Claim { batch: reference(WHAT, batch)? },
        Kind::Unclaim(batch) => RefundStep::Unclaim { batch: reference(WHAT, batch)? },
        Kind::Retry(_) => RefundStep::Retry,
        Kind::Abandon(number) => RefundStep::Abandon { number: *number },
        Kind::OpenDispute(text) => RefundStep::OpenDispute { reference: reference(WHAT, text)? },
        Kind::FailTransfer(text) => RefundStep::FailTransfer { reference: reference(WHAT, text)? },
        Kind::Defer(it) => {
            RefundStep::Defer { attempts: it.attempts, obstacle: obstacle(WHAT, &it.obstacle)? }
        }
        Kind::Start(it) => RefundStep::Start {
            number: it.number,
            channel: Channel::from_link(it.link),
            amount: paid_amount(WHAT, it.amount_idr)?,
        },
        Kind::Resend(it) => RefundStep::Resend { number: it.number, sends: it.sends },
        Kind::Accept(it) => RefundStep::Accept {
            number: it.number,
            channel: Channel::from_link(it.link),
            amount: paid_amount(WHAT, it.amount_idr)?,
            reference: reference(WHAT, &it.reference)?,
        },
        Kind::Fail(it) => RefundStep::Fail {
            number: it.number,
            sends: it.sends,
            obstacle: obstacle(WHAT, &it.obstacle)?,
            reference: optional_reference(WHAT, &it.reference)?,
        },
        Kind::Note(it) => {
            let note = match required(WHAT, "note.fact", it.fact.as_ref())? {
                Fact::Obstacle(name) => AttemptNote::Obstacle(optional_obstacle(WHAT, name)?),
                Fact::Recipient(recipient) => AttemptNote::Recipient(*recipient),
            };
            RefundStep::Note { number: it.number, note }
        }
        Kind::RecordPayout(it) => {
            let paid = match (it.link, stated_from_proto(WHAT, it.amount)?) {
                (0, amount) => PaidOut::Refund(amount),
                (link, ReversedAmount::Part(amount)) => PaidOut::Link(link, amount),
                _ => return Err(corrupt(WHAT, "a link's payout states no amount of its own")),
            };
            RefundStep::RecordPayout {
                number: it.number,
                paid,
                reference: reference(WHAT, &it.reference)?,
            }
        }
    };

    let read_index = command.read_index;
    Ok(Action::Refund(Box::new(RefundCommand { payment: payment()?, step, read_index })))
}

pub(super) fn outcome_to_proto(outcome: &RefundOutcome) -> proto::RefundOutcome {
    let RefundOutcome::TransferFailed(failed) = outcome else {
        return proto::RefundOutcome::default();
    };
    proto::RefundOutcome {
        gateway: failed.payment.gateway.to_string(),
        payment_id: failed.payment.payment_id.to_string(),
        order_id: order_id_bytes(failed.order),
        failed: Some(failure_to_proto(&failed.failure)),
    }
}

pub(super) fn outcome_from_proto(
    outcome: &proto::RefundOutcome,
) -> Result<RefundOutcome, StorageError> {
    let what = "refund outcome";
    let Some(failed) = &outcome.failed else { return Ok(RefundOutcome::Done) };
    Ok(RefundOutcome::TransferFailed(FailedTransferOf {
        payment: payment_name(what, &outcome.gateway, &outcome.payment_id)?,
        order: order_id(what, &outcome.order_id)?,
        failure: failure_from_proto(failed)?,
    }))
}
