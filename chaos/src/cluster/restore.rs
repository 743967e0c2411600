//! Backup, restore and recovery, made with the operator's commands.
//!
//! The new cluster reuses the nodes' configuration files, so it has the old ids and addresses.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use serde::Deserialize;
use toml::Table;

use super::member_commands::{run_command, tls_arguments};
use super::{Cluster, Node};
use crate::history::Announcement;
use crate::limits;
use crate::scenario::{DisasterKind, Scenario, merge};

/// The name of the backup target in its storage folder.
pub(super) const TARGET: &str = "target";
/// The folder of a target's audit segments.
const ARCHIVE: &str = "audit";
/// The name of a survivor's data directory once it is moved aside.
pub(super) const SURVIVOR: &str = "survivor";
/// The storage folder, next to the nodes' folders, while they can reach it and afterwards.
const REACHABLE: &str = "backups";
const UNREACHABLE: &str = "backups-cut-off";

/// What a new cluster is made from.
pub(crate) enum RestoreSource {
    /// A backup target.
    Backup(PathBuf),
    /// The data directories of stopped nodes.
    Survivors(Vec<PathBuf>),
}

/// The part of the output of `recover plan` that the tool compares.
#[derive(Deserialize)]
struct RecoveryPlan {
    kept_through: u64,
}

/// The part of the output of `backup create` that the tool uses.
#[derive(Deserialize)]
struct CreatedBackup {
    log_index: u64,
}

/// The scenario's settings for each node, with a backup target if its disaster needs one.
pub(super) fn node_settings(scenario: &Scenario, run: &Path) -> anyhow::Result<Table> {
    let mut settings = scenario.cluster.config.clone();
    if scenario.disaster.as_ref().is_some_and(|disaster| disaster.kind == DisasterKind::LoseAll) {
        let storage = run.join("nodes").join(REACHABLE);
        std::fs::create_dir(&storage).with_context(|| format!("creating {}", storage.display()))?;
        let backup = Table::from_iter([("target".to_owned(), text(&storage.join(TARGET))?.into())]);
        merge(&mut settings, &Table::from_iter([("backup".to_owned(), backup.into())]));
    }
    Ok(settings)
}

fn text(path: &Path) -> anyhow::Result<&str> {
    path.to_str().with_context(|| format!("{} is not valid UTF-8", path.display()))
}

/// The last log index that a target's archive reaches from `index` without a gap, going by the
/// names of its segments: `audit/FIRST-LAST-HASH`.
pub(crate) fn archived_through(target: &Path, index: u64) -> std::io::Result<u64> {
    let files = match std::fs::read_dir(target.join(ARCHIVE)) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(index),
        files => files?.collect::<Result<Vec<_>, _>>()?,
    };
    let mut segments: Vec<_> = files.iter().filter_map(|file| segment_span(file.file_name().to_str()?)).collect();
    segments.sort_unstable();
    Ok(segments.into_iter().fold(index, |end, (first, last)| if first <= end + 1 { end.max(last) } else { end }))
}

/// Returns `None` for an unfinished upload, which has a suffix after its hash.
fn segment_span(name: &str) -> Option<(u64, u64)> {
    let (first, rest) = name.split_once('-')?;
    let (last, _) = rest.split_once('-').filter(|(_, hash)| blake3::Hash::from_hex(hash).is_ok())?;
    Some((first.parse().ok()?, last.parse().ok()?))
}

impl Node {
    /// Runs `backup create` against this node, and returns the backup's log index.
    pub(crate) async fn back_up(&self) -> anyhow::Result<u64> {
        let target = self.storage(REACHABLE)?.join(TARGET);
        let printed = self.operate(&["backup", "create", text(&target)?, "--admin", &self.address().admin]).await?;
        let created: CreatedBackup = serde_json::from_slice(&printed).context("parsing the output of `backup create`")?;
        Ok(created.log_index)
    }

    /// Moves the backup target out of all nodes' reach, possibly in the middle of a write. Returns
    /// its new path.
    pub(crate) fn cut_off_backups(&self) -> anyhow::Result<PathBuf> {
        let unreachable = self.storage(UNREACHABLE)?;
        std::fs::rename(self.storage(REACHABLE)?, &unreachable).context("moving the backup target")?;
        Ok(unreachable.join(TARGET))
    }

