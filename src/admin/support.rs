//! `stampede.admin.v1.SupportService`: diagnostics of a running node, on the admin port.
//!
//! The data belongs neither to the ledger nor to consensus. The process that runs the node supplies
//! it through [`Diagnostics`]. This module applies limits and puts it on the wire.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::BoxStream;
use stampede_api::wire::validate;
use stampede_console::Diagnostics;
use stampede_net::errors::{Failure, Reason};
use stampede_net::metrics::CallMetrics;
use stampede_proto::admin;
use stampede_proto::admin::support_service_server::SupportService;
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use crate::limits;
use crate::streaming::ResponseStreamLimiter;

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
