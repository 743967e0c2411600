//! `stampede.v1.IssuanceService`: the API for portals, payment gateways and look-ups.
//!
//! A write can be a unary call, a batch or a stream of batches. The three differ only in framing:
//! all go through [`Handler`].

mod accounts;
mod batch;
mod documents;
mod idempotency_key;
mod look_ups;
mod new_ids;
mod outcomes;
mod quota;
mod receipts;
mod records;
pub mod stamps;
mod stream;
mod verify;

use std::sync::Arc;
use std::time::Instant;

use futures_util::stream::BoxStream;
pub use outcomes::refund_reason;
use outcomes::{BatchReport, Named, note_ids, note_reply};
use records::{CommandRecords, Records};
use stampede_domain::{
    Action, Command, Outcome, PaymentOutcome, Refusal, SeriesCode, StampNumber, serial_code,
};
use stampede_net::Call;
use stampede_net::connection::request_log::LogIndex;
use stampede_net::errors::{Failure, Reason};
use stampede_net::metrics::CallMetrics;
use stampede_proto::v1;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_proto::v1::issuance_service_server::IssuanceService;
use tokio::sync::watch;
use tonic::{Request, Response, Status, Streaming};

use crate::admission::sharer::Sharer;
use crate::handler::{CodeBudget, Executed, Handler, unexpected_reply};
use crate::ledger_node::LedgerNode;
use crate::wire;
use crate::wire::validate::{self, BadField};

#[derive(Clone)]
pub struct Issuance<N> {
    handler: Handler<N>,
    calls: Arc<CallMetrics>,
    /// Becomes true when the port closes. Streams then end after the batches in flight.
    stop: watch::Receiver<bool>,
}

impl<N: LedgerNode> Issuance<N> {
    #[must_use]
    pub fn new(handler: Handler<N>, calls: Arc<CallMetrics>, stop: watch::Receiver<bool>) -> Self {
        Self { handler, calls, stop }
    }

