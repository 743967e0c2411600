//! Harness that starts, observes, kills and heals a drill. Each test supplies its own faults.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;
use stampede_chaos_host::undo::{ProcessIdentity, Undo, pending, scan};

use crate::support::output::succeeds;
use crate::support::scenario::ScenarioBuilder;
use crate::support::{HealedAtTheEnd, Killed, TOOL, run_command, watchdog_of, write_script};

/// The part that all these scenarios share.
fn quiet_day() -> ScenarioBuilder {
    ScenarioBuilder::new("killed", "the tool is killed in the middle of it")
        .long_election_timeouts()
        .phases("1s", "20s", "1s")
        .ordinary_traffic("20/s")
}

/// A stub node that ignores SIGTERM and the closing of its standard input.
pub const STUBBORN_NODE: &str = "#!/bin/sh\n[ $1 = node ] || exit\ntrap '' TERM\nexec sleep 600\n";
/// A stub node that exits when its standard input closes, as a real node does.
pub const OBEDIENT_NODE: &str = "#!/bin/sh\nexec cat\n";

/// A running drill that is cleaned up when the test ends.
pub struct Drill {
    pub tool: Killed,
    pub run: PathBuf,
    _healed: HealedAtTheEnd,
    _folder: tempfile::TempDir,
}

impl Drill {
    /// `rest` is the remainder of the scenario: its network and faults.
    pub fn start(rest: &str, program: Option<&str>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        let run = root.join("run");
        let said = std::fs::File::create(root.join("said")).unwrap();
        let mut command = run_command(&quiet_day().with(rest).to_string(), &root);
        command.stdout(said.try_clone().unwrap()).stderr(said);
        if let Some(program) = program {
            command.arg("--node-binary").arg(write_script(&root, "program", program));
        }
        Self {
            tool: Killed::spawn(&mut command),
            _healed: HealedAtTheEnd(run.clone()),
            run,
            _folder: folder,
        }
    }

    /// Polls the condition, and panics if the tool exits first.
    pub fn until(&mut self, what: &str, is_so: impl Fn(&Self) -> bool) {
        while !is_so(self) {
            if let Some(ended) = self.tool.try_wait().unwrap() {
                let said = std::fs::read_to_string(self.run.with_file_name("said")).unwrap();
                panic!("it ended ({ended}) before {what}: {said}");
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Whether the journal has at least this many pending undo steps.
    pub fn has_begun(&self, undos: usize) -> bool {
        pending(&self.run).unwrap_or_default().len() >= undos
    }

    pub fn is_frozen(&self) -> bool {
        pending(&self.run).unwrap_or_default().iter().any(|undo| matches!(undo, Undo::Thaw { .. }))
    }

    /// The node processes that were started and have not exited.
    pub fn nodes(&self) -> Vec<ProcessIdentity> {
        let begun = pending(&self.run).unwrap_or_default().into_iter();
        begun
            .filter_map(|undo| if let Undo::Kill(node) = undo { Some(node) } else { None })
            .collect()
    }

    pub fn is_up(&self) -> bool {
        self.nodes().len() == 3
    }

    pub fn is_paused(&self) -> bool {
        let stat = |node: &ProcessIdentity| {
            std::fs::read_to_string(format!("/proc/{}/stat", node.pid)).unwrap_or_default()
        };
        self.nodes().iter().any(|node| stat(node).contains(") T "))
    }

    /// Kills the tool and its watchdog together.
    pub fn kill_both(&mut self) {
        assert!(self.tool.try_wait().unwrap().is_none(), "it is at work");
        kill(watchdog_of(&self.run).expect("the drill has a watchdog"), Signal::SIGKILL).unwrap();
        self.tool.kill().unwrap();
        // Leave the tool as a zombie, because its parent might never reap it.
        waitid(
            Id::Pid(Pid::from_raw(self.tool.id() as i32)),
            WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT,
        )
        .unwrap();
    }

    pub fn heal(&self) {
        succeeds(Command::new(TOOL).arg("heal").arg(&self.run));
        assert_eq!(scan(&self.run).unwrap(), Vec::<String>::new());
    }
}
