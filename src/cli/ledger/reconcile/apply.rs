//! `reconcile --apply`: records the payments that only the gateway has.

use std::io;

use futures_util::{StreamExt as _, stream};
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_proto::v1::{PaymentOutcome, RecordPaymentRequest};
use stampede_reconciliation as reconciliation;
use stampede_reconciliation::Reconciliation;
use stampede_reconciliation::payouts::is_refusal;

use super::no_room;
use crate::ledger::{approve, has_reason, order, recovery};
use crate::limits::ROWS_IN_FLIGHT;
use crate::output::progress::Progress;
use crate::output::{counted, rupiah};

/// Returns the part of the payment that is a fee. Without `fee_max_idr`, refuses an amount above
/// the order's price, because recording it would turn a sale with a fee into a refund.
async fn fee_of(
    global: &Global,
    request: &RecordPaymentRequest,
    fee_max_idr: Option<i64>,
) -> Result<i64, Failure> {
    let Ok(id) = request.order_id.parse() else { return Ok(0) };
    let order = match order::get(global, id, false).await {
        Ok(found) => found.order,
        Err(failure) if failure.code == Code::NotFound => None,
        Err(failure) => return Err(failure),
    };
    let Some(price_idr) = order.map(|order| order.amount_idr) else { return Ok(0) };

    let excess_idr = request.amount_idr - price_idr;
    if fee_max_idr.is_none() && excess_idr > 0 {
        let message = format!(
            "skipped, because the payment is {} above the price; pass --fee-max-idr {excess_idr} \
             if that is a fee, or --fee-max-idr 0 to refund all of it",
            rupiah(excess_idr)
        );
        return Err(Failure::new(Code::Usage, message, "pass --fee-max-idr"));
    }
    Ok(reconciliation::fee_idr(request.amount_idr, price_idr, fee_max_idr.unwrap_or(0)))
}

async fn record(
    global: &Global,
    mut request: RecordPaymentRequest,
    fee_max_idr: Option<i64>,
) -> Result<PaymentOutcome, Failure> {
    request.fee_idr = fee_of(global, &request, fee_max_idr).await?;
    let call =
        Call::write("recording a payment", "the command without --apply", "repeat the command");
    let recorded = global.servers().send(&call, Client::record_payment, &request).await?;
    Ok(recorded.outcome())
}

/// Sends each recordable payment, and goes on after one that the ledger refuses.
async fn send_each<T>(
    reconciliation: &Reconciliation,
    progress: Progress,
    send: impl AsyncFn(RecordPaymentRequest) -> Result<T, Failure>,
    mut count: impl FnMut(T),
) -> Result<(), Failure> {
    let comparisons = reconciliation.comparisons().map_err(no_room)?;
    let requests = comparisons
        .filter_map(|comparison| comparison.map(|comparison| comparison.request).transpose());
    let attempt = async |request: io::Result<RecordPaymentRequest>| {
        let request = request?;
        Ok((request.order_id.clone(), send(request).await))
    };
    let mut results = stream::iter(requests).map(&attempt).buffered(ROWS_IN_FLIGHT);
    while let Some(result) = results.next().await {
        match result.map_err(no_room)? {
            (_, Ok(outcome)) => count(outcome),
            (order, Err(failure)) if has_reason(&failure, "APPROVAL_REQUIRED") => {
                note!(
                    "order {order}: {}; have another clerk run this command with --approve",
                    failure.message
                );
            }
            (order, Err(failure)) if is_refusal(&failure) || failure.code == Code::Usage => {
                note!("order {order}: {}", failure.message);
            }
            (_, Err(failure)) => {
                let next = format!(
                    "some payments may be recorded, and the command is safe to repeat; {}",
                    failure.next
                );
                return Err(Failure { next, ..failure });
            }
        }
        progress.advance(1);
    }
    progress.finish();
    Ok(())
}

/// Approves the `count` recordable payments as the second clerk. Returns how many it has approved.
pub(super) async fn consent(
    global: &Global,
    reconciliation: &Reconciliation,
    count: u64,
) -> Result<u64, Failure> {
    let send = async |request: RecordPaymentRequest| {
        approve::send(global, (&request.gateway, &request.payment_id), approve::payment(&request))
            .await
    };
    let mut approved = 0;
    send_each(reconciliation, Progress::for_entries("approving", count), send, |_| approved += 1)
        .await?;
    note!(
        "approved {}: another clerk now runs the same command without --approve",
        counted(approved, "payment")
    );
    Ok(approved)
}

/// Records the `count` recordable payments. Returns how many it has recorded.
pub(super) async fn run(
    global: &Global,
    reconciliation: &Reconciliation,
    count: u64,
    fee_max_idr: Option<i64>,
) -> Result<u64, Failure> {
    let mut issued = 0;
    let mut due = 0;
    let send = async |request| record(global, request, fee_max_idr).await;
    let tally = |outcome: PaymentOutcome| {
        if outcome == PaymentOutcome::Applied {
            issued += 1;
        } else {
            due += 1;
        }
    };
    send_each(reconciliation, Progress::for_entries("recording", count), send, tally).await?;
    note!(
        "recorded {}: {issued} issued stamps, and {due} left a refund due",
        counted(issued + due, "payment")
    );
    if due > 0 && recovery::state(global).await.is_some_and(|state| state.open) {
        note!(
            "those refunds are held, and a payment issues stamps once its lost order is placed: \
             see `stampede recover status`"
        );
    }
    Ok(issued + due)
}
