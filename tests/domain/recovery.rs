//! The rules after a restore, and serial leases. Each test is a short story, and the invariants are
//! checked after every command.

use stampede_domain::invariants::{contradictions, violations};
use stampede_domain::recovery::{
    LeaseChange, LostSale, LostStamping, RecoveryCommand, RecoveryOutcome, RecoveryTerms,
};
use stampede_domain::series::SerialRange;
use stampede_domain::{
    AccountId, Action, Command, FeatureLevel, LedgerTime, LedgerView, MemoryLedger, Outcome,
    Payment, PaymentDetails, PaymentOutcome, Refusal, Role, Rupiah, Series, SettlementReference,
    Totals,
};

use crate::support::*;

#[derive(Clone, Default)]
pub(crate) struct Story {
    pub(crate) ledger: MemoryLedger,
    log_index: u64,
    pub(crate) now: u64,
}

impl Story {
    #[track_caller]
    pub(crate) fn of(commands: impl IntoIterator<Item = Command>) -> Self {
        let mut story = Self::default();
        story.all(commands);
        story
    }

    /// A series of 100 stamps from number 0, of which order 1 has the first three.
    pub(crate) fn sold() -> Self {
        Self::of([open("A24", 0, 100), place(1, "ani", "A24", 3), pay("p1", 1, 30_000)])
    }

    /// Restores, and continues at `floor`.
    pub(crate) fn restored(mut self, floor: u64, terms: RecoveryTerms) -> Self {
        let skip = Command::new(Action::SkipSerials { series: series_code("A24"), floor });
        self.all([
            Command::new(Action::RecordRestore { old_cluster: [1; 16], at_ms: 1 }),
            skip,
            RecoveryCommand::Begin(terms).into(),
        ]);
        self
    }

    pub(crate) fn run(&mut self, command: impl Into<Command>) -> Outcome {
        self.log_index += 1;
        let command = command.into();
        let outcome = execute(&mut self.ledger, self.log_index, self.now, &command).outcome;
        assert_eq!(violations(&self.ledger), [], "after {command:?}");
        assert_eq!(contradictions(&self.totals(), &self.series()), [], "after {command:?}");
        outcome
    }

    #[track_caller]
    pub(crate) fn all(&mut self, commands: impl IntoIterator<Item = Command>) {
        for command in commands {
            let outcome = self.run(command.clone());
            assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?} for {command:?}");
        }
    }

    #[track_caller]
    pub(crate) fn refuses(&mut self, command: impl Into<Command>, refusal: Refusal) {
        assert_eq!(self.run(command), Outcome::Refused(refusal));
    }

    pub(crate) fn series(&self) -> Vec<Series> {
        self.ledger.all::<Series>().cloned().collect()
    }

    pub(crate) fn totals(&self) -> Totals {
        let Ok(totals) = self.ledger.totals();
        totals
    }

    fn document_of(&self, number: u64) -> Option<u8> {
        let Ok(document) = self.ledger.document(series_code("A24"), stamp(number));
        document.map(|document| document.as_bytes()[0])
    }
}

pub(crate) fn restored() -> Story {
    Story::sold().restored(50, RecoveryTerms::default())
}

/// The restore leaves no stamp of the series to sell, and another series may be opened.
fn with_sealed_series() -> Story {
    Story::sold()
        .restored(100, RecoveryTerms { knows_all_series: true, ..RecoveryTerms::default() })
}

pub(crate) fn with_traffic_held() -> Story {
    Story::sold().restored(50, RecoveryTerms { holds_traffic: true, ..RecoveryTerms::default() })
}

pub(crate) fn stamped(series: &str, number: u64) -> Outcome {
    Outcome::DocumentStamped { series: series_code(series), number: stamp(number) }
}

fn serials(first: u64, stamps: u32) -> SerialRange {
    SerialRange { series: series_code("A24"), first: stamp(first), quantity: quantity(stamps) }
}

pub(crate) fn issued(first: u64, stamps: u32) -> Outcome {
    Outcome::PaymentRecorded(PaymentOutcome::Applied(serials(first, stamps)))
}

/// The receipt of an order that the payment of the same number issued.
pub(crate) fn sale(order: u8, first: u64, stamps: u32) -> Command {
    RecoveryCommand::RestoreSale(LostSale {
        order: order_id(order),
        account: Some(AccountId::new("ani").unwrap()),
        serials: serials(first, stamps),
        payment: payment_name(&format!("p{order}")),
        amount: Rupiah::from_idr(u64::from(stamps) * 10_000),
        details: PaymentDetails::default(),
    })
    .into()
}

