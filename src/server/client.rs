//! Server of the client port. gRPC and REST calls pass the same access check and load shedding.

use std::sync::Arc;

use futures_util::{FutureExt, TryFutureExt};
use hyper::Request;
use hyper::body::Incoming;
use stampede_base::descriptors::Share;
use stampede_proto as proto;
use stampede_proto::v1::document_service_server::DocumentServiceServer;
use stampede_proto::v1::event_service_server::EventServiceServer;
use stampede_proto::v1::issuance_service_server::IssuanceServiceServer;
use stampede_proto::v1::payout_link_service_server::PayoutLinkServiceServer;
use stampede_proto::v1::receipt_service_server::ReceiptServiceServer;
use stampede_proto::v1::stamp_service_server::StampServiceServer;
use stampede_refunds::{Apis, PayoutLinks, Refunder, Settings};
use stampede_transport::accepting;
use stampede_transport::admission::load_shed::{LoadShed, NodeCallbacks};
use stampede_transport::admission::sharer::Sharer;
use stampede_transport::connection::http2::{self, CallResponse, headers_only_response};
use stampede_transport::connection::listener::{Listener, connections};
use stampede_transport::connection::readiness::Readiness;
use stampede_transport::connection::request_log::Trace;
use stampede_transport::connection::shutdown::stopped;
use stampede_transport::connection::{http1, protocols};
use stampede_transport::drill_ledger::{self, PerDrill};
use stampede_transport::events::Feed;
use stampede_transport::events::service::{Events, InFlight};
use stampede_transport::handler::Handler;
use stampede_transport::issuance::Issuance;
use stampede_transport::issuance::stamps::PublicUrl;
use stampede_transport::ledger_node::LedgerNode;
use stampede_transport::limits::{CALL_BYTES_MAX, CLIENT_MESSAGE_BYTES_MAX};
use stampede_transport::methods::Port;
use stampede_transport::metrics::CallMetrics;
use stampede_transport::rest::{self, Rest};
use stampede_transport::security::{Remote, Rights};
use stampede_transport::server::{ServeError, Signals, standard_services};
use tonic::body::Body;
use tonic::codegen::Service;

use crate::limits;

const DOCUMENTS: &str = "/stampede.v1.DocumentService/";
const EVENTS: &str = "/stampede.v1.EventService/";
const ISSUANCE: &str = "/stampede.v1.IssuanceService/";
const SUBMIT_STREAM: &str = "/stampede.v1.IssuanceService/SubmitStream";
const PAYOUT_LINKS: &str = "/stampede.v1.PayoutLinkService/";
const RECEIPTS: &str = "/stampede.v1.ReceiptService/";
const STAMPS: &str = "/stampede.v1.StampService/";

/// Serves the client port: issuance and stamps in gRPC and REST, the verification page, health and
/// reflection.
///
/// # Errors
/// The descriptors cannot be read.
pub async fn serve_client<N: LedgerNode>(
    listener: impl Into<Listener>,
    handler: Handler<N>,
    calls: Arc<CallMetrics>,
    signals: Signals,
) -> Result<(), ServeError> {
    let refunder =
        Refunder::new(handler.clone(), Apis::default(), Settings::default(), Arc::default());
    let readiness = Readiness::new(signals.serving.clone());
    let feed = Arc::default();
    serve_client_with_links(listener.into(), handler, refunder, feed, calls, signals, readiness)
        .await
}

