//! Tests of load shedding, priority order and stream order.

use openraft::type_config::TypeConfigExt;

use super::{
    CONFIRMATION, Config, Harness, LONG, ME, OTHER, OVERLOADED, SHORT, ScriptedOutcome, answer,
    assert_done, assert_pending, cancel_order, done, place_order, queued, simulate, stalled,
};
use crate::admission::PriorityClass;
use crate::admission::Throttle;
use crate::api::{RetryReason, SubmitError};
use crate::limits;
use crate::proposer::priority_queue::StreamOrder;

#[test]
fn classes_are_shed_from_lowest_to_highest_priority() {
    simulate(async {
        let (harness, mut waiting) = stalled().await;
        let one_of = |class| match class {
            PriorityClass::Confirmation => vec![CONFIRMATION],
            PriorityClass::Stamping => vec![cancel_order()],
            PriorityClass::NewOrder => vec![place_order()],
            PriorityClass::Batch => vec![place_order(), cancel_order()],
        };
        let mut queued = 0;
        for full in PriorityClass::ALL.into_iter().rev() {
            let fill = full.queue_commands_max() - queued;
            waiting.push(harness.submit_all(vec![CONFIRMATION; fill], LONG, false));
            queued += fill;
            harness.wait_for_queue_depth(queued as u64).await;
            for class in PriorityClass::ALL.into_iter().filter(|class| *class >= full) {
                assert_eq!(harness.call(one_of(class)).await, Err(OVERLOADED), "{class:?}");
                assert!(harness.metrics.shed.of(class).get() > 0);
            }
            for class in PriorityClass::ALL.into_iter().filter(|class| *class < full) {
                assert_eq!(
                    harness.metrics.shed.of(class).get(),
                    0,
                    "{class:?} is admitted while {full:?} is shed"
                );
            }
        }
        assert_pending(waiting);
    });
}

#[test]
fn mixed_or_forwarded_orders_cannot_use_the_capacity_reserved_for_payments() {
    simulate(async {
        let (harness, mut waiting) = stalled().await;
        let full = limits::QUEUE_NEW_ORDER_COMMANDS_MAX;
        waiting.push(queued(&harness, vec![CONFIRMATION; full], false).await);
        let mut mixed = vec![place_order(); 999];
        mixed.push(CONFIRMATION);
        for from_peer in [false, true] {
            assert_eq!(
                answer(harness.submit_all(mixed.clone(), LONG, from_peer)).await,
                Err(OVERLOADED)
            );
            assert_eq!(
                answer(harness.submit_all(vec![place_order(); 2], LONG, from_peer)).await,
                Err(OVERLOADED)
            );
        }
        waiting.extend(
            [false, true]
                .map(|from_peer| harness.submit_all(vec![CONFIRMATION; 1_000], LONG, from_peer)),
        );
        harness.wait_for_queue_depth(full as u64 + 2_000).await;
        assert_eq!(harness.metrics.shed.of(PriorityClass::Confirmation).get(), 0);
        assert_pending(waiting);
    });
}

#[test]
fn admission_does_not_depend_on_request_size() {
    simulate(async {
        let (harness, mut waiting) = stalled().await;
        let nearly = limits::QUEUE_COMMANDS_MAX - 1;
        let large = stampede_domain::limits::BATCH_COMMANDS_MAX;
        for count in [nearly, large] {
            waiting.push(queued(&harness, vec![CONFIRMATION; count], false).await);
        }
        assert_eq!(answer(harness.submit(LONG)).await, Err(OVERLOADED), "the queue is now full");
        assert_pending(waiting);
    });
}

#[test]
fn new_orders_are_shed_while_reads_are() {
    simulate(async {
        let mut harness = Harness::new(Some(ME), [done(), done(), done()]);
        let read = harness.reads.clone().try_acquire_owned().expect("one permit is free");
        for commands in [vec![place_order()], vec![place_order(); 2]] {
            assert_eq!(harness.call(commands).await, Err(OVERLOADED));
        }
        harness.release.add_permits(3);
        for commands in [vec![CONFIRMATION], vec![cancel_order()]] {
            assert!(harness.call(commands).await.is_ok());
            harness.next_batch_len().await;
        }
        drop(read);
        assert!(harness.call(vec![place_order()]).await.is_ok());
    });
}

