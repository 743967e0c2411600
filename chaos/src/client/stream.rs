//! A portal's stream to a node, which pipelines batches of many buyers' commands.
//!
//! One task owns the stream and everything sent on it, so each command gets exactly one outcome:
//! its response, or unknown if the response is late or the stream breaks. A command that finds the
//! stream down is not sent, and is not in the history. When the tool's certificates are replaced,
//! commands wait in the queue until the old stream has its responses and a new one is open.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use stampede_chaos_history::{HistoryClosed, OpId, Outcome, Record, Recorder, Return};
use stampede_chaos_network::Renewal;
use stampede_chaos_network::limits::CONNECT_DEADLINE;
use stampede_chaos_proto::v1::{
    CommandResult, SubmitBatchRequest, SubmitBatchResponse, command_result,
};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::{
    Call, CallResult, ExtraRecord, LateResponses, NodeAddress, Receipts, classify, convert,
    issuance_client, record_invoke,
};
use crate::limits;

/// Batches queued for the server.
const OUTBOUND_BATCHES_MAX: usize = 256;
/// Streams to one node.
const STREAMS_MAX: u64 = 2;

struct Submission {
    call: Call,
    beside: Option<ExtraRecord>,
    answer: oneshot::Sender<Result<CallResult, HistoryClosed>>,
}

/// A command that was sent and has no outcome yet.
struct PendingCommand {
    op: OpId,
    answer: oneshot::Sender<Result<CallResult, HistoryClosed>>,
}

pub(crate) struct Stream {
    queue: mpsc::Sender<Submission>,
}

impl Stream {
    /// `nth` numbers the streams to this node, from 0.
    pub(crate) fn open(
        address: &NodeAddress,
        nth: u64,
        recorder: Recorder,
        attempt_deadline: Duration,
        late_responses: Arc<LateResponses>,
        receipts: Arc<Receipts>,
    ) -> Self {
        let (queue, items) = mpsc::channel(limits::STREAM_QUEUE_MAX);
        let next_batch = (u64::from(address.node) * STREAMS_MAX + nth) << 40;
        let sender = Sender {
            recorder,
            attempt_deadline,
            late_responses,
            receipts,
            node: address.node,
            next_batch,
        };
        tokio::spawn(run(address.clone(), items, sender));
        Self { queue }
    }

    pub(crate) async fn submit(
        &self,
        call: Call,
        beside: Option<ExtraRecord>,
    ) -> Result<CallResult, HistoryClosed> {
        let (answer, outcome) = oneshot::channel();
        match self.queue.try_send(Submission { call, beside, answer }) {
            Ok(()) => outcome.await.unwrap_or(Err(HistoryClosed)),
            Err(mpsc::error::TrySendError::Full(_)) => Ok(CallResult::NotSent),
            Err(mpsc::error::TrySendError::Closed(_)) => Err(HistoryClosed),
        }
    }
}

/// Keeps a stream open during the drill. Returns when the history is closed or all submitters are
/// gone.
async fn run(address: NodeAddress, mut items: mpsc::Receiver<Submission>, mut sender: Sender) {
    let connect = || issuance_client(&address.client, &address.door);
    let mut renewal = Renewal::for_dialer(&address.door);
    let mut client = connect();
    let mut is_renewed = false;
    loop {
        if is_renewed || renewal.take() {
            client = connect();
        }
        // Allow more time to connect after a certificate renewal. The node has just responded, so a
        // slow handshake does not mean that it is down.
        let deadline =
            if std::mem::take(&mut is_renewed) { sender.attempt_deadline } else { Duration::ZERO };
        let (outbound, batches) = mpsc::channel(OUTBOUND_BATCHES_MAX);
        let opening = client.submit_stream(ReceiverStream::new(batches));
        let opened = tokio::time::timeout(deadline.max(CONNECT_DEADLINE), opening).await;
        if let Ok(Ok(inbound)) = opened {
            match serve(&mut items, outbound, inbound.into_inner(), &mut sender, &mut renewal).await
            {
                Ok(was_renewed) if !items.is_closed() => is_renewed = was_renewed,
                _ => return,
            }
        }
        if !is_renewed && !reject_while_down(&mut items).await {
            return;
        }
    }
}

