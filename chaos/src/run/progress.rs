//! Progress output: the current phase, and one line a second on standard error.
//!
//! The lines are suppressed while [`crate::tui`] has the terminal.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use stampede_chaos_cluster::Cluster;
use stampede_chaos_traffic::Gauges;
use stampede_chaos_util::say_aside;

/// The way in which a run displays its progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgressMode {
    Nothing,
    /// One line a second, for logs and simple terminals.
    Lines,
    /// The full-screen view.
    Screen,
}

pub struct Progress {
    /// The start of the run, from which the summary and the report count too.
    started: Instant,
    phase: Mutex<&'static str>,
    pub faults_landed: AtomicU32,
    live: ProgressMode,
    /// Set while the full-screen view is open, which a line would garble.
    is_on_screen: AtomicBool,
}

impl Progress {
    #[must_use]
    pub fn new(live: ProgressMode) -> Self {
        let effective_faults = AtomicU32::new(0);
        let is_on_screen = AtomicBool::new(false);
        Self {
            started: Instant::now(),
            phase: Mutex::new("start"),
            faults_landed: effective_faults,
            live,
            is_on_screen,
        }
    }

    #[must_use]
    pub fn live(&self) -> ProgressMode {
        self.live
    }

    pub fn enter(&self, phase: &'static str) {
        *self.phase.lock() = phase;
    }

    #[must_use]
    pub(crate) fn phase(&self) -> &'static str {
        *self.phase.lock()
    }

    /// Suppresses or resumes the lines.
    pub(crate) fn is_on_screen(&self, is: bool) {
        self.is_on_screen.store(is, Ordering::Relaxed);
    }

    pub fn say(&self, line: &str) {
        if self.prints_lines() {
            say_aside!("{line}");
        }
    }

    fn prints_lines(&self) -> bool {
        self.live != ProgressMode::Nothing && !self.is_on_screen.load(Ordering::Relaxed)
    }

    /// Prints until it is dropped.
    pub async fn print(&self, cluster: &Cluster, gauges: &Gauges) {
        let mut ticks = tokio::time::interval(std::time::Duration::from_secs(1));
        ticks.tick().await;
        let mut issued_before = gauges.issued.load(Ordering::Relaxed);
        loop {
            ticks.tick().await;
            let issued = gauges.issued.load(Ordering::Relaxed);
            let issued_now = issued - std::mem::replace(&mut issued_before, issued);
            if !self.prints_lines() {
                continue;
            }
            let leader = cluster.leader().await.map_or_else(
                || "none".to_owned(),
                |(node, term)| format!("node {node} term {term}"),
            );
            let p99 = gauges.take_p99_ms().map_or_else(|| "-".to_owned(), |ms| format!("{ms} ms"));
            self.say(&format!(
                "{:>4} s  {:<8} {issued_now:>6} orders/s  p99 {p99:>8}  unknown {:>5}  faults \
                 {:>3}  leader {leader}{}",
                self.started.elapsed().as_secs(),
                self.phase(),
                gauges.unknown_now.load(Ordering::Relaxed),
                self.faults_landed.load(Ordering::Relaxed),
                match gauges.shed.load(Ordering::Relaxed) {
                    0 => String::new(),
                    shed => format!("  shed {shed}"),
                },
            ));
        }
    }
}
