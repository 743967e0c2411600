//! Tests of coalescing, retries and deadlines.

use openraft::async_runtime::watch::WatchSender as _;
use openraft::type_config::TypeConfigExt;
use stampede_domain::{Outcome, Refusal};

use super::{
    Config, Harness, LONG, ME, OTHER, SHORT, ScriptedOutcome, answer, assert_pending, done,
    server_metrics, simulate,
};
use crate::admission::PriorityClass;
use crate::api::{RetryReason, SubmitError, UnknownReason};
use crate::limits;

#[test]
fn concurrent_requests_share_one_entry() {
    simulate(async {
        let mut harness = Harness::new(Some(ME), [done(), done()]);
        let first = harness.submit(LONG);
        assert_eq!(harness.next_batch_len().await, 1, "a lone request is proposed at once");
        let others: Vec<_> = (0..5).map(|_| harness.submit(LONG)).collect();
        harness.wait_for_queue_depth(5).await;
        harness.release.add_permits(2);
        assert_eq!(harness.next_batch_len().await, 5);
        for submitting in others.into_iter().chain([first]) {
            assert_eq!(answer(submitting).await.expect("done").replies.len(), 1);
        }
        assert_eq!(harness.metrics.entries_proposed.get(), 2);
    });
}

#[test]
fn request_requeued_after_stop_fails() {
    simulate(async {
        let mut harness = Harness::new(Some(ME), [ScriptedOutcome::NotDone]);
        let submitting = harness.submit(LONG);
        harness.next_batch_len().await;
        harness.proposer.stop("the end");
        harness.release.add_permits(1);
        assert_eq!(answer(submitting).await, Err(SubmitError::Stopped("the end".into())));
    });
}

#[test]
fn transient_refusal_after_an_unknown_attempt_is_unknown() {
    simulate(async {
        let reused = Refusal::OrderIdReused { field: "quantity" };
        for (refusal, may_change) in [
            (Refusal::SeriesUnknown, true),
            (Refusal::StockExhausted, true),
            (Refusal::OrderUnknown, true),
            (Refusal::RefundUnknown, true),
            (Refusal::OrderNotIssued, true),
            (Refusal::VoidWindowClosed, true),
            (Refusal::PolicyVersionSkipped, true),
            (reused, false),
            (Refusal::OrderIssued, false),
            (Refusal::OrderExpired, false),
            (Refusal::OrderVoided, false),
            (Refusal::OrderStamped, false),
            (Refusal::OrderExhausted, false),
            (Refusal::BalanceExhausted, true),
            (Refusal::RefundAmountWrong, false),
        ] {
            let refused = || ScriptedOutcome::Done(Outcome::Refused(refusal));
            let once = Harness::new(Some(ME), [refused()]);
            once.release.add_permits(1);
            assert!(
                answer(once.submit(LONG)).await.is_ok(),
                "{refusal} is final after a single attempt"
            );
            let twice = Harness::new(Some(ME), [ScriptedOutcome::Unknown, refused()]);
            twice.release.add_permits(2);
            let answered = answer(twice.submit(LONG)).await;
            let unknown =
                SubmitError::Unknown { leader: Some(ME), reason: UnknownReason::LeaderChanged };
            assert_eq!(answered.as_ref().err(), may_change.then_some(&unknown), "{refusal}");
            assert_eq!(twice.metrics.batches_repeated.get(), 1);
        }
        let not_done = Harness::new(
            Some(ME),
            [
                ScriptedOutcome::NotDone,
                ScriptedOutcome::Done(Outcome::Refused(Refusal::OrderUnknown)),
            ],
        );
        not_done.release.add_permits(2);
        assert!(answer(not_done.submit(LONG)).await.is_ok(), "the first attempt had no effect");
        assert_eq!(not_done.metrics.batches_repeated.get(), 0, "its outcome was known");
    });
}

#[test]
fn expired_request_is_removed_from_behind_a_waiting_one() {
    simulate(async {
        let harness = Harness::new(None, []);
        let patient = harness.submit(LONG);
        harness.wait_for_queue_depth(1).await;
        let retry = Err(SubmitError::Retry { leader: None, reason: RetryReason::NoLeader });
        assert_eq!(answer(harness.submit(SHORT)).await, retry);
        assert_eq!(harness.metrics.queued_commands.get(), 1);
        assert_pending([patient]);
    });
}

