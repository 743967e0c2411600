//! Summary of the ledger's money: totals, refunds due by reason and by age, and stock.

use tokio::time::Instant;

use crate::consensus::Consistency;
use crate::domain::{LedgerView as _, Refund, RefundReason, Series};
use crate::proto::admin::{DueByAge, DueByReason, DueSum, GetMoneyResponse, SeriesStock};
use crate::storage::{DueTotal, RocksView, StorageError};
use crate::transport::admin::recovery::holds_refunds;
use crate::transport::errors::Failure;
use crate::transport::handler::Handler;
use crate::transport::ledger_node::ClusterNode;
use crate::transport::wire;
use crate::{clock, limits};

const MS_PER_HOUR: u64 = 3_600_000;

/// The result is shared, so no single caller's deadline applies.
pub(super) async fn read(handler: Handler<ClusterNode>) -> Result<GetMoneyResponse, Failure> {
    let within = limits::CALL_DEADLINE_DEFAULT;
    let deadline = Instant::now() + within;
    let (mark, view) = handler.read(Consistency::Linearizable, within, |view| Ok(view.clone())).await?;
    let money = handler.look_up_page(deadline, move || summarize(&view, clock::unix_ms())).await?;
    Ok(GetMoneyResponse { mark: Some(mark), ..money })
}

fn summarize(view: &RocksView, clock_ms: u64) -> Result<GetMoneyResponse, StorageError> {
    let totals = view.totals()?;
    // The ledger's clock advances only with its log.
    let now_ms = clock_ms.max(totals.ledger_time.0);
    let mut aged = view.refunds_due(None, limits::CONSOLE_REFUNDS_AGED_MAX)?;
    // A refund whose settlement was corrected is last in the index, but keeps its age.
    aged.sort_by_key(|refund| refund.due_at);
    let by_reason = || view.refunds_due_by_reason().by_reason();
    let (all, covered) = (sum(by_reason().map(|(_, due)| due)), sum(aged.iter().map(total_of)));
    let rest = DueTotal { refunds: all.refunds - covered.refunds, amount_idr: all.amount_idr - covered.amount_idr };
    let of_reason =
        |(reason, due): (RefundReason, DueTotal)| DueByReason { reason: wire::refund_reason(reason).into(), due: to_wire(due) };
    let stock = |series: &Series| SeriesStock { series: Some(wire::series(series)), free: series.free() };
    let refunds_held = holds_refunds(&totals);
    let listed = if refunds_held { 0 } else { limits::CONSOLE_REFUNDS_LISTED_MAX };
    Ok(GetMoneyResponse {
        mark: None,
        refunds_held,
        now_ms: wire::ms(now_ms),
        totals: Some(wire::totals(&totals)),
        paid_not_issued: totals.paid_not_issued(),
        due_by_reason: by_reason().map(of_reason).collect(),
        due_by_age: by_age(aged.iter().map(|refund| (now_ms.saturating_sub(refund.due_at.0), total_of(refund)))),
        due_not_aged: to_wire(rest).filter(|rest| rest.refunds > 0),
        oldest_due: aged.iter().take(listed).map(wire::refund).collect(),
        stock: view.all_series()?.iter().map(stock).collect(),
    })
}

/// Groups refunds, each with its age in milliseconds.
fn by_age(refunds: impl Iterator<Item = (u64, DueTotal)>) -> Vec<DueByAge> {
    let mut groups = limits::CONSOLE_REFUND_AGES_HOURS.map(|hours| (hours * MS_PER_HOUR, DueTotal::default()));
    for (age_ms, refund) in refunds {
        let (_, due) = groups.iter_mut().find(|(min_ms, _)| age_ms >= *min_ms).expect("the last group starts at 0");
        *due = sum([*due, refund].into_iter());
    }
    groups.map(|(min_ms, due)| DueByAge { age_min_ms: wire::ms(min_ms), due: to_wire(due) }).into()
}

fn total_of(refund: &Refund) -> DueTotal {
    DueTotal { refunds: 1, amount_idr: refund.amount.as_idr().into() }
}

fn sum(parts: impl Iterator<Item = DueTotal>) -> DueTotal {
    let add = |a: DueTotal, b: DueTotal| DueTotal { refunds: a.refunds + b.refunds, amount_idr: a.amount_idr + b.amount_idr };
    parts.fold(DueTotal::default(), add)
}

fn to_wire(due: DueTotal) -> Option<DueSum> {
    Some(DueSum { refunds: due.refunds, amount_idr: i64::try_from(due.amount_idr).unwrap_or(i64::MAX) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refund_joins_a_group_exactly_at_its_lower_bound() {
        let ages_ms = [0, 1, 24, 7 * 24, 30 * 24].map(|hours| hours * MS_PER_HOUR);
        let at_bounds = ages_ms.map(|age_ms| (age_ms, DueTotal { refunds: 1, amount_idr: 10 }));
        let just_below = ages_ms[1..].iter().map(|age_ms| (age_ms - 1, DueTotal { refunds: 1, amount_idr: 1 }));
        let groups = by_age(at_bounds.into_iter().chain(just_below));
        let sums: Vec<_> = groups.iter().map(|group| group.due.map(|due| (due.refunds, due.amount_idr)).unwrap()).collect();
        assert_eq!(sums, [(1, 10), (2, 11), (2, 11), (2, 11), (2, 11)]);
    }
}
