//! The process's part in a repair: opening damaged stores, and restarting for a rebuild.
//!
//! A repair always begins at startup. A running node that finds a fault records it, and `cli` then
//! replaces the process with a new one. That closes every file and connection.
//!
//! A node whose stores are unusable waits for whichever comes first: a leader's permit to discard
//! them, or the return of its files.

use std::sync::Arc;
use std::time::Duration;

use stampede_base::exit::{Code, Failure};
use stampede_base::{clock, planted};
use stampede_config::Config;
use stampede_consensus::limits::scaled_timeout;
use stampede_consensus::repair::rebuild::may_discard;
use stampede_consensus::{Peers as _, StartError};
use stampede_peers::{ClusterIdentity, GrpcPeers, contact};
use stampede_storage::offline::{Listing, SelfRepair, Stores};
use stampede_storage::proto::{AppliedMembership, Repair, RepairCause};
use stampede_storage::{
    DataDir, LedgerMeta, MemoryBudget, OpenError, RepairPolicy, RocksLedger, RocksLog, StorageError,
};
use tokio::time::{Instant, sleep};

use super::waiting::{Wait, Waiting};
use super::{addresses, configured_members, fatal, join};
use crate::limits;

/// The end of a node's run, other than a requested stop.
pub struct Ended {
    pub failure: Failure,
    /// Whether the process should restart, for example to carry out a recorded repair.
    pub restarts: bool,
}

impl From<Failure> for Ended {
    fn from(failure: Failure) -> Self {
        Self { failure, restarts: false }
    }
}

/// The reason why a node without stores stops asking for a permit.
enum WaitEnd {
    Permitted,
    FilesChanged,
    TimedOut,
}

#[derive(Clone)]
pub(super) struct Repairer(SelfRepair);

