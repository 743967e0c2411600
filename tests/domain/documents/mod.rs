//! Document references and seals: table tests of their rules.

mod histories;
mod restores;

use stampede_domain::recovery::RecoveryCommand;
use stampede_domain::stamping::reference::DocumentRef;
use stampede_domain::stamping::seal::SealedFile;
use stampede_domain::stamping::{Seals, StampSource};
use stampede_domain::{
    AccountId, Action, Command, DrillId, FeatureLevel, LedgerView, Outcome, Refusal, Role, Stamping,
};

use crate::properties::play_one_by_one;
use crate::support::*;
use crate::tables::Expect::{self, AnswerOf, Done};
use crate::tables::{applied, opened, placed, play, refused, stamped, taken, voided};

fn referenced(source: StampSource, on: u8, reference: &str) -> Command {
    Action::StampDocument {
        source,
        document: document(on),
        reference: Some(DocumentRef::new(reference).unwrap()),
    }
    .into()
}

pub(crate) fn of_order(order: u8, on: u8, reference: &str) -> Command {
    referenced(StampSource::Order(order_id(order)), on, reference)
}

pub(crate) fn of_account(account: &str, on: u8, reference: &str) -> Command {
    referenced(StampSource::Account(AccountId::new(account).unwrap()), on, reference)
}

fn sealed_file(number: u64, on: u8, file: u8) -> SealedFile {
    SealedFile {
        series: series_code("A24"),
        number: stamp(number),
        document: document(on),
        file: document(file),
    }
}

pub(crate) fn seal(number: u64, on: u8, file: u8) -> Command {
    Action::RecordSeal(sealed_file(number, on, file)).into()
}

fn sealed(count: u32) -> Expect {
    Done(Outcome::SealRecorded { count })
}

fn reused(field: &'static str) -> Expect {
    refused(Refusal::DocumentRefReused { field })
}

/// Seven rows, and then `rows`. Orders 1 and 2 of `shop.ani` have the stamps from 100 and from 102,
/// and order 3 of `shop.budi` those from 104.
fn after_three_sales(
    rows: impl IntoIterator<Item = (Command, Expect)>,
) -> Vec<(u64, Command, Expect)> {
    let mut all = vec![(1, open("A24", 100, 20), opened())];
    for (order, account) in [(1, "shop.ani"), (2, "shop.ani"), (3, "shop.budi")] {
        all.push((1, place(order, account, "A24", 2), placed(20_000, 1_001)));
        all.push((
            1,
            pay(&format!("p{order}"), order, 20_000),
            applied(98 + 2 * u64::from(order), 2),
        ));
    }
    all.extend(rows.into_iter().map(|(command, expect)| (1, command, expect)));
    all
}

#[test]
fn reference_names_one_stamp_of_an_account() {
    play(after_three_sales([
        (of_order(1, 7, "INV-1"), stamped(100)),
        (of_order(1, 7, "INV-1"), AnswerOf(8)),
        // The document was rendered again.
        (of_order(1, 8, "INV-1"), reused("document_sha256")),
        (of_account("shop.ani", 8, "INV-1"), reused("document_sha256")),
        (of_order(2, 7, "INV-1"), reused("order_id")),
        (of_order(2, 8, "INV-1"), reused("document_sha256")),
        (of_order(3, 8, "INV-1"), stamped(104)),
        // Neither a refusal nor a repeat has used a stamp, and case matters.
        (of_account("shop.ani", 8, "inv-1"), taken(1, 101)),
        (of_account("shop.ani", 8, "inv-1"), AnswerOf(15)),
        (of_account("shop.ani", 9, "INV-10"), taken(2, 102)),
    ]));
}

