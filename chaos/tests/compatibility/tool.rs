//! Runs the drill tool, and writes the fixtures with it.

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::support::archive;
use crate::support::contract::ADVICE;

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_stampede-chaos");

/// A few orders and one leader kill. It is about as short as a conclusive drill can be.
const SHORT_SCENARIO: &str = r#"
name = "short"
hypothesis = "no order is lost when the leader is killed"
cluster = { nodes = 3 }
phases = { warm_up = "2s", faults = "5s", settle = "3s" }
faults = { at = [{ kind = "kill-leader", at = "200ms", lasts = "500ms" }] }
required = { kill-leader = 1 }
bounds = { first_success = "2s", p99_back = "3s", p99_floor = "500ms", whole_again = "2s" }

[traffic]
like = "ordinary"
orders = "40/s"
payment_window = "2s"
shares = { stamp = "30%", stamp_again = "50%" }
"#;

/// The tool, working in `folder`, so that it sees and stores only relative paths.
pub(crate) fn command(folder: &Path, line: &str) -> Command {
    let mut command = Command::new(PROGRAM);
    command.current_dir(folder).args(line.split(' ')).stdin(Stdio::null());
    command
}

pub(crate) fn run(folder: &Path, line: &str) -> Output {
    command(folder, line).output().unwrap()
}

/// Runs a command that must succeed, and returns its standard output.
pub(crate) fn succeed(folder: &Path, line: &str) -> String {
    let output = run(folder, line);
    let [printed, error] =
        [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(
        output.status.success(),
        "`stampede-chaos {line}` ended with {}:\n{printed}{error}\n{ADVICE}",
        output.status
    );
    printed.into_owned()
}

pub(crate) fn json(folder: &Path, line: &str) -> Value {
    serde_json::from_str(&succeed(folder, &format!("{line} -o json"))).unwrap()
}

pub(crate) fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

/// Writes the short scenario into `folder`, and returns the command line that runs it into
/// `folder/run`.
pub(crate) fn prepare_short_drill(folder: &Path) -> &'static str {
    fs::write(folder.join("short.toml"), SHORT_SCENARIO).unwrap();
    "run short.toml --seed 1 --out run --plain"
}

/// For every release, a folder in which `run/` is a short drill that held.
pub(crate) fn released_drills() -> Vec<TempDir> {
    archive::unpack_all("drill", |folder| {
        succeed(folder, prepare_short_drill(folder));
        fs::remove_file(folder.join("short.toml")).unwrap();
    })
}

/// A folder with the files of the latest release's `scenarios/` and `clusters/`.
pub(crate) fn released_examples() -> TempDir {
    archive::unpack_latest("examples", |folder| {
        for kind in ["scenarios", "clusters"] {
            fs::create_dir(folder.join(kind)).unwrap();
            let entries = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(kind))
                .unwrap()
                .map(Result::unwrap);
            for entry in entries.filter(|entry| entry.path().is_file()) {
                fs::copy(entry.path(), folder.join(kind).join(entry.file_name())).unwrap();
            }
        }
    })
}

/// Changes `run/run.json` in an unpacked drill, to make `recheck` reach another verdict.
pub(crate) fn edit_facts(folder: &Path, edit: impl FnOnce(&mut Value)) {
    let path = folder.join("run/run.json");
    let mut facts = read_json(&path);
    edit(&mut facts);
    fs::write(path, facts.to_string()).unwrap();
}

/// A required fault that did not land makes a run inconclusive.
pub(crate) fn require_more_kills(facts: &mut Value) {
    facts["required_faults"][0]["at_least"] = 9.into();
}

/// Under another key, every stamp code in the history is a violation.
pub(crate) fn change_serial_key(facts: &mut Value) {
    facts["serial_key"] = "ab".repeat(32).into();
}