impl Repairer {
    pub(super) fn new(config: &Config, data: Arc<DataDir>) -> Result<Self, Failure> {
        let policy = RepairPolicy {
            automatic: config.repair.automatic && !planted::disables_repair(),
            max_per_day: config.repair.max_per_day,
            distrust_restarts: config.repair.distrust_restarts,
            has_target: !config.backup.target.is_empty(),
        };
        SelfRepair::new(data, policy).map(Self).map_err(|error| fatal::of_storage(&error))
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&SelfRepair) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let repair = self.0.clone();
        let done = tokio::task::spawn_blocking(move || work(&repair)).await;
        done.map_err(|panic| fatal::of_consensus(&panic.to_string(), None))
    }

    async fn try_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&SelfRepair) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        self.blocking(work).await?.map_err(|error| fatal::of_storage(&error))
    }

    /// Fails if another directory has taken the place of the node's, as after a late mount. The
    /// process must then exit without closing its stores.
    pub(super) async fn check_in_place(&self) -> Result<(), Failure> {
        self.try_blocking(SelfRepair::check_in_place).await
    }

    /// Completes when [`Self::check_in_place`] fails.
    pub(super) async fn displaced(&self) -> Failure {
        loop {
            sleep(limits::DATA_DIR_POLL_INTERVAL).await;
            if let Err(failure) = self.check_in_place().await {
                return failure;
            }
        }
    }

    /// Returns the last applied membership, as saved in the repair's record, while a rebuild is
    /// unfinished. The ledger cannot supply the membership then. Returns `None` at other times.
    pub(super) fn members_during_rebuild(&self) -> Option<LedgerMeta> {
        let record = self.0.record();
        let was_rebuilt =
            |repair: &Repair| repair.must_set_aside || repair.cause().discards_stores();
        record
            .unfinished()
            .is_some_and(was_rebuilt)
            .then(|| LedgerMeta { membership: record.membership, ..LedgerMeta::default() })
    }

    /// Opens the log and the ledger, or new ones if they are beyond repair. Replaying the
    /// write-ahead logs after a crash can take seconds.
    pub(super) async fn open_stores(
        &self,
        config: &Config,
        identity: &ClusterIdentity,
        peers: &GrpcPeers,
        waiting: &Waiting,
    ) -> Result<(RocksLog, RocksLedger), Ended> {
        let memory =
            MemoryBudget(usize::try_from(config.node.storage_memory.bytes()).unwrap_or(usize::MAX));
        let mut recheck_after = scaled_timeout(limits::STORES_RECHECK_DELAY, config.raft.heartbeat);
        let mut just_recorded = self.rebuild_just_recorded();
        let mut reported = None;
        loop {
            let rebuild = match just_recorded.take() {
                Some(rebuild) => rebuild,
                None => {
                    let opened = self.blocking(move |it| it.open(memory)).await?;
                    match opened.map_err(fatal::from_open_error)? {
                        Stores::Open(log, ledger) => return Ok((log, ledger)),
                        Stores::Unusable(rebuild) => rebuild,
                    }
                }
            };
            let files = self.blocking(SelfRepair::listing).await?;
            if reported.is_none() && self.members_during_rebuild().is_none() {
                self.check_is_own_disk(config, identity).await?;
            }
            if reported.as_ref() != Some(&rebuild.detail) {
                self.report(rebuild.clone(), waiting).await?;
                reported = Some(rebuild.detail.clone());
            }
            let end = tokio::select! {
                end = self.wait(config, identity, peers, files, recheck_after) => end?,
                ban = identity.banned() => return Err(join::banned(ban).into()),
            };
            if self.try_blocking(SelfRepair::is_outdated).await? {
                let message = "the data directory's files were replaced while the node waited";
                let failure = Failure::new(Code::StorageIo, message, "restart the node");
                return Err(Ended { failure, restarts: true });
            }
            match end {
                WaitEnd::Permitted => {
                    let spare_bytes = config.node.disk_floor.bytes();
                    self.try_blocking(move |it| it.set_aside(rebuild, spare_bytes)).await?;
                }
                WaitEnd::FilesChanged => {}
                WaitEnd::TimedOut => recheck_after = recheck_after.saturating_mul(2),
            }
        }
    }

    /// Returns the rebuild for which this process was restarted, if any. The node then asks for a
    /// permit without first trying to open its stores. Some damage shows only while a node runs, so
    /// the stores might open cleanly and never be repaired.
    fn rebuild_just_recorded(&self) -> Option<Repair> {
        // An error means that the repair is refused. Ignore it here, because opening the stores
        // reports it.
        let Ok(Some(repair)) = self.0.due() else { return None };
        let age = Duration::from_millis(clock::unix_ms().abs_diff(repair.started_at_ms));
        (repair.must_set_aside && age < limits::REBUILD_RESTART_MAX).then_some(repair)
    }

    /// Checks that the data directory is not a copy of another node's disk. With such a copy, this
    /// node would ask for a rebuild permit under the other node's id.
    async fn check_is_own_disk(
        &self,
        config: &Config,
        identity: &ClusterIdentity,
    ) -> Result<(), Failure> {
        let known = LedgerMeta { membership: self.0.record().membership, ..LedgerMeta::default() };
        addresses::load(identity, &known).map_err(|error| fatal::of_storage(&error))?;
        let at = join::advertised_addresses(config)?;
        let named = configured_members(config);
        contact::check_disk(identity, &at.peer, &known, &named).await.map_err(join::wrong_disk)
    }

    async fn report(&self, rebuild: Repair, waiting: &Waiting) -> Result<(), Failure> {
        let cause = rebuild.cause();
        let detail = rebuild.detail.clone();
        let resumes_if_whole = self.try_blocking(move |it| it.can_withdraw(&rebuild)).await?;
        tracing::warn!(
            event = "repair_waiting",
            cause = cause.name(),
            detail,
            "this node cannot use its stores: it keeps them until a leader confirms that a \
             majority has all their data"
        );
        waiting.report(Wait { cause, detail, resumes_if_whole });
        Ok(())
    }

    /// Asks the members for a rebuild permit until it is granted, the data directory no longer
    /// matches `files`, or `timeout` passes.
    async fn wait(
        &self,
        config: &Config,
        identity: &ClusterIdentity,
        peers: &GrpcPeers,
        files: Listing,
        timeout: Duration,
    ) -> Result<WaitEnd, Failure> {
        let committed = self.try_blocking(SelfRepair::committed).await?;
        let me = identity.data().identity().node_id;
        let record = self.0.record();
        let recorded = record.membership.iter().flat_map(AppliedMembership::members);
        let mut members = configured_members(config).members;
        members.extend(recorded.map(|member| (member.node_id, member.peer_address.clone())));
        members.retain(|(node_id, _)| *node_id != me);
        members.sort_unstable();
        members.dedup();
        let links: Vec<_> =
            members.iter().map(|(node_id, address)| peers.link(*node_id, address)).collect();
        let within = scaled_timeout(limits::REBUILD_PERMIT_TIMEOUT, config.raft.heartbeat);
        let started = Instant::now();
        while started.elapsed() < timeout {
            let is_permitted = may_discard(me, committed, &links, within).await;
            if self.blocking(SelfRepair::listing).await? != files {
                self.until_files_settle().await?;
                return Ok(WaitEnd::FilesChanged);
            }
            if is_permitted {
                return Ok(WaitEnd::Permitted);
            }
            sleep(limits::REBUILD_RETRY_DELAY).await;
        }
        // An operator may have begun to copy files back during the last pause, so wait for that to
        // end.
        self.until_files_settle().await?;
        Ok(WaitEnd::TimedOut)
    }

    /// Waits until the files stop changing. A log that is still being copied would look truncated.
    async fn until_files_settle(&self) -> Result<(), Failure> {
        loop {
            let before = self.blocking(SelfRepair::listing).await?;
            sleep(limits::STORES_SETTLE_DELAY).await;
            if self.blocking(SelfRepair::listing).await? == before {
                return Ok(());
            }
        }
    }

    /// Records a rebuild for `error`, if the node may repair itself.
    async fn rebuild(&self, error: &StorageError) -> Ended {
        let detail = error.to_string();
        match self.blocking(move |it| it.begin(RepairCause::Corruption, detail)).await {
            Ok(Ok(Ok(()))) => Ended { failure: fatal::of_storage(error), restarts: true },
            Ok(Ok(Err(obstacle))) => {
                fatal::from_open_error(OpenError::NotRepaired { error: error.clone(), obstacle })
                    .into()
            }
            // The rebuild could not even be recorded, so a restart would not help.
            Ok(Err(_)) | Err(_) => fatal::of_storage(error).into(),
        }
    }

    pub(super) async fn after_start_error(&self, error: &StartError) -> Ended {
        match error {
            StartError::Storage(error @ StorageError::Corrupt { .. }) => self.rebuild(error).await,
            error => fatal::of_start(error).into(),
        }
    }

    /// The number of repairs so far.
    pub(super) fn count(&self) -> u64 {
        self.0.record().repairs.last().map_or(0, |repair| repair.number)
    }

    /// Decides whether a running node restarts after `failure`. `count` is the number of repairs
    /// that were recorded when the node started, and `error` is its first storage error.
    pub(super) async fn after_failure(
        &self,
        failure: Failure,
        count: u64,
        error: Option<StorageError>,
    ) -> Ended {
        match error {
            // Consensus has already recorded a new repair.
            Some(_) if self.count() > count => match self.0.due() {
                Ok(due) => Ended { failure, restarts: due.is_some() },
                Err(refusal) => fatal::from_open_error(refusal).into(),
            },
            Some(error @ StorageError::Corrupt { .. }) => self.rebuild(&error).await,
            _ => failure.into(),
        }
    }
}
