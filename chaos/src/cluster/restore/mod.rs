//! Backup, restore and recovery, made with the operator's commands.
//!
//! The new cluster reuses the nodes' configuration files, so it has the old ids, and clients reach
//! it at the old addresses. It gets a backup target of its own.

mod spare;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Output;

use anyhow::{Context, ensure};
use serde::Deserialize;
use stampede_chaos_client::limits::FORM_DEADLINE;
use stampede_chaos_history::Announcement;
use stampede_chaos_history::restore::{GapBasis, RecoveryStep};
use stampede_chaos_scenario::{DisasterKind, Scenario, merge};
use stampede_chaos_util::slowdown::scaled;
use toml::Table;

use super::config::{self, SURVIVOR, TARGET, text};
use super::member_commands::{run_to_end, stdout_of_success, tls_arguments};
use super::{Cluster, Node};
use crate::limits;

pub(crate) use spare::Spare;

/// The folder of a target's audit segments.
const ARCHIVE: &str = "audit";

/// A folder beside those of the nodes, which stands for a volume with a backup target.
#[derive(Debug, Clone, Copy)]
pub enum Storage {
    /// The old cluster's volume, at the path that its nodes are configured with.
    Old,
    /// The old cluster's volume, after it was moved out of the nodes' reach.
    CutOff,
    /// Whatever the old nodes wrote at the configured path while the volume was cut off.
    MountPoint,
    /// The new cluster's volume.
    New,
    /// The volume of a cluster that is restored on the spare nodes.
    Spare,
}

impl Storage {
    fn within(self, nodes: &Path) -> PathBuf {
        nodes.join(match self {
            Self::Old => "backups",
            Self::CutOff => "backups-cut-off",
            Self::MountPoint => "backups-mount-point",
            Self::New => "backups-new",
            Self::Spare => "backups-spare",
        })
    }

    /// Creates the backup target on this volume, and returns the `backup.target` setting.
    fn create(self, nodes: &Path) -> anyhow::Result<Table> {
        let target = self.within(nodes).join(TARGET);
        std::fs::create_dir_all(&target)
            .with_context(|| format!("creating {}", target.display()))?;
        let target = text(&target)?;
        Ok(toml::toml! { backup.target = target })
    }
}

/// What a new cluster is made from.
pub enum RestoreSource {
    /// A backup target.
    Backup(PathBuf),
    /// The data directories of stopped nodes.
    Survivors(Vec<PathBuf>),
}

/// The options that the operator passes to a restore, apart from the source.
#[derive(Default)]
pub struct RestoreTerms {
    /// The floor of each series. Without serial leases, the restore retires a series that has no
    /// floor.
    pub floors: BTreeMap<String, u64>,
    pub hold: bool,
    /// The cluster id of an earlier restore that was never started.
    pub unused_restore: Option<String>,
    /// An earlier restore has sold, and its sales are given up on purpose.
    pub discards_later_sales: bool,
}

impl RestoreTerms {
    fn arguments(&self) -> impl Iterator<Item = String> {
        let floors = self.floors.iter().map(|(series, floor)| format!("--floor={series}={floor}"));
        let unused = self.unused_restore.iter().map(|id| format!("--unused-restore={id}"));
        let hold = if self.hold { "--hold" } else { "--no-hold" };
        floors.chain(unused).chain([hold.to_owned()])
    }
}

/// The output of a restore.
pub struct Restored {
    pub announced: Announcement,
    /// The basis of each series' gap.
    pub bases: BTreeMap<String, GapBasis>,
}

impl Restored {
    fn parse(printed: &[u8]) -> anyhow::Result<Self> {
        #[derive(Deserialize)]
        struct Gap {
            series: String,
            basis: GapBasis,
        }
        #[derive(Deserialize)]
        struct Gaps {
            gaps: Vec<Gap>,
        }
        let parse = || {
            let Gaps { gaps } = serde_json::from_slice(printed)?;
            let bases = gaps.into_iter().map(|gap| (gap.series, gap.basis)).collect();
            serde_json::from_slice(printed).map(|announced| Self { announced, bases })
        };
        parse().context("parsing the output of the restore")
    }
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

/// The scenario's settings for each node, with a backup target if it needs one.
pub(crate) fn node_settings(scenario: &Scenario, run: &Path) -> anyhow::Result<Table> {
    let mut settings = scenario.cluster.config.clone();
    let sets = |key: &str| settings.get("backup").is_some_and(|backup| backup.get(key).is_some());
    let needs_target = match &scenario.disaster {
        Some(disaster) => disaster.kind == DisasterKind::LoseAll,
        None => sets("interval") && !sets("target"),
    };
    if needs_target {
        merge(&mut settings, &Storage::Old.create(&run.join("nodes"))?);
    }
    Ok(settings)
}

/// Follows the target's archive from log index `index` up to the first gap, and returns the last
/// index reached. Only the names of the segments are read: `audit/FIRST-LAST-HASH`.
pub fn archived_through(target: &Path, index: u64) -> std::io::Result<u64> {
    let files = match std::fs::read_dir(target.join(ARCHIVE)) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(index),
        files => files?.collect::<Result<Vec<_>, _>>()?,
    };
    let mut segments: Vec<_> =
        files.iter().filter_map(|file| segment_span(file.file_name().to_str()?)).collect();
    segments.sort_unstable();
    let mut end = index;
    for (first, last) in segments {
        if first <= end + 1 {
            end = end.max(last);
        }
    }
    Ok(end)
}

