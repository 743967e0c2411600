//! Backups of real nodes: taking, verifying, pruning and restoring them, and `recover`.

mod after_restore;
mod books;
mod create;
mod damage;
mod encryption;
mod fork;
mod health;
mod history;
mod key_rotation;
mod leases;
mod majority;
mod prune;
mod recover;
mod restore;
mod restored;
mod restoring;
mod s3;
mod schedule;
mod verified;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::{Value, json};
use stampede_backup::manifest::Manifest;

use crate::harness::{BackgroundCommand, Cluster, XENDIT_TOKEN, until};
use crate::support::output::{elements, stderr_of};

#[track_caller]
pub(crate) fn assert_refused(output: &Output, code: i32, words: &[&str]) {
    let said = stderr_of(output);
    assert_eq!(output.status.code(), Some(code), "{said}");
    assert!(words.iter().all(|word| said.contains(word)), "expected {words:?} in: {said}");
}

fn id_of(backup: &Value) -> &str {
    text(backup, "id")
}

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_else(|| panic!("no {key} in {value}"))
}

/// Returns the values of `keys`, for one comparison.
fn fields(value: &Value, keys: &[&str]) -> Value {
    keys.iter().map(|key| value[key].clone()).collect()
}

fn stdout_of(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

/// Returns the standard output, or null if it is not JSON. The command may have failed.
fn json_of(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

fn json_lines(lines: &str) -> Vec<Value> {
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn dir_of(cluster: &Cluster, node: u64) -> String {
    cluster.data_dir(node).to_str().unwrap().to_owned()
}

fn applied(cluster: &Cluster) -> u64 {
    cluster.statuses()[0]["applied"].as_u64().unwrap()
}

fn kill_all(cluster: &mut Cluster) {
    cluster.nodes().into_iter().for_each(|node| cluster.kill(node));
}

/// Saves Xendit's notification of a paid invoice for `webhook replay`, and returns its path.
fn save_notice(cluster: &Cluster, invoice: &str, external_id: &str, amount_idr: u64) -> String {
    let body = json!({
        "id": invoice, "external_id": external_id, "status": "PAID", "amount": amount_idr,
    });
    let headers = json!({ "x-callback-token": XENDIT_TOKEN });
    let notice = json!({ "gateway": "xendit", "headers": headers, "body": body.to_string() });

    let file = cluster.path("notice.json");
    fs::write(&file, notice.to_string()).unwrap();
    file.display().to_string()
}

/// Returns a new target with one backup of the cluster.
fn backed_up(cluster: &Cluster) -> Folder {
    let folder = Folder::new();
    folder.json(cluster, "create", &[]);
    folder
}

/// A folder target.
struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn arg(&self) -> &str {
        self.0.path().to_str().unwrap()
    }

    fn setting(&self) -> String {
        format!("backup.target={}", self.arg())
    }

    fn path(&self, key: &str) -> PathBuf {
        self.0.path().join(key)
    }

    fn run(&self, cluster: &Cluster, command: &str, more: &[&str]) -> Output {
        cluster.stampede(&[&["backup", command, self.arg()], more].concat())
    }

    #[track_caller]
    fn json(&self, cluster: &Cluster, command: &str, more: &[&str]) -> Value {
        cluster.json(None, &[&["backup", command, self.arg()], more].concat())
    }

    #[track_caller]
    fn refuses(&self, cluster: &Cluster, command: &str, more: &[&str], code: i32, words: &[&str]) {
        assert_refused(&self.run(cluster, command, more), code, words);
    }

    fn ids(&self, cluster: &Cluster) -> Vec<String> {
        elements(&self.json(cluster, "list", &[])).map(|backup| id_of(backup).to_owned()).collect()
    }

    /// Returns the sorted names in one of the target's folders, without partial files.
    fn names(&self, folder: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(folder)).into_iter().flatten();
        let mut names: Vec<String> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.retain(|name| !name.contains('#'));
        names.sort();
        names
    }

    fn contents(&self) -> BTreeMap<String, Vec<u8>> {
        let keys = ["files", "backups", "audit", "pending", "pruning"].into_iter();
        let keys = keys.flat_map(|folder| {
            self.names(folder).into_iter().map(move |name| format!("{folder}/{name}"))
        });
        keys.chain(["cluster.json".to_owned()])
            .map(|key| (key.clone(), fs::read(self.path(&key)).unwrap()))
            .collect()
    }

    fn manifest_path(&self, id: &str) -> PathBuf {
        self.path(&format!("backups/{id}.json"))
    }

    fn manifest(&self, id: &str) -> Manifest {
        serde_json::from_slice(&fs::read(self.manifest_path(id)).unwrap()).unwrap()
    }

    /// Returns the name of a backup's newest table, and its path in the target.
    fn newest_table(&self, id: &str) -> (String, PathBuf) {
        let table =
            self.manifest(id).files.into_iter().rfind(|file| file.name.ends_with(".sst")).unwrap();
        (table.name, self.path(&format!("files/{}", table.blake3)))
    }

    /// Returns the path of a file that backup `id` needs, and backup `other` does not.
    fn file_not_in(&self, id: &str, other: &str) -> PathBuf {
        let others = self.manifest(other).files;
        let mut files = self.manifest(id).files.into_iter();
        let own = files.find(|file| others.iter().all(|it| it.blake3 != file.blake3));
        self.path("files").join(own.unwrap().blake3)
    }

    /// Starts a backup that is too slow to finish, and waits until it is in progress.
    fn start_slow_backup(&self, cluster: &Cluster, rate: &str) -> BackgroundCommand {
        let before = self.names("pending").len();
        let running = cluster.spawn_command(&["backup", "create", self.arg(), "--max-rate", rate]);
        until("the backup is in progress", || self.names("pending").len() > before);
        running
    }
}

fn flip_a_bit(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(path, bytes).unwrap();
}

fn truncate(path: &Path) {
    let bytes = fs::read(path).unwrap();
    fs::write(path, &bytes[..bytes.len() / 2]).unwrap();
}
