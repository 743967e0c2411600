//! Backfill of the movements that an earlier release did not measure.
//!
//! A replay would measure them, but it needs a second ledger, and takes hours if the ledger is
//! large. The backfill instead follows the events in the audit trail. From the present ledger it
//! takes only facts that never change. It keeps a [`Position`] for each payment that a later
//! command touched.
//!
//! Those releases ran only the frozen feature levels, so new rules need nothing here.
//! `tests/storage/ledger/books.rs` compares the result with the measured movements.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::amounts::signed;
use super::movement::{Movement, MovementKind};
use super::position::Position;
use crate::event::{Event, Executed, Transfer, UsedStamp};
use crate::ledger::{LedgerView, payment_ids};
use crate::names::{OrderId, PaymentName, Place, Rupiah, SeriesCode};
use crate::order::Order;
use crate::payment::{Correction, Payment, Undone};
use crate::recovery::SaleEffects;
use crate::series::Series;
use crate::stamping::Stamping;
use crate::stamping::reference::stamping_key;

pub struct Backfill<'a, V> {
    present: &'a V,
    positions: BTreeMap<PaymentName, Position>,
    /// The payments that a later correction removes, so that the present ledger lacks them.
    removed_later: BTreeSet<PaymentName>,
    /// The numbers that each series can still issue.
    stocks: BTreeMap<SeriesCode, Range<u64>>,
}

impl<'a, V: LedgerView> Backfill<'a, V> {
    pub const fn new(present: &'a V) -> Self {
        Self {
            present,
            positions: BTreeMap::new(),
            removed_later: BTreeSet::new(),
            stocks: BTreeMap::new(),
        }
    }

    /// Returns what [`Executed::measured_movement`] would have returned. Call it for every command
    /// in the log, oldest first.
    ///
    /// # Errors
    /// The present ledger could not be read.
    pub fn follow(&mut self, executed: &Executed<'_>) -> Result<Option<Movement>, V::Error> {
        if let Event::PaymentRecorded { report, outcome } = executed.event {
            let position = Position::new(
                &report.name,
                report.order,
                report.amount,
                report.details.fee,
                outcome,
            );
            if let Some(serials) = position.serials {
                self.stock(serials.series).start += u64::from(serials.quantity.get());
            }
            self.keep_if_removed_later(position, executed.place)?;
        }
        // A stamping reduces the stock only if it took a replacement serial. Any other serial left
        // the stock when it was sold.
        if let Event::DocumentStamped(stamp) = executed.event {
            let mut movement = executed.of_stamp(MovementKind::Replacement, stamp);
            self.take_stock_below(&mut movement, stamp.series, stamp.number.get() + 1);
            return Ok(movement.trimmed());
        }

        let Some(kind) = executed.measured_kind() else { return Ok(None) };
        let mut movement = executed.blank(kind);
        self.measure(&mut movement, executed.event)?;
        Ok(movement.trimmed())
    }

    fn measure(&mut self, movement: &mut Movement, event: Event<'_>) -> Result<(), V::Error> {
        match event {
            Event::SeriesOpened(terms) => {
                let first = terms.floor().unwrap_or(terms.first_number().get());
                self.stocks.insert(terms.code(), first..terms.end_number());
                movement.series = Some(terms.code());
                movement.amounts.stock = (terms.end_number() - first).cast_signed();
            }
            Event::SerialsSkipped { series, gap } => {
                self.take_stock_below(movement, series, gap.end)
            }
            Event::OrderVoided { order, refund } => self.void(movement, order, refund)?,
            Event::PaymentReversed(reversed) => {
                self.update(movement, &reversed.payment, |it| it.reverse(&reversed.reversal))?;
            }
            Event::EntryCorrected(correction) => self.correct(movement, correction)?,
            Event::RefundSettled(transfer) => self.settle(movement, transfer)?,
            Event::TransferFailed(failed) => {
                self.update(movement, &failed.payment, |it| it.fail_transfer(&failed.failure))?;
            }
            Event::SaleRestored { effects, .. } | Event::PaymentReapplied(effects) => {
                self.restore_sale(movement, effects)?
            }
            Event::StampingRestored { stamp, .. } => self.restore_stamping(movement, stamp)?,
            Event::VoidRestored { order, transfer } => {
                self.void(movement, order, transfer.amount)?;
                self.settle(movement, transfer)?;
            }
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
            | Event::LeasesSet(_) => {}
        }
        Ok(())
    }

    fn void(
        &mut self,
        movement: &mut Movement,
        order: OrderId,
        refund: Rupiah,
    ) -> Result<(), V::Error> {
        let Some(order) = self.present.get::<Order>(&order)? else { return Ok(()) };
        let Some(issue) = order.issue() else { return Ok(()) };
        self.update(movement, &issue.paid_by, |position| position.void(refund))
    }

    fn settle(&mut self, movement: &mut Movement, transfer: Transfer<'_>) -> Result<(), V::Error> {
        let Transfer { payment: id, amount, reference } = transfer;
        let Some(name) = self.settled_payment(id, amount, movement.place)? else { return Ok(()) };
        self.update(movement, &name, |position| position.settle(amount, reference))
    }

