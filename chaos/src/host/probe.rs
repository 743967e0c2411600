//! Sandbox for capability probes: a temporary run folder with an undo journal and a watchdog, so
//! that a probe leaves nothing behind even if its process dies.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail};

use crate::undo::{self, ConfirmedCommands, Journal};
use crate::watchdog::Watchdog;

/// Runs `probe` in a temporary folder below `runs`. `tool` is this program, for the watchdog.
///
/// # Errors
/// The probe failed, or left something behind.
pub(crate) fn within(
    runs: &Path,
    tool: &Path,
    probe: impl FnOnce(&Path, &Journal, &Watchdog) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    std::fs::create_dir_all(runs).with_context(|| format!("creating {}", runs.display()))?;
    let folder = tempfile::Builder::new().prefix("probe-").tempdir_in(runs.canonicalize()?)?;
    let journal = Journal::create(folder.path()).context("creating the undo journal")?;
    let watchdog = Watchdog::start(tool, folder.path(), None).context("starting the watchdog")?;
    let outcome = probe(folder.path(), &journal, &watchdog);
    let healed = undo::heal(folder.path(), Duration::ZERO, &ConfirmedCommands::default())?;
    if !healed.left.is_empty() {
        // Keep the folder, so that `heal` can find it.
        bail!("left behind in {}: {}", folder.keep().display(), healed.left.join("; "));
    }
    outcome
}
