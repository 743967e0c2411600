//! Disaster recovery: a new cluster from a backup, or from the survivors of a lost majority.
//!
//! Both sources are sequences of audit records. They are replayed into the data directory of one
//! new node, which verifies them, and the serial rule of [`crate::domain::restore`] is appended.
//! `docs/operate/disaster-recovery.md` has the procedure.

pub(crate) mod compare;
pub(crate) mod events;
pub mod from_backup;
mod rebuild;
pub mod survivors;
pub(crate) mod trail;

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::config::Config;
use super::exit::{Code, Failure};
use super::node;
use crate::domain::restore::{self, Discarded, FloorError, SeriesGap};
use crate::domain::{Command, KeyCheck, SeriesCode, serial_keys};
use crate::proto::storage::MemberNode;
use crate::storage::StorageError;
use crate::storage::audit::AuditRecord;
use crate::storage::offline::Committed;

/// For each series that is not to be sealed, the first number to issue.
pub type Floors = BTreeMap<SeriesCode, u64>;

/// The node of the new cluster whose data directory is written.
pub struct NewNode {
    node_id: u64,
    data_dir: PathBuf,
    cluster_name: String,
    members: Vec<MemberNode>,
    /// Check values of its serial keys, in hexadecimal.
    key_checks: Vec<String>,
}

impl NewNode {
    /// # Errors
    /// The configuration is not that of a listed member, or a serial key cannot be read.
    pub fn of(config: &Config) -> Result<Self, Failure> {
        let members = node::members(config);
        if members.iter().all(|member| member.node_id != config.node.id) {
            let next = "list all nodes of the new cluster in cluster.members, and set node.id to one of them";
            return Err(Failure::new(Code::Configuration, "node.id is not the id of a member in cluster.members", next));
        }
        Ok(Self {
            node_id: config.node.id,
            data_dir: config.node.data_dir.clone(),
            cluster_name: config.cluster.name.clone(),
            members,
            key_checks: node::read_keys(config)?.checks().iter().map(hex::encode).collect(),
        })
    }

    /// Checks that the node holds the serial keys with the `needed` check values.
    fn check_keys(&self, needed: impl Iterator<Item = String>, source: &str) -> Result<(), Failure> {
        let missing: Vec<_> = needed.filter(|check| !self.key_checks.contains(check)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        let message = format!("this node does not hold the serial key {} of {source}", missing.join(", "));
        let next = "name all keys of the old cluster in serials.key_file and serials.more_key_files: no code verifies without \
                    its key";
        Err(Failure::new(Code::VerificationFailed, message, next))
    }
}

/// What a restore keeps of the old history, and what it gives up.
#[derive(Debug, Clone)]
pub struct Loss {
    pub old_cluster_id: String,
    pub kept: Committed,
    /// The highest log index that the source knows. The old cluster may have gone further.
    pub last_known_index: u64,
    /// Payments in the known entries that are not kept.
    pub discarded_payments: u64,
    pub gaps: Vec<SeriesGap>,
    /// Known entries that are not kept, in all histories.
    pub(crate) discarded_entries: u64,
    /// The serial keys of the kept and the discarded records.
    keys: Vec<KeyCheck>,
    /// The commands that make the gaps, and that repeat the discarded rotations.
    commands: Vec<Command>,
}

impl Loss {
    fn new(old_cluster_id: &str, kept: Committed, later: &LaterRecords, floors: &Floors) -> Result<Self, Failure> {
        let series: Vec<_> = kept.series.values().cloned().collect();
        let mut gaps = restore::gaps(&series, &later.discarded, floors).map_err(|error| {
            let next = match error {
                FloorError::SeriesUnknown(_) => {
                    "check the code; open a lost series afterwards, with `stampede series open --floor`"
                }
                FloorError::TooLow { .. } => "find out how far the old cluster went, or leave the floor out to seal the series",
                FloorError::BeyondEnd { .. } => "check the number, or leave the floor out to seal the series",
            };
            Failure::new(Code::RefusedForSafety, error.to_string(), next)
        })?;
        let kept_keys = serial_keys::of_records(&kept.totals, series.first());
        // Another history may have opened a series under a key that the kept one has replaced. It
        // cannot be opened again, so it stays unknown, and its codes verify as `gap`.
        let replaced_keys = &kept_keys[..kept_keys.len().saturating_sub(1)];
        let has_replaced_key =
            |gap: &SeriesGap| matches!(&gap.command, Command::OpenSeries(terms) if replaced_keys.contains(&terms.key_check()));
        if let Some(gap) = gaps.iter().find(|gap| has_replaced_key(gap) && floors.contains_key(&gap.series)) {
            let message = format!("series {} was opened under a serial key that the kept history has replaced", gap.series);
            return Err(Failure::new(Code::RefusedForSafety, message, "leave its floor out, and open a new series afterwards"));
        }
        gaps.retain(|gap| !has_replaced_key(gap));
        Ok(Self {
            keys: later.discarded.keys_after(&kept_keys),
            commands: restore::commands(&kept_keys, &later.discarded, &gaps),
            old_cluster_id: old_cluster_id.to_owned(),
            last_known_index: later.last_index.max(kept.position().index),
            discarded_entries: later.last_index.saturating_sub(kept.position().index) + later.other_entries,
            discarded_payments: later.discarded.payments,
            kept,
            gaps,
        })
    }
}

/// Summary of the records that survive but are not kept.
#[derive(Default)]
struct LaterRecords {
    discarded: Discarded,
    last_index: u64,
    /// Entries that do not continue the kept history.
    other_entries: u64,
}

impl LaterRecords {
    fn note(&mut self, record: &AuditRecord) {
        // Several survivors may have the same entry. Its payments count once.
        let counted = (record.position.index <= self.last_index).then_some(self.discarded.payments);
        self.note_commands(record);
        self.discarded.payments = counted.unwrap_or(self.discarded.payments);
        self.last_index = self.last_index.max(record.position.index);
    }

    /// Takes note of a record of another history, or of one that a later leader replaced.
    fn note_other(&mut self, record: &AuditRecord) {
        self.note_commands(record);
        self.other_entries += 1;
    }

    fn note_commands(&mut self, record: &AuditRecord) {
        for audited in record.body.commands().iter().filter(|audited| !audited.reply.replayed) {
            self.discarded.note(&audited.command, &audited.reply.outcome);
        }
    }
}

/// A finished restore.
#[derive(Debug, Clone)]
pub struct Restored {
    pub cluster_id: String,
    pub restored_at_index: u64,
    pub loss: Loss,
}

/// Converts an error of a stopped node's directory.
#[must_use]
pub fn source_failure(error: &StorageError) -> Failure {
    let (code, next) = match error {
        StorageError::Io { .. } => (Code::Failed, "check the disk and the directory's permissions, then run the command again"),
        StorageError::Corrupt { .. } => (Code::VerificationFailed, "use another node's data directory, or a backup"),
        StorageError::Unusable(_) => (Code::RefusedForSafety, "stop the node, and pass its `node.data_dir`"),
    };
    Failure::new(code, error.to_string(), next)
}
