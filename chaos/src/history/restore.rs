//! `restore.json`: what the restore command of a run announced, and what the tool knows besides.
//!
//! A run with a disaster has two clusters. `history.bin` has the calls to both, as they were
//! answered. `log.bin`, `events.bin` and the scans are the new cluster's, from index 0. The log and
//! the events of the old cluster are in files of their own. The calls to a third cluster, in a
//! disaster with a complication, are not in the history: `SpareFacts` has their results.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::RunFolder;
use super::final_state::read_if_present;

/// A third cluster with the same history, which could issue the serials of the other two.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Complication {
    /// A restore is first tried while the old cluster still runs. After the real restore, the old
    /// cluster comes back.
    OldClusterAlive,
    /// The same backup has been restored before, and that cluster was lost too.
    EarlierRestore,
    /// Before the restore, all nodes are started on earlier copies of their disks.
    RevertedDisks,
}

impl Complication {
    /// The third cluster, as reports call it.
    pub const fn cluster(self) -> &'static str {
        match self {
            Self::OldClusterAlive => "the old cluster that returned",
            Self::EarlierRestore => "the cluster of the earlier restore",
            Self::RevertedDisks => "the cluster on reverted disks",
        }
    }
}

/// The output of `stampede backup restore` or `stampede recover apply`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcement {
    pub cluster_id: String,
    pub old_cluster_id: String,
    /// The last log index that is kept of the old history.
    pub kept_through: u64,
    /// The hash of the audit record at `kept_through`, in hexadecimal.
    pub kept_audit_head: String,
    pub restored_at_index: u64,
    pub gaps: Vec<AnnouncedGap>,
}

/// Serial numbers that the new cluster must never issue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnouncedGap {
    pub series: String,
    pub first_number: u64,
    /// Exclusive.
    pub end_number: u64,
    /// The gap reaches the end of its series, so the series is retired.
    pub sealed: bool,
}

impl Announcement {
    /// The gaps of a series that are not empty.
    pub fn gaps_of<'a>(&'a self, series: &'a str) -> impl Iterator<Item = Range<u64>> + 'a {
        let gaps = self.gaps.iter().filter(move |gap| gap.series == series);
        gaps.map(|gap| gap.first_number..gap.end_number).filter(|gap| !gap.is_empty())
    }
}

/// The new cluster's response to a watcher that resumes in the lost history.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CursorRefusal {
    /// Empty if the cluster accepted the cursor.
    pub reason: String,
    pub restored_at_index: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreFacts {
    pub announced: Announcement,
    /// The floor that the command was given for a series. Without serial leases, the command must
    /// retire every series that has no floor.
    pub floors: BTreeMap<String, u64>,
    /// The backup or a survivor certainly had this log index.
    pub kept_at_least: u64,
    /// The old cluster's exported log has every entry that it had committed by this time.
    pub exported_ns: u64,
    /// A time that separates the two clusters. The old nodes had exited long before it, and the new
    /// nodes started after it.
    pub restored_ns: u64,
    /// The hash of the audit record at `kept_through` in each cluster, if it exported that record.
    pub old_audit_head: Option<String>,
    pub new_audit_head: Option<String>,
    /// `None` if the watcher had not passed `kept_through`, or got no definite response.
    pub lost_cursor: Option<CursorRefusal>,
    /// The basis that the restore announced for the gap of each series. Runs of early releases lack
    /// this field and the following ones.
    #[serde(default)]
    pub bases: BTreeMap<String, GapBasis>,
    /// With serial leases, the highest ceiling of each series that a lost cluster showed.
    #[serde(default)]
    pub ceilings: BTreeMap<String, u64>,
    /// Whether a restore was refused while the old cluster ran, if one was tried.
    pub refused_beside_old: Option<bool>,
    pub spare: Option<SpareFacts>,
    /// The operator's commands after `init`, in their order.
    #[serde(default)]
    pub steps: Vec<RecoveryStep>,
    /// When the operator ended the hold on traffic, if the restore had one.
    pub resumed_ns: Option<u64>,
}

impl RestoreFacts {
    /// Returns `None` for a run without a restore.
    ///
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn read(folder: &RunFolder) -> io::Result<Option<Self>> {
        read_if_present(&folder.restore())
    }

    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, folder: &RunFolder) -> io::Result<()> {
        std::fs::write(folder.restore(), serde_json::to_vec_pretty(self)?)
    }

    pub fn note_ceiling(&mut self, series: String, ceiling: u64) {
        let highest = self.ceilings.entry(series).or_default();
        *highest = ceiling.max(*highest);
    }
}

/// What a gap's end was derived from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GapBasis {
    Lease,
    Floor,
    Sealed,
}

/// What the third cluster of a complication told its clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpareFacts {
    pub complication: Complication,
    pub sales: Vec<SpareSale>,
    /// Whether so many nodes reported a halt that the remaining nodes could not form a majority.
    pub halted: bool,
    /// Why the last call failed, if one did.
    pub last_refusal: Option<String>,
}

/// Serials that a payment newly issued.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpareSale {
    pub order: String,
    pub series: String,
    pub first_number: u64,
    /// Exclusive.
    pub end_number: u64,
    /// The cluster had already said that it had halted.
    pub is_after_halt: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryStep {
    /// Such as `recover finish`.
    pub command: String,
    /// `None` if a signal ended the command.
    pub exit: Option<i32>,
}

impl RecoveryStep {
    /// The exit code of a command that a safety check refuses (`docs/reference/cli.md`).
    pub const REFUSED: i32 = 5;
    pub const RECONCILE: &str = "reconcile";
}

impl RunFolder {
    /// The file that holds the [`RestoreFacts`].
    #[must_use]
    pub fn restore(&self) -> PathBuf {
        self.root().join("restore.json")
    }

    /// Like [`Self::log`], but for the cluster that the disaster destroyed.
    #[must_use]
    pub fn old_log(&self) -> PathBuf {
        self.root().join("old-log.bin")
    }

    /// Like [`Self::events`], but for the cluster that the disaster destroyed.
    #[must_use]
    pub fn old_events(&self) -> PathBuf {
        self.root().join("old-events.bin")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn early_file_lacks_the_recovery_and_a_ceiling_never_falls() {
        let mut facts = RestoreFacts { kept_at_least: 7, ..RestoreFacts::default() };
        let mut early = serde_json::to_value(&facts).unwrap();
        for key in ["bases", "ceilings", "refused_beside_old", "spare", "steps"] {
            early.as_object_mut().unwrap().remove(key).unwrap();
        }
        assert_eq!(serde_json::from_value::<RestoreFacts>(early).unwrap(), facts);

        facts.note_ceiling("EM1".into(), 900);
        facts.note_ceiling("EM1".into(), 500);
        assert_eq!(facts.ceilings["EM1"], 900);
    }
}
