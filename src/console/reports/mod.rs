//! `stampede.admin.v1.ReportService`: the console's lists, accounts, sales and node details.
//!
//! No index orders the records by time, because every write would pay for it. The audit trail is in
//! that order already, so the lists and the search read it backwards ([`trail`]). All of these
//! reads take turns ([`pacer`]).

mod account;
mod books;
mod days;
mod disputes;
mod filter;
mod find;
mod lists;
mod pacer;
mod sales;
mod trail;

use filter::List;
use pacer::Pacer;
use stampede_api::issuance::Issuance;
use stampede_api::wire;
use stampede_domain::{Event, LedgerView as _};
use stampede_net::Call;
use stampede_proto::admin::report_service_server::ReportService;
use stampede_proto::{admin, v1};
use stampede_storage::audit::AuditRecord;
use stampede_storage::codec::decode_audit_record;
use stampede_storage::{LedgerStore as _, RocksView, StorageError};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::Console;
use crate::limits;

#[derive(Clone)]
pub struct Reports {
    console: Console,
    pacer: Pacer,
}

impl Console {
    /// Creates the handler that implements both `ReportService` and `BookService` on the admin
    /// port.
    pub fn reports(&self) -> Reports {
        Reports { console: self.clone(), pacer: Pacer::new(self.sources.handler.clone()) }
    }
}

fn restored_at_ms(view: &RocksView, log_index: u64) -> Result<u64, StorageError> {
    let record =
        view.audit_record(log_index)?.map(|bytes| decode_audit_record(&bytes)).transpose()?;
    for executed in record.iter().flat_map(AuditRecord::executed) {
        if let Event::RestoreRecorded { at_ms, .. } = executed.event {
            return Ok(at_ms);
        }
    }
    Ok(0)
}

impl Reports {
    async fn list(
        &self,
        list: List,
        request: Request<admin::ListNewestRequest>,
    ) -> Result<Response<admin::ListNewestResponse>, Status> {
        let (call, request) = Call::begin(request);
        let page = lists::page(&self.pacer, list, &request, call.deadline.into());
        Ok(Response::new(page.await?))
    }

    /// Returns the time of the restore, or `None` if the ledger was never restored. If the read
    /// fails or is slow, the time is 0, so that a slow disk does not hold up the report on the
    /// nodes.
    async fn restored_at_ms(&self) -> Option<i64> {
        let sources = &self.console.sources;
        let view = sources.node().ledger().view();
        let log_index = view.totals().ok().filter(|totals| totals.is_restored())?.restored_at_index;
        let deadline = Instant::now() + limits::CONSOLE_PEER_TIMEOUT;
        Some(
            sources
                .handler
                .look_up_page(deadline, move || restored_at_ms(&view, log_index))
                .await
                .map_or(0, wire::ms),
        )
    }
}

#[tonic::async_trait]
impl ReportService for Reports {
    async fn list_newest_orders(
        &self,
        request: Request<admin::ListNewestRequest>,
    ) -> Result<Response<admin::ListNewestResponse>, Status> {
        self.list(List::Orders, request).await
    }

    async fn list_newest_payments(
        &self,
        request: Request<admin::ListNewestRequest>,
    ) -> Result<Response<admin::ListNewestResponse>, Status> {
        self.list(List::Payments, request).await
    }

    async fn list_newest_refunds(
        &self,
        request: Request<admin::ListNewestRequest>,
    ) -> Result<Response<admin::ListNewestResponse>, Status> {
        self.list(List::Refunds, request).await
    }

    async fn get_account(
        &self,
        request: Request<admin::GetAccountRequest>,
    ) -> Result<Response<admin::GetAccountResponse>, Status> {
        let (call, request) = Call::begin(request);
        let answer = account::read(&self.pacer, &request.account_id, call.deadline.into());
        Ok(Response::new(answer.await?))
    }

    async fn list_used_stamps(
        &self,
        request: Request<v1::ListAccountStampsRequest>,
    ) -> Result<Response<v1::ListAccountStampsResponse>, Status> {
        let (call, request) = Call::begin(request);
        let sources = &self.console.sources;
        let issuance =
            Issuance::new(sources.handler.clone(), sources.calls.clone(), sources.stop.clone());
        Ok(Response::new(issuance.account_stamps(&request, &call).await?))
    }

    async fn find(
        &self,
        request: Request<admin::FindRequest>,
    ) -> Result<Response<admin::FindResponse>, Status> {
        let (call, request) = Call::begin(request);
        let answer = find::page(&self.pacer, &request, &call.rights, call.deadline.into());
        Ok(Response::new(answer.await?))
    }

    async fn get_sales(
        &self,
        request: Request<admin::GetSalesRequest>,
    ) -> Result<Response<admin::GetSalesResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(sales::read(&self.pacer, &request, call.deadline.into()).await?))
    }

    async fn get_nodes(
        &self,
        request: Request<admin::GetNodesRequest>,
    ) -> Result<Response<admin::GetNodesResponse>, Status> {
        Call::begin(request);
        let ((_, nodes), restored_at_ms) =
            tokio::join!(self.console.surveyed(), self.restored_at_ms());
        Ok(Response::new(admin::GetNodesResponse { nodes, restored_at_ms }))
    }
}