/// Rejects submissions at once while the stream is down. Returns false when all submitters are
/// gone.
async fn reject_while_down(items: &mut mpsc::Receiver<Submission>) -> bool {
    let until = Instant::now() + limits::STREAM_REOPEN_PAUSE;
    loop {
        match tokio::time::timeout_at(until, items.recv()).await {
            // The caller may be gone.
            Ok(Some(item)) => drop(item.answer.send(Ok(CallResult::NotSent))),
            Ok(None) => return false,
            Err(_) => return true,
        }
    }
}

/// Returns whether the tool's certificates were replaced.
async fn serve(
    items: &mut mpsc::Receiver<Submission>,
    outbound: mpsc::Sender<SubmitBatchRequest>,
    mut inbound: Streaming<SubmitBatchResponse>,
    sender: &mut Sender,
    renewal: &mut Renewal,
) -> Result<bool, HistoryClosed> {
    let mut sent = SentBatches::default();
    let mut batch: Vec<Submission> = Vec::new();
    let mut send_at = None;
    let mut is_renewed = false;
    while !(is_renewed && batch.is_empty() && sent.waiting.is_empty()) {
        let next_deadline = sent.next_deadline();
        let next_forgotten = sent.next_forgotten();
        tokio::select! {
            biased;
            message = inbound.message() => match message {
                Ok(Some(response)) => sent.handle_response(response, sender)?,
                Ok(None) | Err(_) => break,
            },
            () = sleep_until_some(next_deadline) => sent.time_out_overdue(Instant::now(), sender)?,
            () = sleep_until_some(next_forgotten) => sent.forget_old(Instant::now()),
            () = sleep_until_some(send_at) => {
                send_at = None;
                if !sender.send(std::mem::take(&mut batch), &outbound, &mut sent)? { break }
            }
            () = renewal.wait() => is_renewed = true,
            item = items.recv(), if !is_renewed && sent.waiting.len() < limits::STREAM_BATCHES_IN_FLIGHT_MAX => match item {
                None => break,
                Some(item) => {
                    batch.push(item);
                    send_at = if batch.len() >= limits::STREAM_BATCH_MAX {
                        Some(Instant::now())
                    } else {
                        send_at.or_else(|| Some(Instant::now() + limits::STREAM_LINGER))
                    };
                }
            },
        }
    }
    for item in batch {
        drop(item.answer.send(Ok(CallResult::NotSent)));
    }
    sent.abandon_all("the stream broke", sender).map(|()| is_renewed)
}

async fn sleep_until_some(instant: Option<Instant>) {
    match instant {
        Some(instant) => tokio::time::sleep_until(instant).await,
        None => std::future::pending().await,
    }
}

struct Sender {
    recorder: Recorder,
    attempt_deadline: Duration,
    late_responses: Arc<LateResponses>,
    receipts: Arc<Receipts>,
    node: u16,
    /// Each stream has its own range, so that batch numbers are unique in a run.
    next_batch: u64,
}

