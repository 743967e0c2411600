//! Encrypted backups and archives.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use serde_json::{Value, json};

use super::restored::{NewCluster, restore, serial_status, sold, started};
use super::schedule::{scheduled_with, sell_and_archive};
use super::{Folder, assert_refused, backed_up, fields, flip_a_bit, id_of, json_of};
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

const ACCOUNT: &str = "account-in-the-clear";
/// Compression may hide the account, but every table has this text in its uncompressed properties.
const TABLE_PROPERTY: &str = "leveldb.BytewiseComparator";

struct Key {
    recipient: String,
    file: String,
}

fn keygen(cluster: &Cluster, name: &str, more: &[&str]) -> Key {
    let file = cluster.path(name).display().to_string();
    let made = cluster.json(None, &[&["backup", "keygen", &file], more].concat());
    Key { recipient: made["recipient"].as_str().unwrap().to_owned(), file }
}

fn shows(target: &Folder, text: &str) -> bool {
    target
        .contents()
        .values()
        .any(|content| content.windows(text.len()).any(|window| window == text.as_bytes()))
}

#[test]
fn encrypted_backup_is_incremental_and_needs_an_identity() {
    let cluster = one_node();
    let target = Folder::new();
    let [ours, escrow, other] = ["ours", "escrow", "other"].map(|name| keygen(&cluster, name, &[]));
    cluster.place_for(ACCOUNT, 1);
    let to_both = ["--recipient", &ours.recipient, "--recipient", &escrow.recipient];
    let first = target.json(&cluster, "create", &to_both);
    cluster.buy(2);
    let second = target.json(
        &cluster,
        "create",
        &["--recipient", &format!("{}, {}", escrow.recipient, ours.recipient)],
    );
    assert!(second["files_sent"].as_u64() < second["files"].as_u64(), "{second}");
    assert!(!shows(&target, ACCOUNT));
    assert!(!shows(&target, TABLE_PROPERTY));
    let plain = backed_up(&cluster);
    assert!(shows(&plain, TABLE_PROPERTY), "the search sees an unencrypted backup");
    let listed = &target.json(&cluster, "list", &[])[1];
    assert_eq!(fields(listed, &["encrypted", "state"]), json!([true, "complete"]));
    // A release without encryption refuses any other version than 1.
    let owner: Value = serde_json::from_slice(&target.contents()["cluster.json"]).unwrap();
    assert_eq!((&owner["version"], target.manifest(id_of(&first)).version), (&json!(2), 2));

    let before = target.contents();
    target.refuses(&cluster, "create", &[], 5, &["is encrypted", "--recipient"]);
    for (command, flags) in [("verify", &[][..]), ("prune", &["--keep-last", "1"])] {
        target.refuses(&cluster, command, flags, 4, &["is encrypted", "--identity"]);
        target.refuses(
            &cluster,
            command,
            &[flags, &["--identity", &other.file]].concat(),
            4,
            &["other keys"],
        );
    }
    assert!(target.contents() == before);

    let hash = target.manifest(id_of(&second)).files.pop().unwrap().blake3;
    let stored = target.names("files").into_iter().find(|name| name.starts_with(&hash)).unwrap();
    flip_a_bit(&target.path("files").join(stored));
    target.refuses(&cluster, "verify", &["--identity", &ours.file], 12, &["is altered"]);
    target.json(&cluster, "create", &[&["--full"], &to_both[..]].concat());
    target.json(&cluster, "prune", &["--keep-last", "2", "--identity", &escrow.file]);
    assert_eq!(
        target.json(&cluster, "verify", &[id_of(&second), "--identity", &ours.file])["orders"],
        2
    );
}

#[test]
fn node_encrypts_an_existing_target_and_changes_its_recipients() {
    let target = Folder::new();
    let mut cluster = scheduled_with(1, target.arg(), &["backup.check_interval=200ms"]);
    let keys = [keygen(&cluster, "first", &[]), keygen(&cluster, "second", &["--post-quantum"])];
    cluster.place_for(ACCOUNT, 1);
    sell_and_archive(&cluster);
    assert!(shows(&target, ACCOUNT));
    for (orders, key) in [(4, &keys[0]), (6, &keys[1])] {
        cluster.kill(1);
        cluster.start_with(1, &[&format!("backup.recipients={}", key.recipient)]);
        cluster.until_leader();
        sell_and_archive(&cluster);
        cluster.place_for(ACCOUNT, 1);
        let is_restorable = || {
            let output = target.run(&cluster, "verify", &["--identity", &key.file, "-o", "json"]);
            fields(&json_of(&output), &["orders", "encrypted"]) == json!([orders, true])
        };
        until("the new identity alone restores every order", is_restorable);
        target.refuses(&cluster, "verify", &[], 4, &["is encrypted"]);

        // The node finds and repairs damage without a key.
        let hash =
            target.manifest(target.ids(&cluster).last().unwrap()).files.pop().unwrap().blake3;
        flip_a_bit(&target.path("audit").join(target.names("audit").pop().unwrap()));
        until("the segment is repaired", is_restorable);
        let is_copy = |name: &String| name.starts_with(&hash) && name.ends_with(".age");
        target
            .names("files")
            .into_iter()
            .filter(is_copy)
            .for_each(|name| flip_a_bit(&target.path("files").join(name)));
        until("the file is repaired", is_restorable);
    }
    // The segments before a backup are pruned with it, up to one that straddles it.
    target.json(&cluster, "prune", &["--keep-last", "1", "--identity", &keys[1].file]);
    assert!(!shows(&target, ACCOUNT));
    assert!(!shows(&target, TABLE_PROPERTY));

    cluster.kill(1);
    let before = target.contents();
    cluster.start(1);
    cluster.until_leader();
    cluster.place_for(ACCOUNT, 1);
    until("a node without recipients says so", || {
        stderr_of(&cluster.run("status")).contains("is encrypted, but no recipient is given")
    });
    assert!(target.contents() == before);
}

