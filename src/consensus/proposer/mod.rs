//! The write path: coalesces queued requests into a log entry, proposes it or forwards it to the
//! leader, and retries while the outcome is unknown.
//!
//! Commands are idempotent by their natural id, so a batch with an unknown outcome (the entry was
//! discarded, or the connection or the leader was lost) is proposed again until the deadline. A
//! request that was certainly never proposed then ends as *retry*, and any other as *unknown*. The
//! proposer never produces *refused*.
//!
//! One task forms the batches, in the order given by the priority queue, and a short-lived task per
//! batch awaits its outcome. A request's commands are never split, so they take effect in one
//! entry. A forwarded batch is from one lane, because the leader sheds load by class. Requests from
//! a peer are never forwarded again.

pub(super) mod batcher;
pub(super) mod forward_timeout;
pub(super) mod in_flight;
mod pacer;
mod planted;
pub(super) mod priority_queue;
pub(super) mod raft_target;
pub(super) mod request;
pub(super) mod target;

use std::sync::Arc;
use std::time::Duration;

use batcher::{Batcher, Dequeued};
use forward_timeout::ForwardTimeout;
use in_flight::{InFlightBatch, LeaderTerm};
use openraft::async_runtime::Select2;
use openraft::type_config::TypeConfigExt;
use openraft::{AsyncRuntime, Instant};
use parking_lot::{Mutex, MutexGuard};
use priority_queue::StreamOrder;
use request::{
    Request, RequestBatch, RequestSource, RequestState, SubmitResult, count_outcome,
    is_transient_refusal,
};
use stampede_base::trace::{Phase, Spans};
use stampede_domain::{Command, Reply};
use target::{Attempt, Target};
use tokio::sync::{Notify, Semaphore, oneshot};

use super::admission::{PriorityClass, main_portal};
use super::api::{RetryReason, SubmitError, Submitted, UnknownReason};
use super::metrics::{Counter, Metrics};
use super::types::TypeConfig;
use crate::limits;

pub(super) struct Proposer<RT: AsyncRuntime, T> {
    target: T,
    queue: Mutex<Batcher<RT>>,
    changed: Notify,
    /// Aborts all waiting requests, for example when this node is isolated.
    aborted: Notify,
    metrics: Arc<Metrics>,
    /// The commands that got a reply, without those that a peer forwarded.
    pub(super) own_commands_answered: Counter,
    /// Permits for waiting reads. With none left, reads are being shed.
    reads: Arc<Semaphore>,
    entries_in_flight_max: usize,
    /// Timeout for forwarding to the leader, per lane.
    forward_timeouts: [ForwardTimeout; PriorityClass::ALL.len()],
}

impl<RT: AsyncRuntime, T: Target<RT>> Proposer<RT, T> {
    /// `reads` is the read path's semaphore; the proposer only observes it.
    pub(super) fn start(
        target: T,
        metrics: Arc<Metrics>,
        reads: Arc<Semaphore>,
        entries_in_flight_max: usize,
    ) -> Arc<Self> {
        let changed = Notify::new();
        let aborted = Notify::new();
        let queue = Mutex::new(Batcher::new());
        let proposer = Arc::new(Self {
            target,
            queue,
            changed,
            aborted,
            metrics,
            own_commands_answered: Counter::default(),
            reads,
            entries_in_flight_max,
            forward_timeouts: Default::default(),
        });
        drop(TypeConfig::<RT>::spawn(proposer.clone().run()));
        proposer
    }

    pub(super) fn leads(&self) -> bool {
        self.target.cluster().my_term().is_some()
    }

