//! A clerk's very large wrong entry and its correction, each of which needs a second clerk.

use stampede_chaos_history::{HistoryClosed, OrderId, PaymentName, Purpose, RefundStep, Request};
use stampede_chaos_model::manual_entry;
use stampede_chaos_proto::admin::RefundPolicy;

use super::UNARY;
use crate::Workload;

/// The amount above which an entry needs approval. It is far above any order's amount, so that no
/// other call of a drill is affected.
const THRESHOLD_IDR: i64 = 100_000_000_000;
/// The largest payment that the ledger takes.
const AMOUNT_IDR: i64 = 1_000_000_000_000;
/// An order that no buyer places.
const ORDER: OrderId = uuid::uuid!("00000000-0001-7000-8000-000000000001").into_bytes();

/// Sets a refund policy that requires a second clerk. Then sends the wrong entry and its
/// correction, each both before and after its approval. The tool must have the certificates of two
/// clerks.
///
/// # Errors
/// The history can no longer be written.
pub async fn enter_with_approval(workload: &Workload) -> Result<(), HistoryClosed> {
    let policy = RefundPolicy {
        version: 1,
        second_clerk_above_idr: Some(THRESHOLD_IDR),
        ..RefundPolicy::default()
    };
    workload.insist_twice(Request::SetRefundPolicy(policy)).await?;
    let payment = PaymentName { gateway: "manual".into(), payment_id: "m-large".into() };
    workload.provider.keep_from_clerk(&payment);
    let approve = async |request: &Request| {
        let (payment, entry) = manual_entry(request).expect("it is a manual entry");
        let approval = workload.decide_step(payment, RefundStep::Approve(entry)).await?;
        workload.insist_twice(approval).await
    };

    let wrong = Request::RecordPayment {
        payment: payment.clone(),
        order: ORDER,
        amount_idr: AMOUNT_IDR,
        details: None,
    };
    workload.enter_wrongly(&payment, wrong.clone()).await?;
    approve(&wrong).await?;
    let Some(wrong) = workload.enter_wrongly(&payment, wrong).await? else { return Ok(()) };

    let correction = Request::CorrectEntry {
        payment: payment.clone(),
        entry: wrong.place,
        reason: "mistyped".into(),
    };
    workload.insist(Purpose::Conflict, correction.clone(), UNARY).await?;
    approve(&correction).await?;
    workload.correct(&wrong).await
}
