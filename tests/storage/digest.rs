//! The state digest over records that another version of the program wrote.

use std::path::Path;

use rocksdb::IteratorMode;
use stampede_storage::codec::{decode_meta, encode_meta};
use stampede_storage::keys::{self, Table};
use stampede_storage::{LedgerStore, RocksLedger};

use crate::snapshot::receive;
use crate::support::{Twin, assert_sound, entries, new_ledger, open_database, open_ledger};

/// Field 1000 with the value 1.
const UNKNOWN_FIELD: [u8; 3] = [0xc0, 0x3e, 0x01];

/// Appends an unknown field to every record, and updates the digest as its writer would have.
fn add_unknown_fields(dir: &Path) {
    let db = open_database(dir);
    let mut meta = decode_meta(&db.get(keys::META).unwrap().unwrap()).unwrap();
    let records = db.iterator(IteratorMode::Start).map(Result::unwrap);
    for (key, old) in
        records.filter(|(key, _)| (Table::Totals as u8..=Table::Policies as u8).contains(&key[0]))
    {
        let new = [&old, &UNKNOWN_FIELD[..]].concat();
        meta.digest.replace(&key, Some(&old), &new);
        db.put(key, new).unwrap();
    }
    db.put(keys::META, encode_meta(&meta)).unwrap();
}

async fn install_copy(from: &RocksLedger, to: &RocksLedger) {
    let (_, snapshot) = from.build_snapshot().await.unwrap();
    to.install_snapshot(receive(&snapshot, to).await).await.unwrap();
}

#[tokio::test]
async fn digest_stays_true_when_records_with_unknown_fields_change() {
    let dir = tempfile::tempdir().unwrap();
    let all = entries(5, 200);
    let (before, after) = all.split_at(60);
    open_ledger(dir.path()).unwrap().apply(before.to_vec()).await.unwrap();
    add_unknown_fields(dir.path());
    let reopened = open_ledger(dir.path()).unwrap();
    let (_other_dir, installed) = new_ledger();
    assert_sound(&reopened);
    install_copy(&reopened, &installed).await;
    // A record's second change is in a later write on one ledger, and in the same on the other.
    for (ledger, entries_per_write) in [(&reopened, 1), (&installed, 70)] {
        for group in after.chunks(entries_per_write) {
            ledger.apply(group.to_vec()).await.unwrap();
        }
        assert_sound(ledger);
    }
    assert_eq!(reopened.meta(), installed.meta());
    assert_eq!(
        reopened.meta().audit_head,
        Twin::of(&all).meta.audit_head,
        "the unknown field changes no outcome"
    );
}