    /// Returns the recorded name of the payment that was settled at `place`. The settlement named
    /// the payment by `id`, which may be an alias.
    fn settled_payment(
        &self,
        id: &PaymentName,
        amount: Rupiah,
        place: Place,
    ) -> Result<Option<PaymentName>, V::Error> {
        if self.positions.contains_key(id) {
            return Ok(Some(id.clone()));
        }
        if let Some(payment) = payment_ids::find(self.present, id)?
            && payment.recorded < place
        {
            return Ok(Some(payment.name));
        }
        // The payment is not in the present ledger, because a later correction removed it with its
        // aliases. Find it among the removed payments, by gateway and amount due.
        let mut removed = self.removed_later.iter().map(|name| &self.positions[name]);
        let found = removed.find(|position| {
            position.name.gateway == id.gateway && position.amounts().refund_due == signed(amount)
        });
        Ok(found.map(|position| position.name.clone()))
    }

    fn correct(
        &mut self,
        movement: &mut Movement,
        correction: &Correction,
    ) -> Result<(), V::Error> {
        self.update(movement, &correction.payment, |position| position.correct(correction))?;
        if matches!(correction.undone, Undone::Payment(_)) {
            self.positions.remove(&correction.payment);
            self.removed_later.remove(&correction.payment);
        }
        Ok(())
    }

    fn restore_sale(
        &mut self,
        movement: &mut Movement,
        sale: &SaleEffects,
    ) -> Result<(), V::Error> {
        if let Some(correction) = &sale.corrected {
            self.correct(movement, correction)?;
        }
        let Some((name, amount, fee, outcome)) = &sale.recorded else { return Ok(()) };
        let position = Position::new(name, sale.order, *amount, *fee, outcome);
        movement.payment = Some(name.clone());
        movement.order = Some(sale.order);
        movement.amounts = movement.amounts.plus(position.amounts());
        if let Some(serials) = position.serials {
            let end = serials.first.get() + u64::from(serials.quantity.get());
            let series = self.present.get::<Series>(&serials.series)?;
            let are_put_back = series.is_some_and(|series| series.is_skipped(serials.first.get()));
            if are_put_back {
                self.retire_if_reached(movement, serials.series, end - 1);
            } else {
                self.take_stock_below(movement, serials.series, end);
            }
        }
        self.keep_if_removed_later(position, movement.place)
    }

    fn restore_stamping(
        &mut self,
        movement: &mut Movement,
        lost: UsedStamp<'_>,
    ) -> Result<(), V::Error> {
        let key = stamping_key(*lost.document, lost.reference.copied());
        let stamping = self.present.get::<Stamping>(&(lost.order, key))?;
        // A receipt that only adds a serial to an existing stamping uses no stamp.
        let is_new = stamping.is_some_and(|stamping| stamping.place == movement.place);
        movement.order = Some(lost.order);
        movement.amounts.used = is_new.into();
        self.retire_if_reached(movement, lost.series, lost.number.get());
        Ok(())
    }

    /// Changes the position of a payment, and adds the difference to the movement.
    fn update(
        &mut self,
        movement: &mut Movement,
        name: &PaymentName,
        change: impl FnOnce(&mut Position),
    ) -> Result<(), V::Error> {
        let Some(mut position) = self.take_position(name)? else { return Ok(()) };
        let before = position.amounts();
        change(&mut position);
        let moved = position.amounts().minus(before);
        movement.payment = Some(name.clone());
        movement.order = Some(position.order);
        movement.series = position.serials.map(|serials| serials.series);
        movement.amounts = movement.amounts.plus(moved);
        self.positions.insert(name.clone(), position);
        Ok(())
    }

    /// Takes the payment's position out of `positions`, or else derives it from the present ledger.
    ///
    /// A missing payment gives `None` instead of an error, so that the node can still start. Every
    /// report then says that the books differ from the totals.
    fn take_position(&mut self, name: &PaymentName) -> Result<Option<Position>, V::Error> {
        if let Some(position) = self.positions.remove(name) {
            return Ok(Some(position));
        }
        let Some(payment) = self.present.get::<Payment>(name)? else { return Ok(None) };
        Ok(Some(Position::new(name, payment.order, payment.amount, payment.fee, &payment.outcome)))
    }

    fn keep_if_removed_later(
        &mut self,
        position: Position,
        recorded: Place,
    ) -> Result<(), V::Error> {
        if self.present.get::<Correction>(&recorded)?.is_some() {
            self.removed_later.insert(position.name.clone());
            self.positions.insert(position.name.clone(), position);
        }
        Ok(())
    }

    /// Empties the stock of `series` if `number` is still in it, because a receipt for such a
    /// number retires the series.
    fn retire_if_reached(&mut self, movement: &mut Movement, series: SeriesCode, number: u64) {
        movement.series = Some(series);
        if self.stock(series).contains(&number) {
            self.take_stock_below(movement, series, u64::MAX);
        }
    }

    fn take_stock_below(&mut self, movement: &mut Movement, series: SeriesCode, end: u64) {
        let stock = self.stock(series);
        let taken = end.min(stock.end).saturating_sub(stock.start);
        stock.start += taken;
        movement.series = Some(series);
        movement.amounts.stock -= taken.cast_signed();
    }

    fn stock(&mut self, series: SeriesCode) -> &mut Range<u64> {
        self.stocks.entry(series).or_default()
    }
}
