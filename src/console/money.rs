//! Summary of the ledger's money: totals, refunds due by reason, age and status, and stock.
//!
//! It reads only a few refunds, whatever the backlog. If more are due, their groups by age and by
//! status come from the node's last survey. Everything else is read now, including each listed
//! refund, because a clerk acts on its status.

use stampede_api::wire;
use stampede_consensus::Consistency;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{LedgerView as _, Payment, Refund, RefundReason, Series};
use stampede_net::errors::Failure;
use stampede_proto::admin::{
    DueByAge, DueByReason, DueByStatus, DueSum, GetMoneyResponse, SeriesStock,
};
use stampede_refunds::groups::RefundGroups;
use stampede_refunds::limits::{REFUND_AGES_MS, REFUNDS_LISTED_MAX};
use stampede_refunds::survey::{RefundSurvey, holds_refunds};
use stampede_storage::{DueTotal, RocksView, StorageError};
use tokio::time::Instant;

use crate::{Sources, limits};

/// Reads the summary. Several callers share the result, so the read uses the default deadline
/// instead of one caller's deadline.
pub(super) async fn read(sources: Sources) -> Result<GetMoneyResponse, Failure> {
    let within = stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
    let deadline = Instant::now() + within;
    let (mark, view) =
        sources.handler.read(Consistency::Linearizable, within, |view| Ok(view.clone())).await?;
    let survey = (sources.refund_survey)();
    let money = sources.handler.look_up_page(deadline, move || summarize(&view, &survey)).await?;
    Ok(GetMoneyResponse { mark: Some(mark), ..money })
}

fn summarize(view: &RocksView, survey: &RefundSurvey) -> Result<GetMoneyResponse, StorageError> {
    let totals = view.totals()?;
    let context = wire::refund_context(&totals);
    let refunds_held = holds_refunds(&totals);
    let by_reason = || view.refunds_due_by_reason().by_reason();
    let all = sum(by_reason().map(|(_, due)| due));
    // A survey from before the backlog arose covers less than this call can read.
    let is_surveyed =
        all.refunds.min(survey.groups.all.refunds) > limits::CONSOLE_REFUNDS_READ_MAX as u64;
    let surveyed = is_surveyed.then_some(&survey.groups);

    let mut own_groups = RefundGroups::default();
    let mut by_hand = Vec::new();
    let mut others = Vec::new();
    for refund in oldest_refunds(view, surveyed)? {
        // Skip a refund whose payment is missing. `check invariants` reports that fault.
        let Some(payment) = view.get::<Payment>(&refund.payment)? else { continue };
        let status = context.status_in(view, &refund, &payment)?;
        own_groups.add(&refund, status, context.now);
        let list = if status.is_payable_by_hand() { &mut by_hand } else { &mut others };
        if !refunds_held && list.len() < REFUNDS_LISTED_MAX {
            list.push(wire::refund_with_status(&refund, &payment, status));
        }
    }

    let groups = surveyed.unwrap_or(&own_groups);
    // A survey is older than the totals, so their difference is the sum of no set of refunds.
    let rest = (!is_surveyed).then(|| DueTotal {
        refunds: all.refunds.saturating_sub(own_groups.all.refunds),
        amount_idr: all.amount_idr.saturating_sub(own_groups.all.amount_idr),
    });
    let reason_to_wire = |(reason, due): (RefundReason, DueTotal)| DueByReason {
        reason: wire::refund_reason(reason).into(),
        due: to_wire(due),
    };
    let stock =
        |series: &Series| SeriesStock { series: Some(wire::series(series)), free: series.free() };
    Ok(GetMoneyResponse {
        mark: None,
        refunds_held,
        now_ms: wire::ms(context.now.0),
        surveyed_at_ms: if is_surveyed { wire::ms(survey.at_ms) } else { 0 },
        totals: Some(wire::totals(&totals)),
        paid_not_issued: totals.paid_not_issued(),
        due_by_reason: by_reason().map(reason_to_wire).collect(),
        due_by_age: by_age(groups),
        due_not_aged: rest.filter(|rest| rest.refunds > 0).and_then(to_wire),
        due_by_status: by_status(groups),
        oldest_due: by_hand,
        oldest_others: others,
        refund_policy: Some(wire::refund_policy(&totals.payouts.policy)),
        spent_today_idr: wire::idr(totals.payouts.spent_on(context.now)),
        stock: view.all_series()?.iter().map(stock).collect(),
    })
}

/// Returns the first refunds due, and those of the survey's oldest that are still due, by age.
fn oldest_refunds(
    view: &RocksView,
    surveyed: Option<&RefundGroups>,
) -> Result<Vec<Refund>, StorageError> {
    let mut refunds = view.refunds_due(None, limits::CONSOLE_REFUNDS_READ_MAX)?;
    for payment in surveyed.into_iter().flat_map(RefundGroups::oldest) {
        refunds.extend(view.get::<Refund>(payment)?.filter(|refund| refund.settled.is_none()));
    }
    // The index is not quite in the order of age. A refund whose settlement was corrected moves to
    // the end of the index, but keeps its `due_at`.
    refunds.sort_by_key(|refund| (refund.due_at, refund.due));
    refunds.dedup_by(|a, b| a.payment == b.payment);
    Ok(refunds)
}

fn by_status(groups: &RefundGroups) -> Vec<DueByStatus> {
    let rows = groups.by_status.iter().map(|(&(state, payer, obstacle), &due)| DueByStatus {
        state: wire::refund_state(state).into(),
        payer: wire::refund_payer(payer).into(),
        obstacle: obstacle.map_or("", Obstacle::name).to_owned(),
        explanation: obstacle.map_or("", Obstacle::explanation).to_owned(),
        due: to_wire(due),
    });
    rows.collect()
}

fn by_age(groups: &RefundGroups) -> Vec<DueByAge> {
    let row = |(min_ms, due)| DueByAge { age_min_ms: wire::ms(min_ms), due: to_wire(due) };
    REFUND_AGES_MS.into_iter().zip(groups.by_age).map(row).collect()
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
