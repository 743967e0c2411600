//! Link faults of an external cluster. Each directed link has the commands `cut` and `heal`, and
//! `impair` and `restore`.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use stampede_chaos_host::limits::COMMAND_DEADLINE;
use stampede_chaos_host::undo::UndoCommand;
use stampede_chaos_network::switch::sidecar::to_netem;
use stampede_chaos_network::{Direction, Impairment};

use super::commands::Runner;
use super::file::{NETEM, SECONDS, UndoableCommand};

pub(crate) type LinkCommands = BTreeMap<Direction, UndoableCommand>;

pub struct Links {
    runner: Runner,
    /// `cut`, and `heal` to undo it.
    cuts: LinkCommands,
    /// `impair`, and `restore` to undo it.
    impairments: LinkCommands,
    /// The undo command of each link that has a fault.
    faulty: Mutex<BTreeMap<Direction, UndoCommand>>,
}

impl Links {
    pub(crate) fn new(runner: Runner, cuts: LinkCommands, impairments: LinkCommands) -> Self {
        Self { runner, cuts, impairments, faulty: Mutex::default() }
    }

    /// Cuts the links that are not cut yet, concurrently.
    ///
    /// # Errors
    /// A command failed.
    pub async fn cut(&self, directions: &[Direction]) -> anyhow::Result<()> {
        self.inject(&self.cuts, directions, String::clone).await
    }

    /// Impairs links concurrently. `lasts` is the duration of the fault, counted from the end of
    /// the last command.
    pub async fn impair(
        &self,
        directions: &[Direction],
        impairment: &Impairment,
        lasts: Duration,
    ) -> anyhow::Result<()> {
        let netem = to_netem(impairment);
        let seconds = (lasts + COMMAND_DEADLINE).as_secs().to_string();
        self.inject(&self.impairments, directions, |word| {
            word.replace(NETEM, &netem).replace(SECONDS, &seconds)
        })
        .await
    }

    async fn inject(
        &self,
        link_commands: &LinkCommands,
        directions: &[Direction],
        fill: impl Fn(&String) -> String,
    ) -> anyhow::Result<()> {
        let mut commands = Vec::new();
        for direction in directions {
            let (line, undo) = link_commands
                .get(direction)
                .context("the cluster file has no commands for this fault of a link")?;
            if self.faulty.lock().insert(*direction, undo.clone()).is_none() {
                commands.push((line.iter().map(&fill).collect::<Vec<_>>(), undo));
            }
        }
        try_join_all(commands.iter().map(|(line, undo)| self.runner.run_with_undo(line, undo)))
            .await
            .map(drop)
    }

    /// Heals every link that is cut or impaired.
    ///
    /// # Errors
    /// A command failed.
    pub async fn join(&self) -> anyhow::Result<()> {
        let faulty = std::mem::take(&mut *self.faulty.lock());
        try_join_all(faulty.values().map(|undo| self.runner.undo(undo))).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_host::undo::{Journal, pending};

    use super::*;

    #[tokio::test]
    async fn link_is_cut_once_and_all_cuts_are_healed() {
        let folder = tempfile::tempdir().unwrap();
        let said = folder.path().join("said");
        let says = |word: String| {
            vec!["sh".to_owned(), "-c".to_owned(), format!("echo {word} >> {}", said.display())]
        };
        let command = |(from, to)| {
            let recall = UndoCommand {
                what: format!("the cut from {from} to {to}"),
                command: says(format!("join {from} {to}")),
            };
            ((from, to), (says(format!("cut {from} {to}")), recall))
        };
        let runner = Runner::new(folder.path(), Journal::create(folder.path()).unwrap());
        let links = Links::new(runner, [(1, 2), (2, 1)].map(command).into(), LinkCommands::new());
        links.cut(&[(1, 2)]).await.unwrap();
        links.cut(&[(1, 2), (2, 1)]).await.unwrap();
        assert_eq!(pending(folder.path()).unwrap().len(), 2);
        assert!(links.cut(&[(1, 3)]).await.is_err(), "the file has no command for it");
        let links_said = || {
            let mut lines: Vec<String> =
                std::fs::read_to_string(&said).unwrap().lines().map(str::to_owned).collect();
            lines.sort();
            lines
        };
        assert_eq!(links_said(), ["cut 1 2", "cut 2 1"]);
        links.join().await.unwrap();
        assert_eq!(links_said(), ["cut 1 2", "cut 2 1", "join 1 2", "join 2 1"]);
        assert!(pending(folder.path()).unwrap().is_empty());
    }
}