/// Like [`serve_client`], for a node that can call the gateways to make payout links.
pub(crate) async fn serve_client_with_links<N: LedgerNode>(
    listener: Listener,
    handler: Handler<N>,
    refunder: Arc<Refunder<N>>,
    feed: Arc<Feed>,
    calls: Arc<CallMetrics>,
    signals: Signals,
    readiness: Readiness,
) -> Result<(), ServeError> {
    let rest = Arc::new(Rest::for_client_port(&listener).map_err(ServeError::Reflection)?);
    let grpc = Arc::new(grpc_services(&listener, handler, refunder, feed, &calls, &signals)?);

    let in_rest = {
        let grpc = grpc.clone();
        let readiness = readiness.clone();
        move |request: Request<Incoming>, remote: &Remote| {
            let call = |call| match grpc(call, remote) {
                Ok(served) => served,
                Err(headers) => std::future::ready(Ok(headers_only_response(headers))).boxed(),
            };
            readiness.probe_or(request, |request| rest.respond(request, remote, call))
        }
    };

    let share = Share::CLIENT_PORT;
    let sockets_max = limits::CLIENT_SOCKETS_MAX.min(share.count());
    let http1 = http1::Server::new(protocols::http1_limits(share), || (), signals.stop.clone())
        .following(readiness.clone());

    let count_rejected = move || calls.client_connections_turned_away.add(1);
    let incoming = connections(listener, sockets_max, count_rejected.clone());
    let incoming = protocols::split(
        incoming,
        (http1.clone(), in_rest.clone()),
        share,
        stampede_transport::limits::CLIENT_CONNECTIONS_MAX,
        count_rejected,
    );

    let in_http2 = move |request: Request<Incoming>, remote: &Remote| {
        if rest::is_grpc(&request) {
            Trace::for_call(&request, remote).end_call(grpc(request.map(Body::new), remote))
        } else {
            Ok(in_rest(request, remote).map(Ok).boxed())
        }
    };

    let http2 = http2::serve(incoming, in_http2, readiness, stopped(signals.stop));
    tokio::join!(http2, http1.drained());
    Ok(())
}

/// Puts `service` behind the node's concurrency limiter.
fn shedding<N: LedgerNode, S>(
    service: S,
    handler: &Handler<N>,
    calls: &Arc<CallMetrics>,
) -> LoadShed<S> {
    let callbacks = NodeCallbacks::new(handler.node().clone());
    LoadShed::new(service, handler.limiter().clone(), calls.clone(), callbacks)
}

/// Returns the service that serves each drill from its own ledger.
fn per_drill<N: LedgerNode, S>(
    handler: Handler<N>,
    calls: &Arc<CallMetrics>,
    service_of: impl Fn(Handler<N>, &Arc<CallMetrics>) -> S + Send + Sync + 'static,
) -> PerDrill<S> {
    let calls = calls.of_drills().clone();
    PerDrill::new(move |drill| service_of(handler.for_ledger(Some(drill)), &calls))
}

/// Returns the function that serves a call for events. Such a call may wait a long time, so it has
/// its own limiter and cannot use up the capacity for orders.
fn event_service<N: LedgerNode>(
    handler: &Handler<N>,
    feed: Arc<Feed>,
    calls: &Arc<CallMetrics>,
    signals: &Signals,
) -> impl Fn(Request<Body>) -> CallResponse + Send + Sync + use<N> {
    let in_flight = Arc::<InFlight>::default();
    let stop = signals.stop.clone();
    let service_of = move |handler: Handler<N>, calls: &Arc<CallMetrics>| {
        let events = Events {
            handler,
            calls: calls.clone(),
            feed: feed.clone(),
            in_flight: in_flight.clone(),
            stop: stop.clone(),
        };
        accepting!(EventServiceServer::new(events), CALL_BYTES_MAX)
    };

    let callbacks = || NodeCallbacks::new(handler.node().clone());
    let real = LoadShed::new(
        service_of(handler.clone(), calls),
        Arc::default(),
        calls.clone(),
        callbacks(),
    );
    let drills = per_drill(handler.clone(), calls, service_of);
    let drills = LoadShed::new(drills, Arc::default(), calls.of_drills().clone(), callbacks());

    move |request| {
        if drill_ledger::drill_id(&request).is_some() {
            drills.call(request)
        } else {
            real.call(request)
        }
    }
}

