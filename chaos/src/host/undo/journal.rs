//! The undo journal of a run: `undo.jsonl` in its folder.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::Undo;
use super::process::{ProcessIdentity, is_running};

const FILE: &str = "undo.jsonl";

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Line {
    /// First line: the tool process that owns the run.
    Tool(ProcessIdentity),
    Will(Undo),
    Done(Undo),
}

/// Handle to the journal. Clones are cheap and write to the same file.
#[derive(Clone)]
pub struct Journal(Arc<Mutex<Written>>);

struct Written {
    file: File,
    /// Length of the complete lines on disk, in bytes.
    complete_bytes: u64,
}

impl Journal {
    /// # Errors
    /// The journal cannot be created, or already exists.
    pub fn create(folder: &Path) -> io::Result<Self> {
        let file = File::options().append(true).create_new(true).open(folder.join(FILE))?;
        let journal = Self(Arc::new(Mutex::new(Written { file, complete_bytes: 0 })));
        journal.write(&Line::Tool(ProcessIdentity::of(std::process::id())?))?;
        Ok(journal)
    }

    /// Durably records how to undo a change. Call it before making the change.
    ///
    /// # Errors
    /// The record is not durable, so the change must not be made.
    pub fn will(&self, undo: &Undo) -> io::Result<()> {
        self.write(&Line::Will(undo.clone()))
    }

    /// Records that a change has been undone.
    ///
    /// # Errors
    /// The record cannot be written. The change may then be undone again, which is harmless.
    pub fn done(&self, undo: &Undo) -> io::Result<()> {
        self.write(&Line::Done(undo.clone()))
    }

    /// Opens an existing journal for appending after its last complete line.
    fn open(folder: &Path) -> io::Result<Self> {
        let path = folder.join(FILE);
        let complete_bytes = complete_lines(&std::fs::read(&path)?).len() as u64;
        let file = File::options().append(true).open(path)?;
        Ok(Self(Arc::new(Mutex::new(Written { file, complete_bytes }))))
    }

    fn write(&self, line: &Line) -> io::Result<()> {
        let mut text = serde_json::to_string(line)?;
        text.push('\n');
        let mut guard = self.0.lock();
        let Written { file, complete_bytes } = &mut *guard;
        // A failed write, such as on a full disk, may have left a partial line. Remove it, or it
        // would corrupt the new line.
        file.set_len(*complete_bytes)?;
        file.write_all(text.as_bytes())?;
        file.sync_data()?;
        *complete_bytes += text.len() as u64;
        Ok(())
    }
}

/// The contents of a journal; empty if there is none.
#[derive(Default)]
struct Lines {
    read: Vec<Line>,
    /// Lines that cannot be parsed. They do not affect the others.
    unreadable: Vec<String>,
}

fn lines(folder: &Path) -> anyhow::Result<Lines> {
    let path = folder.join(FILE);
    let bytes = match std::fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Lines::default()),
        Err(error) => return Err(error).with_context(|| format!("reading {}", path.display())),
    };
    let mut lines = Lines::default();
    for line in complete_lines(&bytes).split(|byte| *byte == b'\n').filter(|line| !line.is_empty())
    {
        match serde_json::from_slice(line) {
            Ok(line) => lines.read.push(line),
            Err(error) => {
                lines.unreadable.push(format!(
                    "{}: {error}: {}",
                    path.display(),
                    String::from_utf8_lossy(line)
                ));
            }
        }
    }
    Ok(lines)
}

/// Drops a trailing partial line: the tool had not started the change that it describes.
fn complete_lines(bytes: &[u8]) -> &[u8] {
    bytes.iter().rposition(|byte| *byte == b'\n').map_or(&[], |end| &bytes[..=end])
}

/// Records a completed undo on behalf of a tool process that has exited.
pub(super) fn record_done(folder: &Path, undo: &Undo) -> anyhow::Result<()> {
    Journal::open(folder).and_then(|journal| journal.done(undo)).context("writing the undo journal")
}

