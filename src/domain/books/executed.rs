//! Derivation of a command's movements from its event and its changes.

use super::amounts::Amounts;
use super::movement::{Movement, MovementKind};
use super::position::Position;
use crate::event::{Event, Executed, UsedStamp};
use crate::ledger::{Change, LedgerView};
use crate::names::SettlementReference;
use crate::payment::{ReversalKind, Undone};
use crate::series::Series;

impl Executed<'_> {
    /// Returns the movement of a payment or a stamping.
    pub fn routine_movement(&self) -> Option<Movement> {
        if let Event::DocumentStamped(stamp) = self.event {
            let mut movement = self.of_stamp(MovementKind::Stamping, stamp);
            movement.amounts.used = 1;
            return Some(movement);
        }

        let Event::PaymentRecorded { report, outcome } = self.event else { return None };
        let position =
            Position::new(&report.name, report.order, report.amount, report.details.fee, outcome);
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
        if let Event::DocumentStamped(stamp) = self.event {
            return self.replacement(stamp, before, changes);
        }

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
        if let Some(totals) = new_totals {
            let old = Amounts::from_totals(&before.totals()?);
            movement.amounts = Amounts::from_totals(totals).minus(old);
        }
        if let Some(series) = new_series {
            movement.series = Some(series.code);
            movement.amounts = movement.amounts.plus(moved_in_series(before, series)?);
        }
        Ok(movement.trimmed())
    }

    /// Returns the movement of the replacement serial that a stamping took, if it took one. No
    /// other stamping changes a series. Its routine movement counts the change of the totals.
    fn replacement<V: LedgerView>(
        &self,
        stamp: UsedStamp<'_>,
        before: &V,
        changes: &[Change],
    ) -> Result<Option<Movement>, V::Error> {
        for change in changes {
            if let Change::Series(series) = change {
                let amounts = moved_in_series(before, series)?;
                return Ok(Some(Movement {
                    amounts,
                    ..self.of_stamp(MovementKind::Replacement, stamp)
                }));
            }
        }
        Ok(None)
    }

    /// Returns the kind of this command's measured movement, or `None` if it has none besides a
    /// replacement.
    pub(super) fn measured_kind(&self) -> Option<MovementKind> {
        Some(match self.event {
            Event::SeriesOpened(_) => MovementKind::SeriesOpened,
            Event::SerialsSkipped { .. } => MovementKind::SerialsSkipped,
            Event::OrderVoided { .. } => MovementKind::Void,
            Event::PaymentReversed(reversed) => match reversed.reversal.kind {
                ReversalKind::Refund => MovementKind::GatewayRefund,
                ReversalKind::Chargeback => MovementKind::Chargeback,
            },
            Event::EntryCorrected(correction) => match correction.undone {
                Undone::Payment(_) | Undone::Settlement => MovementKind::Correction,
                Undone::SecondTransfer => MovementKind::GatewayRefund,
            },
            Event::RefundSettled(_) => MovementKind::Payout,
            Event::TransferFailed(_) => MovementKind::FailedTransfer,
            Event::SaleRestored { .. }
            | Event::PaymentReapplied(_)
            | Event::StampingRestored { .. }
            | Event::VoidRestored { .. } => MovementKind::Recovery,
            Event::SeriesStateSet(_)
            | Event::SerialKeyRotated { .. }
            | Event::OrderPlaced { .. }
            | Event::OrderCancelled(_)
            | Event::OrdersExpired
            | Event::PolicySet(_)
            | Event::PaymentRecorded { .. }
            | Event::EntryAllowed { .. }
            | Event::RefundStepTaken(_)
            | Event::RefundPolicySet(_)
            | Event::DocumentStamped(_)
            | Event::SealRecorded(_)
            | Event::PortalUpdated
            | Event::RestoreRecorded { .. }
            | Event::RecoveryBegun(_)
            | Event::TrafficResumed
            | Event::RecoveryFinished
            | Event::LeasesSet(_) => return None,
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

    /// A movement of the stamp's order and series that has no amounts yet.
    pub(super) fn of_stamp(&self, kind: MovementKind, stamp: UsedStamp<'_>) -> Movement {
        Movement { order: Some(stamp.order), series: Some(stamp.series), ..self.blank(kind) }
    }

    fn reference(&self) -> Option<&SettlementReference> {
        if let Event::PaymentReversed(reversed) = self.event {
            return Some(&reversed.reversal.reference);
        }
        if let Event::TransferFailed(failed) = self.event {
            return Some(&failed.failure.reference);
        }
        let (Event::RefundSettled(transfer) | Event::VoidRestored { transfer, .. }) = self.event
        else {
            return None;
        };
        Some(transfer.reference)
    }
}

fn moved_in_series<V: LedgerView>(before: &V, series: &Series) -> Result<Amounts, V::Error> {
    let old = before.get::<Series>(&series.code)?;
    let old = old.as_ref().map(Amounts::from_series).unwrap_or_default();
    Ok(Amounts::from_series(series).minus(old))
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
