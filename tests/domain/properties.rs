//! Property tests over random commands: the invariants hold after each, a retry gets its original
//! reply, and batches behave like single commands.

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use stampede_domain::invariants::violations;
use stampede_domain::portal::Quota;
use stampede_domain::{
    Action, Change, Command, FeatureLevel, LedgerTime, LedgerView, MemoryLedger, Order, Outcome,
    Overlay, Payment, PaymentOutcome, PaymentReport, Place, Policy, Refund, Refusal, Reply, Series,
    Stamping, apply, clamp_time,
};

use crate::support::*;
use crate::transitions::{
    order_transition_is_valid, payment_never_changed, refund_only_settled, stamping_never_changed,
};

const CASES: u32 = 400;
const COMMANDS_MAX: usize = 80;
const ORDERS: u8 = 4;
/// Fewer than the orders want together.
const CAPACITY_STAMPS: u64 = 5;
/// The windows of payment and void last some five commands.
const STEP_MS_MAX: u64 = 400;

/// What commands agree on, so that most payments fit their order.
fn stamps_of(order: u8) -> u32 {
    u32::from(order % 3 + 1)
}

/// An order has three; its fourth is the next order's first.
fn payment_of(order: u8, attempt: u8) -> String {
    format!("p{}", order * 3 + attempt)
}

/// Over few ids and little stock, so that they collide.
fn any_command() -> impl Strategy<Value = Command> {
    let series = prop_oneof![7 => Just("A24"), 1 => Just("B24")];
    let gateway = prop_oneof![4 => Just("midtrans"), 1 => Just("xendit")];
    let attempt = prop_oneof![19 => 0..3_u8, 1 => Just(3_u8)];
    let excess = || prop_oneof![6 => Just(0_u32), 1 => Just(1_u32)];
    prop_oneof![
        1 => (prop_oneof![Just("A24"), Just("B24")], 0..2_u64).prop_map(|(code, first)| open(code, first, CAPACITY_STAMPS)),
        8 => (0..ORDERS, series, excess()).prop_map(|(order, code, more)| place(order, "ani", code, stamps_of(order) + more)),
        6 => (gateway, 0..ORDERS, attempt, excess()).prop_map(|(gateway, order, attempt, more)|
            pay_through(gateway, &payment_of(order, attempt), order, u64::from(stamps_of(order) + more) * FACE_VALUE_IDR)),
        1 => (0..ORDERS).prop_map(cancel),
        4 => (0..ORDERS).prop_map(void),
        2 => (0..ORDERS, 0..5_u8).prop_map(|(order, document)| stamp_document(order, document)),
        4 => (0..ORDERS, 0..3_u8, 2..5_u64, prop_oneof![Just("t1"), Just("t2")]).prop_map(|(order, attempt, quarters, name)|
            settle(&payment_of(order, attempt), u64::from(stamps_of(order)) * FACE_VALUE_IDR * quarters / 4, name)),
        1 => (1..4_u32, 1..3_u32).prop_map(|(version, halves)| set_policy(version, halves * 50, 2_000)),
        4 => (0..4_u32).prop_map(expire),
    ]
}

/// Entries with their times, which go on by steps; now and then a proposer's clock is behind.
fn history() -> impl Strategy<Value = Vec<(u64, Command)>> {
    let behind_ms = prop_oneof![9 => Just(0_u64), 1 => Just(STEP_MS_MAX)];
    let steps = prop::collection::vec((0..STEP_MS_MAX, behind_ms, any_command()), 1..COMMANDS_MAX);
    (prop::bool::weighted(0.8), steps).prop_map(|(is_void_window_short, steps)| {
        let mut entries = vec![(0, open("A24", 0, CAPACITY_STAMPS))];
        if is_void_window_short {
            entries.push((0, set_policy(1, 75, 1_000)));
        }
        let mut now_ms = 0_u64;
        for (step_ms, behind_ms, command) in steps {
            now_ms += step_ms;
            entries.push((now_ms.saturating_sub(behind_ms), command));
        }
        entries
    })
}

