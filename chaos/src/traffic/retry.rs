//! Retries with backoff: a request is sent to each node in turn until its outcome is known.
//!
//! A call that timed out may still be waiting in a node, so its retry adds to the load that delayed
//! it. A retry budget keeps such retries from sustaining an overload.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use stampede_chaos_client::{Call, CallResult, ExtraRecord, Transport};
use stampede_chaos_history::balancer::ANY_NODE;
use stampede_chaos_history::{HistoryClosed, Outcome, Purpose, Request};
use stampede_chaos_scenario::limits::ATTEMPTS_MAX;
use stampede_chaos_scenario::{Clients, Scenario};
use tokio::sync::Semaphore;

use super::Workload;
use super::restore::ClientRecords;
use crate::{limits, operator};

pub(crate) const UNARY: Transport = Transport::Unary { deadline_on_wire: false };

/// A backoff of this length or more is skipped if only a minority of nodes seems to be down.
/// Waiting would use up much of the recovery time that V14 allows.
const LONG_BACKOFF: Duration = Duration::from_millis(500);

/// A request, and how to send it.
#[derive(Debug, Clone)]
pub(crate) struct RetryableCall {
    pub session: u32,
    /// Latency counts from here, over all attempts.
    pub intended_ns: u64,
    pub purpose: Purpose,
    pub request: Request,
    /// The index of the node that gets the first attempt. Each retry goes to the next node.
    pub first_node: usize,
    pub way: Transport,
    /// Whether its retries bypass the retry budget. Otherwise each step of a recovery would wait
    /// behind all the buyers who are retrying after the outage. The caller must limit its
    /// concurrent urgent calls.
    pub is_urgent: bool,
}

impl Workload {
    /// A unary call that is due now. Its session chooses the first node, which spreads the load.
    pub(crate) fn call(&self, session: u32, purpose: Purpose, request: Request) -> RetryableCall {
        let intended_ns = self.now_ns();
        let first_node = session as usize;
        RetryableCall {
            session,
            intended_ns,
            purpose,
            request,
            first_node,
            way: UNARY,
            is_urgent: false,
        }
    }

