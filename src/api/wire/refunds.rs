//! Wire forms of refunds with their status, of failed transfers, and of the commands of a payout.

use stampede_base::clock;
use stampede_domain::payment::clerk_record::{CorrectedEntry, EntryContent};
use stampede_domain::refund::Settlement;
use stampede_domain::refund::approval::{Approval, ManualEntry};
use stampede_domain::refund::command::{RefundCommand, RefundStep};
use stampede_domain::refund::failure::{FailedTransfer, FailedTransferOf};
use stampede_domain::refund::key::{link_key, refund_key};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{Attempt, AttemptNote, Channel, Claim, PaidPart};
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::refund::status::{Payer, RefundContext, RefundState, RefundStatus};
use stampede_domain::{
    LedgerTime, LedgerView, Payment, PaymentName, Place, Refund, ReversedAmount, Totals,
};
use stampede_proto::admin::manual_entry::{self, Entry};
use stampede_proto::admin::refund_command as logged;
use stampede_proto::admin::refund_command::Command as Logged;
use stampede_proto::{admin, v1};

use super::{idr, ms, payment_name, payments, position, refund_reason};

/// Converts what the refund's own record holds. That leaves out its state, payer, obstacle and
/// method, which depend on other records.
#[must_use]
pub fn refund(refund: &Refund) -> v1::Refund {
    let claim = |claim: &Claim| v1::RefundClaim {
        batch: claim.batch.to_string(),
        clerk: claim.clerk.map(|clerk| clerk.name().to_owned()).unwrap_or_default(),
        claimed_at_ms: ms(claim.at.0),
        amount_idr: idr(claim.amount),
    };
    v1::Refund {
        payment: Some(payment_name(&refund.payment)),
        order_id: refund.order.to_string(),
        amount_idr: idr(refund.amount),
        reason: refund_reason(refund.reason).into(),
        due: Some(position(refund.due)),
        due_at_ms: ms(refund.due_at.0),
        settled: refund.settled.as_ref().map(settlement),
        returned_idr: idr(refund.returned),
        attempt: refund.payout.attempt.as_ref().map(|it| attempt(&refund.payment, it)),
        claim: refund.payout.claim.as_ref().map(claim),
        parts: refund.payout.parts.iter().map(paid_part).collect(),
        ..v1::Refund::default()
    }
}

/// Returns the context in which a read evaluates refunds. It uses the node's clock if that is ahead
/// of ledger time, because the daily cap resets at midnight even if no write advances ledger time.
pub fn refund_context(totals: &Totals) -> RefundContext {
    totals.refund_context(totals.ledger_time.max(LedgerTime(clock::unix_ms())))
}

pub fn refund_with_status(record: &Refund, payment: &Payment, status: RefundStatus) -> v1::Refund {
    let deadline = payment
        .method
        .and_then(|method| method.refund_deadline(&payment.name.gateway, payment.recorded_at));
    v1::Refund {
        state: refund_state(status.state).into(),
        payer: refund_payer(status.payer).into(),
        obstacle: status.obstacle.map_or("", Obstacle::name).to_owned(),
        explanation: status.obstacle.map_or("", Obstacle::explanation).to_owned(),
        method: payments::method(payment.method),
        refundable_until_ms: deadline.map_or(0, |deadline| ms(deadline.0)),
        assumed_duplicates: record.assumed_duplicates(payment).iter().map(paid_part).collect(),
        ..refund(record)
    }
}

/// Converts a refund of `view`, with its status. A refund whose payment is missing has no status,
/// and a check of the invariants reports that fault.
pub fn refund_in<V: LedgerView>(
    view: &V,
    record: &Refund,
    context: &RefundContext,
) -> Result<v1::Refund, V::Error> {
    let Some(payment) = view.get::<Payment>(&record.payment)? else { return Ok(refund(record)) };
    let status = context.status_in(view, record, &payment)?;
    Ok(refund_with_status(record, &payment, status))
}

/// Converts a payment of `view` with its refund, if it has one.
pub fn payment_with_refund<V: LedgerView>(
    view: &V,
    (payment, refund): &(Payment, Option<Refund>),
    context: &RefundContext,
) -> Result<v1::Payment, V::Error> {
    let Some(refund) = refund else { return Ok(super::payment(payment, None)) };
    let status = context.status_in(view, refund, payment)?;
    Ok(super::payment(payment, Some(refund_with_status(refund, payment, status))))
}

