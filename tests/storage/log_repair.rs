//! A Raft log with a bad end: what opens, what stops, and what `stampede repair log` cuts.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;

use prost::Message as _;
use serde_json::{Value, json};
use stampede_storage::log::{LAST_WRITE, LogRepair};
use stampede_storage::proto::LogEntry;
use stampede_storage::proto::log_entry::Payload;
use stampede_storage::{
    DataDir, LogPosition, LogRecord, LogState, LogWrite, RocksLog, StorageError, Vote,
};

use crate::support::{append, files_with, flip, position, write};

const PAGE: usize = 4 * 1024;
const BLOCK: usize = 32 * 1024;
const VOTE: Vote = Vote { term: 3, node_id: 2, committed: false };
const REFUSED: Option<i32> = Some(5);

/// The data directory of a stopped node.
struct Stopped {
    dir: tempfile::TempDir,
    wal: PathBuf,
    /// The offset of each write in the write-ahead log.
    starts: Vec<usize>,
}

impl Stopped {
    fn after(writes: impl IntoIterator<Item = LogWrite>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let data = DataDir::open(dir.path(), 1).unwrap();
        data.set_cluster("c-1", "rush").unwrap();
        let log = RocksLog::open(&data.log_path()).unwrap();
        let wal = files_with(&data.log_path(), "log").pop().unwrap();
        let mut starts = Vec::new();
        for next in writes {
            starts.push(wal.metadata().unwrap().len() as usize);
            write(&log, next).unwrap();
        }
        Self { dir, wal, starts }
    }

    /// Ten entries and a vote, then a last write that spans three blocks.
    fn with_long_last_write() -> Self {
        let node = Self::after([append(0..10), LogWrite::SaveVote(VOTE), append(10..4_000)]);
        assert!((2 * BLOCK + PAGE..3 * BLOCK).contains(&node.len()), "{}", node.len());
        node
    }

    fn len(&self) -> usize {
        self.wal.metadata().unwrap().len() as usize
    }

    fn damage(&self, change: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = fs::read(&self.wal).unwrap();
        change(&mut bytes);
        fs::write(&self.wal, bytes).unwrap();
    }

    fn zero(&self, range: Range<usize>) {
        self.damage(|bytes| bytes[range].fill(0));
    }

    fn open(&self) -> Result<LogState, StorageError> {
        RocksLog::open(&self.dir.path().join("log"))?.read_state()
    }

    /// Returns the exit code, the JSON output and the messages.
    fn repair(&self, flags: &[&str]) -> (Option<i32>, Value, String) {
        let output = repair_command("log", self.dir.path(), flags).output().unwrap();
        let shown = serde_json::from_slice(&output.stdout).unwrap_or_default();
        (output.status.code(), shown, String::from_utf8_lossy(&output.stderr).into_owned())
    }

    fn cut(&self) -> Value {
        let (code, shown, messages) = self.repair(&["--confirm", "rush"]);
        assert_eq!(code, Some(0), "{messages}");
        shown
    }

    fn assert_needs_repair(&self) {
        let error = self.open().unwrap_err();
        assert!(
            matches!(&error, StorageError::Corrupt { what, .. } if what == LAST_WRITE),
            "{error}"
        );
        let command = format!("`stampede repair log --data-dir {}`", self.dir.path().display());
        assert!(error.to_string().contains(&command), "{error}");
    }

    fn assert_repair_refused(&self, cluster: &str, cause: &str) {
        assert_repair_refused("log", self.dir.path(), cluster, cause);
    }

    fn assert_beyond_repair(&self) {
        let error = self.open().unwrap_err().to_string();
        assert!(error.contains("is not the last one") && !error.contains("repair log"), "{error}");
        self.assert_repair_refused("rush", "is not the last one");
    }
}

/// Builds the command `stampede repair <part>`, with JSON output.
pub(crate) fn repair_command(part: &str, dir: &Path, flags: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
    command.args(["repair", part, "-o", "json", "--data-dir"]).arg(dir).args(flags);
    command
}

pub(crate) fn assert_repair_refused(part: &str, dir: &Path, cluster: &str, cause: &str) {
    let before = contents(dir);
    let output = repair_command(part, dir, &["--confirm", cluster]).output().unwrap();
    let code = output.status.code();
    let messages = String::from_utf8_lossy(&output.stderr);
    assert!(code == REFUSED && messages.contains(cause), "{code:?}: {messages}");
    assert!(contents(dir) == before, "nothing is changed");
}

