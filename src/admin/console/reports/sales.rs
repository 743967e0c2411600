//! Sales report: keeps a [`Tally`] current on demand, and sums it for a period.
//!
//! Each call advances the tally by one bounded step. If the tally is still behind the ledger, a
//! background task continues the work, and the call returns the last complete result. A node does
//! no counting until a client asks for the sales.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use parking_lot::Mutex;
use stampede_domain::portal::PortalName;
use stampede_domain::{LedgerView as _, Totals};
use stampede_proto::admin::{
    Disputes, GetSalesRequest, GetSalesResponse, Sales, SalesOfDay, SalesOfPortal, SalesReport,
};
use stampede_proto::v1::ReadMark;
use stampede_storage::{LedgerStore as _, StorageError};
use stampede_transport::errors::Failure;
use stampede_transport::wire;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use super::days::{self, Day};
use super::filter::optional;
use super::pacer::Pacer;
use super::tally::{Sum, Sums, Tally};
use crate::limits;

pub(super) struct SalesCounter {
    pacer: Pacer,
    stop: watch::Receiver<bool>,
    /// Locked only on a read thread.
    count: Mutex<Count>,
    /// Has one permit, so that at most one background task runs.
    background: Arc<Semaphore>,
}

#[derive(Default)]
struct Count {
    tally: Option<Tally>,
    complete: Option<Complete>,
}

/// The sums of one state of the ledger.
struct Complete {
    sums: Sums,
    log_index: u64,
    totals: Totals,
    disputes: Disputes,
}

impl SalesCounter {
    pub(super) fn new(pacer: Pacer, stop: watch::Receiver<bool>) -> Self {
        Self { pacer, stop, count: Mutex::default(), background: Arc::new(Semaphore::new(1)) }
    }

    pub(super) async fn report(
        self: &Arc<Self>,
        request: &GetSalesRequest,
        deadline: Instant,
    ) -> Result<GetSalesResponse, Failure> {
        let days = days::period(&request.first_day, &request.last_day)?;
        let portal = optional("portal", &request.portal.to_ascii_lowercase(), PortalName::new)?;
        // Wait for a linearizable read, so that the step below sees every acknowledged write.
        self.pacer.view(deadline).await?;
        let counter = self.clone();
        let read = move || {
            let mut count = counter.count.lock();
            let progress = counter.step(&mut count)?;
            Ok(GetSalesResponse {
                report: count.complete.as_ref().map(|it| it.report(&days, portal)),
                ..progress
            })
        };
        let response = self.pacer.read(deadline, read).await?;
        if response.counting
            && let Ok(permit) = self.background.clone().try_acquire_owned()
        {
            let counter = self.clone();
            tokio::spawn(async move {
                counter.finish().await;
                drop(permit);
            });
        }
        Ok(response)
    }

    /// Takes steps until the tally is complete. If a step is shed or fails, this task ends, and the
    /// next call of `report` starts a new task.
    async fn finish(self: Arc<Self>) {
        while !*self.stop.borrow() {
            let counter = self.clone();
            let deadline = Instant::now() + stampede_consensus::limits::CALL_DEADLINE_MAX;
            let step =
                self.pacer.read(deadline, move || counter.step(&mut counter.count.lock())).await;
            if !step.is_ok_and(|progress| progress.counting) {
                return;
            }
        }
    }

    fn step(&self, count: &mut Count) -> Result<GetSalesResponse, StorageError> {
        let view = self.pacer.handler.node().ledger().view();
        // A step that fails may have counted only part of a record. The tally is taken out here, so
        // that an error discards it and the next step starts over.
        let mut tally = count.tally.take().unwrap_or_else(|| Tally::starting_at(&view));
        let is_complete = tally.step(&view, limits::CONSOLE_COMMANDS_EXAMINED_MAX)?;
        let totals = view.totals()?;
        let orders = totals.orders();
        let orders_read = tally.orders_read;
        if is_complete {
            count.complete = Some(Complete {
                sums: tally.sums.clone(),
                log_index: view.index().unwrap_or(0),
                totals,
                disputes: tally.disputes.summary(),
            });
        }
        count.tally = Some(tally);
        Ok(GetSalesResponse { counting: !is_complete, orders_read, orders, report: None })
    }
}

impl Complete {
    fn report(&self, period: &RangeInclusive<Day>, only: Option<PortalName>) -> SalesReport {
        let today = Day::containing(wire::refund_context(&self.totals).now);
        let mut days = BTreeMap::<Day, Sum>::new();
        let mut portals = BTreeMap::<Option<PortalName>, Sum>::new();
        let [mut all, mut today_sum, mut period_sum] = [Sum::default(); 3];
        for ((day, portal), sum) in &self.sums {
            all.add(sum);
            if only.is_some() && only != *portal {
                continue;
            }
            if *day == today {
                today_sum.add(sum);
            }
            if period.contains(day) {
                period_sum.add(sum);
                days.entry(*day).or_default().add(sum);
                portals.entry(*portal).or_default().add(sum);
            }
        }
        let day_to_wire =
            |(day, sum): (Day, Sum)| SalesOfDay { day: day.to_string(), sales: to_wire(sum) };
        let portal_to_wire = |(portal, sum): (Option<PortalName>, Sum)| SalesOfPortal {
            portal: portal.map(|name| name.to_string()).unwrap_or_default(),
            sales: to_wire(sum),
        };
        SalesReport {
            mark: Some(ReadMark {
                read_index: self.log_index,
                ledger_time_ms: wire::ms(self.totals.ledger_time.0),
            }),
            today: Some(day_to_wire((today, today_sum))),
            period: to_wire(period_sum),
            days: days.into_iter().map(day_to_wire).collect(),
            portals: portals.into_iter().map(portal_to_wire).collect(),
            all: to_wire(all),
            totals: Some(wire::totals(&self.totals)),
            disputes: Some(self.disputes.clone()),
        }
    }
}

fn to_wire(sum: Sum) -> Option<Sales> {
    let idr = |value: u128| i64::try_from(value).unwrap_or(i64::MAX);
    Some(Sales {
        orders: sum.orders,
        stamps: sum.stamps - sum.void_stamps,
        value_idr: idr(sum.value_idr - sum.void_value_idr),
        void_stamps: sum.void_stamps,
        void_value_idr: idr(sum.void_value_idr),
    })
}
