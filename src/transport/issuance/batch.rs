//! Batches of commands, in one call or on a stream.

use std::time::{Duration, Instant};

use crate::consensus::{StreamOrder, Submitted};
use crate::proto::v1;
use crate::proto::v1::command_result::Result as CommandResponse;
use crate::transport::errors::Failure;
use crate::transport::handler::{CodeBudget, Handler, unexpected_reply};
use crate::transport::ledger_node::LedgerNode;
use crate::transport::security::Rights;
use crate::transport::wire::{self, validate};

impl<N: LedgerNode> Handler<N> {
    /// Submits a batch. `results[i]` is the result of `commands[i]`, whatever happens to the
    /// others. `stream` is the stream that it arrived on, if any. The batch is enqueued when the
    /// future is first polled.
    pub(in crate::transport) async fn submit_batch(
        &self,
        batch: v1::SubmitBatchRequest,
        rights: &Rights,
        stream: Option<&StreamOrder>,
        within: Duration,
    ) -> v1::SubmitBatchResponse {
        let deadline = Instant::now() + within;
        let mut commands = Vec::with_capacity(batch.commands.len());
        let bad: Vec<Option<Failure>> = (batch.commands.iter().enumerate())
            .map(|(index, command)| rights.attribute(validate::batch_command(index, command)?))
            .map(|checked| checked.map(|command| commands.push(command)).err())
            .collect();
        let submitted = if commands.is_empty() {
            Ok(Submitted { term: 0, replies: Vec::new() })
        } else {
            self.submit_from(stream, commands.clone(), within).await
        };
        let (term, mut replies) = match &submitted {
            Ok(submitted) => (submitted.term, submitted.replies.iter().zip(&commands)),
            Err(_) => (0, [].iter().zip(&commands)),
        };
        let mut budget = CodeBudget::per_response(rights);
        let mut results = Vec::with_capacity(bad.len());
        for bad in bad {
            let answer = match (bad, &submitted) {
                (Some(bad), _) => Err(bad),
                (None, Err(failure)) => Err(failure.clone()),
                (None, Ok(_)) => match replies.next() {
                    Some((reply, command)) => {
                        let receipt = wire::receipt(reply.place, reply.replayed, term);
                        self.command_response(command, receipt, reply.outcome.clone(), deadline, &mut budget).await
                    }
                    None => Err(unexpected_reply()),
                },
            };
            let answer = answer.unwrap_or_else(|failure| CommandResponse::Error(failure.command_error()));
            results.push(v1::CommandResult { result: Some(answer) });
        }
        v1::SubmitBatchResponse { batch_id: batch.batch_id, results }
    }
}
