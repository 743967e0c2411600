//! Who is let in, and who is next.

use openraft::type_config::TypeConfigExt;

use super::{
    Bench, CONFIRMATION, Config, End, LONG, ME, OTHER, SHORT, answer, assert_unanswered, cancel_order, done, place_order,
    simulate,
};
use crate::consensus::admission::Class;
use crate::consensus::api::{RetryReason, SubmitError};
use crate::consensus::proposer::priority_queue::StreamOrder;
use crate::limits;

#[test]
fn money_is_shed_last_and_a_new_order_before_it() {
    simulate(async {
        let mut bench = Bench::new(Some(ME), []);
        let mut waiting = vec![bench.submit(LONG)];
        assert_eq!(bench.batch().await, 1, "there is room for one entry alone, and it stalls");
        let one_of = |class| match class {
            Class::Confirmation => vec![CONFIRMATION],
            Class::Stamping => vec![cancel_order()],
            Class::NewOrder => vec![place_order()],
            Class::Batch => vec![place_order(), cancel_order()],
        };
        let mut queued = 0;
        for full in Class::ALL.into_iter().rev() {
            let fill = full.queue_commands_max() - queued;
            waiting.push(bench.submit_all(vec![CONFIRMATION; fill], LONG, false));
            queued += fill;
            bench.queued(queued as u64).await;
            for class in Class::ALL.into_iter().filter(|class| *class >= full) {
                assert_eq!(answer(bench.submit_all(one_of(class), LONG, false)).await, Err(OVERLOADED), "{class:?}");
                assert!(bench.metrics.shed.of(class).get() > 0);
            }
            for class in Class::ALL.into_iter().filter(|class| *class < full) {
                assert_eq!(bench.metrics.shed.of(class).get(), 0, "{class:?} has room while {full:?} has none");
            }
        }
        assert_unanswered(waiting);
    });
}

const OVERLOADED: SubmitError = SubmitError::Retry { leader: Some(ME), reason: RetryReason::Overloaded };

#[test]
fn neither_beside_money_nor_from_a_peer_do_new_orders_come_in_where_money_alone_does() {
    simulate(async {
        let mut bench = Bench::new(Some(ME), []);
        let mut waiting = vec![bench.submit(LONG)];
        assert_eq!(bench.batch().await, 1, "there is room for one entry alone, and it stalls");
        let full = limits::QUEUE_NEW_ORDER_COMMANDS_MAX;
        waiting.push(bench.submit_all(vec![CONFIRMATION; full], LONG, false));
        bench.queued(full as u64).await;
        let mut mixed = vec![place_order(); 999];
        mixed.push(CONFIRMATION);
        for from_peer in [false, true] {
            assert_eq!(answer(bench.submit_all(mixed.clone(), LONG, from_peer)).await, Err(OVERLOADED));
            assert_eq!(answer(bench.submit_all(vec![place_order(); 2], LONG, from_peer)).await, Err(OVERLOADED));
        }
        waiting.extend([false, true].map(|from_peer| bench.submit_all(vec![CONFIRMATION; 1_000], LONG, from_peer)));
        bench.queued(full as u64 + 2_000).await;
        assert_eq!(bench.metrics.shed.of(Class::Confirmation).get(), 0);
        assert_unanswered(waiting);
    });
}

#[test]
fn a_call_of_any_size_comes_in_where_the_smallest_would() {
    simulate(async {
        let mut bench = Bench::new(Some(ME), []);
        let stalled = bench.submit(LONG);
        assert_eq!(bench.batch().await, 1);
        let nearly = limits::QUEUE_COMMANDS_MAX - 1;
        let waiting = [bench.submit_all(vec![CONFIRMATION; nearly], LONG, false)];
        bench.queued(nearly as u64).await;
        let large = bench.submit_all(vec![CONFIRMATION; limits::BATCH_COMMANDS_MAX], LONG, false);
        bench.queued((nearly + limits::BATCH_COMMANDS_MAX) as u64).await;
        assert_eq!(answer(bench.submit(LONG)).await, Err(OVERLOADED), "and there it ends");
        assert_unanswered(waiting.into_iter().chain([large, stalled]));
    });
}

#[test]
fn while_reads_are_turned_away_new_orders_are_too() {
    simulate(async {
        let mut bench = Bench::new(Some(ME), [done(), done(), done()]);
        let read = bench.reads.clone().try_acquire_owned().expect("there is room for one");
        for commands in [vec![place_order()], vec![place_order(); 2]] {
            assert_eq!(answer(bench.submit_all(commands, LONG, false)).await, Err(OVERLOADED));
        }
        bench.let_go.add_permits(3);
        for commands in [vec![CONFIRMATION], vec![cancel_order()]] {
            assert!(answer(bench.submit_all(commands, LONG, false)).await.is_ok());
            bench.batch().await;
        }
        drop(read);
        assert!(answer(bench.submit_all(vec![place_order()], LONG, false)).await.is_ok());
    });
}

#[test]
fn money_overtakes_what_came_before_it_and_a_batch_everything_else_lets_pass() {
    simulate(async {
        let mut bench = Bench::new(Some(ME), [done(), done(), done()]);
        let mut waiting = vec![bench.submit(LONG)];
        bench.batch().await;
        let mut queued = 0;
        for commands in [vec![place_order(); 998], vec![place_order()], vec![cancel_order()], vec![CONFIRMATION]] {
            queued += commands.len() as u64;
            waiting.push(bench.submit_all(commands, LONG, false));
            bench.queued(queued).await;
        }
        bench.let_go.add_permits(3);
        assert_eq!(bench.told().await, [CONFIRMATION, cancel_order(), place_order()], "998 more do not fit");
        assert_eq!(bench.batch().await, 998);
        for submitting in waiting {
            assert!(answer(submitting).await.is_ok());
        }
    });
}

