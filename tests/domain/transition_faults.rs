//! The invariants in [`crate::transitions`] accept valid changes and detect invalid ones.

use stampede_domain::stamping::{Seal, Seals};
use stampede_domain::{
    LedgerTime, MemoryLedger, Order, OrderState, Payment, PaymentOutcome, Policy, PolicyTerms,
    Refund, Rupiah, Stamping,
};

use crate::properties::play_one_by_one;
use crate::support::*;
use crate::transitions::{
    order_transition_is_valid, payment_never_changed, policy_never_changed, refund_only_settled,
    seals_only_grew, stamping_never_changed,
};

/// Order 1 awaits its payment, order 2 is issued, and order 3 has a stamp on a document. The refund
/// of `p3` is settled, and that of `p4` is due.
fn clean() -> MemoryLedger {
    let commands = [
        open("A24", 100, 20),
        place(1, "a", "A24", 3),
        place(2, "a", "A24", 3),
        place(3, "a", "A24", 3),
        pay("p1", 2, 30_000),
        pay("p2", 3, 30_000),
        pay("p3", 2, 30_000),
        pay("p4", 1, 29_999),
        stamp_document(3, 8),
        settle("p3", 30_000, "t1"),
    ];

    play_one_by_one(&commands.map(|command| (1, command))).0
}

fn strayed(before: Option<&Order>, after: Option<&Order>) -> bool {
    order_transition_is_valid(before, after).is_err()
}

/// Each file is given as the byte of its digest, and its log index.
fn seals(files: &[(u8, u64)]) -> Seals {
    let seal = |&(byte, log_index): &(u8, u64)| Seal {
        file: document(byte),
        place: first_of(log_index),
        at: LedgerTime(3_000),
    };
    Seals {
        series: series_code("A24"),
        number: stamp(103),
        files: files.iter().map(seal).collect(),
    }
}

#[test]
fn only_valid_transitions_pass() {
    let ledger = clean();
    let body = ledger.peek::<Order>(&order_id(1)).expect("in the fixture");
    let issued = ledger.peek::<Order>(&order_id(2)).expect("in the fixture").state.clone();
    let place = first_of(90);
    let at = LedgerTime(9_000);
    let OrderState::Issued { issue, .. } = issued.clone() else { panic!("issued in the fixture") };
    let states = [
        OrderState::AwaitingPayment,
        issued,
        OrderState::Cancelled { place, at },
        OrderState::Expired { place, at },
        OrderState::Voided { issue: issue.clone(), place, at },
        OrderState::Issued { issue, stamped: 1 },
    ];
    // A cell says whether any number of transitions, including none, leads from the row's state
    // to the column's state. Rows and columns are in the order of `states`.
    let drawn = [
        [1, 1, 1, 1, 1, 1],
        [0, 1, 0, 0, 1, 1],
        [0, 0, 1, 0, 0, 0],
        [0, 1, 0, 1, 1, 1],
        [0, 0, 0, 0, 1, 0],
        [0, 0, 0, 0, 0, 1],
    ];
    for (from, row) in states.iter().zip(drawn) {
        for (to, allowed) in states.iter().zip(row) {
            let before = Order { state: from.clone(), ..body.clone() };
            let after = Order { state: to.clone(), ..body.clone() };
            assert_eq!(strayed(Some(&before), Some(&after)), allowed == 0, "{from:?} to {to:?}");
        }
    }
}

#[test]
fn lost_rewritten_or_initially_issued_order_is_detected() {
    let ledger = clean();
    let awaiting = ledger.peek::<Order>(&order_id(1));
    let issued = ledger.peek::<Order>(&order_id(2));
    assert!(!strayed(None, awaiting) && !strayed(None, None));
    assert!(strayed(awaiting, None));
    assert!(strayed(None, issued));
    let rewritten = Order { quantity: quantity(9), ..awaiting.expect("in the fixture").clone() };
    assert!(strayed(awaiting, Some(&rewritten)));
}

