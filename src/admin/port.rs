//! Server of the admin port. The console's requests become calls of the same gRPC services.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, TryFutureExt};
use hyper::body::Incoming;
use hyper::{Request, Response};
use stampede_api::admission::body_limit::LimitedBody;
use stampede_api::admission::decoder::Decoder;
use stampede_api::limits::CLIENT_MESSAGE_BYTES_MAX;
use stampede_api::rest::{self, Rest};
use stampede_base::descriptors::Share;
use stampede_console::{Console, Diagnostics};
use stampede_net::connection::listener::{Listener, connections};
use stampede_net::connection::request_log::Trace;
use stampede_net::connection::shutdown::stopped;
use stampede_net::connection::{http1, protocols};
use stampede_net::drill_ledger::PerDrill;
use stampede_net::limits::CALL_BYTES_MAX;
use stampede_net::methods::Port;
use stampede_net::security::{Guarded, Remote};
use stampede_net::server::{ServeError, Signals, settings, standard_services};
use stampede_net::{accepting, deadline};
use stampede_proto as proto;
use stampede_proto::admin::admin_service_server::AdminServiceServer;
use stampede_proto::admin::backup_service_server::BackupServiceServer;
use stampede_proto::admin::book_service_server::BookServiceServer;
use stampede_proto::admin::console_service_server::ConsoleServiceServer;
use stampede_proto::admin::credential_service_server::CredentialServiceServer;
use stampede_proto::admin::drill_ledger_service_server::DrillLedgerServiceServer;
use stampede_proto::admin::endpoint_service_server::EndpointServiceServer;
use stampede_proto::admin::key_service_server::KeyServiceServer;
use stampede_proto::admin::lease_service_server::LeaseServiceServer;
use stampede_proto::admin::member_service_server::MemberServiceServer;
use stampede_proto::admin::payment_service_server::PaymentServiceServer;
use stampede_proto::admin::quota_service_server::QuotaServiceServer;
use stampede_proto::admin::recovery_service_server::RecoveryServiceServer;
use stampede_proto::admin::refund_service_server::RefundServiceServer;
use stampede_proto::admin::repair_service_server::RepairServiceServer;
use stampede_proto::admin::report_service_server::ReportServiceServer;
use stampede_proto::admin::support_service_server::SupportServiceServer;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::service::Routes;

use crate::{Admin, limits};

