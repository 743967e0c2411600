//! The ledger's write buffers and flushes.

use std::fs;
use std::path::Path;
use std::time::Duration;

use prost::Message;
use stampede_domain::{Change, LedgerView, MemoryLedger, Order, Overlay, Payment, Policy, Refund};
use stampede_storage::codec::Encoding;
use stampede_storage::proto::{AuditRecord, OrderRecord, PaymentRecord};
use stampede_storage::{
    CommittedEntry, LedgerMeta, LedgerState, LedgerStore, MemoryBudget, RocksLedger, RocksView,
    apply_entry,
};

use crate::ledger::{assert_same_answers, contents};
use crate::support::{
    Dice, Twin, assert_sound, entries, entry, files_with, new_ledger, open_ledger, random_command,
};

/// Its write buffer fills after a few entries.
pub(crate) fn open_small(dir: &Path) -> RocksLedger {
    RocksLedger::open(&dir.join("ledger"), &dir.join("snapshots"), MemoryBudget(48 * 1024)).unwrap()
}

/// Entries of one command, many of which the caller's thread applies.
fn single_commands(seed: u64) -> Vec<CommittedEntry> {
    let mut dice = Dice::new(seed);
    let commands =
        (3..600).map(|index| entry(index, 1_000_000 + 30 * index, vec![random_command(&mut dice)]));
    entries(seed, 3).into_iter().chain(commands).collect()
}

#[tokio::test]
async fn views_keep_their_state_across_background_flushes() {
    for all in [entries(21, 150), single_commands(22), single_commands(23)] {
        let dir = tempfile::tempdir().unwrap();
        let ledger = open_small(dir.path());
        let mut twin = Twin::default();
        let mut views = Vec::new();
        for entry in all.chunks(1) {
            assert_eq!(ledger.apply(entry.to_vec()).await.unwrap(), twin.apply(entry));
            views.push(ledger.view());
        }
        assert!(
            files_with(&dir.path().join("ledger/1"), "sst").len() > 10,
            "full buffers were flushed"
        );
        assert_eq!((ledger.recent_digests(), contents(&ledger)), (twin.digests, twin.ledger));
        assert_sound(&ledger);
        for (index, view) in views.iter().enumerate().skip(40).step_by(53) {
            assert_same_answers(view, &Twin::of(&all[..=index]));
        }
    }
}

