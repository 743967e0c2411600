//! Notes on open attempts, doubts, temporary failures, and refunds that may have been paid twice.

use stampede_domain::Payment;
use stampede_domain::refund::payout::{AttemptNote, AttemptNotes, Payout};

use super::*;

fn note(number: u32, obstacle: Option<Obstacle>) -> Command {
    of_p(RefundStep::Note { number, note: AttemptNote::Obstacle(obstacle) })
}

fn recipient(number: u32, digest: u64) -> Command {
    of_p(RefundStep::Note { number, note: AttemptNote::Recipient(digest) })
}

fn payout(books: &Books) -> &Payout {
    &books.refund().payout
}

fn is_offered_to_clerks(books: &Books) -> bool {
    let Ok(totals) = books.ledger.totals();
    let payment = books.ledger.peek::<Payment>(&payment_name("p")).unwrap();
    let context = totals.refund_context(LedgerTime(books.now_ms));
    let Ok(status) = context.status_in(&books.ledger, books.refund(), payment);
    status.is_payable_by_hand()
}

#[test]
fn note_needs_a_node_an_open_attempt_and_a_stored_obstacle() {
    let unknown = Some(Obstacle::OutcomeUnknown);
    let mut books = Books::automatic();
    books.refuses(&note(1, None), Refusal::AttemptStale);
    books.does([start(1)]);
    books.refuses(&note(2, unknown), Refusal::AttemptStale);
    books.refuses(&note(1, Some(Obstacle::Disputed)), Refusal::AttemptStale);
    books.refuses(&by(Role::Admin, "root", note(1, unknown)), Refusal::NotPermitted);
    books.refuses(&by(Role::Portal, "toko", recipient(1, 7)), Refusal::NotPermitted);

    books.does([note(1, unknown)]);
    books.replays(&note(1, unknown));
    assert_eq!(books.status("p"), (RefundState::InFlight, Payer::Leader, unknown));
    books.refuses(&claim("b"), Refusal::AttemptOpen);
    books.does([note(1, None)]);
    assert_eq!(books.status("p"), (RefundState::InFlight, Payer::Leader, None));
}

#[test]
fn first_acceptance_clears_the_obstacle_and_keeps_the_recipient() {
    let mut books = Books::automatic();
    books.does([start(1), recipient(1, 7), note(1, Some(Obstacle::OutcomeUnknown))]);
    books.does([accept(1, Channel::Refund, "r")]);
    assert_eq!(payout(&books).notes, AttemptNotes { obstacle: None, recipient: Some(7) });

    books.does([note(1, Some(Obstacle::DuplicateRequest))]);
    books.replays(&accept(1, Channel::Refund, "r"));
    assert_eq!(payout(&books).notes.obstacle, Some(Obstacle::DuplicateRequest));
}

#[test]
fn every_end_of_an_attempt_clears_its_notes() {
    let ends = [
        fail_attempt(1, Obstacle::TransferFailed, Some("r")),
        paid_out(1, PaidOut::Refund(part(15_000)), "gateway-id"),
        reverse("p", "r", Whole),
        of_p(RefundStep::Abandon { number: 1 }),
    ];
    for end in ends {
        let mut books = Books::automatic();
        books.does([start(1), accept(1, Channel::Refund, "r")]);
        books.does([recipient(1, 7), note(1, Some(Obstacle::DuplicateRequest))]);
        books.now_ms += DAY_MS;
        books.does([end.clone()]);
        assert_eq!(payout(&books).notes, AttemptNotes::default(), "{end:?}");
    }
}

#[test]
fn no_policy_offers_clerks_a_refund_in_doubt() {
    let dry_run_at_the_cap = |policy: &mut RefundPolicy| {
        policy.is_dry_run = true;
        policy.daily_cap = idr(15_000);
    };
    let policies = [
        policy(2, |policy| policy.midtrans = false),
        policy(3, |policy| policy.daily_cap = idr(14_999)),
        policy(4, |policy| policy.is_dry_run = true),
        policy(5, dry_run_at_the_cap),
    ];
    let spend = RefundStep::Start { number: 1, channel: Channel::Refund, amount: idr(1) };
    for &obstacle in Obstacle::ALL.iter().filter(|obstacle| obstacle.is_stored()) {
        // Order 9 is unknown.
        for order in [1, 9] {
            let mut books = Books::of([pay("p", order, 15_000), pay("q", 2, 1), policy(1, |_| {})]);
            books.does([spend.clone().into_command(payment_name("q")), defer(obstacle)]);
            for command in &policies {
                books.does([command.clone()]);
                let is_offered = is_offered_to_clerks(&books);
                let is_in_doubt = obstacle.is_doubt() || order == 9;
                assert_eq!(is_offered, !is_in_doubt, "{obstacle:?} after {command:?}");
            }
        }
    }
}

