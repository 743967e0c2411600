//! The payout of refunds: attempts, claims, failed transfers and the second clerk. Order 1 is for
//! two stamps at Rp10,000 each.

use stampede::domain::ReversedAmount::{self, Whole};
use stampede::domain::invariants::violations;
use stampede::domain::{
    Caller, Command, Credential, FeatureLevel, LedgerTime, LedgerView, MemoryLedger, Outcome, Place, Refusal, Reply, Role,
    Rupiah, SettlementReference, apply_at_level,
};
use stampede::testing::{
    Channel, ManualEntry, Obstacle, PaidOut, Payer, RecoveryCommand, RecoveryTerms, RefundCommand, RefundContext, RefundPolicy,
    RefundState, RefundStep, StepOf as _,
};

use crate::support::*;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// A ledger whose first command after the opening ones has log index 10.
struct Books {
    ledger: MemoryLedger,
    next_index: u64,
    now_ms: u64,
}

impl Books {
    #[track_caller]
    fn of(commands: impl IntoIterator<Item = Command>) -> Self {
        let mut books = Self { ledger: MemoryLedger::default(), next_index: 7, now_ms: 1 };
        books.does([open("A24", 100, 20), place(1, "toko.ani", "A24", 2), place(2, "budi", "A24", 2)]);
        books.does(commands);
        books
    }

    /// Payment `p` is due in full, because it is Rp15,000.
    fn automatic() -> Self {
        Self::of([pay("p", 1, 15_000), policy(1, |_| {})])
    }

    fn run(&mut self, command: &Command) -> Reply {
        let reply = execute(&mut self.ledger, self.next_index, self.now_ms, command);
        self.next_index += 1;
        assert_eq!(violations(&self.ledger), [], "after {command:?}");
        reply
    }

    #[track_caller]
    fn does(&mut self, commands: impl IntoIterator<Item = Command>) {
        for command in commands {
            let reply = self.run(&command);
            assert!(!reply.replayed && !matches!(reply.outcome, Outcome::Refused(_)), "{command:?}: {reply:?}");
        }
    }

    #[track_caller]
    fn refuses(&mut self, command: &Command, refusal: Refusal) {
        assert_eq!(self.run(command).outcome, Outcome::Refused(refusal));
    }

    #[track_caller]
    fn replays(&mut self, command: &Command) {
        let reply = self.run(command);
        assert!(reply.replayed, "{reply:?}");
    }

    /// Issued value, fees, held, due, refunded, reversed and lost.
    fn sums(&self) -> [u64; 7] {
        let Ok(all) = self.ledger.totals();
        [all.issued_value(), all.fees, all.held, all.refund_due(), all.refunded, all.reversed, all.lost].map(Rupiah::as_idr)
    }

    fn status(&self, id: &str) -> (RefundState, Payer, Option<Obstacle>) {
        let (Ok(totals), name) = (self.ledger.totals(), payment_name(id));
        let context = RefundContext {
            payouts: totals.payouts,
            is_recovery_open: totals.recovery.open.is_some(),
            now: LedgerTime(self.now_ms),
        };
        let status = context.status(self.ledger.peek_refund(&name).unwrap(), self.ledger.peek_payment(&name).unwrap());
        (status.state, status.payer, status.obstacle)
    }
}

const fn idr(amount: u64) -> Rupiah {
    Rupiah::from_idr(amount)
}

const fn part(amount: u64) -> ReversedAmount {
    ReversedAmount::Part(idr(amount))
}

fn reference(text: &str) -> SettlementReference {
    SettlementReference::new(text).unwrap()
}

fn by(role: Role, name: &str, command: Command) -> Command {
    command.given_by(Caller::new(role, name, Credential::ApiKey).unwrap())
}

fn policy(version: u32, change: impl FnOnce(&mut RefundPolicy)) -> Command {
    let mut policy = RefundPolicy { version, midtrans: true, daily_cap: idr(100_000), ..RefundPolicy::default() };
    change(&mut policy);
    RefundCommand::SetPolicy(policy).into()
}

fn of_p(step: RefundStep) -> Command {
    step.of(payment_name("p"))
}

fn start(number: u32) -> Command {
    of_p(RefundStep::Start { number, channel: Channel::Refund, amount: idr(15_000) })
}

fn start_link(number: u32, link: u32) -> Command {
    of_p(RefundStep::Start { number, channel: Channel::Link(link), amount: idr(15_000) })
}