    /// Moves the data directory of this stopped node aside, and returns its new path.
    pub(crate) fn move_data_aside(&self) -> anyhow::Result<PathBuf> {
        ensure!(!self.is_running(), "cannot move the data of node {} while it is running", self.id());
        let (data, aside) = (self.data()?, self.data()?.with_file_name(SURVIVOR));
        std::fs::rename(data, &aside).with_context(|| format!("moving {}", data.display()))?;
        Ok(aside)
    }

    /// Runs `init` against this node, which was restored.
    pub(crate) async fn init_restored(&self) -> anyhow::Result<()> {
        let timeout = format!("{}s", limits::FORM_DEADLINE.as_secs());
        self.operate(&["init", "--admin", &self.address().admin, "--timeout", &timeout]).await.map(drop)
    }

    fn storage(&self, name: &str) -> anyhow::Result<PathBuf> {
        Ok(self.local()?.files.directory.with_file_name(name))
    }

    /// Runs the node's program with its planted bug, if any, and returns the output.
    async fn operate(&self, arguments: &[&str]) -> anyhow::Result<Vec<u8>> {
        let local = self.local()?;
        let mut command = local.binaries.node_command();
        command.args(arguments).args(["--output", "json"]).current_dir(&local.files.directory);
        command.args(tls_arguments(local.files.admin_tls_dir.as_deref()));
        let shown = format!("stampede {}", arguments.join(" "));
        run_command(&mut command, &shown, &local.journal, limits::RESTORE_COMMAND_DEADLINE).await
    }
}

impl Cluster {
    /// Makes the data directory of a new cluster's first node. Series without a floor are sealed.
    ///
    /// # Errors
    /// A command failed, or `recover apply` did not keep what `recover plan` had said.
    pub(crate) async fn restore(
        &self,
        node: &Node,
        source: &RestoreSource,
        floors: &BTreeMap<String, u64>,
    ) -> anyhow::Result<Announcement> {
        let mut planned = None;
        let mut arguments = match source {
            RestoreSource::Backup(target) => vec!["backup", "restore", text(target)?],
            RestoreSource::Survivors(directories) => {
                let mut from = Vec::new();
                for directory in directories {
                    from.extend(["--from", text(directory)?]);
                }
                let printed = node.operate(&[&["recover", "plan"], &from[..]].concat()).await?;
                let plan: RecoveryPlan = serde_json::from_slice(&printed).context("parsing the output of `recover plan`")?;
                planned = Some(plan.kept_through);
                [&["recover", "apply", "--confirm", &self.name], &from[..]].concat()
            }
        };
        let floors: Vec<String> = floors.iter().map(|(series, floor)| format!("{series}={floor}")).collect();
        arguments.extend(floors.iter().flat_map(|floor| ["--floor", floor]));
        arguments.extend(["--config", text(&node.local()?.files.config)?]);
        let printed = node.operate(&arguments).await?;
        let announced: Announcement = serde_json::from_slice(&printed).context("parsing the output of the restore")?;
        let (kept, planned) = (announced.kept_through, planned.unwrap_or(announced.kept_through));
        ensure!(kept == planned, "`recover apply` kept the log through index {kept}, but `recover plan` said {planned}");
        Ok(announced)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archive_ends_at_a_gap_or_an_unfinished_upload() {
        let (target, hash) = (tempfile::tempdir().unwrap(), "07".repeat(32));
        assert_eq!(archived_through(target.path(), 12).unwrap(), 12);
        std::fs::create_dir(target.path().join(ARCHIVE)).unwrap();
        for (first, last, suffix) in [(10, 19, ""), (20, 29, ""), (30, 39, "#1"), (40, 49, "")] {
            std::fs::write(target.path().join(format!("{ARCHIVE}/{first:020}-{last:020}-{hash}{suffix}")), "").unwrap();
        }
        assert_eq!([8, 9, 12, 35].map(|index| archived_through(target.path(), index).unwrap()), [8, 29, 29, 35]);
    }
}
