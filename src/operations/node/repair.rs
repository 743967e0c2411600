//! The process's part in a repair: opening damaged stores, and restarting for a rebuild.
//!
//! A repair always begins at a start. A node that finds a fault later records it, and the command
//! line replaces the process with a new one, which closes every file and connection.

use std::sync::Arc;

use stampede_base::exit::Failure;
use stampede_base::planted;
use stampede_consensus::node::repair::rebuild::may_discard;
use stampede_consensus::{Peers as _, StartError};
use stampede_storage::offline::SelfRepair;
use stampede_storage::proto::{AppliedMembership, Repair, RepairCause};
use stampede_storage::{
    DataDir, LedgerMeta, LogPosition, MemoryBudget, OpenError, RepairPolicy, RocksLedger, RocksLog,
    StorageError,
};
use stampede_transport::{ClusterIdentity, GrpcPeers};
use tokio::time::sleep;

use super::{configured_members, fatal, join};
use crate::config::Config;
use crate::limits;

/// The end of a node's run, other than a requested stop.
pub struct Ended {
    pub failure: Failure,
    /// A repair is recorded, which a new process will carry out.
    pub restarts: bool,
}

impl From<Failure> for Ended {
    fn from(failure: Failure) -> Self {
        Self { failure, restarts: false }
    }
}

#[derive(Clone)]
pub(super) struct Repairer(SelfRepair);

impl Repairer {
    pub(super) fn new(config: &Config, data: Arc<DataDir>) -> Result<Self, Failure> {
        let policy = RepairPolicy {
            automatic: config.repair.automatic && !planted::disables_repair(),
            max_per_day: config.repair.max_per_day,
            // A node that belongs to no cluster yet has nothing to forget.
            distrust_restarts: config.repair.distrust_restarts
                && !data.identity().cluster_id.is_empty(),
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

    /// The members as this node last applied them, if its ledger is unusable or not yet rebuilt.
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
    ) -> Result<(RocksLog, RocksLedger), Ended> {
        if let Some(repair) =
            self.0.due().map_err(fatal::from_open_error)?.filter(|repair| repair.must_set_aside)
        {
            let committed = self.0.committed().map_err(|error| fatal::of_storage(&error))?;
            tokio::select! {
                () = self.wait_for_permit(config, identity, peers, &repair, committed) => {}
                ban = identity.banned() => return Err(join::banned(ban).into()),
            }
            let spare_bytes = config.node.disk_floor.bytes();
            let moved = self.blocking(move |it| it.set_aside(repair.number, spare_bytes)).await?;
            moved.map_err(|error| fatal::of_storage(&error))?;
        }
        let memory =
            MemoryBudget(usize::try_from(config.node.storage_memory.bytes()).unwrap_or(usize::MAX));
        match self.blocking(move |it| it.open_stores(memory)).await? {
            Ok(stores) => Ok(stores),
            Err(OpenError::Gap(error) | OpenError::Other(error @ StorageError::Corrupt { .. })) => {
                Err(self.rebuild(&error).await)
            }
            Err(error) => Err(fatal::from_open_error(error).into()),
        }
    }

    async fn wait_for_permit(
        &self,
        config: &Config,
        identity: &ClusterIdentity,
        peers: &GrpcPeers,
        repair: &Repair,
        committed: Option<LogPosition>,
    ) {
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
        tracing::warn!(
            event = "repair_waiting",
            cause = repair.cause().name(),
            detail = repair.detail,
            "this node needs new stores: it keeps the old ones until a leader confirms that a \
             majority has all their data"
        );
        let within = stampede_consensus::limits::scaled_timeout(
            limits::REBUILD_PERMIT_TIMEOUT,
            config.raft.heartbeat,
        );
        while !may_discard(me, committed, &links, within).await {
            sleep(limits::REBUILD_RETRY_DELAY).await;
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
            // The disk does not even take the record.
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

    /// Decides how a running node ends after `failure`. It had started after `count` repairs, and
    /// `error` is its first storage error.
    pub(super) async fn after_failure(
        &self,
        failure: Failure,
        count: u64,
        error: Option<StorageError>,
    ) -> Ended {
        match error {
            // Consensus has recorded one.
            Some(_) if self.count() > count => match self.0.due() {
                Ok(due) => Ended { failure, restarts: due.is_some() },
                Err(refusal) => fatal::from_open_error(refusal).into(),
            },
            Some(error @ StorageError::Corrupt { .. }) => self.rebuild(&error).await,
            _ => failure.into(),
        }
    }
}
