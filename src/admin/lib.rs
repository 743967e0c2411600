//! Services of the admin port, which is separate from the client port.
//!
//! [`Admin`] implements `stampede.admin.v1.AdminService` for operators, auditors and drills.

pub mod archive;
pub(crate) mod audit_stream;
pub mod backup;
#[cfg(feature = "drill-controls")]
pub(crate) mod drill;
mod drill_ledger;
pub(crate) mod exports;
mod keys;
pub mod leases;
pub mod limits;
mod members;
pub mod new_cluster;
mod pagination;
mod payment_lists;
mod payments;
pub mod port;
mod quotas;
pub mod recovery;
mod refunds;
mod serial_keys;
mod service;
pub(crate) mod status;
pub(crate) mod streaming;
pub mod support;
pub mod waiting_port;

use std::sync::Arc;
use std::time::{Duration, Instant};

use pagination::Paginator;
use stampede_api::handler::{Handler, unexpected_reply};
use stampede_console::{Diagnostics, Sources};
use stampede_domain::{Command, DrillId, Outcome};
use stampede_net::errors::{Failure, Reason};
use stampede_net::metrics::CallMetrics;
use stampede_peers::{ClusterIdentity, ClusterNode, DialOverrides, GrpcPeers};
use stampede_proto::admin::GetStatusResponse;
use stampede_proto::v1;
use stampede_refunds::survey::RefundSurvey;
use stampede_storage::proto::MemberNode;
use stampede_webhooks::endpoints::Endpoints;
use streaming::ResponseStreamLimiter;
use support::Support;
use tokio::sync::watch;

use crate::quotas::Quotas;

#[derive(Clone)]
pub struct Admin {
    handler: Handler<ClusterNode>,
    identity: ClusterIdentity,
    peers: GrpcPeers,
    /// The configured members, from which `Init` creates the cluster.
    members: Vec<MemberNode>,
    calls: Arc<CallMetrics>,
    exports: ResponseStreamLimiter,
    watches: ResponseStreamLimiter,
    stop: watch::Receiver<bool>,
    lists: Paginator,
    started: Instant,
    encrypts_backups: bool,
    archive: Option<Arc<archive::ArchiveFlushes>>,
    leases: Arc<leases::LeaseHints>,
    complete_status: Arc<dyn Fn(GetStatusResponse) -> GetStatusResponse + Send + Sync>,
    refund_survey: Arc<dyn Fn() -> Arc<RefundSurvey> + Send + Sync>,
}

impl Admin {
    #[must_use]
    pub fn new(
        handler: Handler<ClusterNode>,
        identity: ClusterIdentity,
        members: Vec<MemberNode>,
        calls: Arc<CallMetrics>,
        started: Instant,
        stop: watch::Receiver<bool>,
    ) -> Self {
        let exports = ResponseStreamLimiter::exports(stop.clone());
        let watches = ResponseStreamLimiter::watches(stop.clone());
        let complete_status = Arc::new(|status| status);
        Self {
            handler,
            peers: GrpcPeers::new(identity.clone(), DialOverrides::default()),
            identity,
            members,
            calls,
            exports,
            watches,
            stop,
            lists: Paginator::default(),
            started,
            encrypts_backups: false,
            archive: None,
            leases: Arc::default(),
            complete_status,
            refund_survey: Arc::new(Arc::<RefundSurvey>::default),
        }
    }

    /// Sets the peer client, so that the admin services reach other members the same way as Raft
    /// does.
    #[must_use]
    pub fn with_peers(self, peers: GrpcPeers) -> Self {
        Self { peers, ..self }
    }

    /// Sets a function that completes each status response with facts that only the server knows.
    #[must_use]
    pub fn completing_status(
        self,
        with: impl Fn(GetStatusResponse) -> GetStatusResponse + Send + Sync + 'static,
    ) -> Self {
        Self { complete_status: Arc::new(with), ..self }
    }

