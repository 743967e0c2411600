//! `SubmitStream`: batches that are pipelined on one call, with a limit on those in flight.

use std::sync::Arc;
use std::time::Instant;

use futures_util::StreamExt;
use futures_util::future::OptionFuture;
use futures_util::stream::{self, BoxStream};
use stampede_consensus::StreamOrder;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_net::errors::{Failure, Reason, of_library};
use stampede_net::security::Rights;
use stampede_net::{Call, deadline};
use stampede_proto::v1;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tonic::{Status, Streaming};

use super::Issuance;
use super::outcomes::BatchReport;
use crate::admission::sharer::Sharer;
use crate::ledger_node::LedgerNode;
use crate::limits;
use crate::wire::validate;

impl<N: LedgerNode> Issuance<N> {
    pub(super) fn respond_to_stream(
        &self,
        call: Call,
        incoming: Streaming<v1::SubmitBatchRequest>,
    ) -> BoxStream<'static, Result<v1::SubmitBatchResponse, Status>> {
        let ends = deadline::requested(&call.metadata).map(|asked| Instant::now() + asked);
        let batches = admitted_batches(incoming, self.stop.clone(), ends);
        let shared = Arc::new(BatchStream {
            service: self.clone(),
            report: BatchReport::new("SubmitStream", &call, &self.calls),
            sharer: Sharer::from_extensions(&call.extensions),
            rights: call.rights,
            order: StreamOrder::default(),
            ends,
        });
        // The client's reading drives the stream: with this many responses unread, no further batch
        // is accepted. Other clients are not affected. Batches are first polled in arrival order.
        let responses = batches
            .then(move |batch| shared.clone().check(batch))
            .map(|checked| async { Ok(checked?.await) })
            .buffer_unordered(limits::STREAM_BATCHES_IN_FLIGHT_MAX);
        defer_error(responses.boxed())
    }
}

/// An admitted batch and its permit, which counts against the stream's in-flight limit until the
/// batch is answered.
type AdmittedBatch = (v1::SubmitBatchRequest, OwnedSemaphorePermit);

/// What the batches of one stream share.
struct BatchStream<N> {
    service: Issuance<N>,
    rights: Rights,
    sharer: Sharer,
    report: BatchReport,
    order: StreamOrder,
    ends: Option<Instant>,
}

impl<N: LedgerNode> BatchStream<N> {
    /// Validates a batch, and returns a future that submits it.
    async fn check(
        self: Arc<Self>,
        batch: Result<AdmittedBatch, Status>,
    ) -> Result<impl Future<Output = v1::SubmitBatchResponse> + Send, Status> {
        let (batch, share) = batch?;
        let within = self.ends.map_or(CALL_DEADLINE_DEFAULT, |ends| {
            ends.saturating_duration_since(Instant::now()).min(CALL_DEADLINE_DEFAULT)
        });
        let batch =
            self.service.check_batch(batch, &self.rights, self.report.clone(), within).await;
        Ok(async move {
            let _share = share;
            self.service.execute_batch(batch, &self.rights, self.sharer, Some(&self.order)).await
        })
    }
}

/// Yields a stream's batches until one is rejected as a whole, the port closes, the deadline
/// passes or the client finishes. Each batch waits until its commands fit the in-flight limit, and
/// later batches wait at the client.
fn admitted_batches(
    incoming: Streaming<v1::SubmitBatchRequest>,
    stop: watch::Receiver<bool>,
    ends: Option<Instant>,
) -> impl futures_util::Stream<Item = Result<AdmittedBatch, Status>> + Send {
    let in_flight =
        Arc::new(Semaphore::new(stampede_consensus::limits::STREAM_COMMANDS_IN_FLIGHT_MAX));
    let batches = stream::unfold(Some((incoming, stop)), move |state| async move {
        let (mut incoming, mut stop) = state?;
        let next = tokio::select! {
            biased;
            // A dropped sender is not a stop signal, so keep reading.
            Ok(_) = stop.wait_for(|stop| *stop) => {
                Err(Failure::new(Reason::Draining, "the node is stopping: later batches were not read").status())
            }
            Some(()) = OptionFuture::from(ends.map(|ends| tokio::time::sleep_until(ends.into()))) => {
                Err(Failure::new(Reason::NotInTime, "the stream's deadline has passed: later batches were not read").status())
            }
            next = incoming.message() => match next.transpose()? {
                Ok(batch) => match validate::batch_size(batch.commands.len()) {
                    Ok(()) => Ok(batch),
                    Err(bad) => Err(Failure::from(bad).status()),
                },
                Err(status) => Err(of_library::with_reason(status)),
            },
        };
        let rest = next.is_ok().then_some((incoming, stop));
        Some((next, rest))
    });
    batches.then(move |batch| {
        let in_flight = in_flight.clone();
        async move {
            let batch = batch?;
            // A batch has at most `BATCH_COMMANDS_MAX` commands, which fits the semaphore, so this
            // wait always ends.
            let commands = u32::try_from(batch.commands.len()).unwrap_or(u32::MAX);
            let share = in_flight
                .acquire_many_owned(commands)
                .await
                .expect("the semaphore is never closed");
            Ok((batch, share))
        }
    })
}

/// Defers the error that ends the stream until the batches in flight have been answered.
fn defer_error(
    responses: BoxStream<'static, Result<v1::SubmitBatchResponse, Status>>,
) -> BoxStream<'static, Result<v1::SubmitBatchResponse, Status>> {
    stream::unfold(Some((responses, None)), |state| async move {
        let (mut responses, mut error) = state?;
        loop {
            match responses.next().await {
                Some(Ok(response)) => return Some((Ok(response), Some((responses, error)))),
                Some(Err(status)) => error = Some(status),
                None => return error.map(|status| (Err(status), None)),
            }
        }
    })
    .boxed()
}
