//! Parity of the RocksDB ledger with the in-memory ledger, and its recovery from faults.

mod books;
mod documents;
mod endpoints;
mod events;
mod index_repair;
mod indexes;
mod lists;
mod lost_snapshots;
mod period;
mod portals;
mod quotas;
mod rebuilds;
mod recovery;
mod refunds;

use std::ops::ControlFlow;

use stampede_domain::{
    Action, Change, Command, FeatureLevel, LedgerTime, LedgerView, MemoryLedger, Order, Payment,
    PaymentDetails, PaymentReport, Place, Policy, Refund, Reply, ReversalKind, ReversedAmount,
    Rupiah, Series, StampNumber, Stamping,
};
use stampede_storage::offline::violations_on_disk;
use stampede_storage::{
    CommittedEntry, LedgerStore, LogRecord, LogStore, LogWrite, RocksLedger, StorageError, codec,
    limits,
};
use tempfile::TempDir;

use crate::support::{
    Dice, Twin, assert_corrupt, assert_refunds_due_counted, assert_sound, correct_entry, document,
    encode_entry, entries, entry, files_with, flip, new_ledger, open_ledger, open_stores, order_id,
    payment_name, place_order, price_of, raise_level, reference, series_code, settle_refund, write,
};

pub(crate) fn contents(ledger: &RocksLedger) -> MemoryLedger {
    let scan = ledger.scan();
    let mut all = vec![Change::Totals(Box::new(scan.totals().unwrap()))];
    scan.visit(|record| {
        all.push(record);
        ControlFlow::Continue(())
    })
    .unwrap();
    all.into_iter().collect()
}

/// The twin's records outside the drill ledgers.
fn real_records(twin: &Twin) -> impl Iterator<Item = Change> {
    let all = twin.ledger.clone().into_changes();
    all.into_iter().filter(|change| change.in_ledger().0.is_none())
}

/// Applies a seed's log on disk, and checks its replies, records and invariants against a twin.
async fn store_and_check(log: &[CommittedEntry], seed: u64) -> (TempDir, RocksLedger) {
    let (dir, ledger) = new_ledger();
    let mut twin = Twin::default();
    for group in log.chunks(7) {
        assert_eq!(ledger.apply(group.to_vec()).await.unwrap(), twin.apply(group), "seed {seed}");
    }
    assert_eq!((ledger.meta(), contents(&ledger)), (twin.meta, twin.ledger), "seed {seed}");
    assert_sound(&ledger);
    assert_eq!(violations_on_disk(&ledger.scan(), dir.path()).unwrap(), []);
    (dir, ledger)
}

fn assert_round_trip(command: &Command, reply: &Reply) {
    assert_eq!(codec::command_from_proto(&codec::command_to_proto(command)).as_ref(), Ok(command));
    assert_eq!(codec::reply_from_proto(&codec::reply_to_proto(reply)).as_ref(), Ok(reply));
}

