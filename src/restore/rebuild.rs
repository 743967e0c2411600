//! Replay of a history into a new data directory, and the entries that start the new cluster.
//!
//! Replaying an entry writes its audit record again. Each record contains the hash of its
//! predecessor, so comparing the last record's hash with the source verifies a whole page.

use std::path::Path;
use std::time::Duration;

use stampede_backup::leases::{Chain, Successor, SuccessorSeries, Takeover, terms_of};
use stampede_backup::manifest::Member;
use stampede_backup::{Amount, Observer};
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_base::planted::{Bug, RestoreBug};
use stampede_domain::cluster::{ClusterCommand, ClusterOutcome};
use stampede_domain::recovery::RecoveryCommand;
use stampede_domain::refund::policy::{day_of, start_of_day};
use stampede_domain::{
    Action, Command, FeatureLevel, LedgerTime, LedgerView as _, Outcome, Payment, Refund, limits,
};
use stampede_storage::audit::AuditBody;
use stampede_storage::codec::{corrupt, decode_audit_record};
use stampede_storage::data_dir::supported_level;
use stampede_storage::offline::{Committed, RestoredDir};
use stampede_storage::proto::VoterSet;
use stampede_storage::{
    AuditHash, CommandBatch, CommittedEntry, EntryBody, LedgerMeta, LedgerStore as _, LogPosition,
    Membership, StorageError,
};
use uuid::Uuid;

use super::discarded::DiscardedWrites;
use super::evidence::{DiscardedTransfer, Evidence};
use super::inquiry::Inquiry;
use super::old_members::OldMember;
use super::trail::Trail;
use super::{Floors, Loss, NewNode, Restored};

/// The last record to keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestorePoint {
    End,
    Index(u64),
    /// The last record whose ledger time is at or before this time.
    Time(LedgerTime),
}

impl RestorePoint {
    /// Whether a record is kept. Indexes and ledger times never fall, so kept records are a prefix.
    pub(super) fn keeps(self, log_index: u64, ledger_time: LedgerTime) -> bool {
        match self {
            Self::End => true,
            Self::Index(index) => log_index <= index,
            Self::Time(time) => ledger_time <= time,
        }
    }
}

pub(super) struct Rebuild<'a> {
    node: &'a NewNode,
    pub(super) dir: RestoredDir,
    point: RestorePoint,
    has_passed_point: bool,
}

impl<'a> Rebuild<'a> {
    /// Creates the new data directory, and gives `inquiry` the files for the discarded writes.
    pub(super) fn start(
        node: &'a NewNode,
        point: RestorePoint,
        inquiry: &mut Inquiry<'_>,
    ) -> Result<Self, Failure> {
        let options = inquiry.options;
        let dir = RestoredDir::create(&node.data_dir, node.node_id).map_err(failure)?;
        let file = options
            .discarded_file
            .clone()
            .unwrap_or_else(|| dir.discarded_path().with_extension("jsonl"));
        inquiry.evidence.writes = Some(DiscardedWrites::create(&file)?);
        inquiry.unused_restores.extend(dir.attempts().map_err(failure)?);
        Ok(Self { node, dir, point, has_passed_point: false })
    }

    /// Adopts the checked ledger in `files`, so that the replay continues from its state.
    pub(super) fn start_from(self, files: &Path) -> Result<Self, Failure> {
        Ok(Self { dir: self.dir.start_from(files).map_err(failure)?, ..self })
    }

    pub(super) fn meta(&self) -> LedgerMeta {
        self.dir.ledger().meta()
    }

    /// The index after the last kept record so far.
    pub(super) fn end(&self) -> u64 {
        self.meta().applied.map_or(0, |applied| applied.index + 1)
    }