pub const fn refund_state(state: RefundState) -> v1::RefundState {
    match state {
        RefundState::Due => v1::RefundState::Due,
        RefundState::NeedsDestination => v1::RefundState::NeedsDestination,
        RefundState::InFlight => v1::RefundState::InFlight,
        RefundState::Paid => v1::RefundState::Paid,
        RefundState::Bounced => v1::RefundState::Bounced,
    }
}

pub const fn refund_payer(payer: Payer) -> v1::RefundPayer {
    match payer {
        Payer::Nobody => v1::RefundPayer::Nobody,
        Payer::Leader => v1::RefundPayer::Automatic,
        Payer::Portal => v1::RefundPayer::Portal,
        Payer::Clerk => v1::RefundPayer::Clerk,
    }
}

fn paid_part(part: &PaidPart) -> v1::PaidPart {
    v1::PaidPart { settlement: Some(settlement(&part.settlement)), amount_idr: idr(part.amount) }
}

fn settlement(settled: &Settlement) -> v1::Settlement {
    v1::Settlement {
        reference: settled.reference.to_string(),
        position: Some(position(settled.place)),
        settled_at_ms: ms(settled.at.0),
    }
}

fn attempt(payment: &PaymentName, attempt: &Attempt) -> v1::RefundAttempt {
    v1::RefundAttempt {
        number: attempt.number,
        link: attempt.channel.link(),
        amount_idr: idr(attempt.amount),
        state: attempt.state.name().to_owned(),
        key: match attempt.channel {
            Channel::Refund => refund_key(payment, attempt.number).to_string(),
            Channel::Link(link) => link_key(payment, link),
        },
        reference: attempt.reference.as_ref().map(ToString::to_string).unwrap_or_default(),
        started_at_ms: ms(attempt.started_at.0),
        sends: attempt.sends,
        sent_at_ms: ms(attempt.sent_at.0),
    }
}

pub(super) fn failed_transfer(failure: &FailedTransfer) -> v1::FailedTransfer {
    v1::FailedTransfer {
        reference: failure.reference.to_string(),
        reversal: failure.reversal.as_ref().map(payments::reversal),
        amount_idr: idr(failure.amount),
        made_due_idr: idr(failure.made_due),
        newly_owed_idr: idr(failure.newly_owed),
        position: Some(position(failure.place)),
        failed_at_ms: ms(failure.at.0),
    }
}

pub fn transfer_failed(failed: &FailedTransferOf) -> admin::TransferFailed {
    admin::TransferFailed {
        payment: Some(payment_name(&failed.payment)),
        order_id: failed.order.to_string(),
        transfer: Some(failed_transfer(&failed.failure)),
    }
}

pub fn refund_policy(policy: &RefundPolicy) -> admin::RefundPolicy {
    admin::RefundPolicy {
        version: policy.version,
        midtrans: policy.midtrans,
        xendit: policy.xendit,
        payout_links: policy.payout_links,
        dry_run: policy.is_dry_run,
        daily_cap_idr: idr(policy.daily_cap),
        second_clerk_above_idr: policy.second_clerk_above.map(idr),
    }
}

/// `name` supplies the gateway.
pub fn corrected_entry(name: &PaymentName, corrected: &CorrectedEntry) -> admin::CorrectedEntry {
    let entry = match corrected.content.clone() {
        EntryContent::Payment { order, amount, .. } => ManualEntry::Payment { order, amount },
        EntryContent::Settlement { amount, reference } => {
            ManualEntry::Settlement { amount, reference }
        }
    };
    admin::CorrectedEntry {
        payment: Some(payment_name(&name.with_id(corrected.payment_id.clone()))),
        aliases: corrected.aliases.iter().map(ToString::to_string).collect(),
        position: Some(position(corrected.entry)),
        entry: Some(manual_entry(&entry)),
    }
}

pub fn approval(payment: &PaymentName, approval: &Approval) -> admin::Approval {
    admin::Approval {
        payment: Some(payment_name(payment)),
        entry: Some(manual_entry(&approval.entry)),
        clerk: approval.by.name().to_owned(),
        position: Some(position(approval.place)),
        approved_at_ms: ms(approval.at.0),
    }
}