/// Returns `None` for an unfinished upload, which has a suffix after its hash.
fn segment_span(name: &str) -> Option<(u64, u64)> {
    let (first, rest) = name.split_once('-')?;
    let (last, _) =
        rest.split_once('-').filter(|(_, hash)| blake3::Hash::from_hex(hash).is_ok())?;
    Some((first.parse().ok()?, last.parse().ok()?))
}

impl Node {
    /// Runs `backup create` against this node, and returns the backup's log index.
    pub async fn back_up(&self) -> anyhow::Result<u64> {
        let target = self.storage(Storage::Old)?.join(TARGET);
        let printed = self
            .operate(&["backup", "create", text(&target)?, "--admin", &self.address().admin])
            .await?;
        let created: CreatedBackup =
            serde_json::from_slice(&printed).context("parsing the output of `backup create`")?;
        Ok(created.log_index)
    }

    /// Moves the backup target out of all nodes' reach, possibly in the middle of a write. Returns
    /// its new path.
    pub fn cut_off_backups(&self) -> anyhow::Result<PathBuf> {
        let unreachable = self.storage(Storage::CutOff)?;
        std::fs::rename(self.storage(Storage::Old)?, &unreachable)
            .context("moving the backup target")?;
        Ok(unreachable.join(TARGET))
    }

    /// Undoes [`Self::cut_off_backups`], and returns the target's path. As with a mount, anything
    /// that the nodes wrote at that path meanwhile is hidden.
    pub fn reconnect_backups(&self) -> anyhow::Result<PathBuf> {
        let reachable = self.storage(Storage::Old)?;
        if reachable.exists() {
            std::fs::rename(&reachable, self.storage(Storage::MountPoint)?)
                .context("hiding the mount point's contents")?;
        }
        std::fs::rename(self.storage(Storage::CutOff)?, &reachable)
            .context("moving the backup target back")?;
        Ok(reachable.join(TARGET))
    }

    /// Gives this node a new backup target, from its next start.
    pub fn use_new_storage(&self, storage: Storage) -> anyhow::Result<()> {
        self.reconfigure(&storage.create(self.nodes_folder()?)?)
    }

    /// Moves the data directory of this stopped node aside, and returns its new path.
    pub fn move_data_aside(&self) -> anyhow::Result<PathBuf> {
        ensure!(
            !self.is_running(),
            "cannot move the data of node {} while it is running",
            self.id()
        );
        let data = self.data()?;
        let aside = self.data()?.with_file_name(SURVIVOR);
        std::fs::rename(data, &aside).with_context(|| format!("moving {}", data.display()))?;
        Ok(aside)
    }

    /// Runs `init` against this node, which was restored.
    pub async fn init_restored(&self) -> anyhow::Result<()> {
        let timeout = format!("{}s", scaled(FORM_DEADLINE).as_secs());
        self.operate(&["init", "--admin", &self.address().admin, "--timeout", &timeout])
            .await
            .map(drop)
    }