    pub(super) fn trail(&self) -> Trail<'static> {
        let view = self.dir.ledger().view();
        Trail::new(self.end(), move |from| view.audit_page(from), failure)
    }

    /// Whether every record to keep has been fed.
    pub(super) fn has_reached_point(&self) -> bool {
        let applied = self.meta().applied.map(|applied| RestorePoint::Index(applied.index));
        self.has_passed_point || applied == Some(self.point)
    }

    /// Applies the rest of `trail`, up to the recovery point.
    pub(super) async fn replay(
        &mut self,
        trail: &Trail<'_>,
        observer: &dyn Observer,
    ) -> Result<(), Failure> {
        observer.begin("replaying", Amount::Entries(trail.end - self.end()));
        while self.end() < trail.end && !self.has_reached_point() {
            let page = trail.page(self.end())?;
            self.feed(&page, |error| trail.failure(error)).await?;
            observer.advance(page.len() as u64);
        }
        Ok(())
    }

    /// Applies the next records of the history, up to the recovery point. `damaged` builds the
    /// error for records that the replay does not reproduce.
    pub(super) async fn feed(
        &mut self,
        records: &[Vec<u8>],
        damaged: impl Fn(StorageError) -> Failure,
    ) -> Result<(), Failure> {
        let mut entries = Vec::new();
        let mut last_kept = None;
        for bytes in records {
            let record = decode_audit_record(bytes).map_err(&damaged)?;
            if !self.point.keeps(record.position.index, record.ledger_time) {
                self.has_passed_point = true;
                break;
            }
            entries.push(record.entry());
            last_kept = Some((record.position.index, bytes));
        }
        let Some((index, bytes)) = last_kept else { return Ok(()) };
        self.dir.ledger().apply(entries).await.map_err(|error| match error {
            StorageError::Io { .. } => failure(error),
            _ => damaged(error),
        })?;
        let meta = self.meta();
        if meta.cluster.level > FeatureLevel::LATEST {
            let message = format!(
                "the history has feature level {}, which this program lacks",
                meta.cluster.level
            );
            return Err(Failure::new(
                Code::Failed,
                message,
                "use the version of stampede that the old cluster ran",
            ));
        }
        if meta.audit_head != AuditHash::of(bytes) {
            return Err(damaged(corrupt(
                "its history",
                format_args!("the replay up to entry {index} gives other results"),
            )));
        }
        Ok(())
    }

    pub(super) fn kept(&self) -> Result<Committed, Failure> {
        let view = self.dir.ledger().view();
        let series = view
            .all_series()
            .map_err(failure)?
            .into_iter()
            .map(|series| (series.code, series))
            .collect();
        Ok(Committed { meta: self.meta(), totals: view.totals().map_err(failure)?, series })
    }

    /// Completes the inquiry, appends the restore's entries, writes the restore records, and makes
    /// the directory usable.
    pub(super) async fn finish(self, mut inquiry: Inquiry<'_>) -> Result<Restored, Failure> {
        let (mut loss, chain) = self.decide(&mut inquiry).await?;
        // The confirmation asks a question, over which no progress may be drawn.
        inquiry.observer.end();
        if !loss.terms.is_rehearsal
            && let Some(confirm) = &inquiry.options.confirmation
        {
            loss.terms.holds_traffic = confirm(&loss)?;
        }

        inquiry.observer.begin("writing the data directory", Amount::Unknown);
        let cluster_id = Uuid::now_v7().to_string();
        let term = loss.kept.position().term + 1;
        let restored_at_index = self.record_restore(term, &loss, &inquiry.evidence).await?;
        let mut writes = inquiry.evidence.writes.take().expect("`start` has set it");
        writes.write(&self.dir.ledger().view(), &self.node.keys)?;
        if !loss.terms.is_rehearsal && !RestoreBug::RestoreLeavesNoMark.is_active() {
            self.dir.note_attempt(&cluster_id).map_err(failure)?;
            let successor = self.successor(&cluster_id, &loss)?;
            let Takeover { lease, recorded_in, notes } = chain.take(&successor).await?;
            inquiry.record_in_survivors(&chain.restore_record(&successor, loss.doubt.is_none()));
            notes.iter().for_each(|note| inquiry.observer.note(&format!("warning: {note}")));
            loss.recorded_in = recorded_in;
            if let Some(lease) = lease {
                self.append_commands(term, &[RecoveryCommand::SetLeases(lease).into()]).await?;
            }
        }
        let nodes = self.node.members.clone();
        let voter_sets =
            vec![VoterSet { node_ids: nodes.iter().map(|node| node.node_id).collect() }];
        self.append(term, EntryBody::Membership(Membership { voter_sets, nodes })).await?;
        loss.files = writes.publish()?;
        self.dir.finish(&cluster_id, &self.node.cluster_name).await.map_err(failure)?;
        Ok(Restored { cluster_id, restored_at_index, loss })
    }

    async fn decide(&self, inquiry: &mut Inquiry<'_>) -> Result<(Loss, Chain), Failure> {
        inquiry.observer.begin("examining the evidence", Amount::Unknown);
        let kept = self.kept()?;
        inquiry.evidence.members.extend(OldMember::all(&inquiry.cluster_id, kept.meta.members()));
        inquiry.evidence.keep_newest_leases(kept.totals.recovery.leases.clone());
        let is_rehearsal = inquiry.options.is_rehearsal
            || kept.totals.recovery.terms.is_rehearsal
            || inquiry.evidence.restores.iter().any(|terms| terms.is_rehearsal);
        let own_target = self.node.backup_target.as_ref().filter(|_| !is_rehearsal);
        let mut chain =
            inquiry.follow_leases(own_target, &self.trail(), &self.dir.scratch()).await?;
        if !is_rehearsal {
            inquiry.check_stopped(self.node, &chain).await?;
            chain.probe().await;
            inquiry.warn_of_configuration(self.node, &chain);
        }
        let leases = inquiry.lease_findings(&chain);
        let Inquiry { cluster_id, evidence, options, .. } = &*inquiry;
        let computed = match &options.statements {
            Some(statements) => {
                statements.floors(&kept, &self.dir.ledger().view(), evidence, &leases)?
            }
            None => Floors::new(),
        };
        let loss = Loss::new(cluster_id, kept, evidence, leases, computed, options)?;
        self.node.check_keys(loss.keys.iter().map(hex::encode), "the old cluster")?;
        Ok((loss, chain))
    }

    /// Appends the restore, its gaps and its terms. Returns the log index of `RecordRestore`.
    async fn record_restore(
        &self,
        term: u64,
        loss: &Loss,
        evidence: &Evidence,
    ) -> Result<u64, Failure> {
        let old_cluster = Uuid::parse_str(&loss.old_cluster_id).map_err(|error| {
            let message = format!("the cluster id {:?} is invalid: {error}", loss.old_cluster_id);
            Failure::new(Code::VerificationFailed, message, "use another source")
        })?;
        let cluster_entry = |command| {
            EntryBody::Commands(CommandBatch::of_cluster(loss.kept.totals.ledger_time, command))
        };
        let level = supported_level();
        if loss.kept.meta.cluster.level < level {
            self.append(term, cluster_entry(ClusterCommand::RaiseLevel { level })).await?;
        }
        let restored_at_index = self.end();
        let record = Command::new(Action::RecordRestore {
            old_cluster: old_cluster.into_bytes(),
            at_ms: clock::unix_ms(),
        });
        let at_recovery_point = CommandBatch::new(loss.kept.totals.ledger_time, vec![record]);
        self.append(term, EntryBody::Commands(at_recovery_point)).await?;
        if !Bug::RestoreSkipsSerialRule.is_active() {
            self.append_commands(term, &loss.commands).await?;
        }
        // The order matters. Failed transfers and reversals go before `Begin`, because `Begin` may
        // put traffic on hold, and the ledger then refuses them. Lost payouts go after `Begin`,
        // because the ledger accepts them only during a recovery.
        for failed in &evidence.failures {
            self.repeat_if_kept(term, failed).await?;
        }
        for reversal in &evidence.reversals {
            self.repeat_if_due(term, reversal).await?;
        }
        self.append_commands(term, &[RecoveryCommand::Begin(loss.terms).into()]).await?;
        for payout in evidence.payouts.iter().filter(|_| !loss.terms.is_rehearsal) {
            self.repeat_if_due(term, payout).await?;
        }
        for revocation in &loss.revocations {
            self.append(term, cluster_entry(*revocation)).await?;
        }
        Ok(restored_at_index)
    }

    /// Repeats a discarded transfer if the kept ledger shows its refund as due, so that the refund
    /// is not paid twice. If the ledger refuses the command, the transfer remains only in the lists
    /// of discarded writes.
    async fn repeat_if_due(&self, term: u64, returned: &DiscardedTransfer) -> Result<(), Failure> {
        let DiscardedTransfer { payment, amount, command, .. } = returned;
        let refund = self.dir.ledger().view().get::<Refund>(payment).map_err(failure)?;
        let is_due = refund.is_some_and(|refund| {
            refund.settled.is_none() && amount.is_none_or(|amount| amount == refund.amount)
        });
        if is_due {
            self.repeat(term, command).await?;
        }
        Ok(())
    }

    /// Records again that a transfer failed, if the kept ledger still counts the transfer as paid.
    /// Otherwise the buyer would never get the money.
    async fn repeat_if_kept(&self, term: u64, failed: &DiscardedTransfer) -> Result<(), Failure> {
        let view = self.dir.ledger().view();
        let Some(payment) = view.get::<Payment>(&failed.payment).map_err(failure)? else {
            return Ok(());
        };
        let by_hand = view
            .get::<Refund>(&payment.name)
            .map_err(failure)?
            .map(|it| it.payouts_by_hand(&payment))
            .unwrap_or_default();
        if payment.has_reversal(&failed.reference)
            || by_hand.iter().any(|it| it.settlement.reference == failed.reference)
        {
            self.repeat(term, &failed.command).await?;
        }
        Ok(())
    }

    /// Returns the time of the restore's next entry.
    fn booking_time(&self) -> Result<LedgerTime, Failure> {
        let totals = self.dir.ledger().view().totals().map_err(failure)?;
        // The entry that opens the recovery stores its own time as the recovery point.
        if totals.recovery.open.is_none() {
            return Ok(totals.ledger_time);
        }

        Ok(booking_time(totals.ledger_time))
    }

    async fn repeat(&self, term: u64, command: &Command) -> Result<(), Failure> {
        let time = self.booking_time()?;
        let body = EntryBody::Commands(CommandBatch::new(time, vec![command.clone()]));
        let entry = CommittedEntry { position: LogPosition { term, index: self.end() }, body };
        self.dir.ledger().apply(vec![entry]).await.map(drop).map_err(failure)
    }

    async fn append_commands(&self, term: u64, commands: &[Command]) -> Result<(), Failure> {
        let time = self.booking_time()?;
        for batch in commands.chunks(limits::BATCH_COMMANDS_MAX) {
            self.append(term, EntryBody::Commands(CommandBatch::new(time, batch.to_vec()))).await?;
        }
        Ok(())
    }

    /// Appends an entry of the restore. Fails if the ledger refuses any of the entry's commands.
    async fn append(&self, term: u64, body: EntryBody) -> Result<(), Failure> {
        let position = LogPosition { term, index: self.end() };
        let replies = self
            .dir
            .ledger()
            .apply(vec![CommittedEntry { position, body }])
            .await
            .map_err(failure)?;
        let first_refused =
            replies.iter().flatten().find(|reply| matches!(reply.outcome, Outcome::Refused(_)));
        let refusal = match first_refused {
            Some(refused) => format!("{:?}", refused.outcome),
            // A cluster command has no reply, so its outcome is read from the audit record.
            None => {
                let record =
                    decode_audit_record(&self.trail().page(position.index)?[0]).map_err(failure)?;
                let AuditBody::Commands { cluster, .. } = record.body else { return Ok(()) };
                let Some(ClusterOutcome::Refused(refusal)) = cluster else { return Ok(()) };
                refusal.to_string()
            }
        };
        Err(Failure::new(
            Code::Failed,
            format!("the ledger refused a command of the restore: {refusal}"),
            "report this as a bug",
        ))
    }

    /// Describes the new cluster, once its ledger has the gaps and `Begin`.
    fn successor(&self, cluster_id: &str, loss: &Loss) -> Result<Successor, Failure> {
        let Committed { totals, series, .. } = self.kept()?;
        let mut series: Vec<_> = series.into_values().collect();
        series.sort_by_key(|series| series.opened);
        let series = series.iter().map(|it| SuccessorSeries {
            terms: terms_of(it),
            next_number: it.next_number(),
            reserved: it.reserved,
        });
        let members = self.node.members.iter().cloned().map(|node| Member {
            node_id: node.node_id,
            peer_address: node.peer_address,
            client_address: node.client_address,
        });
        Ok(Successor {
            cluster_id: cluster_id.to_owned(),
            cluster_name: self.node.cluster_name.clone(),
            members: members.collect(),
            series: series.collect(),
            knows_all_series: loss.terms.knows_all_series,
            revision: totals.recovery.leases.revision,
            lease_stamps: self.node.lease_stamps,
        })
    }
}

/// Converts an error of the new directory.
pub(super) fn failure(error: StorageError) -> Failure {
    let (code, next) = match error {
        StorageError::Unusable(_) => (
            Code::RefusedForSafety,
            "nothing was changed; move that directory aside, or set node.data_dir to an empty one",
        ),
        _ => (
            Code::Failed,
            "check the free space and permissions of node.data_dir, then run the command again",
        ),
    };
    Failure::new(code, error.to_string(), next)
}

/// Whether `time` is further ahead of this machine's clock than a slow clock explains.
pub(super) fn is_in_future(time: LedgerTime) -> bool {
    let ahead = Duration::from_millis(time.0.saturating_sub(clock::unix_ms()));
    ahead > crate::limits::RESTORE_CLOCK_TOLERANCE
}

/// Returns the time at which a restore books its movements. It is the start of today, because
/// earlier days may be closed. A clock that is far ahead of the recovery point is not trusted.
#[must_use]
pub fn booking_time(recovery_point: LedgerTime) -> LedgerTime {
    let today = day_of(LedgerTime(clock::unix_ms()));
    if today > day_of(recovery_point) + crate::limits::RESTORE_DAYS_AHEAD_MAX {
        return recovery_point;
    }
    recovery_point.max(start_of_day(today))
}