    /// Sets a function that returns the node's last survey of the refunds due.
    #[must_use]
    pub fn with_refund_survey(
        self,
        last: impl Fn() -> Arc<RefundSurvey> + Send + Sync + 'static,
    ) -> Self {
        Self { refund_survey: Arc::new(last), ..self }
    }

    /// Returns a copy of this service that works on the ledger of `drill`.
    pub(crate) fn for_drill(&self, drill: DrillId) -> Self {
        Self { handler: self.handler.for_ledger(Some(drill)), ..self.clone() }
    }

    /// Creates the admin port's `EndpointService`.
    pub(crate) fn endpoints(&self) -> Endpoints {
        Endpoints { handler: self.handler.clone() }
    }

    /// Creates the admin port's `QuotaService`.
    pub fn quotas(&self) -> Quotas {
        Quotas { handler: self.handler.clone() }
    }

    /// Creates the admin port's `SupportService`. `node` supplies the diagnostics.
    pub(crate) fn support(&self, node: Arc<dyn Diagnostics>) -> Support {
        Support::new(node, self.stop.clone())
    }

    fn console_sources(&self) -> Sources {
        Sources {
            handler: self.handler.clone(),
            identity: self.identity.clone(),
            peers: self.peers.clone(),
            calls: self.calls.clone(),
            refund_survey: self.refund_survey.clone(),
            stop: self.stop.clone(),
        }
    }

    fn node(&self) -> &ClusterNode {
        self.handler.node()
    }

    /// Creates the cluster and returns its id.
    ///
    /// Every member's identity is durable before the first log entry is written. After a crash or a
    /// failure between the two steps, the same call at any member completes the job.
    async fn initialize(&self, cluster_name: String, within: Duration) -> Result<String, Failure> {
        if self.node().status().initialized {
            return Err(Failure::new(
                Reason::AlreadyInitialized,
                "the cluster is already initialised",
            ));
        }
        let restored_members = self.node().replica().restored_members();
        let is_restored = restored_members.is_some();
        let members = restored_members.unwrap_or_else(|| self.members.clone());
        let cluster =
            stampede_peers::choose_cluster(&self.identity, &members, cluster_name).await?;
        // Check the target only after `choose_cluster` has asked the members. If a member still has
        // its data, the operator should learn that first, because no restore from the target is
        // needed.
        if !is_restored {
            self.check_target_is_usable(within).await?;
        }
        stampede_peers::join_members(&self.identity, &members, &cluster, |error| {
            self.handler.stop_for(error)
        })
        .await?;
        self.node().initialize(members).await?;
        Ok(cluster.id)
    }

    /// Raises the new cluster's feature level, and waits for that until `deadline`. A failure does
    /// not fail `Init`: the cluster exists, and sells once it is finalized.
    async fn raise_initial_level(&self, deadline: tokio::time::Instant) {
        let node = self.node().clone();
        // Use a separate task, so that the level is raised even if the caller stops waiting.
        let raising = tokio::spawn(async move {
            if let Err(error) =
                node.membership().raise_initial_level(limits::INITIAL_LEVEL_TIMEOUT).await
            {
                tracing::warn!(event = "level_not_raised", %error, "the new cluster may be at level 0: run `stampede upgrade finalize`");
            }
        });
        let _reported_by_the_task = tokio::time::timeout_at(deadline, raising).await;
    }

    /// Executes a command whose only successful outcome is `done`. A refusal names the resource in
    /// `about`.
    async fn execute(
        &self,
        command: Command,
        done: &Outcome,
        about: (&'static str, String),
        within: Duration,
    ) -> Result<v1::Receipt, Failure> {
        let (receipt, outcome) = self.handler.execute(command, within).await?;
        if let Outcome::Refused(refusal) = outcome {
            let (kind, name) = about;
            return Err(Failure::refused(refusal, Some(receipt)).about(kind, name));
        }
        if outcome == *done { Ok(receipt) } else { Err(unexpected_reply()) }
    }
}
