//! The node's task for serial leases, the heartbeat and the history guard, and their common checks.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use stampede_admin::backup::BackupSource;
use stampede_base::exit::{Code, Failure};
use stampede_base::planted::RestoreBug;
use stampede_domain::LedgerView as _;
use stampede_peers::ClusterNode;
use stampede_storage::proto::HaltCause;
use stampede_storage::{AuditHash, LedgerStore as _};

use super::keeper::Keeper;
use super::log::Log;
use super::stats::LeaseStats;
use crate::history::{Known, Point};
use crate::location::Location;

pub struct Settings {
    /// `backup.target`
    pub location: Option<Location>,
    pub data_dir: PathBuf,
    /// `backup.serial_leases`
    pub has_leases: bool,
    pub lease_ahead: Duration,
    pub lease_stamps_min: u64,
    /// Time between two reads of the lease log, and between two heartbeats.
    pub poll_interval: Duration,
    /// Time between two comparisons with the backups and the archive.
    pub check_interval: Duration,
}

pub struct Task {
    pub node: ClusterNode,
    pub source: BackupSource,
    pub settings: Settings,
    pub stats: Arc<LeaseStats>,
}

impl Task {
    /// Runs until it is dropped. If a target is set, the caller must have put the node's proposals
    /// on hold. The history guard releases them.
    pub async fn run(&self) {
        tokio::join!(
            self.guard_history(),
            Keeper::new(self).run(),
            self.send_heartbeats(),
            self.offer_heartbeats(),
            self.withdraw_abandoned_leases()
        );
    }

    /// Tells the node's status and the backup schedule that the history guard has yet to run. Call
    /// it before either of them starts.
    pub fn prepare(&self) {
        self.stats.hints.is_held.store(self.settings.location.is_some(), Ordering::Release);
        self.stats.hints.is_enabled.store(self.lease_location().is_some(), Ordering::Relaxed);
    }

    /// Returns the target in which the settings ask for a lease.
    pub(super) fn lease_location(&self) -> Option<&Location> {
        self.settings.location.as_ref().filter(|_| self.settings.has_leases)
    }

    pub(super) fn cluster_id(&self) -> String {
        self.source.identity().cluster_id
    }

    /// Reads the log in `backup.target`, which is at `location`.
    pub(super) async fn read_own_target(&self, location: &Location) -> Result<Log, Failure> {
        Log::create_at(location, Some(self.settings.data_dir.clone())).await
    }

    /// Halts this cluster if a restore has given its lease to another cluster. This happens when an
    /// operator restores this cluster's history, or repeats the restore that made this cluster. The
    /// check reads no ledger, so any node can run it.
    pub(super) fn halt_if_restored(&self, log: &Log) -> Result<(), Failure> {
        let cluster_id = self.cluster_id();
        let location = &log.address.location;
        let record = log
            .newest
            .as_ref()
            .filter(|it| it.holder != cluster_id && it.lineage().any(|id| *id == cluster_id));
        let Some(record) = record.filter(|_| !RestoreBug::IgnoreRestoreMark.is_active()) else {
            return Ok(());
        };
        let message = format!(
            "a restore is recorded in {location}: cluster {} continues this one",
            record.holder
        );
        self.halt(HaltCause::RestoredElsewhere, &message);
        Err(Failure::new(Code::RefusedForSafety, message, "see `stampede status`"))
    }

    /// Checks that the ledger has the committed entry that the newest lease record names. The lease
    /// record itself need not have reached the ledger.
    ///
    /// # Errors
    /// As [`Self::compare`].
    pub(super) async fn check_record(&self, log: &Log) -> Result<(), Failure> {
        let own = log.newest.as_ref().filter(|record| record.holder == self.cluster_id());
        let Some((number, point)) =
            own.and_then(|record| Some((record.number, record.history.as_ref()?)))
        else {
            return Ok(());
        };
        let mut audit_hash = AuditHash::GENESIS;
        // Decoding cannot fail: the record's checksum has passed, so a node wrote this text.
        let _valid = hex::decode_to_slice(&point.audit_head, &mut audit_hash.0);
        let points = vec![Point {
            log_index: point.log_index,
            audit_hash,
            source: format!("lease record {number}"),
        }];
        self.compare(&Known { points, last_index: Some(point.log_index), ..Known::default() }, log)
            .await
    }

    /// Compares the ledger with `known`, the history that was read earlier from a target. Only the
    /// leader halts on a contradiction, because a follower's ledger may have diverged and be about
    /// to be rebuilt.
    ///
    /// # Errors
    /// `RefusedForSafety` on a contradiction, and another code if this node cannot tell.
    pub(super) async fn compare(&self, known: &Known, log: &Log) -> Result<(), Failure> {
        let failure = match known.check_ledger(&log.target, &self.source).await {
            Err(failure) if failure.code == Code::RefusedForSafety => failure,
            other => return other,
        };
        let is_rehearsal = self
            .node
            .ledger()
            .view()
            .totals()
            .is_ok_and(|totals| totals.recovery.terms.is_rehearsal);
        if is_rehearsal || RestoreBug::IgnoreArchiveAhead.is_active() {
            return Ok(());
        }
        if self.node.replica().leader_term().is_some() {
            self.halt(HaltCause::TargetHistory, &failure.message);
        }
        Err(failure)
    }

    fn halt(&self, cause: HaltCause, reason: &str) {
        if !self.node.repair().is_halted() {
            self.node.repair().halt(cause);
            tracing::error!(
                event = "history_contradicted",
                reason,
                "the backup target knows another history"
            );
        }
    }
}