fn accept(number: u32, channel: Channel, id: &str) -> Command {
    of_p(RefundStep::Accept { number, channel, amount: idr(15_000), reference: reference(id) })
}

fn fail_attempt(number: u32, obstacle: Obstacle, id: Option<&str>) -> Command {
    of_p(RefundStep::Fail { number, sends: 1, obstacle, reference: id.map(reference) })
}

fn paid_out(number: u32, paid: PaidOut, id: &str) -> Command {
    of_p(RefundStep::RecordPayout { number, paid, reference: reference(id) })
}

fn fail(id: &str) -> Command {
    of_p(RefundStep::FailTransfer { reference: reference(id) })
}

fn claim(batch: &str) -> Command {
    of_p(RefundStep::Claim { batch: reference(batch) })
}

fn defer(obstacle: Obstacle) -> Command {
    of_p(RefundStep::Defer { attempts: 0, obstacle })
}

#[test]
fn failed_transfer_gives_the_buyer_what_is_owed_and_no_more() {
    let (paid, with_fee) = (pay("p", 1, 20_000), with_details(pay("p", 1, 22_500), 2_500, &[]));
    let (chargeback, used) = (reverse("p", "c", Whole), stamp_document(1, 1));
    // The sums are issued value, fees, held, due, refunded, reversed and lost.
    let table = [
        ("a won dispute", vec![paid.clone(), chargeback.clone(), fail("c")], [0, 0, 0, 20_000, 0, 0, 0]),
        ("with a fee", vec![with_fee.clone(), chargeback.clone(), fail("c")], [0, 0, 0, 22_500, 0, 0, 0]),
        (
            "one stamp was used",
            vec![with_fee, used.clone(), chargeback.clone(), fail("c")],
            [10_000, 2_500, 0, 10_000, 0, 0, 0],
        ),
        (
            "both were used",
            vec![paid.clone(), used, stamp_document(1, 2), chargeback.clone(), fail("c")],
            [20_000, 0, 0, 0, 0, 0, 0],
        ),
        ("after a void", vec![paid.clone(), void(1), chargeback.clone(), fail("c")], [0, 0, 5_000, 15_000, 0, 0, 0]),
        (
            "before a void",
            vec![paid.clone(), reverse("p", "r", part(19_000)), void(1), fail("r")],
            [0, 0, 5_000, 15_000, 0, 0, 0],
        ),
        (
            "then a void",
            vec![paid.clone(), reverse("p", "r", part(10_000)), fail("r"), void(1)],
            [0, 0, 5_000, 15_000, 0, 0, 0],
        ),
        ("a bounce", vec![paid.clone(), void(1), settle("p", 15_000, "t"), fail("t")], [0, 0, 5_000, 15_000, 0, 0, 0]),
        (
            "a bounce after a chargeback",
            vec![paid.clone(), void(1), settle("p", 15_000, "t"), chargeback.clone(), fail("t")],
            [0, 0, 0, 0, 15_000, 5_000, 0],
        ),
        (
            "a chargeback after a payout is won",
            vec![paid.clone(), void(1), settle("p", 15_000, "t"), chargeback, fail("c")],
            [0, 0, 5_000, 0, 15_000, 0, 0],
        ),
        (
            "a clerk's refund at the gateway fails",
            vec![paid.clone(), void(1), settle("p", 15_000, "t"), reverse("p", "r", part(15_000)), fail("r")],
            [0, 0, 5_000, 15_000, 0, 0, 0],
        ),
        (
            "a second chargeback voids the other stamp",
            vec![
                paid.clone(),
                reverse("p", "c1", part(10_000)),
                fail("c1"),
                settle("p", 10_000, "t"),
                reverse("p", "c2", part(10_000)),
            ],
            [0, 0, 0, 0, 10_000, 10_000, 0],
        ),
        (
            "the first of two payouts bounces",
            vec![
                paid,
                reverse("p", "c", part(10_000)),
                fail("c"),
                settle("p", 10_000, "t"),
                void(1),
                settle("p", 5_000, "u"),
                fail("t"),
            ],
            [0, 0, 5_000, 10_000, 5_000, 0, 0],
        ),
    ];
    for (story, commands, sums) in table {
        assert_eq!(Books::of(commands).sums(), sums, "{story}");
    }
}

