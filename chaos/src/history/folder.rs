//! Layout of a run's folder, which holds everything that the checker needs.
//!
//! ```text
//! target/drills/<time>-<scenario>-<seed>/
//!   scenario.toml  run.json  history.bin  log.bin  events.bin  scans/node-<id>.bin  nodes/…
//!   verdict.json   junit.xml  report.html
//!   scans/books-<id>.bin                            (not in a live drill)
//!   scans/read-back-<id>.json                       (only if the cluster settled)
//!   outage.json                                     (only if it did not come back)
//!   restore.json   old-log.bin  old-events.bin      (only after a disaster)
//!   statement.csv                                   (only if notifications can be lost)
//!   uploads.bin    signing.crt                      (only with sealers)
//!   capacity.json                                   (only in a capacity search)
//!   portals.bin                                     (only with portals)
//!   earlier-runs.json                               (only in a live drill)
//! ```

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::live::{EarlierRun, LiveFacts};

/// The default folder for runs, relative to the working directory.
pub const DRILLS: &str = "target/drills";
/// The schema version of `run.json`.
pub const RUN_SCHEMA: u32 = 1;

#[derive(Debug, Clone)]
pub struct RunFolder {
    root: PathBuf,
}

impl RunFolder {
    /// Creates a new folder with its subfolders.
    ///
    /// # Errors
    /// The folder already exists, or cannot be created.
    pub fn create(root: &Path) -> io::Result<Self> {
        if let Some(parent) = root.parent() {
            std::fs::create_dir_all(parent)?;
        }
        std::fs::create_dir(root)?;
        let folder = Self { root: root.to_owned() };
        std::fs::create_dir(folder.scans())?;
        std::fs::create_dir(folder.nodes())?;
        Ok(folder)
    }

    /// # Errors
    /// The folder is not a run's.
    pub fn open(root: &Path) -> io::Result<Self> {
        let folder = Self { root: root.to_owned() };
        if !folder.facts().is_file() {
            let message =
                format!("{} is not the folder of a run: it has no run.json", root.display());
            return Err(io::Error::new(io::ErrorKind::NotFound, message));
        }
        Ok(folder)
    }

    #[must_use]
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// A copy of the scenario as it was run.
    #[must_use]
    pub fn scenario(&self) -> PathBuf {
        self.root.join("scenario.toml")
    }

    /// The file that holds the [`RunFacts`].
    #[must_use]
    pub fn facts(&self) -> PathBuf {
        self.root.join("run.json")
    }

    #[must_use]
    pub fn history(&self) -> PathBuf {
        self.root.join("history.bin")
    }

    /// The committed log, as length-delimited `ExportLogResponse` messages. In a live drill, the
    /// file begins where the drill began. Entries may be repeated, but none may be missing.
    #[must_use]
    pub fn log(&self) -> PathBuf {
        self.root.join("log.bin")
    }

    /// The `WatchLedgerResponse` messages that had events, length-delimited and in order of
    /// arrival.
    #[must_use]
    pub fn events(&self) -> PathBuf {
        self.root.join("events.bin")
    }

    #[must_use]
    pub fn scans(&self) -> PathBuf {
        self.root.join("scans")
    }

    /// Length-delimited `ScanLedgerResponse` of one replica after the drain.
    #[must_use]
    pub fn scan(&self, node: u16) -> PathBuf {
        self.scans().join(format!("node-{node}.bin"))
    }

    /// Length-delimited `GetBooksResponse` of one replica after the drain, if it has books.
    pub fn books(&self, node: u16) -> PathBuf {
        self.scans().join(format!("books-{node}.bin"))
    }

    /// Data directories and logs of the nodes.
    #[must_use]
    pub fn nodes(&self) -> PathBuf {
        self.root.join("nodes")
    }

    #[must_use]
    pub fn verdict(&self) -> PathBuf {
        self.root.join("verdict.json")
    }

    /// The factor by which other programs slowed the run.
    #[must_use]
    pub fn slowdown(&self) -> PathBuf {
        self.root.join("slowdown.json")
    }

    /// The provider's statement, in the form of an export from Midtrans' dashboard.
    #[must_use]
    pub fn statement(&self) -> PathBuf {
        self.root.join("statement.csv")
    }

    /// The output of `stampede recover status` once the recovery from a disaster has finished.
    pub fn recovery_status(&self) -> PathBuf {
        self.root.join("recovery-status.json")
    }

    /// Length-delimited [`super::wire::uploads::Entry`]: the requests to the sealers.
    pub fn uploads(&self) -> PathBuf {
        self.root.join("uploads.bin")
    }

    /// Length-delimited [`super::wire::portals::Entry`]: quotas, feeds and webhooks.
    pub fn portals(&self) -> PathBuf {
        self.root.join("portals.bin")
    }

    /// The certificate chain with which the sealers sign.
    pub fn signing_certificate(&self) -> PathBuf {
        self.root.join("signing.crt")
    }

