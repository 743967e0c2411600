//! Conditions on the machine's transitions: whether money may be sent, and by which way.

use stampede_domain::limits::REFUND_FAILURES_MAX;
use stampede_domain::payment::method::{PaymentMethod, RefundSupport};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{Attempt, AttemptState, Channel};
use stampede_domain::{Payment, RefundReason, ReversalKind, Rupiah};
use stampede_input::gateway::Source;

use super::Shown;
use crate::limits;
use crate::records::{Records, source_of};
use crate::statement::{Statement, TransferState};

/// Returns the statement if it proves that the money came in and that the refund is unpaid. Every
/// request passes this check, whether it goes to a refund API or makes a link.
pub(super) fn rule_out_doubts<'a>(
    records: &Records,
    shown: Shown<'a>,
) -> Result<&'a Statement, Obstacle> {
    // The ledger starts no attempt with such a doubt, but one may have been open when it arose.
    if records.doubt.is_some() {
        return Err(Obstacle::BooksDiffer);
    }

    let payment = &records.payment;
    let confirmed = shown.and_then(|statement| {
        let is_received = statement.received == Some(payment.amount);
        if is_received { Ok(statement) } else { Err(Obstacle::NotConfirmed) }
    });
    if confirmed == Err(Obstacle::NotConfirmed) && records.is_within_lag(payment.recorded_at) {
        return Err(Obstacle::StatusLagging);
    }
    let statement = confirmed?;

    // The gateway must not show less than the ledger either. Otherwise the running total after the
    // next refund could look like money that the ledger has already recorded.
    let books_differ = statement.returned != listed_reversals(&records.payment);
    if books_differ && has_recent_transfer(records) {
        return Err(Obstacle::StatusLagging);
    }
    if books_differ {
        return Err(Obstacle::BooksDiffer);
    }

    // If a transfer failed as a duplicate, another transfer has probably paid the buyer. Send
    // nothing until a clerk has checked and released the refund.
    if count_failures(statement, Obstacle::is_doubt) > 0 && !records.refund.payout.is_released {
        return Err(Obstacle::BooksDiffer);
    }
    if may_have_paid_for_a_lost_sale(records) && !records.refund.payout.is_released {
        return Err(Obstacle::BooksDiffer);
    }

    if may_have_unseen_request(records) || may_have_unseen_cause(records) {
        return Err(Obstacle::StatusLagging);
    }
    Ok(statement)
}

/// Whether this payment, which issued no stamps in this ledger, may have issued stamps in a history
/// that a restore lost.
///
/// In that history, the order's other payment was refunded in full. So the seller must keep a part
/// of this payment: either the seller's share of a void, or the price of the used stamps.
fn may_have_paid_for_a_lost_sale(records: &Records) -> bool {
    let issued_stamps = matches!(
        records.refund.reason,
        RefundReason::Void | RefundReason::SellerFault | RefundReason::ReversalUndone
    );
    let precedes_recovery_end = records.payment.recorded_at <= records.recovered_at;
    let is_partly_returned = records.refund.amount < records.payment.amount;
    let is_unpaid = |first: &Payment| first.reversed() >= first.amount && first.lost > Rupiah::ZERO;
    let has_unpaid_stamps = records.first_payment.as_ref().is_some_and(is_unpaid);
    !issued_stamps && precedes_recovery_end && (is_partly_returned || has_unpaid_stamps)
}

/// Returns why the seller may not hold `first`, the payment that bought the stamps. `shown` is the
/// result of its look-up.
pub(crate) fn doubt_about_first_payment(
    records: &Records,
    first: &Payment,
    shown: Shown<'_>,
) -> Option<Obstacle> {
    let is_held = shown.is_ok_and(|statement| {
        // Money that went back for void stamps is that payment's own refund.
        let has_gone_back =
            records.has_valid_stamps && statement.returned > listed_reversals(first);
        statement.received == Some(first.amount) && !has_gone_back
    });
    if is_held {
        return None;
    }

    // Wait if the gateway may not show the payment yet, or a refund of it may not be recorded yet.
    let is_recent = records.is_within_lag(first.recorded_at.max(records.refund.due_at));
    Some(if is_recent { Obstacle::StatusLagging } else { Obstacle::BooksDiffer })
}

/// Whether the ledger has a reversal or a failed transfer that the gateway may not show yet.
fn has_recent_transfer(records: &Records) -> bool {
    let reversals = records.payment.reversals.iter().map(|reversal| reversal.at);
    let failures = records.payment.failures.iter().map(|failure| failure.at);
    reversals.chain(failures).any(|at| records.is_within_lag(at))
}

/// Whether the gateway may have a request that its status does not show yet. Such a request comes
/// from an abandoned attempt, or from a history that a restore lost.
fn may_have_unseen_request(records: &Records) -> bool {
    let abandoned = records.latest_attempt().filter(|it| it.state == AttemptState::Abandoned);
    let is_newly_abandoned = abandoned.is_some_and(|it| records.is_within_lag(it.sent_at));
    is_newly_abandoned || records.is_within_lag(records.recovered_at)
}