    /// Retries until the outcome is known. Returns `None` if the buyer gives up first.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub(crate) async fn until_known(
        &self,
        retryable: RetryableCall,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let nodes = self.client.node_ids().collect();
        self.retry_until(retryable, nodes, self.clients.attempts_max, is_known).await
    }

    /// Like [`Self::until_known`], but every attempt goes to the first node, so that another node
    /// cannot hide its failure. It gives up after `within`, and ignores the buyers' limit on
    /// attempts.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub(crate) async fn until_known_there(
        &self,
        retryable: RetryableCall,
        within: Duration,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let nodes: Vec<u16> = self.client.node_ids().collect();
        let first = nodes[retryable.first_node % nodes.len()];
        let attempts = self.retry_until(retryable, vec![first], ATTEMPTS_MAX, is_known);
        tokio::time::timeout(within, attempts).await.unwrap_or(Ok(None))
    }

    /// Like [`Self::until_known`], but as a stock client: with one address, and no retry budget.
    pub(crate) async fn until_known_through_balancer(
        &self,
        retryable: RetryableCall,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let urgent = RetryableCall { is_urgent: true, ..retryable };
        self.retry_until(urgent, vec![ANY_NODE], self.clients.attempts_max, is_known).await
    }

    /// Like [`Self::until_known`], but it gives up after the first attempt.
    pub(crate) async fn try_once(
        &self,
        retryable: RetryableCall,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        self.retry_until(retryable, self.client.node_ids().collect(), 1, is_known).await
    }

    /// Like [`Self::until_known`], but *not done* is final too.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub(crate) async fn until_answered(
        &self,
        retryable: RetryableCall,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let is_answered = |outcome: &Outcome| !matches!(outcome, Outcome::Unknown { .. });
        let nodes = self.client.node_ids().collect();
        self.retry_until(retryable, nodes, self.clients.attempts_max, is_answered).await
    }

    /// Like [`Self::until_known`], but it never gives up.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub(crate) async fn until_final(
        &self,
        retryable: RetryableCall,
    ) -> Result<Outcome, HistoryClosed> {
        let is_mistake = retryable.purpose == Purpose::Mistake;
        let was_unknown = AtomicBool::new(false);
        let is_last = |outcome: &Outcome| {
            was_unknown.fetch_or(matches!(outcome, Outcome::Unknown { .. }), Ordering::Relaxed);
            is_known(outcome)
        };
        let outcome = self
            .retry_until(retryable, self.client.node_ids().collect(), u32::MAX, is_last)
            .await?;
        // Wait until the unanswered attempts have expired. Otherwise one could take effect after
        // its retry was refused or, below feature level 5, after its entry was corrected.
        if is_mistake && was_unknown.into_inner() {
            tokio::time::sleep(self.retry_budget.attempt_lifetime).await;
        }
        Ok(outcome.expect(
            "no run lasts for so many attempts, and a disaster forbids none of these calls",
        ))
    }

    pub(crate) async fn retry_until(
        &self,
        retryable: RetryableCall,
        nodes: Vec<u16>,
        attempts_max: u32,
        is_last: impl Fn(&Outcome) -> bool,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let mut open = PendingRequest::new(self, retryable.request.clone());
        open.is_urgent = retryable.is_urgent;
        let mut pause = Backoff::new(&self.clients, nodes.len(), retryable.session);
        let mut purpose = retryable.purpose;
        for attempt in 0..attempts_max as usize {
            if self
                .records
                .as_ref()
                .is_some_and(|records| records.forbids(purpose, &retryable.request))
            {
                break;
            }
            let call = Call {
                session: retryable.session,
                // Every attempt keeps the first intended time, so that latency includes the whole
                // of an outage.
                intended_ns: retryable.intended_ns,
                node: nodes[(retryable.first_node + attempt) % nodes.len()],
                purpose,
                request: retryable.request.clone(),
                way: retryable.way,
            };
            let answer = open.send(call, None).await?;
            let backoff = pause.after(&answer);
            match answer {
                CallResult::Sent(_, outcome) if is_last(&outcome) => {
                    // *Not done* applies only to this attempt. An earlier attempt without a
                    // response may still have taken effect, so *not done* does not make the outcome
                    // known.
                    if !matches!(outcome, Outcome::NotDone { .. }) {
                        open.mark_known();
                    }
                    return Ok(Some(outcome));
                }
                CallResult::Sent(..) => purpose = retry_purpose(purpose),
                CallResult::NotSent => {}
            }
            tokio::time::sleep(backoff).await;
        }
        Ok(None)
    }
}

pub(crate) const fn is_known(outcome: &Outcome) -> bool {
    !matches!(outcome, Outcome::Unknown { .. } | Outcome::NotDone { .. })
}

/// An ordinary request becomes a retry. Deliberate duplicates and conflicts keep their purpose.
pub(crate) fn retry_purpose(purpose: Purpose) -> Purpose {
    if purpose == Purpose::Traffic { Purpose::Retry } else { purpose }
}

/// Limits the concurrent retries of requests whose outcome is unknown. Payments have a limit of
/// their own, so that none waits behind orders.
pub(crate) struct RetryBudget {
    payments: Semaphore,
    other_calls: Semaphore,
    /// How long an attempt can still take effect after its sender has given up. Its deadline starts
    /// only when a node reads it, and a fault such as a pause can delay that.
    pub(crate) attempt_lifetime: Duration,
}

impl RetryBudget {
    pub(crate) fn for_scenario(scenario: &Scenario) -> Self {
        Self {
            payments: Semaphore::new(limits::RETRIES_IN_FLIGHT_MAX),
            other_calls: Semaphore::new(limits::RETRIES_IN_FLIGHT_MAX),
            attempt_lifetime: scenario.faults.longest().get() + limits::SERVER_DEADLINE,
        }
    }

