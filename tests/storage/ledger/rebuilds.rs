//! Rebuilds of faulty indexes and books in an open ledger.

use std::fs;

use stampede_domain::stamping::StampSource;
use stampede_domain::{
    AccountId, Action, Command, LedgerTime, LedgerView, Outcome, PaymentDetails, PaymentReport,
    Rupiah,
};
use stampede_storage::keys::{self, Table};
use stampede_storage::ledger::is_lost_copy;
use stampede_storage::{LedgerStore, StorageError};

use super::index_repair::{CHANGE, Damage, INDEXES, LOSE, Stopped};
use super::lost_snapshots::until_snapshot_is_intact;
use crate::snapshot::{ledger_with, receive, wait_until};
use crate::support::{
    assert_sound, document, entry, order_id, payment_name, place_order, record_payment,
    stamp_document,
};

const GARBLE: Damage = |db, key, _| db.put(key, [0xff]).unwrap();

fn is_rebuilt(node: &Stopped) -> bool {
    fs::read_to_string(node.path().join("ledger/CURRENT")).unwrap() != "1\n"
}

#[tokio::test]
async fn apply_that_meets_a_faulty_index_is_undone_and_repeated_after_a_rebuild() {
    for is_flushing in [false, true] {
        let faulty = Stopped::new().await;
        faulty.damage(Table::AccountRows as u8, false, LOSE);
        let intact = Stopped::new().await;
        let mut replies = Vec::new();
        for node in [&faulty, &intact] {
            let ledger = node.open();
            // This entry is only in memory, and must survive the rollback.
            ledger.apply(vec![entry(5, 1, vec![place_order(3)])]).await.unwrap();
            if is_flushing {
                ledger.build_snapshot().await.unwrap();
            }
            let group = vec![
                entry(6, 1, vec![record_payment(50, 50, 1)]),
                entry(7, 1, vec![place_order(4), stamp_document(1, 2)]),
            ];
            replies.push(ledger.apply(group).await.unwrap());
            assert_sound(&ledger);
        }
        assert!(is_rebuilt(&faulty) && !is_rebuilt(&intact));
        assert_eq!(replies[0], replies[1]);
        assert!(faulty.rows() == intact.rows());
    }
}

#[tokio::test]
async fn read_that_meets_a_faulty_index_has_it_rebuilt() {
    for is_on_ledger_thread in [false, true] {
        let node = Stopped::new().await;
        node.database().put(keys::expiry(LedgerTime(1), order_id(0)), []).unwrap();
        let ledger = node.open();
        let error = ledger.view().expiring(LedgerTime(2), 1).unwrap_err();
        if is_on_ledger_thread {
            assert_eq!(ledger.has_expired(LedgerTime(2)).await, Ok(false));
        } else {
            assert!(ledger.rebuild_requests().absorb(&error));
            ledger.apply(vec![entry(5, 1, vec![place_order(3)])]).await.unwrap();
        }
        assert_sound(&ledger);
    }
}

#[tokio::test]
async fn scrub_rebuilds_every_index_and_the_books() {
    let books = [Table::RunningSums as u8, Table::Movements as u8];
    for tag in INDEXES.into_iter().chain(books) {
        let node = Stopped::new().await;
        let intact = node.rows();
        node.damage(tag, false, LOSE);
        let ledger = node.open();
        ledger.rebuild_requests().request_scrub();
        wait_until(|| is_rebuilt(&node)).await;
        drop(ledger);
        assert!(node.rows() == intact, "table {tag:02x}");
    }
}

#[tokio::test]
async fn row_that_prevents_a_start_is_rebuilt() {
    for (table, damage) in [(Table::RefundsDue, CHANGE), (Table::RunningSums, GARBLE)] {
        let node = Stopped::new().await;
        let intact = node.rows();
        node.damage(table as u8, false, damage);
        assert_sound(&node.open());
        assert!(node.rows() == intact, "{table:?}");
    }
}

#[tokio::test]
async fn nothing_is_rebuilt_from_damaged_records() {
    let node = Stopped::new().await;
    node.damage(Table::Stampings as u8, false, LOSE);
    let ledger = node.open();
    ledger.rebuild_requests().request_rebuild();
    let error = ledger.apply(vec![entry(5, 1, Vec::new())]).await.unwrap_err();
    assert!(matches!(error, StorageError::Corrupt { .. }), "{error}");
    assert!(!ledger.rebuild_requests().absorb(&error), "it stops the node");
    assert!(!is_rebuilt(&node));
}