#[test]
fn new_reference_stamps_a_stamped_document_and_a_request_without_one_does_not() {
    let ledger = play(after_three_sales([
        (of_order(1, 7, "seller"), stamped(100)),
        (stamp_document(1, 7), AnswerOf(8)),
        (of_order(1, 7, "buyer"), stamped(101)),
        (stamp_document(1, 7), AnswerOf(8)),
        (of_order(1, 7, "buyer"), AnswerOf(10)),
        (stamp_from("shop.budi", 7), taken(3, 104)),
        (of_account("shop.budi", 7, "buyer"), taken(3, 105)),
        (stamp_from("shop.budi", 7), AnswerOf(13)),
        // As without any reference, each order has a stamp of its own for the document.
        (stamp_document(2, 7), stamped(102)),
    ]));
    assert_eq!(
        ledger.all::<Stamping>().filter(|stamping| stamping.document == document(7)).count(),
        5
    );
}

#[test]
fn order_repeats_its_own_stamp_although_another_stamped_the_document_first() {
    play(after_three_sales([
        (of_order(1, 7, "seller"), stamped(100)),
        (of_order(2, 7, "buyer"), stamped(102)),
        (stamp_document(2, 7), AnswerOf(9)),
        (stamp_document(2, 8), stamped(103)),
    ]));
}

#[test]
fn order_and_account_repeat_each_others_stamp() {
    let requests = [
        of_order(2, 7, "a"),
        of_account("shop.ani", 7, "a"),
        stamp_from("shop.ani", 7),
        of_account("shop.ani", 8, "b"),
        of_order(1, 8, "b"),
    ];
    let sales = after_three_sales([]).into_iter().map(|(_, command, _)| command);
    let (_, replies) =
        play_one_by_one(&sales.chain(requests).map(|command| (1, command)).collect::<Vec<_>>());
    assert_eq!(replies[8..10], vec![replay_of(8, stamped_from(2, 102)); 2]);
    let series = series_code("A24");
    assert_eq!(replies[11], replay_of(11, Outcome::DocumentStamped { series, number: stamp(100) }));
}

#[test]
fn reused_reference_precedes_the_state_of_the_order_and_a_refusal_leaves_it_free() {
    play(after_three_sales([
        (of_order(9, 7, "a"), refused(Refusal::OrderUnknown)),
        (place(4, "shop.ani", "A24", 1), placed(10_000, 1_001)),
        (of_order(4, 7, "a"), refused(Refusal::OrderNotIssued)),
        (void(2), voided(15_000)),
        (of_order(2, 7, "a"), refused(Refusal::OrderVoided)),
        (of_order(1, 8, "a"), stamped(100)),
        (void(1), refused(Refusal::OrderStamped)),
        (of_order(1, 8, "b"), stamped(101)),
        (of_order(1, 8, "c"), refused(Refusal::OrderExhausted)),
        (of_account("shop.ani", 8, "c"), refused(Refusal::BalanceExhausted)),
        (of_order(1, 8, "a"), AnswerOf(13)),
        (of_order(1, 9, "a"), reused("document_sha256")),
        (of_account("shop.ani", 9, "a"), reused("document_sha256")),
        (of_order(2, 8, "a"), reused("order_id")),
        (of_order(4, 8, "a"), reused("order_id")),
    ]));
}

/// Releases accepted any 32 bytes as a digest, so their records may have these.
#[test]
fn digest_that_equals_a_derived_key_is_neither_overwritten_nor_repeated() {
    let ledger = play(after_three_sales([(of_order(1, 7, "a"), stamped(100))]));
    let Ok(key) = ledger.document(series_code("A24"), stamp(100));
    let collision = Command::new(Action::StampDocument {
        source: StampSource::Order(order_id(1)),
        document: key.unwrap(),
        reference: None,
    });
    play(after_three_sales([
        (collision.clone(), stamped(100)),
        (of_order(1, 7, "a"), reused("document_sha256")),
        (of_account("shop.ani", 7, "a"), reused("document_sha256")),
        (collision, AnswerOf(8)),
    ]));
}

