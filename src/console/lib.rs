//! `stampede.admin.v1.ConsoleService`: the read-only views behind the web console.
//!
//! The pages are in the crate `web`, and reach this service through the REST transcoder.

mod callers;
mod cluster;
mod diagnostics;
mod history;
pub mod limits;
mod load;
mod money;
mod rates;
mod refusals;
mod reports;
mod search;
mod shared_result;
pub mod summary;

use std::sync::Arc;

use cluster::{Survey, Surveyed};
use shared_result::SharedResult;
use stampede_api::Handler;
use stampede_net::errors::Failure;
use stampede_net::{Call, CallMetrics};
use stampede_peers::{ClusterIdentity, ClusterNode, GrpcPeers};
use stampede_proto::admin;
use stampede_proto::admin::console_service_server::ConsoleService;
use stampede_refunds::survey::RefundSurvey;
use tokio::sync::watch;
use tonic::{Request, Response, Status};

pub use self::diagnostics::Diagnostics;

/// The parts of a node that the console reads.
#[derive(Clone)]
pub struct Sources {
    pub handler: Handler<ClusterNode>,
    pub identity: ClusterIdentity,
    pub peers: GrpcPeers,
    pub calls: Arc<CallMetrics>,
    /// Returns the node's last survey of the refunds due.
    pub refund_survey: Arc<dyn Fn() -> Arc<RefundSurvey> + Send + Sync>,
    pub stop: watch::Receiver<bool>,
}

impl Sources {
    fn node(&self) -> &ClusterNode {
        self.handler.node()
    }
}

#[derive(Clone)]
pub struct Console {
    sources: Sources,
    survey: Arc<Survey>,
    cluster: SharedResult<Surveyed>,
    money: SharedResult<Result<admin::GetMoneyResponse, Failure>>,
}

impl Console {
    /// Creates the service, and starts to sample the node's load.
    pub fn start(sources: Sources, diagnostics: Arc<dyn Diagnostics>) -> Self {
        let node = sources.node().clone();
        tokio::spawn(load::keep_sampling(node, sources.calls.clone(), sources.stop.clone()));
        Self {
            survey: Arc::new(Survey::new(sources.clone(), diagnostics)),
            sources,
            cluster: SharedResult::new(limits::CONSOLE_CLUSTER_MAX_AGE),
            money: SharedResult::new(limits::CONSOLE_MONEY_MAX_AGE),
        }
    }

    async fn surveyed(&self) -> Surveyed {
        self.cluster.get(self.survey.clone().run()).await
    }
}

#[tonic::async_trait]
impl ConsoleService for Console {
    async fn get_cluster(
        &self,
        request: Request<admin::GetClusterRequest>,
    ) -> Result<Response<admin::GetClusterResponse>, Status> {
        let (call, _) = Call::begin(request);
        let caller = call.rights.caller().map(|caller| caller.to_string()).unwrap_or_default();
        let (cluster, _) = self.surveyed().await;
        Ok(Response::new(admin::GetClusterResponse { caller, ..cluster }))
    }

    async fn get_money(
        &self,
        request: Request<admin::GetMoneyRequest>,
    ) -> Result<Response<admin::GetMoneyResponse>, Status> {
        Call::begin(request);
        Ok(Response::new(self.money.get(money::read(self.sources.clone())).await?))
    }

    async fn search(
        &self,
        request: Request<admin::SearchRequest>,
    ) -> Result<Response<admin::SearchResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(search::run(&self.sources, &request.query, &call).await?))
    }

    async fn get_order_history(
        &self,
        request: Request<admin::GetOrderHistoryRequest>,
    ) -> Result<Response<admin::GetOrderHistoryResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(history::get(&self.sources, &request.order_id, &call).await?))
    }
}
