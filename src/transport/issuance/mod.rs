//! `stampede.v1.IssuanceService`: the API for portals, payment gateways and look-ups.
//!
//! A write can be a unary call, a batch or a stream of batches. The three differ only in framing:
//! all go through [`Handler`].

mod accounts;
mod look_ups;
pub(super) mod stamps;
mod stream;
mod verify;

use std::sync::Arc;

use futures_util::stream::BoxStream;
use tokio::sync::watch;
use tonic::{Request, Response, Status, Streaming};

use crate::proto::v1;
use crate::proto::v1::command_result::Result as CommandResponse;
use crate::proto::v1::issuance_service_server::IssuanceService;
use crate::transport::errors::{Failure, Reason};
use crate::transport::handler::Handler;
use crate::transport::ledger_node::LedgerNode;
use crate::transport::metrics::CallMetrics;
use crate::transport::security::Rights;
use crate::transport::wire::{deadline, validate};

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
}

/// Error for a reply that belongs to another kind of command, which is a bug.
fn unexpected_reply() -> Status {
    Failure::new(Reason::OutcomeUnknown, "the ledger's reply does not match the command").status()
}

#[tonic::async_trait]
impl<N: LedgerNode> IssuanceService for Issuance<N> {
    async fn place_order(&self, request: Request<v1::PlaceOrderRequest>) -> Result<Response<v1::PlaceOrderResponse>, Status> {
        self.calls
            .place_order
            .count(async {
                let within = deadline::budget(request.metadata());
                let command = validate::place_order(request.get_ref()).map_err(Failure::from)?;
                match self.handler.submit_one(command, &Rights::of(&request), within).await {
                    Ok(CommandResponse::PlaceOrder(response)) => Ok(Response::new(response)),
                    Ok(_) => Err(unexpected_reply()),
                    Err(failure) => {
                        if failure.reason == Reason::StockExhausted {
                            self.calls.stock_exhausted.add(1);
                        }
                        Err(failure.about("order", &request.get_ref().order_id).status())
                    }
                }
            })
            .await
    }

    async fn record_payment(
        &self,
        request: Request<v1::RecordPaymentRequest>,
    ) -> Result<Response<v1::RecordPaymentResponse>, Status> {
        self.calls
            .record_payment
            .count(async {
                let within = deadline::budget(request.metadata());
                let command = validate::record_payment(request.get_ref()).map_err(Failure::from)?;
                match self.handler.submit_one(command, &Rights::of(&request), within).await {
                    Ok(CommandResponse::RecordPayment(response)) => Ok(Response::new(response)),
                    Ok(_) => Err(unexpected_reply()),
                    Err(failure) => Err(failure.about("payment", &request.get_ref().payment_id).status()),
                }
            })
            .await
    }

    async fn cancel_order(
        &self,
        request: Request<v1::CancelOrderRequest>,
    ) -> Result<Response<v1::CancelOrderResponse>, Status> {
        self.calls
            .cancel_order
            .count(async {
                let within = deadline::budget(request.metadata());
                let command = validate::cancel_order(request.get_ref()).map_err(Failure::from)?;
                match self.handler.submit_one(command, &Rights::of(&request), within).await {
                    Ok(CommandResponse::CancelOrder(response)) => Ok(Response::new(response)),
                    Ok(_) => Err(unexpected_reply()),
                    Err(failure) => Err(failure.about("order", &request.get_ref().order_id).status()),
                }
            })
            .await
    }

    async fn void_order(&self, request: Request<v1::VoidOrderRequest>) -> Result<Response<v1::VoidOrderResponse>, Status> {
        self.calls
            .void_order
            .count(async {
                let within = deadline::budget(request.metadata());
                let command = validate::void_order(request.get_ref()).map_err(Failure::from)?;
                match self.handler.submit_one(command, &Rights::of(&request), within).await {
                    Ok(CommandResponse::VoidOrder(response)) => Ok(Response::new(response)),
                    Ok(_) => Err(unexpected_reply()),
                    Err(failure) => Err(failure.about("order", &request.get_ref().order_id).status()),
                }
            })
            .await
    }

