//! V9: a call that was *refused* or *not done* had no effect.
//!
//! Every client command in the log must have been sent by a client. Every effect must come from a
//! call that may have caused it: one that was reported as the first execution at that position, or
//! one whose outcome is unknown. If all candidate calls were reported as *refused*, *not done* or a
//! replay, one of those responses was wrong.
//!
//! A refusal must also give a reason that the protocol lists, and a log position: only the ledger
//! refuses a valid request, and it does so at a position in the log.

use stampede_chaos_history::wire::uploads::{ACCOUNT_TAG, is_direct};
use stampede_chaos_history::{
    DocumentCall, Invoke, Outcome, Place, Purpose, Query, RefundStep, Request, read_requests,
};
use stampede_chaos_model::{ACCOUNT_QUOTA_EXCEEDED, PORTAL_QUOTA_EXCEEDED, describe};

use super::receipts::{self, was_sent_before_commit};
use crate::case::{CommitProgress, NaturalId};
use crate::evidence::call_timing::DISK_LOW;
use crate::evidence::{Command, Op};
use crate::{Case, Finding, Invariant};

/// The refusal reason for a notification that its gateway did not sign.
const FORGED: &str = "FORGED";

#[must_use]
pub(crate) fn refused_had_no_effect(case: &Case) -> Finding {
    let mut finding = Finding::of(Invariant::NoEffect);
    let evidence = case.evidence;
    if let Some(hole) = &evidence.log.hole {
        finding.mark_inconclusive(hole.clone());
    }
    commands_have_a_cause(case, &mut finding);
    receipts::restored_writes_have_a_receipt(case, &mut finding);
    refusals_come_from_the_ledger(case, &mut finding);
    finding.checked += case.lot.ops.iter().filter(|op| denied(op).is_some()).count() as u64;
    finding.inconclusive_if_empty("the log holds no effect and no call was refused")
}

/// Every client command in the log was sent by a client, and some call accounts for its effect.
fn commands_have_a_cause(case: &Case, finding: &mut Finding) {
    let evidence = case.evidence;
    let mut unexplained = 0;
    for Command { place, request, reply } in &case.lot.commands {
        let place = *place;
        let Some(id) = case.mistakes.id_of(request) else { continue };
        let group = || case.groups.get(&id).into_iter().flatten().copied();
        let same = || group().filter(|op| op.invoke.request == *request);
        // A forged notification is never a legitimate cause.
        let is_forged = |op: &&Op| op.invoke.purpose == Purpose::Forged;
        let has_effect = !reply.replayed && reply.answer.has_effect();
        finding.checked += 1;
        // A replay or a refusal changes nothing, so no response has to report it. It must still
        // have been sent.
        let is_cause = if has_effect { may_have_caused } else { was_sent_before_commit };
        if same().any(|op| !is_forged(&op) && is_cause(op, place, case.reach)) {
            continue;
        }
        // A refund's notification also describes the charge, so a node can record a lost payment
        // again from the notification alone.
        let has_automatic_refund = matches!(
            request,
            Request::RecordPayment { payment, .. } if case.transfers.is_automatic(payment)
        );
        let loss = evidence.loss.as_ref();
        let is_described = has_automatic_refund
            && loss.is_some_and(|loss| same().any(|op| loss.covers_write(op.id())));
        let has_no_call = same().next().is_none();
        let is_from_account_buyer =
            matches!(request, Request::StampDocument { document, .. } if is_direct(document));
        let may_be_from_sealer =
            has_no_call && !is_from_account_buyer && !evidence.facts.required_documents.is_empty();
        let is_checked_elsewhere = (may_be_from_sealer || case.lot.derived.contains(&place))
            && stamps_account_order(case, request);
        if is_described
            || is_checked_elsewhere
            || (has_no_call && concerns_automatic_refund(case, request))
        {
            continue;
        }
        // The history may have lost the call, and the command is then no violation. Truncation
        // explains only the commands above the highest index in any response. Any earlier command
        // was sent before that response, so its call is in the history.
        if evidence.lacks_calls || (evidence.history_is_cut && place.log_index > case.reach.end()) {
            unexplained += 1;
            continue;
        }
        let (forged, calls): (Vec<&Op>, Vec<&Op>) = same().partition(is_forged);
        let ops: Vec<u64> = calls.iter().chain(&forged).map(|op| op.id()).collect();
        finding.violated(&ops, Some(place.log_index), || {
            match calls.iter().find_map(|op| denied(op)) {
                Some(text) if has_effect => {
                    format!("the effect at position {place} comes from a call whose response was: {text}")
                }
                _ if calls.is_empty() && !forged.is_empty() => {
                    format!("the command at position {place} is a forged notification")
                }
                _ if calls.is_empty() => {
                    let command = describe::request(request);
                    format!("no client sent the command at position {place}: {command}")
                }
                _ if has_effect => format!("no call accounts for the effect at position {place}"),
                _ => format!(
                    "the command at position {place} was already committed when a client first sent it"
                ),
            }
        });
    }
    finding.doubt(
        unexplained,
        "commands in the log may come from calls that are missing from the history",
    );
}