    /// Scratch space of the checker.
    #[must_use]
    pub fn scratch(&self) -> PathBuf {
        self.root.join("judging")
    }

    #[must_use]
    pub fn junit(&self) -> PathBuf {
        self.root.join("junit.xml")
    }

    #[must_use]
    pub fn report(&self) -> PathBuf {
        self.root.join("report.html")
    }
}

/// `run.json`: the settings and facts of a run that the checker needs besides the history.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct RunFacts {
    pub schema: u32,
    pub scenario: String,
    pub seed: u64,
    /// The members of the cluster that the run used. Each must be scanned.
    pub nodes: Vec<u16>,
    /// The other members, which were down before the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent_nodes: Vec<u16>,
    /// 64 hexadecimal digits: the key that the nodes make serial codes with, which they derive
    /// from their serial key.
    /// In a live drill it is the public key of drill ledgers.
    pub serial_key: String,
    /// Absent unless the run had a ledger of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub live: Option<LiveFacts>,
    #[serde(default)]
    pub bounds: Bounds,
    /// Faults that must take effect for the run to be conclusive.
    #[serde(default)]
    pub required_faults: Vec<RequiredFault>,
    /// A write through REST must be acknowledged for the run to be conclusive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub requires_rest: bool,
    /// The scenario sets `repair.distrust_restarts`, so even an earlier release must report every
    /// old copy of a disk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub distrusts_restarts: bool,
    /// The failures of 2024 whose conditions the run must provoke. Empty in runs of older versions.
    #[serde(default)]
    pub provoked: Vec<String>,
    /// For each node, the number of shed calls that carried payments. It comes from a metric, so it
    /// covers only the time since the node's last start. Empty if the metrics were not collected.
    #[serde(default)]
    pub payments_shed: BTreeMap<u16, u64>,
    /// Unplanned problems, such as a node that exited by itself. A run with any cannot pass.
    #[serde(default)]
    pub problems: Vec<String>,
    /// Wall-clock time in milliseconds since 1970. 0 in runs of older versions.
    #[serde(default)]
    pub started_at_ms: u64,
    /// The tool's exit code. It is absent during the run, and stays absent if the tool was killed
    /// or failed.
    #[serde(default)]
    pub exit: Option<u8>,
    /// The reason why the run ended early: a guard, a signal or an error of the tool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_by: Option<String>,
    /// The command that repeats this run.
    #[serde(default)]
    pub command: String,
    /// The version, revision and other build details of the tool and of the nodes' program, by
    /// name.
    #[serde(default)]
    pub versions: BTreeMap<String, String>,
    /// Absent if the scenario fixed its rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sizing: Option<Sizing>,
    /// Absent unless the scenario has a bulk load.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bulk: Option<BulkFacts>,
    /// Each run of `stampede reconcile --apply`. Absent unless the scenario can lose notifications.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reconciliations: Option<Vec<ReconcileRun>>,
    /// The minimum count of each kind of refund and mishap that makes V30 conclusive. Empty unless
    /// the nodes pay refunds.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub required_refunds: BTreeMap<String, u64>,
    /// The minimum count of each use case and mishap that makes V31 conclusive. Empty unless the
    /// run has sealers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub required_documents: BTreeMap<String, u64>,
    /// The settings that V32 and V33 need, such as the size of a flood, and the minimum counts that
    /// make these checks conclusive. Empty unless the run has portals.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub required_portals: BTreeMap<String, u64>,
    /// The plan that the seed produced. It is kept for readers and for shrinking. The checker
    /// reads the settings of a surge from it.
    #[serde(default)]
    pub plan: serde_json::Value,
}

/// What a bulk load must achieve (V28).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BulkFacts {
    /// The code of the series that only the bulk load's orders use.
    pub series: String,
    pub orders: u64,
    pub within_ms: u64,
}

/// One run of `stampede reconcile --apply`. Nothing else writes payments while it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconcileRun {
    /// The highest applied log index before the command started.
    pub after_index: u64,
    /// The highest applied log index after the command ended.
    pub through_index: u64,
    /// The command's exit code. Absent if the command did not exit by itself.
    pub exit: Option<i32>,
}

impl ReconcileRun {
    /// The exit code with which the command reports that the statement and the ledger still differ.
    pub const DIFFERS: i32 = 12;

    /// Whether the command processed the whole statement.
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        matches!(self.exit, Some(0 | Self::DIFFERS))
    }

    /// Whether the entry at `log_index` was written while the command ran.
    #[must_use]
    pub const fn wrote(&self, log_index: u64) -> bool {
        self.after_index < log_index && log_index <= self.through_index
    }
}

/// How the load was scaled to the cluster's measured capacity. All rates are orders a second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sizing {
    /// What the cluster issued during the capacity probe.
    pub capacity_per_s: u32,
    /// The mean rate of arrivals in this run.
    pub orders_per_s: u32,
    /// The scenario's upper limit, `traffic.orders`.
    pub orders_per_s_max: u32,
}

