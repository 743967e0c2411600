//! Commands of a recovery and of serial leases, and the rule that holds traffic after a restore.

mod lost_payout;
mod phases;
mod restore_sale;
mod restore_stamping;
mod set_leases;

use super::Step;
use crate::caller::Caller;
use crate::command::Action;
use crate::decision::{Decision, Outcome, Refusal};
use crate::description::Hold;
use crate::ledger::{Change, LedgerView, Overlay};
use crate::recovery::{RecoveryCommand, RecoveryOutcome};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    command: &RecoveryCommand,
) -> Result<Decision, V::Error> {
    // These commands are rare, so they are compiled once for all kinds of view.
    let view: &dyn LedgerView<Error = V::Error> = view;
    let view = &view;
    match command {
        RecoveryCommand::Begin(terms) => phases::begin(view, step, *terms),
        RecoveryCommand::Resume => phases::resume(view, step),
        RecoveryCommand::Finish => phases::finish(view, step),
        RecoveryCommand::RestoreSale(sale) => restore_sale::decide(view, step, sale),
        RecoveryCommand::RestoreStamping(stamping) => {
            restore_stamping::decide(view, step, *stamping)
        }
        RecoveryCommand::RestoreSeal(sealed) => restore_stamping::restore_seal(view, step, *sealed),
        RecoveryCommand::ReapplyPayment { payment } => restore_sale::reapply(view, step, payment),
        RecoveryCommand::RecordLostPayout { payment, amount, reference } => {
            lost_payout::decide(view, step, caller, payment, *amount, reference)
        }
        RecoveryCommand::SetLeases(change) => set_leases::decide(view, step, change),
    }
}

/// Returns the refusal for a command that may not run in a rehearsal, or while traffic is held.
/// Repeated requests are refused too, because their replies would contain genuine codes.
pub(super) fn refusal<V: LedgerView>(
    view: &V,
    action: &Action,
) -> Result<Option<Refusal>, V::Error> {
    let is_traffic = match action.describe().hold {
        Hold::Never => return Ok(None),
        Hold::InRehearsal => false,
        Hold::WithTraffic => true,
    };

    let terms = view.recovery_terms()?;
    let held = (is_traffic && terms.holds_traffic).then_some(Refusal::TrafficHeld);
    Ok(terms.is_rehearsal.then_some(Refusal::Rehearsal).or(held))
}

fn done() -> Outcome {
    RecoveryOutcome::Done.into()
}

/// The changes so far of a command that runs several other commands as steps. Each step reads
/// `view`, which includes the changes of the earlier steps.
struct Draft<'a, V> {
    view: Overlay<'a, V>,
    changes: Vec<Change>,
}

impl<'a, V: LedgerView> Draft<'a, V> {
    fn new(base: &'a V) -> Self {
        Self { view: Overlay::new(base), changes: Vec::new() }
    }

    fn add(&mut self, changes: impl IntoIterator<Item = Change>) -> Result<(), V::Error> {
        for change in changes {
            self.view.absorb(change.clone())?;
            self.changes.push(change);
        }
        Ok(())
    }

    /// Adds the changes of a step, and returns its outcome.
    fn take(&mut self, decision: Decision) -> Result<Outcome, V::Error> {
        self.add(decision.changes)?;
        Ok(decision.reply.outcome)
    }
}
