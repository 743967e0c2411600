//! Sales report: keeps a [`Tally`] current on demand, and sums it for a period.
//!
//! A call takes one step of the count. If that is not enough, a background task finishes it, and
//! the call returns the last complete count. A node whose sales no one asks for counts nothing.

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
    /// Its one permit is held by the background task.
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
        // The step takes this state or a newer one.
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

    /// A step that is shed or fails ends the task. The next call starts it again.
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
        // A step that fails has counted only a part of a record, so its tally is not put back.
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
        let today = Day::of(wire::refund_context(&self.totals).now);
        let mut days = BTreeMap::<Day, Sum>::new();
        let mut portals = BTreeMap::<Option<PortalName>, Sum>::new();
        let [mut all, mut of_today, mut of_period] = [Sum::default(); 3];
        for ((day, portal), sum) in &self.sums {
            all.add(sum);
            if only.is_some() && only != *portal {
                continue;
            }
            if *day == today {
                of_today.add(sum);
            }
            if period.contains(day) {
                of_period.add(sum);
                days.entry(*day).or_default().add(sum);
                portals.entry(*portal).or_default().add(sum);
            }
        }
        let of_day =
            |(day, sum): (Day, Sum)| SalesOfDay { day: day.to_string(), sales: to_wire(sum) };
        let of_portal = |(portal, sum): (Option<PortalName>, Sum)| SalesOfPortal {
            portal: portal.map(|name| name.to_string()).unwrap_or_default(),
            sales: to_wire(sum),
        };
        SalesReport {
            mark: Some(ReadMark {
                read_index: self.log_index,
                ledger_time_ms: wire::ms(self.totals.ledger_time.0),
            }),
            today: Some(of_day((today, of_today))),
            period: to_wire(of_period),
            days: days.into_iter().map(of_day).collect(),
            portals: portals.into_iter().map(of_portal).collect(),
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