pub(crate) fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let of = |path: PathBuf| {
        if path.is_dir() {
            contents(&path)
        } else {
            [(path.clone(), fs::read(path).unwrap())].into()
        }
    };
    fs::read_dir(dir).unwrap().flat_map(|entry| of(entry.unwrap().path())).collect()
}

fn five_short_writes() -> Stopped {
    Stopped::after((0..5).map(|index| append(index..index + 1)))
}

#[test]
fn last_write_with_a_zeroed_page_stops_the_log_until_it_is_cut() {
    let sample = Stopped::with_long_last_write();
    let start = sample.starts[2];
    let end = sample.len();
    for lost in [
        start..PAGE,
        PAGE..2 * PAGE,
        BLOCK..BLOCK + PAGE,
        2 * BLOCK..end,
        (end - 1) / PAGE * PAGE..end,
    ] {
        let node = Stopped::with_long_last_write();
        node.zero(lost);
        node.assert_needs_repair();
        let damaged = fs::read(&node.wal).unwrap();
        let shown = node.cut();
        assert_eq!(
            (&shown["outcome"], &shown["offset"], &shown["bytes"]),
            (&json!("cut"), &json!(start), &json!(end - start))
        );
        assert_eq!((&shown["kept_last_index"], &shown["kept_vote_term"]), (&json!(9), &json!(3)));
        let copy = fs::read(shown["copy"].as_str().unwrap()).unwrap();
        assert!([fs::read(&node.wal).unwrap(), copy].concat() == damaged, "every byte is kept");
        let state = node.open().unwrap();
        assert_eq!((state.last, state.vote), (Some(position(9)), Some(VOTE)));
    }
}

/// An entry whose record has about `bytes`.
fn padded(index: u64, bytes: usize) -> LogWrite {
    let payload = Some(Payload::Commands(vec![0x5a; bytes].into()));
    let position = Some(LogPosition { term: 1, index });
    let bytes = LogEntry { position, payload, checksum: None }.encode_to_vec().into();
    LogWrite::Append(vec![LogRecord { index, bytes }])
}

/// The last write begins at every offset around the end of a page, so that its header is split in
/// every way. A commit position precedes it, which must not be a second unsynced write.
#[test]
fn any_page_of_an_unsynced_write_can_be_lost() {
    let with_first = |bytes| {
        let committed = LogWrite::SaveCommitted(Some(LogPosition { term: 1, index: 0 }));
        Stopped::after([padded(0, bytes), committed, padded(1, 2 * PAGE)])
    };
    let overhead = with_first(1_000).starts[2] - 1_000;
    for start in PAGE - 12..=PAGE + 1 {
        for page in start / PAGE..=3 {
            let node = with_first(start - overhead);
            assert_eq!(node.starts[1..], [start; 2]);
            node.zero(start.max(page * PAGE)..node.len().min((page + 1) * PAGE));
            LogRepair::examine(node.dir.path()).and_then(|repair| repair.cut()).unwrap();
            assert_eq!(
                node.open().unwrap().last.unwrap().index,
                0,
                "page {page} of a write from {start}"
            );
        }
    }
}

#[test]
fn no_flipped_bit_drops_a_write_silently() {
    let node = Stopped::after([append(0..1), append(1..2), LogWrite::SaveVote(VOTE)]);
    let intact = fs::read(&node.wal).unwrap();
    for (at, bit) in (0..intact.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
        node.damage(|bytes| {
            bytes.clone_from(&intact);
            bytes[at] ^= 1 << bit;
        });
        let Err(StorageError::Corrupt { what, .. }) = node.open() else {
            panic!("bit {bit} of byte {at} is not noticed")
        };
        assert_eq!(what == LAST_WRITE, at >= node.starts[2], "bit {bit} of byte {at}");
    }
}

#[test]
fn zeroed_write_before_intact_ones_is_not_skipped() {
    let node = five_short_writes();
    node.zero(node.starts[2]..node.starts[3]);
    let mut options = rocksdb::Options::default();
    options.set_wal_recovery_mode(rocksdb::DBRecoveryMode::TolerateCorruptedTailRecords);
    let alone =
        rocksdb::DB::open_for_read_only(&options, node.dir.path().join("log"), false).unwrap();
    assert_eq!(
        alone.iterator(rocksdb::IteratorMode::Start).count(),
        2,
        "RocksDB alone drops three writes"
    );
    node.assert_beyond_repair();
}

