//! Command handlers, one file per command. [`apply`] dispatches to them.
//!
//! Once its caller's rights are checked, every command checks whether its id already exists. If so,
//! an identical request gets the original reply, and a different request is refused. All other
//! refusals are checked after that, in the order of [`Refusal`]. A refusal changes nothing.
//!
//! A panic here stops every replica, and again at each replay. So an assertion states only what the
//! same command has already checked or computed. It never trusts a request or a stored record:
//! requests get refusals, and [`super::invariants`] reports records that contradict each other.

mod cancel_order;
mod correct_entry;
mod corrected_entries;
mod drill;
mod expire_orders;
mod hold_orders;
mod open_series;
mod paid_records;
mod place_order;
mod portal;
mod record_payment;
mod record_restore;
mod recovery;
mod refund;
mod reverse_payment;
mod rights;
mod rotate_serial_key;
mod set_policy;
mod set_series_state;
mod skip_serials;
mod stamping;
mod void_order;

use super::caller::Caller;
use super::command::{Action, Command};
use super::decision::{Decision, Refusal};
use super::ledger::{Change, LedgerView, payment_ids};
use super::legacy::Rules;
use super::level::FeatureLevel;
use super::limits;
use super::names::{LedgerTime, PaymentName, Place, SeriesCode, SettlementReference};
use super::payment::Payment;
use super::policy::{Policy, PolicyTerms};
use super::refund::failure::FailedTransfer;
use super::refund::{RefundReason, Settlement};
use super::series::Series;
use super::totals::Totals;

/// Decides one command at `place` by the rules of `level`, with the ledger's clock at `now`
/// (already clamped: never before the ledger's time).
///
/// # Errors
/// The view could not be read. A refusal is an outcome, not an error.
pub fn apply<E>(
    view: &dyn LedgerView<Error = E>,
    level: FeatureLevel,
    place: Place,
    now: LedgerTime,
    command: &Command,
) -> Result<Decision, E> {
    // The rules get the trait object, so that they are compiled once and not for each kind of view.
    let view = &view;

    // Consensus never proposes a command above the level in force. If a history claims to have
    // executed such a command, this refusal makes its replay fail.
    if level < command.level() {
        return Ok(Decision::refused(place, Refusal::LevelTooLow));
    }
    if let Some(refusal) = rights::refusal(view, command)? {
        return Ok(Decision::refused(place, refusal));
    }

    let step = Step { place, now, rules: Rules::at(level) };
    let action = &command.action;
    if let Some(drill) = command.drill {
        return drill::decide(view, step, drill, action);
    }
    let Some(caller) = command.caller else { return decide(view, step, None, action) };

    // Drop the credential id. Rules and records treat all credentials with the same name as one
    // person.
    let caller = &caller.with_credential_id(None);
    let decision = decide(view, step, Some(caller), action)?;
    refund::approval::require(view, step, caller, action, decision)
}

/// Decides an action in the ledger that `view` shows. The `caller`'s rights are already checked.
fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    action: &Action,
) -> Result<Decision, V::Error> {
    if step.rules.holds_commands_after_restore()
        && let Some(refusal) = recovery::refusal(view, action)?
    {
        return Ok(Decision::refused(step.place, refusal));
    }

    let decision = dispatch(view, step, caller, action)?;
    if step.rules.refuses_corrected_entries()
        && !decision.changes.is_empty()
        && let Some(refusal) = corrected_entries::refusal(view, step, action)?
    {
        return Ok(Decision::refused(step.place, refusal));
    }
    Ok(decision)
}