impl fmt::Display for Sizing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { capacity_per_s, orders_per_s, orders_per_s_max } = *self;
        let percent = (f64::from(orders_per_s) * 100.0 / f64::from(capacity_per_s.max(1))).round();
        write!(
            f,
            "{orders_per_s} orders/s on average, {percent} % of the measured capacity of \
             {capacity_per_s} orders/s"
        )?;
        write!(f, " (the scenario allows up to {orders_per_s_max})")
    }
}

impl RunFacts {
    /// Replaces the file by renaming, so a crash of the tool leaves either the old or the new one.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, folder: &RunFolder) -> io::Result<()> {
        let text = serde_json::to_string_pretty(self).map_err(io::Error::other)?;
        let unfinished = folder.facts().with_extension("unfinished");
        let mut file = File::create(&unfinished)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        std::fs::rename(unfinished, folder.facts())
    }

    /// # Errors
    /// The file cannot be read, is damaged, or was written by a newer tool.
    pub fn read(folder: &RunFolder) -> io::Result<Self> {
        let mut facts: Self = serde_json::from_str(&std::fs::read_to_string(folder.facts())?)
            .map_err(io::Error::other)?;
        if facts.schema > RUN_SCHEMA {
            let message =
                format!("run.json has schema {}, this tool reads up to {RUN_SCHEMA}", facts.schema);
            return Err(io::Error::new(io::ErrorKind::Unsupported, message));
        }
        facts.rename_planned_faults();
        Ok(facts)
    }

    /// Records the tool's exit code.
    ///
    /// # Errors
    /// As [`Self::read`] and [`Self::write`].
    pub fn note_exit(folder: &RunFolder, exit: u8) -> io::Result<()> {
        Self { exit: Some(exit), ..Self::read(folder)? }.write(folder)
    }

    /// How many nodes make a majority.
    #[must_use]
    pub fn majority(&self) -> usize {
        (self.nodes.len() + self.absent_nodes.len()) / 2 + 1
    }
}

/// Time bounds of V12, V14 and V15, from the scenario.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bounds {
    /// From a healthy majority to the first acknowledged write.
    pub first_success_ms: u64,
    /// The time allowed from a healthy majority until the p99 latency of a one-second window is
    /// back at the baseline.
    pub p99_recovery_ms: u64,
    /// Latency is back at the baseline if it is at most this multiple of the warm-up's 99th
    /// percentile.
    pub p99_factor: f64,
    /// Latency below this value always counts as back at the baseline.
    pub p99_floor_ms: u64,
    /// Latency is back only if it stays normal while the fault lasts, for the calls to every node.
    /// `false` in runs of 0.6.0 and earlier, which keep their verdicts.
    #[serde(default)]
    pub p99_must_stay: bool,
    /// The limit on the p99 latency during each fault, and over all of the traffic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub p99_ms: Option<u64>,
    /// From the heal until every unknown outcome is resolved.
    pub known_within_ms: u64,
    /// The time allowed after the last fault until service is as good as it was before the faults.
    /// `None` if the scenario has no such bound.
    #[serde(default)]
    pub whole_again_ms: Option<u64>,
    /// The required goodput during the surge, as a share of the run's best rate. `None` if there is
    /// no surge.
    #[serde(default)]
    pub goodput_share: Option<f64>,
    /// The allowed relative growth of a node's footprint (V23). `None` if it is not checked.
    #[serde(default)]
    pub growth_share: Option<f64>,
    /// The limit on a node's resident memory (V23).
    #[serde(default)]
    pub memory_bytes: Option<u64>,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            first_success_ms: 5_000,
            p99_recovery_ms: 10_000,
            p99_factor: 3.0,
            p99_floor_ms: 250,
            p99_must_stay: true,
            p99_ms: None,
            known_within_ms: 30_000,
            whole_again_ms: None,
            goodput_share: None,
            growth_share: None,
            memory_bytes: None,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequiredFault {
    /// The fault's name, as in [`super::FaultEvent::kind`]. If there are `rounds`, this is the text
    /// of their condition instead.
    pub kind: String,
    pub at_least: u32,
    /// The role that the target must have had when the fault fired ([`super::NodeRole::name`]).
    /// Empty means any role.
    #[serde(default)]
    pub role: String,
    /// For each round in which the condition may become true, the numbers of its faults. A round
    /// counts only if all of them took effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rounds: Vec<Vec<u32>>,
}

impl EarlierRun {
    fn path(folder: &RunFolder) -> PathBuf {
        folder.root().join("earlier-runs.json")
    }

    /// # Errors
    /// The file cannot be written.
    pub fn write_all(runs: &[Self], folder: &RunFolder) -> io::Result<()> {
        std::fs::write(Self::path(folder), serde_json::to_string_pretty(runs)?)
    }

    /// # Errors
    /// The file is missing or damaged.
    pub fn read_all(folder: &RunFolder) -> io::Result<Vec<Self>> {
        Ok(serde_json::from_slice(&std::fs::read(Self::path(folder))?)?)
    }
}