    /// Whether some retries have to wait for their turn.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.other_calls.available_permits() == 0 || self.payments.available_permits() == 0
    }

    fn for_request(&self, request: &Request) -> &Semaphore {
        let is_payment = matches!(request, Request::RecordPayment { .. });
        if is_payment { &self.payments } else { &self.other_calls }
    }
}

/// A guard for a request whose outcome is not known yet. If the sender gives up or is cancelled
/// after an attempt with an unknown outcome, dropping the guard queues the request for a look-up
/// after the heal.
pub(crate) struct PendingRequest<'a> {
    workload: &'a Workload,
    request: Option<Request>,
    attempts: u32,
    in_flight: bool,
    /// The attempts whose outcome is unknown.
    unknowns: u32,
    /// Whether the request's retries bypass the retry budget.
    is_urgent: bool,
}

impl<'a> PendingRequest<'a> {
    pub(crate) fn new(workload: &'a Workload, request: Request) -> Self {
        if let Some(records) = &workload.records {
            records.note_request(&request);
        }
        Self {
            workload,
            request: Some(request),
            attempts: 0,
            in_flight: false,
            unknowns: 0,
            is_urgent: false,
        }
    }

    /// Sends one attempt, through REST if the seed says so, and records whether its outcome is
    /// unknown.
    pub(crate) async fn send(
        &mut self,
        call: Call,
        beside: Option<ExtraRecord>,
    ) -> Result<CallResult, HistoryClosed> {
        // The operator's steps end an outage, so they must not wait behind the buyers' retries.
        let is_urgent = self.is_urgent || call.session == operator::SESSION;
        let _permit = if self.unknowns > 0 && !is_urgent {
            self.workload.retry_budget.for_request(&call.request).acquire().await.ok()
        } else {
            None
        };
        let purpose = call.purpose;
        let way = call.way;
        let call =
            Call { way: self.workload.client.rest_share.transport(&call, self.attempts), ..call };
        self.attempts += 1;
        self.in_flight = true;
        let answer = self.workload.client.send_after(self.unknowns, call, beside).await;
        self.in_flight = false;
        if let (Some(request), Ok(CallResult::Sent(_, outcome))) = (&self.request, &answer) {
            if let Some(records) = &self.workload.records {
                let receipt = self.workload.client.receipts.for_outcome(outcome);
                records.note_response(request, outcome, receipt);
            }
            if let Some(old) = &self.workload.old_requests {
                old.note(purpose, request, way, outcome);
            }
        }
        if matches!(answer, Ok(CallResult::Sent(_, Outcome::Unknown { .. }))) {
            self.workload.gauges.unknown.fetch_add(1, Ordering::Relaxed);
            self.unknowns += 1;
            if self.unknowns == 1 {
                self.workload.gauges.unknown_now.fetch_add(1, Ordering::Relaxed);
            }
        }
        answer
    }

    /// Records that the request's outcome is now known, even if earlier attempts got no response.
    pub(crate) fn mark_known(&mut self) {
        // A restore may lose this response, so the outcome is looked up again in the end.
        let may_be_lost =
            self.workload.records.as_ref().is_some_and(ClientRecords::is_before_disaster);
        if !may_be_lost {
            self.request = None;
        }
    }
}

impl Drop for PendingRequest<'_> {
    fn drop(&mut self) {
        if self.unknowns > 0 {
            self.workload.gauges.unknown_now.fetch_sub(1, Ordering::Relaxed);
        }
        let may_have_happened = self.unknowns > 0 || self.in_flight;
        if let Some(request) = self.request.take().filter(|_| may_have_happened) {
            self.workload.left_unknown.lock().push(request);
        }
    }
}

/// Exponential backoff with jitter for each session, so that the clients of one outage do not all
/// return at once.
pub(crate) struct Backoff {
    next: Duration,
    max: Duration,
    /// Percentage of the nominal backoff.
    jitter: u32,
    /// The number of node failures that the cluster tolerates.
    minority: usize,
    /// Nodes skipped since the last backoff.
    skipped: usize,
}

