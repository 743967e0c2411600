//! Attempts at a gateway: the policy, the cap, payout links and the feature level.

use stampede_domain::PaymentReport;

use super::*;

#[test]
fn nothing_starts_unless_the_policy_allows_it() {
    let mut books = Books::of([pay("p", 1, 15_000)]);
    books.refuses(&start(1), Refusal::RefundNotAutomatic);
    let cases: [(fn(&mut RefundPolicy), _); 3] = [
        (|policy| (policy.midtrans, policy.xendit) = (false, true), Some(Obstacle::AutomaticOff)),
        (|policy| policy.is_dry_run = true, None),
        (|policy| policy.daily_cap = idr(14_999), Some(Obstacle::AboveDailyCap)),
    ];
    for (version, (change, obstacle)) in (1..).zip(cases) {
        books.does([policy(version, change)]);
        assert_eq!(books.status("p"), (RefundState::Due, Payer::Clerk, obstacle));
        books.refuses(&start(1), Refusal::RefundNotAutomatic);
    }
    books.refuses(&policy(3, |_| {}), Refusal::PolicyVersionReused { field: "terms" });
    books.refuses(&policy(5, |_| {}), Refusal::PolicyVersionSkipped);
    books.does([policy(4, |policy| policy.daily_cap = idr(15_000)), start(1)]);
}

#[test]
fn payment_of_an_unknown_order_waits_for_a_clerk() {
    let mut books = Books::of([pay("p", 9, 15_000), policy(1, |_| {})]);
    assert_eq!(books.status("p"), (RefundState::Due, Payer::Clerk, Some(Obstacle::OrderUnknown)));
    books.refuses(&start(1), Refusal::RefundNotAutomatic);
    books.does([of_p(RefundStep::Retry), start(1)]);
}

#[test]
fn cap_counts_attempts_until_they_fail_or_the_day_ends_in_jakarta() {
    let mut books = Books::of([
        pay("p", 1, 15_000),
        pay("q", 2, 15_000),
        policy(1, |policy| policy.daily_cap = idr(29_999)),
    ]);
    let other = |number| {
        RefundStep::Start { number, channel: Channel::Refund, amount: idr(15_000) }
            .into_command(payment_name("q"))
    };
    books.does([start(1)]);
    books.refuses(&other(1), Refusal::DailyCapReached);
    books.does([fail_attempt(1, Obstacle::LowBalance, None), other(1)]);
    assert_eq!(
        books.status("p"),
        (RefundState::Due, Payer::Leader, Some(Obstacle::DailyCapReached))
    );
    books.now_ms = DAY_MS / 24 * 17 - 1;
    books.refuses(&start(2), Refusal::DailyCapReached);
    books.now_ms += 1;
    books.does([start(2)]);
}

#[test]
fn open_attempt_excludes_every_other_payout() {
    let mut books = Books::automatic();
    books.does([start(1)]);
    books.replays(&start(1));
    books.refuses(&start(2), Refusal::AttemptStale);
    for command in [settle("p", 15_000, "t"), claim("b"), correct("p", 10), of_p(RefundStep::Retry)]
    {
        books.refuses(&command, Refusal::AttemptOpen);
    }
    // A deposed leader knows of one request, and its successor has sent another.
    let resend = of_p(RefundStep::Resend { number: 1, sends: 1 });
    books.does([resend.clone()]);
    books.refuses(&resend, Refusal::AttemptStale);
    books.refuses(&fail_attempt(1, Obstacle::NotReceived, None), Refusal::AttemptStale);

    let abandon = of_p(RefundStep::Abandon { number: 1 });
    books.refuses(&abandon, Refusal::AttemptOpen);
    books.now_ms += 10 * 60 * 1_000;
    books.does([abandon]);
    books.refuses(&start(2), Refusal::RefundNotAutomatic);
    books.does([settle("p", 15_000, "t")]);
}

#[test]
fn number_of_a_failed_attempt_is_not_used_again() {
    let mut books = Books::with_links();
    books.does([start(1), fail_attempt(1, Obstacle::MethodNotRefundable, None)]);
    books.refuses(&start_link(1, 1), Refusal::AttemptStale);
    books.does([start_link(2, 1)]);
}

#[test]
fn payout_and_its_notification_count_once_in_either_order() {
    let total = ReversedAmount::Total(idr(15_000));
    let payout = paid_out(1, PaidOut::Refund(total), "key");
    let notification = reverse("p", "refund-15000", total);
    for [first, second] in [[&payout, &notification], [&notification, &payout]] {
        let mut books = Books::automatic();
        books.does([start(1), first.clone()]);
        books.run(second);
        assert_eq!(books.sums(), [0, 0, 0, 0, 15_000, 0, 0]);
        assert_eq!(books.refund().payout.open_attempt(), None);
    }
}

#[test]
fn bounced_refund_is_tried_again_a_few_times() {
    let mut books = Books::automatic();
    for number in 1..=5 {
        let id = format!("r{number}");
        books.does([
            start(number),
            paid_out(number, PaidOut::Refund(part(15_000)), &id),
            fail(&id),
        ]);
        let next = if number < 5 {
            (Payer::Leader, Obstacle::TransferFailed)
        } else {
            (Payer::Clerk, Obstacle::TooManyFailures)
        };
        assert_eq!(books.status("p"), (RefundState::Bounced, next.0, Some(next.1)));
    }
}

