//! Rebuilds of faulty indexes and books in an open ledger.

use std::fs;

use stampede_domain::{LedgerTime, LedgerView};
use stampede_storage::keys::{self, Table};
use stampede_storage::ledger::is_lost_copy;
use stampede_storage::{LedgerStore, StorageError};
use tokio_stream::StreamExt;

use super::index_repair::{CHANGE, Damage, INDEXES, LOSE, Stopped, receive};
use super::lost_snapshots::until_snapshot_is_intact;
use crate::snapshot::{ledger_with, wait_until};
use crate::support::{assert_sound, entry, order_id, place_order, record_payment, stamp_document};

const GARBLE: Damage = |db, key, _| db.put(key, [0xff]).unwrap();

fn is_rebuilt(node: &Stopped) -> bool {
    fs::read_to_string(node.path().join("ledger/CURRENT")).unwrap() != "1\n"
}

#[tokio::test]
async fn apply_that_meets_a_faulty_index_is_undone_and_repeated_after_a_rebuild() {
    for is_flushing in [false, true] {
        let faulty = Stopped::new().await;
        faulty.damage(Table::UnusedOrders as u8, false, LOSE);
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

        // Earlier releases cannot rebuild an index, so their sender checks it.
        let chunks: Vec<_> = snapshot.chunks().collect().await;
        let error = snapshot.verify().expect_err("the sender finds its own copy faulty");
        assert!(is_lost_copy(&error), "{error}");
        assert_eq!(chunks.last(), Some(&Err(error)));
        until_snapshot_is_intact(&source).await;
        assert_sound(&source);
    }
}
