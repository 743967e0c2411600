//! `backup verify`: each kind of damage is refused by name.

use std::fs;
use std::path::Path;

use stampede_backup::location::Location;
use stampede_backup::manifest::{LedgerFile, Manifest};
use stampede_backup::target::Target;
use stampede_backup::{catalog, verify};
use stampede_storage::codec::{decode_meta, encode_meta};
use stampede_storage::keys::{META, Table};
use stampede_test_support::block_on;

use super::restored::NewCluster;
use super::{Folder, backed_up, flip_a_bit, id_of, truncate};
use crate::support::steps::one_node;

/// Stores a manifest under the id that fits it, as a faulty writer would.
fn store(target: &Folder, manifest: &Manifest) -> String {
    let bytes = serde_json::to_vec(manifest).unwrap();
    let id = format!("20240902T070000Z-{}", &blake3::hash(&bytes).to_hex()[..16]);
    fs::write(target.manifest_path(&id), bytes).unwrap();
    id
}

#[test]
fn damaged_file_or_manifest_is_refused_and_can_be_repaired() {
    let cluster = one_node();
    let target = Folder::new();
    let work = Folder::new();
    cluster.buy(2);
    let created = target.json(&cluster, "create", &[]);
    let id = id_of(&created);
    let (name, table) = target.newest_table(id);
    let manifest = target.manifest_path(id);
    let remove = |path: &Path| fs::remove_file(path).unwrap();
    type Damage = fn(&Path);
    let table_of_damage: [(&Path, Damage, [&str; 2], &str); 5] = [
        (&table, remove, [&name, "is missing"], "unusable"),
        (&table, truncate, [&name, "is truncated"], "unusable"),
        // A listing reads no file.
        (&table, flip_a_bit, [&name, "is altered"], "complete"),
        (&manifest, truncate, ["manifest", "is truncated or altered"], "unusable"),
        (&manifest, flip_a_bit, ["manifest", "is truncated or altered"], "unusable"),
    ];
    for (path, damage, [what, how], listed) in table_of_damage {
        let intact = fs::read(path).unwrap();
        damage(path);
        let before = target.contents();
        target.refuses(&cluster, "verify", &["--work-dir", work.arg()], 12, &[id, what, how]);
        assert_eq!(target.json(&cluster, "list", &[])[0]["state"], listed, "{what} {how}");
        assert!(target.contents() == before && work.names("").is_empty());
        fs::write(path, intact).unwrap();
    }

    for (damage, flags) in [(truncate as Damage, &[][..]), (flip_a_bit, &["--full"])] {
        damage(&table);
        target.json(&cluster, "create", flags);
        assert_eq!(target.json(&cluster, "verify", &[id])["orders"], 1);
    }
}

#[test]
fn manifest_that_contradicts_its_files_is_refused() {
    let cluster = one_node();
    let target = Folder::new();
    cluster.buy(2);
    let genuine = target.manifest(id_of(&target.json(&cluster, "create", &[])));
    type Edit = fn(&mut Manifest);
    let edits: [(Edit, i32, &str); 8] = [
        (|manifest| manifest.state.log_index += 1, 12, "another state"),
        (|manifest| manifest.state.members.clear(), 12, "another state"),
        (|manifest| manifest.key_check = "00".repeat(8), 12, "another key"),
        (|manifest| manifest.files.retain(|file| !file.name.ends_with(".sst")), 12, ".sst"),
        (|manifest| manifest.files[0].name = "../outside".to_owned(), 12, "not a valid name"),
        (|manifest| manifest.files[0].blake3 = "../cluster.json".to_owned(), 12, "invalid hash"),
        (|manifest| manifest.version = 99, 1, "has version 99"),
        (|manifest| manifest.data_format = 99, 1, "has format 99"),
    ];
    for (edit, code, cause) in edits {
        let mut manifest = genuine.clone();
        edit(&mut manifest);
        let id = store(&target, &manifest);
        target.refuses(&cluster, "verify", &[&id], code, &[&id, cause]);
    }
}

/// Stores a copy of the newest backup without the first record of `table`, with correct file
/// hashes.
fn store_without_a_record(target: &Folder, table: Table, is_digest_adjusted: bool) -> String {
    let dir = tempfile::tempdir().unwrap();
    let mut manifest = block_on(async {
        let opened = Target::open(&Location::Folder(target.path(""))).unwrap();
        let backup = catalog::find(&opened, None).await.unwrap();
        verify::fetch(&opened, &backup, dir.path(), &()).await.unwrap();
        backup.manifest
    });
    let mut options = rocksdb::Options::default();
    options.set_compression_type(rocksdb::DBCompressionType::None);
    let db = rocksdb::DB::open(&options, dir.path()).unwrap();
    let from = table.start();
    let mode = rocksdb::IteratorMode::From(&from, rocksdb::Direction::Forward);
    let (key, value) = db.iterator(mode).next().unwrap().unwrap();
    db.delete(&key).unwrap();
    if is_digest_adjusted {
        let mut meta = decode_meta(&db.get(META).unwrap().unwrap()).unwrap();
        meta.digest.remove(&key, &value);
        db.put(META, encode_meta(&meta)).unwrap();
        manifest.state.digest = meta.digest.to_string();
    }
    db.flush().unwrap();
    drop(db);
    let stored = fs::read_dir(dir.path()).unwrap().map(|entry| {
        let entry = entry.unwrap();
        let content = fs::read(entry.path()).unwrap();
        let blake3 = blake3::hash(&content).to_string();
        fs::write(target.path(&format!("files/{blake3}")), &content).unwrap();
        LedgerFile {
            name: entry.file_name().into_string().unwrap(),
            size_bytes: content.len() as u64,
            blake3,
        }
    });
    manifest.files = stored.collect();
    manifest.files.sort_by(|a, b| a.name.cmp(&b.name));
    store(target, &manifest)
}

#[test]
fn wrong_ledger_with_correct_hashes_is_refused() {
    let mut cluster = one_node();
    cluster.buy(2);
    let target = backed_up(&cluster);
    cluster.kill(1);
    for (table, is_digest_adjusted, cause) in [
        (Table::Payments, false, "its records hash to"),
        (Table::Audit, false, "expected record 0"),
        (Table::Payments, true, "differ from the replay"),
    ] {
        let id = store_without_a_record(&target, table, is_digest_adjusted);
        target.refuses(&cluster, "verify", &[&id], 12, &[&id, cause]);
        NewCluster::of(1).refuses(&["backup", "restore", target.arg(), &id], 12, &[&id, cause]);
        fs::remove_file(target.manifest_path(&id)).unwrap();
    }
}
