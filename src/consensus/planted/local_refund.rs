//! Planted bug 4: a refund is decided from this node's applied state, outside the log.

use stampede_base::planted::Bug;
use stampede_domain::{Command, LedgerTime, Outcome, PaymentOutcome, Place, apply};
use stampede_storage::LedgerStore;

use crate::api::Submitted;

/// For each command, the refund that would be due if the payment were the next to be recorded here.
pub(crate) fn local_refunds<S: LedgerStore>(
    ledger: &S,
    commands: &[Command],
) -> Vec<Option<PaymentOutcome>> {
    if !Bug::RefundOutsideLog.is_active() {
        return Vec::new();
    }

    let view = ledger.view();
    let level = ledger.meta().cluster.level;
    let place = Place { log_index: 0, offset: 0 };
    let refund = |command: &Command| {
        let reply = apply(&view, level, place, LedgerTime(0), command).ok()?.reply;
        let Outcome::PaymentRecorded(outcome) = reply.outcome else { return None };
        outcome.serials().is_none().then_some(outcome)
    };
    commands.iter().map(refund).collect()
}

pub(crate) fn override_replies(
    mut submitted: Submitted,
    refunds: Vec<Option<PaymentOutcome>>,
) -> Submitted {
    if !Bug::RefundOutsideLog.is_active() {
        return submitted;
    }

    for (reply, refund) in submitted.replies.iter_mut().zip(refunds) {
        if let (Outcome::PaymentRecorded(outcome), Some(refund)) = (&mut reply.outcome, refund) {
            *outcome = refund;
        }
    }
    submitted
}
