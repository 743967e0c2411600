//! `stampede.admin.v1.RecoveryService`: the steps after a restore, and the totals of what the
//! restore lost.
//!
//! Any refund may already have been paid in the history that the restore lost, so an open recovery
//! holds all refunds. The ledger refuses to settle a held refund. That is not enough, because a
//! payout script sends the money before it settles. The list of refunds due therefore omits held
//! refunds too.

use stampede_api::handler::read_pool::Lane;
use stampede_api::handler::unexpected_reply;
use stampede_api::wire::{self, validate};
use stampede_base::exit::counted;
use stampede_consensus::Consistency;
use stampede_domain::recovery::{RecoveryCommand, RecoveryOutcome};
use stampede_domain::{
    Action, LedgerView as _, Order, OrderState, Outcome, Place, RefundReason, Refusal, Rupiah,
    Series, Totals,
};
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_proto::admin::recovery_service_server::RecoveryService;
use stampede_proto::admin::{self, PayoutEffect};
use stampede_proto::v1;
use stampede_refunds::survey::holds_refunds;
use stampede_storage::{RocksView, StorageError};
use tonic::{Request, Response, Status};

use super::Admin;
use super::refunds::Listed;
use crate::limits;

/// Returns `None` if the ledger was never restored.
pub(super) fn state(totals: &Totals) -> Option<admin::RecoveryState> {
    let recovery = &totals.recovery;
    let has_new_key =
        totals.key_rotations.last().is_some_and(|it| it.place.log_index > recovery.began_at_index);
    totals.is_restored().then(|| admin::RecoveryState {
        restored_at_index: totals.restored_at_index,
        open: recovery.open.is_some(),
        recovery_point_ms: recovery.open.map_or(0, |open| wire::ms(open.since.0)),
        traffic_held: recovery.terms.holds_traffic,
        rehearsal: recovery.terms.is_rehearsal,
        needs_floor: !recovery.terms.knows_all_series,
        needs_new_key: recovery.terms.needs_new_key && !has_new_key,
        void_delay_ms: wire::ms(recovery.void_delay_ms),
        finished_at_ms: wire::ms(recovery.finished_at.0),
    })
}

/// Counts the serial numbers in gaps that no recovery receipt has put back. Returns their count and
/// their total face value.
pub fn unexplained_gaps(all: &[Series]) -> (u64, Rupiah) {
    all.iter().fold((0, Rupiah::ZERO), |(count, value), series| {
        let serials = series.skipped().saturating_sub(series.recovery.restored);
        let gap_value = Rupiah::from_idr(series.face_value.as_idr().saturating_mul(serials));
        (count + serials, value.plus(gap_value))
    })
}

/// Counts the payments that wait for an order and were recorded after log index `since`. Returns
/// their count and their total amount.
fn waiting_payments(view: &RocksView, since: u64) -> Result<(u64, Rupiah), StorageError> {
    let mut after = Place { log_index: since, offset: 0 };
    let mut count = 0;
    let mut sum = Rupiah::ZERO;
    for _ in
        0..limits::RECOVERY_REFUNDS_EXAMINED_MAX / stampede_storage::limits::REFUNDS_COUNT_PAGE_SIZE
    {
        let page =
            view.refunds_due(Some(after), stampede_storage::limits::REFUNDS_COUNT_PAGE_SIZE)?;
        let Some(last) = page.last() else { break };
        after = last.due;
        for refund in page.iter().filter(|refund| refund.reason == RefundReason::OrderUnknown) {
            let can_be_paid = |order: Order| {
                matches!(order.state, OrderState::AwaitingPayment | OrderState::Expired { .. })
            };
            if view.get::<Order>(&refund.order)?.is_none_or(can_be_paid) {
                count += 1;
                sum = sum.plus(refund.amount);
            }
        }
    }
    Ok((count, sum))
}

fn summarize(view: &RocksView) -> Result<admin::GetRecoveryResponse, StorageError> {
    let totals = view.totals()?;
    let counts = totals.recovery.counts;
    let (gap_serials, gap_value) = unexplained_gaps(&view.all_series()?);
    let (held, held_sum) = if holds_refunds(&totals) {
        (totals.refunds_due(), totals.refund_due())
    } else {
        (0, Rupiah::ZERO)
    };
    let waiting =
        totals.recovery.open.map(|open| waiting_payments(view, open.since_index)).transpose()?;
    let (payments_waiting, waiting_sum) = waiting.unwrap_or((0, Rupiah::ZERO));
    Ok(admin::GetRecoveryResponse {
        mark: None,
        state: state(&totals),
        refunds_held: held,
        refunds_held_idr: wire::idr(held_sum),
        payments_waiting,
        payments_waiting_idr: wire::idr(waiting_sum),
        sales_restored: counts.sales_restored,
        stampings_restored: counts.stampings_restored,
        payments_reapplied: counts.payments_reapplied,
        lost_payouts: counts.lost_payouts,
        surplus_stamps: counts.surplus_stamps,
        surplus_idr: wire::idr(counts.surplus_value),
        unconfirmed_stamps: counts.unconfirmed_stamps,
        unconfirmed_idr: wire::idr(counts.unconfirmed_value),
        gap_serials,
        gap_idr: wire::idr(gap_value),
    })
}