pub(crate) fn lost_stamping(order: u8, number: u64, on: u8) -> LostStamping {
    LostStamping {
        order: order_id(order),
        document: document(on),
        series: series_code("A24"),
        number: stamp(number),
        at: LedgerTime(0),
        reference: None,
    }
}

fn stamping(order: u8, number: u64, on: u8) -> Command {
    RecoveryCommand::RestoreStamping(lost_stamping(order, number, on)).into()
}

fn payout(payment: &str, amount_idr: u64, reference: &str) -> Command {
    let amount = Rupiah::from_idr(amount_idr);
    let reference = SettlementReference::new(reference).unwrap();
    RecoveryCommand::RecordLostPayout { payment: payment_name(payment), amount, reference }.into()
}

fn reapply(payment: &str) -> Command {
    RecoveryCommand::ReapplyPayment { payment: payment_name(payment) }.into()
}

fn lease(revision: u64, ceiling: Option<u64>) -> Command {
    let ceilings = ceiling.map(|ceiling| (series_code("A24"), ceiling)).into_iter().collect();
    RecoveryCommand::SetLeases(LeaseChange {
        revision,
        target: ceiling.map(|_| "t".into()),
        record: 1,
        ceilings,
    })
    .into()
}

#[test]
fn stamp_from_before_a_restore_gets_a_new_serial_and_a_new_order_its_own() {
    let mut story = restored();
    assert_eq!(
        [story.run(stamp_document(1, 1)), story.run(stamp_document(1, 1))],
        [stamped("A24", 50), stamped("A24", 50)]
    );
    story.all([place(2, "budi", "A24", 2)]);
    assert_eq!(
        [story.run(pay("p2", 2, 20_000)), story.run(stamp_document(2, 1))],
        [issued(51, 2), stamped("A24", 51)]
    );
    story.all([stamp_from("ani", 2), stamp_from("ani", 3)]);
    story.refuses(stamp_from("ani", 4), Refusal::BalanceExhausted);
    assert_eq!(
        [0, 1, 2, 53, 54].map(|number| story.document_of(number)),
        [None, None, None, Some(2), Some(3)]
    );
}

#[test]
fn sealed_series_takes_its_replacements_from_another_of_its_face_value() {
    let mut story = with_sealed_series();
    story.refuses(stamp_document(1, 1), Refusal::NoReplacement);
    story.all([open("B24", 7, 1)]);
    assert_eq!(story.run(stamp_document(1, 1)), stamped("B24", 7));
    story.refuses(stamp_document(1, 2), Refusal::NoReplacement);
}

#[test]
fn receipts_put_stampings_back_in_any_order_and_use_the_stamps() {
    let mut story = restored();
    assert_eq!(story.totals().recovery.counts.unconfirmed_value, Rupiah::from_idr(30_000));
    story.all([stamping(1, 2, 3), stamping(1, 0, 1), stamping(1, 1, 2), stamping(1, 0, 1)]);
    assert_eq!([0, 1, 2].map(|number| story.document_of(number)), [Some(1), Some(2), Some(3)]);
    assert_eq!(
        story.run(stamp_document(1, 3)),
        stamped("A24", 2),
        "a repeat gets the printed code"
    );
    story.refuses(stamp_document(1, 4), Refusal::OrderExhausted);
    story.refuses(stamping(1, 0, 9), Refusal::ReceiptConflict);
    let counts = story.totals().recovery.counts;
    assert_eq!((counts.unconfirmed_value, counts.surplus_value), (Rupiah::ZERO, Rupiah::ZERO));
}

#[test]
fn late_receipt_verifies_and_is_a_loss_unless_its_document_was_stamped_again() {
    let mut story = restored();
    story.all([
        stamp_document(1, 1),
        stamp_document(1, 8),
        stamp_document(1, 9),
        stamping(1, 0, 1),
        stamping(1, 1, 2),
    ]);
    assert_eq!([0, 50, 1].map(|number| story.document_of(number)), [Some(1), Some(1), Some(2)]);
    assert_eq!(story.totals().recovery.counts.surplus_value, Rupiah::from_idr(10_000));
}