#[test]
fn requests_are_proposed_in_priority_order() {
    simulate(async {
        let (mut harness, mut waiting) = stalled().await;
        for commands in [
            vec![place_order(); 998],
            vec![place_order()],
            vec![cancel_order()],
            vec![CONFIRMATION],
        ] {
            waiting.push(queued(&harness, commands, false).await);
        }
        harness.release.add_permits(3);
        assert_eq!(
            harness.next_commands().await,
            [CONFIRMATION, cancel_order(), place_order()],
            "998 more do not fit"
        );
        assert_eq!(harness.next_batch_len().await, 998);
        assert_done(waiting).await;
    });
}

#[test]
fn failed_stream_batches_are_retried_in_order() {
    simulate(async {
        let mut harness = Harness::with(
            2,
            true,
            Some(ME),
            [ScriptedOutcome::NotDone, ScriptedOutcome::NotDone, done(), done()],
        );
        let stream = StreamOrder::default();
        let order = harness.submit_on(&stream, place_order()).await;
        assert_eq!(harness.next_commands().await, [place_order()]);
        let payment = harness.submit_on(&stream, CONFIRMATION).await;
        assert_eq!(harness.next_commands().await, [CONFIRMATION], "pipelined in order");
        harness.release.add_permits(1);
        harness.wait_for_queue_depth(1).await;
        let alone = harness.submit_all(vec![cancel_order()], LONG, false);
        assert_eq!(
            harness.next_commands().await,
            [cancel_order()],
            "the order waits for its payment and blocks no other request"
        );
        harness.release.add_permits(3);
        assert_eq!(harness.next_commands().await, [place_order(), CONFIRMATION]);
        assert_done([order, payment, alone]).await;
    });
}

#[test]
fn forwarded_stream_batches_stay_in_order_and_block_no_other_request() {
    simulate(async {
        let mut harness = Harness::new(Some(OTHER), [done(), done(), done()]);
        let stream = StreamOrder::default();
        let order = harness.submit_on(&stream, place_order()).await;
        assert_eq!(harness.next_commands().await, [place_order()]);
        let payment = harness.submit_on(&stream, CONFIRMATION).await;
        let alone = harness.submit_all(vec![cancel_order()], LONG, false);
        assert_eq!(
            harness.next_commands().await,
            [cancel_order()],
            "the payment waits for its order's answer"
        );
        harness.release.add_permits(3);
        assert_eq!(harness.next_commands().await, [CONFIRMATION]);
        assert_done([order, payment, alone]).await;
    });
}

#[test]
fn stream_with_a_batch_in_flight_does_not_block_another_stream() {
    simulate(async {
        let mut harness = Harness::new(Some(OTHER), []);
        let portal = StreamOrder::default();
        let gateway = StreamOrder::default();
        let mut waiting = vec![harness.submit_on(&portal, place_order()).await];
        assert_eq!(harness.next_commands().await, [place_order()]);
        waiting.push(harness.submit_on(&portal, place_order()).await);
        waiting.push(harness.submit_on(&gateway, CONFIRMATION).await);
        assert_eq!(
            harness.next_commands().await,
            [CONFIRMATION],
            "and the portal's next order waits"
        );
        assert_eq!(harness.metrics.queued_commands.get(), 1);
        assert_pending(waiting);
    });
}

#[test]
fn payment_overtakes_a_blocked_stream_in_the_same_lane() {
    simulate(async {
        let mut harness = Harness::new(Some(OTHER), []);
        let gateways = [StreamOrder::default(), StreamOrder::default()];
        let mut waiting = vec![harness.submit_on(&gateways[0], CONFIRMATION).await];
        assert_eq!(harness.next_commands().await, [CONFIRMATION]);
        for gateway in &gateways {
            waiting.push(harness.submit_on(gateway, CONFIRMATION).await);
        }
        assert_eq!(harness.next_commands().await, [CONFIRMATION]);
        assert_eq!(harness.metrics.queued_commands.get(), 1, "the first gateway's second");
        assert_pending(waiting);
    });
}

