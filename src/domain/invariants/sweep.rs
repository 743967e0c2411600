//! Streaming evaluation of all single-state predicates, in two parts that can run in parallel.
//!
//! A merge join brings each order together with its payments, their refunds and its stampings. Only
//! what operators enter by hand is held in memory: series, policies and corrections.

use std::collections::BTreeMap;

use super::findings::{Findings, Predicate};
use super::money::MoneySums;
use super::stock::StockCounts;
use super::tables::Tables;
use super::totals::Counted;
use super::{money, quotas, refunds, reversals, seals, serials, stampings};
use crate::ledger::Rows;
use crate::stamping::SerialOrigin;
use crate::{
    Correction, LedgerView, Order, OrderId, Payment, Place, Policy, Refund, Series, SeriesCode,
    Stamping,
};

type WithRefund = (Payment, Option<Refund>);

/// Runs the predicates that compare the records of different orders, and keeps the first `kept_max`
/// violations of each.
///
/// # Errors
/// The ledger could not be read.
pub fn check_across_orders<T: Tables>(tables: &T, kept_max: usize) -> Result<Findings, T::Error> {
    let is_restored = tables.view().totals()?.recovery.has_begun();
    let mut found = Findings::new(kept_max);
    serials::find_overlaps(tables, &mut found)?;
    reversals::find_shared_aliases(tables, &mut found)?;
    stampings::find_reused_stamps(tables, &mut found)?;
    stampings::find_reused_references(tables, &mut found)?;
    seals::find_wrong_seals(tables, is_restored, &mut found)?;
    quotas::find_wrong_quotas(tables, &mut found)?;
    if is_restored {
        stampings::find_foreign_serials(tables, &mut found)?;
    }
    Ok(found)
}

/// Like [`check_across_orders`], for the predicates of each order's own records, and of their sums.
///
/// # Errors
/// The ledger could not be read.
pub fn check_each_order<T: Tables>(tables: &T, kept_max: usize) -> Result<Findings, T::Error> {
    let mut sweep = Sweep {
        tables,
        series: tables
            .rows::<Series>()
            .map(|row| row.map(|it| (it.code, it)))
            .collect::<Result<_, _>>()?,
        policies: tables.rows::<Policy>().collect::<Result<_, _>>()?,
        corrections: tables
            .rows::<Correction>()
            .map(|row| row.map(|it| (it.entry, it)))
            .collect::<Result<_, _>>()?,
        is_restored: tables.view().totals()?.recovery.has_begun(),
        stock: StockCounts::default(),
        money: MoneySums::default(),
        counted: Counted::default(),
        found: Findings::new(kept_max),
    };
    sweep.join_orders()?;
    sweep.check_refunds()?;
    sweep.check_sums()
}

struct Sweep<'a, T> {
    tables: &'a T,
    series: BTreeMap<SeriesCode, Series>,
    policies: Vec<Policy>,
    corrections: BTreeMap<Place, Correction>,
    is_restored: bool,
    stock: StockCounts,
    money: MoneySums,
    counted: Counted,
    found: Findings,
}