#[tokio::test]
async fn receiver_and_sender_of_a_snapshot_with_a_faulty_index_are_repaired() {
    for (tag, is_of_drill) in [(0x09, false), (0x1b, true)] {
        let node = Stopped::new().await;
        node.damage(tag, is_of_drill, LOSE);
        node.damage(Table::RunningSums as u8, false, LOSE);
        let source = node.open();
        let (meta, snapshot) = source.build_snapshot().await.unwrap();
        let (_dir, target) = ledger_with(3).await;
        let received = receive(&snapshot, &target).await;
        target.verify_received(received.clone()).await.unwrap();
        assert_eq!(target.install_snapshot(received).await, Ok(meta));
        assert_sound(&target);
        until_snapshot_is_intact(&target).await;

        let error = snapshot.verify().expect_err("the sender finds its own copy faulty");
        assert!(is_lost_copy(&error), "{error}");
        until_snapshot_is_intact(&source).await;
        assert_sound(&source);
    }
}

fn stamp_from_account(number: u64) -> Command {
    let account = AccountId::new("portal-1").unwrap();
    Action::StampDocument {
        source: StampSource::Account(account),
        document: document(number),
        reference: None,
    }
    .into()
}

/// Order 2 has two unused stamps, and its payment has an alias. Order 3 is unpaid.
async fn node_with_an_aliased_sale() -> Stopped {
    let node = Stopped::new().await;
    let other_ids = vec![payment_name(60).payment_id];
    let pay = Command::from(PaymentReport {
        name: payment_name(2),
        order: order_id(2),
        amount: Rupiah::from_idr(30_000),
        details: PaymentDetails { other_ids, ..PaymentDetails::default() },
    });
    let commands = vec![pay, stamp_document(1, 20), stamp_document(2, 21), place_order(3)];
    node.open().apply(vec![entry(5, 1, commands)]).await.unwrap();
    node
}

fn damage_every_row(node: &Stopped, table: Table, damage: Damage) {
    let rows = node.rows();
    let db = node.database();
    for (key, value) in rows.iter().filter(|(key, _)| key[0] == table as u8) {
        damage(&db, key, value);
    }
}

#[tokio::test]
async fn row_that_would_change_a_decision_is_rebuilt_first() {
    for (table, damage, command) in [
        (Table::Expiry, LOSE, Command::new(Action::ExpireOrders { limit: 10 })),
        (Table::Aliases, LOSE, record_payment(60, 2, 30_000)),
        (Table::Aliases, CHANGE, record_payment(60, 2, 30_000)),
        (Table::AccountRows, LOSE, stamp_from_account(22)),
        (Table::AccountRows, LOSE, record_payment(3, 3, 40_000)),
        (Table::AccountRows, CHANGE, stamp_document(2, 22)),
        (Table::AccountDocuments, LOSE, stamp_from_account(21)),
    ] {
        let faulty = node_with_an_aliased_sale().await;
        damage_every_row(&faulty, table, damage);
        let intact = node_with_an_aliased_sale().await;
        let mut replies = Vec::new();
        for node in [&faulty, &intact] {
            let late = entry(6, 9_000_000, vec![command.clone()]);
            replies.push(node.open().apply(vec![late]).await.unwrap());
        }
        assert_eq!(replies[0], replies[1], "{table:?}");
        assert!(is_rebuilt(&faulty) && !is_rebuilt(&intact), "{table:?}");
        assert!(faulty.rows() == intact.rows(), "{table:?}");
    }
}

#[tokio::test]
async fn new_order_does_not_hide_a_lost_row_from_a_refusal() {
    let node = node_with_an_aliased_sale().await;
    damage_every_row(&node, Table::AccountRows, LOSE);
    let ledger = node.open();
    ledger.apply(vec![entry(6, 1, vec![place_order(4)])]).await.unwrap();
    let replies = ledger.apply(vec![entry(7, 1, vec![stamp_from_account(22)])]).await.unwrap();
    assert!(matches!(replies[0][0].outcome, Outcome::StampedFromAccount { .. }));
    assert_sound(&ledger);
}

#[tokio::test]
async fn rebuild_does_not_hide_a_divergence() {
    let faulty = node_with_an_aliased_sale().await;
    damage_every_row(&faulty, Table::AccountDocuments, LOSE);
    let intact = node_with_an_aliased_sale().await;
    let mut digests = Vec::new();
    for node in [&faulty, &intact] {
        let ledger = node.open();
        // The order that stamped this document is used up, so only the index leads to it.
        ledger.apply(vec![entry(6, 1, vec![stamp_from_account(20)])]).await.unwrap();
        ledger.rebuild_requests().request_rebuild();
        ledger.apply(vec![entry(7, 1, Vec::new())]).await.unwrap();
        digests.push(ledger.meta().digest);
    }
    assert!(is_rebuilt(&faulty));
    assert_ne!(digests[0], digests[1]);
}
