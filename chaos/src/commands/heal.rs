//! The `heal` command: cleans up after runs whose tool and watchdog were both killed.
//!
//! It undoes changes to this machine and, with the commands of a given cluster file, to external
//! nodes.

use std::path::{Path, PathBuf};

use anyhow::Context;
use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_history::folder::DRILLS;
use stampede_chaos_host::limits::ORPHAN_WAIT;
use stampede_chaos_host::undo::{self, ConfirmedCommands, Healed};
use stampede_chaos_util::say;

/// Cleans up one run, or every run in a folder. Runs in progress are skipped, and a failure on one
/// run does not stop the others. Only `confirmed` commands are executed.
///
/// # Errors
/// The folder is not there, or cannot be read.
pub fn heal_and_print(folder: &Path, confirmed: &ConfirmedCommands) -> anyhow::Result<Exit> {
    let mut is_clean = true;
    let mut active_runs = 0;
    for run in runs(folder)? {
        let name = run.display();
        let healed = match heal_if_idle(&run, confirmed) {
            Ok(Some(healed)) => healed,
            Ok(None) => {
                say!("at work  {name}");
                active_runs += 1;
                continue;
            }
            Err(error) => Healed { left: vec![format!("{error:#}")], ..Healed::default() },
        };
        healed.undone.iter().for_each(|undone| say!("healed   {name}: {undone}"));
        healed.left.iter().for_each(|left| say!("LEFT     {name}: {left}"));
        is_clean &= healed.left.is_empty();
    }
    let (exit, summary) = match (is_clean, active_runs) {
        (false, _) => (Exit::Residue, "something is left behind: see above"),
        (true, 0) => (Exit::Held, "nothing is left behind"),
        (true, _) => (
            Exit::Inconclusive,
            "runs in progress were skipped; they may still leave something behind",
        ),
    };
    say!("{summary}");
    Ok(exit)
}

/// Returns `None` if the run is still in progress.
fn heal_if_idle(run: &Path, confirmed: &ConfirmedCommands) -> anyhow::Result<Option<Healed>> {
    if undo::is_run_active(run)? {
        Ok(None)
    } else {
        undo::heal(run, ORPHAN_WAIT, confirmed).map(Some)
    }
}

/// Finds the runs: the folder itself, its children, and the trials of a `shrink` in it. The default
/// folder may be missing if nothing was ever run.
fn runs(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if undo::has_journal(folder) {
        return Ok(vec![folder.to_owned()]);
    }
    if folder == Path::new(DRILLS) && !folder.exists() {
        return Ok(Vec::new());
    }
    let mut runs = Vec::new();
    for path in entries(folder)? {
        let may_hold_runs = !undo::has_journal(&path) && path.is_dir();
        runs.extend(if may_hold_runs { entries(&path)? } else { vec![path] });
    }
    runs.retain(|run| undo::has_journal(run));
    runs.sort();
    Ok(runs)
}

fn entries(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let reading = || format!("reading {}", folder.display());
    let entries = std::fs::read_dir(folder).with_context(reading)?;
    entries.map(|entry| Ok(entry.with_context(reading)?.path())).collect()
}

#[cfg(test)]
mod tests {
    use stampede_chaos_host::undo::{Journal, Undo};

    use super::*;

    #[test]
    fn heal_finds_every_run_and_skips_active_ones() {
        let folder = tempfile::tempdir().unwrap();
        for run in ["one", "two"] {
            std::fs::create_dir(folder.path().join(run)).unwrap();
            let journal = Journal::create(&folder.path().join(run)).unwrap();
            journal.will(&Undo::Unmount { at: folder.path().join(run).join("disk") }).unwrap();
        }
        let of_a_shrink = folder.path().join("shrink/001-1");
        std::fs::create_dir_all(&of_a_shrink).unwrap();
        let _journal = Journal::create(&of_a_shrink).unwrap();
        assert_eq!(runs(folder.path()).unwrap().len(), 3);
        assert_eq!(runs(&folder.path().join("one")).unwrap(), [folder.path().join("one")]);
        assert!(
            runs(&folder.path().join("none")).is_err(),
            "a mistyped name is not a clean machine"
        );
        assert_eq!(
            heal_and_print(folder.path(), &ConfirmedCommands::default()).unwrap(),
            Exit::Inconclusive,
            "this process is at work on them"
        );
        std::fs::write(folder.path().join("one/undo.jsonl"), "no line of a journal\n").unwrap();
        assert_eq!(
            heal_and_print(folder.path(), &ConfirmedCommands::default()).unwrap(),
            Exit::Residue,
            "a corrupt journal may hide leftovers"
        );
    }
}
