//! Replay of a history into a new data directory, and the entries that start the new cluster.
//!
//! Each replayed entry writes its audit record again. The hash of the last one equals that of its
//! source only if all records so far are equal, so one comparison verifies a whole page.

use uuid::Uuid;

use super::{Floors, LaterRecords, Loss, NewNode, Restored};
use crate::domain::{Command, FeatureLevel, LedgerTime, LedgerView as _, Outcome};
use crate::operations::exit::{Code, Failure};
use crate::planted::Bug;
use crate::proto::storage::VoterSet;
use crate::storage::audit::AuditRecord;
use crate::storage::codec::{corrupt, decode_audit_record};
use crate::storage::offline::{Committed, RestoredDir};
use crate::storage::{
    AuditHash, ClusterCommand, CommandBatch, CommittedEntry, EntryBody, LedgerMeta, LedgerStore as _, LogPosition, Membership,
    StorageError,
};
use crate::{clock, limits};

/// The last record to keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestorePoint {
    End,
    Index(u64),
    /// The last one whose ledger time is not later.
    Time(LedgerTime),
}

impl RestorePoint {
    /// Indexes and ledger times never fall, so the kept records are a prefix.
    fn keeps(self, record: &AuditRecord) -> bool {
        match self {
            Self::End => true,
            Self::Index(index) => record.position.index <= index,
            Self::Time(time) => record.ledger_time <= time,
        }
    }
}

pub(super) struct Rebuild<'a> {
    node: &'a NewNode,
    pub(super) dir: RestoredDir,
    point: RestorePoint,
    pub(super) later: LaterRecords,
}

impl<'a> Rebuild<'a> {
    pub(super) fn start(node: &'a NewNode, point: RestorePoint) -> Result<Self, Failure> {
        let dir = RestoredDir::create(&node.data_dir, node.node_id).map_err(failure)?;
        Ok(Self { node, dir, point, later: LaterRecords::default() })
    }

    pub(super) fn meta(&self) -> LedgerMeta {
        self.dir.ledger().meta()
    }

    /// Whether every record to keep has been fed.
    pub(super) fn has_reached_point(&self) -> bool {
        let applied = self.meta().applied.map(|applied| RestorePoint::Index(applied.index));
        self.later.last_index > 0 || applied == Some(self.point)
    }

    /// Applies the next records of the history, or takes note of those after the restore point.
    /// `damaged` builds the error for records that the replay does not reproduce.
    pub(super) async fn feed(&mut self, records: &[Vec<u8>], damaged: impl Fn(StorageError) -> Failure) -> Result<(), Failure> {
        let (mut entries, mut last_kept) = (Vec::new(), None);
        for bytes in records {
            let record = decode_audit_record(bytes).map_err(&damaged)?;
            if self.point.keeps(&record) {
                entries.push(record.entry());
                last_kept = Some((record.position.index, bytes));
            } else {
                self.later.note(&record);
            }
        }
        let Some((index, bytes)) = last_kept else { return Ok(()) };
        self.dir.ledger().apply(entries).await.map_err(|error| match error {
            StorageError::Io { .. } => failure(error),
            _ => damaged(error),
        })?;
        let meta = self.meta();
        if meta.cluster.level > FeatureLevel::LATEST {
            let message = format!("the history has feature level {}, which this program lacks", meta.cluster.level);
            return Err(Failure::new(Code::Failed, message, "use the version of stampede that the old cluster ran"));
        }
        if meta.audit_head != AuditHash::of(bytes) {
            return Err(damaged(corrupt("its history", format_args!("the replay up to entry {index} gives other results"))));
        }
        Ok(())
    }

    /// Appends the restore, its gaps and the new members, and completes the directory.
    pub(super) async fn finish(self, old_cluster_id: &str, floors: &Floors) -> Result<Restored, Failure> {
        let loss = Loss::new(old_cluster_id, self.kept().map_err(failure)?, &self.later, floors)?;
        self.node.check_keys(loss.keys.iter().map(hex::encode), "the old cluster")?;
        let old_cluster = Uuid::parse_str(old_cluster_id).map_err(|error| {
            Failure::new(
                Code::VerificationFailed,
                format!("the cluster id {old_cluster_id:?} is invalid: {error}"),
                "use another source",
            )
        })?;
        let time = loss.kept.totals.ledger_time;
        let batch = |commands: &[Command]| EntryBody::Commands(CommandBatch::new(time, commands.to_vec()));
        let mut bodies = Vec::new();
        if loss.kept.meta.cluster.level < FeatureLevel::ONE {
            let raise = ClusterCommand::RaiseLevel { level: FeatureLevel::ONE };
            bodies.push(EntryBody::Commands(CommandBatch::of_cluster(time, raise)));
        }
        let last = loss.kept.position();
        let restored_at_index = last.index + 1 + bodies.len() as u64;
        bodies.push(batch(&[Command::RecordRestore { old_cluster: old_cluster.into_bytes(), at_ms: clock::unix_ms() }]));
        if !Bug::RestoreSkipsSerialRule.is_active() {
            bodies.extend(loss.commands.chunks(limits::BATCH_COMMANDS_MAX).map(batch));
        }
        bodies.push(EntryBody::Membership(self.membership()));
        let entry = |(index, body)| CommittedEntry { position: LogPosition { term: last.term + 1, index }, body };
        let replies = self.dir.ledger().apply((last.index + 1..).zip(bodies).map(entry).collect()).await.map_err(failure)?;
        if let Some(refused) = replies.iter().flatten().find(|reply| matches!(reply.outcome, Outcome::Refused(_))) {
            let message = format!("the ledger refused a command of the restore: {:?}", refused.outcome);
            return Err(Failure::new(Code::Failed, message, "report this as a bug"));
        }
        let cluster_id = Uuid::now_v7().to_string();
        self.dir.finish(&cluster_id, &self.node.cluster_name).await.map_err(failure)?;
        Ok(Restored { cluster_id, restored_at_index, loss })
    }

    pub(super) fn kept(&self) -> Result<Committed, StorageError> {
        let view = self.dir.ledger().view();
        let series = view.all_series()?.into_iter().map(|series| (series.code, series)).collect();
        Ok(Committed { meta: self.meta(), totals: view.totals()?, series })
    }

    fn membership(&self) -> Membership {
        let mut nodes = self.node.members.clone();
        nodes.sort_by_key(|node| node.node_id);
        Membership { voter_sets: vec![VoterSet { node_ids: nodes.iter().map(|node| node.node_id).collect() }], nodes }
    }
}

/// Converts an error of the new directory.
fn failure(error: StorageError) -> Failure {
    let (code, next) = match error {
        StorageError::Unusable(_) => {
            (Code::RefusedForSafety, "nothing was changed; move that directory aside, or set node.data_dir to an empty one")
        }
        _ => (Code::Failed, "check the free space and permissions of node.data_dir, then run the command again"),
    };
    Failure::new(code, error.to_string(), next)
}
