//! `stampede.admin.v1.ConsoleService`: the read-only views behind the web console.
//!
//! The pages are in `transport::web`, and reach this service through the REST transcoder.

mod callers;
mod cluster;
mod history;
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
use stampede_proto::admin;
use stampede_proto::admin::console_service_server::ConsoleService;
use stampede_transport::errors::Failure;
use stampede_transport::security::Rights;
use stampede_transport::wire::deadline;
use tonic::{Request, Response, Status};

use super::Admin;
use super::support::Diagnostics;
use crate::limits;

#[derive(Clone)]
pub(crate) struct Console {
    admin: Admin,
    survey: Arc<Survey>,
    cluster: SharedResult<Surveyed>,
    money: SharedResult<Result<admin::GetMoneyResponse, Failure>>,
}

impl Admin {
    /// Creates the admin port's `ConsoleService`, and starts to sample the node's load.
    pub(crate) fn console(&self, diagnostics: Arc<dyn Diagnostics>) -> Console {
        tokio::spawn(load::keep_sampling(
            self.node().clone(),
            self.calls.clone(),
            self.stop.clone(),
        ));
        Console {
            admin: self.clone(),
            survey: Arc::new(Survey::new(self.clone(), diagnostics)),
            cluster: SharedResult::new(limits::CONSOLE_CLUSTER_MAX_AGE),
            money: SharedResult::new(limits::CONSOLE_MONEY_MAX_AGE),
        }
    }
}

impl Console {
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
        let caller = Rights::from_request(&request)
            .caller()
            .map(|caller| caller.to_string())
            .unwrap_or_default();
        let answer = async {
            let (cluster, _) = self.surveyed().await;
            Ok(admin::GetClusterResponse { caller, ..cluster })
        };
        self.admin.calls.get_cluster.respond(answer).await
    }

    async fn get_money(
        &self,
        _request: Request<admin::GetMoneyRequest>,
    ) -> Result<Response<admin::GetMoneyResponse>, Status> {
        self.admin.calls.get_money.respond(self.money.get(money::read(self.admin.clone()))).await
    }

    async fn search(
        &self,
        request: Request<admin::SearchRequest>,
    ) -> Result<Response<admin::SearchResponse>, Status> {
        let rights = Rights::from_request(&request);
        let within = deadline::budget(request.metadata());
        let answer = search::run(&self.admin, &request.get_ref().query, &rights, within);
        self.admin.calls.search.respond(answer).await
    }

    async fn get_order_history(
        &self,
        request: Request<admin::GetOrderHistoryRequest>,
    ) -> Result<Response<admin::GetOrderHistoryResponse>, Status> {
        let within = deadline::budget(request.metadata());
        let answer = history::get(&self.admin, &request.get_ref().order_id, within);
        self.admin.calls.get_order_history.respond(answer).await
    }
}
