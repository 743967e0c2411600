//! `stampede.v1.IssuanceService`: the API for portals, payment gateways and look-ups.
//!
//! A write can be a unary call, a batch or a stream of batches. The three differ only in framing:
//! all go through [`Handler`].

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tonic::{Code, Request, Response, Status, Streaming};

use crate::consensus::{Consistency, StreamOrder};
use crate::domain::ledger::payment_ids;
use crate::domain::serial_code::{self, Forged};
use crate::domain::{
    Caller, DocumentDigest, LedgerView, Payment, PaymentName, Role, SeriesCode, StampNumber, restore, serial_keys,
};
use crate::limits;
use crate::proto::v1;
use crate::proto::v1::command_result::Result as CommandResponse;
use crate::proto::v1::issuance_service_server::IssuanceService;
use crate::storage::codec::corrupt;
use crate::transport::errors::{Failure, Reason};
use crate::transport::handler::{CodeBudget, Handler};
use crate::transport::ledger_node::LedgerNode;
use crate::transport::metrics::{Call, CallMetrics};
use crate::transport::security::Rights;
use crate::transport::wire::{self, deadline, validate};

/// A serial code starts with its series code.
const SERIES_CHARS: usize = 3;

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

impl<N: LedgerNode> Issuance<N> {
    /// Looks up a code that one of this node's keys verifies. Unless that is the key of its series,
    /// the code is forged. A gap is the exception: a lost history may have used another key.
    async fn serial_status(
        &self,
        code: &str,
        (series, number): (SeriesCode, StampNumber),
        document: Option<DocumentDigest>,
        rights: &Rights,
        consistency: Consistency,
        within: Duration,
    ) -> Result<v1::VerifySerialResponse, Failure> {
        let stamp = v1::VerifySerialResponse { series_code: series.to_string(), number: number.get(), ..Default::default() };
        let look_up = move |view: &N::View| {
            let Some(holder) = view.holder(series, number)? else {
                let series = view.series(series)?;
                let is_in_gap = restore::is_in_gap(&view.totals()?, series.as_ref(), number);
                return Ok((series, Err(if is_in_gap { v1::SerialStatus::Gap } else { v1::SerialStatus::Unknown })));
            };
            let missing = |what| corrupt(what, format_args!("the record of {series} {} is missing", number.get()));
            let order = view.order(holder)?.ok_or_else(|| missing("holder index"))?;
            let stamping = match view.document(series, number)? {
                Some(document) => Some(view.stamping(holder, document)?.ok_or_else(|| missing("documents index"))?),
                None => None,
            };
            Ok((view.series(series)?, Ok((order, stamping))))
        };
        let with_keys = move |view: &N::View| {
            let (series, held) = look_up(view)?;
            Ok((serial_keys::of_records(&view.totals()?, series.as_ref()), series, held))
        };
        let (mark, (keys, series, held)) = self.handler.read(consistency, within, with_keys).await?;
        self.handler.cache_ledger_keys(&keys, consistency);
        if let Some(series) = series
            && serial_code::verify(self.handler.cache_key_check(&series)?, code).is_err()
            && !matches!(held, Err(v1::SerialStatus::Gap))
        {
            return Ok(forged());
        }
        let mut response = v1::VerifySerialResponse { mark: Some(mark), ..stamp };
        let (order, stamping) = match held {
            Ok(held) => held,
            Err(status) => return Ok(v1::VerifySerialResponse { status: status.into(), ..response }),
        };
        // The id would let anyone who reads a code off a document find the buyer's other stamps.
        if rights.sees_account(&order.account) {
            response.order_id = order.id.to_string();
        }
        response.issued_at_ms = order.issue().map_or(0, |issue| wire::ms(issue.at.0));
        if let Some(at) = order.voided_at(number) {
            response.set_status(v1::SerialStatus::Voided);
            response.voided_at_ms = wire::ms(at.0);
        } else if let Some(stamping) = stamping {
            response.set_status(v1::SerialStatus::Stamped);
            response.stamped_at_ms = wire::ms(stamping.at.0);
            response.document_matches = document == Some(stamping.document);
        } else {
            response.set_status(v1::SerialStatus::Issued);
        }
        Ok(response)
    }
}

