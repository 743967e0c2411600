//! References and seals across a restore. Order 1 of `ani` has the stamps 0 to 2, and a restored
//! series continues at 50.

use std::collections::BTreeMap;

use stampede_domain::recovery::{LostStamping, RecoveryCommand, RecoveryTerms};
use stampede_domain::restore::{Discarded, FloorError, gaps};
use stampede_domain::stamping::Seals;
use stampede_domain::stamping::reference::DocumentRef;
use stampede_domain::{Command, LedgerView, Order, Outcome, Refusal, Role};

use super::{of_account, of_order, seal, sealed_file};
use crate::recovery::{Story, lost_stamping, restored, stamped, with_traffic_held};
use crate::support::*;

const OTHER_DOCUMENT: Refusal = Refusal::DocumentRefReused { field: "document_sha256" };

fn stamping(order: u8, number: u64, on: u8, reference: &str) -> Command {
    let reference = Some(DocumentRef::new(reference).unwrap());
    RecoveryCommand::RestoreStamping(LostStamping { reference, ..lost_stamping(order, number, on) })
        .into()
}

fn lost_seal(number: u64, on: u8, file: u8) -> Command {
    RecoveryCommand::RestoreSeal(sealed_file(number, on, file)).into()
}

fn files_of(story: &Story, number: u64) -> Vec<u8> {
    let Ok(seals) = story.ledger.get::<Seals>(&(series_code("A24"), stamp(number)));
    seals.into_iter().flat_map(|seals| seals.files).map(|seal| seal.file.as_bytes()[0]).collect()
}

fn used_stamps(story: &Story) -> u32 {
    story.ledger.peek::<Order>(&order_id(1)).unwrap().stamped()
}

#[test]
fn receipts_put_two_stamps_on_one_document_back_with_their_references() {
    let mut story = restored();
    story.all([
        stamping(1, 1, 7, "buyer"),
        stamping(1, 0, 7, "seller"),
        stamping(1, 1, 7, "buyer"),
    ]);
    assert_eq!(
        [of_order(1, 7, "seller"), of_order(1, 7, "buyer")].map(|it| story.run(it)),
        [0, 1].map(|it| stamped("A24", it))
    );
    story.refuses(of_account("ani", 8, "seller"), OTHER_DOCUMENT);
    story.refuses(stamping(1, 0, 7, "buyer"), Refusal::ReceiptConflict);
    assert_eq!(used_stamps(&story), 2);
    assert_eq!(story.run(of_order(1, 7, "witness")), stamped("A24", 50));
}

#[test]
fn repeated_request_and_its_receipt_use_one_stamp_and_each_code_keeps_its_seals() {
    let mut story = restored();
    assert_eq!(story.run(of_order(1, 7, "a")), stamped("A24", 50));
    story.all([seal(50, 7, 21), stamping(1, 0, 7, "a"), lost_seal(0, 7, 22), seal(0, 7, 23)]);
    assert_eq!(story.run(of_order(1, 7, "a")), stamped("A24", 50));
    assert_eq!(
        (used_stamps(&story), files_of(&story, 50), files_of(&story, 0)),
        (1, vec![21], vec![22, 23])
    );
}

#[test]
fn reference_that_two_histories_used_keeps_both_documents() {
    let mut story = restored();
    story.all([of_account("ani", 8, "a"), of_account("ani", 7, "b"), stamping(1, 0, 7, "a")]);
    let taken = |number| stamped_from(1, number);
    assert_eq!(
        [of_account("ani", 8, "a"), of_account("ani", 7, "a")].map(|it| story.run(it)),
        [50, 0].map(taken)
    );
    story.refuses(of_account("ani", 9, "a"), OTHER_DOCUMENT);
    assert_eq!(
        [of_order(1, 8, "a"), of_order(1, 7, "a")].map(|it| story.run(it)),
        [50, 0].map(|it| stamped("A24", it))
    );
    story.refuses(of_order(1, 9, "a"), OTHER_DOCUMENT);
    assert_eq!(used_stamps(&story), 3);
}

#[test]
fn portal_puts_back_only_the_seals_of_its_own_stamps() {
    let mut story = restored();
    story.all([place(2, "shop.ani", "A24", 1), pay("p2", 2, 10_000), of_order(2, 7, "a")]);
    story.refuses(by(Role::Portal, "rival", lost_seal(50, 7, 21)), Refusal::OrderUnknown);
    story.all([by(Role::Portal, "shop", lost_seal(50, 7, 21))]);
    story.refuses(by(Role::Portal, "rival", lost_seal(50, 7, 21)), Refusal::OrderUnknown);
    story.refuses(by(Role::Portal, "shop", lost_seal(51, 7, 21)), Refusal::ReceiptConflict);
}

#[test]
fn lost_seal_needs_its_stamping_and_a_restore() {
    let mut story = Story::sold();
    story.all([of_order(1, 7, "a"), seal(0, 7, 21), lost_seal(0, 7, 21)]);
    story.refuses(lost_seal(0, 7, 22), Refusal::ReceiptConflict);
    let mut story = story.restored(50, RecoveryTerms::default());
    story.refuses(lost_seal(0, 8, 22), Refusal::ReceiptConflict);
    story.refuses(lost_seal(1, 7, 22), Refusal::ReceiptConflict);
    story.refuses(by(Role::Operator, "x", lost_seal(0, 7, 22)), Refusal::NotPermitted);
    story.all([by(Role::Clerk, "x", lost_seal(0, 7, 22)), lost_seal(0, 7, 22)]);
    assert_eq!(files_of(&story, 0), [21, 22]);
}

#[test]
fn receipts_have_room_beyond_the_limit_of_a_sealer() {
    let mut story = restored();
    story.all([stamping(1, 0, 7, "a")].into_iter().chain((0..8).map(|nth| seal(0, 7, 20 + nth))));
    story.all((8..32).map(|nth| lost_seal(0, 7, 20 + nth)));
    story.refuses(lost_seal(0, 7, 99), Refusal::ReceiptConflict);
    story.refuses(seal(0, 7, 99), Refusal::SealsFull);
    assert_eq!(story.run(seal(0, 7, 51)), Outcome::SealRecorded { count: 32 });
}

#[test]
fn hold_admits_only_receipts_and_a_rehearsal_nothing() {
    let traffic = [of_order(1, 7, "a"), of_account("ani", 7, "b"), seal(0, 7, 21)];
    let receipts = [stamping(1, 0, 7, "a"), lost_seal(0, 7, 21)];
    let mut held = with_traffic_held();
    held.all(receipts.clone());
    traffic.iter().for_each(|command| held.refuses(command.clone(), Refusal::TrafficHeld));
    held.all([RecoveryCommand::Resume.into()].into_iter().chain(traffic.clone()));

    let mut rehearsal =
        held.restored(60, RecoveryTerms { is_rehearsal: true, ..RecoveryTerms::default() });
    traffic
        .into_iter()
        .chain(receipts)
        .for_each(|command| rehearsal.refuses(command, Refusal::Rehearsal));
}

#[test]
fn discarded_stamping_with_a_reference_raises_the_lowest_floor() {
    for command in [of_order(1, 7, "a"), of_account("ani", 7, "a")] {
        let mut story = restored();
        let mut discarded = Discarded::default();
        let series = series_code("A24");
        let kept = story.series();
        discarded.note(&command, &story.run(command.clone()));
        let found = gaps(&kept, &discarded, &BTreeMap::from([(series, 50)]));
        assert_eq!(found, Err(FloorError::TooLow { series, floor: 50, lowest: 51 }));
    }
}
