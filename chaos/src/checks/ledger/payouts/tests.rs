//! Tests of V30: a correct run, and one violation of each rule.

use stampede_chaos_history::{ProviderEvent, ProviderStep, Record};
use stampede_chaos_proto::admin::ledger_event::Event;
use stampede_chaos_proto::admin::refund_command::{Accept, Command, Resend, Start};
use stampede_chaos_proto::admin::scan_ledger_response::Item;
use stampede_chaos_proto::admin::{LedgerEntry, LedgerEvent, RefundCommand, RefundPolicy};
use stampede_chaos_proto::v1::{
    self, Payment, Refund, RefundPayer, RefundReason, Reversal, Settlement,
};
use stampede_chaos_util::stats::MS;

use super::*;
use crate::fixtures::ORDER;

const CHARGED_IDR: i64 = 20_000;
const OWED_IDR: i64 = 10_000;
const FIRST_LINK: &str = "stampede-refund-1-xendit_link";
const SECOND_LINK: &str = "stampede-refund-2-xendit_link";
const DAY_MS: i64 = 24 * HOUR_MS;

/// The events of the books follow each other by one millisecond.
struct Run {
    books: Vec<(&'static str, i64, ProviderStep)>,
    /// The entries that a restore lost. The first [`Self::restored_after`] events are older.
    lost: Vec<LedgerEntry>,
    restored_after: u64,
    entries: Vec<LedgerEntry>,
    ledger: BTreeMap<&'static str, (Payment, Option<Refund>)>,
    /// The order of every payment.
    order: v1::Order,
    recovered_at_ms: i64,
    required: BTreeMap<String, u64>,
}

fn name(id: &str) -> PaymentName {
    PaymentName { gateway: "xendit".into(), payment_id: id.into() }
}

fn wire_name(id: &str) -> v1::PaymentName {
    v1::PaymentName { gateway: "xendit".into(), payment_id: id.into() }
}

fn entry(id: &str, command: Command) -> LedgerEntry {
    let payment = Some(wire_name(id));
    let event =
        Some(Event::RefundStep(RefundCommand { payment, command: Some(command), read_index: 0 }));
    LedgerEntry {
        log_index: 1,
        events: vec![LedgerEvent { offset: 0, event }],
        ..LedgerEntry::default()
    }
}

fn cap(daily_cap_idr: i64) -> LedgerEntry {
    entry("", Command::SetPolicy(RefundPolicy { daily_cap_idr, ..RefundPolicy::default() }))
}

fn start(id: &str, number: u32, link: u32) -> LedgerEntry {
    entry(id, Command::Start(Start { number, link, amount_idr: OWED_IDR }))
}

fn refund(settled_as: Option<&str>) -> Option<Refund> {
    let settled = settled_as
        .map(|reference| Settlement { reference: reference.into(), ..Settlement::default() });
    Some(Refund {
        amount_idr: OWED_IDR,
        reason: RefundReason::Void.into(),
        settled,
        ..Refund::default()
    })
}

fn reversed(reference: &str) -> (Payment, Option<Refund>) {
    let reversals =
        vec![Reversal { reference: reference.into(), amount_idr: OWED_IDR, ..Reversal::default() }];
    (Payment { reversals, ..Payment::default() }, refund(Some(reference)))
}

impl Run {
    fn ask(&mut self, id: &'static str, key: &str) {
        self.books.push((id, OWED_IDR, ProviderStep::TransferAsked { key: key.into() }));
    }

    fn accept(&mut self, id: &'static str, key: &str, reference: &str) {
        self.ask(id, key);
        let is_link = key.starts_with("stampede-refund-");
        let key = key.into();
        let reference = reference.into();
        self.books.push((id, OWED_IDR, ProviderStep::TransferAccepted { key, reference, is_link }));
    }

    fn pay(&mut self, id: &'static str, key: &str, reference: &str) {
        self.accept(id, key, reference);
        self.books.push((id, OWED_IDR, ProviderStep::TransferPaid { reference: reference.into() }));
    }

    fn claim_link(&mut self, reference: &str, address: &str) {
        let claimed = ProviderStep::LinkClaimed {
            reference: reference.into(),
            disbursement: format!("disbursement-{reference}").into(),
            address: address.into(),
        };
        self.books.push(("link", OWED_IDR, claimed));
    }

    fn correct_address(&mut self) {
        self.books.push(("link", 0, ProviderStep::AddressCorrected { address: "buyer".into() }));
    }