/// Reads a payment, if the caller may know of it: a gateway its own, and a portal those of its
/// orders.
fn visible_payment<V: LedgerView>(view: &V, name: &PaymentName, caller: Option<Caller>) -> Result<Option<Payment>, V::Error> {
    let Some(payment) = payment_ids::find(view, name)? else { return Ok(None) };
    let is_visible = match caller {
        Some(caller) if caller.role == Role::Gateway => caller.name() == name.gateway.as_str(),
        Some(caller) if caller.role == Role::Portal => {
            view.order(payment.order)?.is_some_and(|order| caller.sees_account(&order.account))
        }
        _ => true,
    };
    Ok(is_visible.then_some(payment))
}

/// Error for a reply that belongs to another kind of command, which is a bug.
fn unexpected_reply() -> Status {
    Failure::new(Reason::OutcomeUnknown, "the ledger's reply does not match the command").status()
}

fn forged() -> v1::VerifySerialResponse {
    v1::VerifySerialResponse { status: v1::SerialStatus::Forged.into(), ..Default::default() }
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

    async fn get_order(&self, request: Request<v1::GetOrderRequest>) -> Result<Response<v1::GetOrderResponse>, Status> {
        self.calls
            .get_order
            .count(async {
                let within = deadline::budget(request.metadata());
                let until = Instant::now() + within;
                let (rights, request) = (Rights::of(&request), request.get_ref());
                let id = validate::order_id(&request.order_id).map_err(Failure::from)?;
                let consistency = validate::consistency(request.consistency).map_err(Failure::from)?;
                let (mark, found) = self.handler.read(consistency, within, move |view| view.order(id)).await?;
                let Some(order) = found.filter(|order| rights.sees_account(&order.account)) else {
                    let message = format!("no order {id} as of index {}", mark.read_index);
                    return Err(Failure::new(Reason::OrderUnknown, message)
                        .about("order", id.to_string())
                        .with("read_index", mark.read_index)
                        .status());
                };
                let codes = match order.serials() {
                    Some(range) => {
                        self.handler.range_with_codes(&range, until, &mut CodeBudget::per_response(&rights)).await?.codes
                    }
                    None => Vec::new(),
                };
                Ok(Response::new(v1::GetOrderResponse { mark: Some(mark), order: Some(wire::order(&order, codes)) }))
            })
            .await
    }

    async fn get_payment(&self, request: Request<v1::GetPaymentRequest>) -> Result<Response<v1::GetPaymentResponse>, Status> {
        self.calls
            .get_payment
            .count(async {
                let within = deadline::budget(request.metadata());
                let (rights, request) = (Rights::of(&request), request.get_ref());
                let name = validate::payment_name(&request.gateway, &request.payment_id).map_err(Failure::from)?;
                let consistency = validate::consistency(request.consistency).map_err(Failure::from)?;
                let asked = name.clone();
                let look_up = move |view: &N::View| {
                    let payment = visible_payment(view, &asked, rights.caller())?;
                    let refund = payment.as_ref().map_or(Ok(None), |payment| view.refund(&payment.name))?;
                    Ok((payment, refund))
                };
                let (mark, (payment, refund)) = self.handler.read(consistency, within, look_up).await?;
                let Some(payment) = payment else {
                    let message = format!("no payment {name} as of index {}", mark.read_index);
                    return Err(Failure::new(Reason::PaymentUnknown, message)
                        .about("payment", name.to_string())
                        .with("read_index", mark.read_index)
                        .status());
                };
                let payment = wire::payment(&payment, refund.as_ref().map(wire::refund));
                Ok(Response::new(v1::GetPaymentResponse { mark: Some(mark), payment: Some(payment) }))
            })
            .await
    }

    async fn verify_serial(
        &self,
        request: Request<v1::VerifySerialRequest>,
    ) -> Result<Response<v1::VerifySerialResponse>, Status> {
        self.calls
            .verify_serial
            .count(async {
                let within = deadline::budget(request.metadata());
                let until = Instant::now() + within;
                let (rights, request) = (Rights::of(&request), request.get_ref());
                let consistency = validate::consistency(request.consistency).map_err(Failure::from)?;
                let document = validate::optional_document(&request.document_sha256).map_err(Failure::from)?;
                let mut verdicts = self.handler.keys().keys().map(|key| serial_code::verify(key, &request.code));
                let response = match verdicts.find(|verdict| *verdict != Err(Forged::NotOurs)) {
                    Some(Ok(stamp)) => self.serial_status(&request.code, stamp, document, &rights, consistency, within).await?,
                    Some(Err(_)) => forged(),
                    None => {
                        if let Some(Ok(series)) = request.code.get(..SERIES_CHARS).map(SeriesCode::new) {
                            self.handler.check_all_keys(series, until).await?;
                        }
                        forged()
                    }
                };
                Ok(Response::new(response))
            })
            .await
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
        let call = self.calls.submit_stream.start();
        let ends = deadline::requested(request.metadata()).map(|asked| Instant::now() + asked);
        let rights = Rights::of(&request);
        let batches = admitted_batches(request.into_inner(), self.stop.clone());
        let (handler, order) = (self.handler.clone(), StreamOrder::default());
        // The client's reading drives the stream: with this many responses unread, no further batch
        // is accepted. Other clients are not affected. Batches are first polled in arrival order.
        let responses = batches
            .map(move |batch| handle_batch(handler.clone(), rights.clone(), order.clone(), batch, ends))
            .buffer_unordered(limits::STREAM_BATCHES_IN_FLIGHT_MAX);
        Ok(Response::new(defer_error(responses.boxed(), call)))
    }
}

