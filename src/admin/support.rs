//! `stampede.admin.v1.SupportService`: diagnostics of a running node, on the admin port.
//!
//! The data belongs neither to the ledger nor to consensus. The process that runs the node supplies
//! it through [`Diagnostics`]. This module applies limits and puts it on the wire.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::BoxStream;
use stampede_proto::admin;
use stampede_proto::admin::support_service_server::SupportService;
use stampede_transport::errors::{Failure, Reason};
use stampede_transport::metrics::CallMetrics;
use stampede_transport::wire::validate;
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use crate::limits;
use crate::streaming::ResponseStreamLimiter;

/// Diagnostics supplied by the process that runs the node. Every method reports the current state.
pub trait Diagnostics: Send + Sync + 'static {
    fn log_level(&self) -> admin::LogLevel;

    /// Sets the log filter for the duration `within`. An empty filter restores the configured one
    /// and needs no duration. Must be called inside a runtime.
    ///
    /// # Errors
    /// Describes why the filter is invalid.
    fn set_log_level(&self, filter: &str, within: Duration) -> Result<(), String>;

    /// Renders the page that the metrics port serves. Blocks.
    ///
    /// # Errors
    /// The ledger could not be read.
    fn metrics_page(&self) -> Result<String, String>;

    /// Returns file names and contents, each at most
    /// [`stampede_storage::limits::DEBUG_FILE_BYTES_MAX`] long, with sensitive values redacted.
    /// Blocks, and waits `metrics_apart` between two metrics samples.
    fn debug_files(&self, redacted: bool, metrics_apart: Duration) -> Vec<(String, Vec<u8>)>;

    /// Completes the node's report for the console with facts that only the process knows. Must not
    /// block.
    fn complete_report(&self, report: &mut admin::NodeReport);

    /// Returns the node's details that only the process knows. Must not block.
    fn details(&self) -> admin::NodeDetails;
}

pub(crate) struct Support {
    node: Arc<dyn Diagnostics>,
    calls: Arc<CallMetrics>,
    bundles: ResponseStreamLimiter,
}

impl Support {
    #[must_use]
    pub(crate) fn new(
        node: Arc<dyn Diagnostics>,
        calls: Arc<CallMetrics>,
        stop: watch::Receiver<bool>,
    ) -> Self {
        Self { node, calls, bundles: ResponseStreamLimiter::debug_bundles(stop) }
    }

    fn set_log_level(
        &self,
        request: &admin::SetLogLevelRequest,
    ) -> Result<admin::LogLevel, Failure> {
        let within = if request.filter.is_empty() {
            Duration::ZERO
        } else {
            validate::log_filter_duration(request.for_ms)?
        };
        self.node
            .set_log_level(&request.filter, within)
            .map_err(|problem| Failure::invalid("filter", problem))?;
        Ok(self.node.log_level())
    }
}

#[tonic::async_trait]
impl SupportService for Support {
    async fn get_log_level(
        &self,
        _request: Request<admin::GetLogLevelRequest>,
    ) -> Result<Response<admin::GetLogLevelResponse>, Status> {
        let answer =
            async { Ok(admin::GetLogLevelResponse { level: Some(self.node.log_level()) }) };
        self.calls.get_log_level.respond(answer).await
    }

    async fn set_log_level(
        &self,
        request: Request<admin::SetLogLevelRequest>,
    ) -> Result<Response<admin::SetLogLevelResponse>, Status> {
        let answer = async {
            let level = self.set_log_level(request.get_ref())?;
            Ok(admin::SetLogLevelResponse { level: Some(level) })
        };
        self.calls.set_log_level.respond(answer).await
    }

    async fn get_metrics(
        &self,
        _request: Request<admin::GetMetricsRequest>,
    ) -> Result<Response<admin::GetMetricsResponse>, Status> {
        let answer = async {
            let node = self.node.clone();
            let page = tokio::task::spawn_blocking(move || node.metrics_page()).await;
            let page = page.map_err(|lost| lost.to_string()).and_then(|page| page);
            let page = page.map_err(|problem| Failure::new(Reason::StorageFailed, problem))?;
            Ok(admin::GetMetricsResponse { page })
        };
        self.calls.get_metrics.respond(answer).await
    }

    type CollectDebugFilesStream =
        BoxStream<'static, Result<admin::CollectDebugFilesResponse, Status>>;

    async fn collect_debug_files(
        &self,
        request: Request<admin::CollectDebugFilesRequest>,
    ) -> Result<Response<Self::CollectDebugFilesStream>, Status> {
        let call = self.calls.collect_debug_files.start();
        let request = request.into_inner();
        let begun = validate::metrics_interval(request.metrics_apart_ms)
            .and_then(|apart| Ok((apart, self.bundles.try_acquire()?)));
        let (apart, answer) = match begun {
            Ok(begun) => begun,
            Err(failure) => return Err(call.fail(failure.status())),
        };
        let node = self.node.clone();
        let parts = answer.spawn_blocking(limits::DEBUG_CHUNKS_AHEAD, move |sender| {
            let files = node.debug_files(!request.unredacted, apart);
            files.into_iter().try_for_each(|(name, content)| {
                // An empty file is still sent as one part.
                let parts = content.chunks(limits::DEBUG_CHUNK_BYTES).map(<[u8]>::to_vec);
                let parts = if content.is_empty() { vec![Vec::new()] } else { parts.collect() };
                let mut parts = parts.into_iter();
                parts.try_for_each(|content| {
                    sender.send_blocking(admin::CollectDebugFilesResponse {
                        name: name.clone(),
                        content,
                    })
                })
            })
        });
        Ok(Response::new(call.until_the_end_of(parts)))
    }
}
