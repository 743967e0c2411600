//! `backup prune`: retention, the last good backup, and backups in progress.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::json;

use super::{Folder, assert_refused, fields, flip_a_bit, id_of, stdout_of};
use crate::harness::{Cluster, until};
use crate::support::steps::one_node;

fn sell_and_back_up(cluster: &Cluster, target: &Folder) -> String {
    cluster.buy(2);
    id_of(&target.json(cluster, "create", &[])).to_owned()
}

pub(super) fn make_old(path: &Path) {
    File::open(path).unwrap().set_modified(UNIX_EPOCH + Duration::from_secs(1)).unwrap();
}

#[test]
fn keeps_what_the_flags_say_and_exactly_its_files() {
    let cluster = one_node();
    let target = Folder::new();
    let ids = [(); 3].map(|()| sell_and_back_up(&cluster, &target));
    fs::write(target.path("files/notes.txt"), "not ours").unwrap();
    let before = target.contents();
    assert_eq!(
        target.json(&cluster, "prune", &["--keep-last", "1", "--keep-within", "1h"])["kept"],
        json!(ids)
    );
    let mut planned = target.json(&cluster, "prune", &["--keep-last", "2", "--dry-run"]);
    assert!(target.contents() == before);
    assert_eq!(fields(&planned, &["removed", "kept"]), json!([ids[..1], ids[1..]]));

    planned["dry_run"] = json!(false);
    assert_eq!(target.json(&cluster, "prune", &["--keep-last", "2"]), planned);
    assert_eq!(target.ids(&cluster), ids[1..]);
    let needed = ids[1..].iter().flat_map(|id| target.manifest(id).files).map(|file| file.blake3);
    let needed: BTreeSet<String> = needed.chain(["notes.txt".to_owned()]).collect();
    assert_eq!(target.names("files"), Vec::from_iter(needed));
    assert!(planned["files_removed"].as_u64() > Some(0), "{planned}");
    assert_eq!(target.json(&cluster, "verify", &[&ids[1]])["orders"], 2);

    assert_eq!(target.json(&cluster, "prune", &["--keep-within", "0s"])["kept"], json!(ids[2..]));
    assert_eq!(target.json(&cluster, "verify", &[])["orders"], 3);
}

#[test]
fn keeps_the_last_good_backup() {
    let cluster = one_node();
    let target = Folder::new();
    let ids = [(); 3].map(|()| sell_and_back_up(&cluster, &target));
    let (_, shared_by_all) = target.newest_table(&ids[0]);
    flip_a_bit(&shared_by_all);
    let before = target.contents();
    target.refuses(&cluster, "prune", &["--keep-last", "1"], 5, &["passes verification"]);
    assert!(target.contents() == before);

    flip_a_bit(&shared_by_all);
    flip_a_bit(&target.newest_table(&ids[2]).1);
    let pruned = target.json(&cluster, "prune", &["--keep-within", "0s"]);
    assert_eq!(fields(&pruned, &["verified", "kept"]), json!([ids[1], ids[1..]]));
    assert_eq!(target.json(&cluster, "verify", &[&ids[1]])["orders"], 2);
}

#[test]
fn spares_a_backup_in_progress_until_it_is_abandoned() {
    let cluster = one_node();
    let target = Folder::new();
    cluster.buy(2);
    let running = target.start_slow_backup(&cluster, "1KiB");
    until("a file is stored", || !target.names("files").is_empty());
    // To a prune, a killed backup looks like a running one, and the test needs no race.
    drop(running);
    let files = target.names("files");
    let pruned = target.json(&cluster, "prune", &["--keep-last", "1"]);
    assert_eq!(
        (pruned["in_progress"].as_array().unwrap().len(), target.names("files")),
        (1, files)
    );

    let old_part = target.path("files/a#1");
    let new_part = target.path("files/b#1");
    [&old_part, &new_part].iter().for_each(|part| fs::write(part, "partial").unwrap());
    make_old(&old_part);
    make_old(&target.path("pending").join(&target.names("pending")[0]));
    assert_eq!(target.json(&cluster, "prune", &["--keep-last", "1"])["in_progress"], json!([]));
    assert_eq!(
        [target.names("files"), target.names("pending"), target.names("pruning")].concat(),
        [""; 0]
    );
    assert_eq!((old_part.exists(), new_part.exists()), (false, true));
}

#[test]
fn backup_waits_for_a_prune_and_resends_what_it_removed() {
    let cluster = one_node();
    let target = Folder::new();
    let first = sell_and_back_up(&cluster, &target);
    let marker = target.path("pruning/running");
    fs::create_dir(target.path("pruning")).unwrap();
    fs::write(&marker, "").unwrap();
    let waiting = cluster.spawn_command(&["backup", "create", target.arg()]);
    waiting.until_printed("waiting for a prune");
    // The prune removes a table that the new backup contains, and is then killed.
    fs::remove_file(target.newest_table(&first).1).unwrap();
    fs::remove_file(target.manifest_path(&first)).unwrap();
    make_old(&marker);
    assert_eq!(waiting.wait().0, Some(0));
    assert_eq!(target.json(&cluster, "verify", &[])["orders"], 1);
}

#[test]
fn no_ledger_file_is_removed_without_the_marker() {
    let cluster = one_node();
    let target = Folder::new();
    let ids = [(); 2].map(|()| sell_and_back_up(&cluster, &target));
    let files = target.names("files");
    // A link that leads nowhere lists as an empty folder, and fails every write.
    symlink("nowhere", target.path("pruning")).unwrap();
    target.refuses(&cluster, "prune", &["--keep-last", "1"], 1, &["still full"]);
    assert_eq!(target.names("files"), files);

    fs::remove_file(target.path("pruning")).unwrap();
    assert_eq!(target.json(&cluster, "prune", &["--keep-last", "1"])["kept"], json!(ids[1..]));
    assert!(target.names("files").len() < files.len());
}

#[cfg(target_os = "linux")]
#[test]
fn full_target_is_pruned() {
    use crate::support::own_disks::{unshare_options, with_disk};

    /// Copies the target `$1` to the disk `$2`, fills that, and runs the program `$0` on it.
    const SCRIPT: &str = r#"
        cp -r "$1"/. "$2"
        cat /dev/zero > "$2/filler" || true
        "$0" backup prune "$2" --keep-last 1 >&2
        "$0" backup verify "$2" >&2
        ls "$2/files""#;

    let Some(options) = unshare_options() else { return };
    let cluster = one_node();
    let target = Folder::new();
    let disk = Folder::new();
    let ids = [(); 2].map(|()| sell_and_back_up(&cluster, &target));
    let mut command = with_disk(options, 16, disk.arg());
    command.args(["sh", "-ec", SCRIPT, env!("CARGO_BIN_EXE_stampede"), target.arg(), disk.arg()]);
    let output = command.env("STAMPEDE_CONTEXT", "none").output().unwrap();
    assert_refused(&output, 0, &["the target may be full"]);
    let listed = stdout_of(&output);
    let left: BTreeSet<String> = listed.lines().map(str::to_owned).collect();
    let needed: BTreeSet<String> =
        target.manifest(&ids[1]).files.into_iter().map(|file| file.blake3).collect();
    assert_eq!(left, needed);
}
