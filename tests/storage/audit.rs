//! The audit trail on disk: one record per entry, for the life of the ledger.

use std::path::Path;

use rocksdb::{DB, Options};
use stampede_domain::{FeatureLevel, Outcome};
use stampede_storage::audit::{AuditBody, Chain, Replay, ReplayError};
use stampede_storage::codec::{decode_audit_record, encode_audit_record};
use stampede_storage::{LedgerStore, RocksLedger, StorageError, keys};

use crate::snapshot::receive;
use crate::support::{Twin, assert_sound, entries, new_ledger, open_ledger, raise_level};

fn history(ledger: &RocksLedger) -> Result<Vec<Vec<u8>>, StorageError> {
    let view = ledger.view();
    let mut all = Vec::new();
    loop {
        let page = view.audit_page(all.len() as u64)?;
        if page.is_empty() {
            return Ok(all);
        }
        all.extend(page);
    }
}

async fn ledger_in(dir: &Path, seed: u64, count: u64) -> RocksLedger {
    let ledger = open_ledger(dir).unwrap();
    for group in entries(seed, count).chunks(7) {
        ledger.apply(group.to_vec()).await.unwrap();
    }
    ledger
}

/// Runs `change` on the RocksDB of the only generation.
pub(crate) fn in_the_database(dir: &Path, change: impl FnOnce(&DB)) {
    let database = DB::open(&Options::default(), dir.join("ledger/1")).unwrap();
    change(&database);
}

#[tokio::test]
async fn every_entry_has_one_record_and_replay_rebuilds_ledger() {
    for seed in 20..24 {
        let dir = tempfile::tempdir().unwrap();
        let ledger = ledger_in(dir.path(), seed, 150).await;
        let records = history(&ledger).unwrap();
        assert_eq!(records.len(), 150);
        let mut replay = Replay::default();
        for (record, entry) in records.iter().zip(entries(seed, 150)) {
            assert_eq!(replay.feed(record).unwrap().position, entry.position);
        }
        let twin = Twin::of(&entries(seed, 150));
        assert_eq!((replay.meta(), replay.ledger()), (&ledger.meta(), &twin.ledger));
        assert_eq!(replay.violations(), []);
        let audited: Vec<_> = records
            .iter()
            .flat_map(|record| decode_audit_record(record).unwrap().body.commands().to_vec())
            .collect();
        for command in &audited {
            let count = if let Outcome::OrdersExpired { count } = command.reply.outcome {
                count as usize
            } else {
                0
            };
            assert_eq!(command.expired.len(), count, "{command:?}");
        }
        assert!(
            audited.iter().any(|command| !command.expired.is_empty()),
            "the entries let orders expire"
        );
    }
}

#[tokio::test]
async fn audit_trail_survives_restart_and_snapshot_install() {
    let dir = tempfile::tempdir().unwrap();
    let other_dir = tempfile::tempdir().unwrap();
    let ledger = ledger_in(dir.path(), 3, 120).await;
    let records = history(&ledger).unwrap();
    drop(ledger);
    let ledger = open_ledger(dir.path()).unwrap();
    assert_eq!(history(&ledger).unwrap(), records);

    let (_, snapshot) = ledger.build_snapshot().await.unwrap();
    let other = ledger_in(other_dir.path(), 3, 10).await;
    other.install_snapshot(receive(&snapshot, &other).await).await.unwrap();
    assert_eq!(history(&other).unwrap(), records);
    assert_sound(&other);
    let rest = entries(3, 125)[120..].to_vec();
    other.apply(rest).await.unwrap();
    let mut chain = Chain::from_genesis();
    history(&other).unwrap().iter().for_each(|record| drop(chain.follow(record).unwrap()));
    assert_eq!(chain.head(), other.meta().audit_head);
}