#[test]
fn stalled_leader_is_reported_as_not_in_time_rather_than_no_leader() {
    simulate(async {
        let harness = Harness::new(Some(ME), []);
        let unknown = SubmitError::Unknown { leader: Some(ME), reason: UnknownReason::Deadline };
        assert_eq!(answer(harness.submit(SHORT)).await, Err(unknown), "it is in flight");
        let waits = SubmitError::Retry { leader: Some(ME), reason: RetryReason::NotInTime };
        assert_eq!(
            answer(harness.submit(SHORT)).await,
            Err(waits),
            "the only in-flight slot is taken"
        );
        assert_eq!(harness.metrics.not_in_time.of(PriorityClass::Confirmation).get(), 1);
        harness.cluster.send(server_metrics(None)).expect("the proposer looks");
        let no_leader = SubmitError::Retry { leader: None, reason: RetryReason::NoLeader };
        assert_eq!(answer(harness.submit(SHORT)).await, Err(no_leader));
    });
}

#[test]
fn leader_without_quorum_reports_no_leader_and_no_hint() {
    simulate(async {
        let no_leader = SubmitError::Retry { leader: None, reason: RetryReason::NoLeader };
        let mut stuck = Harness::with_quorum_contact(false, Some(ME), []);
        let in_flight = stuck.submit(LONG);
        assert_eq!(stuck.next_batch_len().await, 1);
        assert_eq!(
            answer(stuck.submit(SHORT)).await,
            Err(no_leader.clone()),
            "it waits behind an entry that cannot be committed"
        );
        assert_pending([in_flight]);

        // openraft rejects a leader's proposals once its lease has expired. Check that on the
        // leader and on a follower.
        for (leader, limit) in [(ME, 1), (OTHER, limits::FORWARDS_IN_FLIGHT_MAX)] {
            let mut refuses = Harness::new(Some(leader), [ScriptedOutcome::NotDone]);
            refuses.release.add_permits(1);
            let mut waiting = vec![refuses.submit(LONG)];
            assert_eq!(refuses.next_batch_len().await, 1, "this attempt is rejected");
            while waiting.len() <= limit {
                assert_eq!(refuses.next_batch_len().await, 1);
                waiting.push(refuses.submit(LONG));
            }
            refuses.wait_for_queue_depth(1).await;
            assert_eq!(
                answer(refuses.submit(SHORT)).await,
                Err(no_leader.clone()),
                "leader {leader}"
            );
            assert_pending(waiting);
        }
    });
}

#[test]
fn failure_under_an_earlier_leader_is_not_reported() {
    simulate(async {
        let mut harness = Harness::new(Some(OTHER), [ScriptedOutcome::NotDone]);
        let waiting = harness.submit(LONG);
        harness.next_batch_len().await;
        harness.cluster.send(server_metrics(Some(ME))).expect("the proposer looks");
        harness.release.add_permits(1);
        assert_eq!(harness.next_batch_len().await, 1, "it is proposed again, and stalls");
        let waits = SubmitError::Retry { leader: Some(ME), reason: RetryReason::NotInTime };
        assert_eq!(answer(harness.submit(SHORT)).await, Err(waits));
        assert_pending([waiting]);
    });
}

#[test]
fn forward_timeout_doubles_when_the_leader_gives_up_first() {
    simulate(async {
        let mut harness = Harness::new(Some(OTHER), [ScriptedOutcome::Unknown]);
        let submitting = harness.submit(LONG);
        let first = harness
            .batches
            .recv()
            .await
            .expect("it is sent")
            .forwarded_within
            .expect("to the leader");
        // The leader gives up slightly before the follower's timeout.
        Config::sleep(first - limits::CALL_DEADLINE_RESERVE).await;
        harness.release.add_permits(1);
        let second = harness.batches.recv().await.expect("it is sent again").forwarded_within;
        assert_eq!(second, Some(first * 2));
        assert_pending([submitting]);
    });
}

#[test]
fn forward_timeout_is_shorter_than_the_request_deadline() {
    simulate(async {
        let mut harness = Harness::new(Some(OTHER), []);
        let submitting = harness.submit(LONG);
        let within = harness.batches.recv().await.expect("it is sent").forwarded_within;
        assert!(within.is_some_and(|within| within <= limits::FORWARD_TIMEOUT_MIN), "{within:?}");
        assert_pending([submitting]);
    });
}