impl<T: Tables> Sweep<'_, T> {
    /// Visits every order id that appears in a record, even if the order itself does not exist.
    fn join_orders(&mut self) -> Result<(), T::Error> {
        let mut orders = ByOrder::new(self.tables.rows::<Order>(), |order| order.id)?;
        let mut payments =
            ByOrder::new(self.tables.payments_by_order(), |(payment, _)| payment.order)?;
        let mut stampings =
            ByOrder::new(self.tables.rows::<Stamping>(), |stamping| stamping.order)?;
        while let Some(id) =
            [orders.next_id(), payments.next_id(), stampings.next_id()].into_iter().flatten().min()
        {
            let order = orders.take(id)?;
            let issuing = self.check_payments(id, order.as_ref(), &mut payments)?;
            self.check_stampings(id, order.as_ref(), &mut stampings)?;
            if let Some(order) = &order {
                self.check_order(order, issuing)?;
            }
        }
        Ok(())
    }

    /// Checks the payments for order `id`. Returns the payment that issued the order, if it is one
    /// of them.
    fn check_payments(
        &mut self,
        id: OrderId,
        order: Option<&Order>,
        payments: &mut ByOrder<'_, WithRefund, T::Error>,
    ) -> Result<Option<WithRefund>, T::Error> {
        let mut issuing = None;
        let mut last_applied = None;
        while let Some((payment, refund)) = payments.take(id)? {
            self.money.add_payment(&payment);
            self.counted.add_payment(&payment);
            let is_corrected = self.corrections.contains_key(&payment.recorded);
            self.found.add(
                Predicate::PaymentsCountOnce,
                money::check_applied(&payment, order, &mut last_applied),
            );
            self.found.add(
                Predicate::Refunds,
                refunds::check_payment(&self.policies, &payment, refund.as_ref(), order),
            );
            if let Some((refund, order)) = refund.as_ref().zip(order).filter(|_| !self.is_restored)
            {
                self.found.add(
                    Predicate::Refunds,
                    refunds::check_void_window(&self.policies, &payment, refund, order),
                );
            }
            self.found.add(
                Predicate::Reversals,
                reversals::check_payment(&payment, refund.as_ref(), is_corrected),
            );
            if order.and_then(Order::issue).is_some_and(|issue| issue.paid_by == payment.name) {
                issuing = Some((payment, refund));
            }
        }
        Ok(issuing)
    }

    fn check_stampings(
        &mut self,
        id: OrderId,
        order: Option<&Order>,
        stampings: &mut ByOrder<'_, Stamping, T::Error>,
    ) -> Result<(), T::Error> {
        let mut count = 0;
        while let Some(stamping) = stampings.take(id)? {
            count += u64::from(stamping.recovery.origin != SerialOrigin::Surplus);
            self.stock.add_stamping(&stamping);
            self.counted.add_stamping(&stamping);
            self.found
                .add(Predicate::Stampings, stampings::check_owner(&stamping, order, &self.series));
        }
        self.found.add(
            Predicate::Stampings,
            order.and_then(|order| stampings::check_count(order, count)),
        );
        Ok(())
    }

    fn check_order(&mut self, order: &Order, joined: Option<WithRefund>) -> Result<(), T::Error> {
        let correction = order.issue().and_then(|issue| self.corrections.get(&issue.place));
        // Do not look up a corrected payment. The correction freed its id, which may now name a
        // different payment.
        let (payment, refund) = match (order.issue().filter(|_| correction.is_none()), joined) {
            (None, _) => (None, None),
            (Some(_), Some((payment, refund))) => (Some(payment), refund),
            // Only in a broken ledger: the payment is missing, or is for another order.
            (Some(issue), None) => (
                self.tables.view().get::<Payment>(&issue.paid_by)?,
                self.tables.view().get::<Refund>(&issue.paid_by)?,
            ),
        };
        let payment = payment.as_ref();
        let series = self.series.get(&order.series);
        self.stock.add_order(order, series);
        self.counted.add_order(order);
        self.money.add_order(order, payment, refund.as_ref());
        self.found.add(Predicate::SerialsInRange, serials::check_range(order, series));
        self.found.add(Predicate::Prices, money::check_price(order, series, payment));
        self.found
            .add(Predicate::PaymentsCountOnce, money::check_issue(order, payment, correction));
        self.found.add(Predicate::Reversals, reversals::check_order(order, payment, correction));
        Ok(())
    }

    fn check_refunds(&mut self) -> Result<(), T::Error> {
        for refund in self.tables.rows::<Refund>() {
            let refund = refund?;
            self.money.add_refund(&refund);
            self.counted.add_refund(&refund);
            let payment = self.tables.view().get::<Payment>(&refund.payment)?;
            self.found.add(Predicate::Refunds, refunds::check_refund(&refund, payment.as_ref()));
        }
        Ok(())
    }

    fn check_sums(mut self) -> Result<Findings, T::Error> {
        for correction in self.corrections.values() {
            self.money.add_correction(correction);
            self.counted.add_correction(correction);
        }
        self.policies.iter().for_each(|policy| self.counted.add_policy(policy));
        self.found.add(Predicate::Policies, refunds::check_policies(&self.policies));
        self.found.add(Predicate::Stock, self.stock.check(self.series.values()));
        self.found.add(Predicate::Money, self.money.check());
        self.found.add(
            Predicate::Totals,
            super::totals::check(&self.tables.view().totals()?, &self.counted, &self.money),
        );
        Ok(self.found)
    }
}

/// One side of the merge join: rows in ascending order of their order ids.
struct ByOrder<'a, R, E> {
    next: Option<R>,
    rest: Rows<'a, R, E>,
    id_of: fn(&R) -> OrderId,
}

impl<'a, R, E> ByOrder<'a, R, E> {
    fn new(mut rows: Rows<'a, R, E>, id_of: fn(&R) -> OrderId) -> Result<Self, E> {
        Ok(Self { next: rows.next().transpose()?, rest: rows, id_of })
    }

    fn next_id(&self) -> Option<OrderId> {
        self.next.as_ref().map(self.id_of)
    }

    /// Returns the next row if it is of order `id`.
    fn take(&mut self, id: OrderId) -> Result<Option<R>, E> {
        if self.next_id() != Some(id) {
            return Ok(None);
        }
        Ok(std::mem::replace(&mut self.next, self.rest.next().transpose()?))
    }
}
