//! `grpc.health.v1.Health`. Every service of a port has the node's own status.
//!
//! This module replaces tonic's implementation, which has two faults. It fails a watch of an
//! unknown service, although the protocol forbids that. It also cannot end the watches of a port
//! that is closing.

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use tokio_stream::wrappers::WatchStream;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse, health_server};

use super::Signals;
use crate::connection::shutdown::stopped;

pub(super) struct Health {
    services: Vec<String>,
    signals: Signals,
}

impl Health {
    pub(super) fn new(services: Vec<String>, signals: Signals) -> Self {
        Self { services, signals }
    }

    /// The empty name stands for the whole server.
    fn knows(&self, request: &HealthCheckRequest) -> bool {
        request.service.is_empty() || self.services.contains(&request.service)
    }
}

fn response(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse { status: status.into() }
}

fn status(is_serving: bool) -> ServingStatus {
    if is_serving { ServingStatus::Serving } else { ServingStatus::NotServing }
}

#[tonic::async_trait]
impl health_server::Health for Health {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        if !self.knows(request.get_ref()) {
            return Err(Status::not_found("this port has no such service"));
        }
        let is_serving = *self.signals.serving.borrow() && !*self.signals.stop.borrow();
        Ok(Response::new(response(status(is_serving))))
    }

    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let is_known = self.knows(request.get_ref());
        let Signals { serving, stop } = self.signals.clone();
        // A watch that stayed open would keep the port from closing.
        let until_stop =
            WatchStream::new(serving).chain(stream::pending()).take_until(stopped(stop));
        let mut last = None;
        let changes = until_stop.chain(stream::iter([false])).filter_map(move |is_serving| {
            let now = if is_known { status(is_serving) } else { ServingStatus::ServiceUnknown };
            std::future::ready((last.replace(now) != Some(now)).then(|| Ok(response(now))))
        });
        Ok(Response::new(changes.boxed()))
    }
}
