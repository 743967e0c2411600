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
mod present;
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
use present::Executed;
use records::{CommandRecords, Records};
use stampede_domain::{
    Command, Outcome, PaymentOutcome, Refusal, SeriesCode, StampNumber, serial_code,
};
use stampede_net::connection::request_log::LogIndex;
use stampede_net::deadline;
use stampede_net::errors::{Failure, Reason};
use stampede_net::metrics::CallMetrics;
use stampede_net::security::Rights;
use stampede_proto::v1;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_proto::v1::issuance_service_server::IssuanceService;
use tokio::sync::watch;
use tonic::{Request, Response, Status, Streaming};

use crate::handler::{CodeBudget, Handler, unexpected_reply};
use crate::ledger_node::LedgerNode;
use crate::wire;
use crate::wire::validate::{self, BadField};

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
        let notes = note_ids(&request);
        let rights = Rights::from_request(&request);
        let within = deadline::budget(request.metadata());
        let command = validate(request.get_ref()).map_err(Failure::from)?;
        let lacks_reference = matches!(command.as_stamp(), Some((_, _, None)));

        let deadline = Instant::now() + within;
        let handler = self.handler.for_caller(&request);
        let metadata = request.metadata();
        let responded = async {
            let command = idempotency_key::attach(command, metadata);
            let command = rights.attribute(command)?;
            self.handler.check_new_ids(&command, &rights, deadline).await?;

            let left = deadline.saturating_duration_since(Instant::now());
            let (receipt, outcome) = handler.execute(command.clone(), left).await?;
            note_reply(&mut notes.subject(), receipt, &outcome);

            let executed = (&command, receipt, &outcome);
            let present = self.handler.present_state(executed, &rights, deadline).await?;
            let records = self.handler.call_records(&[executed], &rights, deadline).await;
            let mut budget = CodeBudget::per_response(&rights);
            let responded = self
                .handler
                .command_response(executed, present, records.get(0), deadline, &mut budget)
                .await?;
            Ok((responded, receipt))
        };

        let (responded, receipt) = responded.await.map_err(|mut failure: Failure| {
            self.count_refusal(&failure);
            if failure.reason == Reason::DocumentRefReused && lacks_reference {
                idempotency_key::reword_refusal(&mut failure);
            }
            let (kind, name) = about(request.get_ref());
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
}

impl<N: LedgerNode> Handler<N> {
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
                    let serials =
                        self.range_with_codes(&range, deadline, budget).await.map_err(executed)?;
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
        let key = self.code_key(series, self.key_of_series(series, deadline).await?);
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
        let written = self.write(
            request,
            validate::place_order,
            |it| ("order", &it.order_id),
            only!(PlaceOrder),
        );
        self.calls.place_order.count(written).await
    }

    async fn record_payment(
        &self,
        request: Request<v1::RecordPaymentRequest>,
    ) -> Result<Response<v1::RecordPaymentResponse>, Status> {
        let written = self.write(
            request,
            validate::record_payment,
            |it| ("payment", &it.payment_id),
            only!(RecordPayment),
        );
        self.calls.record_payment.count(written).await
    }

    async fn cancel_order(
        &self,
        request: Request<v1::CancelOrderRequest>,
    ) -> Result<Response<v1::CancelOrderResponse>, Status> {
        let written = self.write(
            request,
            validate::cancel_order,
            |it| ("order", &it.order_id),
            only!(CancelOrder),
        );
        self.calls.cancel_order.count(written).await
    }

    async fn void_order(
        &self,
        request: Request<v1::VoidOrderRequest>,
    ) -> Result<Response<v1::VoidOrderResponse>, Status> {
        let written = self.write(
            request,
            validate::void_order,
            |it| ("order", &it.order_id),
            only!(VoidOrder),
        );
        self.calls.void_order.count(written).await
    }

    async fn stamp_document(
        &self,
        request: Request<v1::StampDocumentRequest>,
    ) -> Result<Response<v1::StampDocumentResponse>, Status> {
        let written = self.write(
            request,
            validate::stamp_document,
            |it| ("order", &it.order_id),
            only!(StampDocument),
        );
        self.calls.stamp_document.count(written).await
    }

    async fn stamp_from_account(
        &self,
        request: Request<v1::StampFromAccountRequest>,
    ) -> Result<Response<v1::StampFromAccountResponse>, Status> {
        let written = self.write(
            request,
            validate::stamp_from_account,
            |it| ("account", &it.account_id),
            only!(StampFromAccount),
        );
        self.calls.stamp_from_account.count(written).await
    }

    async fn get_order(
        &self,
        request: Request<v1::GetOrderRequest>,
    ) -> Result<Response<v1::GetOrderResponse>, Status> {
        note_ids(&request);
        let rights = Rights::from_request(&request);
        let within = deadline::budget(request.metadata());
        let found = self.order(request.get_ref(), rights, within);
        self.calls.get_order.respond(found).await
    }

    async fn get_payment(
        &self,
        request: Request<v1::GetPaymentRequest>,
    ) -> Result<Response<v1::GetPaymentResponse>, Status> {
        note_ids(&request);
        let rights = Rights::from_request(&request);
        let within = deadline::budget(request.metadata());
        let found = self.payment(request.get_ref(), rights, within);
        self.calls.get_payment.respond(found).await
    }

    async fn list_account_orders(
        &self,
        request: Request<v1::ListAccountOrdersRequest>,
    ) -> Result<Response<v1::ListAccountOrdersResponse>, Status> {
        let rights = Rights::from_request(&request);
        let within = deadline::budget(request.metadata());
        let listed = self.account_orders(request.get_ref(), &rights, within);
        self.calls.list_account_orders.respond(listed).await
    }

    async fn get_balance(
        &self,
        request: Request<v1::GetBalanceRequest>,
    ) -> Result<Response<v1::GetBalanceResponse>, Status> {
        let rights = Rights::from_request(&request);
        let within = deadline::budget(request.metadata());
        let balance = self.balance(request.get_ref(), &rights, within);
        self.calls.get_balance.respond(balance).await
    }

    async fn get_stock(
        &self,
        request: Request<v1::GetStockRequest>,
    ) -> Result<Response<v1::GetStockResponse>, Status> {
        let within = deadline::budget(request.metadata());
        self.calls.get_stock.respond(self.stock(*request.get_ref(), within)).await
    }

    async fn verify_serial(
        &self,
        request: Request<v1::VerifySerialRequest>,
    ) -> Result<Response<v1::VerifySerialResponse>, Status> {
        let rights = Rights::from_request(&request);
        let within = deadline::budget(request.metadata());
        let verified = self.verify(request.get_ref(), &rights, within);
        self.calls.verify_serial.respond(verified).await
    }

    async fn submit_batch(
        &self,
        request: Request<v1::SubmitBatchRequest>,
    ) -> Result<Response<v1::SubmitBatchResponse>, Status> {
        let submitted = async {
            let within = deadline::budget(request.metadata());
            let handler = self.handler.for_caller(&request);
            let report = BatchReport::new("SubmitBatch", &request, &self.calls);
            let rights = Rights::from_request(&request);
            let batch = request.into_inner();
            validate::batch_size(batch.commands.len())?;

            let batch = handler.check_batch(batch, &rights, report, within).await;
            Ok(handler.submit_batch(batch, &rights, None).await)
        };
        self.calls.submit_batch.respond(submitted).await
    }

    type SubmitStreamStream = BoxStream<'static, Result<v1::SubmitBatchResponse, Status>>;

    async fn submit_stream(
        &self,
        request: Request<Streaming<v1::SubmitBatchRequest>>,
    ) -> Result<Response<Self::SubmitStreamStream>, Status> {
        Ok(Response::new(self.respond_to_stream(request)))
    }
}