/// The entries in batches, as storage applies them: an overlay for each batch, whose edits are
/// taken after each entry.
pub(crate) fn play_in_batches(
    entries: &[(u64, Command)],
    batch_sizes: &[usize],
) -> (MemoryLedger, Vec<Reply>) {
    let mut ledger = MemoryLedger::default();
    let mut replies = Vec::new();
    let mut rest = (1_u64..).zip(entries).collect::<Vec<_>>();
    for size in batch_sizes.iter().cycle() {
        if rest.is_empty() {
            break;
        }
        let later = rest.split_off((*size).min(rest.len()));
        let mut batch = Overlay::new(&ledger);
        let mut edits = Vec::new();
        for (log_index, (at, command)) in rest {
            let Ok((now, clock)) = clamp_time(&batch, LedgerTime(*at));
            let Ok(()) = clock.map_or(Ok(()), |clock| batch.absorb(clock));
            let Ok(decision) =
                apply(&batch, FeatureLevel::LATEST, Place { log_index, offset: 0 }, now, command);
            let Ok(()) = decision.changes.into_iter().try_for_each(|change| batch.absorb(change));
            replies.push(decision.reply);
            edits.extend(batch.take_edits());
        }
        edits.into_iter().for_each(|edit| ledger.absorb(edit.after));
        rest = later;
    }
    (ledger, replies)
}

pub(crate) fn play_one_by_one(entries: &[(u64, Command)]) -> (MemoryLedger, Vec<Reply>) {
    let mut ledger = MemoryLedger::default();
    let replies = (1..)
        .zip(entries)
        .map(|(index, (at, command))| execute(&mut ledger, index, *at, command))
        .collect();
    (ledger, replies)
}

/// Returns an overlay on `base` that holds `entries`, which run at time 1 from `first_index` on.
pub(crate) fn play_in_overlay<'a>(
    base: &'a MemoryLedger,
    first_index: u64,
    entries: &[(u64, Command)],
) -> Overlay<'a, MemoryLedger> {
    let mut overlay = Overlay::new(base);
    for (log_index, (_, command)) in (first_index..).zip(entries) {
        let Ok(decision) =
            apply(&overlay, FeatureLevel::LATEST, first_of(log_index), LedgerTime(1), command);
        let Ok(()) = decision.changes.into_iter().try_for_each(|change| overlay.absorb(change));
    }
    overlay
}

