//! The RPC methods of `stampede.admin.v1.AdminService`.

use futures_util::StreamExt as _;
use futures_util::stream::{self, BoxStream};
use stampede_api::wire::{self, validate};
use stampede_consensus::{Consistency, TransferError};
use stampede_domain::{LedgerView, Order, Outcome, Policy};
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_net::security::Export;
use stampede_proto::admin::admin_service_server::AdminService;
use stampede_proto::{admin, v1};
use stampede_storage::codec::corrupt;
use stampede_storage::{EndedState, RocksView, SortedKeys};
use tonic::{Request, Response, Status};

use super::exports::{export, export_failure, export_of_drill, send_scan};
use super::refunds::Listed;
use super::{Admin, audit_stream, recovery, status};
use crate::limits;

#[tonic::async_trait]
impl AdminService for Admin {
    async fn init(
        &self,
        request: Request<admin::InitRequest>,
    ) -> Result<Response<admin::InitResponse>, Status> {
        let (call, request) = Call::begin(request);
        let named = Some(request.cluster_name).filter(|name| !name.is_empty());
        let name = named.unwrap_or_else(|| self.node().settings().cluster_name.clone());
        validate::cluster_name(&name)?;
        let cluster_id = self.initialize(name, call.budget).await?;
        self.raise_initial_level(call.deadline.into()).await;
        let status = self.node().status();
        let level = status.level.0;
        let supported_level = status.supported_level.0;
        Ok(Response::new(admin::InitResponse { cluster_id, level, supported_level }))
    }

    async fn get_status(
        &self,
        request: Request<admin::GetStatusRequest>,
    ) -> Result<Response<admin::GetStatusResponse>, Status> {
        Call::begin(request);
        let status =
            status::status(&self.handler, &self.identity.data().identity(), self.started).await;
        Ok(Response::new((self.complete_status)(status)))
    }

    async fn transfer_leader(
        &self,
        request: Request<admin::TransferLeaderRequest>,
    ) -> Result<Response<admin::TransferLeaderResponse>, Status> {
        let (call, request) = Call::begin(request);
        let to = Some(request.to_node_id).filter(|to| *to != 0);
        let leadership = self.node().leadership();
        let leader_id = leadership.transfer_leader(to, call.budget).await.map_err(|error| {
            let leader = match &error {
                TransferError::NotLeader { leader } => *leader,
                _ => None,
            };
            let mut failure = Failure::from(error);
            if let Some(why) = leadership.why_no_successor(to) {
                failure.message = format!("{}: {why}", failure.message);
            }
            self.handler.with_leader(failure, leader)
        })?;
        Ok(Response::new(admin::TransferLeaderResponse { leader_id }))
    }

    async fn set_drained(
        &self,
        request: Request<admin::SetDrainedRequest>,
    ) -> Result<Response<admin::SetDrainedResponse>, Status> {
        let (_, request) = Call::begin(request);
        let drained = request.drained;
        let leadership = self.node().leadership();
        match self.handler.drill() {
            None => leadership.set_drained(drained),
            Some(_) => leadership.set_drained_by_drill(drained).map_err(|cause| {
                let rule = "a drill may drain only the leader, and only while all voters \
                            are in service";
                Failure::new(Reason::NotEligible, format!("{cause}: {rule}"))
            })?,
        }
        Ok(Response::new(admin::SetDrainedResponse {}))
    }

    async fn trigger_snapshot(
        &self,
        request: Request<admin::TriggerSnapshotRequest>,
    ) -> Result<Response<admin::TriggerSnapshotResponse>, Status> {
        let (call, _) = Call::begin(request);
        let snapshot_index =
            self.node().trigger_snapshot(call.budget).await.map_err(Failure::from)?;
        Ok(Response::new(admin::TriggerSnapshotResponse { snapshot_index }))
    }

    async fn open_series(
        &self,
        request: Request<admin::OpenSeriesRequest>,
    ) -> Result<Response<admin::OpenSeriesResponse>, Status> {
        let (call, request) = Call::begin(request);
        let receipt = self.open_with_current_key(&request, &call).await?;
        Ok(Response::new(admin::OpenSeriesResponse { receipt: Some(receipt) }))
    }

    async fn set_series_state(
        &self,
        request: Request<admin::SetSeriesStateRequest>,
    ) -> Result<Response<admin::SetSeriesStateResponse>, Status> {
        let (call, request) = Call::begin(request);
        let command = validate::set_series_state(&request)?;
        let command = call.rights.attribute(command)?;
        let about = ("series", request.series_code.clone());
        let receipt = self.execute(command, &Outcome::SeriesStateSet, about, call.budget).await?;
        Ok(Response::new(admin::SetSeriesStateResponse { receipt: Some(receipt) }))
    }

    async fn get_serial_keys(
        &self,
        request: Request<admin::GetSerialKeysRequest>,
    ) -> Result<Response<admin::GetSerialKeysResponse>, Status> {
        let (call, _) = Call::begin(request);
        Ok(Response::new(self.serial_keys(&call).await?))
    }