impl Backoff {
    pub(crate) fn new(clients: &Clients, nodes: usize, session: u32) -> Self {
        // Fibonacci hashing spreads neighbouring sessions over 75 to 125 percent.
        let jitter = 75 + session.wrapping_mul(2_654_435_769) % 51;
        let next = clients.retry_pause.get();
        let max = clients.retry_pause_max.get();
        Self { next, max, jitter, minority: nodes.saturating_sub(1) / 2, skipped: 0 }
    }

    /// Returns the delay before the next node is called. If this node is down or partitioned, the
    /// next may still be healthy, so a long backoff is skipped. At most `minority` backoffs are
    /// skipped in a row.
    pub(crate) fn after(&mut self, answer: &CallResult) -> Duration {
        if answer.found_node_away() && self.next >= LONG_BACKOFF && self.skipped < self.minority {
            self.skipped += 1;
            return Duration::ZERO;
        }
        self.skipped = 0;
        let pause = self.next * self.jitter / 100;
        self.next = (self.next * 2).min(self.max);
        pause
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::OpId;
    use stampede_chaos_scenario::Span;

    use super::*;
    use crate::tests::{
        Recorded, UNUSED_PORT, poll_until_sent, silent_node, test_workload, time_out_soon,
    };

    /// Backoffs in milliseconds, for a session with a jitter of 75 percent.
    fn pauses(nodes: usize, answer: &CallResult) -> [u128; 8] {
        let retry_pause = Span::from_millis(200);
        let retry_pause_max = Span::from_millis(2_000);
        let mut pause =
            Backoff::new(&Clients { retry_pause, retry_pause_max, ..Clients::default() }, nodes, 0);
        std::array::from_fn(|_| pause.after(answer).as_millis())
    }

    fn not_done(reason: &str) -> CallResult {
        CallResult::Sent(OpId(1), Outcome::NotDone { reason: reason.into() })
    }

    #[test]
    fn backoff_doubles_up_to_maximum() {
        assert_eq!(
            pauses(3, &not_done("OVERLOADED")),
            [150, 300, 600, 1_200, 1_500, 1_500, 1_500, 1_500]
        );
    }

    /// With a long backoff, a buyer that reaches a restarting node or an isolated old leader would
    /// sleep while the majority serves.
    #[test]
    fn unavailable_minority_causes_no_long_backoff() {
        for down in [not_done("CONNECTION_REFUSED"), not_done("NO_LEADER"), CallResult::NotSent] {
            assert_eq!(pauses(3, &down), [150, 300, 0, 600, 0, 1_200, 0, 1_500]);
            assert_eq!(pauses(5, &down), [150, 300, 0, 0, 600, 0, 0, 1_200]);
        }
    }

    #[tokio::test]
    async fn every_attempt_counts_from_intended_time() {
        // Nothing listens there, so each attempt is known not to have been sent.
        let (workload, recorded) =
            test_workload(&[UNUSED_PORT], |clients| clients.attempts_max = 4);
        let retryable = cancel_call(123);
        assert_eq!(workload.until_known(retryable).await, Ok(None));
        let Recorded { invokes: calls, .. } = recorded.read(workload).await;
        assert_eq!(calls.iter().map(|call| call.intended_ns).collect::<Vec<_>>(), [123; 4]);
        assert!(calls.is_sorted_by(|a, b| a.at_ns < b.at_ns), "they were sent one after the other");
    }

    #[tokio::test]
    async fn pinned_request_stays_on_one_node_and_outlasts_buyer_attempts() {
        let (workload, recorded) =
            test_workload(&[UNUSED_PORT; 3], |clients| clients.attempts_max = 1);
        let mut sending = Box::pin(workload.until_known_there(
            RetryableCall { first_node: 4, ..cancel_call(1) },
            Duration::from_secs(60),
        ));
        poll_until_sent(&mut sending, &workload, 3).await;
        drop(sending);
        assert_eq!(
            recorded.read(workload).await.invokes.iter().map(|call| call.node).collect::<Vec<_>>(),
            [2; 3]
        );
    }

    #[tokio::test]
    async fn not_done_is_final_for_until_answered() {
        let (workload, recorded) = test_workload(&[UNUSED_PORT], |_| {});
        assert!(matches!(
            workload.until_answered(cancel_call(1)).await,
            Ok(Some(Outcome::NotDone { .. }))
        ));
        assert!(workload.left_unknown.lock().is_empty());
        assert_eq!(recorded.read(workload).await.invokes.len(), 1);
    }

    #[tokio::test]
    async fn unknown_attempt_stays_unknown_after_later_not_done() {
        let (_silent, port) = silent_node();
        let (workload, _history) = test_workload(&[port, UNUSED_PORT], time_out_soon);
        assert!(matches!(
            workload.until_answered(cancel_call(1)).await,
            Ok(Some(Outcome::NotDone { .. }))
        ));
        assert_eq!(workload.left_unknown.lock().len(), 1);
    }

    #[tokio::test]
    async fn cancelled_request_is_unknown_and_queued_for_lookup() {
        let (silent, port) = silent_node();
        let (workload, recorded) = test_workload(&[port], |_| {});
        let mut sending = Box::pin(workload.until_known(cancel_call(1)));
        poll_until_sent(&mut sending, &workload, 1).await;
        drop(sending);
        let left = workload.left_unknown.lock().clone();
        assert_eq!(left, [Request::CancelOrder { order: [1; 16] }]);
        drop(silent);
        let Recorded { outcomes, .. } = recorded.read(workload).await;
        assert!(matches!(outcomes[..], [Outcome::Unknown { .. }]), "{outcomes:?}");
    }

    #[tokio::test]
    async fn retry_after_a_timeout_waits_for_the_budget() {
        let (_silent, port) = silent_node();
        let (workload, _history) = test_workload(&[port], time_out_soon);
        let budget = workload.retry_budget.for_request(&cancel_call(1).request);
        let all =
            budget.try_acquire_many(u32::try_from(limits::RETRIES_IN_FLIGHT_MAX).unwrap()).unwrap();
        let mut sending = Box::pin(workload.until_known(cancel_call(1)));
        assert!(tokio::time::timeout(Duration::from_millis(200), &mut sending).await.is_err());
        assert_eq!(workload.client.recorder().ops_so_far(), 1, "only the first attempt is free");
        drop(all);
        poll_until_sent(&mut sending, &workload, 2).await;
    }

    #[tokio::test]
    async fn operator_and_recovery_retry_without_the_budget() {
        let (_silent, port) = silent_node();
        let (workload, _history) = test_workload(&[port], |it| {
            time_out_soon(it);
            it.attempts_max = 2;
        });
        let call = RetryableCall { session: operator::SESSION, ..cancel_call(1) };
        assert!(!workload.retry_budget.is_exhausted());
        workload
            .retry_budget
            .for_request(&call.request)
            .forget_permits(limits::RETRIES_IN_FLIGHT_MAX);
        assert!(workload.retry_budget.is_exhausted());
        let sent = tokio::time::timeout(Duration::from_secs(60), workload.until_known(call)).await;
        assert_eq!(sent.unwrap(), Ok(None));
        assert_eq!(workload.client.recorder().ops_so_far(), 2);

        let step = workload.until_known(RetryableCall { is_urgent: true, ..cancel_call(1) });
        assert_eq!(tokio::time::timeout(Duration::from_secs(60), step).await.unwrap(), Ok(None));
        assert_eq!(workload.client.recorder().ops_so_far(), 4);
    }

    fn cancel_call(intended_ns: u64) -> RetryableCall {
        RetryableCall {
            session: 1,
            intended_ns,
            purpose: Purpose::Traffic,
            request: Request::CancelOrder { order: [1; 16] },
            first_node: 0,
            way: UNARY,
            is_urgent: false,
        }
    }
}