fn manual_entry(entry: &ManualEntry) -> admin::ManualEntry {
    use manual_entry::reversal::Amount;
    let entry = match entry {
        ManualEntry::Payment { order, amount } => Entry::Payment(manual_entry::Payment {
            order_id: order.to_string(),
            amount_idr: idr(*amount),
        }),
        ManualEntry::Settlement { amount, reference } => {
            Entry::Settlement(manual_entry::Settlement {
                amount_idr: idr(*amount),
                reference: reference.to_string(),
            })
        }
        ManualEntry::Correction { entry } => Entry::Correction(position(*entry)),
        ManualEntry::Reversal { reference, kind, amount } => {
            Entry::Reversal(manual_entry::Reversal {
                reference: reference.to_string(),
                kind: payments::reversal_kind(*kind).into(),
                amount: stated(*amount, Amount::AmountIdr, Amount::TotalIdr),
            })
        }
        ManualEntry::FailedTransfer { reference } => Entry::FailedTransfer(reference.to_string()),
        ManualEntry::AbandonedAttempt { number } => Entry::AbandonedAttempt(*number),
    };
    admin::ManualEntry { entry: Some(entry) }
}

/// Converts the amount of a reversal to a protobuf `oneof`, whose variants `part` and `total`
/// construct. Returns `None` for a reversal of the whole payment.
pub(super) fn stated<T>(
    amount: ReversedAmount,
    part: fn(i64) -> T,
    total: fn(i64) -> T,
) -> Option<T> {
    match amount {
        ReversedAmount::Part(amount) => Some(part(idr(amount))),
        ReversedAmount::Total(amount) => Some(total(idr(amount))),
        ReversedAmount::Whole => None,
    }
}

pub(super) fn logged(command: &RefundCommand) -> admin::RefundCommand {
    admin::RefundCommand {
        payment: Some(payment_name(&command.payment)),
        command: Some(logged_step(&command.step)),
        read_index: command.read_index.unwrap_or_default(),
    }
}

/// On the wire, `SetRefundPolicy` is a refund command.
pub(super) fn logged_policy(policy: &RefundPolicy) -> admin::RefundCommand {
    admin::RefundCommand {
        command: Some(Logged::SetPolicy(refund_policy(policy))),
        ..Default::default()
    }
}

/// On the wire, `AllowEntry` is a refund command.
pub(super) fn logged_allow(payment: &PaymentName, entry: Place) -> admin::RefundCommand {
    let command = Logged::Allow(position(entry));
    admin::RefundCommand {
        payment: Some(payment_name(payment)),
        command: Some(command),
        read_index: 0,
    }
}

fn logged_step(step: &RefundStep) -> Logged {
    use logged::note::Fact;
    use logged::record_payout::Amount;
    match step {
        RefundStep::Approve(entry) => Logged::Approve(manual_entry(entry)),
        RefundStep::Claim { batch } => Logged::Claim(batch.to_string()),
        RefundStep::Unclaim { batch } => Logged::Unclaim(batch.to_string()),
        RefundStep::Retry => Logged::Retry(logged::Retry {}),
        RefundStep::Abandon { number } => Logged::Abandon(*number),
        RefundStep::OpenDispute { reference } => Logged::OpenDispute(reference.to_string()),
        RefundStep::FailTransfer { reference } => Logged::FailTransfer(reference.to_string()),
        RefundStep::Defer { attempts, obstacle } => Logged::Defer(logged::Defer {
            attempts: *attempts,
            obstacle: obstacle.name().to_owned(),
        }),
        RefundStep::Start { number, channel, amount } => Logged::Start(logged::Start {
            number: *number,
            link: channel.link(),
            amount_idr: idr(*amount),
        }),
        RefundStep::Resend { number, sends } => {
            Logged::Resend(logged::Resend { number: *number, sends: *sends })
        }
        RefundStep::Accept { number, channel, amount, reference } => {
            Logged::Accept(logged::Accept {
                number: *number,
                link: channel.link(),
                amount_idr: idr(*amount),
                reference: reference.to_string(),
            })
        }
        RefundStep::Fail { number, sends, obstacle, reference } => Logged::Fail(logged::Fail {
            number: *number,
            sends: *sends,
            obstacle: obstacle.name().to_owned(),
            reference: reference.as_ref().map(ToString::to_string).unwrap_or_default(),
        }),
        RefundStep::Note { number, note } => {
            let fact = match *note {
                AttemptNote::Obstacle(obstacle) => {
                    Fact::Obstacle(obstacle.map_or("", Obstacle::name).to_owned())
                }
                AttemptNote::Recipient(recipient) => Fact::Recipient(recipient),
            };
            Logged::Note(logged::Note { number: *number, fact: Some(fact) })
        }
        RefundStep::RecordPayout { number, paid, reference } => {
            let (link, amount) = paid.link_and_amount();
            let amount = stated(amount, Amount::AmountIdr, Amount::TotalIdr);
            Logged::RecordPayout(logged::RecordPayout {
                number: *number,
                link,
                reference: reference.to_string(),
                amount,
            })
        }
    }
}