    /// Serves a unary write. An error names the resource that `about` gives.
    async fn write<Q: Named + Sync, A>(
        &self,
        request: Request<Q>,
        validate: fn(&Q) -> Result<Command, BadField>,
        about: fn(&Q) -> (&'static str, &str),
        response: fn(CommandResponse) -> Option<A>,
    ) -> Result<Response<A>, Status> {
        let (call, request) = Call::begin(request);
        let notes = note_ids(&call, &request);
        let command = validate(&request)?;
        let lacks_reference =
            matches!(command.action, Action::StampDocument { reference: None, .. });

        let Call { ref rights, deadline, .. } = call;
        let responded = async {
            let command = idempotency_key::attach(command, &call.metadata);
            let command = rights.attribute(command)?;
            self.check_new_ids(&command, rights, deadline).await?;

            let (receipt, outcome) =
                self.handler.execute(command.clone(), call.time_left()).await?;
            note_reply(&mut notes.subject(), receipt, &outcome);

            let executed = (&command, receipt, &outcome);
            let present = self.handler.present_state(executed, rights, deadline).await?;
            let records = self.call_records(&[executed], rights, deadline).await;
            let mut budget = CodeBudget::per_response(rights);
            let responded = self
                .command_response(executed, present, records.get(0), deadline, &mut budget)
                .await?;
            Ok((responded, receipt))
        };

        let (responded, receipt) = responded.await.map_err(|mut failure: Failure| {
            self.count_refusal(&failure);
            if failure.reason == Reason::DocumentRefReused && lacks_reference {
                idempotency_key::reword_refusal(&mut failure);
            }
            let (kind, name) = about(&request);
            failure.about(kind, name)
        })?;

        let mut response = Response::new(response(responded).ok_or_else(unexpected_reply)?);
        response.extensions_mut().insert(LogIndex(receipt.position.unwrap_or_default().log_index));
        Ok(response)
    }

    fn count_refusal(&self, failure: &Failure) {
        match failure.reason {
            Reason::StockExhausted => {
                self.calls.stock_exhausted.add(1);
            }
            Reason::AccountQuotaExceeded | Reason::PortalQuotaExceeded => {
                self.calls.quota_exceeded.add(1);
            }
            _ => {}
        }
    }

    /// Converts the outcome of one of this service's commands.
    async fn command_response(
        &self,
        (command, receipt, outcome): Executed<'_>,
        present: v1::PresentState,
        records: CommandRecords<'_>,
        deadline: Instant,
        budget: &mut CodeBudget,
    ) -> Result<CommandResponse, Failure> {
        // The command has taken effect, so attach its commit info to any error in building the
        // response.
        let executed = |failure: Failure| failure.of_executed(receipt);
        let present = Some(present);

        match *outcome {
            Outcome::OrderPlaced { amount, expires_at } => {
                Ok(CommandResponse::PlaceOrder(v1::PlaceOrderResponse {
                    receipt: Some(receipt),
                    amount_idr: wire::idr(amount),
                    expires_at_ms: wire::ms(expires_at.0),
                    present,
                }))
            }
            Outcome::PaymentRecorded(ref outcome) => {
                let mut response = v1::RecordPaymentResponse {
                    receipt: Some(receipt),
                    present,
                    ..Default::default()
                };
                response.set_outcome(wire::payment_outcome(outcome));

                if let PaymentOutcome::Applied(range) = *outcome {
                    let serials = self.handler.range_with_codes(&range, deadline, budget).await;
                    let serials = serials.map_err(executed)?;
                    let sale =
                        receipts::sale_by(command, range).filter(|_| !serials.codes.is_empty());
                    response.recovery_receipt = self
                        .receipt_of_payment(sale, receipt, records, deadline)
                        .await
                        .map_err(executed)?;
                    response.serials = Some(serials);
                }
                Ok(CommandResponse::RecordPayment(response))
            }
            Outcome::OrderCancelled => Ok(CommandResponse::CancelOrder(v1::CancelOrderResponse {
                receipt: Some(receipt),
                present,
            })),
            Outcome::OrderVoided { refund } => {
                Ok(CommandResponse::VoidOrder(v1::VoidOrderResponse {
                    receipt: Some(receipt),
                    refund_idr: wire::idr(refund),
                    present,
                }))
            }
            Outcome::DocumentStamped { series, number } => {
                let it = self
                    .stamped((series, number), receipt, records, deadline)
                    .await
                    .map_err(executed)?;
                Ok(CommandResponse::StampDocument(v1::StampDocumentResponse {
                    receipt: it.receipt,
                    series_code: it.series_code,
                    number: it.number,
                    code: it.code,
                    recovery_receipt: it.recovery_receipt,
                    stamped_at_ms: it.stamped_at_ms,
                    face_value_idr: it.face_value_idr,
                    present,
                }))
            }
            Outcome::StampedFromAccount { series, number, .. } => {
                let stamped = self.stamped((series, number), receipt, records, deadline).await;
                let stamped = stamped.map_err(executed)?;
                let response = v1::StampFromAccountResponse { present, ..stamped };
                Ok(CommandResponse::StampFromAccount(response))
            }
            Outcome::Refused(
                refusal @ (Refusal::AccountQuotaExceeded | Refusal::PortalQuotaExceeded),
            ) => Err(quota::failure(command, refusal, receipt, records)),
            Outcome::Refused(refusal) => Err(Failure::refused(refusal, Some(receipt))),
            _ => Err(unexpected_reply()),
        }
    }

    /// Builds the response to a stamping from the ledger's records, so that a retry gets the same
    /// response. The request is not enough, because a retry may omit the original reference.
    async fn stamped(
        &self,
        (series, number): (SeriesCode, StampNumber),
        receipt: v1::Receipt,
        records: CommandRecords<'_>,
        deadline: Instant,
    ) -> Result<v1::StampFromAccountResponse, Failure> {
        let code = self.code_of(series, number, deadline).await?;
        let Some(Records::Stamp(records)) = records.map_err(Failure::clone)? else {
            return Err(unexpected_reply());
        };

        Ok(v1::StampFromAccountResponse {
            receipt: Some(receipt),
            order_id: records.stamping.order.to_string(),
            series_code: series.to_string(),
            number: number.get(),
            code,
            recovery_receipt: self.receipt_of_stamping(records, None, deadline).await?,
            stamped_at_ms: wire::ms(records.stamping.at.0),
            face_value_idr: wire::idr(records.face_value),
            present: None,
        })
    }

    async fn code_of(
        &self,
        series: SeriesCode,
        number: StampNumber,
        deadline: Instant,
    ) -> Result<String, Failure> {
        let key = self.handler.key_of_series(series, deadline).await?;
        let key = self.handler.code_key(series, key);
        Ok(serial_code::encode(&key, series, number).as_str().to_owned())
    }
}

/// Selects one kind of response.
macro_rules! only {
    ($kind:ident) => {
        |response| {
            if let CommandResponse::$kind(response) = response { Some(response) } else { None }
        }
    };
}

#[tonic::async_trait]
impl<N: LedgerNode> IssuanceService for Issuance<N> {
    async fn place_order(
        &self,
        request: Request<v1::PlaceOrderRequest>,
    ) -> Result<Response<v1::PlaceOrderResponse>, Status> {
        self.write(request, validate::place_order, |it| ("order", &it.order_id), only!(PlaceOrder))
            .await
    }

