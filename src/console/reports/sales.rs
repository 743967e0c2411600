//! Sales report: sums the ledger's index of sales for a period.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use stampede_api::wire;
use stampede_domain::LedgerView as _;
use stampede_domain::portal::PortalName;
use stampede_net::errors::Failure;
use stampede_proto::admin::{
    Disputes, GetSalesRequest, GetSalesResponse, Sales, SalesOfDay, SalesOfPortal, SalesReport,
};
use stampede_proto::v1::ReadMark;
use stampede_storage::{RocksView, SalesSum, StorageError};
use tokio::time::Instant;

use super::days::{self, Day};
use super::disputes;
use super::filter::optional;
use super::pacer::Pacer;

pub(super) async fn read(
    pacer: &Pacer,
    request: &GetSalesRequest,
    deadline: Instant,
) -> Result<GetSalesResponse, Failure> {
    let days = days::period(&request.first_day, &request.last_day)?;
    let portal = optional("portal", &request.portal.to_ascii_lowercase(), PortalName::new)?;
    let (_, view) = pacer.view(deadline).await?;
    let disputes = disputes::summary(pacer, &view, deadline).await?;
    pacer.read(deadline, move || respond(&view, &days, portal, disputes)).await
}

fn respond(
    view: &RocksView,
    period: &RangeInclusive<Day>,
    only: Option<PortalName>,
    disputes: Disputes,
) -> Result<GetSalesResponse, StorageError> {
    let totals = view.totals()?;
    let today = Day::containing(wire::refund_context(&totals).now);

    let mut days = BTreeMap::<Day, SalesSum>::new();
    let mut portals = BTreeMap::<Option<PortalName>, SalesSum>::new();
    let [mut all, mut today_sum, mut period_sum] = [SalesSum::default(); 3];
    for ((day, portal), sum) in view.sales()? {
        let day = Day::from_number(day);
        all.include(&sum);
        if only.is_some() && only != portal {
            continue;
        }
        if day == today {
            today_sum.include(&sum);
        }
        if period.contains(&day) {
            period_sum.include(&sum);
            days.entry(day).or_default().include(&sum);
            portals.entry(portal).or_default().include(&sum);
        }
    }

    let day_to_wire =
        |(day, sum): (Day, SalesSum)| SalesOfDay { day: day.to_string(), sales: to_wire(sum) };
    let portal_to_wire = |(portal, sum): (Option<PortalName>, SalesSum)| SalesOfPortal {
        portal: portal.map(|name| name.to_string()).unwrap_or_default(),
        sales: to_wire(sum),
    };
    let report = SalesReport {
        mark: Some(ReadMark {
            read_index: view.index().unwrap_or(0),
            ledger_time_ms: wire::ms(totals.ledger_time.0),
        }),
        today: Some(day_to_wire((today, today_sum))),
        period: to_wire(period_sum),
        days: days.into_iter().map(day_to_wire).collect(),
        portals: portals.into_iter().map(portal_to_wire).collect(),
        all: to_wire(all),
        totals: Some(wire::totals(&totals)),
        disputes: Some(disputes),
    };
    let orders = totals.orders();
    Ok(GetSalesResponse { counting: false, orders_read: orders, orders, report: Some(report) })
}

fn to_wire(sum: SalesSum) -> Option<Sales> {
    let idr = |value: u128| i64::try_from(value).unwrap_or(i64::MAX);
    Some(Sales {
        orders: sum.orders,
        stamps: sum.stamps.saturating_sub(sum.void_stamps),
        value_idr: idr(sum.value_idr.saturating_sub(sum.void_value_idr)),
        void_stamps: sum.void_stamps,
        void_value_idr: idr(sum.void_value_idr),
    })
}