    /// Runs `backup restore` into this node's data directory. Returns `None` if it is refused.
    pub async fn restore_unless_refused(&self, target: &Path) -> anyhow::Result<Option<Restored>> {
        let config = text(&self.local()?.files.config)?;
        let arguments =
            ["backup", "restore", text(target)?, "--yes", "--no-hold", "--config", config];
        let (output, shown) = self.run_program(&arguments).await?;
        if output.status.code() == Some(RecoveryStep::REFUSED) {
            return Ok(None);
        }
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success(),
            "`{shown}` failed with {}: {}",
            output.status,
            stderr.trim()
        );
        Restored::parse(&output.stdout).map(Some)
    }

    fn nodes_folder(&self) -> anyhow::Result<&Path> {
        self.local()?.files.directory.parent().context("the node's folder has no parent")
    }

    fn storage(&self, storage: Storage) -> anyhow::Result<PathBuf> {
        Ok(storage.within(self.nodes_folder()?))
    }

    fn settings(&self) -> anyhow::Result<Table> {
        config::read(&self.local()?.files.config)
    }

    /// Merges `changes` into the node's configuration file.
    fn reconfigure(&self, changes: &Table) -> anyhow::Result<()> {
        let mut settings = self.settings()?;
        merge(&mut settings, changes);
        self.write_settings(&settings)
    }

    /// Gives the node a second serial key from its next start on.
    pub fn add_serial_key(&self, seed: u64) -> anyhow::Result<()> {
        let path = self.local()?.files.directory.join("serial-2.key");
        std::fs::write(&path, config::serial_key(seed))
            .with_context(|| format!("writing {}", path.display()))?;
        let path = path.display().to_string();
        self.reconfigure(&toml::toml! { serials.more_key_files = [path] })
    }

    fn write_settings(&self, settings: &Table) -> anyhow::Result<()> {
        let path = &self.local()?.files.config;
        std::fs::write(path, toml::to_string_pretty(settings)?)
            .with_context(|| format!("writing {}", path.display()))
    }

    /// Runs the node's program with its planted bug, if any, and returns the output.
    async fn operate(&self, arguments: &[&str]) -> anyhow::Result<Vec<u8>> {
        let (output, shown) = self.run_program(arguments).await?;
        stdout_of_success(output, &shown)
    }

    /// Returns the command's output, and the text that names it in error messages.
    async fn run_program(&self, arguments: &[&str]) -> anyhow::Result<(Output, String)> {
        let local = self.local()?;
        let mut command = local.binaries.node_command();
        command.args(arguments).args(["--output", "json"]).current_dir(&local.files.directory);
        command.args(tls_arguments(local.files.admin_tls_dir.as_deref()));
        let shown = format!("stampede {}", arguments.join(" "));
        let deadline = limits::RESTORE_COMMAND_DEADLINE;
        Ok((run_to_end(&mut command, None, &shown, &local.journal, deadline).await?, shown))
    }
}

impl Cluster {
    /// Makes the data directory of a new cluster's first node.
    ///
    /// # Errors
    /// A command failed, or `recover apply` did not keep what `recover plan` had said.
    pub async fn restore(
        &self,
        node: &Node,
        source: &RestoreSource,
        terms: &RestoreTerms,
    ) -> anyhow::Result<Restored> {
        let mut planned = None;
        let mut arguments = match source {
            RestoreSource::Backup(target) => vec!["backup", "restore", text(target)?, "--yes"],
            RestoreSource::Survivors(directories) => {
                let mut from = Vec::new();
                for directory in directories {
                    from.extend(["--from", text(directory)?]);
                }
                let printed = node.operate(&[&["recover", "plan"], &from[..]].concat()).await?;
                let plan: RecoveryPlan = serde_json::from_slice(&printed)
                    .context("parsing the output of `recover plan`")?;
                planned = Some(plan.kept_through);
                [&["recover", "apply", "--confirm", &self.name], &from[..]].concat()
            }
        };
        if terms.discards_later_sales {
            arguments.push("--discard-later-sales");
        }
        let terms: Vec<String> = terms.arguments().collect();
        arguments.extend(terms.iter().map(String::as_str));
        arguments.extend(["--config", text(&node.local()?.files.config)?]);
        let restored = Restored::parse(&node.operate(&arguments).await?)?;
        let kept = restored.announced.kept_through;
        let planned = planned.unwrap_or(kept);
        ensure!(
            kept == planned,
            "`recover apply` kept the log through index {kept}, but `recover plan` said {planned}"
        );
        Ok(restored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archive_ends_at_a_gap_or_an_unfinished_upload() {
        let target = tempfile::tempdir().unwrap();
        let hash = "07".repeat(32);
        assert_eq!(archived_through(target.path(), 12).unwrap(), 12);
        std::fs::create_dir(target.path().join(ARCHIVE)).unwrap();
        for (first, last, suffix) in [(10, 19, ""), (20, 29, ""), (30, 39, "#1"), (40, 49, "")] {
            std::fs::write(
                target.path().join(format!("{ARCHIVE}/{first:020}-{last:020}-{hash}{suffix}")),
                "",
            )
            .unwrap();
        }
        assert_eq!(
            [8, 9, 12, 35].map(|index| archived_through(target.path(), index).unwrap()),
            [8, 29, 29, 35]
        );
    }
}