#[test]
fn only_a_look_up_that_succeeds_ends_a_doubt() {
    let mut books = Books::automatic();
    books.does([defer(Obstacle::LookUpFailing), defer(Obstacle::StatusLagging)]);
    books.refuses(&defer(Obstacle::LookUpFailing), Refusal::AttemptStale);
    books.refuses(&defer(Obstacle::LinkCallFailed), Refusal::AttemptStale);
    books.does([start(1)]);
    assert_eq!(books.status("p"), (RefundState::InFlight, Payer::Leader, None));
}

#[test]
fn temporary_failure_of_the_refund_api_is_not_counted_from_level_three() {
    let table = [
        (FeatureLevel::TWO, Channel::Refund, Obstacle::LowBalance, 1),
        (FeatureLevel::THREE, Channel::Refund, Obstacle::LowBalance, 0),
        (FeatureLevel::THREE, Channel::Refund, Obstacle::TemporarilyRefused, 0),
        (FeatureLevel::THREE, Channel::Refund, Obstacle::TransferFailed, 1),
        (FeatureLevel::THREE, Channel::Link(1), Obstacle::LowBalance, 1),
    ];
    for (level, channel, cause, failures) in table {
        let mut books = Books::automatic();
        books.does([accept(1, channel, "r")]);
        run_at(&mut books, level, &fail_attempt(1, cause, Some("r")));
        assert_eq!(payout(&books).open_attempt(), None);
        assert_eq!(payout(&books).failures, failures, "level {level}, {channel:?}, {cause:?}");
    }
}

#[test]
fn level_two_has_neither_notes_nor_the_later_obstacles() {
    let mut commands = vec![note(1, None), recipient(1, 7)];
    for &obstacle in Obstacle::ALL.iter().filter(|it| **it > Obstacle::DailyCapReached) {
        commands.extend([defer(obstacle), fail_attempt(1, obstacle, None)]);
    }
    let books = Books::automatic();
    for command in commands {
        assert_level_too_low(&books.ledger, FeatureLevel::TWO, &command);
    }
}

#[test]
fn claim_hides_no_doubt() {
    for &stored in Obstacle::ALL.iter().filter(|obstacle| obstacle.is_stored()) {
        let mut books = Books::automatic();
        books.does([defer(stored), claim("b")]);
        let shown = if stored.is_doubt() { stored } else { Obstacle::Claimed };
        assert_eq!(books.status("p"), (RefundState::InFlight, Payer::Clerk, Some(shown)));
    }
}

#[test]
fn undone_settlement_keeps_the_doubt_from_level_four() {
    let levels = [
        (FeatureLevel::THREE, Obstacle::PayoutBounced),
        (FeatureLevel::FOUR, Obstacle::BooksDiffer),
    ];
    for (level, expected) in levels {
        for is_bounce in [true, false] {
            let mut books = Books::automatic();
            books.does([defer(Obstacle::BooksDiffer), settle("p", 15_000, "t")]);
            let undo = if is_bounce { fail("t") } else { correct("p", books.next_index - 1) };

            run_at(&mut books, level, &undo);
            assert_eq!(books.status("p").2, Some(expected), "level {level}, {undo:?}");
        }
    }
}

#[test]
fn refund_that_waits_for_a_clerk_can_come_into_doubt_from_level_four() {
    for stored in [Obstacle::LinkRejected, Obstacle::PayoutBounced] {
        let mut books = Books::automatic();
        books.does([defer(stored)]);
        let refused = run_at(&mut books, FeatureLevel::THREE, &defer(Obstacle::BooksDiffer));
        assert_eq!(refused, Outcome::Refused(Refusal::AttemptStale));

        books.does([defer(Obstacle::BooksDiffer)]);
        assert!(!is_offered_to_clerks(&books), "{stored:?}");
    }
}