async fn first_success<T, E>(read: impl Fn() -> Result<T, E>) -> T {
    for _ in 0..2_000 {
        if let Ok(found) = read() {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("the block cache never answered");
}

/// Waits until the block cache may be read. No file spans this key, so it needs no block.
async fn wait_until_idle(ledger: &RocksLedger) {
    let memory = ledger.view().memory_only().unwrap();
    first_success(|| memory.get::<Policy>(&u32::MAX)).await;
}

#[tokio::test]
async fn single_commands_agree_with_the_model_over_flushed_records() {
    let (_dir, ledger) = new_ledger();
    let mut twin = Twin::default();
    for part in single_commands(24).chunks(150) {
        ledger.flush().await.unwrap();
        wait_until_idle(&ledger).await;
        for entry in part.chunks(1) {
            assert_eq!(ledger.apply(entry.to_vec()).await.unwrap(), twin.apply(entry));
        }
    }
    assert_eq!((ledger.recent_digests(), contents(&ledger)), (twin.digests, twin.ledger));
    assert_sound(&ledger);
}

#[tokio::test]
async fn memory_only_view_gives_the_right_record_or_fails() {
    let dir = tempfile::tempdir().unwrap();
    let all = entries(21, 150);
    let twin = Twin::of(&all);
    open_ledger(dir.path()).unwrap().apply(all).await.unwrap();
    // A ledger that was just opened has cached no payment.
    let ledger = open_ledger(dir.path()).unwrap();
    let view = ledger.view();
    let memory = view.memory_only().unwrap();
    wait_until_idle(&ledger).await;
    let mut misses = 0;
    for payment in twin.ledger.all::<Payment>() {
        match memory.get::<Payment>(&payment.name) {
            Ok(found) => assert_eq!(found.as_ref(), Some(payment)),
            Err(_) => misses += 1,
        }
        let cold = memory.payments_of_order(payment.order, usize::MAX);
        let expected = view.payments_of_order(payment.order, usize::MAX).unwrap();
        assert!(cold.ok().is_none_or(|cold| cold == expected));
        for (payment, refund) in &expected.payments {
            assert_eq!(refund.as_ref(), twin.ledger.peek::<Refund>(&payment.name));
        }
        view.get::<Payment>(&payment.name).unwrap();
        assert_eq!(
            first_success(|| memory.get::<Payment>(&payment.name)).await.as_ref(),
            Some(payment)
        );
    }
    assert!(misses > 0, "the first look-up needs the disk");
}

#[tokio::test]
async fn buffer_that_views_share_counts_once() {
    let (_dir, ledger) = new_ledger();
    let all = single_commands(3);
    ledger.apply(all[..3].to_vec()).await.unwrap();
    ledger.apply(all[3..50].to_vec()).await.unwrap();
    let first = ledger.view();
    ledger.apply(all[50..100].to_vec()).await.unwrap();
    let second = ledger.view();
    ledger.flush().await.unwrap();
    ledger.apply(all[100..150].to_vec()).await.unwrap();
    let third = ledger.view();

    let flushed = RocksView::pinned_buffer_bytes([&first]);
    let active = RocksView::pinned_buffer_bytes([&third]);
    assert!(flushed > 0 && active > 0);
    assert_eq!(RocksView::pinned_buffer_bytes([&first, &third, &second]), flushed + active);
}

#[tokio::test]
async fn snapshot_has_nothing_of_the_applies_after_it() {
    let (_dir, ledger) = new_ledger();
    let all = single_commands(3);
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
    let dir = tempfile::tempdir().unwrap();
    let all = entries(4, 60);
    open_ledger(dir.path()).unwrap().apply(all[..30].to_vec()).await.unwrap();
    for (live, table) in files_with(&dir.path().join("ledger/1"), "sst").iter().zip([0, 3, 4]) {
        fs::hard_link(live, live.with_file_name(format!("flush-{table}.tmp"))).unwrap();
    }
    open_ledger(dir.path()).unwrap().apply(all[30..].to_vec()).await.unwrap();
    assert_eq!(contents(&open_ledger(dir.path()).unwrap()), Twin::of(&all).ledger);
}

#[tokio::test]
async fn failed_flush_stops_the_ledger_and_keeps_the_last_one() {
    let dir = tempfile::tempdir().unwrap();
    let all = single_commands(5);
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

#[test]
fn records_are_written_as_the_generated_messages_write_them() {
    fn rewritten<M: Message + Default>(bytes: &[u8]) -> Vec<u8> {
        M::decode(bytes).unwrap().encode_to_vec()
    }
    let empty = MemoryLedger::default();
    let mut meta = LedgerMeta::default();
    let mut ledger = Overlay::new(&empty);
    for entry in entries(6, 400) {
        let Ok(applied) = apply_entry(&mut ledger, &mut meta, &entry);
        assert_eq!(rewritten::<AuditRecord>(&applied.audit.value), applied.audit.value);
        for (edit, record) in applied.edits.into_iter().zip(applied.records) {
            let bytes = &record.value;
            let read = match edit.after {
                Change::Order(_) => {
                    (Change::Order(Order::decode(bytes).unwrap()), rewritten::<OrderRecord>(bytes))
                }
                Change::Payment(_) => (
                    Change::Payment(Payment::decode(bytes).unwrap()),
                    rewritten::<PaymentRecord>(bytes),
                ),
                _ => continue,
            };
            assert_eq!(read, (edit.after, record.value));
        }
    }
}
