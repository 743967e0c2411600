//! Reload of certificates and gateway secrets, when their files change and on SIGHUP.
//!
//! The files' contents are polled, which also notices a swapped symbolic link and works on any
//! filesystem. If the new files cannot be loaded, the previous version stays in use.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use stampede_base::exit::{Code, Failure};
use stampede_input::limits::TEXT_FILE_BYTES_MAX;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{MissedTickBehavior, interval};

use crate::limits::RELOAD_INTERVAL;
use crate::metrics::{Reloaded, SecurityStats};

/// Files that are loaded together, and their contents at the last attempt.
pub struct Files {
    paths: Vec<PathBuf>,
    tried: blake3::Hash,
    seen: blake3::Hash,
}

impl Files {
    /// Call it before the first load, so that no change is missed.
    pub fn new(paths: impl IntoIterator<Item = PathBuf>) -> Self {
        let paths: Vec<_> = paths.into_iter().collect();
        let contents = hash_contents(&paths);
        Self { paths, tried: contents, seen: contents }
    }
}

fn hash_contents(paths: &[PathBuf]) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    for path in paths {
        // Reading a pipe would block.
        let is_small_file =
            path.metadata().is_ok_and(|stat| stat.is_file() && stat.len() <= TEXT_FILE_BYTES_MAX);
        let content = is_small_file.then(|| std::fs::read(path).ok()).flatten();
        hasher.update(blake3::hash(&content.unwrap_or_default()).as_bytes());
    }
    hasher.finalize()
}

/// Listens for SIGHUP, which would otherwise end the process.
pub fn hangups() -> Result<Signal, Failure> {
    signal(SignalKind::hangup()).map_err(|error| {
        Failure::new(
            Code::Failed,
            format!("cannot handle SIGHUP: {error}"),
            "check the machine's resource limits",
        )
    })
}

/// Result of an attempt to load files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Attempt {
    Loaded,
    Refused,
    /// The files were refused again, and have not changed since the last refusal.
    StillRefused,
}

/// Like [`watch_files`], for the files of a node.
pub(super) fn watch(
    what: Reloaded,
    files: Files,
    hangups: Signal,
    stats: Arc<SecurityStats>,
    load: impl Fn() -> Result<(), String> + Send + 'static,
) {
    let report = move |attempt: Attempt| {
        stats.is_reload_failing(what).store(attempt != Attempt::Loaded, Ordering::Relaxed)
    };
    watch_files(what.name(), files, hangups, report, load);
}

/// Runs `load` after each change, for as long as the runtime lives. Only failures are logged here,
/// so `load` must log its success.
pub fn watch_files(
    name: &'static str,
    files: Files,
    mut hangups: Signal,
    report: impl Fn(Attempt) + Send + 'static,
    load: impl Fn() -> Result<(), String> + Send + 'static,
) {
    tokio::spawn(async move {
        let mut ticks = interval(RELOAD_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut watch = Watch { name, files, is_failing: false, report, load };
        loop {
            let is_forced = tokio::select! {
                _ = ticks.tick() => false,
                Some(()) = hangups.recv() => true,
            };
            // The panic hook has already logged any panic.
            let Ok(polled) = tokio::task::spawn_blocking(move || watch.poll(is_forced)).await
            else {
                return;
            };
            watch = polled;
        }
    });
}

struct Watch<R, L> {
    name: &'static str,
    files: Files,
    is_failing: bool,
    report: R,
    load: L,
}

impl<R: Fn(Attempt), L: Fn() -> Result<(), String>> Watch<R, L> {
    fn poll(mut self, is_forced: bool) -> Self {
        let contents = hash_contents(&self.files.paths);
        let is_settled = std::mem::replace(&mut self.files.seen, contents) == contents;
        let has_changed = is_settled && contents != self.files.tried;
        let is_new_attempt = is_forced || has_changed;
        // Retry refused files even if they are unchanged: a certificate may not be valid yet.
        if is_new_attempt || is_settled && self.is_failing {
            self.files.tried = contents;
            let loaded = (self.load)();
            self.is_failing = loaded.is_err();
            (self.report)(match loaded {
                Ok(()) => Attempt::Loaded,
                Err(_) if is_new_attempt => Attempt::Refused,
                Err(_) => Attempt::StillRefused,
            });
            if let Some(error) = loaded.err().filter(|_| is_new_attempt) {
                let files = self.name;
                tracing::error!(
                    event = "reload_failed",
                    files,
                    error,
                    "the previous files stay in use: correct the new ones"
                );
            }
        }
        self
    }
}