/// Serves the admin port: administration, members, keys, payments, refunds, support, backups,
/// recovery, the console, health and reflection.
///
/// # Errors
/// The listener failed.
pub async fn serve_admin(
    listener: impl Into<Listener>,
    admin: Admin,
    node: Arc<dyn Diagnostics>,
    signals: Signals,
) -> Result<(), ServeError> {
    let listener = listener.into();
    let calls = admin.calls.clone();
    let [real, drills] = services(admin, node, &signals)?.map(Routes::prepare);
    let rest = Arc::new(Rest::for_admin_port(&listener).map_err(ServeError::Reflection)?);
    let port =
        AdminPort { grpc: Guarded { access: listener.access.clone(), calls, real, drills }, rest };
    let http1 =
        http1::Server::new(protocols::http1_limits(Share::ADMIN_PORT), || (), signals.stop.clone());
    let in_rest = {
        let port = port.clone();
        move |request: Request<Incoming>, remote: &Remote| {
            port.respond_in_rest(request.map(Body::new), remote)
        }
    };
    let incoming = protocols::split(
        connections(listener, Share::ADMIN_PORT.count(), || ()),
        (http1.clone(), in_rest),
        Share::ADMIN_PORT,
        usize::MAX,
        || (),
    );
    let http2 = settings()
        .http2_max_header_list_size(stampede_net::limits::HTTP2_HEADER_BYTES_MAX)
        .initial_stream_window_size(stampede_net::limits::PUBLIC_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(stampede_net::limits::PUBLIC_CONNECTION_WINDOW_BYTES)
        .serve_with_incoming_shutdown(
            port,
            incoming.map(Ok::<_, Infallible>),
            stopped(signals.stop),
        );
    tokio::try_join!(http2, http1.drained().map(Ok))?;
    Ok(())
}

/// Returns the services of the real ledger, and those of the drills.
fn services(
    admin: Admin,
    node: Arc<dyn Diagnostics>,
    signals: &Signals,
) -> Result<[Routes; 2], ServeError> {
    let console = Console::start(admin.console_sources(), node.clone());
    let reports = console.reports();
    let support =
        accepting!(SupportServiceServer::new(admin.support(node)), CLIENT_MESSAGE_BYTES_MAX);
    let payments_of =
        |admin: &Admin| accepting!(PaymentServiceServer::new(admin.payments()), CALL_BYTES_MAX);
    let refunds_of = |admin: Admin| accepting!(RefundServiceServer::new(admin), CALL_BYTES_MAX);
    let quotas_of =
        |admin: &Admin| accepting!(QuotaServiceServer::new(admin.quotas()), CALL_BYTES_MAX);
    let secrets_of =
        |admin: Admin| accepting!(DrillLedgerServiceServer::new(admin), CALL_BYTES_MAX);
    let service_of = |admin| accepting!(AdminServiceServer::new(admin), CLIENT_MESSAGE_BYTES_MAX);
    let [for_service, for_payments, for_refunds, for_quotas, for_secrets] =
        [(); 5].map(|()| admin.clone());
    let drills = Routes::new(PerDrill::new(move |drill| service_of(for_service.for_drill(drill))))
        .add_service(PerDrill::new(move |drill| payments_of(&for_payments.for_drill(drill))))
        .add_service(PerDrill::new(move |drill| refunds_of(for_refunds.for_drill(drill))))
        .add_service(PerDrill::new(move |drill| quotas_of(&for_quotas.for_drill(drill))))
        .add_service(PerDrill::new(move |drill| secrets_of(for_secrets.for_drill(drill))));
    let real = standard_services(proto::OPERATOR_DESCRIPTORS, signals)?
        .add_service(accepting!(BackupServiceServer::new(admin.backups()), CALL_BYTES_MAX))
        .add_service(accepting!(
            MemberServiceServer::new(admin.members()),
            CLIENT_MESSAGE_BYTES_MAX
        ))
        .add_service(accepting!(KeyServiceServer::new(admin.keys()), CLIENT_MESSAGE_BYTES_MAX))
        .add_service(accepting!(CredentialServiceServer::new(admin.keys()), CALL_BYTES_MAX))
        .add_service(accepting!(LeaseServiceServer::new(admin.clone()), CALL_BYTES_MAX))
        .add_service(payments_of(&admin))
        .add_service(refunds_of(admin.clone()))
        .add_service(quotas_of(&admin))
        .add_service(accepting!(
            EndpointServiceServer::new(admin.endpoints()),
            limits::ENDPOINT_REQUEST_BYTES_MAX
        ))
        .add_service(accepting!(RecoveryServiceServer::new(admin.clone()), CALL_BYTES_MAX))
        .add_service(accepting!(RepairServiceServer::new(admin.members()), CALL_BYTES_MAX))
        .add_service(secrets_of(admin.clone()))
        .add_service(support)
        .add_service(accepting!(BookServiceServer::new(reports.clone()), CALL_BYTES_MAX))
        .add_service(accepting!(ReportServiceServer::new(reports), CALL_BYTES_MAX))
        .add_service(accepting!(ConsoleServiceServer::new(console), CALL_BYTES_MAX))
        .add_service(service_of(admin));
    #[cfg(feature = "drill-controls")]
    let real = real.add_service(crate::drill::service());
    Ok([real, drills])
}

#[derive(Clone)]
struct AdminPort {
    grpc: Guarded,
    rest: Arc<Rest>,
}

impl AdminPort {
    fn respond_in_rest(
        &self,
        request: Request<Body>,
        remote: &Remote,
    ) -> BoxFuture<'static, Response<Body>> {
        self.rest.respond(request, remote, |mut call| {
            call.extensions_mut().insert(remote.clone());
            if let Some(decoder) = Decoder::take_from(&mut call) {
                let limited = |body| {
                    LimitedBody::unary(
                        body,
                        CALL_BYTES_MAX,
                        stampede_net::limits::CALL_BODY_TIMEOUT,
                    )
                    .boxed()
                };
                call = call.map(|body| decoder.decode_lazily(limited(body), CALL_BYTES_MAX));
            }
            self.grpc.clone().call(call)
        })
    }
}

impl Service<Request<Body>> for AdminPort {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if rest::is_grpc(&request) {
            let trace = Trace::for_call(
                &request,
                &request.extensions().get::<Remote>().cloned().unwrap_or_default(),
            );
            if let Err(failure) = deadline::check(request.headers()) {
                return std::future::ready(Ok(trace.end_served(failure.status().into_http())))
                    .boxed();
            }
            let explain = stampede_net::server::explaining(Port::Admin, request.uri().path());
            return self
                .grpc
                .call(request)
                .map_ok(explain)
                .map_ok(|response| trace.end_served(response))
                .boxed();
        }
        let remote = request.extensions_mut().remove::<Remote>().unwrap_or_default();
        self.respond_in_rest(request, &remote).map(Ok).boxed()
    }
}