#[test]
fn link_needs_an_obstacle_and_the_orders_own_portal() {
    let mut books = Books::with_links();
    books.refuses(&start_link(1, 1), Refusal::RefundNotAutomatic);
    books.does([defer(Obstacle::MethodNotRefundable)]);
    assert_eq!(
        books.status("p"),
        (RefundState::NeedsDestination, Payer::Portal, Some(Obstacle::MethodNotRefundable))
    );
    books.refuses(&defer(Obstacle::LowBalance), Refusal::AttemptStale);
    books.refuses(&by(Role::Portal, "other", start_link(1, 1)), Refusal::PaymentUnknown);
    books.refuses(&by(Role::Clerk, "sari", start_link(1, 1)), Refusal::NotPermitted);
    books.refuses(
        &by(Role::Admin, "root", paid_out(1, PaidOut::Link(1, idr(15_000)), "l1")),
        Refusal::NotPermitted,
    );

    // A key that Xendit never took is used again, and one that it took is not.
    books.does([
        by(Role::Portal, "toko", start_link(1, 1)),
        fail_attempt(1, Obstacle::LowBalance, None),
        start_link(2, 1),
    ]);
    assert_eq!(books.status("p"), (RefundState::InFlight, Payer::Portal, None));
    books.does([
        accept(2, Channel::Link(1), "l1"),
        fail_attempt(2, Obstacle::LinkFailed, Some("l1")),
    ]);
    books.refuses(&start_link(3, 1), Refusal::AttemptStale);
    books.does([start_link(3, 2), paid_out(3, PaidOut::Link(2, idr(15_000)), "l2")]);
    books.replays(&paid_out(3, PaidOut::Link(2, idr(15_000)), "l2"));
    books.does([reverse("p", "r", part(15_000))]);
    assert_eq!(
        books.sums(),
        [0, 0, 0, 0, 15_000, 15_000, 15_000],
        "a refund after a link is a second payout"
    );
}

#[test]
fn link_stays_open_behind_a_chargeback() {
    let mut books = Books::with_links();
    books.does([
        defer(Obstacle::WindowClosed),
        start_link(1, 1),
        reverse("p", "c", Whole),
        fail("c"),
    ]);
    assert_eq!(books.status("p").0, RefundState::InFlight);
    books.does([reverse("p", "c2", Whole), paid_out(1, PaidOut::Link(1, idr(15_000)), "l1")]);
    assert_eq!(books.sums()[6], 15_000);
}

#[test]
fn attempt_that_pays_after_a_clerk_did_is_a_loss() {
    for late in [paid_out(1, PaidOut::Refund(part(15_000)), "r1"), reverse("p", "r1", part(15_000))]
    {
        let mut books = Books::automatic();
        books.does([start(1)]);
        books.now_ms += DAY_MS;
        books.does([of_p(RefundStep::Abandon { number: 1 }), settle("p", 15_000, "t"), late]);
        assert_eq!(books.sums(), [0, 0, 0, 0, 15_000, 15_000, 15_000]);
        books.does([fail("r1")]);
        assert_eq!(books.sums(), [0, 0, 0, 0, 15_000, 0, 0], "the clerk's transfer stands");
    }
}

#[test]
fn link_that_pays_too_much_is_a_loss_outside_the_gateways_total() {
    let mut books = Books::with_links();
    books.does([
        defer(Obstacle::WindowClosed),
        start_link(1, 1),
        reverse("p", "r1", ReversedAmount::Total(idr(5_000))),
    ]);
    books.does([paid_out(1, PaidOut::Link(1, idr(15_000)), "l1")]);
    assert_eq!(books.sums(), [0, 0, 0, 0, 15_000, 5_000, 5_000]);
    books.does([reverse("p", "r2", ReversedAmount::Total(idr(6_000)))]);
    assert_eq!(books.sums()[6], 6_000);
}

#[test]
fn resend_on_a_later_day_counts_against_that_days_cap() {
    let mut books = Books::automatic();
    books.does([start(1), policy(2, |policy| policy.daily_cap = idr(14_999))]);
    books.now_ms += DAY_MS;
    books.refuses(&of_p(RefundStep::Resend { number: 1, sends: 1 }), Refusal::DailyCapReached);
}

#[test]
fn open_recovery_starts_nothing_but_adopts_lost_attempts() {
    let mut books = Books::automatic();
    books.does([RecoveryCommand::Begin(RecoveryTerms::default()).into()]);
    books.refuses(&start(1), Refusal::RecoveryOpen);
    books.refuses(&claim("b"), Refusal::RecoveryOpen);
    books
        .does([accept(3, Channel::Refund, "r3"), paid_out(3, PaidOut::Refund(part(15_000)), "r3")]);
    assert_eq!(books.status("p").0, RefundState::Paid);
}

#[test]
fn level_one_has_neither_methods_nor_refund_commands() {
    let mut with_method = with_details(pay("p", 1, 20_000), 0, &["a"]);
    let Action::RecordPayment(PaymentReport { details, .. }) = &mut with_method.action else {
        panic!("has details")
    };
    details.method = Some(stampede_domain::payment::method::PaymentMethod::Qris);
    for command in [with_method, fail("t"), policy(1, |_| {})] {
        for command in [
            by(Role::Admin, "root", command.clone()),
            command.in_drill(stampede_domain::DrillId::new(1)),
        ] {
            assert_eq!(command.level(), FeatureLevel::TWO);
            assert_level_too_low(&MemoryLedger::default(), FeatureLevel::ONE, &command);
        }
    }
}