pub(crate) fn assert_same_answers(disk: &impl LedgerView<Error = StorageError>, twin: &Twin) {
    let Ok(totals) = twin.ledger.totals();
    assert_eq!(disk.totals().unwrap(), totals);
    let Ok(first) = twin.ledger.first_series();
    assert_eq!(disk.first_series().unwrap(), first);
    for number in 0..2 {
        let Ok(series) = twin.ledger.get::<Series>(&series_code(number));
        assert_eq!(disk.get::<Series>(&series_code(number)).unwrap(), series);
        for stamp in 0..1_300 {
            let stamp = StampNumber::new(stamp).unwrap();
            let Ok(holder) = twin.ledger.holder(series_code(number), stamp);
            assert_eq!(disk.holder(series_code(number), stamp).unwrap(), holder);
            let Ok(document) = twin.ledger.document(series_code(number), stamp);
            assert_eq!(disk.document(series_code(number), stamp).unwrap(), document);
        }
    }
    for number in 0..160 {
        let Ok(order) = twin.ledger.get::<Order>(&order_id(number));
        assert_eq!(disk.get::<Order>(&order_id(number)).unwrap(), order);
        let Ok(payment) = twin.ledger.get::<Payment>(&payment_name(number));
        assert_eq!(disk.get::<Payment>(&payment_name(number)).unwrap(), payment);
        let Ok(refund) = twin.ledger.get::<Refund>(&payment_name(number));
        assert_eq!(disk.get::<Refund>(&payment_name(number)).unwrap(), refund);
        for document in (0..9).map(document) {
            let Ok(stamping) = twin.ledger.get::<Stamping>(&(order_id(number), document));
            assert_eq!(disk.get::<Stamping>(&(order_id(number), document)).unwrap(), stamping);
        }
    }
    for version in 0..5 {
        let Ok(policy) = twin.ledger.get::<Policy>(&version);
        assert_eq!(disk.get::<Policy>(&version).unwrap(), policy);
    }
    let Ok(all) = twin.ledger.refunds_due(None, usize::MAX);
    assert!(all.len() > 3, "the entries leave refunds due");
    for after in [
        None,
        Some(all[0].due),
        Some(all[2].due),
        Some(Place { log_index: u64::MAX, offset: u32::MAX }),
    ] {
        for limit in [0, 2, 1_000] {
            let Ok(due) = twin.ledger.refunds_due(after, limit);
            assert_eq!(disk.refunds_due(after, limit).unwrap(), due);
        }
    }
    for ahead_ms in [0, 500, 3_000, 1_000_000] {
        let until = LedgerTime(totals.ledger_time.0 + ahead_ms);
        for limit in [0, 1, 3, 1_000] {
            let Ok(expiring) = twin.ledger.expiring(until, limit);
            assert_eq!(disk.expiring(until, limit).unwrap(), expiring);
        }
    }
}

/// Commands that remove and replace records, with their indexes, also within one entry.
fn undoing_command(dice: &mut Dice, ledger: &MemoryLedger, earlier: Place) -> Command {
    let number = dice.below(6);
    let amount = Rupiah::from_idr(1 + dice.below(2) * 9_999);
    let payment = payment_name(number);
    let refund = ledger.peek::<Refund>(&payment);
    match dice.below(8) {
        0 => place_order(number),
        1..4 => {
            let details = PaymentDetails {
                other_ids: vec![payment_name(6 + dice.below(3)).payment_id],
                ..PaymentDetails::default()
            };
            let order = dice.below(6);
            Command::from(PaymentReport {
                name: payment,
                order: order_id(order),
                amount: Rupiah::from_idr(price_of(order)),
                details,
            })
        }
        4 if number < 2 => Command::new(Action::ReversePayment {
            payment,
            reference: reference(&earlier.to_string()),
            kind: ReversalKind::Refund,
            amount: ReversedAmount::Part(amount),
        }),
        4 | 5 => settle_refund(number, refund.map_or(1, |refund| refund.amount.as_idr())),
        _ => {
            let settled = refund
                .and_then(|refund| refund.settled.as_ref())
                .map(|settlement| settlement.place);
            let entry = settled
                .or(ledger.peek::<Payment>(&payment).map(|payment| payment.recorded))
                .unwrap_or(earlier);
            correct_entry(payment, entry)
        }
    }
}

#[tokio::test]
async fn corrections_leave_records_indexes_and_digest_in_step() {
    let (dir, mut ledger) = new_ledger();
    let mut twin = Twin::default();
    let mut dice = Dice::new(1);
    let mut group = entries(0, 3);
    group.push(raise_level(3, FeatureLevel::ONE));
    let mut expected = twin.apply(&group);
    for log_index in 4..300 {
        let earlier = |offset: u32| Place { log_index, offset: offset.saturating_sub(1) };
        let next = entry(
            log_index,
            1,
            (0..8)
                .map(|offset| undoing_command(&mut dice, &twin.ledger, earlier(offset)))
                .collect(),
        );
        expected.extend(twin.apply(std::slice::from_ref(&next)));
        group.push(next);
        if log_index % 3 > 0 {
            continue;
        }
        assert_eq!(
            ledger.apply(std::mem::take(&mut group)).await.unwrap(),
            std::mem::take(&mut expected)
        );
        assert_eq!((ledger.meta(), contents(&ledger)), (twin.meta.clone(), twin.ledger.clone()));
        assert_eq!(
            ledger.view().refunds_due(None, 99).ok(),
            twin.ledger.refunds_due(None, 99).ok()
        );
        for alias in (6..9).map(payment_name) {
            assert_eq!(ledger.view().alias(&alias).ok(), twin.ledger.alias(&alias).ok());
        }
        for order in twin.ledger.all::<Payment>().map(|payment| payment.order) {
            let Ok(in_memory) = twin.ledger.unapplied_payments(order, 2);
            assert_eq!(ledger.view().unapplied_payments(order, 2).unwrap(), in_memory);
        }
        assert_sound(&ledger);
        if log_index == 150 {
            drop(ledger);
            ledger = open_ledger(dir.path()).unwrap();
        }
    }
    let Ok(totals) = twin.ledger.totals();
    assert!(totals.corrections > 100 && totals.reversals > 5, "{totals:?}");
    drop(ledger);
    books::assert_rebuilt_alike(dir.path());
}