#[test]
fn histories_cover_every_race_outcome() {
    const HISTORIES_MIN: usize = 15;
    let mut runner = TestRunner::deterministic();
    let runs: Vec<Vec<Reply>> = (0..CASES)
        .map(|_| play_one_by_one(&history().new_tree(&mut runner).expect("no filter").current()).1)
        .collect();
    macro_rules! assert_often {
        ($($outcome:pat),+ $(,)?) => {$(
            let reached = runs.iter().filter(|run| run.iter().any(|reply| matches!(reply.outcome, $outcome))).count();
            assert!(reached >= HISTORIES_MIN, "{} in {reached} of {CASES} histories", stringify!($outcome));
        )+};
    }
    assert_often!(
        Outcome::PaymentRecorded(PaymentOutcome::Applied(_)),
        Outcome::PaymentRecorded(PaymentOutcome::OrderUnknown),
        Outcome::PaymentRecorded(PaymentOutcome::OrderCancelled),
        Outcome::PaymentRecorded(PaymentOutcome::OrderVoided),
        Outcome::PaymentRecorded(PaymentOutcome::AlreadyPaid),
        Outcome::PaymentRecorded(PaymentOutcome::WrongAmount),
        Outcome::PaymentRecorded(PaymentOutcome::NoStock),
        Outcome::OrderCancelled,
        Outcome::OrderVoided { .. },
        Outcome::DocumentStamped { .. },
        Outcome::RefundSettled,
        Outcome::OrdersExpired { count: 1.. },
        Outcome::Refused(Refusal::StockExhausted),
        Outcome::Refused(Refusal::OrderNotIssued),
        Outcome::Refused(Refusal::OrderIssued),
        Outcome::Refused(Refusal::OrderExpired),
        Outcome::Refused(Refusal::OrderVoided),
        Outcome::Refused(Refusal::OrderStamped),
        Outcome::Refused(Refusal::VoidWindowClosed),
        Outcome::Refused(Refusal::RefundAmountWrong),
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: CASES, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_after_every_command(entries in history()) {
        let mut ledger = MemoryLedger::default();
        for (log_index, (at, command)) in (1..).zip(&entries) {
            let before = ledger.clone();
            let time_before = ledger_time(&ledger);
            execute(&mut ledger, log_index, *at, command);
            prop_assert_eq!(violations(&ledger), []);
            prop_assert!(time_before <= ledger_time(&ledger));
            for id in before.all::<Order>().chain(ledger.all::<Order>()).map(|order| order.id) {
                prop_assert_eq!(order_transition_is_valid(before.peek::<Order>(&id), ledger.peek::<Order>(&id)), Ok(()));
            }
            for payment in before.all::<Payment>() {
                prop_assert_eq!(payment_never_changed(Some(payment), ledger.peek::<Payment>(&payment.name)), Ok(()));
            }
            for refund in before.all::<Refund>() {
                prop_assert_eq!(refund_only_settled(Some(refund), ledger.peek::<Refund>(&refund.payment)), Ok(()));
            }
            for stamping in before.all::<Stamping>() {
                let Ok(after) = ledger.get::<Stamping>(&(stamping.order, stamping.document));
                prop_assert_eq!(stamping_never_changed(Some(stamping), after.as_ref()), Ok(()));
            }
        }
    }

    /// G4, from the outside: every accepted payment is received money, and either its stamps or it
    /// itself is accounted for.
    #[test]
    fn money_adds_up_from_replies_alone(entries in history()) {
        let (ledger, replies) = play_one_by_one(&entries);
        let mut received = 0;
        let mut issued = 0;
        let mut held = 0;
        let mut due = 0;
        let mut refunded = 0;
        for ((_, command), reply) in entries.iter().zip(&replies).filter(|(_, reply)| !reply.replayed) {
            match (&command.action, &reply.outcome) {
                (Action::RecordPayment(PaymentReport { amount, .. }), Outcome::PaymentRecorded(outcome)) => {
                    received += amount.as_idr();
                    match outcome {
                        PaymentOutcome::Applied(serials) =>
                            issued += u64::from(serials.quantity.get()) * FACE_VALUE_IDR,
                        _ => due += amount.as_idr(),
                    }
                }
                (Action::VoidOrder { order, .. }, Outcome::OrderVoided { refund }) => {
                    let value = ledger.peek::<Order>(order).expect("voided").amount.as_idr();
                    issued -= value;
                    held += value - refund.as_idr();
                    due += refund.as_idr();
                }
                (Action::SettleRefund { amount, .. }, Outcome::RefundSettled) => {
                    due -= amount.as_idr();
                    refunded += amount.as_idr();
                }
                _ => {}
            }
        }
        let Ok(totals) = ledger.totals();
        let kept = [totals.received, totals.issued_value(), totals.held, totals.refund_due(), totals.refunded];
        prop_assert_eq!([received, issued, held, due, refunded], kept.map(stampede_domain::Rupiah::as_idr));
        prop_assert_eq!(received, issued + held + due + refunded);
    }

    /// V5 from the answers alone: whatever raced, no order has serials that were issued and money
    /// that goes back for them.
    #[test]
    fn order_is_issued_or_refunded_never_both(entries in history()) {
        let (ledger, replies) = play_one_by_one(&entries);
        for (entry, reply) in entries.iter().zip(&replies) {
            let (Action::RecordPayment(PaymentReport { name: payment, order, .. }), Outcome::PaymentRecorded(outcome)) = (&entry.1.action, &reply.outcome)
                else { continue };
            let is_applied = matches!(outcome, PaymentOutcome::Applied(_));
            let is_issued = ledger.peek::<Order>(order).is_some_and(|order| order.is_issued());
            let has_refund = ledger.peek::<Refund>(payment).is_some();
            prop_assert_eq!(has_refund, !(is_applied && is_issued), "payment {} of order {}", payment, order);
        }
    }

    /// G5: at any later time, whatever happened since.
    #[test]
    fn retry_gets_original_reply(entries in history()) {
        let (ledger, replies) = play_one_by_one(&entries);
        for ((at, command), original) in entries.iter().zip(&replies) {
            let effective = !matches!(original.outcome, Outcome::Refused(_) | Outcome::OrdersExpired { .. });
            if !effective {
                continue;
            }
            let mut retried = ledger.clone();
            let reply = execute(&mut retried, 1_000, *at, command);
            prop_assert_eq!(&reply, &Reply { replayed: true, ..original.clone() });
            prop_assert!(retried == ledger, "a retry changed the ledger");
        }
    }

    #[test]
    fn batches_in_overlays_equal_single_commands(entries in history(), sizes in prop::collection::vec(1..9_usize, 1..6)) {
        prop_assert_eq!(play_in_batches(&entries, &sizes), play_one_by_one(&entries));
    }

    /// Every look-up, over every split of the history between the base and the overlay.
    #[test]
    fn overlay_matches_whole_ledger(entries in history(), split in 0..COMMANDS_MAX, limit in 0..6_usize) {
        let (base, later) = entries.split_at(split.min(entries.len()));
        let (base, _) = play_one_by_one(base);
        let mut overlay = Overlay::new(&base);
        let mut whole = base.clone();
        for (log_index, (at, command)) in (100..).zip(later) {
            let Ok((now, clock)) = clamp_time(&whole, LedgerTime(*at));
            let Ok(decision) = apply(&overlay, FeatureLevel::LATEST, Place { log_index, offset: 0 }, now, command);
            for change in clock.into_iter().chain(decision.changes) {
                // The clock's change carries the totals from before the command, so it goes first.
                let Ok(()) = overlay.absorb(change.clone());
                whole.absorb(change);
            }
        }
        prop_assert_eq!(overlay.totals(), whole.totals());
        prop_assert_eq!(overlay.first_series(), whole.first_series());
        for until in (0..ledger_time(&whole) + 2 * PAYMENT_WINDOW_MS).step_by(250).map(LedgerTime) {
            prop_assert_eq!(overlay.expiring(until, limit), whole.expiring(until, limit));
        }
        for code in ["A24", "B24", "ZZZ"].map(series_code) {
            prop_assert_eq!(overlay.get::<Series>(&code), whole.get::<Series>(&code));
            for number in (0..16).map(stamp) {
                prop_assert_eq!(overlay.holder(code, number), whole.holder(code, number));
                prop_assert_eq!(overlay.document(code, number), whole.document(code, number));
            }
        }
        for order in (0..10).map(order_id) {
            prop_assert_eq!(overlay.get::<Order>(&order), whole.get::<Order>(&order));
            for document in (0..6).map(document) {
                prop_assert_eq!(overlay.get::<Stamping>(&(order, document)), whole.get::<Stamping>(&(order, document)));
            }
        }
        for payment in (0..13).map(|number| payment_name(&format!("p{number}"))) {
            prop_assert_eq!(overlay.get::<Payment>(&payment), whole.get::<Payment>(&payment));
            prop_assert_eq!(overlay.get::<Refund>(&payment), whole.get::<Refund>(&payment));
        }
        for version in 0..5 {
            prop_assert_eq!(overlay.get::<Policy>(&version), whole.get::<Policy>(&version));
        }
        for after in (0..200).map(|log_index| Place { log_index, offset: 0 }).map(Some).chain([None]) {
            prop_assert_eq!(overlay.refunds_due(after, limit), whole.refunds_due(after, limit));
        }
        let edits = overlay.take_edits();
        for edit in &edits {
            let before = match &edit.after {
                Change::Series(series) => base.peek::<Series>(&series.code).cloned().map(Change::Series),
                Change::Order(order) => base.peek::<Order>(&order.id).cloned().map(Change::Order),
                Change::Payment(payment) => base.peek::<Payment>(&payment.name).cloned().map(Change::Payment),
                Change::Refund(refund) => base.peek::<Refund>(&refund.payment).cloned().map(Box::new).map(Change::Refund),
                Change::Stamping(stamping) => {
                    let Ok(before) = base.get::<Stamping>(&(stamping.order, stamping.document));
                    before.map(Change::Stamping)
                }
                Change::Policy(policy) => {
                    let Ok(before) = base.get::<Policy>(&policy.terms.version());
                    before.map(Change::Policy)
                }
                Change::Totals(_) => base.peek::<stampede_domain::Totals>(&()).cloned().map(Box::new).map(Change::Totals),
                Change::Correction(_) | Change::PaymentRemoved(_) | Change::RefundRemoved(_) => unreachable!("see `money.rs`"),
                Change::Drill(_) => unreachable!("see `drills.rs`"),
                Change::ClerkRecord(_) => unreachable!("see `refunds.rs`"),
                Change::Seals(_) => unreachable!("see `documents/`"),
                Change::Quota(Quota { holder, .. }) | Change::QuotaRemoved(holder) => {
                    let Ok(before) = base.get::<Quota>(holder);
                    before.map(Change::Quota)
                }
                Change::Endpoint(_) => unreachable!("see `endpoints.rs`"),
            };
            prop_assert_eq!(&edit.before, &before);
        }
        let rebuilt: MemoryLedger =
            base.clone().into_changes().into_iter().chain(edits.into_iter().map(|edit| edit.after)).collect();
        prop_assert!(rebuilt == whole, "net changes over the base are the whole");
    }
}