/// Whether the command may come from a notification about an automatic refund, or from a node's
/// lookup at the provider. The history has no calls for these, and V30 checks their effects.
fn concerns_automatic_refund(case: &Case, request: &Request) -> bool {
    match request {
        Request::ReversePayment { payment, .. } | Request::SettleRefund { payment, .. } => {
            case.transfers.is_automatic(payment)
        }
        Request::Refund { payment, step, .. } => {
            matches!(**step, RefundStep::FailTransfer(_)) && case.transfers.is_automatic(payment)
        }
        _ => false,
    }
}

/// Whether the command uses a stamp of a buyer who stamps from an account. Such a stamping is
/// checked elsewhere: by V31 if a sealer sent it, and in shard 0 if the drill sent it.
fn stamps_account_order(case: &Case, request: &Request) -> bool {
    let Request::StampDocument { order, .. } = request else { return false };
    let mut placings = case.groups.get(&NaturalId::Order(*order)).into_iter().flatten();
    placings.any(|op| {
        let Request::PlaceOrder { account, .. } = &op.invoke.request else { return false };
        account.contains(ACCOUNT_TAG)
    })
}

/// Whether the ledger does not store the position of this request's first execution. The response
/// to a replay then names the replay's own position.
const fn is_placeless(request: &Request) -> bool {
    match request {
        Request::Refund { step, .. } => matches!(
            **step,
            RefundStep::Unclaim(_)
                | RefundStep::Allow(_)
                | RefundStep::Retry(_)
                | RefundStep::Abandon(_)
                | RefundStep::OpenDispute(_)
        ),
        _ => matches!(request, Request::SetRefundPolicy(_)),
    }
}

/// Whether `op` may have caused the first execution at `place`. A call that was reported as a
/// replay may still be the cause, because a node proposes a call again after a leader change.
fn may_have_caused(op: &Op, place: Place, reach: &CommitProgress) -> bool {
    let in_time = || was_sent_before_commit(op, place, reach);
    match op.known().map(|answer| &answer.outcome) {
        None => in_time(),
        Some(Outcome::Written(written))
            if written.receipt.replayed && is_placeless(&op.invoke.request) =>
        {
            written.receipt.place > place && in_time()
        }
        Some(Outcome::Written(written)) => {
            written.receipt.place == place && (!written.receipt.replayed || in_time())
        }
        Some(_) => false,
    }
}

fn denied(op: &Op) -> Option<String> {
    let outcome = &op.known()?.outcome;
    matches!(outcome, Outcome::Refused { .. } | Outcome::NotDone { .. })
        .then(|| describe::outcome(outcome))
}

