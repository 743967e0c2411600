//! Batch calls: many commands in one `SubmitBatch`, each recorded as a call of its own.
//!
//! A command in such a batch needs no task, channel or timer of its own, as it would on a stream. A
//! batch's timeout is longer than the node's own deadline, so the client does not listen for a late
//! response.

use futures_util::future::BoxFuture;
use stampede_chaos_history::{HistoryClosed, Invoke, OpId, Outcome, Purpose, Record, Request};
use stampede_chaos_proto::v1::SubmitBatchRequest;

use super::stream::outcome;
use super::{CallResult, Client, SentCall, convert, outcome_of_status};
use crate::limits;

/// Like [`super::Call`], for many requests.
pub struct BatchCall<'a> {
    pub session: u32,
    pub intended_ns: u64,
    pub node: u16,
    pub purpose: Purpose,
    /// A batch must not mix payments with other commands, because payments need a different role.
    pub requests: &'a [Request],
}

impl Client {
    /// Sends the batch once, and returns the op id and outcome of each request. `beside` gets each
    /// request with its op id and time, and may return an extra record for the history.
    pub fn send_batch<'a>(
        &'a self,
        call: BatchCall<'a>,
        beside: &'a (dyn Fn(&Request, OpId, u64) -> Option<Record> + Sync),
    ) -> BoxFuture<'a, Result<Vec<(OpId, Outcome)>, HistoryClosed>> {
        Box::pin(async move {
            let BatchCall { session, intended_ns, node, purpose, requests } = call;
            let recorder = &self.recorder;
            let at_ns = self.recorder.now_ns();
            let mut sent: Vec<SentCall> = Vec::with_capacity(requests.len());
            for request in requests {
                let op = recorder.next_op();
                // The batch's number is the op id of its first request. Streams number their
                // batches above every op id, so batch numbers stay unique.
                let batch = sent.first().map_or(op, |first| first.op).0;
                recorder.record(Record::Invoke(Invoke {
                    op,
                    at_ns,
                    intended_ns,
                    session,
                    node,
                    purpose,
                    through_rest: false,
                    batch,
                    request: request.clone(),
                }))?;
                sent.push(SentCall { op, recorder, is_settled: false });
                beside(request, op, at_ns).map_or(Ok(()), |record| recorder.record(record))?;
            }
            let Some(first) = sent.first() else { return Ok(Vec::new()) };
            let outcomes = self.submit(node, first.op.0, requests).await;
            let at_ns = recorder.now_ns();
            let settle = |(sent, outcome): (SentCall, Outcome)| {
                let op = sent.op;
                sent.settle(at_ns, outcome.clone())?;
                self.note_failure(node, at_ns, &CallResult::Sent(op, outcome.clone()));
                Ok((op, outcome))
            };
            sent.into_iter().zip(outcomes).map(settle).collect()
        })
    }

    /// Returns one outcome for each request. `requests` must not be empty.
    async fn submit(&self, node: u16, batch_id: u64, requests: &[Request]) -> Vec<Outcome> {
        let mut client = self.node(node).unary_for(&requests[0]).for_command(&requests[0]);
        let batch = SubmitBatchRequest {
            batch_id,
            commands: requests.iter().map(convert::command).collect(),
        };
        let failure = match tokio::time::timeout(limits::BATCH_TIMEOUT, client.submit_batch(batch))
            .await
        {
            Ok(Ok(response)) => {
                let mut results = response.into_inner().results.into_iter();
                let got = results.len();
                let wanted = requests.len();
                if got != wanted {
                    self.late_responses.record_violation(format!(
                        "node {node}: batch {batch_id} got {got} results for {wanted} commands"
                    ));
                }
                return requests.iter().map(|_| outcome(results.next(), &self.receipts)).collect();
            }
            Ok(Err(status)) => outcome_of_status(&status, false),
            Err(_) => Outcome::Unknown {
                why: format!("no answer within {} ms", limits::BATCH_TIMEOUT.as_millis()).into(),
            },
        };
        vec![failure; requests.len()]
    }
}