#[test]
fn failed_reference_never_pays_again_in_either_order() {
    let mut books = Books::of([pay("p", 1, 15_000), settle("p", 15_000, "t1"), fail("t1"), fail("r1")]);
    assert_eq!(books.status("p"), (RefundState::Bounced, Payer::Clerk, Some(Obstacle::PayoutBounced)));
    books.refuses(&settle("p", 15_000, "t1"), Refusal::TransferFailed);
    books.refuses(&reverse("p", "r1", part(15_000)), Refusal::TransferFailed);
    books.does([settle("p", 15_000, "t2")]);
    books.replays(&fail("t1"));
    assert_eq!(books.status("p").0, RefundState::Paid);
}

#[test]
fn repeated_void_has_its_first_result_after_a_failed_transfer() {
    let mut books = Books::of([pay("p", 1, 20_000), reverse("p", "r", part(10_000)), void(1), fail("r")]);
    assert_eq!(books.run(&void(1)).outcome, Outcome::OrderVoided { refund: idr(5_000) });
}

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
    let mut books = Books::of([pay("p", 1, 15_000), pay("q", 2, 15_000), policy(1, |policy| policy.daily_cap = idr(29_999))]);
    let other = |number| RefundStep::Start { number, channel: Channel::Refund, amount: idr(15_000) }.of(payment_name("q"));
    books.does([start(1)]);
    books.refuses(&other(1), Refusal::DailyCapReached);
    books.does([fail_attempt(1, Obstacle::LowBalance, None), other(1)]);
    assert_eq!(books.status("p"), (RefundState::Due, Payer::Leader, Some(Obstacle::DailyCapReached)));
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
    for command in [settle("p", 15_000, "t"), claim("b"), correct("p", 10), of_p(RefundStep::Retry)] {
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
fn payout_and_its_notification_count_once_in_either_order() {
    let total = ReversedAmount::Total(idr(15_000));
    let (payout, notification) = (paid_out(1, PaidOut::Refund(total), "key"), reverse("p", "refund-15000", total));
    for [first, second] in [[&payout, &notification], [&notification, &payout]] {
        let mut books = Books::automatic();
        books.does([start(1), first.clone()]);
        books.run(second);
        assert_eq!(books.sums(), [0, 0, 0, 0, 15_000, 0, 0]);
        assert_eq!(books.ledger.peek_refund(&payment_name("p")).unwrap().payout.open_attempt(), None);
    }
}

#[test]
fn bounced_refund_is_tried_again_a_few_times() {
    let mut books = Books::automatic();
    for number in 1..=5 {
        let id = format!("r{number}");
        books.does([start(number), paid_out(number, PaidOut::Refund(part(15_000)), &id), fail(&id)]);
        let next =
            if number < 5 { (Payer::Leader, Obstacle::TransferFailed) } else { (Payer::Clerk, Obstacle::TooManyFailures) };
        assert_eq!(books.status("p"), (RefundState::Bounced, next.0, Some(next.1)));
    }
}

#[test]
fn link_needs_an_obstacle_and_the_orders_own_portal() {
    let mut books = Books::of([pay("p", 1, 15_000), policy(1, |policy| policy.payout_links = true)]);
    books.refuses(&start_link(1, 1), Refusal::RefundNotAutomatic);
    books.does([defer(Obstacle::MethodNotRefundable)]);
    assert_eq!(books.status("p"), (RefundState::NeedsDestination, Payer::Portal, Some(Obstacle::MethodNotRefundable)));
    books.refuses(&defer(Obstacle::LowBalance), Refusal::AttemptStale);
    books.refuses(&by(Role::Portal, "other", start_link(1, 1)), Refusal::PaymentUnknown);
    books.refuses(&by(Role::Clerk, "sari", start_link(1, 1)), Refusal::NotPermitted);
    books.refuses(&by(Role::Admin, "root", paid_out(1, PaidOut::Link(1, idr(15_000)), "l1")), Refusal::NotPermitted);

    // A key that Xendit never took is used again, and one that it took is not.
    books.does([by(Role::Portal, "toko", start_link(1, 1)), fail_attempt(1, Obstacle::LowBalance, None), start_link(2, 1)]);
    assert_eq!(books.status("p"), (RefundState::InFlight, Payer::Portal, None));
    books.does([accept(2, Channel::Link(1), "l1"), fail_attempt(2, Obstacle::LinkFailed, Some("l1"))]);
    books.refuses(&start_link(3, 1), Refusal::AttemptStale);
    books.does([start_link(3, 2), paid_out(3, PaidOut::Link(2, idr(15_000)), "l2")]);
    books.replays(&paid_out(3, PaidOut::Link(2, idr(15_000)), "l2"));
    books.does([reverse("p", "r", part(15_000))]);
    assert_eq!(books.sums(), [0, 0, 0, 0, 15_000, 15_000, 15_000], "a refund after a link is a second payout");
}

#[test]
fn link_stays_open_behind_a_chargeback() {
    let mut books = Books::of([pay("p", 1, 15_000), policy(1, |policy| policy.payout_links = true)]);
    books.does([defer(Obstacle::WindowClosed), start_link(1, 1), reverse("p", "c", Whole), fail("c")]);
    assert_eq!(books.status("p").0, RefundState::InFlight);
    books.does([reverse("p", "c2", Whole), paid_out(1, PaidOut::Link(1, idr(15_000)), "l1")]);
    assert_eq!(books.sums()[6], 15_000);
}

#[test]
fn attempt_that_pays_after_a_clerk_did_is_a_loss() {
    for late in [paid_out(1, PaidOut::Refund(part(15_000)), "r1"), reverse("p", "r1", part(15_000))] {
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
    let mut books = Books::of([pay("p", 1, 15_000), policy(1, |policy| policy.payout_links = true)]);
    books.does([defer(Obstacle::WindowClosed), start_link(1, 1), reverse("p", "r1", ReversedAmount::Total(idr(5_000)))]);
    books.does([paid_out(1, PaidOut::Link(1, idr(15_000)), "l1")]);
    assert_eq!(books.sums(), [0, 0, 0, 0, 15_000, 5_000, 5_000]);
    books.does([reverse("p", "r2", ReversedAmount::Total(idr(6_000)))]);
    assert_eq!(books.sums()[6], 6_000);
}

#[test]
fn unconfirmed_bounce_is_not_paid_again_automatically() {
    let mut books = Books::automatic();
    books.does([settle("p", 15_000, "t"), reverse("p", "r", part(15_000)), fail("r")]);
    assert_eq!(books.status("p"), (RefundState::Bounced, Payer::Clerk, Some(Obstacle::PayoutBounced)));

    let mut books = Books::automatic();
    books.does([settle("p", 15_000, "t"), by(Role::Gateway, "midtrans", fail("t"))]);
    books.refuses(&start(1), Refusal::RefundNotAutomatic);
    books.does([of_p(RefundStep::Retry), start(1), accept(1, Channel::Refund, "r1")]);
    for id in ["r1", stampede::testing::refund_key(&payment_name("p"), 2).as_str()] {
        books.refuses(&by(Role::Clerk, "sari", fail(id)), Refusal::AttemptOpen);
    }
}

#[test]
fn corrected_settlement_waits_for_a_clerk() {
    let mut books = Books::automatic();
    books.does([settle("p", 15_000, "typo"), correct("p", 12)]);
    books.refuses(&start(1), Refusal::RefundNotAutomatic);
    books.does([settle("p", 15_000, "t")]);
}

#[test]
fn resend_on_a_later_day_counts_against_that_days_cap() {
    let mut books = Books::automatic();
    books.does([start(1), policy(2, |policy| policy.daily_cap = idr(14_999))]);
    books.now_ms += DAY_MS;
    books.refuses(&of_p(RefundStep::Resend { number: 1, sends: 1 }), Refusal::DailyCapReached);
}

#[test]
fn claimed_amount_can_be_settled_after_more_fell_due() {
    let mut books = Books::of([pay("p", 1, 20_000), reverse("p", "c", part(10_000)), fail("c"), claim("b"), void(1)]);
    books.refuses(&claim("b"), Refusal::RefundClaimed);
    books.does([settle("p", 10_000, "t")]);
    books.replays(&settle("p", 10_000, "t"));
    assert_eq!((books.sums()[3], books.status("p").0), (5_000, RefundState::Due));
}

#[test]
fn dispute_holds_the_refund_until_it_ends_in_any_order() {
    let open = |id| of_p(RefundStep::OpenDispute { reference: reference(id) });
    let mut books = Books::automatic();
    books.does([fail("c0"), open("c1")]);
    books.replays(&open("c0"));
    assert_eq!(books.status("p"), (RefundState::Due, Payer::Nobody, Some(Obstacle::Disputed)));
    books.refuses(&start(1), Refusal::PaymentDisputed);
    books.refuses(&claim("b"), Refusal::PaymentDisputed);
    books.does([fail("c1")]);
    assert_eq!(books.status("p"), (RefundState::Due, Payer::Leader, None));
}

#[test]
fn open_recovery_starts_nothing_but_adopts_lost_attempts() {
    let mut books = Books::automatic();
    books.does([RecoveryCommand::Begin(RecoveryTerms::default()).into()]);
    books.refuses(&start(1), Refusal::RecoveryOpen);
    books.refuses(&claim("b"), Refusal::RecoveryOpen);
    books.does([accept(3, Channel::Refund, "r3"), paid_out(3, PaidOut::Refund(part(15_000)), "r3")]);
    assert_eq!(books.status("p").0, RefundState::Paid);
}

#[test]
fn claim_keeps_other_clerks_and_the_leader_out() {
    let mut books = Books::automatic();
    books.does([by(Role::Clerk, "sari", claim("monday"))]);
    books.replays(&by(Role::Clerk, "sari", claim("monday")));
    for command in
        [by(Role::Clerk, "joko", claim("monday")), claim("other"), by(Role::Clerk, "joko", settle("p", 15_000, "t")), start(1)]
    {
        books.refuses(&command, Refusal::RefundClaimed);
    }
    books.replays(&of_p(RefundStep::Unclaim { batch: reference("other") }));
    books.does([of_p(RefundStep::Unclaim { batch: reference("monday") }), by(Role::Clerk, "joko", claim("tuesday"))]);
    books.does([by(Role::Clerk, "joko", settle("p", 15_000, "t"))]);
}

#[test]
fn one_clerk_cannot_record_and_refund_a_large_sum_alone() {
    const TRILLION: u64 = 1_000_000_000_000;
    let second_clerk = policy(1, |policy| policy.second_clerk_above = Some(idr(1_000_000)));
    let mut books = Books::of([]);
    books.refuses(&second_clerk, Refusal::CallerUnknown);
    books.does([by(Role::Admin, "root", second_clerk), by(Role::Clerk, "sari", pay("small", 9, 1_000_000))]);
    books.does([by(Role::Gateway, "midtrans", pay("notified", 9, TRILLION))]);
    let settlement = |id| ManualEntry::Settlement { amount: idr(TRILLION), reference: reference(id) };
    let reversal =
        ManualEntry::Reversal { reference: reference("c"), kind: stampede::domain::ReversalKind::Chargeback, amount: Whole };
    let steps = [
        (pay("p", 9, TRILLION), ManualEntry::Payment { order: order_id(9), amount: idr(TRILLION) }),
        (settle("p", TRILLION, "t1"), settlement("t1")),
        (fail("t1"), ManualEntry::FailedTransfer { reference: reference("t1") }),
        (settle("p", TRILLION, "t2"), settlement("t2")),
        (correct("p", 0), ManualEntry::Correction { entry: Place { log_index: 0, offset: 0 } }),
        (reverse("p", "c", Whole), reversal),
    ];
    for (mut command, mut entry) in steps {
        if let (Command::CorrectEntry { entry: wrong, .. }, ManualEntry::Correction { entry }) = (&mut command, &mut entry) {
            *wrong = books.ledger.peek_refund(&payment_name("p")).unwrap().settled.as_ref().unwrap().place;
            *entry = *wrong;
        }
        let (approve, command) = (of_p(RefundStep::Approve(entry)), by(Role::Clerk, "sari", command));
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

#[test]
fn level_one_has_neither_methods_nor_refund_commands() {
    let mut with_method = with_details(pay("p", 1, 20_000), 0, &["a"]);
    let Command::RecordDetailedPayment { details, .. } = &mut with_method else { panic!("has details") };
    details.method = Some(stampede::testing::PaymentMethod::Qris);
    for command in [with_method, fail("t"), policy(1, |_| {})] {
        for command in [by(Role::Admin, "root", command.clone()), command.in_drill(stampede::domain::DrillId::new(1))] {
            let place = Place { log_index: 1, offset: 0 };
            let Ok(decision) = apply_at_level(&MemoryLedger::default(), FeatureLevel::ONE, place, LedgerTime(1), &command);
            assert_eq!(
                (command.level(), decision.reply.outcome),
                (FeatureLevel::LATEST, Outcome::Refused(Refusal::LevelTooLow))
            );
        }
    }
}