impl Sender {
    /// Returns false, having sent nothing, if the stream is closed.
    fn send(
        &mut self,
        items: Vec<Submission>,
        outbound: &mpsc::Sender<SubmitBatchRequest>,
        sent: &mut SentBatches,
    ) -> Result<bool, HistoryClosed> {
        let Ok(permit) = outbound.try_reserve() else {
            let is_gone = outbound.is_closed();
            for item in items {
                drop(item.answer.send(Ok(CallResult::NotSent)));
            }
            return Ok(!is_gone);
        };
        self.next_batch += 1;
        let mut request = SubmitBatchRequest {
            batch_id: self.next_batch,
            commands: Vec::with_capacity(items.len()),
        };
        let mut waiting = Vec::with_capacity(items.len());
        for item in items {
            let op = self.recorder.next_op();
            record_invoke(&self.recorder, op, &item.call, self.next_batch, item.beside)?;
            request.commands.push(convert::command(&item.call.request));
            waiting.push(PendingCommand { op, answer: item.answer });
        }
        permit.send(request);
        sent.waiting.insert(self.next_batch, waiting);
        sent.deadlines.push_back((Instant::now() + self.attempt_deadline, self.next_batch));
        Ok(true)
    }

    fn record_late(&self, op: OpId, result: CommandResult) -> Result<(), HistoryClosed> {
        let late = Return {
            op,
            at_ns: self.recorder.now_ns(),
            outcome: outcome(Some(result), &self.receipts),
        };
        self.recorder.record(Record::LateReturn(late))
    }

    fn record_violation(&self, what: &str) {
        self.late_responses.record_violation(format!("node {}: {what}", self.node));
    }

    fn settle(&self, waiting: PendingCommand, outcome: Outcome) -> Result<(), HistoryClosed> {
        let record =
            Return { op: waiting.op, at_ns: self.recorder.now_ns(), outcome: outcome.clone() };
        self.recorder.record(Record::Return(record))?;
        drop(waiting.answer.send(Ok(CallResult::Sent(waiting.op, outcome))));
        Ok(())
    }
}

/// The batches sent on this stream.
#[derive(Default)]
struct SentBatches {
    /// Batches in flight.
    waiting: BTreeMap<u64, Vec<PendingCommand>>,
    /// The deadline of each batch, earliest first.
    deadlines: VecDeque<(Instant, u64)>,
    /// Batches that timed out, and batches that were answered within the last
    /// [`limits::LATE_RESPONSE_TIMEOUT`]. They are kept so that a late or second response can be
    /// recorded.
    settled: BTreeMap<u64, SettledBatch>,
    /// When to remove each batch from `settled`, earliest first.
    forget: VecDeque<(Instant, u64)>,
}

struct SettledBatch {
    ops: Vec<OpId>,
    is_answered: bool,
    /// Held while a late response is still expected.
    late_permit: Option<OwnedSemaphorePermit>,
}

