//! Claims, corrections and the second clerk.

use super::*;

#[test]
fn corrected_settlement_waits_for_a_clerk() {
    let mut books = Books::automatic();
    books.does([settle("p", 15_000, "typo"), correct("p", 12)]);
    books.refuses(&start(1), Refusal::RefundNotAutomatic);
    books.does([settle("p", 15_000, "t")]);
}

#[test]
fn claimed_amount_can_be_settled_after_more_fell_due() {
    let mut books = Books::of([
        pay("p", 1, 20_000),
        reverse("p", "c", part(10_000)),
        fail("c"),
        claim("b"),
        void(1),
    ]);
    books.refuses(&claim("b"), Refusal::RefundClaimed);
    books.does([settle("p", 10_000, "t")]);
    books.replays(&settle("p", 10_000, "t"));
    assert_eq!((books.sums()[3], books.status("p").0), (5_000, RefundState::Due));
}

#[test]
fn claim_keeps_other_clerks_and_the_leader_out() {
    let mut books = Books::automatic();
    books.does([by(Role::Clerk, "sari", claim("monday"))]);
    books.replays(&by(Role::Clerk, "sari", claim("monday")));
    for command in [
        by(Role::Clerk, "joko", claim("monday")),
        claim("other"),
        by(Role::Clerk, "joko", settle("p", 15_000, "t")),
        start(1),
    ] {
        books.refuses(&command, Refusal::RefundClaimed);
    }
    books.replays(&of_p(RefundStep::Unclaim { batch: reference("other") }));
    books.does([
        of_p(RefundStep::Unclaim { batch: reference("monday") }),
        by(Role::Clerk, "joko", claim("tuesday")),
    ]);
    books.does([by(Role::Clerk, "joko", settle("p", 15_000, "t"))]);
}

#[test]
fn one_clerk_cannot_record_and_refund_a_large_sum_alone() {
    const TRILLION: u64 = 1_000_000_000_000;
    let second_clerk = policy(1, |policy| policy.second_clerk_above = Some(idr(1_000_000)));
    let mut books = Books::of([]);
    books.refuses(&second_clerk, Refusal::CallerUnknown);
    books.does([
        by(Role::Admin, "root", second_clerk),
        by(Role::Clerk, "sari", pay("small", 9, 1_000_000)),
    ]);
    books.does([by(Role::Gateway, "midtrans", pay("notified", 9, TRILLION))]);
    let settlement =
        |id| ManualEntry::Settlement { amount: idr(TRILLION), reference: reference(id) };
    let reversal = ManualEntry::Reversal {
        reference: reference("c"),
        kind: stampede_domain::ReversalKind::Chargeback,
        amount: Whole,
    };
    let steps = [
        (pay("p", 9, TRILLION), ManualEntry::Payment { order: order_id(9), amount: idr(TRILLION) }),
        (settle("p", TRILLION, "t1"), settlement("t1")),
        (fail("t1"), ManualEntry::FailedTransfer { reference: reference("t1") }),
        (settle("p", TRILLION, "t2"), settlement("t2")),
        (correct("p", 0), ManualEntry::Correction { entry: Place { log_index: 0, offset: 0 } }),
        (reverse("p", "c", Whole), reversal),
    ];
    for (mut command, mut entry) in steps {
        if let (Action::CorrectEntry { entry: wrong, .. }, ManualEntry::Correction { entry }) =
            (&mut command.action, &mut entry)
        {
            *wrong = books.refund().settled.as_ref().unwrap().place;
            *entry = *wrong;
        }
        let approve = of_p(RefundStep::Approve(entry));
        let command = by(Role::Clerk, "sari", command);
        books.refuses(&command, Refusal::ApprovalRequired);
        books.does([by(Role::Clerk, "sari", approve.clone())]);
        books.refuses(&command, Refusal::ApprovalRequired);
        books.does([by(Role::Clerk, "joko", approve.clone())]);
        books.now_ms += 7 * DAY_MS + 1;
        books.refuses(&command, Refusal::ApprovalRequired);
        books.does([by(Role::Clerk, "joko", approve), command.clone()]);
        books.replays(&command);
    }
}