#[test]
fn stamp_on_its_document_takes_eight_files_once_each() {
    let misplaced = || refused(Refusal::StampNotOnDocument);
    let first = [
        (seal(100, 7, 21), misplaced()),
        (of_order(1, 7, "a"), stamped(100)),
        (seal(100, 8, 21), misplaced()),
        (seal(101, 7, 21), misplaced()),
        (seal(119, 7, 21), misplaced()),
        (seal(100, 7, 21), sealed(1)),
        // A sealed file is not the document.
        (seal(100, 21, 22), misplaced()),
    ];
    let more = (2..=8).map(|count| (seal(100, 7, 20 + count), sealed(count.into())));
    let last = [
        (seal(100, 7, 29), refused(Refusal::SealsFull)),
        (seal(100, 8, 29), misplaced()),
        (seal(100, 7, 21), AnswerOf(13)),
        (seal(100, 7, 28), AnswerOf(21)),
        (stamp_document(2, 7), stamped(102)),
        (seal(102, 7, 21), sealed(1)),
    ];
    let ledger = play(after_three_sales(first.into_iter().chain(more).chain(last)));
    let Ok(seals) = ledger.get::<Seals>(&(series_code("A24"), stamp(100)));
    assert!(seals.unwrap().files.iter().map(|seal| seal.file).eq((21..=28).map(document)));
    assert_eq!(ledger.totals().map(|totals| totals.stampings), Ok(2));
}

#[test]
fn only_its_portal_stamps_and_only_a_sealer_seals() {
    let forbidden = |role, name, command| (by(role, name, command), refused(Refusal::NotPermitted));
    let mut rows = vec![
        (by(Role::Portal, "shop", of_order(1, 7, "a")), stamped(100)),
        (by(Role::Portal, "shop", of_account("shop.ani", 7, "b")), taken(1, 101)),
        (by(Role::Sealer, "s1", seal(100, 7, 21)), sealed(1)),
        // The reply must not show that the order or the reference exists.
        (by(Role::Portal, "rival", of_order(1, 7, "a")), refused(Refusal::OrderUnknown)),
        (by(Role::Portal, "rival", of_order(2, 8, "a")), refused(Refusal::OrderUnknown)),
        forbidden(Role::Portal, "rival", of_account("shop.ani", 7, "a")),
        forbidden(Role::Portal, "shop", seal(100, 7, 21)),
        forbidden(Role::Sealer, "shop", stamp_document(2, 7)),
        forbidden(Role::Sealer, "shop", stamp_from("shop.ani", 7)),
        forbidden(
            Role::Sealer,
            "shop",
            RecoveryCommand::RestoreSeal(sealed_file(100, 7, 21)).into(),
        ),
    ];
    for role in [
        Role::Gateway,
        Role::Verifier,
        Role::Clerk,
        Role::Auditor,
        Role::Operator,
        Role::Drill,
        Role::Sealer,
    ] {
        rows.extend(
            [of_order(2, 7, "c"), of_account("shop.ani", 7, "c")]
                .map(|command| forbidden(role, "shop", command)),
        );
        rows.extend((role != Role::Sealer).then(|| forbidden(role, "shop", seal(100, 7, 22))));
    }
    play(after_three_sales(rows));
}

#[test]
fn references_seals_and_the_role_need_level_two() {
    let ledger = play(after_three_sales([(stamp_document(1, 7), stamped(100))]));
    for command in [
        of_order(1, 7, "a"),
        by(Role::Portal, "shop", of_account("shop.ani", 7, "a")),
        of_order(1, 7, "a").in_drill(DrillId::new(1)),
        seal(100, 7, 21),
        RecoveryCommand::RestoreSeal(sealed_file(100, 7, 21)).into(),
        by(Role::Sealer, "s1", stamp_document(1, 8)),
    ] {
        let is_too_low = [FeatureLevel::ONE, FeatureLevel(2)].map(|level| {
            outcome_at(&ledger, level, &command) == Outcome::Refused(Refusal::LevelTooLow)
        });
        assert_eq!(is_too_low, [true, false], "{command:?}");
    }
}

#[test]
fn reference_is_short_plain_text() {
    for text in ["a", "INV/2024-09:a_b.c", &"f".repeat(64)] {
        assert_eq!(DocumentRef::new(text).unwrap().as_str(), text);
    }
    for text in ["", " a", "a b", "a\n", "é", "=a", &"f".repeat(65)] {
        assert!(DocumentRef::new(text).is_err(), "{text:?}");
    }
}