#[test]
fn encrypted_backup_and_archive_are_restored_with_an_identity() {
    let target = Folder::new();
    let new = NewCluster::of(1);
    let key = keygen(&new.cluster, "key", &[]);
    let other = keygen(&new.cluster, "other", &[]);
    let mut old =
        scheduled_with(1, target.arg(), &[&format!("backup.recipients={}", key.recipient)]);
    sell_and_archive(&old);
    let order = sold(&old, "CPN");
    old.place_for(ACCOUNT, 1);
    sell_and_archive(&old);
    Folder::new().refuses(&old, "create", &[], 5, &["encrypts its backups", "--recipient"]);
    old.kill(1);
    assert!(!shows(&target, ACCOUNT));
    assert!(!shows(&target, TABLE_PROPERTY));

    new.refuses(&restore(&target, &[]), 4, &["is encrypted", "--identity"]);
    new.refuses(&restore(&target, &["--identity", &other.file]), 4, &["other keys"]);
    target.json(&old, "verify", &["--identity", &key.file]);
    new.json(&restore(&target, &["--identity", &other.file, "--identity", &key.file]));
    assert_eq!(serial_status(&started(new), &order), "issued");
}

#[test]
fn keys_are_read_as_people_save_them_and_never_shown() {
    let cluster = one_node();
    let target = Folder::new();
    let key = keygen(&cluster, "key", &[]);
    let quantum = keygen(&cluster, "quantum", &["--post-quantum"]);
    let saved = fs::read_to_string(&key.file).unwrap();
    assert_eq!(fs::metadata(&key.file).unwrap().permissions().mode() & 0o777, 0o600);
    assert_refused(
        &cluster.stampede(&["backup", "keygen", &key.file]),
        5,
        &["choose another name"],
    );
    assert_eq!(fs::read_to_string(&key.file).unwrap(), saved);
    let secret = saved.lines().last().unwrap();
    let assert_discreet = |output: std::process::Output, code, cause| {
        assert_refused(&output, code, &[cause]);
        assert!(!stderr_of(&output).contains(&secret[20..40]));
    };

    let mixed = format!("{},{}", key.recipient, quantum.recipient);
    for (recipient, cause) in [
        (secret, "is a private key"),
        (&key.recipient[..40], "typing error"),
        (&mixed, "mixed"),
        ("", "not a"),
    ] {
        assert_discreet(target.run(&cluster, "create", &["--recipient", recipient]), 2, cause);
    }
    let mut validate = cluster.client();
    validate.args(["config", "validate"]).args(cluster.command(1).get_args().skip(1));
    assert_discreet(
        validate.env("STAMPEDE_BACKUP__RECIPIENTS", secret).output().unwrap(),
        9,
        "is a private key",
    );
    assert_eq!(target.names(""), [""; 0]);

    target.json(&cluster, "create", &["--recipient", &format!(" \"{}\" ", key.recipient)]);
    let verify = |content: &[u8]| {
        fs::write(cluster.path("saved"), content).unwrap();
        target.run(&cluster, "verify", &["--identity", cluster.path("saved").to_str().unwrap()])
    };
    let from_terminal = format!(
        "\u{feff}# created: 2026-01-01T00:00:00Z\r\nPublic key: {}\r\n  {secret} \r\n\r\n",
        key.recipient
    );
    let utf16: Vec<u8> = from_terminal.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let both = fs::read_to_string(&quantum.file).unwrap() + &secret.to_lowercase();
    for content in [from_terminal.as_bytes(), &utf16, both.as_bytes()] {
        assert_refused(&verify(content), 0, &[]);
    }
    assert_discreet(verify(key.recipient.as_bytes()), 2, "has no private key");
    assert_discreet(verify(&secret.as_bytes()[..60]), 2, "typing error");
    assert_discreet(
        target.run(&cluster, "verify", &["--identity", secret]),
        2,
        "not the name of a file",
    );
}