/// Returns whether the folder belongs to a run that has started to change the machine.
#[must_use]
pub fn has_journal(folder: &Path) -> bool {
    folder.join(FILE).is_file()
}

/// Returns the pending undo steps in the order in which they must run. Empty without a journal.
///
/// # Errors
/// The journal cannot be read.
pub fn pending(folder: &Path) -> anyhow::Result<BTreeSet<Undo>> {
    let mut left = BTreeSet::new();
    for line in lines(folder)?.read {
        match line {
            Line::Tool(_) => {}
            Line::Will(undo) => drop(left.insert(undo)),
            Line::Done(undo) => drop(left.remove(&undo)),
        }
    }
    Ok(left)
}

/// Returns the corrupt lines. The undo steps that they described are unknown.
///
/// # Errors
/// The journal cannot be read.
pub(crate) fn unreadable(folder: &Path) -> anyhow::Result<Vec<String>> {
    Ok(lines(folder)?.unreadable)
}

/// Returns whether the tool process that owns this run is still running.
///
/// # Errors
/// The journal cannot be read, or its readable lines do not name the owner.
pub fn is_run_active(folder: &Path) -> anyhow::Result<bool> {
    let lines = lines(folder)?;
    let mut tools = lines
        .read
        .iter()
        .filter_map(|line| if let Line::Tool(tool) = line { Some(tool) } else { None })
        .peekable();
    if tools.peek().is_none() && !lines.unreadable.is_empty() {
        bail!("cannot determine which process owns the run: {}", lines.unreadable.join("; "));
    }
    Ok(tools.any(is_running))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARTIAL_LINE: &[u8] = b"{\"will\":{\"thaw\":";

    fn append(folder: &Path, bytes: &[u8]) {
        File::options().append(true).open(folder.join(FILE)).unwrap().write_all(bytes).unwrap();
    }

    #[test]
    fn partial_line_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let journal = Journal::create(folder.path()).unwrap();
        let undo = Undo::Unmount { at: "/mnt/one".into() };
        journal.will(&undo).unwrap();
        append(folder.path(), PARTIAL_LINE);
        assert_eq!(pending(folder.path()).unwrap(), BTreeSet::from([undo]));
        assert!(is_run_active(folder.path()).unwrap(), "this process made it");
    }

    #[test]
    fn corrupt_line_is_reported_and_others_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let journal = Journal::create(folder.path()).unwrap();
        let undo = |at: &str| Undo::Unmount { at: at.into() };
        journal.will(&undo("/mnt/one")).unwrap();
        let path = folder.path().join(FILE);
        append(folder.path(), b"{\"will\":{\"unm\xff\0\n");
        let more = serde_json::to_string(&Line::Will(undo("/mnt/two"))).unwrap();
        append(folder.path(), format!("{more}\n").as_bytes());
        assert_eq!(
            pending(folder.path()).unwrap(),
            BTreeSet::from([undo("/mnt/one"), undo("/mnt/two")])
        );
        assert_eq!(unreadable(folder.path()).unwrap().len(), 1);
        assert!(is_run_active(folder.path()).unwrap());
        std::fs::write(&path, format!("damaged\n{more}\n")).unwrap();
        assert!(is_run_active(folder.path()).is_err(), "the owner is unknown");
    }

    /// Half a line, as a full disk leaves it.
    #[test]
    fn failed_write_does_not_corrupt_next_line() {
        let folder = tempfile::tempdir().unwrap();
        let journal = Journal::create(folder.path()).unwrap();
        append(folder.path(), PARTIAL_LINE);
        let undo = Undo::Unmount { at: "/mnt/one".into() };
        journal.will(&undo).unwrap();
        assert_eq!(pending(folder.path()).unwrap(), BTreeSet::from([undo]));
        assert_eq!(unreadable(folder.path()).unwrap(), Vec::<String>::new());
    }

    #[test]
    fn folder_without_journal_has_nothing_to_undo() {
        let folder = tempfile::tempdir().unwrap();
        assert!(
            pending(folder.path()).unwrap().is_empty() && !is_run_active(folder.path()).unwrap()
        );
    }
}
