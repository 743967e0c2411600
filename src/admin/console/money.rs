//! Summary of the ledger's money: totals, refunds due by reason, age and status, and stock.

use std::collections::BTreeMap;

use stampede_consensus::Consistency;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::status::RefundContext;
use stampede_domain::{LedgerView as _, Refund, RefundReason, Series};
use stampede_proto::admin::{
    DueByAge, DueByReason, DueByStatus, DueSum, GetMoneyResponse, SeriesStock,
};
use stampede_proto::v1;
use stampede_storage::{DueTotal, RocksView, StorageError};
use stampede_transport::errors::Failure;
use stampede_transport::handler::Handler;
use stampede_transport::ledger_node::ClusterNode;
use stampede_transport::wire;
use tokio::time::Instant;

use crate::limits;
use crate::recovery::holds_refunds;

const MS_PER_HOUR: u64 = 3_600_000;

/// Reads the summary. Several callers share the result, so the read uses the default deadline
/// instead of one caller's deadline.
pub(super) async fn read(handler: Handler<ClusterNode>) -> Result<GetMoneyResponse, Failure> {
    let within = stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
    let deadline = Instant::now() + within;
    let (mark, view) =
        handler.read(Consistency::Linearizable, within, |view| Ok(view.clone())).await?;
    let money = handler.look_up_page(deadline, move || summarize(&view)).await?;
    Ok(GetMoneyResponse { mark: Some(mark), ..money })
}

fn summarize(view: &RocksView) -> Result<GetMoneyResponse, StorageError> {
    let totals = view.totals()?;
    let context = wire::refund_context(&totals);
    let now_ms = context.now.0;
    let mut aged = view.refunds_due(None, limits::CONSOLE_REFUNDS_AGED_MAX)?;
    // Sort by age, because the index is not quite in that order. A refund whose settlement was
    // corrected moves to the end of the index, but keeps its `due_at`.
    aged.sort_by_key(|refund| refund.due_at);
    let by_reason = || view.refunds_due_by_reason().by_reason();
    let all = sum(by_reason().map(|(_, due)| due));
    let covered = sum(aged.iter().map(total_of));
    let rest = DueTotal {
        refunds: all.refunds - covered.refunds,
        amount_idr: all.amount_idr - covered.amount_idr,
    };
    let reason_to_wire = |(reason, due): (RefundReason, DueTotal)| DueByReason {
        reason: wire::refund_reason(reason).into(),
        due: to_wire(due),
    };
    let stock =
        |series: &Series| SeriesStock { series: Some(wire::series(series)), free: series.free() };
    let refunds_held = holds_refunds(&totals);
    let listed = if refunds_held { 0 } else { limits::CONSOLE_REFUNDS_LISTED_MAX };
    let Statuses { groups, by_hand, others } = statuses(view, &context, &aged, listed)?;
    Ok(GetMoneyResponse {
        mark: None,
        refunds_held,
        now_ms: wire::ms(now_ms),
        totals: Some(wire::totals(&totals)),
        paid_not_issued: totals.paid_not_issued(),
        due_by_reason: by_reason().map(reason_to_wire).collect(),
        due_by_age: by_age(
            aged.iter().map(|refund| (now_ms.saturating_sub(refund.due_at.0), total_of(refund))),
        ),
        due_not_aged: to_wire(rest).filter(|rest| rest.refunds > 0),
        due_by_status: groups,
        oldest_due: by_hand,
        oldest_others: others,
        refund_policy: Some(wire::refund_policy(&totals.payouts.policy)),
        spent_today_idr: wire::idr(totals.payouts.spent_on(context.now)),
        stock: view.all_series()?.iter().map(stock).collect(),
    })
}

struct Statuses {
    groups: Vec<DueByStatus>,
    by_hand: Vec<v1::Refund>,
    others: Vec<v1::Refund>,
}

/// Groups `refunds` by status. It also returns two lists of at most `listed` refunds each: the
/// refunds that a clerk may pay by hand, and the others.
fn statuses(
    view: &RocksView,
    context: &RefundContext,
    refunds: &[Refund],
    listed: usize,
) -> Result<Statuses, StorageError> {
    let mut groups = BTreeMap::<_, DueTotal>::new();
    let mut by_hand = Vec::new();
    let mut others = Vec::new();
    for refund in refunds {
        // Skip a refund whose payment is missing. `check invariants` reports that fault.
        let Some(payment) = view.payment(&refund.payment)? else { continue };
        let status = context.status_in(view, refund, &payment)?;
        let due = groups.entry((status.state, status.payer, status.obstacle)).or_default();
        *due = sum([*due, total_of(refund)].into_iter());
        let list = if status.is_payable_by_hand() { &mut by_hand } else { &mut others };
        if list.len() < listed {
            list.push(wire::refund_with_status(refund, &payment, status));
        }
    }
    let groups = groups.into_iter().map(|((state, payer, obstacle), due)| DueByStatus {
        state: wire::refund_state(state).into(),
        payer: wire::refund_payer(payer).into(),
        obstacle: obstacle.map_or("", Obstacle::name).to_owned(),
        explanation: obstacle.map_or("", Obstacle::explanation).to_owned(),
        due: to_wire(due),
    });
    Ok(Statuses { groups: groups.collect(), by_hand, others })
}

/// Groups refunds by age. Each item is a refund's age in milliseconds and its total.
fn by_age(refunds: impl Iterator<Item = (u64, DueTotal)>) -> Vec<DueByAge> {
    let mut groups =
        limits::CONSOLE_REFUND_AGES_HOURS.map(|hours| (hours * MS_PER_HOUR, DueTotal::default()));
    for (age_ms, refund) in refunds {
        let (_, due) = groups
            .iter_mut()
            .find(|(min_ms, _)| age_ms >= *min_ms)
            .expect("the last group starts at 0");
        *due = sum([*due, refund].into_iter());
    }
    groups.map(|(min_ms, due)| DueByAge { age_min_ms: wire::ms(min_ms), due: to_wire(due) }).into()
}

fn total_of(refund: &Refund) -> DueTotal {
    DueTotal { refunds: 1, amount_idr: refund.amount.as_idr().into() }
}

fn sum(parts: impl Iterator<Item = DueTotal>) -> DueTotal {
    let add = |a: DueTotal, b: DueTotal| DueTotal {
        refunds: a.refunds + b.refunds,
        amount_idr: a.amount_idr + b.amount_idr,
    };
    parts.fold(DueTotal::default(), add)
}

fn to_wire(due: DueTotal) -> Option<DueSum> {
    Some(DueSum {
        refunds: due.refunds,
        amount_idr: i64::try_from(due.amount_idr).unwrap_or(i64::MAX),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refund_joins_a_group_exactly_at_its_lower_bound() {
        let ages_ms = [0, 1, 24, 7 * 24, 30 * 24].map(|hours| hours * MS_PER_HOUR);
        let at_bounds = ages_ms.map(|age_ms| (age_ms, DueTotal { refunds: 1, amount_idr: 10 }));
        let just_below =
            ages_ms[1..].iter().map(|age_ms| (age_ms - 1, DueTotal { refunds: 1, amount_idr: 1 }));
        let groups = by_age(at_bounds.into_iter().chain(just_below));
        let sums: Vec<_> = groups
            .iter()
            .map(|group| group.due.map(|due| (due.refunds, due.amount_idr)).unwrap())
            .collect();
        assert_eq!(sums, [(1, 10), (2, 11), (2, 11), (2, 11), (2, 11)]);
    }
}