#[test]
fn receipt_puts_a_sale_back_whatever_was_repeated_before() {
    let placed = place(2, "ani", "A24", 2);
    let paid = pay("p2", 2, 20_000);
    for before in
        [vec![], vec![placed.clone()], vec![paid.clone()], vec![paid.clone(), placed.clone()]]
    {
        let mut story = restored();
        story.all(before.into_iter().chain([sale(2, 3, 2), sale(2, 3, 2), placed.clone()]));
        assert_eq!(story.run(paid.clone()), issued(3, 2));
        assert_eq!(
            (story.totals().received, story.totals().refunds_due()),
            (Rupiah::from_idr(50_000), 0)
        );
        assert_eq!(
            story.run(stamp_document(2, 1)),
            stamped("A24", 50),
            "its stamps may be on lost documents too"
        );
        story.refuses(sale(3, 4, 2), Refusal::ReceiptConflict);
    }
}

#[test]
fn receipt_of_an_order_that_was_paid_again_makes_its_money_a_refund() {
    let mut story = restored();
    story.all([place(2, "ani", "A24", 2), pay("again", 2, 20_000), sale(2, 3, 2), sale(2, 3, 2)]);
    assert_eq!(story.totals().refund_due(), Rupiah::from_idr(20_000));
}

#[test]
fn receipt_issues_nothing_for_money_that_has_gone_back() {
    let mut story = restored();
    story.all([pay("p2", 2, 20_000), payout("p2", 20_000, "t"), sale(2, 3, 2)]);
    assert_eq!((story.totals().serials_issued, story.totals().refunds_due()), (3, 0));
}

#[test]
fn cancelled_order_takes_all_its_receipts_and_another_accounts_order_none() {
    let mut story = restored();
    story.all([place(2, "ani", "A24", 2), cancel(2), place(3, "budi", "A24", 1)]);
    story.all([sale(2, 3, 2), stamping(2, 3, 1), sale(2, 3, 2), stamping(2, 4, 2)]);
    assert_eq!(
        (
            [3, 4].map(|number| story.document_of(number)),
            story.totals().recovery.counts.surplus_stamps
        ),
        ([Some(1), Some(2)], 2)
    );
    story.refuses(sale(3, 5, 1), Refusal::ReceiptConflict);
    story.all([pay("p4", 9, 10_000)]);
    story.refuses(sale(4, 6, 1), Refusal::ReceiptConflict);
}

#[test]
fn receipt_names_the_fee_that_a_statement_did_not() {
    let Action::Recovery(mut with_fee) = sale(2, 3, 2).action else { unreachable!() };
    let RecoveryCommand::RestoreSale(lost) = &mut *with_fee else { unreachable!() };
    lost.amount = Rupiah::from_idr(22_500);
    lost.details.fee = Rupiah::from_idr(2_500);
    let mut story = restored();
    story.all([place(2, "ani", "A24", 2), pay("p2", 2, 22_500), (*with_fee).into()]);
    assert_eq!(
        (story.totals().fees.as_idr(), story.totals().refunds_due(), story.totals().serials_issued),
        (2_500, 0, 5)
    );
}

#[test]
fn receipt_issues_an_order_that_was_placed_again_in_another_series() {
    let mut story = with_sealed_series();
    story.all([
        open("B24", 0, 9),
        pay("p2", 2, 20_000),
        place(2, "ani", "B24", 2),
        sale(2, 3, 2),
        stamping(2, 3, 1),
    ]);
    assert_eq!(
        (story.document_of(3), story.run(stamp_document(2, 2))),
        (Some(1), stamped("B24", 1))
    );
}

#[test]
fn lost_stamping_uses_a_stamp_of_an_order_that_was_sold_again() {
    let mut story = restored();
    story.all([place(2, "ani", "A24", 2), pay("p2", 2, 20_000), sale(2, 3, 2), stamping(2, 3, 1)]);
    assert_eq!(
        (story.document_of(3), story.run(stamp_document(2, 2))),
        (Some(1), stamped("A24", 51))
    );
    story.refuses(stamp_document(2, 3), Refusal::OrderExhausted);
}

#[test]
fn receipt_above_the_floor_seals_the_series_and_one_of_a_resold_serial_is_refused() {
    let mut story = restored();
    story.all([place(2, "budi", "A24", 1), pay("p2", 2, 10_000)]);
    story.refuses(sale(3, 50, 1), Refusal::ReceiptConflict);
    story.all([sale(4, 60, 1)]);
    story.refuses(place(5, "budi", "A24", 1), Refusal::StockExhausted);
}

