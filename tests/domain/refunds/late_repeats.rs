//! A clerk's claim, retry or approval that arrives again after later steps.

use stampede_domain::refund::command::RefundCommand;

use super::*;

/// Returns the step as a clerk sends it who has just read the ledger.
fn as_of_now(books: &Books, step: RefundStep) -> Command {
    let command =
        RefundCommand { payment: payment_name("p"), step, read_index: Some(books.next_index - 1) };
    by(Role::Clerk, "desk", command.into())
}

#[test]
fn late_claim_or_unclaim_does_not_undo_a_later_step() {
    let batch = || reference("b");
    let mut books = Books::automatic();
    let first_claim = as_of_now(&books, RefundStep::Claim { batch: batch() });
    books.does([first_claim.clone()]);
    books.replays(&first_claim);

    let unclaim = as_of_now(&books, RefundStep::Unclaim { batch: batch() });
    books.does([unclaim.clone()]);
    books.replays(&unclaim);
    books.refuses(&first_claim, Refusal::AttemptStale);

    books.does([as_of_now(&books, RefundStep::Claim { batch: batch() })]);
    books.refuses(&unclaim, Refusal::AttemptStale);

    // This claim changes nothing at first, and must not take the refund after the bounce.
    let repeated_claim = as_of_now(&books, RefundStep::Claim { batch: batch() });
    books.replays(&repeated_claim);
    books.does([settle("p", 15_000, "t"), fail("t")]);
    books.refuses(&repeated_claim, Refusal::AttemptStale);
}

#[test]
fn late_retry_does_not_end_a_later_doubt() {
    let mut books = Books::automatic();
    let retry = as_of_now(&books, RefundStep::Retry);
    books.does([retry.clone()]);
    books.replays(&retry);

    books.does([defer(Obstacle::BooksDiffer)]);
    books.refuses(&retry, Refusal::AttemptStale);
    assert_eq!(books.status("p"), (RefundState::Due, Payer::Clerk, Some(Obstacle::BooksDiffer)));
}

#[test]
fn late_approval_does_not_replace_a_later_one_or_renew_itself() {
    let approve = |books: &Books, number| {
        as_of_now(books, RefundStep::Approve(ManualEntry::AbandonedAttempt { number }))
    };
    let mut books = Books::automatic();
    let first = approve(&books, 1);
    books.does([first.clone()]);
    books.replays(&first);

    let second = approve(&books, 2);
    books.does([second.clone()]);
    books.refuses(&first, Refusal::AttemptStale);

    books.now_ms += 8 * DAY_MS;
    books.refuses(&second, Refusal::AttemptStale);
}