/// Returns the log index and the amount of each assumed duplicate.
fn assumed_duplicates(books: &Books) -> Vec<(u64, u64)> {
    let payment = books.ledger.peek::<Payment>(&payment_name("p")).unwrap();
    let duplicates = books.refund().assumed_duplicates(payment);
    duplicates.iter().map(|it| (it.settlement.place.log_index, it.amount.as_idr())).collect()
}

/// A void's refund of Rp15,000 is settled as `t`. Entry 13 reverses that amount.
fn settled_and_reversed(reversal: &str) -> Books {
    let settlement = settle("p", 15_000, "t");
    Books::of([pay("p", 1, 20_000), void(1), settlement, reverse("p", reversal, part(15_000))])
}

#[test]
fn refund_that_was_paid_twice_is_shown_and_booked_from_level_four() {
    let mut books = settled_and_reversed("r");
    let refused = run_at(&mut books, FeatureLevel::THREE, &correct("p", 13));
    assert_eq!(refused, Outcome::Refused(Refusal::EntryUnknown));
    assert_eq!(assumed_duplicates(&books), [(13, 15_000)]);
    assert_eq!(books.sums(), [0, 0, 5_000, 0, 15_000, 0, 0]);

    books.does([correct("p", 13)]);
    books.replays(&correct("p", 13));
    books.replays(&reverse("p", "r", part(15_000)));
    assert_eq!(assumed_duplicates(&books), []);
    assert_eq!(books.sums(), [0, 0, 0, 0, 15_000, 15_000, 10_000]);
}

#[test]
fn repeat_of_a_second_transfer_gets_the_first_reply_from_level_six() {
    let mut books = settled_and_reversed("r");
    let repeat = reverse("p", "r", part(15_000));
    let first = books.run(&repeat);

    books.does([correct("p", 13)]);
    assert_eq!(books.run(&repeat), first);

    let at_level_five = run_at(&mut books, FeatureLevel(5), &repeat);
    let refund_parts = [first.outcome, at_level_five].map(|outcome| {
        let Outcome::PaymentReversed(reversed) = outcome else { panic!("{outcome:?}") };
        reversed.reversal.refund_part
    });
    assert_eq!(refund_parts, [idr(15_000), idr(0)]);
}

#[test]
fn nothing_is_due_or_lost_once_either_of_two_transfers_comes_back() {
    for transfer in ["t", "r"] {
        let mut books = settled_and_reversed("r");
        books.does([correct("p", 13), fail(transfer)]);
        assert_eq!(books.sums(), [0, 0, 5_000, 0, 15_000, 0, 0], "{transfer}");
        assert_eq!(assumed_duplicates(&books), [], "{transfer}");
    }
}

#[test]
fn nothing_is_assumed_about_a_chargeback_or_the_same_reference() {
    for reversal in ["c", "t"] {
        let mut books = settled_and_reversed(reversal);
        assert_eq!(assumed_duplicates(&books), [], "{reversal}");
        books.refuses(&correct("p", 13), Refusal::EntryUnknown);
    }
}

#[test]
fn each_partial_refund_after_the_settlement_is_booked_by_itself() {
    let mut books = Books::of([
        pay("p", 1, 15_000),
        reverse("p", "r1", part(5_000)),
        settle("p", 10_000, "t"),
        reverse("p", "r2", part(4_000)),
        reverse("p", "r3", part(6_000)),
    ]);
    assert_eq!(assumed_duplicates(&books), [(13, 4_000), (14, 6_000)]);
    books.refuses(&correct("p", 11), Refusal::EntryUnknown);

    books.does([correct("p", 13)]);
    assert_eq!(assumed_duplicates(&books), [(14, 6_000)]);
    assert_eq!(books.sums(), [0, 0, 0, 0, 15_000, 4_000, 4_000]);
}

#[test]
fn level_three_stores_no_later_obstacle() {
    let books = Books::automatic();
    for &obstacle in Obstacle::ALL.iter().filter(|it| **it > Obstacle::DuplicateRequest) {
        for command in [defer(obstacle), fail_attempt(1, obstacle, None), note(1, Some(obstacle))] {
            assert_level_too_low(&books.ledger, FeatureLevel::THREE, &command);
        }
    }
}