    async fn record_payment(
        &self,
        request: Request<v1::RecordPaymentRequest>,
    ) -> Result<Response<v1::RecordPaymentResponse>, Status> {
        self.write(
            request,
            validate::record_payment,
            |it| ("payment", &it.payment_id),
            only!(RecordPayment),
        )
        .await
    }

    async fn cancel_order(
        &self,
        request: Request<v1::CancelOrderRequest>,
    ) -> Result<Response<v1::CancelOrderResponse>, Status> {
        self.write(
            request,
            validate::cancel_order,
            |it| ("order", &it.order_id),
            only!(CancelOrder),
        )
        .await
    }

    async fn void_order(
        &self,
        request: Request<v1::VoidOrderRequest>,
    ) -> Result<Response<v1::VoidOrderResponse>, Status> {
        self.write(request, validate::void_order, |it| ("order", &it.order_id), only!(VoidOrder))
            .await
    }

    async fn stamp_document(
        &self,
        request: Request<v1::StampDocumentRequest>,
    ) -> Result<Response<v1::StampDocumentResponse>, Status> {
        self.write(
            request,
            validate::stamp_document,
            |it| ("order", &it.order_id),
            only!(StampDocument),
        )
        .await
    }

    async fn stamp_from_account(
        &self,
        request: Request<v1::StampFromAccountRequest>,
    ) -> Result<Response<v1::StampFromAccountResponse>, Status> {
        self.write(
            request,
            validate::stamp_from_account,
            |it| ("account", &it.account_id),
            only!(StampFromAccount),
        )
        .await
    }

    async fn get_order(
        &self,
        request: Request<v1::GetOrderRequest>,
    ) -> Result<Response<v1::GetOrderResponse>, Status> {
        let (call, request) = Call::begin(request);
        note_ids(&call, &request);
        Ok(Response::new(self.order(&request, call).await?))
    }

    async fn get_payment(
        &self,
        request: Request<v1::GetPaymentRequest>,
    ) -> Result<Response<v1::GetPaymentResponse>, Status> {
        let (call, request) = Call::begin(request);
        note_ids(&call, &request);
        Ok(Response::new(self.payment(&request, &call).await?))
    }

    async fn list_account_orders(
        &self,
        request: Request<v1::ListAccountOrdersRequest>,
    ) -> Result<Response<v1::ListAccountOrdersResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.account_orders(&request, &call).await?))
    }

    async fn get_balance(
        &self,
        request: Request<v1::GetBalanceRequest>,
    ) -> Result<Response<v1::GetBalanceResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.balance(&request, &call).await?))
    }

    async fn get_stock(
        &self,
        request: Request<v1::GetStockRequest>,
    ) -> Result<Response<v1::GetStockResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.stock(&request, &call).await?))
    }

    async fn verify_serial(
        &self,
        request: Request<v1::VerifySerialRequest>,
    ) -> Result<Response<v1::VerifySerialResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.verify(&request, &call).await?))
    }

    async fn submit_batch(
        &self,
        request: Request<v1::SubmitBatchRequest>,
    ) -> Result<Response<v1::SubmitBatchResponse>, Status> {
        let (call, batch) = Call::begin(request);
        validate::batch_size(batch.commands.len())?;

        let report = BatchReport::new("SubmitBatch", &call, &self.calls);
        let batch = self.check_batch(batch, &call.rights, report, call.budget).await;
        let sharer = Sharer::from_extensions(&call.extensions);
        Ok(Response::new(self.execute_batch(batch, &call.rights, sharer, None).await))
    }

    type SubmitStreamStream = BoxStream<'static, Result<v1::SubmitBatchResponse, Status>>;

    async fn submit_stream(
        &self,
        request: Request<Streaming<v1::SubmitBatchRequest>>,
    ) -> Result<Response<Self::SubmitStreamStream>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.respond_to_stream(call, request)))
    }
}
