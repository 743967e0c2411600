//! Helpers shared by the drill tests.

pub mod coverage;
pub mod customer;
mod guards;
pub mod machine;
pub mod output;
pub mod ports;
pub mod prometheus;
pub mod proxy;
pub mod requires;
pub mod run_folder;
pub mod scenario;
mod skip;
pub mod stub_node;
pub mod verdict;

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use nix::unistd::Pid;

pub use guards::{HealedAtTheEnd, Killed};

pub const TOOL: &str = env!("CARGO_BIN_EXE_stampede-chaos");

/// Only detects a hang: far more than any wait takes on a slow, busy machine.
pub const HANG_TIMEOUT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(5);

/// The `stampede` program, where the tool looks for it.
pub fn node_program() -> PathBuf {
    machine::share();

    let node = Path::new(TOOL).with_file_name("stampede");
    assert!(
        node.is_file(),
        "{} is missing: `cargo build --workspace --bins` first, as `make test` does",
        node.display()
    );
    node
}

/// Writes the scenario to `folder`, and returns the command that runs it in `folder/run`.
pub fn run_command(scenario: &str, folder: &Path) -> Command {
    let file = folder.join("scenario.toml");
    std::fs::write(&file, scenario).unwrap();

    let mut command = Command::new(TOOL);
    command.args(["run", "--seed", "1", "--out"]).args([folder.join("run"), file]);
    command.current_dir(folder);
    command
}

/// Writes an executable file, and returns its path.
pub fn write_script(folder: &Path, name: &str, text: &str) -> PathBuf {
    let script = folder.join(name);
    std::fs::write(&script, text).unwrap();
    std::fs::set_permissions(&script, PermissionsExt::from_mode(0o755)).unwrap();
    script
}

/// Polls until the condition is true.
pub fn until(what: &str, mut condition: impl FnMut() -> bool) {
    until_some(what, || condition().then_some(()));
}

/// Polls until there is a value.
pub fn until_some<T>(what: &str, mut find: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + HANG_TIMEOUT;
    loop {
        if let Some(found) = find() {
            return found;
        }
        assert!(Instant::now() < deadline, "not within {HANG_TIMEOUT:?}: {what}");
        std::thread::sleep(POLL);
    }
}

/// The watchdog process of the run in this folder.
pub fn watchdog_of(run: &Path) -> Option<Pid> {
    let names_run = |pid: &i32| {
        let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        let mut arguments = line.split(|byte| *byte == 0).skip(1);
        arguments.next() == Some(b"watchdog")
            && arguments.next() == Some(run.as_os_str().as_encoded_bytes())
    };
    let pids = std::fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.into_iter().find(names_run).map(Pid::from_raw)
}

/// Links in the machine's own network namespace that are named like a drill's. There must be none.
pub fn drill_links() -> Vec<String> {
    let table = std::fs::read_to_string("/proc/self/net/dev").unwrap();
    let names = table.lines().filter_map(|line| Some(line.split_once(':')?.0.trim().to_owned()));
    names
        .filter(|name| ["drill-", "node-", "bridge"].iter().any(|ours| name.starts_with(ours)))
        .collect()
}
