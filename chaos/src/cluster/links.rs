//! Partitions of an external cluster: a `cut` and a `heal` command for each directed link.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context;
use futures_util::future::try_join_all;
use parking_lot::{Mutex, MutexGuard};

use super::commands::Runner;
use super::file::UndoableCommand;
use crate::host::network::Direction;

pub struct Links {
    runner: Runner,
    /// `cut`, and `heal` to undo it.
    commands: BTreeMap<Direction, UndoableCommand>,
    cut: Mutex<BTreeSet<Direction>>,
}

impl Links {
    pub(super) fn new(runner: Runner, commands: BTreeMap<Direction, UndoableCommand>) -> Self {
        Self { runner, commands, cut: Mutex::default() }
    }

    /// Cuts the links that are not cut yet, concurrently.
    ///
    /// # Errors
    /// A command failed.
    pub async fn cut(&self, directions: &[Direction]) -> anyhow::Result<()> {
        let commands = directions.iter().map(|direction| anyhow::Ok((*direction, self.commands_for(*direction)?)));
        let mut commands = commands.collect::<anyhow::Result<Vec<_>>>()?;
        commands.retain(|(direction, _)| self.cut_links().insert(*direction));
        try_join_all(commands.into_iter().map(|(_, (cut, heal))| self.runner.run_with_undo(cut, heal))).await.map(drop)
    }

    /// Heals every link that is cut.
    ///
    /// # Errors
    /// A command failed.
    pub async fn join(&self) -> anyhow::Result<()> {
        let cut = std::mem::take(&mut *self.cut_links());
        try_join_all(cut.into_iter().map(|direction| async move {
            let (_, heal) = self.commands_for(direction)?;
            self.runner.undo(heal).await
        }))
        .await
        .map(drop)
    }

    fn commands_for(&self, direction: Direction) -> anyhow::Result<&UndoableCommand> {
        self.commands.get(&direction).context("the cluster file has no commands for cut and heal")
    }

    fn cut_links(&self) -> MutexGuard<'_, BTreeSet<Direction>> {
        self.cut.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::undo::{Journal, UndoCommand, pending};

    #[tokio::test]
    async fn link_is_cut_once_and_all_cuts_are_healed() {
        let folder = tempfile::tempdir().unwrap();
        let said = folder.path().join("said");
        let says = |word: String| vec!["sh".to_owned(), "-c".to_owned(), format!("echo {word} >> {}", said.display())];
        let command = |(from, to)| {
            let recall =
                UndoCommand { what: format!("the cut from {from} to {to}"), command: says(format!("join {from} {to}")) };
            ((from, to), (says(format!("cut {from} {to}")), recall))
        };
        let journal = Journal::create(folder.path()).unwrap();
        let runner = Runner { output_path: folder.path().join("commands.log"), journal };
        let links = Links::new(runner, [(1, 2), (2, 1)].map(command).into());
        links.cut(&[(1, 2)]).await.unwrap();
        links.cut(&[(1, 2), (2, 1)]).await.unwrap();
        assert_eq!(pending(folder.path()).unwrap().len(), 2);
        assert!(links.cut(&[(1, 3)]).await.is_err(), "the file has no command for it");
        let links_said = || {
            let mut lines: Vec<String> = std::fs::read_to_string(&said).unwrap().lines().map(str::to_owned).collect();
            lines.sort();
            lines
        };
        assert_eq!(links_said(), ["cut 1 2", "cut 2 1"]);
        links.join().await.unwrap();
        assert_eq!(links_said(), ["cut 1 2", "cut 2 1", "join 1 2", "join 2 1"]);
        assert!(pending(folder.path()).unwrap().is_empty());
    }
}