#[test]
fn write_that_never_reached_the_disk_needs_no_repair() {
    let changes: [fn(&mut Vec<u8>, usize); 4] = [
        |bytes, start| bytes[start..].fill(0),
        |bytes, start| bytes.truncate(start + 3),
        |bytes, _| bytes.truncate(BLOCK),
        |bytes, _| bytes.truncate(BLOCK + PAGE),
    ];
    for change in changes {
        let node = Stopped::with_long_last_write();
        node.damage(|bytes| change(bytes, node.starts[2]));
        assert_eq!(node.cut()["outcome"], "intact");
        assert_eq!(node.open().unwrap().last, Some(position(9)));
    }
}

#[test]
fn damage_that_reaches_an_earlier_write_is_refused() {
    // Both writes are damaged, but the first header still says where its write ends.
    let node = five_short_writes();
    node.zero(node.starts[3] + 10..node.len());
    node.assert_beyond_repair();

    // The header is lost, but the last fragment of the write ends before the file does.
    let node = Stopped::after([append(0..10), append(10..4_000), LogWrite::SaveVote(VOTE)]);
    node.zero(node.starts[1]..PAGE);
    node.zero(node.starts[2]..node.len());
    node.assert_beyond_repair();
}

#[test]
fn damaged_end_of_a_closed_file_is_refused() {
    for zeroed_from in [0, 10] {
        let node = five_short_writes();
        let later = fs::read(&node.wal).unwrap().split_off(node.starts[4]);
        fs::write(node.wal.with_file_name("000099.log"), later).unwrap();
        node.damage(|bytes| bytes.truncate(node.starts[4]));
        node.zero(node.starts[3] + zeroed_from..node.starts[4]);
        node.assert_beyond_repair();
    }
}

#[test]
fn damaged_table_is_refused() {
    let mut node = Stopped::after([append(0..2_000)]);
    let log_dir = node.dir.path().join("log");
    // Opening flushes the entries to a table.
    write(&RocksLog::open(&log_dir).unwrap(), append(2_000..2_010)).unwrap();
    node.wal = files_with(&log_dir, "log").pop().unwrap();
    node.zero(20..40);
    node.assert_needs_repair();
    flip(&files_with(&log_dir, "sst")[0], 1, 3);
    node.assert_repair_refused("rush", "checksum mismatch");
}

#[test]
fn nothing_changes_without_confirmation_or_while_the_node_runs() {
    let node = Stopped::with_long_last_write();
    node.zero(PAGE..2 * PAGE);
    let before = contents(node.dir.path());
    let (code, shown, messages) = node.repair(&[]);
    assert_eq!(
        (code, &shown["outcome"], &shown["offset"]),
        (Some(0), &json!("dry_run"), &json!(node.starts[2]))
    );
    assert!(
        messages.contains("--confirm \"rush\"") && messages.contains("acknowledged"),
        "{messages}"
    );
    assert!(contents(node.dir.path()) == before, "a dry run changes nothing");

    node.assert_repair_refused("other", "belongs to cluster \"rush\"");
    let running = DataDir::open(node.dir.path(), 1).unwrap();
    node.assert_repair_refused("rush", "in use by another process");
    drop(running);
    fs::remove_file(node.dir.path().join("NODE")).unwrap();
    node.assert_repair_refused("rush", "is not a data directory");
}

#[test]
fn interrupted_repair_can_be_repeated() {
    let node = Stopped::with_long_last_write();
    node.zero(PAGE..2 * PAGE);
    let damaged = fs::read(&node.wal).unwrap();
    let copy = PathBuf::from(node.cut()["copy"].as_str().unwrap());
    let repaired = contents(node.dir.path());

    // Killed after the cut.
    assert_eq!(node.cut()["outcome"], "intact");
    assert!(contents(node.dir.path()) == repaired);
    // Killed between the copy and the cut.
    fs::write(&node.wal, &damaged).unwrap();
    assert_eq!(node.cut()["outcome"], "cut");
    assert!(contents(node.dir.path()) == repaired);
    // Killed while it wrote the copy.
    fs::write(&node.wal, &damaged).unwrap();
    fs::remove_file(&copy).unwrap();
    fs::write(copy.with_extension("cut.tmp"), b"partial").unwrap();
    assert_eq!(node.cut()["outcome"], "cut");
    assert!(contents(node.dir.path()) == repaired);
}

#[test]
fn log_is_not_cut_if_the_copy_cannot_be_saved() {
    let node = Stopped::with_long_last_write();
    node.zero(PAGE..2 * PAGE);
    fs::write(node.dir.path().join("repairs"), b"not a directory").unwrap();
    assert_eq!(node.repair(&["--confirm", "rush"]).0, Some(1));
    node.assert_needs_repair();
}
