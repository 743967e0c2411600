//! `stampede.admin.v1.LeaseService`, and the checks of serial leases when a series is opened.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use stampede_consensus::Consistency;
use stampede_domain::recovery::{LeaseChange, RecoveryCommand, RecoveryOutcome};
use stampede_domain::series::SeriesTerms;
use stampede_domain::{Command, LedgerView as _, Outcome, SeriesCode};
use stampede_proto::admin::lease_service_server::LeaseService;
use stampede_proto::admin::{AbandonLeasesRequest, AbandonLeasesResponse};
use stampede_storage::RocksView;
use stampede_transport::errors::{Failure, Reason};
use stampede_transport::security::Rights;
use stampede_transport::wire::deadline;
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
    /// The check values, in hexadecimal, of another cluster's serial keys. They are set if the
    /// target holds that cluster's backups, but that cluster's series are unknown.
    pub foreign_keys: Mutex<BTreeSet<String>>,
    /// The series of another cluster whose leases are in the target, each with its ceiling.
    pub foreign_series: Mutex<Vec<(SeriesTerms, u64)>>,
    /// The result of the latest read of the target. It is updated only while the ledger has no
    /// series and was never restored.
    pub target_state: Mutex<TargetState>,
}

impl Admin {
    pub fn with_leases(self, leases: Arc<LeaseHints>) -> Self {
        Self { leases, ..self }
    }

    /// Refuses to open a series if another cluster, whose data is in the backup target, may have
    /// issued the same codes. That happens when an operator runs `init` on empty disks instead of
    /// restoring.
    pub(super) async fn check_not_issued_by_another(
        &self,
        command: &Command,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let Command::OpenSeries(terms) = command else { return Ok(()) };
        while self.leases.is_held.load(Ordering::Acquire) {
            if Instant::now() + LEASE_TICK >= deadline {
                return Err(Failure::new(
                    Reason::NotInTime,
                    "this node is still comparing its history with the backup target",
                ));
            }
            tokio::time::sleep(LEASE_TICK / 5).await;
        }
        let has_foreign_key =
            self.leases.foreign_keys.lock().contains(&hex::encode(terms.key_check()));
        if has_foreign_key && terms.floor().is_none() {
            // A restored ledger is exempt, because it decides for itself whether a series needs a
            // floor.
            let look_up = |view: &RocksView| Ok(view.totals()?.is_restored());
            let within = deadline.saturating_duration_since(Instant::now());
            let (_, is_restored) = self.handler.read(Consistency::Stale, within, look_up).await?;
            if !is_restored {
                let message = "backup.target holds another cluster with this serial key, which \
                               may have issued this series: restore that cluster instead, or give \
                               a floor above every number that it issued";
                return Err(Failure::new(Reason::FloorRequired, message)
                    .about("series", terms.code().to_string()));
            }
        }
        let first = terms.floor().unwrap_or(terms.first_number().get());
        let overlaps = |(other, ceiling): &&(SeriesTerms, u64)| {
            // Ceilings and ends are exclusive.
            let has_common_numbers =
                first < *ceiling && other.first_number().get() < terms.end_number();
            (other.code(), other.key_check()) == (terms.code(), terms.key_check())
                && has_common_numbers
        };
        let Some(ceiling) =
            self.leases.foreign_series.lock().iter().find(overlaps).map(|(_, ceiling)| *ceiling)
        else {
            return Ok(());
        };
        let message = format!(
            "backup.target shows that another cluster with this serial key may have issued this \
             series below {ceiling}: restore that cluster instead, or choose another code"
        );
        Err(Failure::new(Reason::FloorRequired, message).about("series", terms.code().to_string()))
    }

    /// Waits briefly until a serial lease allows the new series to sell. A timeout is no error,
    /// because the series is already open.
    pub(super) async fn wait_for_first_lease(&self, code: SeriesCode, within: Duration) {
        let is_due = self.leases.is_enabled.load(Ordering::Relaxed);
        let is_covered = move |view: &RocksView| {
            let recovery = view.totals()?.recovery;
            let is_pending =
                is_due && recovery.leases.target.is_none() && !recovery.terms.is_rehearsal;
            let series = view.series(code)?;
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

    async fn abandon(
        &self,
        request: &Request<AbandonLeasesRequest>,
    ) -> Result<AbandonLeasesResponse, Failure> {
        let within = deadline::budget(request.metadata());
        let named = &request.get_ref().target;
        let read = |view: &RocksView| Ok(view.totals()?.recovery.leases);
        let (_, leases) = self.handler.read(Consistency::Linearizable, within / 2, read).await?;
        match leases.target.as_deref() {
            None => return Ok(AbandonLeasesResponse { receipt: None }),
            Some(target) if !is_name_of(named, target) => {
                return Err(Failure::invalid("target", format!("must be {target}")));
            }
            Some(_) => {}
        }
        let change = LeaseChange {
            revision: leases.revision,
            target: None,
            record: 0,
            ceilings: Vec::new(),
        };
        let command =
            Rights::from_request(request).attribute(RecoveryCommand::SetLeases(change).into())?;
        let done = Outcome::Recovery(Box::new(RecoveryOutcome::Done));
        let receipt = self.execute(command, &done, ("target", named.clone()), within / 2).await?;
        tracing::warn!(
            event = "leases_abandoned",
            location = named,
            "the cluster no longer obeys the ceilings in this target"
        );
        Ok(AbandonLeasesResponse { receipt: Some(receipt) })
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
        self.calls
            .abandon_leases
            .count(async { Ok(Response::new(self.abandon(&request).await?)) })
            .await
    }
}