#[test]
fn ledger_that_was_never_restored_takes_only_receipts_that_it_knows() {
    let mut story = Story::sold();
    story.all([stamp_document(1, 1), sale(1, 0, 3), stamping(1, 0, 1)]);
    story.refuses(stamping(1, 1, 2), Refusal::ReceiptConflict);
    story.refuses(sale(2, 3, 1), Refusal::ReceiptConflict);
    story.refuses(payout("p1", 1, "t1"), Refusal::NotRestored);
    story.refuses(RecoveryCommand::Finish, Refusal::NotRestored);
}

#[test]
fn early_payment_becomes_stamps_once_its_order_is_placed_again() {
    let mut story = Story::sold();
    story.all([pay("old", 4, 10_000)]);
    let mut story = story.restored(50, RecoveryTerms::default());
    let paid = with_details(pay("p2", 2, 22_500), 2_500, &["!t", "a", "b", "c"]);
    story.all([paid.clone(), pay("p3", 3, 5), with_details(pay("p5", 5, 10_000), 700, &[])]);
    story.refuses(reapply("p2"), Refusal::OrderNotIssued);
    story
        .all([2, 3, 4, 5].map(|order| place(order, "budi", "A24", if order == 2 { 2 } else { 1 })));
    story.all([reapply("p2"), reapply("p5")]);
    assert_eq!(story.run(paid), issued(50, 2));
    assert_eq!(
        (
            story.ledger.peek::<Payment>(&payment_name("p2")).unwrap().aliases.len(),
            story.totals().fees.as_idr()
        ),
        (4, 2_500)
    );
    story.refuses(reapply("p3"), Refusal::OrderNotIssued);
    story.refuses(reapply("old"), Refusal::RefundUnknown);
}

#[test]
fn refunds_and_voids_wait_for_the_payouts_and_the_void_window_waits_too() {
    let mut story = Story::sold();
    story.all([set_policy(1, 75, 1_000), pay("x", 9, 7_000), pay("y", 9, 8_000)]);
    story.now = 400;
    let mut story = story.restored(50, RecoveryTerms::default());
    story.refuses(settle("x", 7_000, "t1"), Refusal::RecoveryOpen);
    story.refuses(void(1), Refusal::RecoveryOpen);
    assert_eq!(
        [story.run(payout("x", 7_000, "t1")), story.run(payout("x", 7_000, "t1"))],
        [const { Outcome::RefundSettled }; 2]
    );
    story.refuses(payout("z", 7_000, "t2"), Refusal::PaymentUnknown);
    story.now = 9_400;
    story.all([RecoveryCommand::Finish.into(), settle("y", 8_000, "t3")]);
    story.refuses(settle("x", 7_000, "t4"), Refusal::RefundReused { field: "reference" });
    let mut late = Story { now: 10_001, ..story.clone() };
    late.refuses(void(1), Refusal::VoidWindowClosed);
    story.now = 10_000;
    story.all([void(1)]);
}

#[test]
fn lost_payout_of_a_lost_void_voids_the_order_or_else_is_a_loss() {
    for amount_idr in [22_500, 30_000] {
        let mut story = restored();
        story.now = 1 << 40;
        let voided = RecoveryOutcome::VoidedAndSettled { order: order_id(1) };
        assert_eq!(story.run(payout("p1", amount_idr, "t1")), voided.into());
        assert_eq!(story.run(payout("p1", amount_idr, "t1")), Outcome::RefundSettled);
        assert_eq!(
            (story.totals().refunded.as_idr(), story.totals().serials_issued),
            (amount_idr, 0)
        );
    }
    let mut story = restored();
    story.all([1, 2, 3].map(|document| stamp_document(1, document)));
    story.all([payout("p1", 22_500, "t1"), payout("p1", 22_500, "t1")]);
    assert_eq!(
        (story.totals().lost.as_idr(), story.totals().recovery.counts.lost_payouts),
        (22_500, 1)
    );
}

#[test]
fn payout_during_the_hold_voids_the_stamps_before_traffic_resumes() {
    let mut story = with_traffic_held();
    story.all([payout("p1", 22_500, "t1"), RecoveryCommand::Resume.into()]);
    story.refuses(stamp_document(1, 1), Refusal::OrderVoided);
}

