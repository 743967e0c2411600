//! The state of a node's process, as reported by its controller and shown by its responses.
//!
//! Starts and exits are recorded in the history from here, for local and external nodes alike.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use stampede_chaos_client::Renewing;
use stampede_chaos_history::{HistoryClosed, ProcessEvent, ProcessStep, Record, Recorder};
use stampede_chaos_scenario::limits::CLOCK_SLACK_MS;
use stampede_chaos_util::slowdown::timeout;
use stampede_chaos_util::stats::MS;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{AdminApi, fetch_status};

/// The exit status of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Exit {
    pub code: Option<i32>,
    pub signal: Option<i32>,
}

impl Exit {
    /// The exit of an external process, whose status the tool cannot see.
    pub(crate) const UNKNOWN: Self = Self { code: None, signal: None };

    #[must_use]
    pub fn is_success(&self) -> bool {
        self.code == Some(0)
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.code, self.signal) {
            (Some(code), _) => write!(f, "exit code {code}"),
            (None, Some(signal)) => write!(f, "signal {signal}"),
            (None, None) => write!(f, "an unknown cause"),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Process {
    /// `None`: not started yet.
    Down(Option<Exit>),
    Up {
        pid: u32,
        ready: bool,
    },
    /// The process has exited and its id may already be reused, but the exit is still being
    /// recorded.
    Gone,
}

/// The source of a process's start time in the history.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StartTime {
    Recorded,
    FromUptime,
}

/// A shared handle to a node's process state. Clones are cheap.
#[derive(Clone)]
pub struct ProcessState {
    node: u16,
    admin: Arc<Renewing<AdminApi>>,
    /// `None` for a spare node, whose starts and exits are not recorded.
    recorder: Option<Recorder>,
    shared: Arc<Shared>,
}

struct Shared {
    process: watch::Sender<Process>,
    /// The process is expected to exit.
    exit_expected: AtomicBool,
    /// The last process exited unexpectedly.
    exited_unexpectedly: AtomicBool,
    /// The unexpected exits so far, each with its description.
    unexpected: Mutex<Vec<(Exit, String)>>,
    /// What the last process printed as it ended.
    fatal_message: Mutex<Option<String>>,
    /// When the current process first responded.
    first_response: Mutex<Option<Instant>>,
}

impl ProcessState {
    pub(crate) fn new(node: u16, admin: Renewing<AdminApi>, recorder: Option<Recorder>) -> Self {
        let shared = Shared {
            process: watch::Sender::new(Process::Down(None)),
            exit_expected: AtomicBool::new(false),
            exited_unexpectedly: AtomicBool::new(false),
            unexpected: Mutex::default(),
            fatal_message: Mutex::default(),
            first_response: Mutex::default(),
        };
        Self { node, admin: Arc::new(admin), recorder, shared: Arc::new(shared) }
    }

    pub(crate) fn node(&self) -> u16 {
        self.node
    }

    pub(crate) fn admin(&self) -> AdminApi {
        self.admin.get()
    }

    pub(crate) fn process(&self) -> Process {
        *self.shared.process.borrow()
    }

    pub(crate) fn is_running(&self) -> bool {
        !matches!(self.process(), Process::Down(_))
    }

    /// The id of the running process.
    pub(crate) fn pid(&self) -> Option<u32> {
        if let Process::Up { pid, .. } = self.process() { Some(pid) } else { None }
    }

    pub(crate) fn is_exit_expected(&self) -> bool {
        self.shared.exit_expected.load(Ordering::SeqCst)
    }

    /// Sets whether an exit is expected, and returns the previous value.
    pub(crate) fn expect_exit(&self, is_expected: bool) -> bool {
        self.shared.exit_expected.swap(is_expected, Ordering::SeqCst)
    }

    pub(crate) fn exited_unexpectedly(&self) -> bool {
        !self.is_running() && self.shared.exited_unexpectedly.load(Ordering::SeqCst)
    }

    pub(crate) fn unexpected_exits(&self) -> Vec<(Exit, String)> {
        self.shared.unexpected.lock().clone()
    }

    pub(crate) fn set_fatal_message(&self, message: Option<String>) {
        *self.shared.fatal_message.lock() = message;
    }

    /// Describes the exit of the last process, with its own message if it printed one.
    pub(crate) fn describe(&self, exit: Exit) -> String {
        self.shared
            .fatal_message
            .lock()
            .as_ref()
            .map_or_else(|| exit.to_string(), |message| format!("{exit} ({message})"))
    }

    /// Records a start. `pid` is 0 for an external process.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub(crate) fn record_start(&self, pid: u32) -> anyhow::Result<()> {
        self.mark_starting(pid);
        self.record(ProcessStep::Started { pid })?;
        tokio::spawn(self.clone().wait_for_first_response(pid, StartTime::Recorded));
        Ok(())
    }