fn dispatch<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    action: &Action,
) -> Result<Decision, V::Error> {
    match action {
        Action::OpenSeries(terms) => open_series::decide(view, step, terms),
        Action::SetSeriesState(change) => set_series_state::decide(view, step, *change),
        Action::SkipSerials { series, floor } => skip_serials::decide(view, step, *series, *floor),
        Action::RotateSerialKey { from, to } => rotate_serial_key::decide(view, step, *from, *to),

        Action::PlaceOrder { order, account, series, quantity } => {
            place_order::decide(view, step, caller, *order, account, *series, *quantity)
        }
        Action::CancelOrder { order } => cancel_order::decide(view, step, *order),
        Action::VoidOrder { order, paid_by, is_seller_fault } => {
            let reason =
                if *is_seller_fault { RefundReason::SellerFault } else { RefundReason::Void };
            void_order::decide(view, step, *order, paid_by.as_ref(), reason)
        }
        Action::ExpireOrders { limit } => expire_orders::decide(view, step, *limit),
        Action::HoldOrders { order, for_ms } => hold_orders::decide(view, step, *order, *for_ms),
        Action::SetPolicy(terms) => set_policy::decide(view, step, *terms),

        Action::RecordPayment(report) => record_payment::decide(view, step, report),
        Action::ReversePayment { payment, reference, kind, amount } => {
            reverse_payment::decide(view, step, payment, reference, *kind, *amount)
        }
        Action::CorrectEntry { payment, entry, reason } => {
            correct_entry::decide(view, step, payment, *entry, reason)
        }
        Action::AllowEntry { payment, entry } => {
            corrected_entries::allow(view, step, payment, *entry)
        }

        Action::SettleRefund { payment, amount, reference } => {
            refund::settle::decide(view, step, caller, payment, *amount, reference)
        }
        Action::Refund(command) => refund::decide(view, step, caller, command),
        Action::SetRefundPolicy(policy) => {
            Ok(refund::set_policy(view.totals()?, step, caller, *policy))
        }

        Action::StampDocument { source, document, reference } => {
            stamping::decide(view, step, source, *document, *reference)
        }
        Action::RecordSeal(sealed) => {
            stamping::record_seal::decide(view, step, *sealed, limits::SEALS_MAX)
        }

        Action::Portal(command) => portal::decide(view, step, command),

        Action::RecordRestore { old_cluster, at_ms } => {
            record_restore::decide(view, step, *old_cluster, *at_ms)
        }
        Action::Recovery(command) => recovery::decide(view, step, caller, command),
    }
}

/// Returns the ledger time for an entry proposed at `proposed_at`, and the change that stores it if
/// it advanced. Storage calls this once per entry, before its commands, so a leader whose clock is
/// behind cannot move the ledger back in time.
///
/// # Errors
/// The view could not be read.
pub fn clamp_time<V: LedgerView>(
    view: &V,
    proposed_at: LedgerTime,
) -> Result<(LedgerTime, Option<Change>), V::Error> {
    let totals = view.totals()?;
    if proposed_at <= totals.ledger_time {
        return Ok((totals.ledger_time, None));
    }
    Ok((proposed_at, Some(Change::Totals(Box::new(Totals { ledger_time: proposed_at, ..totals })))))
}

/// Where, when and by which rules a command is executed.
#[derive(Clone, Copy)]
struct Step {
    place: Place,
    now: LedgerTime,
    rules: Rules,
}

impl Step {
    /// Returns a settlement with this step's position and time.
    fn settlement(self, reference: &SettlementReference) -> Settlement {
        Settlement { reference: reference.clone(), place: self.place, at: self.now }
    }

    /// Returns the record of a failed transfer that brings no money back.
    fn unrecorded_failure(self, reference: &SettlementReference) -> FailedTransfer {
        FailedTransfer::unrecorded(reference.clone(), self.place, self.now)
    }
}

/// Returns the request's name for the first field that differs from the existing record.
fn first_unequal<const N: usize>(fields: [(&'static str, bool); N]) -> Option<&'static str> {
    fields.into_iter().find_map(|(field, is_same)| (!is_same).then_some(field))
}

/// Returns the payment that `name` means by the rules of this step.
fn find_payment<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
) -> Result<Option<Payment>, V::Error> {
    if step.rules.finds_payments_by_any_id() {
        payment_ids::find(view, name)
    } else {
        view.get::<Payment>(name)
    }
}

fn series_of_order<V: LedgerView>(view: &V, code: SeriesCode) -> Result<Series, V::Error> {
    Ok(view
        .get::<Series>(&code)?
        .expect("an order is placed in a series that exists, and no series is ever removed"))
}

/// Returns the policy that is currently in force.
fn policy_in_force<V: LedgerView>(view: &V, totals: &Totals) -> Result<PolicyTerms, V::Error> {
    if totals.policy_version == 0 {
        return Ok(PolicyTerms::INITIAL);
    }
    Ok(view
        .get::<Policy>(&totals.policy_version)?
        .expect("the version in force was set, and no policy is ever removed")
        .terms)
}