/// An admitted batch, with its share of the stream's in-flight limit, held until it is answered.
type AdmittedBatch = (v1::SubmitBatchRequest, OwnedSemaphorePermit);

async fn handle_batch<N: LedgerNode>(
    handler: Handler<N>,
    rights: Rights,
    order: StreamOrder,
    batch: Result<AdmittedBatch, Status>,
    ends: Option<Instant>,
) -> Result<v1::SubmitBatchResponse, Status> {
    let (batch, _share) = batch?;
    let left = ends.map_or(limits::CALL_DEADLINE_DEFAULT, |ends| ends.saturating_duration_since(Instant::now()));
    Ok(handler.submit_batch(batch, &rights, Some(&order), left.min(limits::CALL_DEADLINE_DEFAULT)).await)
}

/// Yields a stream's batches until one is rejected as a whole, the port closes or the client
/// finishes. Each batch waits until its commands fit the in-flight limit, and later batches wait at
/// the client.
fn admitted_batches(
    incoming: Streaming<v1::SubmitBatchRequest>,
    stop: watch::Receiver<bool>,
) -> impl futures_util::Stream<Item = Result<AdmittedBatch, Status>> + Send {
    let in_flight = Arc::new(Semaphore::new(limits::STREAM_COMMANDS_IN_FLIGHT_MAX));
    let batches = stream::unfold(Some((incoming, stop)), |state| async move {
        let (mut incoming, mut stop) = state?;
        let next = tokio::select! {
            biased;
            // A dropped sender is not a stop signal, so keep reading.
            Ok(_) = stop.wait_for(|stop| *stop) => {
                Err(Failure::new(Reason::Draining, "the node is stopping: later batches were not read").status())
            }
            next = incoming.message() => match next.transpose()? {
                Ok(batch) => match validate::batch_size(batch.commands.len()) {
                    Ok(()) => Ok(batch),
                    Err(bad) => Err(Failure::from(bad).status()),
                },
                Err(status) => Err(status),
            },
        };
        let rest = next.is_ok().then_some((incoming, stop));
        Some((next, rest))
    });
    batches.then(move |batch| {
        let in_flight = in_flight.clone();
        async move {
            let batch = batch?;
            // At most `BATCH_COMMANDS_MAX`, so the permits always become available eventually.
            let commands = u32::try_from(batch.commands.len()).unwrap_or(u32::MAX);
            let share = in_flight.acquire_many_owned(commands).await.expect("the semaphore is never closed");
            Ok((batch, share))
        }
    })
}

/// Defers the error that ends the stream until the batches in flight have been answered.
fn defer_error(
    responses: BoxStream<'static, Result<v1::SubmitBatchResponse, Status>>,
    call: Call,
) -> BoxStream<'static, Result<v1::SubmitBatchResponse, Status>> {
    let state = (responses, Some(call), None::<Status>);
    stream::unfold(state, |(mut responses, mut call, mut error)| async move {
        loop {
            match responses.next().await {
                Some(Ok(response)) => return Some((Ok(response), (responses, call, error))),
                Some(Err(status)) => error = Some(status),
                None => {
                    call.take()?.end(error.as_ref().map_or(Code::Ok, Status::code));
                    return error.take().map(|status| (Err(status), (responses, None, None)));
                }
            }
        }
    })
    .boxed()
}