/// Checks where each refusal came from. The drill sends two kinds of request. Valid requests may be
/// refused only by the ledger. Forged notifications must be refused before they reach the ledger.
fn refusals_come_from_the_ledger(case: &Case, finding: &mut Finding) {
    let (forged, genuine): (Vec<&Op>, Vec<&Op>) =
        case.lot.ops.iter().partition(|op| op.invoke.purpose == Purpose::Forged);
    for op in forged {
        let other = |outcome: &Outcome| matches!(outcome, Outcome::Refused { reason, .. } if **reason != *FORGED);
        if let Some(answer) = op.answers.iter().find(|answer| other(&answer.outcome)) {
            finding.violated(&[op.id()], None, || {
                format!(
                    "a forged notification was processed: {}",
                    describe::outcome(&answer.outcome)
                )
            });
        }
    }
    for op in genuine {
        let listed = refusals(&op.invoke.request);
        let call = || {
            format!(
                "the call \"{}\" to node {}",
                describe::request(&op.invoke.request),
                op.invoke.node
            )
        };
        for answer in &op.answers {
            let is_disk_low =
                matches!(&answer.outcome, Outcome::NotDone { reason } if **reason == *DISK_LOW);
            if is_disk_low && !is_new_work(&op.invoke) {
                finding.violated(&[op.id()], None, || {
                    format!("{} is not a new order, but was rejected with {DISK_LOW}", call())
                });
            }
            let Outcome::Refused { reason, place, .. } = &answer.outcome else { continue };
            let index = place.map(|place| place.log_index);
            if !listed.contains(&&**reason) {
                finding.violated(&[op.id()], index, || {
                    format!(
                        "{} was refused with {reason}, which the protocol does not list for it",
                        call()
                    )
                });
            } else if place.is_none() && op.invoke.request.is_write() {
                finding.violated(&[op.id()], None, || {
                    format!("{} was refused with {reason}, but without a log position", call())
                });
            }
        }
    }
}

/// Whether a node may reject the call while the disks are low. It may reject a new order. It may
/// also reject a batched cancellation, void or stamping, whose batch may contain a new order.
fn is_new_work(invoke: &Invoke) -> bool {
    match invoke.request {
        Request::PlaceOrder { .. } => true,
        Request::CancelOrder { .. }
        | Request::VoidOrder { .. }
        | Request::StampDocument { .. }
        | Request::Document(_) => invoke.batch != 0,
        _ => false,
    }
}