    fn bounce(&mut self, id: &'static str, reference: &str) {
        self.books.push((
            id,
            OWED_IDR,
            ProviderStep::TransferFailed { reference: reference.into() },
        ));
    }

    /// Makes everything so far the history that a restore lost.
    fn restore(&mut self) {
        self.lost = std::mem::replace(&mut self.entries, vec![cap(OWED_IDR)]);
        self.restored_after = self.books.len() as u64;
    }

    fn observed(&self) -> Observed {
        let records = (0..).zip(&self.books).map(|(at_ms, (id, amount_idr, step))| {
            let payment = name(id);
            let amount_idr = *amount_idr;
            let step = step.clone();
            Record::Provider(ProviderEvent {
                at_ns: at_ms * MS,
                payment,
                order: ORDER,
                amount_idr,
                step,
            })
        });
        let mut items = vec![Some(Item::Order(self.order.clone()))];
        for (id, (payment, refund)) in self.ledger.clone() {
            let name = payment.name.clone().or_else(|| Some(wire_name(id)));
            let payment = Payment { name, ..payment };
            let refund = refund.map(|refund| Refund { payment: Some(wire_name(id)), ..refund });
            items.extend([Some(Item::Payment(payment)), refund.map(Item::Refund)]);
        }
        Observed {
            books: Books::from_records(records),
            attempts: Attempts::from_entries(&self.lost, 0, &self.entries),
            ledger: refunds::by_payment(items.into_iter().map(Ok)).unwrap(),
            unexported_ns: self.restored_after * MS..self.restored_after * MS,
            recovered_at_ms: self.recovered_at_ms,
        }
    }
}

/// `api` is refunded at once. The refund of `link` bounces, and is then paid by a payout link.
/// `kept` is owed nothing. Together they reach the cap exactly.
fn correct_run() -> Run {
    let mut run = Run {
        books: ["api", "link", "kept"]
            .map(|id| (id, CHARGED_IDR, ProviderStep::ChargeAccepted))
            .into(),
        lost: Vec::new(),
        restored_after: 0,
        entries: vec![
            cap(2 * OWED_IDR),
            start("api", 1, 0),
            start("link", 1, 0),
            start("link", 2, 1),
        ],
        ledger: [
            ("api", reversed("a")),
            ("link", (Payment::default(), refund(Some("c")))),
            ("kept", Default::default()),
        ]
        .into(),
        order: v1::Order::default(),
        recovered_at_ms: 0,
        required: [("due".to_owned(), 2), ("link".to_owned(), 1), ("partial".to_owned(), 2)].into(),
    };
    run.pay("api", "stp-0-1", "a");
    run.pay("link", "stp-0-1", "b");
    run.bounce("link", "b");
    run.pay("link", FIRST_LINK, "c");
    run
}

fn checked(alter: impl FnOnce(&mut Run)) -> (Finding, RefundResults) {
    let mut run = correct_run();
    alter(&mut run);
    let seen = run.observed();
    let results = RefundResults::from_observed(&seen, Some(2 * MS), 0);
    (check(&seen, &results.counts, &run.required), results)
}

#[track_caller]
fn assert_clean(alter: impl FnOnce(&mut Run)) {
    let (finding, _) = checked(alter);
    assert!(
        finding.checked > 0 && finding.violations == 0 && finding.inconclusive.is_empty(),
        "{finding:?}"
    );
}

#[track_caller]
fn assert_violated(words: &str, alter: impl FnOnce(&mut Run)) {
    let (finding, _) = checked(alter);
    assert!(
        finding.safety_violations() > 0 && finding.shown[0].text.contains(words),
        "{finding:?}"
    );
}

#[test]
fn correct_run_is_clean_and_timed() {
    assert_clean(|_| {});
    let (_, results) = checked(|_| {});
    assert_eq!(
        (results.due, results.paid, results.paid_idr, results.last_paid_ms),
        (2, 2, 2 * OWED_IDR, Some(10))
    );
}

#[test]
fn refund_is_paid_twice() {
    let pay_again = |run: &mut Run| {
        run.entries.push(entry("api", Command::Resend(Resend { number: 1, sends: 1 })));
        run.pay("api", "stp-0-1", "d");
    };
    assert_violated("refunded twice", pay_again);
    assert_violated("refunded twice", |run| {
        pay_again(run);
        run.bounce("api", "d");
    });
    assert_violated("refunded twice", |run| {
        run.entries.push(start("api", 2, 1));
        run.pay("api", "stampede-refund-1-xendit_api", "d");
    });
}

#[test]
fn more_is_paid_than_is_owed_or_was_received() {
    let change = |run: &mut Run, change: fn(&mut Refund)| {
        change(run.ledger.get_mut("api").unwrap().1.as_mut().unwrap())
    };
    assert_violated("is owed 9999", |run| change(run, |refund| refund.amount_idr -= 1));
    assert_violated("is owed 0", |run| {
        change(run, |refund| refund.set_reason(RefundReason::OrderUnknown))
    });
    assert_violated("is owed 0", |run| run.pay("kept", "stp-0-1", "d"));
    assert_violated("brought in 0", |run| drop(run.books.remove(0)));
}

/// In `refund-rush` with `settle_refund = "2%"` and seed 315187, buyers pay once more through the
/// bank while a refund is in flight.
#[test]
fn doubt_explains_only_the_attempts_that_started_before_it() {
    let doubt_from = |run: &mut Run, log_index| {
        run.required.clear();
        run.entries.iter_mut().for_each(|entry| entry.log_index = 5);
        let name = Some(v1::PaymentName { gateway: "bank".into(), payment_id: "other".into() });
        let recorded = Some(v1::Position { log_index, offset: 0 });
        run.ledger.insert("other", (Payment { name, recorded, ..Payment::default() }, None));
    };

    let transferred = |run: &mut Run, log_index| {
        run.ledger.get_mut("api").unwrap().1.as_mut().unwrap().obstacle = "same_money".into();
        doubt_from(run, log_index);
    };
    assert_clean(|run| transferred(run, 6));
    assert_violated("is owed 0", |run| transferred(run, 4));

    let request_lost = |run: &mut Run, log_index| {
        run.entries.extend([cap(3 * OWED_IDR), start("kept", 1, 0)]);
        run.ask("kept", "stp-0-1");
        let held = refund(None).map(|refund| Refund {
            obstacle: "books_differ".into(),
            payer: RefundPayer::Clerk.into(),
            ..refund
        });
        run.ledger.insert("kept", (Payment::default(), held));
        doubt_from(run, log_index);
    };
    assert_clean(|run| request_lost(run, 6));
    assert_violated("never paid", |run| request_lost(run, 4));
}

#[test]
fn request_needs_its_own_committed_step() {
    assert_violated("no committed attempt", |run| drop(run.entries.remove(1)));
    assert_violated("no committed attempt", |run| run.ask("api", "stp-0-1"));
    assert_violated("no committed attempt", |run| run.ask("api", "stp-0-2"));
    assert_violated("no committed attempt", |run| run.books[3].1 += 1);
    assert_clean(|run| {
        run.entries.push(entry("link", Command::Resend(Resend { number: 2, sends: 1 })));
        run.ask("link", "stampede-refund-1-xendit_link");
    });
}

#[test]
fn note_or_duplicate_permits_no_request() {
    let duplicate = Accept { number: 1, reference: "stp-0-1".into(), ..Accept::default() };
    for step in [Command::Note(Default::default()), Command::Accept(duplicate)] {
        assert_clean(|run| run.entries.push(entry("api", step.clone())));
        assert_violated("no committed attempt", |run| {
            run.entries.push(entry("api", step));
            run.ask("api", "stp-0-1");
        });
    }
}

#[test]
fn link_is_recorded_once_under_either_of_its_ids() {
    let record = |run: &mut Run, payment: Payment, settled_as: &str| {
        run.claim_link("c", "buyer");
        run.ledger.insert("link", (payment, refund(Some(settled_as))));
    };
    assert_clean(|run| record(run, Payment::default(), "c"));
    assert_clean(|run| record(run, Payment::default(), "disbursement-c"));
    assert_violated("the ledger names", |run| record(run, Payment::default(), "disbursement-b"));
    assert_violated("but 20000 by the ledger", |run| {
        let (payment, _) = reversed("disbursement-c");
        record(run, payment, "c");
    });
}

#[test]
fn money_goes_only_to_an_address_whose_correction_was_acknowledged() {
    assert_clean(|run| {
        run.correct_address();
        run.claim_link("c", "buyer");
    });
    // No node acknowledged a correction, so the loss is the buyer's.
    assert_clean(|run| run.claim_link("c", "stranger"));
    assert_violated("went to stranger", |run| {
        run.correct_address();
        run.claim_link("c", "stranger");
    });
    assert_violated("went to stranger", |run| {
        run.claim_link("c", "stranger");
        run.correct_address();
    });
}

#[test]
fn claim_by_a_stranger_must_have_failed_before_the_correction() {
    let claim_by_stranger = |run: &mut Run| {
        run.entries.push(start("link", 3, 2));
        run.accept("link", "stampede-refund-2-xendit_link", "d");
        run.claim_link("d", "stranger");
    };
    assert_clean(|run| {
        claim_by_stranger(run);
        run.bounce("link", "d");
        run.correct_address();
    });
    assert_violated("went to stranger", |run| {
        claim_by_stranger(run);
        run.correct_address();
        run.bounce("link", "d");
    });
}

#[test]
fn cap_holds_for_each_day_and_policy() {
    assert_violated("above the cap of 19999", |run| run.entries[0] = cap(2 * OWED_IDR - 1));
    assert_violated("above the cap of 0", |run| drop(run.entries.remove(0)));
    let start_at = |run: &mut Run, time_ms| {
        (run.entries[0], run.entries[3].ledger_time_ms) = (cap(OWED_IDR), time_ms)
    };
    assert_violated("above the cap", |run| start_at(run, DAY_MS - 7 * HOUR_MS - 1));
    assert_clean(|run| start_at(run, DAY_MS - 7 * HOUR_MS));
    assert_clean(|run| {
        run.entries[0] = cap(OWED_IDR);
        run.entries.insert(3, cap(2 * OWED_IDR));
    });
}

#[test]
fn ledger_differs_from_the_books() {
    let record = |run: &mut Run, records| drop(run.ledger.insert("api", records));
    assert_violated("got 0 back by the provider's books", |run| run.bounce("api", "a"));
    assert_violated("but 0 by the ledger", |run| record(run, (Payment::default(), refund(None))));
    assert_violated("the ledger names", |run| record(run, reversed("other")));
    assert_violated("still due", |run| record(run, (reversed("a").0, refund(None))));
    assert_violated("but 10000 by the ledger", |run| {
        drop(run.ledger.insert("kept", (reversed("d").0, None)))
    });
}

#[test]
fn refund_is_never_paid() {
    let owe = |run: &mut Run, refund| drop(run.ledger.insert("kept", (Payment::default(), refund)));
    assert_violated("was never paid", |run| owe(run, refund(None)));
    assert_eq!(checked(|run| owe(run, refund(None))).1.last_paid_ms, None);
    assert_clean(|run| {
        owe(run, refund(None).map(|it| Refund { reason: RefundReason::OrderUnknown.into(), ..it }))
    });
}

#[test]
fn restored_cluster_must_find_what_the_lost_history_paid() {
    let (finding, results) = checked(Run::restore);
    assert_eq!((finding.violations, results.counts["lost_and_looked_up"]), (0, 1), "{finding:?}");
    assert_violated("refunded twice", |run| {
        run.restore();
        run.entries.push(start("api", 1, 0));
        run.pay("api", "stp-0-1", "d");
    });
    assert_violated("but 0 by the ledger", |run| {
        run.restore();
        run.ledger.insert("api", (Payment::default(), refund(None)));
    });
    let (_, notified) = checked(|run| {
        run.restore();
        run.books.push(("api", OWED_IDR, ProviderStep::TransferNotified { reference: "a".into() }));
    });
    assert!(!notified.counts.contains_key("lost_and_looked_up"), "{notified:?}");
}

#[test]
fn only_a_restore_can_leave_a_rest_to_pay() {
    let pay_rest = |run: &mut Run| {
        run.entries.extend([cap(3 * OWED_IDR), start("api", 2, 0)]);
        run.pay("api", "stp-0-2", "d");
        let (mut payment, refund) = reversed("d");
        payment.reversals.extend(reversed("a").0.reversals);
        run.ledger
            .insert("api", (payment, refund.map(|it| Refund { returned_idr: OWED_IDR, ..it })));
    };
    assert_violated("refunded twice", pay_rest);
    assert_clean(|run| {
        run.restore();
        pay_rest(run);
    });
}

#[test]
fn only_such_a_rest_may_wait_for_a_clerk() {
    let leave_rest = |run: &mut Run, payer: RefundPayer| {
        let rest =
            refund(None).map(|it| Refund { returned_idr: OWED_IDR, payer: payer.into(), ..it });
        run.ledger.insert("api", (reversed("a").0, rest));
    };
    assert_violated("was never paid", |run| leave_rest(run, RefundPayer::Clerk));
    let after_restore = |payer| {
        checked(|run| {
            run.restore();
            leave_rest(run, payer);
        })
    };
    assert_eq!(after_restore(RefundPayer::Automatic).0.violations, 1);
    let (finding, results) = after_restore(RefundPayer::Clerk);
    assert_eq!(
        (finding.violations, results.due, results.counts["left_to_clerk"]),
        (0, 1, 1),
        "{finding:?}"
    );
}

/// The lost history refunded the payment `api` in full. After the restore, `api` issued a stamp
/// that is now used, so the refund of `kept` is held.
fn swap_payments(run: &mut Run) {
    run.books[0].1 = OWED_IDR;
    run.restore();
    run.order.paid_by = Some(wire_name("api"));
    run.order.stamped = 1;
    let mut held = refund(None).unwrap();
    held.set_reason(RefundReason::AlreadyPaid);
    held.set_payer(RefundPayer::Clerk);
    held.obstacle = "books_differ".into();
    run.ledger.insert("kept", (Payment::default(), Some(held)));
    run.ledger.insert("api", (reversed("a").0, None));
}

fn held_refund(run: &mut Run) -> &mut Refund {
    run.ledger.get_mut("kept").unwrap().1.as_mut().unwrap()
}

#[test]
fn swapped_payment_waits_for_a_clerk_only_if_used_stamps_are_unpaid() {
    let (finding, results) = checked(swap_payments);
    assert_eq!((finding.violations, results.counts["left_to_clerk"]), (0, 1), "{finding:?}");

    let assert_reported = |case: &str, alter: fn(&mut Run)| {
        let (finding, results) = checked(|run| {
            swap_payments(run);
            alter(run);
        });
        let is_reported = finding.shown.iter().any(|it| it.text.starts_with("payment kept "));
        assert!(is_reported, "{case}: {finding:?}");
        assert!(!results.counts.contains_key("left_to_clerk"), "{case}");
    };
    assert_reported("no restore", |run| run.restored_after = 0);
    assert_reported("returned after the restore", |run| run.restored_after = 3);
    assert_reported("returned by the kept history", |run| {
        run.lost[0].log_index = 0;
        run.lost[1].log_index = 0;
    });
    assert_reported("returned in part", |run| run.books[0].1 += 1);
    assert_reported("the transfer came back", |run| run.bounce("api", "a"));
    assert_reported("no stamp is used", |run| run.order.stamped = 0);
    assert_reported("another order", |run| run.order.order_id = "other".into());
    assert_reported("its own stamps", |run| run.order.paid_by = Some(wire_name("kept")));
    assert_reported("another obstacle", |run| held_refund(run).obstacle.clear());
    assert_reported("no clerk", |run| held_refund(run).set_payer(RefundPayer::Automatic));
    assert_reported("paid but still due", |run| {
        run.entries.push(start("kept", 1, 0));
        run.pay("kept", "stp-0-1", "d");
        run.ledger.get_mut("kept").unwrap().0 = reversed("d").0;
    });
}

#[test]
fn second_payment_waits_for_a_clerk_only_if_valid_stamps_hid_a_lost_refund() {
    fn void(run: &mut Run, at_ms: i64) {
        run.order.set_state(v1::OrderState::Voided);
        run.order.settled_at_ms = at_ms;
    }
    fn first_payment(run: &mut Run) -> &mut Payment {
        &mut run.ledger.get_mut("api").unwrap().0
    }
    let is_reported = |alter: fn(&mut Run)| {
        let (finding, _) = checked(|run| {
            swap_payments(run);
            run.books[0].1 = CHARGED_IDR;
            run.order.stamped = 0;
            held_refund(run).due_at_ms = 3;
            run.recovered_at_ms = 5;
            first_payment(run).reversals[0].reversed_at_ms = 6;
            alter(run);
        });
        finding.shown.iter().any(|it| it.text.starts_with("payment kept "))
    };
    assert!(!is_reported(|_| {}), "the refund was recorded later");
    assert!(!is_reported(|run| first_payment(run).reversals.clear()), "it was never recorded");
    assert!(!is_reported(|run| void(run, 6)), "the void was repeated later");
    assert!(!is_reported(|run| run.bounce("api", "a")), "the transfer came back later");

    assert!(is_reported(|run| held_refund(run).due_at_ms = 6), "the ledger had the refund");
    assert!(is_reported(|run| void(run, 4)), "voided during the recovery");
    assert!(is_reported(|run| run.recovered_at_ms = 7), "recorded during the recovery");
    assert!(is_reported(|run| run.restored_after = 3), "refunded after the restore");
    assert!(is_reported(|run| run.order.paid_by = Some(wire_name("link"))), "refunded by link");
    assert!(is_reported(|run| held_refund(run).obstacle.clear()), "another obstacle");
    assert!(is_reported(|run| held_refund(run).set_payer(RefundPayer::Automatic)), "no clerk");
}

#[test]
fn lost_payout_by_the_clerk_can_leave_used_stamps_unpaid_too() {
    let violations = |paid_idr: i64, alter: fn(&mut Run)| {
        let (finding, _) = checked(|run| {
            run.books.push(("bank", CHARGED_IDR, ProviderStep::ChargeAccepted));
            run.books.push(("bank", paid_idr, ProviderStep::PaidOut { reference: "d".into() }));
            swap_payments(run);
            run.order.paid_by = Some(wire_name("bank"));
            alter(run);
        });
        finding.violations
    };
    assert_eq!(violations(CHARGED_IDR, |_| {}), 0);
    assert_eq!(violations(CHARGED_IDR - 1, |_| {}), 1);
    assert_eq!(violations(CHARGED_IDR, |run| run.bounce("bank", "d")), 1);
    assert_eq!(violations(CHARGED_IDR, |run| run.restored_after -= 1), 1);
}

#[test]
fn restore_does_not_excuse_an_acknowledged_correction() {
    assert_violated("went to stranger", |run| {
        run.restore();
        run.claim_link("c", "stranger");
        run.correct_address();
    });
}

/// Leaves the refund of `link` in flight with its portal.
fn wait_for_link(run: &mut Run, obstacle: &str) {
    let mut due = refund(None).unwrap();
    due.set_state(v1::RefundState::InFlight);
    due.set_payer(RefundPayer::Portal);
    due.obstacle = obstacle.into();
    run.ledger.insert("link", (Payment::default(), Some(due)));
}

#[test]
fn lost_link_waits_for_a_clerk_only_if_its_key_is_in_use() {
    for (is_restored, obstacle, violations) in
        [(true, "duplicate_request", 0), (true, "", 1), (false, "duplicate_request", 1)]
    {
        let (finding, _) = checked(|run| {
            run.bounce("link", "c");
            if is_restored {
                run.restore();
            }
            wait_for_link(run, obstacle);
        });
        assert_eq!(finding.violations, violations, "{finding:?}");
    }
}

/// From `refund-restore` with seed 20. Xendit shows a claimed link's result, so that one is no
/// reason to wait.
#[test]
fn of_two_lost_links_only_the_one_whose_key_was_sent_again_counts() {
    for (number, key, violations) in [(1, FIRST_LINK, 0), (2, SECOND_LINK, 1)] {
        let (finding, _) = checked(|run| {
            run.bounce("link", "c");
            run.entries.push(start("link", 3, 2));
            run.accept("link", SECOND_LINK, "d");
            run.claim_link("d", "buyer");
            run.bounce("link", "d");
            run.restore();
            run.entries.push(start("link", 1, number));
            run.ask("link", key);
            wait_for_link(run, "duplicate_request");
        });
        assert_eq!(finding.violations, violations, "{finding:?}");
    }
}

#[test]
fn run_without_coverage_is_inconclusive() {
    let require = |run: &mut Run| _ = run.required.insert("lost_response".to_owned(), 1);
    let (finding, _) = checked(require);
    assert!(
        finding.violations == 0 && finding.inconclusive[0].text.contains("`lost_response` is 0"),
        "{finding:?}"
    );
    assert!(checked(|run| _ = run.required.insert("due".to_owned(), 3)).0.is_safety_inconclusive());
    assert_clean(|run| {
        require(run);
        run.books.push(("api", 0, ProviderStep::Mishap { kind: "lost_response".into() }));
    });
}

#[test]
fn books_alone_show_a_second_transfer() {
    let mut finding = Finding::of(Invariant::RefundsPaidOnce);
    let mut run = correct_run();
    transfers_are_single(run.observed().books, &mut finding);
    assert_eq!(finding.violations, 0);

    run.pay("api", "another-key", "another-reference");
    transfers_are_single(run.observed().books, &mut finding);
    assert_eq!(finding.violations, 1);
}