impl SentBatches {
    fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.front().map(|(at, _)| *at)
    }

    fn next_forgotten(&self) -> Option<Instant> {
        self.forget.front().map(|(at, _)| *at)
    }

    fn settle(&mut self, batch: u64, settled: SettledBatch) {
        self.settled.insert(batch, settled);
        self.forget_later(batch);
    }

    fn forget_later(&mut self, batch: u64) {
        self.forget.push_back((Instant::now() + limits::LATE_RESPONSE_TIMEOUT, batch));
    }

    fn handle_response(
        &mut self,
        response: SubmitBatchResponse,
        sender: &Sender,
    ) -> Result<(), HistoryClosed> {
        let batch = response.batch_id;
        let mut results = response.results.into_iter();
        if let Some(waiting) = self.waiting.remove(&batch) {
            let ops = waiting.iter().map(|waiting| waiting.op).collect();
            for waiting in waiting {
                sender.settle(waiting, outcome(results.next(), &sender.receipts))?;
            }
            self.settle(batch, SettledBatch { ops, is_answered: true, late_permit: None });
        } else if let Some(settled) = self.settled.get_mut(&batch) {
            if settled.is_answered {
                sender.record_violation(&format!("batch {batch} got two responses"));
            }
            settled.is_answered = true;
            drop(settled.late_permit.take());
            for (op, result) in settled.ops.iter().zip(&mut results) {
                sender.record_late(*op, result)?;
            }
            self.forget_later(batch);
        } else {
            sender.record_violation(&format!(
                "response to batch {batch}, which was never sent or was answered long ago"
            ));
            return Ok(());
        }
        match results.count() {
            0 => {}
            more => sender.record_violation(&format!(
                "batch {batch} got {more} more results than it has commands"
            )),
        }
        Ok(())
    }

    fn time_out_overdue(&mut self, now: Instant, sender: &Sender) -> Result<(), HistoryClosed> {
        while let Some((_, batch)) = self.deadlines.front().copied().filter(|(at, _)| *at <= now) {
            self.deadlines.pop_front();
            let Some(overdue) = self.waiting.remove(&batch) else { continue };
            let ops = overdue.iter().map(|waiting| waiting.op).collect();
            self.settle(
                batch,
                SettledBatch {
                    ops,
                    is_answered: false,
                    late_permit: sender.late_responses.listeners.enter(),
                },
            );
            let why = format!("no answer within {} ms", sender.attempt_deadline.as_millis());
            for waiting in overdue {
                sender.settle(waiting, Outcome::Unknown { why: why.as_str().into() })?;
            }
        }
        Ok(())
    }

    fn forget_old(&mut self, now: Instant) {
        while let Some((_, batch)) = self.forget.front().copied().filter(|(at, _)| *at <= now) {
            self.forget.pop_front();
            match self.settled.get_mut(&batch) {
                // A batch can queue at its node for a whole outage. The run stops waiting for the
                // response, but still checks it if it comes.
                Some(settled) if !settled.is_answered => settled.late_permit = None,
                _ => drop(self.settled.remove(&batch)),
            }
        }
    }

    fn abandon_all(self, why: &str, sender: &Sender) -> Result<(), HistoryClosed> {
        for waiting in self.waiting.into_values().flatten() {
            sender.settle(waiting, Outcome::Unknown { why: why.into() })?;
        }
        Ok(())
    }
}

pub(crate) fn outcome(result: Option<CommandResult>, receipts: &Receipts) -> Outcome {
    match result.and_then(|result| result.result) {
        Some(command_result::Result::PlaceOrder(response)) => receipts.placed(response),
        Some(command_result::Result::RecordPayment(response)) => receipts.recorded(response),
        Some(command_result::Result::CancelOrder(response)) => receipts.cancelled(response),
        Some(command_result::Result::VoidOrder(response)) => receipts.voided(response),
        Some(command_result::Result::StampDocument(response)) => receipts.stamped(response),
        Some(command_result::Result::StampFromAccount(response)) => receipts.stamp_used(response),
        Some(command_result::Result::Error(error)) => classify::outcome_of_command(&error),
        None => Outcome::Unknown {
            why: "the batch was answered without a result for this command".into(),
        },
    }
}

#[cfg(test)]
mod tests {

    use parking_lot::Mutex;
    use stampede_chaos_history::{HistoryReader, HistoryWriter, Request, RunClock};
    use stampede_chaos_util::task_group::TaskGroup;

    use super::*;
    use crate::Transport;
    use crate::tests::test_call;

    /// A stream that sent one batch of two commands, and its history.
    struct Fixture {
        sender: Sender,
        sent: SentBatches,
        batch: u64,
        writer: HistoryWriter,
        folder: tempfile::TempDir,
        outbound: mpsc::Receiver<SubmitBatchRequest>,
    }

    fn one_batch_sent(attempt_deadline: Duration) -> Fixture {
        let folder = tempfile::tempdir().unwrap();
        let (writer, recorder) =
            HistoryWriter::create(&folder.path().join("history.bin"), RunClock::start()).unwrap();
        let late_responses =
            Arc::new(LateResponses { listeners: TaskGroup::new(8), violations: Mutex::default() });
        let mut sender = Sender {
            recorder,
            attempt_deadline,
            late_responses,
            receipts: Arc::default(),
            node: 2,
            next_batch: 0,
        };
        let (outbound_sender, outbound) = mpsc::channel(1);
        let mut sent = SentBatches::default();
        let item = |order: u8| Submission {
            call: Call {
                node: 2,
                ..test_call(Request::CancelOrder { order: [order; 16] }, Transport::Stream)
            },
            beside: None,
            answer: oneshot::channel().0,
        };
        assert_eq!(sender.send(vec![item(1), item(2)], &outbound_sender, &mut sent), Ok(true));
        Fixture { sender, sent, batch: 1, writer, folder, outbound }
    }