#[tokio::test]
async fn disk_and_memory_ledgers_agree() {
    for seed in 0..4 {
        let (dir, ledger) = new_ledger();
        let mut twin = Twin::default();
        let mut dice = Dice::new(seed);
        let mut left = entries(seed, 150);
        while !left.is_empty() {
            let group: Vec<_> =
                left.drain(..left.len().min(1 + usize::try_from(dice.below(9)).unwrap())).collect();
            let expected = twin.apply(&group);
            assert_eq!(ledger.apply(group).await.unwrap(), expected);
            assert_eq!(ledger.meta(), twin.meta);
            assert_refunds_due_counted(&ledger);
        }
        assert_eq!(ledger.recent_digests(), twin.digests);
        assert_eq!(contents(&ledger), twin.ledger);
        assert_same_answers(&ledger.view(), &twin);
        assert_sound(&ledger);
        drop(ledger);
        let ledger = open_ledger(dir.path()).unwrap();
        assert_eq!(
            (ledger.meta(), contents(&ledger)),
            (twin.meta.clone(), std::mem::take(&mut twin.ledger)),
            "after a restart"
        );
        assert_refunds_due_counted(&ledger);
        assert_eq!(
            ledger.recent_digests(),
            twin.digests.split_off(twin.digests.len() - 1),
            "earlier digests are lost on restart"
        );
    }
}

#[tokio::test]
async fn applied_entries_survive_restart() {
    for seed in 10..14 {
        let (dir, mut ledger) = new_ledger();
        let mut twin = Twin::default();
        // Ids repeat, so after a restart some are found in the files and some in the cache.
        for (number, entry) in entries(seed, 150).into_iter().enumerate() {
            let expected = twin.apply(std::slice::from_ref(&entry));
            assert_eq!(
                ledger.apply(vec![entry]).await.unwrap(),
                expected,
                "seed {seed}, entry {number}"
            );
            if number % 10 == 9 {
                drop(ledger);
                ledger = open_ledger(dir.path()).unwrap();
            }
        }
        assert_eq!((ledger.meta(), contents(&ledger)), (twin.meta, twin.ledger));
    }
}

#[tokio::test]
async fn digest_is_independent_of_batching() {
    let (_one, at_once) = new_ledger();
    let (_many, one_by_one) = new_ledger();
    at_once.apply(entries(9, 60)).await.unwrap();
    for entry in entries(9, 60) {
        one_by_one.apply(vec![entry]).await.unwrap();
    }
    assert_eq!(at_once.recent_digests(), one_by_one.recent_digests());
    assert_ne!(at_once.meta().digest, Twin::of(&entries(10, 60)).meta.digest);
}

#[tokio::test]
async fn view_is_isolated_from_later_applies() {
    let (_dir, ledger) = new_ledger();
    let all = entries(3, 120);
    ledger.apply(all[..40].to_vec()).await.unwrap();
    let view = ledger.view();
    ledger.apply(all[40..].to_vec()).await.unwrap();
    assert_eq!(view.index(), Some(39));
    assert_same_answers(&view, &Twin::of(&all[..40]));
    assert_same_answers(&ledger.view(), &Twin::of(&all));
}