#[tokio::test]
async fn scan_detects_missing_or_changed_record() {
    type Change = fn(&DB);
    let changes: [(Change, &str); 3] = [
        (
            |database| database.delete(keys::audit(40)).unwrap(),
            "audit record 41 is corrupt: expected record 40 at this position",
        ),
        (
            |database| {
                let bytes = database.get(keys::audit(40)).unwrap().unwrap();
                let mut record = decode_audit_record(&bytes).unwrap();
                record.ledger_time.0 += 1;
                database.put(keys::audit(40), encode_audit_record(&record)).unwrap();
            },
            "audit record 41 is corrupt: links to hash",
        ),
        (
            |database| {
                let bytes = database.get(keys::audit(40)).unwrap().unwrap();
                database.put(keys::audit(41), bytes).unwrap();
            },
            "audit record 40 is corrupt: expected record 41 at this position",
        ),
    ];
    for (change, expected) in changes {
        let dir = tempfile::tempdir().unwrap();
        drop(ledger_in(dir.path(), 3, 60).await);
        in_the_database(dir.path(), change);
        let found = open_ledger(dir.path()).unwrap().scan().digest().unwrap_err().to_string();
        assert!(found.starts_with(expected), "{found}");
    }
}

#[tokio::test]
async fn gap_in_page_is_corruption() {
    let dir = tempfile::tempdir().unwrap();
    drop(ledger_in(dir.path(), 3, 60).await);
    in_the_database(dir.path(), |database| {
        [keys::audit(40), keys::audit(59)].iter().for_each(|key| database.delete(key).unwrap());
    });
    let view = open_ledger(dir.path()).unwrap().view();
    let error_text = |result: Result<Vec<Vec<u8>>, StorageError>| result.unwrap_err().to_string();
    assert_eq!(
        error_text(view.audit_page(0)),
        "audit trail is corrupt: the record of log index 40 is missing"
    );
    assert_eq!(
        error_text(view.audit_page(59)),
        "audit trail is corrupt: the record of log index 59 is missing"
    );
    assert!(view.audit_page(60).unwrap().is_empty());
}

#[tokio::test]
async fn replay_reports_forged_outcome_with_position() {
    let dir = tempfile::tempdir().unwrap();
    let records = history(&ledger_in(dir.path(), 3, 60).await).unwrap();
    let mut replay = Replay::default();
    records[..5].iter().for_each(|record| drop(replay.feed(record).unwrap()));
    let mut forged = decode_audit_record(&records[5]).unwrap();
    let AuditBody::Commands { commands, .. } = &mut forged.body else {
        panic!("entry 5 has commands")
    };
    let last = commands.last_mut().unwrap();
    last.reply.outcome = Outcome::OrdersExpired { count: 99 };
    let offset = last.reply.place.offset;
    match replay.feed(&encode_audit_record(&forged)) {
        Err(ReplayError::Differs { place, recorded, .. }) => {
            assert_eq!((place.log_index, place.offset, recorded.contains("99")), (5, offset, true));
        }
        other => panic!("the outcome is forged: {other:?}"),
    }
}

#[tokio::test]
async fn replay_follows_the_level_and_stops_at_one_that_it_lacks() {
    let (_dir, ledger) = new_ledger();
    let beyond = FeatureLevel(FeatureLevel::LATEST.0 + 1);
    let mut all = entries(5, 30);
    all[10] = raise_level(10, FeatureLevel::ONE);
    all[29] = raise_level(29, beyond);
    ledger.apply(all).await.unwrap();
    let records = history(&ledger).unwrap();
    let mut replay = Replay::default();
    for (index, record) in records[..29].iter().enumerate() {
        replay.feed(record).unwrap();
        assert_eq!(
            replay.meta().cluster.level,
            FeatureLevel(u32::from(index >= 10)),
            "entry {index}"
        );
    }
    assert_eq!(
        replay.feed(&records[29]),
        Err(ReplayError::LevelUnsupported { index: 29, level: beyond })
    );
}
