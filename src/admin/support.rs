//! `stampede.admin.v1.SupportService`: diagnostics of a running node, on the admin port.
//!
//! The data belongs neither to the ledger nor to consensus. The process that runs the node supplies
//! it through [`Diagnostics`]. This module applies limits and puts it on the wire.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::BoxStream;
use stampede_api::wire::validate;
use stampede_console::Diagnostics;
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_proto::admin;
use stampede_proto::admin::support_service_server::SupportService;
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use crate::limits;
use crate::streaming::ResponseStreamLimiter;

pub(crate) struct Support {
    node: Arc<dyn Diagnostics>,
    bundles: ResponseStreamLimiter,
}

impl Support {
    #[must_use]
    pub(crate) fn new(node: Arc<dyn Diagnostics>, stop: watch::Receiver<bool>) -> Self {
        Self { node, bundles: ResponseStreamLimiter::debug_bundles(stop) }
    }
}

#[tonic::async_trait]
impl SupportService for Support {
    async fn get_log_level(
        &self,
        request: Request<admin::GetLogLevelRequest>,
    ) -> Result<Response<admin::GetLogLevelResponse>, Status> {
        Call::begin(request);
        Ok(Response::new(admin::GetLogLevelResponse { level: Some(self.node.log_level()) }))
    }

    async fn set_log_level(
        &self,
        request: Request<admin::SetLogLevelRequest>,
    ) -> Result<Response<admin::SetLogLevelResponse>, Status> {
        let (_, request) = Call::begin(request);
        let within = if request.filter.is_empty() {
            Duration::ZERO
        } else {
            validate::log_filter_duration(request.for_ms)?
        };
        self.node
            .set_log_level(&request.filter, within)
            .map_err(|problem| Failure::invalid("filter", problem))?;
        Ok(Response::new(admin::SetLogLevelResponse { level: Some(self.node.log_level()) }))
    }

    async fn get_metrics(
        &self,
        request: Request<admin::GetMetricsRequest>,
    ) -> Result<Response<admin::GetMetricsResponse>, Status> {
        Call::begin(request);
        let node = self.node.clone();
        let page = tokio::task::spawn_blocking(move || node.metrics_page()).await;
        let page = page.map_err(|lost| lost.to_string()).and_then(|page| page);
        let page = page.map_err(|problem| Failure::new(Reason::StorageFailed, problem))?;
        Ok(Response::new(admin::GetMetricsResponse { page }))
    }

    type CollectDebugFilesStream =
        BoxStream<'static, Result<admin::CollectDebugFilesResponse, Status>>;

    async fn collect_debug_files(
        &self,
        request: Request<admin::CollectDebugFilesRequest>,
    ) -> Result<Response<Self::CollectDebugFilesStream>, Status> {
        let (_, request) = Call::begin(request);
        let apart = validate::metrics_interval(request.metrics_apart_ms)?;
        let permit = self.bundles.try_acquire()?;
        let node = self.node.clone();
        let parts = permit.spawn_blocking(limits::DEBUG_CHUNKS_AHEAD, move |sender| {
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
        Ok(Response::new(parts))
    }
}