#[tokio::test]
async fn non_contiguous_entry_stops_the_ledger() {
    let (_dir, ledger) = new_ledger();
    ledger.apply(entries(1, 5)).await.unwrap();
    let error = ledger.apply(vec![entry(7, 0, vec![place_order(1)])]).await.unwrap_err();
    assert_eq!(error, StorageError::Unusable("the ledger expected entry 5, got 7".to_owned()));
    assert_eq!(ledger.apply(vec![entry(5, 0, vec![place_order(1)])]).await, Err(error));
    assert_eq!(ledger.meta(), Twin::of(&entries(1, 5)).meta);
}

#[tokio::test]
async fn recent_digests_are_bounded() {
    let (_dir, ledger) = new_ledger();
    let count = limits::RECENT_DIGESTS_MAX as u64 + 10;
    ledger.apply((0..count).map(|index| entry(index, index, Vec::new())).collect()).await.unwrap();
    let digests = ledger.recent_digests();
    assert_eq!((digests.len(), digests[0].0), (limits::RECENT_DIGESTS_MAX, 10));
}

#[tokio::test]
async fn applies_lost_in_power_cut_are_replayed_from_log() {
    let dir = tempfile::tempdir().unwrap();
    let after_cut = tempfile::tempdir().unwrap();
    let all = entries(7, 57);
    let (log, ledger) = open_stores(dir.path());
    let record = |(index, entry): (u64, &CommittedEntry)| LogRecord {
        index,
        bytes: encode_entry(&entry.position, &entry.body),
    };
    write(&log, LogWrite::Append((0..).zip(&all).map(record).collect())).unwrap();
    ledger.apply(all[..50].to_vec()).await.unwrap();
    ledger.flush().await.unwrap();
    ledger.apply(all[50..].to_vec()).await.unwrap();
    stampede_test_support::files::copy(dir.path().join("."), after_cut.path());

    let (log, ledger) = open_stores(after_cut.path());
    assert_eq!(ledger.meta(), Twin::of(&all[..50]).meta);
    assert_sound(&ledger);
    for record in log.read(50..57).await.unwrap() {
        ledger.apply(vec![codec::decode_entry(&record.bytes).unwrap()]).await.unwrap();
    }
    assert_eq!(ledger.meta(), Twin::of(&all).meta);
    assert_sound(&ledger);
}

#[tokio::test]
async fn corrupt_table_is_reported_as_corruption() {
    let dir = tempfile::tempdir().unwrap();
    open_ledger(dir.path()).unwrap().apply(entries(1, 400)).await.unwrap();
    let tables = files_with(&dir.path().join("ledger/1"), "sst");
    // The first file has the metadata, which is read on open. The orders are read on demand.
    flip(&tables[1], 1, 3);
    assert_corrupt(open_ledger(dir.path()).unwrap().scan().digest());
    flip(&tables[0], 0, 1);
    assert_corrupt(open_ledger(dir.path()));
}

/// RocksDB compacts in the background, and the next apply reports what it finds.
#[tokio::test]
async fn corruption_found_by_compaction_is_reported_as_corruption() {
    const WRITES_MAX: u64 = 3_000;
    let dir = tempfile::tempdir().unwrap();
    let tick = |index| vec![entry(index, 2_000_000 + index, Vec::new())];
    open_ledger(dir.path()).unwrap().apply(entries(1, 3)).await.unwrap();
    // The new metadata and totals hide those in the first file, so only a compaction reads it.
    open_ledger(dir.path()).unwrap().apply(tick(3)).await.unwrap();
    flip(&files_with(&dir.path().join("ledger/1"), "sst")[0], 0, 1);
    let ledger = open_ledger(dir.path()).unwrap();
    let writes = async {
        for nth in 1..WRITES_MAX {
            ledger.apply(tick(3 + nth)).await?;
            if nth < limits::LEDGER_COMPACTION_FILES.unsigned_abs().into() {
                ledger.flush().await?;
            }
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
        Ok::<(), StorageError>(())
    };
    let damage = writes.await.unwrap_err();
    assert!(
        matches!(damage, StorageError::Corrupt { .. })
            && damage.to_string().contains("compact the ledger"),
        "{damage}"
    );
}
