//! Derivation of a command's movements from its outcome and its changes.

use super::amounts::Amounts;
use super::movement::{Movement, MovementKind};
use super::position::Position;
use crate::command::{Action, Command};
use crate::decision::{Outcome, Reply};
use crate::ledger::{Change, LedgerView};
use crate::names::{LedgerTime, OrderId, Place, SeriesCode, SettlementReference, StampNumber};
use crate::payment::{ReversalKind, Undone};
use crate::refund::command::RefundOutcome;
use crate::series::Series;

/// A command of the real ledger that was not a replay.
#[derive(Debug, Clone, Copy)]
pub struct Executed<'a> {
    pub(super) command: &'a Action,
    pub(super) outcome: &'a Outcome,
    pub(super) place: Place,
    at: LedgerTime,
}

impl<'a> Executed<'a> {
    /// Returns `None` for a replay, and for the command of a drill.
    pub fn new(command: &'a Command, reply: &'a Reply, at: LedgerTime) -> Option<Self> {
        let command = command.real_action()?;
        (!reply.replayed).then_some(Self {
            command,
            outcome: &reply.outcome,
            place: reply.place,
            at,
        })
    }

    /// Returns the movement of a payment or a stamping.
    pub fn routine_movement(&self) -> Option<Movement> {
        if let Some((order, series, _)) = self.stamping() {
            let mut movement = self.blank(MovementKind::Stamping);
            movement.order = Some(order);
            movement.series = Some(series);
            movement.amounts.used = 1;
            return Some(movement);
        }
        let position = self.new_position()?;
        let mut movement = self.blank(MovementKind::UnappliedPayment);
        movement.amounts = position.amounts();
        movement.order = Some(position.order);
        if let Some(serials) = position.serials {
            movement.kind = MovementKind::Sale;
            movement.series = Some(serials.series);
            movement.amounts.stock = -movement.amounts.issued;
        }
        movement.payment = Some(position.name);
        Some(movement)
    }

    /// Returns what the command moved besides its routine movement. `before` is the ledger before
    /// the command's `changes`. One movement is enough, because a command affects the money of at
    /// most one payment and the stamps of at most one series.
    ///
    /// # Errors
    /// The view could not be read.
    pub fn measured_movement<V: LedgerView>(
        &self,
        before: &V,
        changes: &[Change],
    ) -> Result<Option<Movement>, V::Error> {
        let Some(kind) = self.measured_kind() else { return Ok(None) };
        let mut movement = self.blank(kind);
        let mut new_totals = None;
        let mut new_series = None;
        for change in changes {
            match change {
                Change::Totals(totals) => new_totals = Some(totals),
                Change::Series(series) => new_series = Some(series),
                other => name_subject(&mut movement, other),
            }
        }
        // Skip the totals for a replacement serial. The stamping's routine movement already counts
        // their change.
        if kind != MovementKind::Replacement
            && let Some(totals) = new_totals
        {
            let old = Amounts::from_totals(&before.totals()?);
            movement.amounts = Amounts::from_totals(totals).minus(old);
        }
        if let Some(series) = new_series {
            let old = before.get::<Series>(&series.code)?;
            let old = old.as_ref().map(Amounts::from_series).unwrap_or_default();
            let moved = Amounts::from_series(series).minus(old);
            movement.series = Some(series.code);
            movement.amounts = movement.amounts.plus(moved);
        }
        Ok(movement.trimmed())
    }

    /// Returns the kind of this command's measured movement, or `None` if it never has one.
    pub(super) fn measured_kind(&self) -> Option<MovementKind> {
        Some(match self.outcome {
            Outcome::SeriesOpened => MovementKind::SeriesOpened,
            Outcome::OrderVoided { .. } => MovementKind::Void,
            Outcome::RefundSettled => MovementKind::Payout,
            Outcome::PaymentReversed(reversed) => match reversed.reversal.kind {
                ReversalKind::Refund => MovementKind::GatewayRefund,
                ReversalKind::Chargeback => MovementKind::Chargeback,
            },
            Outcome::Refund(_) => MovementKind::FailedTransfer,
            Outcome::EntryCorrected(correction) => match correction.undone {
                Undone::Payment(_) | Undone::Settlement => MovementKind::Correction,
                Undone::SecondTransfer => MovementKind::GatewayRefund,
            },
            Outcome::SerialsSkipped(_) => MovementKind::SerialsSkipped,
            Outcome::DocumentStamped { .. } | Outcome::StampedFromAccount { .. } => {
                MovementKind::Replacement
            }
            Outcome::Recovery(_) => MovementKind::Recovery,
            Outcome::OrderPlaced { .. }
            | Outcome::PaymentRecorded(_)
            | Outcome::OrderCancelled
            | Outcome::PolicySet
            | Outcome::OrdersExpired { .. }
            | Outcome::RestoreRecorded
            | Outcome::SeriesStateSet
            | Outcome::SerialKeyRotated
            | Outcome::Refused(_)
            | Outcome::SealRecorded { .. }
            | Outcome::PortalUpdated => return None,
        })
    }

    /// A movement of this command that has no subject and no amounts yet.
    pub(super) fn blank(&self, kind: MovementKind) -> Movement {
        Movement {
            kind,
            place: self.place,
            at: self.at,
            payment: None,
            series: None,
            order: None,
            reference: self.reference().cloned(),
            amounts: Amounts::default(),
        }
    }

    /// Returns the position of the payment that this command recorded, if any.
    pub(super) fn new_position(&self) -> Option<Position> {
        let Outcome::PaymentRecorded(outcome) = self.outcome else { return None };
        let Action::RecordPayment(report) = self.command else { return None };
        Some(Position::new(&report.name, report.order, report.amount, report.details.fee, outcome))
    }

    /// For a stamping, returns the order whose stamp was used and the serial on the document.
    pub(super) fn stamping(&self) -> Option<(OrderId, SeriesCode, StampNumber)> {
        if let Outcome::StampedFromAccount { order, series, number } = *self.outcome {
            return Some((order, series, number));
        }
        let Outcome::DocumentStamped { series, number } = *self.outcome else { return None };
        let order = self.command.describe().order?;
        Some((order, series, number))
    }

    fn reference(&self) -> Option<&SettlementReference> {
        if let Outcome::PaymentReversed(reversed) = self.outcome {
            return Some(&reversed.reversal.reference);
        }
        if let Outcome::Refund(outcome) = self.outcome
            && let RefundOutcome::TransferFailed(failed) = &**outcome
        {
            return Some(&failed.failure.reference);
        }
        self.command.as_settlement().map(|(_, _, reference)| reference)
    }
}

/// Notes which payment, order or series a changed record belongs to.
fn name_subject(movement: &mut Movement, change: &Change) {
    let (payment, order) = match change {
        Change::Payment(payment) => (&payment.name, payment.order),
        Change::Refund(refund) => (&refund.payment, refund.order),
        Change::Correction(correction) => (&correction.payment, correction.order),
        // A void with no refund changes only the order, so take the payment's name from there.
        Change::Order(order) if movement.kind == MovementKind::Void => {
            let Some(issue) = order.issue() else { return };
            (&issue.paid_by, order.id)
        }
        Change::Stamping(stamping) => {
            movement.order = Some(stamping.order);
            movement.series = Some(stamping.series);
            return;
        }
        _ => return,
    };
    movement.payment = Some(payment.clone());
    movement.order = Some(order);
}