    impl Fixture {
        fn answer(&mut self, batch_id: u64, results: usize) {
            let response =
                SubmitBatchResponse { batch_id, results: vec![CommandResult::default(); results] };
            self.sent.handle_response(response, &self.sender).unwrap();
        }

        fn oddities(&self) -> Vec<String> {
            self.sender.late_responses.violations.lock().clone()
        }

        /// The numbers of recorded responses and late responses.
        fn answers(self) -> (usize, usize) {
            let Self { sender, writer, folder, outbound, sent, .. } = self;
            drop((sender, outbound, sent));
            writer.finish().unwrap();
            let records: Vec<Record> = HistoryReader::open(&folder.path().join("history.bin"))
                .unwrap()
                .collect::<Result<_, _>>()
                .unwrap();
            let count =
                |is: fn(&Record) -> bool| records.iter().filter(|record| is(record)).count();
            (
                count(|record| matches!(record, Record::Return(_))),
                count(|record| matches!(record, Record::LateReturn(_))),
            )
        }
    }

    #[tokio::test]
    async fn second_response_is_recorded_and_violates_protocol() {
        let mut fixture = one_batch_sent(Duration::from_secs(1));
        fixture.answer(fixture.batch, 2);
        assert!(fixture.oddities().is_empty());
        fixture.answer(fixture.batch, 2);
        assert_eq!(fixture.oddities(), ["node 2: batch 1 got two responses"]);
        assert_eq!(fixture.answers(), (2, 2));
    }

    #[tokio::test]
    async fn extra_results_and_unknown_batches_violate_protocol() {
        let mut fixture = one_batch_sent(Duration::from_secs(1));
        fixture.answer(fixture.batch, 3);
        fixture.answer(77, 1);
        let expected = ["1 more results than it has commands", "response to batch 77"];
        let oddities = fixture.oddities();
        assert!(
            oddities.iter().zip(expected).all(|(oddity, part)| oddity.contains(part)),
            "{oddities:?}"
        );
        assert_eq!(oddities.len(), 2);
    }

    #[tokio::test]
    async fn timed_out_batch_is_remembered_until_its_response_comes() {
        let mut fixture = one_batch_sent(Duration::ZERO);
        fixture.sent.time_out_overdue(Instant::now(), &fixture.sender).unwrap();
        assert!(fixture.sent.settled[&fixture.batch].late_permit.is_some());

        fixture.sent.forget_old(fixture.sent.next_forgotten().unwrap());
        assert!(fixture.sent.settled[&fixture.batch].late_permit.is_none());
        assert!(fixture.sent.next_deadline().is_none());
        fixture.sender.late_responses.listeners.wait_empty().await;

        fixture.answer(fixture.batch, 2);
        assert!(fixture.oddities().is_empty());
        fixture.sent.forget_old(fixture.sent.next_forgotten().unwrap());
        assert!(fixture.sent.settled.is_empty());
        assert_eq!(fixture.answers(), (2, 2));
    }

    #[tokio::test]
    async fn late_response_is_recorded_without_violation() {
        let mut fixture = one_batch_sent(Duration::ZERO);
        fixture.sent.time_out_overdue(Instant::now(), &fixture.sender).unwrap();
        fixture.answer(fixture.batch, 2);
        assert!(fixture.oddities().is_empty());
        fixture.sender.late_responses.listeners.wait_empty().await;
        assert_eq!(fixture.answers(), (2, 2));
    }
}