#[test]
fn hold_ends_and_a_rehearsal_never_does() {
    let traffic = [
        place(2, "ani", "A24", 1),
        pay("p1", 1, 30_000),
        stamp_document(1, 1),
        stamp_from("ani", 1),
        void(1),
    ];
    let mut held = with_traffic_held();
    traffic.iter().for_each(|command| held.refuses(command.clone(), Refusal::TrafficHeld));
    held.refuses(RecoveryCommand::Finish, Refusal::TrafficHeld);
    held.all([stamping(1, 0, 1), RecoveryCommand::Resume.into(), traffic[0].clone()]);

    let rehearsal = Story::sold()
        .restored(50, RecoveryTerms { is_rehearsal: true, ..RecoveryTerms::default() });
    let mut rehearsal = rehearsal.restored(60, RecoveryTerms::default());
    rehearsal.all([RecoveryCommand::Resume.into(), RecoveryCommand::Finish.into()]);
    let others = [sale(2, 3, 1), settle("p1", 1, "t1"), payout("p1", 1, "t1")];
    traffic
        .into_iter()
        .chain(others)
        .for_each(|command| rehearsal.refuses(command, Refusal::Rehearsal));
}

#[test]
fn lease_covers_reservations_and_delays_a_late_payment_instead_of_refunding_it() {
    let mut story = Story::sold();
    story.all([place(2, "ani", "A24", 2)]);
    story.now = 5_000;
    story.all([expire(9), lease(0, Some(6)), place(3, "ani", "A24", 3)]);
    story.refuses(place(4, "ani", "A24", 1), Refusal::LeaseExhausted);
    story.refuses(pay("p2", 2, 20_000), Refusal::LeaseExhausted);
    assert_eq!(story.run(pay("p3", 3, 30_000)), issued(3, 3));
    story.refuses(lease(0, None), Refusal::LeaseStale);
    story.all([lease(1, Some(8))]);
    assert_eq!(story.run(pay("p2", 2, 20_000)), issued(6, 2));

    let mut story = story.restored(8, RecoveryTerms::default());
    story.all([lease(3, Some(9)), stamp_document(1, 1)]);
    story.refuses(stamp_document(1, 2), Refusal::LeaseExhausted);
    story.all([lease(4, None), stamp_document(1, 2)]);
}

#[test]
fn lease_outlasts_a_renewal_of_other_series_but_not_a_change_of_target() {
    let without_ceilings = |revision, target: &str| {
        RecoveryCommand::SetLeases(LeaseChange {
            revision,
            target: Some(target.into()),
            record: 1,
            ceilings: Vec::new(),
        })
        .into()
    };
    let mut story = Story::sold();
    story.all([
        lease(0, Some(50)),
        without_ceilings(1, "t"),
        place(2, "ani", "A24", 1),
        without_ceilings(2, "other"),
    ]);
    story.refuses(place(3, "ani", "A24", 1), Refusal::LeaseExhausted);
}

#[test]
fn new_series_needs_a_new_key_beside_an_unknown_restore() {
    let terms =
        RecoveryTerms { knows_all_series: true, needs_new_key: true, ..RecoveryTerms::default() };
    let mut story = Story::sold()
        .restored(50, terms)
        .restored(60, RecoveryTerms { needs_new_key: false, ..terms });
    story.refuses(open_with_key("B24", 7), Refusal::NewKeyRequired);
    story.all([rotate(7, 8), open_with_key("B24", 8)]);
}

#[test]
fn recovery_needs_level_two_and_the_right_role() {
    let mut story = restored();
    let finish = || Command::from(RecoveryCommand::Finish);
    for command in [finish(), by(Role::Clerk, "x", finish())] {
        assert_eq!(command.level(), FeatureLevel(2));
        assert_level_too_low(&story.ledger, FeatureLevel::ONE, &command);
    }
    story.refuses(by(Role::Operator, "x", finish()), Refusal::NotPermitted);
    story.refuses(by(Role::Gateway, "x", stamping(1, 0, 1)), Refusal::NotPermitted);
    story.refuses(by(Role::Clerk, "x", reapply("p1")), Refusal::NotPermitted);
    story.all([by(Role::Clerk, "x", stamping(1, 0, 1))]);
}