#[test]
fn new_or_unchanged_payment_passes() {
    let ledger = clean();
    let recorded = ledger.peek::<Payment>(&payment_name("p1"));
    assert!(recorded.is_some());
    for (before, after) in [(None, None), (None, recorded), (recorded, recorded)] {
        assert_eq!(payment_never_changed(before, after), Ok(()));
    }
}

#[test]
fn lost_or_rewritten_payment_is_detected() {
    let ledger = clean();
    let recorded = ledger.peek::<Payment>(&payment_name("p4"));
    let changed = |changed: &str| Err(format!("payment {} {changed}", payment_name("p4")));
    assert_eq!(payment_never_changed(recorded, None), changed("vanished"));
    // One refund reason turns into another, which no sum would reveal.
    let rewritten =
        Payment { outcome: PaymentOutcome::NoStock, ..recorded.expect("in the fixture").clone() };
    assert_eq!(payment_never_changed(recorded, Some(&rewritten)), changed("was rewritten"));
}

#[test]
fn refund_changes_only_when_settled() {
    let ledger = clean();
    let settled = ledger.peek::<Refund>(&payment_name("p3")).expect("in the fixture");
    let due = &Refund { settled: None, ..settled.clone() };
    for (before, after) in [
        (None, Some(due)),
        (Some(due), Some(due)),
        (Some(due), Some(settled)),
        (Some(settled), Some(settled)),
    ] {
        assert_eq!(refund_only_settled(before, after), Ok(()));
    }
    let changed =
        |changed: &str| Err(format!("the refund of payment {} {changed}", payment_name("p3")));
    assert_eq!(refund_only_settled(Some(due), None), changed("vanished"));
    assert_eq!(
        refund_only_settled(Some(settled), Some(due)),
        changed("changed after it was settled")
    );
    let rewritten = Refund { amount: Rupiah::from_idr(1), ..due.clone() };
    assert_eq!(refund_only_settled(Some(due), Some(&rewritten)), changed("was rewritten"));
}

#[test]
fn lost_or_rewritten_stamping_is_detected() {
    let there = *clean().all::<Stamping>().next().unwrap();
    let other = Stamping { number: stamp(1), ..there };
    for (before, after) in [(None, None), (None, Some(&there)), (Some(&there), Some(&there))] {
        assert_eq!(stamping_never_changed(before, after), Ok(()));
    }
    let changed = |changed: &str| {
        Err(format!("the stamp of order {} on document {} {changed}", order_id(3), document(8)))
    };
    assert_eq!(stamping_never_changed(Some(&there), None), changed("vanished"));
    assert_eq!(stamping_never_changed(Some(&there), Some(&other)), changed("was rewritten"));
}

#[test]
fn lost_or_rewritten_seal_is_detected() {
    let one = seals(&[(0, 20)]);
    let two = seals(&[(0, 20), (1, 21)]);
    let other = seals(&[(7, 20), (1, 21)]);
    for (before, after) in
        [(None, None), (None, Some(&one)), (Some(&one), Some(&one)), (Some(&one), Some(&two))]
    {
        assert_eq!(seals_only_grew(before, after), Ok(()));
    }
    for after in [None, Some(&one), Some(&other)] {
        assert_eq!(
            seals_only_grew(Some(&two), after),
            Err("the seals of stamp 103 of series A24 lost a file, or were rewritten".to_owned())
        );
    }
}

#[test]
fn lost_or_rewritten_policy_is_detected() {
    let set_at = |log_index| Policy {
        terms: PolicyTerms::new(1, 50, 1_000).unwrap(),
        set: first_of(log_index),
        set_at: LedgerTime(3_000),
    };
    let set = set_at(20);

    assert_eq!(policy_never_changed(None, Some(&set)), Ok(()));
    assert_eq!(policy_never_changed(Some(&set), Some(&set)), Ok(()));
    assert!(policy_never_changed(Some(&set), Some(&set_at(21))).is_err());
    assert!(policy_never_changed(Some(&set), None).is_err());
}
