//! Child processes of the demo. Each reads from a pipe to the demo and stops when that closes, so
//! it exits with the demo, however the demo exits.

use std::fs;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};

use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use tokio::process::{Child, ChildStdin, Command};

/// Number of log lines shown for a process that fails to start.
const LOG_LINES_SHOWN: usize = 5;

pub(super) fn cannot(what: &'static str) -> impl Fn(std::io::Error) -> Failure {
    move |error| {
        Failure::new(
            Code::Failed,
            format!("cannot {what}: {error}"),
            "check the machine's resource limits and free disk space",
        )
    }
}

/// Returns a command that runs this binary.
pub(super) fn stampede() -> Result<Command, Failure> {
    let mut command = Command::new(std::env::current_exe().map_err(cannot("find this binary"))?);
    // Ctrl-C must reach only the demo, which then stops its processes.
    command.process_group(0).kill_on_drop(true);
    Ok(command)
}

pub(super) struct Process {
    name: String,
    log: PathBuf,
    child: Child,
    _lifeline: Option<ChildStdin>,
    has_exited: bool,
}

impl Process {
    pub(super) fn start(name: String, mut command: Command, log: PathBuf) -> Result<Self, Failure> {
        let stderr = fs::File::create(&log).map_err(cannot("write a log"))?;
        command.arg("--exit-with-stdin").stdin(Stdio::piped()).stdout(Stdio::null()).stderr(stderr);
        let mut child = command.spawn().map_err(cannot("start a process"))?;
        Ok(Self { name, log, _lifeline: child.stdin.take(), child, has_exited: false })
    }

    fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    pub(super) fn check_running(&mut self) -> Result<(), Failure> {
        self.exit_status().map_or(Ok(()), |status| Err(self.failed(&format!("exited ({status})"))))
    }

    /// Returns whether the process has exited, and says so the first time.
    pub(super) fn report_exit(&mut self) -> bool {
        if let (false, Some(status)) = (self.has_exited, self.exit_status()) {
            note!("{} exited ({status})", self.name);
            self.has_exited = true;
        }
        self.has_exited
    }

    pub(super) fn failed(&self, what: &str) -> Failure {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        let tail = lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n");
        let message = format!("{} {what}; its log ends with\n{tail}", self.name);
        Failure::new(Code::Failed, message, "retry, possibly with another --port-base")
    }

    pub(super) async fn kill(&mut self) {
        if let Err(error) = self.child.kill().await {
            note!("warning: failed to stop {}: {error}", self.name);
        }
    }
}
