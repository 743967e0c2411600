//! `stampede.admin.v1.LeaseService`, and the wait for a new series' first lease.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use stampede_consensus::Consistency;
use stampede_domain::recovery::{LeaseChange, RecoveryCommand, RecoveryOutcome};
use stampede_domain::{LedgerView as _, Outcome, Series, SeriesCode};
use stampede_net::Call;
use stampede_net::errors::Failure;
use stampede_proto::admin::lease_service_server::LeaseService;
use stampede_proto::admin::{AbandonLeasesRequest, AbandonLeasesResponse};
use stampede_storage::RocksView;
use tonic::{Request, Response, Status};

use super::Admin;
use crate::limits::{LEASE_FIRST_WAIT, LEASE_TICK};
use crate::new_cluster::TargetState;

/// Facts about the backup target. The backup tasks set them, and the admin services read them.
#[derive(Debug, Default)]
pub struct LeaseHints {
    /// Whether this node's configuration enables serial leases.
    pub is_enabled: AtomicBool,
    /// True from the node's start until the node has compared its history with the backup target.
    pub is_held: AtomicBool,
    /// The result of the latest read of the target. It is updated only while the ledger has no
    /// series and was never restored.
    pub target_state: Mutex<TargetState>,
}

impl Admin {
    pub fn with_leases(self, leases: Arc<LeaseHints>) -> Self {
        Self { leases, ..self }
    }

    /// Waits briefly until a serial lease allows the new series to sell. A timeout is no error,
    /// because the series is already open.
    pub(super) async fn wait_for_first_lease(&self, code: SeriesCode, within: Duration) {
        let is_due = self.leases.is_enabled.load(Ordering::Relaxed);
        let is_covered = move |view: &RocksView| {
            let recovery = view.totals()?.recovery;
            let is_pending =
                is_due && recovery.leases.target.is_none() && !recovery.terms.is_rehearsal;
            let series = view.get::<Series>(&code)?;
            Ok(!is_pending
                && series
                    .is_some_and(|series| series.free() == 0 || recovery.lease_covers(&series, 1)))
        };
        let deadline = Instant::now() + LEASE_FIRST_WAIT.min(within * 3 / 4);
        while Instant::now() < deadline
            && matches!(
                self.handler.read(Consistency::Stale, within / 4, is_covered).await,
                Ok((_, false))
            )
        {
            tokio::time::sleep(LEASE_TICK / 5).await;
        }
    }
}

/// Whether `name` refers to `target`. For an S3 bucket, the name may omit the `#…` suffix that
/// identifies the endpoint.
fn is_name_of(name: &str, target: &str) -> bool {
    let location = target.rsplit_once('#').map(|(location, _)| location);
    name == target || (name.starts_with("s3://") && location == Some(name))
}

#[tonic::async_trait]
impl LeaseService for Admin {
    async fn abandon_leases(
        &self,
        request: Request<AbandonLeasesRequest>,
    ) -> Result<Response<AbandonLeasesResponse>, Status> {
        let (call, request) = Call::begin(request);
        let named = &request.target;
        let read = |view: &RocksView| Ok(view.totals()?.recovery.leases);
        let (_, leases) =
            self.handler.read(Consistency::Linearizable, call.budget / 2, read).await?;
        match leases.target.as_deref() {
            None => return Ok(Response::new(AbandonLeasesResponse { receipt: None })),
            Some(target) if !is_name_of(named, target) => {
                return Err(Failure::invalid("target", format!("must be {target}")).into());
            }
            Some(_) => {}
        }
        let change = LeaseChange {
            revision: leases.revision,
            target: None,
            record: 0,
            ceilings: Vec::new(),
        };
        let command = call.rights.attribute(RecoveryCommand::SetLeases(change).into())?;
        let done = Outcome::Recovery(Box::new(RecoveryOutcome::Done));
        let receipt =
            self.execute(command, &done, ("target", named.clone()), call.budget / 2).await?;
        tracing::warn!(
            event = "leases_abandoned",
            location = named,
            "the cluster no longer obeys the ceilings in this target"
        );
        Ok(Response::new(AbandonLeasesResponse { receipt: Some(receipt) }))
    }
}