/// Whether the latest attempt may have been rejected because of another refund, which the gateway's
/// status does not show yet.
fn may_have_unseen_cause(records: &Records) -> bool {
    let Some(attempt) = rejected_attempt(records) else { return false };
    let is_unexplained = match records.refund.payout.obstacle {
        Some(Obstacle::StatusLagging) => true,
        // A leader of release 0.3.0 gives up a repeated request without waiting for the status lag,
        // so the gateway may have an earlier request after all.
        Some(Obstacle::NotReceived) => attempt.sends > 1,
        _ => false,
    };
    is_unexplained && records.is_within_lag(attempt.sent_at)
}

/// Returns the latest attempt if it ended at the refund API without a transfer.
pub(super) fn rejected_attempt(records: &Records) -> Option<&Attempt> {
    let latest = records.latest_attempt().filter(|it| it.channel == Channel::Refund)?;
    (latest.state == AttemptState::Failed && latest.reference.is_none()).then_some(latest)
}

/// Returns the sum of the ledger's reversals that the gateway's statement should list. Xendit's
/// statement does not list chargebacks.
pub(super) fn listed_reversals(payment: &Payment) -> Rupiah {
    let lists_chargebacks = source_of(payment) == Some(Source::Midtrans);
    payment
        .gateway_reversals()
        .filter(|reversal| reversal.kind == ReversalKind::Refund || lists_chargebacks)
        .fold(Rupiah::ZERO, |sum, reversal| sum.plus(reversal.amount))
}

/// Whether a recovery has put the payment back before its order, and the gateway has already
/// returned a part of the payment.
///
/// That part was the refund of a void. If it were recorded now, the payment could no longer be
/// applied to its order, and the rest of the payment would stay due.
pub(super) fn awaits_its_order(records: &Records, statement: &Statement) -> bool {
    let is_early =
        records.context.is_recovery_open && records.refund.reason == RefundReason::OrderUnknown;
    let is_partly_returned = statement.returned > listed_reversals(&records.payment)
        && statement.returned < records.payment.amount;
    is_early && is_partly_returned && records.open_attempt().is_none()
}

pub(super) fn why_api_cannot_pay(records: &Records, statement: &Statement) -> Option<Obstacle> {
    if statement.obstacle.is_some() {
        return statement.obstacle;
    }

    // Count the failures at the gateway too. A history that a restore lost may have reached the
    // limit, and then paid the refund by a link.
    let failures = count_failures(statement, |cause| !is_temporary(cause));
    if failures >= REFUND_FAILURES_MAX && !records.refund.payout.is_released {
        return Some(Obstacle::TooManyFailures);
    }

    let is_partial = records.refund.amount != records.payment.amount;
    match method(records, statement)?.refund_support(&records.payment.name.gateway) {
        RefundSupport::Never => Some(Obstacle::MethodNotRefundable),
        RefundSupport::WholeOnly if is_partial => Some(Obstacle::PartialNotSupported),
        RefundSupport::WholeOnly | RefundSupport::AnyPart => None,
    }
}

/// Whether the refund is still pausing after a transfer that failed for a temporary cause. The
/// pause doubles with each failure, because the gateway and the ledger store every failed transfer.
pub(super) fn is_backing_off(records: &Records, statement: &Statement) -> bool {
    let Some(latest) = records.latest_attempt() else { return false };
    // A clerk's retry clears the obstacle, and so ends the pause.
    if latest.reference.is_none() || !records.refund.payout.obstacle.is_some_and(is_temporary) {
        return false;
    }

    let doublings = count_failures(statement, is_temporary).saturating_sub(1);
    let factor = 2u32.saturating_pow(doublings).min(limits::FAILED_TRANSFER_BACKOFF_FACTOR_MAX);
    records.time_since(latest.sent_at) < records.settings.retry_interval * factor
}

/// Returns `WindowClosed` in place of a refusal that came after the payment method's refund window.
///
/// Several refund windows may apply to a method, and only the shortest is known here. The real
/// window may be longer, so the known window is used to explain a refusal, but never to prevent a
/// request.
pub(super) fn cause_of_refusal(
    records: &Records,
    statement: &Statement,
    refusal: Obstacle,
) -> Obstacle {
    let payment = &records.payment;
    let deadline = method(records, statement)
        .and_then(|method| method.refund_deadline(&payment.name.gateway, payment.recorded_at));

    let is_closed = match (refusal, deadline) {
        (Obstacle::GatewayRejected | Obstacle::TemporarilyRefused, Some(deadline)) => {
            records.context.now > deadline
        }
        (Obstacle::TemporarilyRefused, None) => {
            records.time_since(records.refund.due_at) > limits::REFUND_WINDOW_ASSUMED
        }
        _ => false,
    };
    if is_closed { Obstacle::WindowClosed } else { refusal }
}

fn method(records: &Records, statement: &Statement) -> Option<PaymentMethod> {
    statement.method.or(records.payment.method)
}

const fn is_temporary(cause: Obstacle) -> bool {
    matches!(cause, Obstacle::LowBalance | Obstacle::TemporarilyRefused)
}

fn count_failures(statement: &Statement, counts: impl Fn(Obstacle) -> bool) -> u32 {
    let failed = statement.transfers.iter().filter(|it| it.state == TransferState::Failed);
    failed.map(|transfer| u32::from(counts(transfer.cause))).sum()
}
