//! The fields of an audit line for the commands that pay refunds or undo transfers, and for the
//! controls on those commands, such as approvals.

use serde_json::{Value, json};
use stampede_domain::refund::approval::ManualEntry;
use stampede_domain::refund::command::{RefundCommand, RefundOutcome, RefundStep};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::AttemptNote;
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::{Rupiah, SettlementReference};

use super::money::with_amount;

pub(super) fn set_policy(policy: &RefundPolicy) -> Value {
    json!({
        "command": "SET_REFUND_POLICY",
        "version": policy.version,
        "midtrans": policy.midtrans,
        "xendit": policy.xendit,
        "payout_links": policy.payout_links,
        "dry_run": policy.is_dry_run,
        "daily_cap_idr": policy.daily_cap.as_idr(),
        "second_clerk_above_idr": policy.second_clerk_above.map(Rupiah::as_idr),
    })
}

pub(super) fn command(command: &RefundCommand) -> Value {
    let mut fields = step(&command.step);
    fields["payment"] = json!(command.payment.to_string());
    if let Some(read_index) = command.read_index {
        fields["read_index"] = json!(read_index);
    }
    fields
}

fn step(step: &RefundStep) -> Value {
    match step {
        RefundStep::Approve(entry) => {
            json!({"command": "APPROVE_ENTRY", "approved": manual_entry(entry)})
        }
        RefundStep::Claim { batch } => json!({"command": "CLAIM_REFUND", "batch": batch.as_str()}),
        RefundStep::Unclaim { batch } => {
            json!({"command": "UNCLAIM_REFUND", "batch": batch.as_str()})
        }
        RefundStep::Retry => json!({"command": "RETRY_REFUND"}),
        RefundStep::Abandon { number } => json!({"command": "ABANDON_ATTEMPT", "attempt": number}),
        RefundStep::OpenDispute { reference } => {
            json!({"command": "OPEN_DISPUTE", "reference": reference.as_str()})
        }
        RefundStep::FailTransfer { reference } => {
            json!({"command": "FAIL_TRANSFER", "reference": reference.as_str()})
        }
        RefundStep::Defer { attempts, obstacle } => {
            json!({"command": "DEFER_REFUND", "attempts": attempts, "obstacle": obstacle.name()})
        }
        RefundStep::Start { number, channel, amount } => {
            json!({"command": "START_ATTEMPT", "attempt": number, "link": channel.link(), "amount_idr": amount.as_idr()})
        }
        RefundStep::Resend { number, sends } => {
            json!({"command": "RESEND_ATTEMPT", "attempt": number, "sends": sends})
        }
        RefundStep::Accept { number, channel, amount, reference } => json!({
            "command": "ACCEPT_ATTEMPT",
            "attempt": number,
            "link": channel.link(),
            "amount_idr": amount.as_idr(),
            "reference": reference.as_str(),
        }),
        RefundStep::Fail { number, sends, obstacle, reference } => json!({
            "command": "FAIL_ATTEMPT",
            "attempt": number,
            "sends": sends,
            "obstacle": obstacle.name(),
            "reference": reference.as_ref().map(SettlementReference::as_str),
        }),
        RefundStep::Note { number, note: AttemptNote::Obstacle(obstacle) } => {
            let obstacle = obstacle.map(Obstacle::name);
            json!({"command": "NOTE_ATTEMPT", "attempt": number, "obstacle": obstacle})
        }
        RefundStep::Note { number, note: AttemptNote::Recipient(digest) } => {
            // The digest is rendered as text, because many JSON readers round large integers.
            let digest = format!("{digest:016x}");
            json!({"command": "NOTE_ATTEMPT", "attempt": number, "recipient_digest": digest})
        }
        RefundStep::RecordPayout { number, paid, reference } => {
            let (link, amount) = paid.link_and_amount();
            with_amount(
                json!({"command": "RECORD_PAYOUT", "attempt": number, "link": link, "reference": reference.as_str()}),
                amount,
            )
        }
    }
}

/// Renders a manual entry that a clerk approved. The name and the fields are those of the command
/// that records such an entry, for example `RECORD_PAYMENT`.
fn manual_entry(entry: &ManualEntry) -> Value {
    match entry {
        ManualEntry::Payment { order, amount } => {
            json!({"command": "RECORD_PAYMENT", "order_id": order.to_string(), "paid_idr": amount.as_idr()})
        }
        ManualEntry::Settlement { amount, reference } => {
            json!({"command": "SETTLE_REFUND", "paid_out_idr": amount.as_idr(), "reference": reference.as_str()})
        }
        ManualEntry::Correction { entry } => {
            json!({"command": "CORRECT_ENTRY", "entry": entry.to_string()})
        }
        ManualEntry::Reversal { reference, kind, amount } => with_amount(
            json!({"command": "REVERSE_PAYMENT", "reference": reference.as_str(), "kind": kind.name()}),
            *amount,
        ),
        ManualEntry::FailedTransfer { reference } => {
            json!({"command": "FAIL_TRANSFER", "reference": reference.as_str()})
        }
        ManualEntry::AbandonedAttempt { number } => {
            json!({"command": "ABANDON_ATTEMPT", "attempt": number})
        }
    }
}

/// Returns the name of the outcome, and its fields. A failed transfer is called `FAILURE_RECORDED`,
/// because a refusal already has the name `TRANSFER_FAILED`.
pub(super) fn outcome(outcome: &RefundOutcome) -> (&'static str, Value) {
    let RefundOutcome::TransferFailed(failed) = outcome else { return ("DONE", json!({})) };
    let fields = json!({
        "recorded_as": failed.payment.to_string(),
        "order_id": failed.order.to_string(),
        "came_back_idr": failed.failure.amount.as_idr(),
        "made_due_idr": failed.failure.made_due.as_idr(),
        "newly_owed_idr": failed.failure.newly_owed.as_idr(),
    });
    ("FAILURE_RECORDED", fields)
}
