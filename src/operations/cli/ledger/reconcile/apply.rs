//! `reconcile --apply`: records the payments that only the gateway has.

use futures_util::{StreamExt as _, stream};

use super::Reconciliation;
use super::compare::{Finding, Verdict};
use crate::limits::{RECONCILE_PARTITIONS, ROWS_IN_FLIGHT};
use crate::operations::cli::Global;
use crate::operations::cli::audit::progress::Progress;
use crate::operations::cli::connection::Call;
use crate::operations::cli::exit::{Code, Failure};
use crate::operations::cli::ledger::order;
use crate::operations::cli::output::{counted, note};
use crate::proto::admin::GetStatusRequest;
use crate::proto::admin::admin_service_client::AdminServiceClient;
use crate::proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use crate::proto::v1::{PaymentOutcome, RecordPaymentRequest};

/// Returns whether the ledger recognises a payment by its other ids.
pub(super) async fn links_ids(global: &Global) -> Result<bool, Failure> {
    let call = Call::read("reading the feature level");
    let status = global
        .admins()
        .call(&call, async |to| AdminServiceClient::new(to.channel()).get_status(to.request(GetStatusRequest {})).await)
        .await?;
    Ok(status.level >= 1)
}

/// A statement shows only what the buyer paid, so a fee is its distance from the price.
async fn fee_of(global: &Global, request: &RecordPaymentRequest, fee_max_idr: i64) -> Result<i64, Failure> {
    let Some(id) = request.order_id.parse().ok().filter(|_| fee_max_idr > 0) else { return Ok(0) };
    match order::get(global, id, false).await {
        Ok(found) => Ok(found
            .order
            .map(|order| request.amount_idr - order.amount_idr)
            .filter(|fee| (1..=fee_max_idr).contains(fee))
            .unwrap_or(0)),
        Err(failure) if failure.code == Code::NotFound => Ok(0),
        Err(failure) => Err(failure),
    }
}

impl Reconciliation<'_> {
    pub(super) fn request(&self, order: &str, finding: &Finding<'_>) -> Option<RecordPaymentRequest> {
        let entry = finding.entry.filter(|_| finding.verdict == Verdict::MissingInLedger && finding.problem.is_none())?;
        let mut ids = entry.notified_as.iter().chain(&entry.linked_ids).cloned();
        Some(RecordPaymentRequest {
            gateway: self.scope.source.name().to_owned(),
            payment_id: ids.next()?,
            order_id: order.to_owned(),
            amount_idr: entry.amount_idr,
            other_ids: ids.collect(),
            ..RecordPaymentRequest::default()
        })
    }

    /// Goes on after a payment that the ledger refuses. Returns how many it has recorded.
    pub(super) async fn apply(&mut self, fee_max_idr: i64) -> Result<u64, Failure> {
        let (servers, call) =
            (self.global.servers(), Call::write("recording a payment", "the command without --apply", "repeat the command"));
        let global = self.global;
        let record = async |mut request: RecordPaymentRequest| {
            match fee_of(global, &request, fee_max_idr).await {
                Ok(fee_idr) => request.fee_idr = fee_idr,
                Err(failure) => return (Err(failure), request.order_id),
            }
            let sent = servers
                .call(&call, async |to| Client::new(to.channel()).record_payment(to.request(request.clone())).await)
                .await;
            (sent, request.order_id)
        };
        let (progress, mut issued, mut due) = (Progress::of_entries("recording", self.recordable.payments), 0, 0);
        for partition in 0..RECONCILE_PARTITIONS {
            let mut requests = Vec::new();
            for (order, (entries, ledger)) in self.spool.read(partition).map_err(super::no_room)? {
                requests.extend(self.scope.compare(&order, &entries, &ledger).iter().filter_map(|it| self.request(&order, it)));
            }
            let mut results = stream::iter(requests).map(&record).buffered(ROWS_IN_FLIGHT);
            while let Some((result, order)) = results.next().await {
                match result {
                    Ok(response) if response.outcome() == PaymentOutcome::Applied => issued += 1,
                    Ok(_) => due += 1,
                    Err(failure) if matches!(failure.code, Code::Failed | Code::Usage) => {
                        note!("order {order}: {}", failure.message)
                    }
                    Err(failure) => {
                        return Err(Failure {
                            next: format!("some payments may be recorded, and the command is safe to repeat; {}", failure.next),
                            ..failure
                        });
                    }
                }
                progress.advance(1);
            }
        }
        progress.finish();
        note!("recorded {}: {issued} issued stamps, and {due} left a refund due", counted(issued + due, "payment"));
        Ok(issued + due)
    }
}
