//! The three gRPC servers: their services, settings, health checks and reflection.
//!
//! Each `serve_*` function runs until `stop` becomes true. It then accepts no new calls, finishes
//! those in flight, and returns. The code that stops the node limits how long it waits for that.
//! Client connections are handled in `connection::http2`.

use std::sync::Arc;

use futures_util::{FutureExt, TryFutureExt};
use hyper::Request;
use hyper::body::Incoming;
use tokio::sync::watch;
use tonic::codegen::Service;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

use crate::limits;
use crate::proto;
use crate::proto::admin::admin_service_server::AdminServiceServer;
use crate::proto::admin::backup_service_server::BackupServiceServer;
use crate::proto::admin::drill_ledger_service_server::DrillLedgerServiceServer;
use crate::proto::admin::key_service_server::KeyServiceServer;
use crate::proto::admin::member_service_server::MemberServiceServer;
use crate::proto::admin::payment_service_server::PaymentServiceServer;
use crate::proto::admin::support_service_server::SupportServiceServer;
use crate::proto::raft::peer_service_server::PeerServiceServer;
use crate::proto::v1::issuance_service_server::IssuanceServiceServer;
use crate::transport::admin::Admin;
use crate::transport::admin::support::Diagnostics;
use crate::transport::admission::load_shed::{self, LoadShed, NodeCallbacks};
use crate::transport::connection::http2;
use crate::transport::connection::listener::{Listener, connections, unlimited_connections};
use crate::transport::connection::shutdown::stopped;
use crate::transport::drill_ledger::{self, PerDrill};
use crate::transport::handler::{Handler, OnStorageError};
use crate::transport::issuance::Issuance;
use crate::transport::ledger_node::{ClusterNode, LedgerNode};
use crate::transport::metrics::CallMetrics;
use crate::transport::peer_service::Peers;
use crate::transport::peers::ClusterIdentity;
use crate::transport::security::{Guarded, Remote};

const ISSUANCE: &str = "stampede.v1.IssuanceService";
const SUBMIT_STREAM: &str = "/stampede.v1.IssuanceService/SubmitStream";
const ADMIN: &str = "stampede.admin.v1.AdminService";

#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error("the listener failed: {0}")]
    Listener(#[from] tonic::transport::Error),
    #[error("failed to set up reflection: {0}")]
    Reflection(String),
}

/// Signals from the process that runs the node to its ports.
#[derive(Debug, Clone)]
pub struct Signals {
    /// Health status for `grpc.health.v1`: true means SERVING.
    pub serving: watch::Receiver<bool>,
    /// Becomes true to close the port.
    pub stop: watch::Receiver<bool>,
}

