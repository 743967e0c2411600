//! The ledger's write buffers and flushes, and its index of orders by account.

use std::fs;
use std::path::Path;

use prost::Message;
use stampede::domain::{AccountId, Change, Command, MemoryLedger, OrderId, Overlay, Quantity};
use stampede::proto::storage::{AuditRecord, OrderRecord, PaymentRecord};
use stampede::storage::{CommittedEntry, LedgerMeta, LedgerStore, MemoryBudget, RocksLedger, apply_entry, codec};

use crate::ledger::{assert_same_answers, contents};
use crate::support::{
    Dice, Twin, assert_sound, entries, entry, files_with, open_database, open_ledger, order_id, random_command, series_code,
};

/// Its write buffer fills after a few entries.
fn open_small(dir: &Path) -> RocksLedger {
    RocksLedger::open_with_memory(&dir.join("ledger"), &dir.join("snapshots"), MemoryBudget(96 * 1024)).unwrap()
}

/// Entries of one command, many of which the caller's thread applies.
fn single_commands(seed: u64) -> Vec<CommittedEntry> {
    let mut dice = Dice::new(seed);
    let commands = (3..600).map(|index| entry(index, 1_000_000 + 30 * index, vec![random_command(&mut dice)]));
    entries(seed, 3).into_iter().chain(commands).collect()
}

#[tokio::test]
async fn views_keep_their_state_across_background_flushes() {
    for all in [entries(21, 150), single_commands(22), single_commands(23)] {
        let dir = tempfile::tempdir().unwrap();
        let (ledger, mut twin, mut views) = (open_small(dir.path()), Twin::default(), Vec::new());
        for entry in all.chunks(1) {
            assert_eq!(ledger.apply(entry.to_vec()).await.unwrap(), twin.apply(entry));
            views.push(ledger.view());
        }
        assert!(files_with(&dir.path().join("ledger/1"), "sst").len() > 10, "full buffers were flushed");
        assert_eq!((ledger.recent_digests(), contents(&ledger)), (twin.digests, twin.ledger));
        assert_sound(&ledger);
        for (index, view) in views.iter().enumerate().skip(40).step_by(53) {
            assert_same_answers(view, &Twin::of(&all[..=index]));
        }
    }
}

#[tokio::test]
async fn snapshot_has_nothing_of_the_applies_after_it() {
    let dir = tempfile::tempdir().unwrap();
    let (ledger, all) = (open_ledger(dir.path()).unwrap(), single_commands(3));
    ledger.apply(all[..300].to_vec()).await.unwrap();
    let building = ledger.build_snapshot();
    for entry in all[300..].chunks(1) {
        ledger.apply(entry.to_vec()).await.unwrap();
    }
    ledger.flush().await.unwrap();
    ledger.install_snapshot(building.await.unwrap().1).await.unwrap();
    assert_eq!(contents(&ledger), Twin::of(&all[..300]).ledger);
}

#[tokio::test]
async fn link_left_by_a_crashed_flush_is_not_written_through() {
    let (dir, all) = (tempfile::tempdir().unwrap(), entries(4, 60));
    open_ledger(dir.path()).unwrap().apply(all[..30].to_vec()).await.unwrap();
    for (live, table) in files_with(&dir.path().join("ledger/1"), "sst").iter().zip([0, 3, 4]) {
        fs::hard_link(live, live.with_file_name(format!("flush-{table}.tmp"))).unwrap();
    }
    open_ledger(dir.path()).unwrap().apply(all[30..].to_vec()).await.unwrap();
    assert_eq!(contents(&open_ledger(dir.path()).unwrap()), Twin::of(&all).ledger);
}

#[tokio::test]
async fn failed_flush_stops_the_ledger_and_keeps_the_last_one() {
    let (dir, all) = (tempfile::tempdir().unwrap(), single_commands(5));
    let ledger = open_ledger(dir.path()).unwrap();
    ledger.apply(all[..100].to_vec()).await.unwrap();
    ledger.apply(all[100..200].to_vec()).await.unwrap();
    // The audit trail's file comes after those of the records.
    fs::create_dir(dir.path().join("ledger/1/flush-12.tmp")).unwrap();
    let error = ledger.flush().await.unwrap_err();
    assert_eq!(ledger.apply(all[200..=200].to_vec()).await, Err(error));
    drop(ledger);
    assert_eq!(contents(&open_ledger(dir.path()).unwrap()), Twin::of(&all[..100]).ledger);
}

/// Each name is a prefix of the next, followed by a byte below or above the key's separator.
const ACCOUNTS: [&str; 3] = ["shop", "shop.", "shop.0"];

fn order_of_account(index: u64) -> CommittedEntry {
    let account = AccountId::new(ACCOUNTS[(index % 3) as usize]).unwrap();
    let order = Command::PlaceOrder {
        order: order_id(index),
        account,
        series: series_code(index % 2),
        quantity: Quantity::new(1).unwrap(),
    };
    entry(index, 1_000_000, vec![order])
}

fn assert_accounts_list_their_orders(ledger: &RocksLedger, end: u64) {
    for (first, account) in (3..).zip(ACCOUNTS) {
        let (mut listed, mut next) = (Vec::<OrderId>::new(), Some(Vec::new()));
        while let Some(from) = next {
            let page = ledger.view().account_orders_page(&AccountId::new(account).unwrap(), &from, 7, |_| true).unwrap();
            listed.extend(page.records.iter().map(|order| order.id));
            next = page.next;
        }
        assert_eq!(listed, (first..end).step_by(3).map(order_id).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn account_index_is_complete_after_an_upgrade_and_after_a_rollback() {
    let (dir, mut twin) = (tempfile::tempdir().unwrap(), Twin::default());
    let all: Vec<_> = entries(1, 3).into_iter().chain((3..300).map(order_of_account)).collect();
    drop(open_ledger(dir.path()).unwrap());
    for (released, upgraded) in [(0..100, 100..150), (150..280, 280..300)] {
        let db = open_database(dir.path());
        all[released].iter().for_each(|entry| twin.apply_as_released(&db, entry));
        drop(db);
        let (ledger, later) = (open_small(dir.path()), &all[upgraded.clone()]);
        assert_accounts_list_their_orders(&ledger, upgraded.start as u64);
        assert_eq!(ledger.apply(later.to_vec()).await.unwrap(), twin.apply(later));
        assert_accounts_list_their_orders(&ledger, upgraded.end as u64);
        assert_sound(&ledger);
    }
}

#[test]
fn records_are_written_as_the_generated_messages_write_them() {
    fn rewritten<M: Message + Default>(bytes: &[u8]) -> Vec<u8> {
        M::decode(bytes).unwrap().encode_to_vec()
    }
    let (empty, mut meta) = (MemoryLedger::default(), LedgerMeta::default());
    let mut ledger = Overlay::new(&empty);
    for entry in entries(6, 400) {
        let Ok(applied) = apply_entry(&mut ledger, &mut meta, &entry);
        assert_eq!(rewritten::<AuditRecord>(&applied.audit.value), applied.audit.value);
        for (edit, record) in applied.edits.into_iter().zip(applied.records) {
            let bytes = &record.value;
            let read = match edit.after {
                Change::Order(_) => (Change::Order(codec::decode_order(bytes).unwrap()), rewritten::<OrderRecord>(bytes)),
                Change::Payment(_) => {
                    (Change::Payment(codec::decode_payment(bytes).unwrap()), rewritten::<PaymentRecord>(bytes))
                }
                _ => continue,
            };
            assert_eq!(read, (edit.after, record.value));
        }
    }
}