    async fn stamp_document(
        &self,
        request: Request<v1::StampDocumentRequest>,
    ) -> Result<Response<v1::StampDocumentResponse>, Status> {
        self.calls
            .stamp_document
            .count(async {
                let within = deadline::budget(request.metadata());
                let command = validate::stamp_document(request.get_ref()).map_err(Failure::from)?;
                match self.handler.submit_one(command, &Rights::of(&request), within).await {
                    Ok(CommandResponse::StampDocument(response)) => Ok(Response::new(response)),
                    Ok(_) => Err(unexpected_reply()),
                    Err(failure) => Err(failure.about("order", &request.get_ref().order_id).status()),
                }
            })
            .await
    }

    async fn stamp_from_account(
        &self,
        request: Request<v1::StampFromAccountRequest>,
    ) -> Result<Response<v1::StampFromAccountResponse>, Status> {
        self.calls
            .stamp_from_account
            .count(async {
                let within = deadline::budget(request.metadata());
                let command = validate::stamp_from_account(request.get_ref()).map_err(Failure::from)?;
                match self.handler.submit_one(command, &Rights::of(&request), within).await {
                    Ok(CommandResponse::StampFromAccount(response)) => Ok(Response::new(response)),
                    Ok(_) => Err(unexpected_reply()),
                    Err(failure) => Err(failure.about("account", &request.get_ref().account_id).status()),
                }
            })
            .await
    }

    async fn get_order(&self, request: Request<v1::GetOrderRequest>) -> Result<Response<v1::GetOrderResponse>, Status> {
        let (rights, within) = (Rights::of(&request), deadline::budget(request.metadata()));
        self.calls.get_order.count(async { Ok(Response::new(self.order(request.get_ref(), rights, within).await?)) }).await
    }

    async fn get_payment(&self, request: Request<v1::GetPaymentRequest>) -> Result<Response<v1::GetPaymentResponse>, Status> {
        let (rights, within) = (Rights::of(&request), deadline::budget(request.metadata()));
        self.calls.get_payment.count(async { Ok(Response::new(self.payment(request.get_ref(), rights, within).await?)) }).await
    }

    async fn list_account_orders(
        &self,
        request: Request<v1::ListAccountOrdersRequest>,
    ) -> Result<Response<v1::ListAccountOrdersResponse>, Status> {
        let (rights, within) = (Rights::of(&request), deadline::budget(request.metadata()));
        let listed = async { Ok(Response::new(self.account_orders(request.get_ref(), &rights, within).await?)) };
        self.calls.list_account_orders.count(listed).await
    }

    async fn get_balance(&self, request: Request<v1::GetBalanceRequest>) -> Result<Response<v1::GetBalanceResponse>, Status> {
        let (rights, within) = (Rights::of(&request), deadline::budget(request.metadata()));
        self.calls.get_balance.count(async { Ok(Response::new(self.balance(request.get_ref(), &rights, within).await?)) }).await
    }

    async fn get_stock(&self, request: Request<v1::GetStockRequest>) -> Result<Response<v1::GetStockResponse>, Status> {
        let within = deadline::budget(request.metadata());
        self.calls.get_stock.count(async { Ok(Response::new(self.stock(*request.get_ref(), within).await?)) }).await
    }

    async fn verify_serial(
        &self,
        request: Request<v1::VerifySerialRequest>,
    ) -> Result<Response<v1::VerifySerialResponse>, Status> {
        let (rights, within) = (Rights::of(&request), deadline::budget(request.metadata()));
        let verified = async { Ok(Response::new(self.verify(request.get_ref(), &rights, within).await?)) };
        self.calls.verify_serial.count(verified).await
    }

    async fn submit_batch(
        &self,
        request: Request<v1::SubmitBatchRequest>,
    ) -> Result<Response<v1::SubmitBatchResponse>, Status> {
        self.calls
            .submit_batch
            .count(async {
                let within = deadline::budget(request.metadata());
                let (rights, batch) = (Rights::of(&request), request.into_inner());
                validate::batch_size(batch.commands.len()).map_err(Failure::from)?;
                Ok(Response::new(self.handler.submit_batch(batch, &rights, None, within).await))
            })
            .await
    }

    type SubmitStreamStream = BoxStream<'static, Result<v1::SubmitBatchResponse, Status>>;

    async fn submit_stream(
        &self,
        request: Request<Streaming<v1::SubmitBatchRequest>>,
    ) -> Result<Response<Self::SubmitStreamStream>, Status> {
        Ok(Response::new(self.respond_to_stream(request)))
    }
}