/// Settings for peers, of which there are few.
fn settings() -> Server {
    Server::builder()
        .tcp_nodelay(true)
        .initial_stream_window_size(limits::HTTP2_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(limits::HTTP2_CONNECTION_WINDOW_BYTES)
        .max_concurrent_streams(limits::CONNECTION_CALLS_MAX)
        .http2_keepalive_interval(Some(limits::HTTP2_KEEP_ALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(limits::HTTP2_KEEP_ALIVE_TIMEOUT))
        .http2_max_pending_accept_reset_streams(Some(limits::CONNECTION_CALLS_MAX as usize))
}

/// Settings for operators and any other client that reaches the admin port.
fn public_settings() -> Server {
    settings()
        .initial_stream_window_size(limits::PUBLIC_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(limits::PUBLIC_CONNECTION_WINDOW_BYTES)
}

/// Serves the client port: issuance, health and reflection.
///
/// # Errors
/// The descriptors cannot be read.
pub async fn serve_client<N: LedgerNode>(
    listener: impl Into<Listener>,
    handler: Handler<N>,
    calls: Arc<CallMetrics>,
    signals: Signals,
) -> Result<(), ServeError> {
    let (limiter, callbacks) = (handler.limiter().clone(), NodeCallbacks::new(handler.node().clone()));
    let drill_callbacks = NodeCallbacks::new(handler.node().clone());
    let stop = signals.stop.clone();
    let service_of = move |handler: Handler<N>, calls: &Arc<CallMetrics>| {
        IssuanceServiceServer::new(Issuance::new(handler, calls.clone(), stop.clone()))
            .max_decoding_message_size(limits::CLIENT_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::CLIENT_MESSAGE_BYTES_MAX)
    };
    let (service, drill_calls) = (service_of(handler.clone(), &calls), calls.of_drills().clone());
    let drills = PerDrill::new(move |drill| service_of(handler.of_ledger(Some(drill)), &drill_calls));
    let drills = LoadShed::new(drills, limiter.clone(), calls.of_drills().clone(), drill_callbacks);
    let (metrics, listener) = (calls.clone(), listener.into());
    let access = listener.access.clone();
    let incoming = connections(listener, limits::CLIENT_CONNECTIONS_MAX, move || metrics.client_connections_turned_away.add(1));
    let shedder = LoadShed::new(service, limiter, calls, callbacks);
    let (health, others) = health_and_reflection(proto::CLIENT_DESCRIPTORS)?;
    let others = others.prepare();
    let respond = move |mut request: Request<Incoming>, remote: &Remote| {
        let revocable = match access.authorize(&mut request, remote) {
            Ok(revocable) => revocable,
            Err(failure) => return shedder.deny(failure, request),
        };
        let call = |request| if drill_ledger::of(&request).is_some() { drills.call(request) } else { shedder.call(request) };
        match request.uri().path() {
            SUBMIT_STREAM => Ok(call(request)?.map_ok(|response| revocable.watch(response)).boxed()),
            path if path.starts_with(load_shed::SERVICE) => call(request),
            _ => Ok(others.clone().call(request).boxed()),
        }
    };
    with_health_reporting(health, ISSUANCE, &signals, http2::serve(incoming, respond, stopped(signals.stop.clone()))).await;
    Ok(())
}

/// Serves the admin port: administration, members, keys, payments, support, backups, health and
/// reflection.
///
/// # Errors
/// The listener failed.
pub async fn serve_admin(
    listener: impl Into<Listener>,
    admin: Admin,
    node: Arc<dyn Diagnostics>,
    signals: Signals,
) -> Result<(), ServeError> {
    let support = SupportServiceServer::new(admin.support(node)).max_decoding_message_size(limits::CLIENT_MESSAGE_BYTES_MAX);
    let backups = BackupServiceServer::new(admin.backups()).max_decoding_message_size(limits::CALL_BYTES_MAX);
    let members = MemberServiceServer::new(admin.members()).max_decoding_message_size(limits::CLIENT_MESSAGE_BYTES_MAX);
    let keys = KeyServiceServer::new(admin.keys()).max_decoding_message_size(limits::CLIENT_MESSAGE_BYTES_MAX);
    let payments_of =
        |admin: &Admin| PaymentServiceServer::new(admin.payments()).max_decoding_message_size(limits::CALL_BYTES_MAX);
    let secrets_of = |admin: Admin| DrillLedgerServiceServer::new(admin).max_decoding_message_size(limits::CALL_BYTES_MAX);
    let service_of = |admin| AdminServiceServer::new(admin).max_decoding_message_size(limits::CLIENT_MESSAGE_BYTES_MAX);
    let [for_service, for_payments, for_secrets] = [(); 3].map(|()| admin.clone());
    let drills = Routes::new(PerDrill::new(move |drill| service_of(for_service.of_drill(drill))))
        .add_service(PerDrill::new(move |drill| payments_of(&for_payments.of_drill(drill))))
        .add_service(PerDrill::new(move |drill| secrets_of(for_secrets.of_drill(drill))))
        .add_service(support.clone());
    let (payments, secrets, service) = (payments_of(&admin), secrets_of(admin.clone()), service_of(admin));
    let (health, others) = health_and_reflection(proto::OPERATOR_DESCRIPTORS)?;
    let routes = others.add_service(service).add_service(members).add_service(keys).add_service(payments);
    let routes = routes.add_service(secrets).add_service(support).add_service(backups);
    #[cfg(feature = "drill-controls")]
    let routes = routes.add_service(super::admin::drill::service());
    let served = serve(listener.into(), public_settings(), [routes, drills], signals.stop.clone());
    with_health_reporting(health, ADMIN, &signals, served).await
}

/// Serves the peer port. It has no health or reflection, because only peers should use it.
///
/// # Errors
/// The listener failed.
pub async fn serve_peers(
    listener: impl Into<Listener>,
    node: ClusterNode,
    identity: ClusterIdentity,
    calls: Arc<CallMetrics>,
    on_storage_error: OnStorageError,
    stop: watch::Receiver<bool>,
) -> Result<(), ServeError> {
    let service = PeerServiceServer::new(Peers::new(node, identity, calls, on_storage_error, stop.clone()))
        .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX);
    serve(listener.into(), settings(), [Routes::new(service), Routes::default()], stop).await
}

fn health_and_reflection(descriptors: &'static [u8]) -> Result<(HealthReporter, Routes), ServeError> {
    let (health, service) = tonic_health::server::health_reporter();
    let reflection = |error: tonic_reflection::server::Error| ServeError::Reflection(error.to_string());
    let described = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(descriptors)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let routes = Routes::new(service.max_decoding_message_size(limits::CALL_BYTES_MAX))
        .add_service(described().build_v1().map_err(reflection)?.max_decoding_message_size(limits::CALL_BYTES_MAX))
        .add_service(described().build_v1alpha().map_err(reflection)?.max_decoding_message_size(limits::CALL_BYTES_MAX));
    Ok((health, routes))
}

async fn serve(
    listener: Listener,
    server: Server,
    [real, drills]: [Routes; 2],
    stop: watch::Receiver<bool>,
) -> Result<(), ServeError> {
    let guarded = Guarded { access: listener.access.clone(), real: real.prepare(), drills: drills.prepare() };
    Ok(server.serve_with_incoming_shutdown(guarded, unlimited_connections(listener), stopped(stop)).await?)
}

/// Runs `served` and reports the health of `service` until the stop signal. The status is then
/// cleared, because a health watcher would otherwise keep the port open.
async fn with_health_reporting<T>(
    mut health: HealthReporter,
    service: &'static str,
    signals: &Signals,
    served: impl Future<Output = T>,
) -> T {
    let watched = async {
        tokio::select! {
            () = report_health(&health, service, signals.serving.clone()) => {}
            () = stopped(signals.stop.clone()) => {}
        }
        health.clear_service_status("").await;
        health.clear_service_status(service).await;
        std::future::pending().await
    };
    tokio::select! {
        never = watched => never,
        served = served => served,
    }
}

/// Mirrors `serving` to the health service. Never returns.
async fn report_health(health: &HealthReporter, service: &'static str, mut serving: watch::Receiver<bool>) {
    loop {
        let status = if *serving.borrow_and_update() { ServingStatus::Serving } else { ServingStatus::NotServing };
        health.set_service_status("", status).await;
        health.set_service_status(service, status).await;
        if serving.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
