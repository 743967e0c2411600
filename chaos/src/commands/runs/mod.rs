//! The commands that read earlier runs from their folders: `show`, `list` and `diff`.
//!
//! They never check a run; `run::recheck` does. A run without a verdict is shown as such.

pub mod diff;
mod facts;
pub mod list;
mod sample;
pub mod show;
mod table;

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, bail, ensure};
use stampede_chaos_checks::verdict::{Exit, VERDICT_SCHEMA, Verdict};
use stampede_chaos_history::folder::DRILLS;
use stampede_chaos_history::{RunFacts, RunFolder};
use stampede_chaos_report::summary::Summary;

/// Output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    Table,
    Json,
}

/// A run, as read from its folder.
#[derive(Debug)]
pub struct PastRun {
    pub folder: RunFolder,
    pub facts: RunFacts,
    /// `None` if the run was never checked.
    pub verdict: Option<Verdict>,
}

/// Finds a run by its path, or by its name in `target/drills`.
///
/// # Errors
/// The folder does not exist, or is not a run's.
pub fn find(run: &Path) -> anyhow::Result<RunFolder> {
    let by_name = Path::new(DRILLS).join(run);
    let root = [run.to_owned(), by_name.clone()].into_iter().find(|path| path.exists());
    let Some(root) = root else {
        bail!("run not found: neither {} nor {} exists", run.display(), by_name.display())
    };
    Ok(RunFolder::open(&root)?)
}

/// The newest run in `target/drills`.
///
/// # Errors
/// There is none.
pub fn newest() -> anyhow::Result<RunFolder> {
    let (runs, _) = list::read(Path::new(DRILLS))?;
    let newest = runs
        .into_iter()
        .next()
        .with_context(|| format!("no runs in {DRILLS}; pass the path of a run's folder"))?;
    Ok(newest.folder)
}

impl PastRun {
    /// # Errors
    /// A file is corrupt, or was written by a newer version.
    pub fn read(folder: RunFolder) -> anyhow::Result<Self> {
        let facts = RunFacts::read(&folder)
            .with_context(|| format!("reading {}", folder.facts().display()))?;
        let verdict = read_verdict(&folder.verdict()).with_context(|| {
            let verdict = folder.verdict();
            let root = folder.root().display();
            format!(
                "reading {} (`stampede-chaos recheck {root}` writes it again)",
                verdict.display()
            )
        })?;
        Ok(Self { folder, facts, verdict })
    }

    /// The name of the run's folder.
    #[must_use]
    pub fn name(&self) -> String {
        let root = self.folder.root();
        root.file_name()
            .map_or_else(|| root.display().to_string(), |name| name.to_string_lossy().into_owned())
    }

    fn summary(&self) -> Option<Summary<'_>> {
        self.verdict.as_ref().map(Summary::of)
    }

    /// The ruling, which distinguishes a run in which only objectives failed.
    fn headline(&self) -> String {
        self.summary().map_or_else(|| "not judged".to_owned(), |summary| summary.headline)
    }

    /// The exit code with its meaning, or `-` if none was recorded.
    #[must_use]
    pub fn exit(&self) -> String {
        match self.facts.exit {
            None => "-".into(),
            Some(code) => match Exit::of(code) {
                Some(exit) => format!("{code} ({})", exit.meaning()),
                None => code.to_string(),
            },
        }
    }
}

fn read_verdict(path: &PathBuf) -> anyhow::Result<Option<Verdict>> {
    let text = match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    let verdict: Verdict = serde_json::from_str(&text)?;
    ensure!(
        verdict.schema <= VERDICT_SCHEMA,
        "verdict.json has schema {}, but this tool reads only up to {VERDICT_SCHEMA}; use a newer \
         stampede-chaos",
        verdict.schema
    );
    Ok(Some(verdict))
}