/// The refusal reasons that the proto files list. A read is never refused, because "not found" is a
/// valid response. A list, however, may expire between two pages. The refusal that a rehearsal
/// cluster gives is left out, because no drill calls such a cluster.
fn refusals(request: &Request) -> &'static [&'static str] {
    match request {
        Request::OpenSeries { .. } => {
            &["SERIES_REUSED", "OTHER_SERIAL_KEY", "FLOOR_REQUIRED", "NEW_KEY_REQUIRED"]
        }
        Request::OpenSeriesWithFloor { .. } => {
            &["SERIES_REUSED", "OTHER_SERIAL_KEY", "NEW_KEY_REQUIRED"]
        }
        Request::SetSeriesState { .. } => &["SERIES_UNKNOWN", "SERIES_CLOSED", "SERIES_STALE"],
        Request::PlaceOrder { .. } => &[
            "ORDER_ID_REUSED",
            "SERIES_UNKNOWN",
            "SERIES_CLOSED",
            "SERIES_PAUSED",
            "STOCK_EXHAUSTED",
            ACCOUNT_QUOTA_EXCEEDED,
            PORTAL_QUOTA_EXCEEDED,
        ],
        Request::RecordPayment { .. } => &["PAYMENT_ID_REUSED", "APPROVAL_REQUIRED"],
        Request::CancelOrder { .. } => {
            &["ORDER_UNKNOWN", "ORDER_ISSUED", "ORDER_EXPIRED", "ORDER_VOIDED"]
        }
        Request::VoidOrder { .. } => &[
            "ORDER_UNKNOWN",
            "ORDER_NOT_ISSUED",
            "ORDER_VOIDED",
            "ORDER_STAMPED",
            "RECOVERY_OPEN",
            "VOID_WINDOW_CLOSED",
            "PAYMENT_NOT_NAMED",
        ],
        Request::VoidForSellerFault { .. } => &[
            "ORDER_UNKNOWN",
            "ORDER_NOT_ISSUED",
            "ORDER_VOIDED",
            "ORDER_STAMPED",
            "PAYMENT_NOT_NAMED",
        ],
        Request::ReversePayment { .. } => &[
            "REVERSAL_REUSED",
            "PAYMENT_UNKNOWN",
            "REVERSAL_TOO_LARGE",
            "REVERSALS_FULL",
            "TRANSFER_FAILED",
        ],
        Request::CorrectEntry { .. } => &[
            "CORRECTION_REUSED",
            "PAYMENT_UNKNOWN",
            "ENTRY_UNKNOWN",
            "PAYMENT_REVERSED",
            "REFUND_SETTLED",
            "ATTEMPT_OPEN",
            "REFUND_CLAIMED",
            "PAYMENT_DISPUTED",
            "APPROVAL_REQUIRED",
        ],
        Request::StampDocument { .. } => &[
            "ORDER_UNKNOWN",
            "ORDER_NOT_ISSUED",
            "ORDER_VOIDED",
            "ORDER_EXHAUSTED",
            "NO_REPLACEMENT",
        ],
        Request::Document(call) => match **call {
            DocumentCall::StampFromAccount { .. } => {
                &["DOCUMENT_REF_REUSED", "BALANCE_EXHAUSTED", "NO_REPLACEMENT"]
            }
            DocumentCall::StampDocument { .. } => &[
                "DOCUMENT_REF_REUSED",
                "ORDER_UNKNOWN",
                "ORDER_NOT_ISSUED",
                "ORDER_VOIDED",
                "ORDER_EXHAUSTED",
                "NO_REPLACEMENT",
            ],
            DocumentCall::RecordSeal { .. } => &["STAMP_NOT_ON_DOCUMENT", "SEALS_FULL"],
        },
        Request::RotateSerialKey { .. } => &["SERIAL_KEY_REUSED", "OTHER_SERIAL_KEY"],
        Request::SettleRefund { .. } => &[
            "RECOVERY_OPEN",
            "REFUND_REUSED",
            "REFUND_UNKNOWN",
            "REFUND_AMOUNT_WRONG",
            "TRANSFER_FAILED",
            "ATTEMPT_OPEN",
            "APPROVAL_REQUIRED",
        ],
        Request::SetPolicy { .. } | Request::SetRefundPolicy(_) => {
            &["POLICY_VERSION_REUSED", "POLICY_VERSION_SKIPPED"]
        }
        Request::Refund { step, .. } => refusals_of_step(step),
        Request::RedeemReceipt { .. } => &["SERIES_UNKNOWN", "ORDER_UNKNOWN", "RECEIPT_CONFLICT"],
        // An external cluster may have no public address.
        Request::Query(query) if matches!(**query, Query::GetStampQr { .. }) => &["INVALID_FIELD"],
        Request::ListOrders(list) if list.as_of.is_some() => &["LIST_EXPIRED"],
        Request::ListPayments(list) if list.as_of.is_some() => &["LIST_EXPIRED"],
        read_requests!() => &[],
    }
}

const fn refusals_of_step(step: &RefundStep) -> &'static [&'static str] {
    match step {
        RefundStep::Claim(_) => &[
            "PAYMENT_UNKNOWN",
            "REFUND_UNKNOWN",
            "ATTEMPT_OPEN",
            "REFUND_CLAIMED",
            "RECOVERY_OPEN",
            "PAYMENT_DISPUTED",
            "ATTEMPT_STALE",
        ],
        RefundStep::Allow(_) => &["ENTRY_UNKNOWN"],
        RefundStep::Approve(_) => &["ATTEMPT_STALE"],
        RefundStep::Unclaim(_) => &["PAYMENT_UNKNOWN", "REFUND_UNKNOWN", "ATTEMPT_STALE"],
        RefundStep::Retry(_) => &[
            "PAYMENT_UNKNOWN",
            "REFUND_UNKNOWN",
            "ATTEMPT_OPEN",
            "REFUND_CLAIMED",
            "ATTEMPT_STALE",
        ],
        RefundStep::Abandon(_) => {
            &["PAYMENT_UNKNOWN", "REFUND_UNKNOWN", "ATTEMPT_STALE", "ATTEMPT_OPEN"]
        }
        RefundStep::OpenDispute(_) | RefundStep::FailTransfer(_) => {
            &["PAYMENT_UNKNOWN", "TRANSFERS_FULL"]
        }
        _ => &[],
    }
}

#[cfg(test)]
mod tests;
