//! Batches of commands, in one call or on a stream.

use std::time::{Duration, Instant};

use stampede_consensus::{StreamOrder, Submitted};
use stampede_domain::Command;
use stampede_net::errors::Failure;
use stampede_net::security::Rights;
use stampede_proto::v1;
use stampede_proto::v1::command_result::Result as CommandResponse;

use super::Issuance;
use super::new_ids::BrokenRule;
use super::outcomes::BatchReport;
use crate::admission::sharer::Sharer;
use crate::handler::{CodeBudget, unexpected_reply};
use crate::ledger_node::LedgerNode;
use crate::wire::{self, validate};

/// A validated batch. Each item is either a command to propose or the error that rejects it.
pub(super) struct CheckedBatch {
    batch_id: u64,
    commands: Vec<Result<Command, Failure>>,
    deadline: Instant,
    report: BatchReport,
}

impl<N: LedgerNode> Issuance<N> {
    /// Validates a batch, which may need a read of the ledger. To keep its batches in order, a
    /// stream must await this before it takes the next batch.
    pub(super) async fn check_batch(
        &self,
        batch: v1::SubmitBatchRequest,
        rights: &Rights,
        report: BatchReport,
        within: Duration,
    ) -> CheckedBatch {
        let deadline = Instant::now() + within;
        let check = |(index, command)| rights.attribute(validate::batch_command(index, command)?);
        let mut commands: Vec<_> = batch.commands.iter().enumerate().map(check).collect();
        let broken_rule = |(index, command): (usize, &Result<Command, _>)| {
            Some((index, BrokenRule::find(command.as_ref().ok()?, rights)?))
        };
        let (indexes, broken_rules): (Vec<_>, Vec<_>) =
            commands.iter().enumerate().filter_map(broken_rule).unzip();
        match self.excuse_known_ids(broken_rules, deadline).await {
            Ok(resolved) => {
                for (index, bad) in indexes.into_iter().zip(resolved) {
                    let Some(bad) = bad else { continue };
                    commands[index] = Err(bad.in_batch(index, &batch.commands[index]));
                }
            }
            Err(failure) => {
                indexes.into_iter().for_each(|index| commands[index] = Err(failure.clone()))
            }
        }

        report.received(&batch.commands);
        for (command, checked) in batch.commands.iter().zip(&commands) {
            if let Err(failure) = checked {
                report.rejected(command, failure);
            }
        }
        CheckedBatch { batch_id: batch.batch_id, commands, deadline, report }
    }

    /// Submits a batch. `results[i]` is the result of `commands[i]`, whatever happens to the
    /// others. `stream` is the stream that it arrived on, if any. The batch is enqueued when the
    /// future is first polled.
    pub(super) async fn execute_batch(
        &self,
        batch: CheckedBatch,
        rights: &Rights,
        sharer: Sharer,
        stream: Option<&StreamOrder>,
    ) -> v1::SubmitBatchResponse {
        let deadline = batch.deadline;
        let within = batch.deadline.saturating_duration_since(Instant::now());
        let mut commands = Vec::with_capacity(batch.commands.len());
        let bad: Vec<_> = batch
            .commands
            .into_iter()
            .map(|checked| checked.map(|command| commands.push(command)).err())
            .collect();
        let submitted = if commands.is_empty() {
            Ok(Submitted { term: 0, replies: Vec::new() })
        } else {
            self.handler.submit_from(sharer, stream, commands.clone(), within).await
        };
        let executed: Vec<_> = (submitted.iter())
            .flat_map(|submitted| submitted.replies.iter().map(|reply| (reply, submitted.term)))
            .zip(&commands)
            .map(|((reply, term), command)| {
                (command, wire::receipt(reply.place, reply.replayed, term), &reply.outcome)
            })
            .collect();
        let states = self.handler.present_states(&executed, rights, deadline).await;
        let records = self.call_records(&executed, rights, deadline).await;
        let mut states = states.into_iter().enumerate();
        let mut budget = CodeBudget::per_response(rights);
        let mut report = batch.report;
        let mut unreported = commands.iter().enumerate();
        let mut results = Vec::with_capacity(bad.len());
        for bad in bad {
            let command = if bad.is_none() { unreported.next() } else { None };
            let answer = match (bad, &submitted) {
                (Some(bad), _) => Err(bad),
                (None, Err(failure)) => Err(failure.clone()),
                (None, Ok(_)) => match states.next() {
                    Some((position, Ok(present))) => {
                        let executed = executed[position];
                        let records = records.get(position);
                        self.command_response(executed, present, records, deadline, &mut budget)
                            .await
                    }
                    Some((_, Err(failure))) => Err(failure),
                    None => Err(unexpected_reply()),
                },
            };
            if let Some((position, command)) = command {
                let reply = executed.get(position).map(|&(_, receipt, outcome)| (receipt, outcome));
                report.submitted(command, reply, answer.as_ref().err());
            }

            let answer =
                answer.unwrap_or_else(|failure| CommandResponse::Error(failure.command_error()));
            results.push(v1::CommandResult { result: Some(answer) });
        }
        v1::SubmitBatchResponse { batch_id: batch.batch_id, results }
    }
}