    async fn rotate_serial_key(
        &self,
        request: Request<admin::RotateSerialKeyRequest>,
    ) -> Result<Response<admin::RotateSerialKeyResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.rotate(&request, &call).await?))
    }

    async fn set_policy(
        &self,
        request: Request<admin::SetPolicyRequest>,
    ) -> Result<Response<admin::SetPolicyResponse>, Status> {
        let (call, request) = Call::begin(request);
        let command = call.rights.attribute(validate::set_policy(&request)?)?;
        let about = ("policy", request.version.to_string());
        let receipt = self.execute(command, &Outcome::PolicySet, about, call.budget).await?;
        Ok(Response::new(admin::SetPolicyResponse { receipt: Some(receipt) }))
    }

    async fn get_policy(
        &self,
        request: Request<admin::GetPolicyRequest>,
    ) -> Result<Response<admin::GetPolicyResponse>, Status> {
        let (call, _) = Call::begin(request);
        let in_force = |view: &RocksView| {
            let totals = view.totals()?;
            let version = totals.policy_version;
            let policy = view.get::<Policy>(&version)?;
            if version > 0 && policy.is_none() {
                return Err(corrupt(
                    "policies",
                    format_args!("version {version} is in force and missing"),
                ));
            }
            Ok((policy, recovery::state(&totals)))
        };
        let (mark, (policy, recovery)) =
            self.handler.read(Consistency::Linearizable, call.budget, in_force).await?;
        let policy = Some(wire::policy(policy.as_ref()));
        Ok(Response::new(admin::GetPolicyResponse { mark: Some(mark), policy, recovery }))
    }

    async fn settle_refund(
        &self,
        request: Request<admin::SettleRefundRequest>,
    ) -> Result<Response<admin::SettleRefundResponse>, Status> {
        let (call, request) = Call::begin(request);
        let command = validate::settle_refund(&request)?;
        let (receipt, outcome, present) = self.handler.execute_with_state(command, &call).await?;
        if let Outcome::Refused(refusal) = outcome {
            let refused = Failure::refused(refusal, Some(receipt));
            return Err(refused.about("payment", request.payment_id).into());
        }
        Ok(Response::new(admin::SettleRefundResponse { receipt: Some(receipt), present }))
    }

    async fn list_refunds_due(
        &self,
        request: Request<admin::ListRefundsDueRequest>,
    ) -> Result<Response<admin::ListRefundsDueResponse>, Status> {
        let (call, request) = Call::begin(request);
        let page = self.refunds_page(
            Listed::PayableByHand,
            &request.account_id,
            (request.page_size, &request.page_token),
            &call,
        );
        Ok(Response::new(page.await?))
    }

    async fn list_orders(
        &self,
        request: Request<admin::ListOrdersRequest>,
    ) -> Result<Response<admin::ListOrdersResponse>, Status> {
        let (call, request) = Call::begin(request);
        let size = validate::page_size(request.page_size)?;
        let filter = validate::order_filter(&request)?;
        let token = &request.page_token;
        let shown = format!("{filter:?} {:?}", self.handler.drill());
        let read = move |view: &RocksView, sorted: &mut SortedKeys, from: &[u8]| {
            let is_wanted = |order: &Order| filter.matches(order);
            let ended = |state| view.ended_orders_page(state, from, size, is_wanted);
            match (&filter.account, filter.states.as_slice()) {
                (Some(account), _) => {
                    view.account_orders_page(account, sorted, from, size, is_wanted)
                }
                (None, [v1::OrderState::AwaitingPayment]) => {
                    view.unpaid_orders_page(sorted, from, size, is_wanted)
                }
                (None, [v1::OrderState::Cancelled]) => ended(EndedState::Cancelled),
                (None, [v1::OrderState::Expired]) => ended(EndedState::Expired),
                (None, [v1::OrderState::Voided]) => ended(EndedState::Voided),
                (None, _) => view.orders_page(from, size, is_wanted),
            }
        };
        let (mark, orders, next_page_token) =
            self.lists.sorted_page(&self.handler, token, shown, call.budget, read).await?;
        let orders = orders.iter().map(|order| wire::order(order, Vec::new())).collect();
        Ok(Response::new(admin::ListOrdersResponse { mark: Some(mark), orders, next_page_token }))
    }

    async fn list_payments(
        &self,
        request: Request<admin::ListPaymentsRequest>,
    ) -> Result<Response<admin::ListPaymentsResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.payments_page(&request, call.budget).await?))
    }

    async fn list_series(
        &self,
        request: Request<admin::ListSeriesRequest>,
    ) -> Result<Response<admin::ListSeriesResponse>, Status> {
        let (call, _) = Call::begin(request);
        let (mark, series) = self
            .handler
            .read(Consistency::Linearizable, call.budget, |view| view.all_series())
            .await?;
        let series = series.iter().map(wire::series).collect();
        Ok(Response::new(admin::ListSeriesResponse { mark: Some(mark), series }))
    }

    type ScanLedgerStream = BoxStream<'static, Result<admin::ScanLedgerResponse, Status>>;

    /// Runs on its own blocking thread, because a scan takes time in proportion to the ledger's
    /// size and waits (within limits) for its reader.
    async fn scan_ledger(
        &self,
        request: Request<admin::ScanLedgerRequest>,
    ) -> Result<Response<Self::ScanLedgerStream>, Status> {
        let (call, _) = Call::begin(request);
        let permit = self.exports.try_acquire()?;
        call.rights.record_or_log_export(Export::Scan).await;
        let scan = self.node().ledger().scan().of_ledger(self.handler.drill());
        let scan = self.lists.admit_scan(scan)?;
        let applied_index = scan.meta().applied.map_or(0, |applied| applied.index);
        let node_id = self.node().status().node_id;
        let handler = self.handler.clone();
        let records = permit.spawn_blocking(limits::STREAMING_RECORDS_AHEAD, move |sender| {
            let rebuilds = handler.node().ledger().rebuild_requests();
            send_scan(&scan, node_id, &rebuilds, sender)
                .unwrap_or_else(|error| Err(handler.stop_for(error).status()))
        });
        let mut response = Response::new(records);
        response.metadata_mut().insert(stampede_proto::SCAN_INDEX_KEY, applied_index.into());
        Ok(response)
    }

    type ExportLogStream = BoxStream<'static, Result<admin::ExportLogResponse, Status>>;

    async fn export_log(
        &self,
        request: Request<admin::ExportLogRequest>,
    ) -> Result<Response<Self::ExportLogStream>, Status> {
        let (call, request) = Call::begin(request);
        let permit = self.exports.try_acquire()?;
        call.rights.record_or_log_export(Export::Log).await;
        let from = request.from_index;
        if self.handler.drill().is_some() {
            let end = audit_stream::end_index(&self.handler, from, call.budget).await?;
            let entries = export_of_drill(self.handler.clone(), from, end);
            let entries = permit.forward(from, entries, limits::STREAMING_RECORDS_AHEAD, |entry| {
                entry.log_index + 1
            });
            return Ok(Response::new(entries));
        }
        let Some(applied) = self.node().status().applied else {
            return Ok(Response::new(stream::empty().boxed()));
        };
        // Read the first page now, so that an unavailable start index fails the call itself.
        let first = self.node().export_log(from, limits::EXPORT_ENTRIES_PAGE).await;
        let first = first.map_err(|error| export_failure(&self.handler, error))?;
        let entries = export(self.handler.clone(), first, applied.index);
        let entries = permit
            .forward(from, entries, limits::STREAMING_RECORDS_AHEAD, |entry| entry.log_index + 1);
        Ok(Response::new(entries))
    }

    type ExportAuditStream = BoxStream<'static, Result<admin::ExportAuditResponse, Status>>;

    async fn export_audit(
        &self,
        request: Request<admin::ExportAuditRequest>,
    ) -> Result<Response<Self::ExportAuditStream>, Status> {
        let (call, request) = Call::begin(request);
        let from = request.from_index;
        let permit = self.exports.try_acquire()?;
        audit_stream::end_index(&self.handler, from, call.budget).await?;
        call.rights.record_export(Export::Audit).await?;
        // Read the end again, so that the export includes the audit record of the export itself.
        let end = audit_stream::end_index(&self.handler, from, call.budget).await?;
        let records = audit_stream::export(self.handler.clone(), from, end);
        let records = permit
            .forward(from, records, limits::HISTORY_ENTRIES_AHEAD, |record| record.log_index + 1);
        Ok(Response::new(records))
    }

    type WatchLedgerStream = BoxStream<'static, Result<admin::WatchLedgerResponse, Status>>;

    async fn watch_ledger(
        &self,
        request: Request<admin::WatchLedgerRequest>,
    ) -> Result<Response<Self::WatchLedgerStream>, Status> {
        let (call, request) = Call::begin(request);
        let from = request.from_index;
        let permit = self.watches.try_acquire()?;
        audit_stream::end_index(&self.handler, from, call.budget).await?;
        audit_stream::check_same_history(&self.handler, from, &request.after).await?;
        let events = audit_stream::watch(self.handler.clone(), from, self.stop.clone());
        let events =
            permit.forward(from, events, limits::HISTORY_ENTRIES_AHEAD, |event| event.next_index);
        Ok(Response::new(events))
    }

    async fn list_digests(
        &self,
        request: Request<admin::ListDigestsRequest>,
    ) -> Result<Response<admin::ListDigestsResponse>, Status> {
        let (_, request) = Call::begin(request);
        let digests = self.node().recent_digests(request.from_index);
        let digests = digests.into_iter().take(limits::DIGESTS_LISTED_MAX);
        let digests = digests
            .map(|(log_index, digest)| admin::IndexDigest { log_index, digest: digest.to_string() })
            .collect();
        Ok(Response::new(admin::ListDigestsResponse { digests }))
    }
}
