//! Tests of the portals' shares of the queue, and of their turns.

use stampede_domain::{Caller, Command, Credential, Role};

use super::{
    CONFIRMATION, LONG, OVERLOADED, answer, assert_done, assert_pending, cancel_order, place_order,
    queued, simulate, stalled,
};
use crate::limits;

fn from_portal(portal: &str, command: Command, count: usize) -> Vec<Command> {
    vec![
        command.given_by(Caller::new(Role::Portal, portal, Credential::ApiKey).expect("valid"));
        count
    ]
}

#[test]
fn portal_that_fills_the_queue_from_any_node_is_shed_alone() {
    for (fills_from_peer, from_peer) in [(false, false), (false, true), (true, false), (true, true)]
    {
        simulate(async move {
            let (harness, mut waiting) = stalled().await;
            let flood = from_portal("noisy", cancel_order(), limits::QUEUE_STAMPING_COMMANDS_MAX);
            waiting.push(queued(&harness, flood, fills_from_peer).await);
            for (command, count) in [(place_order(), 1), (place_order(), 2), (cancel_order(), 1)] {
                let shed = harness.submit_all(
                    from_portal("noisy", command.clone(), count),
                    LONG,
                    from_peer,
                );
                assert_eq!(answer(shed).await, Err(OVERLOADED));
                waiting
                    .push(queued(&harness, from_portal("modest", command, count), from_peer).await);
            }
            let coalesced =
                [from_portal("noisy", place_order(), 9), from_portal("modest", place_order(), 1)]
                    .concat();
            waiting.push(queued(&harness, coalesced, true).await);
            assert_pending(waiting);
        });
    }
}

#[test]
fn payments_come_before_every_share_and_keep_their_reserve() {
    simulate(async {
        let (harness, mut waiting) = stalled().await;
        waiting.push(
            queued(&harness, vec![CONFIRMATION; limits::QUEUE_NEW_ORDER_COMMANDS_MAX], false).await,
        );
        assert_eq!(harness.call(from_portal("modest", place_order(), 1)).await, Err(OVERLOADED));
        let up_to_ceiling =
            limits::QUEUE_COMMANDS_OVERDRAFT_MAX - limits::QUEUE_NEW_ORDER_COMMANDS_MAX;
        waiting.push(
            queued(&harness, from_portal("noisy", cancel_order(), up_to_ceiling), true).await,
        );
        assert_eq!(harness.call(from_portal("modest", cancel_order(), 1)).await, Err(OVERLOADED));
        waiting.push(queued(&harness, vec![CONFIRMATION], false).await);
        assert_pending(waiting);
    });
}

#[test]
fn portals_take_turns_command_for_command_after_payments() {
    simulate(async {
        let (mut harness, mut waiting) = stalled().await;
        // The backlog came first, and has the higher priority.
        for _ in 0..4 {
            waiting.push(queued(&harness, from_portal("noisy", cancel_order(), 500), true).await);
        }
        for _ in 0..5 {
            waiting.push(queued(&harness, from_portal("modest", place_order(), 100), false).await);
        }
        harness.release.add_permits(1);
        assert_eq!(
            harness.next_commands().await,
            [from_portal("noisy", cancel_order(), 500), from_portal("modest", place_order(), 500)]
                .concat()
        );
        waiting.push(queued(&harness, vec![CONFIRMATION], false).await);
        harness.release.add_permits(10);
        assert_eq!(harness.next_commands().await[0], CONFIRMATION);
        assert_done(waiting).await;
    });
}