/// Refuses to finish the recovery of a rehearsal. Unless `refund_waiting` is set, it also refuses
/// while payments wait for their orders, because finishing would refund those payments. The state
/// machine cannot make these checks: old logs must replay with the same results.
fn check_finish(
    recovery: &admin::GetRecoveryResponse,
    refund_waiting: bool,
) -> Result<(), Failure> {
    let state = recovery.state.unwrap_or_default();
    if state.rehearsal {
        return Err(Failure::refused(Refusal::Rehearsal, None));
    }
    // Report held traffic before the waiting payments, because their orders cannot be placed until
    // traffic resumes. The ledger also refuses to finish while traffic is held.
    if state.traffic_held {
        return Err(Failure::refused(Refusal::TrafficHeld, None));
    }
    if recovery.payments_waiting > 0 && !refund_waiting {
        let message = format!(
            "the order is still missing for {} of Rp{}, which would be refunded instead of issuing \
             stamps: place the orders, or set refund_waiting",
            counted(recovery.payments_waiting, "payment"),
            recovery.payments_waiting_idr
        );
        return Err(Failure::new(Reason::RecoveryOpen, message));
    }
    Ok(())
}

impl Admin {
    async fn read_recovery(&self, call: &Call) -> Result<admin::GetRecoveryResponse, Failure> {
        let (mark, view) = self
            .handler
            .read(Consistency::Linearizable, call.budget, |view| Ok(view.clone()))
            .await?;
        let read = move || summarize(&view);
        let summary = self.handler.look_up_in(Lane::Recovery, call.deadline.into(), read).await?;
        Ok(admin::GetRecoveryResponse { mark: Some(mark), ..summary })
    }

    /// Executes a command that only changes the state of the recovery.
    async fn take_step(&self, call: &Call, step: RecoveryCommand) -> Result<v1::Receipt, Failure> {
        let command = call.rights.attribute(step.into())?;
        let (receipt, outcome) = self.handler.execute(command, call.time_left()).await?;
        if let Outcome::Refused(refusal) = outcome {
            return Err(Failure::refused(refusal, Some(receipt)));
        }
        let Outcome::Recovery(_) = outcome else { return Err(unexpected_reply()) };
        Ok(receipt)
    }
}

#[tonic::async_trait]
impl RecoveryService for Admin {
    async fn get_recovery(
        &self,
        request: Request<admin::GetRecoveryRequest>,
    ) -> Result<Response<admin::GetRecoveryResponse>, Status> {
        let (call, _) = Call::begin(request);
        Ok(Response::new(self.read_recovery(&call).await?))
    }

    async fn list_held_refunds(
        &self,
        request: Request<admin::ListHeldRefundsRequest>,
    ) -> Result<Response<admin::ListHeldRefundsResponse>, Status> {
        let (call, request) = Call::begin(request);
        let admin::ListRefundsDueResponse { mark, refunds, next_page_token, .. } = self
            .refunds_page(Listed::Held, "", (request.page_size, &request.page_token), &call)
            .await?;
        Ok(Response::new(admin::ListHeldRefundsResponse { mark, refunds, next_page_token }))
    }

    async fn resume_traffic(
        &self,
        request: Request<admin::ResumeTrafficRequest>,
    ) -> Result<Response<admin::ResumeTrafficResponse>, Status> {
        let (call, _) = Call::begin(request);
        let receipt = self.take_step(&call, RecoveryCommand::Resume).await?;
        if !receipt.replayed {
            tracing::info!(
                event = "traffic_resumed",
                "the restored cluster accepts orders, payments and stampings again"
            );
        }
        Ok(Response::new(admin::ResumeTrafficResponse { receipt: Some(receipt) }))
    }

    async fn record_lost_payout(
        &self,
        request: Request<admin::RecordLostPayoutRequest>,
    ) -> Result<Response<admin::RecordLostPayoutResponse>, Status> {
        let (call, request) = Call::begin(request);
        let admin::RecordLostPayoutRequest { gateway, payment_id, amount_idr, reference } = request;
        let settlement = admin::SettleRefundRequest { gateway, payment_id, amount_idr, reference };
        let Action::SettleRefund { payment, amount, reference } =
            validate::settle_refund(&settlement)?.action
        else {
            unreachable!("a valid request is a settlement");
        };
        let command = RecoveryCommand::RecordLostPayout { payment, amount, reference }.into();
        let (receipt, outcome, present) = self.handler.execute_with_state(command, &call).await?;
        let (effect, loss) = match outcome {
            Outcome::RefundSettled => (PayoutEffect::Settled, Rupiah::ZERO),
            Outcome::Recovery(outcome)
                if matches!(*outcome, RecoveryOutcome::VoidedAndSettled { .. }) =>
            {
                (PayoutEffect::VoidedAndSettled, Rupiah::ZERO)
            }
            Outcome::PaymentReversed(reversed) => (PayoutEffect::Reversed, reversed.reversal.loss),
            Outcome::Refused(refusal) => {
                let refused = Failure::refused(refusal, Some(receipt));
                return Err(refused.about("payment", settlement.payment_id).into());
            }
            _ => return Err(unexpected_reply().into()),
        };
        Ok(Response::new(admin::RecordLostPayoutResponse {
            receipt: Some(receipt),
            effect: effect.into(),
            loss_idr: wire::idr(loss),
            present,
        }))
    }

    async fn finish_recovery(
        &self,
        request: Request<admin::FinishRecoveryRequest>,
    ) -> Result<Response<admin::FinishRecoveryResponse>, Status> {
        let (call, request) = Call::begin(request);
        let recovery = self.read_recovery(&call).await?;
        check_finish(&recovery, request.refund_waiting)?;
        let receipt = self.take_step(&call, RecoveryCommand::Finish).await?;
        if !receipt.replayed {
            tracing::info!(
                event = "recovery_finished",
                "the recovery is finished, so refunds and voids are released"
            );
        }
        Ok(Response::new(admin::FinishRecoveryResponse { receipt: Some(receipt) }))
    }
}