    /// Notes that an external node is being restarted. The tool cannot see when its process starts,
    /// so the start is recorded at the first response, and dated by the node's uptime.
    pub(crate) fn expect_restart(&self) {
        self.mark_starting(0);
        tokio::spawn(self.clone().wait_for_first_response(0, StartTime::FromUptime));
    }

    fn mark_starting(&self, pid: u32) {
        self.expect_exit(false);
        *self.shared.first_response.lock() = None;
        self.shared.exited_unexpectedly.store(false, Ordering::SeqCst);
        self.shared.process.send_replace(Process::Up { pid, ready: false });
    }

    /// Whether a process with this uptime is newer than the one that the tool last started or
    /// found, so that something else must have started it.
    pub(crate) fn was_restarted_externally(&self, uptime_ms: u64) -> bool {
        let answered = *self.shared.first_response.lock();
        answered.is_some_and(|answered| is_younger(uptime_ms, answered.elapsed()))
    }

    /// Forgets the process id. Call this right after an exit, because the id may be reused, and a
    /// signal would then hit another process.
    pub(crate) fn mark_gone(&self) {
        self.shared.process.send_replace(Process::Gone);
    }

    /// Records an exit, then calls `and_then` for related bookkeeping. The node can be restarted
    /// when this returns.
    pub(crate) fn record_exit(&self, exit: Exit, and_then: impl FnOnce()) {
        let Exit { code, signal } = exit;
        // The error can be ignored here, because another task ends the run when the history is
        // closed.
        let _closed = self.record(ProcessStep::Exited { code, signal });
        and_then();
        if !self.is_exit_expected() {
            self.shared.exited_unexpectedly.store(true, Ordering::SeqCst);
            self.shared.unexpected.lock().push((exit, self.describe(exit)));
        }
        self.shared.process.send_replace(Process::Down(Some(exit)));
    }

    /// Waits for the process to exit. Returns `None` if it does not within `deadline`.
    pub(crate) async fn wait_down(&self, deadline: Duration) -> Option<Exit> {
        let mut process = self.shared.process.subscribe();
        let down = process.wait_for(|process| matches!(process, Process::Down(Some(_))));
        match *timeout(deadline, down).await.ok()?.ok()? {
            Process::Down(exit) => exit,
            Process::Up { .. } | Process::Gone => None,
        }
    }

    /// Returns true once the process responds, false if it exits, and `None` if neither happens
    /// within `deadline`.
    pub(crate) async fn wait_ready(&self, deadline: Duration) -> Option<bool> {
        let mut process = self.shared.process.subscribe();
        let settled = process.wait_for(|process| {
            matches!(process, Process::Down(_) | Process::Up { ready: true, .. })
        });
        let settled = timeout(deadline, settled).await.ok()?;
        Some(settled.is_ok_and(|process| matches!(*process, Process::Up { .. })))
    }

    /// Polls the process until it first responds, and then records it as ready.
    async fn wait_for_first_response(self, pid: u32, start_time: StartTime) {
        while self.process() == (Process::Up { pid, ready: false }) {
            if let Some(status) = fetch_status(self.admin()).await {
                let is_same_process = self.shared.process.send_if_modified(|process| {
                    let is_same_process = *process == Process::Up { pid, ready: false };
                    if is_same_process {
                        *process = Process::Up { pid, ready: true };
                    }
                    is_same_process
                });
                if is_same_process {
                    *self.shared.first_response.lock() = Some(Instant::now());
                    if start_time == StartTime::FromUptime {
                        let _closed =
                            self.record_past(ProcessStep::Started { pid }, status.uptime_ms);
                    }
                    let _closed = self.record(ProcessStep::Ready);
                }
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    fn record(&self, step: ProcessStep) -> Result<(), HistoryClosed> {
        self.record_past(step, 0)
    }

    fn record_past(&self, step: ProcessStep, ago_ms: u64) -> Result<(), HistoryClosed> {
        let Some(recorder) = &self.recorder else { return Ok(()) };
        recorder.record(Record::Process(ProcessEvent {
            at_ns: recorder.now_ns().saturating_sub(ago_ms.saturating_mul(MS)),
            node: self.node,
            step,
        }))
    }
}

/// Whether a process with this uptime started after the first response, which was `answered_for`
/// ago.
fn is_younger(uptime_ms: u64, answered_for: Duration) -> bool {
    u128::from(uptime_ms + CLOCK_SLACK_MS) < answered_for.as_millis()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_younger_than_first_response_was_restarted() {
        let answered_for = Duration::from_secs(60);
        assert!(is_younger(50_000, answered_for), "it was restarted externally");
        assert!(
            !is_younger(60_000, answered_for)
                && !is_younger(59_500, answered_for)
                && !is_younger(90_000, answered_for)
        );
    }
}
