//! Synthetic calls that stand for a recovery's writes in the linearizability search.
//!
//! The log shows that these writes exist, but no response says when they happened. So each one
//! counts as a call with an unknown outcome.

use std::borrow::Cow;

use smallvec::SmallVec;
use stampede_chaos_history::{
    Invoke, OpId, Outcome, Place, ProviderStep, Purpose, Receipt, Request, ReversalKind,
    WriteAnswer, Written,
};
use stampede_chaos_model::Answer;
use stampede_chaos_util::hash::Set;

use crate::evidence::{Answered, Command, Op, Shard};

/// The op number of a call that is not in the history.
pub(super) const HIDDEN: u64 = 0;

/// The log positions of the payments that the recovery corrected and then recorded again.
pub(super) fn undone(shard: &Shard) -> Set<Place> {
    let entry = |step: &Command| {
        if let Request::CorrectEntry { entry, .. } = step.request { Some(entry) } else { None }
    };
    shard.steps.iter().filter_map(entry).collect()
}

/// Returns the shard's calls, plus a synthetic call for each step of the recovery and for each lost
/// refund that voided an order. `since_ns` is the earliest time at which they can have run.
///
/// Calls for surplus documents are left out. Such a document used none of its order's stamps, so it
/// does not affect the order's state.
pub(super) fn with_hidden_calls(shard: &Shard, since_ns: u64) -> Cow<'_, [Op]> {
    let voids =
        shard.commands.iter().filter(|command| is_void_by_lost_refund(shard, command, since_ns));
    let hidden: Vec<Op> =
        shard.steps.iter().chain(voids).map(|step| hidden_call(step, since_ns)).collect();
    if hidden.is_empty() {
        return Cow::Borrowed(&shard.ops);
    }
    let surplus: Set<_> = shard.surplus_documents().collect();
    let is_surplus = |op: &Op| {
        let Request::StampDocument { order, document } = op.invoke.request else { return false };
        surplus.contains(&(order, document))
    };
    shard.ops.iter().cloned().chain(hidden).filter(|op| !is_surplus(op)).collect()
}

/// Whether the command is a lost refund that voided its order. A lost refund is one that the
/// provider accepted before the restore, and paid. The history has no calls for the notifications
/// of such a refund.
fn is_void_by_lost_refund(shard: &Shard, command: &Command, restored_ns: u64) -> bool {
    let Answer::Reversed(reversed) = &command.reply.answer else { return false };
    let is_refund = reversed.reversal.effect.kind == ReversalKind::Refund;
    if command.reply.replayed || !is_refund || !reversed.reversal.voids_order {
        return false;
    }
    let events = || shard.provider.iter().filter(|event| event.payment == reversed.payment);
    events().filter(|event| event.at_ns < restored_ns).any(|event| {
        let ProviderStep::TransferAccepted { reference, .. } = &event.step else { return false };
        let paid = ProviderStep::TransferPaid { reference: reference.clone() };
        events().any(|later| later.step == paid)
    })
}

/// Builds the synthetic call for `step`. A correction of a payment becomes the `RecordPayment` that
/// made the corrected entry, because the history may lack the response to the real call.
fn hidden_call(step: &Command, since_ns: u64) -> Op {
    let mut request = step.request.clone();
    let mut at_ns = since_ns;
    let mut answers = SmallVec::new();
    if let Answer::Corrected(undone) = &step.reply.answer
        && let Some(outcome) = undone.outcome
    {
        let payment = undone.payment.clone();
        let order = undone.order;
        let amount_idr = undone.amount_idr;
        request = Request::RecordPayment { payment, order, amount_idr, details: None };
        at_ns = 0;
        let written = Written {
            receipt: Receipt { place: undone.entry, ..Receipt::default() },
            answer: WriteAnswer::Noticed { outcome },
        };
        answers.push(Answered {
            at_ns: u64::MAX,
            outcome: Outcome::Written(written),
            is_late: false,
        });
    }
    let op = OpId(HIDDEN);
    let purpose = Purpose::Indirect;
    let invoke = Invoke { session: 0, node: 0, ..Invoke::unary(op, at_ns, purpose, request) };
    Op { nth: 0, invoke, answers }
}