    fn queue(&self) -> MutexGuard<'_, Batcher<RT>> {
        self.queue.lock()
    }

    /// Submits a request and awaits its result. It is queued when the future is first polled.
    pub(super) async fn submit(
        &self,
        commands: Vec<Command>,
        within: Duration,
        sender: RequestSource<'_>,
    ) -> SubmitResult {
        let from_peer = matches!(sender, RequestSource::Peer);
        // Classify a peer's batch by its contents, not by what the peer claims.
        let class = if from_peer {
            PriorityClass::for_forwarded(&commands)
        } else {
            PriorityClass::for_commands(&commands)
        };
        let spans = Spans::current();
        spans.begin(Phase::Queue);
        let answer = self.enqueue_and_wait(commands, class, within, sender, spans.clone()).await;
        spans.end_phase();
        count_outcome(&self.metrics, &answer);
        // Do not count forwarded requests here, because the follower counts them itself.
        if let (Ok(submitted), false) = (&answer, from_peer) {
            self.own_commands_answered.add(submitted.replies.len());
        }
        if let (Err(SubmitError::Retry { reason, .. }), false) = (&answer, from_peer) {
            match reason {
                RetryReason::Overloaded => self.metrics.shed.of(class).add(1),
                RetryReason::NotInTime => self.metrics.not_in_time.of(class).add(1),
                RetryReason::NoLeader
                | RetryReason::LeaderUnreachable
                | RetryReason::Draining
                | RetryReason::DiskLow
                | RetryReason::LedgerDiffers
                | RetryReason::NotFinalized
                | RetryReason::CatchingUp => {}
            }
        }
        answer
    }

    async fn enqueue_and_wait(
        &self,
        commands: Vec<Command>,
        class: PriorityClass,
        within: Duration,
        sender: RequestSource<'_>,
        spans: Spans,
    ) -> SubmitResult {
        let queued_at = TypeConfig::<RT>::now();
        let deadline = queued_at + within;
        let progress = RequestState::queued();
        let (responder, answered) = oneshot::channel();
        let count = commands.len();
        let from_peer = matches!(sender, RequestSource::Peer);
        let request = Request {
            portal: main_portal(&commands, from_peer),
            commands,
            count,
            class,
            slot: None,
            arrival: 0,
            queued_at,
            deadline,
            progress: progress.clone(),
            may_have_taken_effect: false,
            from_peer,
            spans,
            responder,
        };
        let stream = if let RequestSource::Stream(stream) = sender { Some(stream) } else { None };
        // Subscribe before queueing, so that no abort is missed.
        let aborted = self.aborted.notified();
        if let Err(reason) = self.enqueue(request, stream) {
            return Err(self.retry(reason));
        }
        self.changed.notify_one();
        let (why_not_done, unknown) = match TypeConfig::<RT>::timeout_at(
            deadline,
            TypeConfig::<RT>::select2(answered, aborted),
        )
        .await
        {
            Ok(Select2::First(Ok(answer))) => return answer,
            Ok(Select2::First(Err(_))) => {
                return Err(SubmitError::Stopped("the proposer has stopped".into()));
            }
            Ok(Select2::Second(())) => (RetryReason::NoLeader, UnknownReason::LeaderChanged),
            Err(_) => (self.expiry_reason(), UnknownReason::Deadline),
        };
        let answer = match progress.give_up() {
            true => Err(self.retry(why_not_done)),
            false => Err(self.unknown(unknown)),
        };
        self.drop_expired();
        answer
    }

    pub(super) fn has_waiters(&self) -> bool {
        let queue = self.queue();
        !queue.lanes.is_empty() || queue.in_flight_batches.count() > 0
    }

    /// Fails every waiting request: as *retry* if it was never proposed, otherwise as *unknown*.
    pub(super) fn abort_waiters(&self) {
        self.aborted.notify_waiters();
    }

    fn enqueue(
        &self,
        request: Request<RT>,
        stream: Option<&StreamOrder>,
    ) -> Result<(), RetryReason> {
        let reads_are_shed = self.reads.available_permits() == 0;
        let mut queue = self.queue();
        queue.admit(request, stream, reads_are_shed)?;
        self.metrics.queued_commands.set(queue.lanes.waiting());
        Ok(())
    }

    /// Removes expired requests. Without a leader, no batch is formed that would remove them.
    fn drop_expired(&self) {
        let now = TypeConfig::<RT>::now();
        let expired = {
            let mut queue = self.queue();
            // Rate-limit the scan, so that many simultaneous expiries do not each trigger one.
            if queue.swept_at.is_some_and(|at| now < at + limits::PROPOSE_RETRY_DELAY) {
                return;
            }
            queue.swept_at = Some(now);
            // Scan the whole queue, because deadlines are not ordered. Drop aborted requests too.
            let expired = queue
                .lanes
                .remove_where(|request| request.deadline <= now || request.progress.is_given_up());
            self.metrics.queued_commands.set(queue.lanes.waiting());
            expired
        };
        self.fail_expired(expired);
    }

    fn fail_expired(&self, expired: impl IntoIterator<Item = Request<RT>>) {
        for request in expired {
            let error = match request.may_have_taken_effect {
                true => self.unknown(UnknownReason::Deadline),
                false => self.retry(self.expiry_reason()),
            };
            request.respond(Err(error));
            // The next request of its stream may now be eligible.
            self.changed.notify_one();
        }
    }

    /// The reason to report for a request that expired before it was proposed. With a working
    /// leader, it simply waited behind other requests.
    fn expiry_reason(&self) -> RetryReason {
        let last_failure = self.queue().last_failure;
        let cluster = self.target.cluster();
        let Some(current) = cluster.current() else { return RetryReason::NoLeader };
        match last_failure {
            // Report the last failure only if it happened under the current leader. Never report
            // `Overloaded`, because this request was admitted.
            Some((reason, leader_term))
                if leader_term == current && reason != RetryReason::Overloaded =>
            {
                reason
            }
            _ if cluster.is_me(current.0) && !self.target.has_quorum_contact() => {
                RetryReason::NoLeader
            }
            _ => RetryReason::NotInTime,
        }
    }

    fn retry(&self, reason: RetryReason) -> SubmitError {
        SubmitError::Retry { leader: self.target.cluster().leader_hint(reason), reason }
    }

    fn unknown(&self, reason: UnknownReason) -> SubmitError {
        SubmitError::Unknown { leader: self.target.cluster().leader(), reason }
    }

    /// Stops forming batches and fails the queued requests. Batches in flight finish by themselves.
    pub(super) fn stop(&self, reason: &str) {
        let requests = {
            let mut queue = self.queue();
            queue.stopped = Some(reason.to_owned());
            queue.lanes.remove_where(|_| true)
        };
        self.metrics.queued_commands.set(Default::default());
        for request in requests {
            let error = match request.may_have_taken_effect {
                true => SubmitError::Stopped(reason.to_owned()),
                false => self.retry(RetryReason::Draining),
            };
            request.respond(Err(error));
        }
        self.changed.notify_one();
    }

    async fn run(self: Arc<Self>) {
        let mut cluster = self.target.cluster();
        loop {
            if self.queue().stopped.is_some() {
                return;
            }
            let batch = match cluster.current() {
                Some(leader_term) => self.form_batch(leader_term, cluster.is_me(leader_term.0)),
                None => {
                    self.reject_peer_requests();
                    None
                }
            };
            if let Some((batch, in_flight)) = batch {
                self.send(batch, in_flight).await;
                continue;
            }
            let paused_until = self.queue().paused_until;
            let changed = match paused_until {
                None => TypeConfig::<RT>::select2(cluster.changed(), self.changed.notified()).await,
                Some(until) => {
                    TypeConfig::<RT>::select2(
                        cluster.changed(),
                        TypeConfig::<RT>::sleep_until(until),
                    )
                    .await
                }
            };
            // Clear the pause only if this task has just slept for it. An attempt that sets a new
            // pause also wakes this task, and that pause must stay.
            if paused_until.is_some() {
                self.queue().paused_until = None;
            }
            if let Select2::First(false) = changed {
                self.stop("consensus has stopped");
                return;
            }
        }
    }

    /// Spawns an attempt, and returns when the next batch may be sent.
    async fn send(self: &Arc<Self>, batch: RequestBatch<RT>, in_flight: InFlightBatch) {
        let (sent, was_sent) = oneshot::channel();
        drop(TypeConfig::<RT>::spawn(self.clone().attempt(batch, in_flight, sent)));
        if in_flight.has_stream_requests {
            // The sender is dropped once the batch has been sent, or never will be.
            let _ = was_sent.await;
        }
    }

    /// Forms the next batch, if a request is eligible and the in-flight limit allows it.
    fn form_batch(
        &self,
        leader_term: LeaderTerm,
        is_local: bool,
    ) -> Option<(RequestBatch<RT>, InFlightBatch)> {
        if !is_local {
            self.reject_peer_requests();
        }
        let mut queue = self.queue();
        let waited = |waited| self.metrics.queue_us.record_us(waited);
        let Dequeued { batch, in_flight, expired } =
            queue.next_batch(leader_term, is_local, self.entries_in_flight_max, waited);
        self.metrics.queued_commands.set(queue.lanes.waiting());
        self.metrics.entries_in_flight.set(queue.in_flight_batches.count());
        drop(queue);
        self.fail_expired(expired);
        let in_flight = in_flight?;
        self.metrics.batch_commands.record(batch.commands as u64);
        Some((batch, in_flight))
    }

    /// Rejects the peers' requests instead of forwarding them: each peer finds the leader itself.
    fn reject_peer_requests(&self) {
        let rejected = {
            let mut queue = self.queue();
            if !queue.lanes.has_peer_requests() {
                return;
            }
            queue.lanes.remove_where(|request| request.from_peer)
        };
        for request in rejected {
            let error = match request.may_have_taken_effect || !request.progress.give_up() {
                true => self.unknown(UnknownReason::LeaderChanged),
                false => self.retry(RetryReason::NoLeader),
            };
            request.respond(Err(error));
        }
    }

    async fn attempt(
        self: Arc<Self>,
        mut batch: RequestBatch<RT>,
        in_flight: InFlightBatch,
        sent: oneshot::Sender<()>,
    ) {
        let started = TypeConfig::<RT>::now();
        let (leader, term) = in_flight.leader_term;
        let spans = batch.spans();
        let attempt = if in_flight.is_local {
            spans.begin(Phase::Commit);
            self.metrics.entries_proposed.add(1);
            let commands = batch.take_commands();
            let (attempt, returned) = self.target.propose(term, commands, spans, sent).await;
            batch.restore_commands(returned);
            attempt
        } else {
            // A stream has only one forwarded batch in flight, so the send order does not matter.
            drop(sent);
            spans.begin(Phase::Forward);
            self.metrics.batches_forwarded.add(1);
            let commands = batch.take_commands();
            let within = batch
                .latest_deadline()
                .map_or(Duration::ZERO, |at| at.saturating_duration_since(started));
            let forward_timeout = &self.forward_timeouts[in_flight.lane as usize];
            let timeout = forward_timeout.timeout();
            let attempt =
                self.target.forward(leader, term, &commands, &spans, within.min(timeout)).await;
            // The leader gives up and responds up to `CALL_DEADLINE_RESERVE` before the timeout.
            // Count such a response as a timeout too.
            let timed_out = started.elapsed() + limits::CALL_DEADLINE_RESERVE >= timeout;
            match &attempt {
                Attempt::Done { .. } => forward_timeout.record_response(started.elapsed()),
                Attempt::Unknown | Attempt::NotDone(RetryReason::NotInTime) if timed_out => {
                    forward_timeout.record_timeout(timeout)
                }
                _ => {}
            }
            batch.restore_commands(Some(commands));
            attempt
        };
        self.metrics.commit_us.record_us(started.elapsed());
        self.handle_outcome(batch, attempt, in_flight);
        self.changed.notify_one();
    }

    fn handle_outcome(&self, batch: RequestBatch<RT>, attempt: Attempt, in_flight: InFlightBatch) {
        match attempt {
            Attempt::Done { term, replies } if replies.len() == batch.commands => {
                let mut replies = replies.into_iter();
                for request in batch.requests {
                    let replies: Vec<Reply> = replies.by_ref().take(request.count).collect();
                    let answer = match request.may_have_taken_effect
                        && replies.iter().any(is_transient_refusal)
                    {
                        true => Err(self.unknown(UnknownReason::LeaderChanged)),
                        false => Ok(Submitted { term, replies }),
                    };
                    request.respond(answer);
                }
                self.finish_batch(in_flight, |queue| queue.last_failure = None);
            }
            Attempt::Done { replies, .. } => {
                let mismatch =
                    format!("{} commands received {} replies", batch.commands, replies.len());
                self.fail_all(batch, &mismatch, in_flight);
            }
            Attempt::Stopped(reason) => self.fail_all(batch, &reason, in_flight),
            Attempt::NotDone(RetryReason::Overloaded) => self.shed(batch, in_flight),
            Attempt::NotDone(reason) => self.requeue(batch.requests, Some(reason), in_flight),
            Attempt::Unknown => self.requeue(batch.requests, None, in_flight),
        }
    }

    fn fail_all(&self, batch: RequestBatch<RT>, stopped: &str, in_flight: InFlightBatch) {
        self.finish_batch(in_flight, |_| ());
        for request in batch.requests {
            request.respond(Err(SubmitError::Stopped(stopped.to_owned())));
        }
    }

    /// Rejects the requests of a batch that the leader shed. With retries, the node that sends most
    /// often would get the most capacity. So a request is retried only if an earlier attempt may
    /// have taken effect.
    fn shed(&self, batch: RequestBatch<RT>, in_flight: InFlightBatch) {
        let (unknown, not_done): (Vec<_>, Vec<_>) =
            batch.requests.into_iter().partition(|request| request.may_have_taken_effect);
        for request in not_done {
            request.respond(Err(self.retry(RetryReason::Overloaded)));
        }
        if unknown.is_empty() {
            self.finish_batch(in_flight, |_| ());
        } else {
            self.requeue(unknown, Some(RetryReason::Overloaded), in_flight);
        }
    }

    /// Re-queues requests in their original order. `not_done` is set if the attempt had no effect.
    fn requeue(
        &self,
        requests: Vec<Request<RT>>,
        not_done: Option<RetryReason>,
        in_flight: InFlightBatch,
    ) {
        // Retry with a new leader at once: a pause would dominate the cost of a leadership
        // transfer.
        let is_same_leader = self.target.cluster().current() == Some(in_flight.leader_term);
        let stopped = self.finish_batch(in_flight, |queue| {
            queue.in_flight_batches.record_failure(in_flight);
            // Check under the same lock as the push: a request queued after the stop would hang.
            if let Some(reason) = &queue.stopped {
                return Some((reason.clone(), requests));
            }
            for mut request in requests.into_iter().rev() {
                match not_done {
                    Some(_) if !request.may_have_taken_effect => request.progress.mark_queued(),
                    Some(_) => {}
                    None => request.may_have_taken_effect = true,
                }
                request.spans.begin(Phase::Queue);
                queue.lanes.requeue(request);
            }
            queue.last_failure =
                not_done.map(|reason| (reason, in_flight.leader_term)).or(queue.last_failure);
            if is_same_leader {
                queue.paused_until = Some(TypeConfig::<RT>::now() + limits::PROPOSE_RETRY_DELAY);
            }
            None
        });
        match stopped {
            // Respond outside the lock, because that wakes the waiting tasks.
            Some((reason, requests)) => {
                requests
                    .into_iter()
                    .for_each(|request| request.respond(Err(SubmitError::Stopped(reason.clone()))));
            }
            None if not_done.is_none() => self.metrics.batches_repeated.add(1),
            None => {}
        }
    }

    fn finish_batch<R>(
        &self,
        in_flight: InFlightBatch,
        with_queue: impl FnOnce(&mut Batcher<RT>) -> R,
    ) -> R {
        let mut queue = self.queue();
        queue.in_flight_batches.finish(in_flight);
        let result = with_queue(&mut queue);
        self.metrics.entries_in_flight.set(queue.in_flight_batches.count());
        self.metrics.queued_commands.set(queue.lanes.waiting());
        result
    }
}

#[cfg(test)]
mod tests;
