//! How long an unpaid order keeps its stamps, and voids that come before the payment.

use stampede_domain::{Action, Command, Outcome, Refusal};

use crate::recovery::Story;
use crate::support::*;

impl Story {
    /// Orders 1 and 2 are placed at the time 0.
    fn reserved() -> Self {
        Self::of([open("A24", 0, 10), place(1, "ani", "A24", 2), place(2, "ani", "A24", 2)])
    }

    fn run_at(&mut self, at: u64, command: Command) -> Outcome {
        self.now = at;
        self.run(command)
    }

    #[track_caller]
    fn assert_expires(&mut self, at: u64, count: u32) {
        assert_eq!(self.run_at(at, expire(10)), Outcome::OrdersExpired { count }, "at {at}");
    }
}

#[test]
fn order_outlasts_its_deadline_by_the_grace_period() {
    let mut story = Story::reserved();
    story.assert_expires(RESERVED_MS - 1, 0);
    story.assert_expires(RESERVED_MS, 2);
}

#[test]
fn outage_holds_only_the_orders_that_were_open() {
    let mut story = Story::reserved();
    story.run_at(10_000, Command::new(Action::HoldOrders { order: None, for_ms: 50_000 }));
    story.run_at(10_001, place(3, "budi", "A24", 2));

    story.assert_expires(10_001 + RESERVED_MS, 1);
    story.assert_expires(59_999, 0);
    story.assert_expires(60_000, 2);
}

#[test]
fn short_outage_does_not_inherit_the_hold_of_a_long_one() {
    let mut story = Story::reserved();
    story.run_at(10, Command::new(Action::HoldOrders { order: None, for_ms: 100_000 }));
    story.run_at(20, place(3, "budi", "A24", 2));
    for at in [30, 40] {
        story.run_at(at, Command::new(Action::HoldOrders { order: None, for_ms: 10_000 }));
    }

    story.assert_expires(10_039, 0);
    story.assert_expires(10_040, 1);
    story.assert_expires(100_010, 2);
}

#[test]
fn notified_payment_holds_only_its_order_and_no_hold_shortens_another() {
    let mut story = Story::reserved();
    for for_ms in [50_000, 10] {
        story.run_at(0, Command::new(Action::HoldOrders { order: Some(order_id(1)), for_ms }));
    }
    story.assert_expires(49_999, 1);
    story.assert_expires(50_000, 1);
}

#[test]
fn late_copy_of_a_refused_void_takes_no_stamps() {
    let mut story = Story::reserved();
    let named = |payment| {
        Command::new(Action::VoidOrder {
            order: order_id(1),
            paid_by: Some(payment_name(payment)),
            is_seller_fault: false,
        })
    };
    assert_eq!(story.run_at(1, void(1)), Outcome::Refused(Refusal::OrderNotIssued));
    story.run_at(2, pay("p", 1, 20_000));

    for late in [void(1), void_for_seller(1), named("other")] {
        assert_eq!(story.run_at(3, late), Outcome::Refused(Refusal::PaymentNotNamed));
    }
    assert!(matches!(story.run_at(4, named("p")), Outcome::OrderVoided { .. }));
}