#[test]
fn batches_of_a_stream_come_back_to_their_order() {
    simulate(async {
        let mut bench = Bench::with(2, true, Some(ME), [End::NotDone, End::NotDone, done(), done()]);
        let stream = StreamOrder::default();
        let order = bench.submit_on(&stream, place_order()).await;
        assert_eq!(bench.told().await, [place_order()]);
        let payment = bench.submit_on(&stream, CONFIRMATION).await;
        assert_eq!(bench.told().await, [CONFIRMATION], "one behind the other");
        bench.let_go.add_permits(1);
        bench.queued(1).await;
        let alone = bench.submit_all(vec![cancel_order()], LONG, false);
        assert_eq!(bench.told().await, [cancel_order()], "the order waits until its payment is back, and keeps nobody else");
        bench.let_go.add_permits(3);
        assert_eq!(bench.told().await, [place_order(), CONFIRMATION]);
        for submitting in [order, payment, alone] {
            assert!(answer(submitting).await.is_ok());
        }
    });
}

#[test]
fn batches_of_a_stream_do_not_overtake_each_other_on_the_way_to_the_leader_and_keep_back_nobody_else() {
    simulate(async {
        let mut bench = Bench::new(Some(OTHER), [done(), done(), done()]);
        let stream = StreamOrder::default();
        let order = bench.submit_on(&stream, place_order()).await;
        assert_eq!(bench.told().await, [place_order()]);
        let payment = bench.submit_on(&stream, CONFIRMATION).await;
        let alone = bench.submit_all(vec![cancel_order()], LONG, false);
        assert_eq!(bench.told().await, [cancel_order()], "the payment waits for its order's answer");
        bench.let_go.add_permits(3);
        assert_eq!(bench.told().await, [CONFIRMATION]);
        for submitting in [order, payment, alone] {
            assert!(answer(submitting).await.is_ok());
        }
    });
}

#[test]
fn what_one_stream_has_on_its_way_to_the_leader_keeps_no_payment_of_another() {
    simulate(async {
        let mut bench = Bench::new(Some(OTHER), []);
        let (portal, gateway) = (StreamOrder::default(), StreamOrder::default());
        let mut waiting = vec![bench.submit_on(&portal, place_order()).await];
        assert_eq!(bench.told().await, [place_order()]);
        waiting.push(bench.submit_on(&portal, place_order()).await);
        waiting.push(bench.submit_on(&gateway, CONFIRMATION).await);
        assert_eq!(bench.told().await, [CONFIRMATION], "and the portal's next order waits");
        assert_eq!(bench.metrics.queued_commands.get(), 1);
        assert_unanswered(waiting);
    });
}

#[test]
fn a_payment_passes_another_streams_that_waits_for_the_answer_to_its_first() {
    simulate(async {
        let mut bench = Bench::new(Some(OTHER), []);
        let gateways = [StreamOrder::default(), StreamOrder::default()];
        let mut waiting = vec![bench.submit_on(&gateways[0], CONFIRMATION).await];
        assert_eq!(bench.told().await, [CONFIRMATION]);
        for gateway in &gateways {
            waiting.push(bench.submit_on(gateway, CONFIRMATION).await);
        }
        assert_eq!(bench.told().await, [CONFIRMATION]);
        assert_eq!(bench.metrics.queued_commands.get(), 1, "the first gateway's second");
        assert_unanswered(waiting);
    });
}

#[test]
fn what_waited_for_a_batch_of_its_stream_goes_when_that_ones_time_is_over() {
    simulate(async {
        let mut bench = Bench::new(Some(OTHER), [End::Unknown]);
        let stream = StreamOrder::default();
        let payment = bench.submit_on_within(&stream, CONFIRMATION, SHORT).await;
        assert_eq!(bench.told().await, [CONFIRMATION]);
        let order = bench.submit_on(&stream, place_order()).await;
        assert!(answer(payment).await.is_err(), "its caller is gone");
        bench.let_go.add_permits(1);
        assert_eq!(Config::timeout(LONG / 2, bench.told()).await.expect("nothing else wakes it"), [place_order()]);
        assert_unanswered([order]);
    });
}

#[test]
fn new_orders_on_their_way_to_the_leader_keep_no_payment_here() {
    simulate(async {
        let mut bench = Bench::new(Some(OTHER), []);
        let mut waiting = Vec::new();
        for _ in 0..limits::FORWARDS_IN_FLIGHT_MAX {
            waiting.push(bench.submit_all(vec![place_order()], LONG, false));
            assert_eq!(bench.told().await, [place_order()]);
        }
        waiting.push(bench.submit_all(vec![place_order()], LONG, false));
        bench.queued(1).await;
        waiting.push(bench.submit(LONG));
        assert_eq!(bench.told().await, [CONFIRMATION], "alone: the leader has a bound for each class");
        assert_unanswered(waiting);
    });
}

#[test]
fn what_the_leader_has_no_room_for_is_not_sent_again_and_its_caller_told_at_once() {
    simulate(async {
        let bench = Bench::new(Some(OTHER), [End::Overloaded, End::Unknown, End::Overloaded, done()]);
        bench.let_go.add_permits(1);
        let overloaded = SubmitError::Retry { leader: Some(OTHER), reason: RetryReason::Overloaded };
        assert_eq!(answer(bench.submit_all(vec![place_order()], LONG, false)).await, Err(overloaded));
        assert_eq!(bench.metrics.shed.of(Class::NewOrder).get(), 1);
        bench.let_go.add_permits(3);
        assert!(answer(bench.submit(LONG)).await.is_ok(), "of what may have happened nobody says that it did not");
    });
}
