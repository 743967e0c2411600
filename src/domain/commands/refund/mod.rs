//! Commands that pay a refund, by hand or through a gateway, and that undo a transfer.

pub(super) mod approval;
mod attempt;
mod clerk;
mod fail_transfer;
mod record_payout;
pub(super) mod settle;
mod undo_transfer;

use super::{Step, find_payment};
use crate::caller::Caller;
use crate::decision::{Decision, Outcome, Refusal};
use crate::doubt;
use crate::ledger::{Change, LedgerView};
use crate::names::Place;
use crate::payment::Payment;
use crate::refund::Refund;
use crate::refund::command::{RefundCommand, RefundOutcome, RefundStep};
use crate::refund::obstacle::Obstacle;
use crate::refund::policy::RefundPolicy;
use crate::refund::status::RefundContext;
use crate::totals::Totals;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    command: &RefundCommand,
) -> Result<Decision, V::Error> {
    let RefundCommand { payment: name, step: action, read_index } = command;
    let read_index = *read_index;

    // An approval needs no payment.
    if let RefundStep::Approve(entry) = action {
        return approval::decide(view, step, caller, name, entry, read_index);
    }

    let Some(payment) = find_payment(view, step, name)? else {
        return Ok(Decision::refused(step.place, Refusal::PaymentUnknown));
    };
    match action {
        RefundStep::OpenDispute { reference } => {
            return Ok(fail_transfer::open_dispute(step, payment, reference));
        }
        RefundStep::FailTransfer { reference } => {
            return fail_transfer::decide(view, step, caller, payment, reference);
        }
        RefundStep::RecordPayout { number, paid, reference } => {
            return record_payout::decide(view, step, payment, *number, *paid, reference);
        }
        RefundStep::Approve(_)
        | RefundStep::Claim { .. }
        | RefundStep::Unclaim { .. }
        | RefundStep::Retry
        | RefundStep::Abandon { .. }
        | RefundStep::Defer { .. }
        | RefundStep::Start { .. }
        | RefundStep::Resend { .. }
        | RefundStep::Accept { .. }
        | RefundStep::Note { .. }
        | RefundStep::Fail { .. } => {}
    }
    let Some(refund) = view.get::<Refund>(&payment.name)? else {
        return Ok(Decision::refused(step.place, Refusal::RefundUnknown));
    };

    let is_overtaken = read_index.is_some_and(|index| index < refund.payout.step_index);
    let doubt = doubt::from_order(view, step.rules.level, &refund, &payment)?;
    let owed = Owed { step, payment, refund, doubt, totals: view.totals()? };
    let decided = match action {
        RefundStep::Claim { batch } => owed.claim(batch, caller),
        RefundStep::Unclaim { batch } => Ok(owed.unclaim(batch)),
        RefundStep::Retry => owed.retry(read_index),
        RefundStep::Abandon { number } => owed.abandon(*number),
        RefundStep::Defer { attempts, obstacle } => owed.defer(*attempts, *obstacle),
        RefundStep::Start { number, channel, amount } => owed.start(*number, *channel, *amount),
        RefundStep::Resend { number, sends } => owed.resend(*number, *sends),
        RefundStep::Accept { number, channel, amount, reference } => {
            owed.accept(*number, *channel, *amount, reference)
        }
        RefundStep::Fail { number, sends, obstacle, reference } => {
            owed.fail(*number, *sends, *obstacle, reference.as_ref())
        }
        RefundStep::Note { number, note } => owed.note(*number, *note),
        RefundStep::Approve(_)
        | RefundStep::OpenDispute { .. }
        | RefundStep::FailTransfer { .. }
        | RefundStep::RecordPayout { .. } => unreachable!("decided above"),
    };

    let decision = decided.unwrap_or_else(|refusal| Decision::refused(step.place, refusal));
    if is_overtaken && !decision.changes.is_empty() {
        return Ok(Decision::refused(step.place, Refusal::AttemptStale));
    }
    Ok(decision)
}

fn done() -> Outcome {
    RefundOutcome::Done.into()
}

/// Sets the refund policy. The ledger keeps only the policy in force, so it cannot recognise a
/// repeated request for an older version, and refuses it.
pub(super) fn set_policy(
    mut totals: Totals,
    step: Step,
    caller: Option<&Caller>,
    policy: RefundPolicy,
) -> Decision {
    let refused = |refusal| Decision::refused(step.place, refusal);
    let in_force = totals.payouts.policy;
    if policy == in_force {
        return Decision::replayed(step.place, done());
    }
    if policy.version <= in_force.version {
        return refused(Refusal::PolicyVersionReused { field: "terms" });
    }
    if policy.version - 1 != in_force.version {
        return refused(Refusal::PolicyVersionSkipped);
    }
    if policy.second_clerk_above.is_some() && caller.is_none() {
        return refused(Refusal::CallerUnknown);
    }
    totals.payouts.policy = policy;
    Decision::done(step.place, done(), vec![Change::Totals(Box::new(totals))])
}

/// A refund and the records that its payout depends on.
struct Owed {
    step: Step,
    payment: Payment,
    refund: Refund,
    /// The doubt that the order's other payments raise.
    doubt: Option<Obstacle>,
    totals: Totals,
}

impl Owed {
    fn context(&self) -> RefundContext {
        self.totals.refund_context(self.step.now)
    }

    fn replayed(original: Place) -> Decision {
        Decision::replayed(original, done())
    }

    /// Stores the refund and the totals.
    fn commit(mut self) -> Decision {
        self.refund.payout.note_step(self.step.rules, self.step.place);
        let changes =
            vec![Change::Refund(Box::new(self.refund)), Change::Totals(Box::new(self.totals))];
        Decision::done(self.step.place, done(), changes)
    }
}