/// Returns the function that checks, admits and serves one gRPC call.
fn grpc_services<N: LedgerNode>(
    listener: &Listener,
    handler: Handler<N>,
    refunder: Arc<Refunder<N>>,
    feed: Arc<Feed>,
    calls: &Arc<CallMetrics>,
    signals: &Signals,
) -> Result<impl Fn(Request<Body>, &Remote) -> CallResponse + Send + Sync + use<N>, ServeError> {
    let stop = signals.stop.clone();
    let events = event_service(&handler, feed, calls, signals);

    let stamps =
        StampServiceServer::new(Issuance::new(handler.clone(), calls.clone(), stop.clone()));
    let stamps = shedding(accepting!(stamps, CALL_BYTES_MAX), &handler, calls);

    let receipts =
        ReceiptServiceServer::new(Issuance::new(handler.clone(), calls.clone(), stop.clone()));
    let receipts = shedding(accepting!(receipts, CALL_BYTES_MAX), &handler, calls);

    let links = PayoutLinkServiceServer::new(PayoutLinks { refunder, calls: calls.clone() });
    let links = shedding(accepting!(links, CALL_BYTES_MAX), &handler, calls);

    let documents_of = {
        let stop = stop.clone();
        move |handler: Handler<N>, calls: &Arc<CallMetrics>| {
            let issuance = Issuance::new(handler, calls.clone(), stop.clone());
            accepting!(DocumentServiceServer::new(issuance), CALL_BYTES_MAX)
        }
    };
    let documents = shedding(documents_of(handler.clone(), calls), &handler, calls);
    let drill_documents = per_drill(handler.clone(), calls, documents_of);
    let drill_documents = shedding(drill_documents, &handler, calls.of_drills());

    let service_of = move |handler: Handler<N>, calls: &Arc<CallMetrics>| {
        let service =
            IssuanceServiceServer::new(Issuance::new(handler, calls.clone(), stop.clone()));
        accepting!(service, CLIENT_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(CLIENT_MESSAGE_BYTES_MAX)
    };
    let real = shedding(service_of(handler.clone(), calls), &handler, calls);
    let drills = per_drill(handler.clone(), calls, service_of);
    let drills = shedding(drills, &handler, calls.of_drills());

    let standard = standard_services(proto::CLIENT_DESCRIPTORS, signals)?.prepare();
    let access = listener.access.clone();
    let public_url = listener.public_url.as_deref().map(|url| PublicUrl::Configured(url.into()));

    Ok(move |mut request: Request<Body>, remote: &Remote| {
        let revocable = match access.authorize(&mut request, remote) {
            Ok(revocable) => revocable,
            Err(failure) => return real.deny(failure, request),
        };

        let sharer =
            Sharer::new(request.extensions().get().and_then(Rights::caller), remote.address());
        request.extensions_mut().insert(sharer);

        let is_drill = drill_ledger::drill_id(&request).is_some();
        let call = |request| if is_drill { drills.call(request) } else { real.call(request) };
        match request.uri().path() {
            SUBMIT_STREAM => {
                Ok(call(request)?.map_ok(|response| revocable.watch(response)).boxed())
            }
            path if path.starts_with(ISSUANCE) => call(request),
            path if path.starts_with(DOCUMENTS) && is_drill => drill_documents.call(request),
            path if path.starts_with(DOCUMENTS) => documents.call(request),
            path if path.starts_with(EVENTS) => {
                Ok(events(request)?.map_ok(|response| revocable.recheck(response)).boxed())
            }
            path if path.starts_with(PAYOUT_LINKS) => links.call(request),
            path if path.starts_with(RECEIPTS) => receipts.call(request),
            path if path.starts_with(STAMPS) => {
                if let Some(url) =
                    public_url.clone().or_else(|| PublicUrl::from_request(&request, remote))
                {
                    request.extensions_mut().insert(url);
                }
                stamps.call(request)
            }
            path => {
                let explain = stampede_transport::server::explaining(Port::Client, path);
                Ok(standard.clone().call(request).map_ok(explain).boxed())
            }
        }
    })
}