#[test]
fn stream_resumes_when_its_blocking_batch_expires() {
    simulate(async {
        let mut harness = Harness::new(Some(OTHER), [ScriptedOutcome::Unknown]);
        let stream = StreamOrder::default();
        let payment = harness.submit_on_within(&stream, CONFIRMATION, SHORT).await;
        assert_eq!(harness.next_commands().await, [CONFIRMATION]);
        let order = harness.submit_on(&stream, place_order()).await;
        assert!(answer(payment).await.is_err(), "its caller is gone");
        harness.release.add_permits(1);
        assert_eq!(
            Config::timeout(LONG / 2, harness.next_commands())
                .await
                .expect("nothing else wakes it"),
            [place_order()]
        );
        assert_pending([order]);
    });
}

#[test]
fn forwarded_orders_do_not_block_payments() {
    simulate(async {
        let mut harness = Harness::new(Some(OTHER), []);
        let mut waiting = Vec::new();
        for _ in 0..limits::FORWARDS_IN_FLIGHT_MAX {
            waiting.push(harness.submit_all(vec![place_order()], LONG, false));
            assert_eq!(harness.next_commands().await, [place_order()]);
        }
        waiting.push(harness.submit_all(vec![place_order()], LONG, false));
        harness.wait_for_queue_depth(1).await;
        waiting.push(harness.submit(LONG));
        assert_eq!(
            harness.next_commands().await,
            [CONFIRMATION],
            "sent alone: the leader limits each class separately"
        );
        assert_pending(waiting);
    });
}

#[test]
fn batch_shed_by_the_leader_is_rejected_without_a_retry() {
    simulate(async {
        let harness = Harness::new(
            Some(OTHER),
            [
                ScriptedOutcome::Overloaded,
                ScriptedOutcome::Unknown,
                ScriptedOutcome::Overloaded,
                done(),
            ],
        );
        harness.release.add_permits(1);
        let overloaded =
            SubmitError::Retry { leader: Some(OTHER), reason: RetryReason::Overloaded };
        assert_eq!(harness.call(vec![place_order()]).await, Err(overloaded));
        assert_eq!(harness.metrics.shed.of(PriorityClass::NewOrder).get(), 1);
        harness.release.add_permits(3);
        assert!(
            answer(harness.submit(LONG)).await.is_ok(),
            "a request that may have taken effect is retried"
        );
    });
}

#[test]
fn slowed_orders_wait_for_tokens_while_payments_pass_and_no_lower_lane_overtakes() {
    simulate(async {
        let mut harness = Harness::with(8, true, Some(ME), []);
        harness.proposer.pace(Throttle::BatchesAndOrders);
        let two_grants = 2 * limits::SLOWED_ORDER_COMMANDS.unsigned_abs();
        let mut mixed = vec![place_order(); two_grants];
        mixed[0] = CONFIRMATION;
        let mut waiting = vec![harness.submit_all(mixed, LONG, false)];
        assert_eq!(harness.next_batch_len().await, two_grants);

        harness.proposer.pace(Throttle::BatchesAndOrders);
        waiting.push(harness.submit_all(vec![place_order()], LONG, false));
        waiting.push(harness.submit_all(vec![cancel_order(); 2], LONG, false));
        harness.wait_for_queue_depth(3).await;
        waiting.push(harness.submit(LONG));
        assert_eq!(harness.next_commands().await, [CONFIRMATION]);

        harness.proposer.pace(Throttle::BatchesAndOrders);
        assert_eq!(harness.next_commands().await, [place_order(), cancel_order(), cancel_order()]);
        assert_pending(waiting);
    });
}

#[test]
fn forwarded_orders_and_streamed_payments_use_no_tokens() {
    simulate(async {
        let mut harness = Harness::with(8, true, Some(ME), []);
        harness.proposer.pace(Throttle::BatchesAndOrders);
        let grant = limits::SLOWED_ORDER_COMMANDS.unsigned_abs();
        let mut waiting = vec![harness.submit_all(vec![place_order(); grant], LONG, true)];
        assert_eq!(harness.next_batch_len().await, grant);

        let mut all_but_two = vec![place_order(); grant - 2];
        all_but_two[0] = CONFIRMATION;
        waiting.push(harness.submit_all(all_but_two, LONG, false));
        assert_eq!(harness.next_batch_len().await, grant - 2);

        let stream = StreamOrder::default();
        for command in [place_order(), CONFIRMATION, place_order()] {
            waiting.push(harness.submit_on(&stream, command.clone()).await);
            assert_eq!(harness.next_commands().await, [command]);
        }
        assert_pending(waiting);
    });
}
