//! Server of the client port. gRPC and REST calls pass the same access check and load shedding.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use hyper::Request;
use hyper::body::Incoming;
use stampede_base::descriptors::Share;
use stampede_net::accepting;
use stampede_net::connection::http2::{self, CallResponse, headers_only_response};
use stampede_net::connection::listener::{Listener, connections};
use stampede_net::connection::readiness::Readiness;
use stampede_net::connection::request_log::Trace;
use stampede_net::connection::shutdown::stopped;
use stampede_net::connection::{http1, protocols};
use stampede_net::drill_ledger::{self, PerDrill};
use stampede_net::limits::CALL_BYTES_MAX;
use stampede_net::methods::{self, Port};
use stampede_net::metrics::CallMetrics;
use stampede_net::security::{Remote, Rights};
use stampede_net::server::{ServeError, Signals, standard_services};
use stampede_peers::ClusterNode;
use stampede_proto as proto;
use stampede_proto::v1::document_service_server::{
    DocumentServiceServer, SERVICE_NAME as DOCUMENTS,
};
use stampede_proto::v1::event_service_server::{EventServiceServer, SERVICE_NAME as EVENTS};
use stampede_proto::v1::issuance_service_server::{
    IssuanceServiceServer, SERVICE_NAME as ISSUANCE,
};
use stampede_proto::v1::payout_link_service_server::SERVICE_NAME as PAYOUT_LINKS;
use stampede_proto::v1::receipt_service_server::{ReceiptServiceServer, SERVICE_NAME as RECEIPTS};
use stampede_proto::v1::stamp_service_server::{SERVICE_NAME as STAMPS, StampServiceServer};
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::service::Routes;

use crate::admission::load_shed::{LoadShed, NodeCallbacks, Serve, Served};
use crate::admission::sharer::Sharer;
use crate::events::Feed;
use crate::events::service::{Events, InFlight};
use crate::handler::Handler;
use crate::issuance::Issuance;
use crate::issuance::stamps::PublicUrl;
use crate::ledger_node::LedgerNode;
use crate::limits::{self, CLIENT_MESSAGE_BYTES_MAX};
use crate::rest::{self, Rest};

/// The start of every path except those of health checks and reflection.
const CLIENT_SERVICES: &str = "/stampede.v1.";
const SUBMIT_STREAM: &str = "/stampede.v1.IssuanceService/SubmitStream";

/// Serves the client port: issuance and stamps in gRPC and REST, the verification page, health and
/// reflection.
///
/// # Errors
/// The descriptors cannot be read.
pub async fn serve_client<N: LedgerNode>(
    listener: Listener,
    handler: Handler<N>,
    payout_links: Routes,
    feed: Arc<Feed>,
    calls: Arc<CallMetrics>,
    signals: Signals,
    readiness: Readiness,
) -> Result<(), ServeError> {
    let rest = Rest::for_client_port(&listener, calls.clone());
    let rest = Arc::new(rest.map_err(ServeError::Reflection)?);
    let grpc = Arc::new(grpc_services(&listener, handler, payout_links, feed, &calls, &signals)?);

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

    let counted = calls.clone();
    let count_rejected = move || counted.client_connections_turned_away.add(1);
    let incoming = connections(listener, sockets_max, count_rejected.clone());
    let incoming = protocols::split(
        incoming,
        (http1.clone(), in_rest.clone()),
        share,
        stampede_net::limits::CLIENT_CONNECTIONS_MAX,
        count_rejected,
    );

    let in_http2 = move |mut request: Request<Incoming>, remote: &Remote| {
        if rest::is_grpc(&request) {
            let mut trace = Trace::for_call(&request, remote);
            if request.uri().path().starts_with(CLIENT_SERVICES) {
                trace.follow_call(&mut request, &calls);
            }
            trace.end_call(grpc(request.map(Body::new), remote))
        } else {
            Ok(in_rest(request, remote).map(Ok).boxed())
        }
    };

    let http2 = http2::serve(incoming, in_http2, readiness, stopped(signals.stop));
    tokio::join!(http2, http1.drained());
    Ok(())
}

/// [`serve_client`] for a real node. It is boxed for the reason that [`stampede_peers::start_node`]
/// gives.
pub fn serve_cluster(
    listener: Listener,
    handler: Handler<ClusterNode>,
    payout_links: Routes,
    feed: Arc<Feed>,
    calls: Arc<CallMetrics>,
    signals: Signals,
    readiness: Readiness,
) -> BoxFuture<'static, Result<(), ServeError>> {
    serve_client(listener, handler, payout_links, feed, calls, signals, readiness).boxed()
}

/// Returns the function that checks, admits and serves one gRPC call.
fn grpc_services<N: LedgerNode>(
    listener: &Listener,
    handler: Handler<N>,
    payout_links: Routes,
    feed: Arc<Feed>,
    calls: &Arc<CallMetrics>,
    signals: &Signals,
) -> Result<impl Fn(Request<Body>, &Remote) -> CallResponse + Send + Sync + use<N>, ServeError> {
    let backend = Backend { handler, calls: calls.clone(), stop: signals.stop.clone() };
    let in_flight = Arc::<InFlight>::default();

    let issuance = backend.with_drills(Limiter::Shared, |backend| {
        accepting!(IssuanceServiceServer::new(backend.issuance()), CLIENT_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(CLIENT_MESSAGE_BYTES_MAX)
    });
    let documents = backend.with_drills(Limiter::Shared, |backend| {
        accepting!(DocumentServiceServer::new(backend.issuance()), CALL_BYTES_MAX)
    });
    let events = backend.with_drills(Limiter::Own, move |Backend { handler, stop, .. }| {
        let events = Events { handler, feed: feed.clone(), in_flight: in_flight.clone(), stop };
        accepting!(EventServiceServer::new(events), CALL_BYTES_MAX)
    });
    let stamps = accepting!(StampServiceServer::new(backend.clone().issuance()), CALL_BYTES_MAX);
    let stamps = backend.without_drills(erased(stamps));
    let receipts =
        accepting!(ReceiptServiceServer::new(backend.clone().issuance()), CALL_BYTES_MAX);
    let receipts = backend.without_drills(erased(receipts));
    let links =
        backend.without_drills(Box::new(move |request| payout_links.clone().call(request).boxed()));

    let denials = issuance.real.clone();
    let routes = BTreeMap::from([
        (ISSUANCE, issuance),
        (DOCUMENTS, documents),
        (EVENTS, events),
        (STAMPS, stamps),
        (RECEIPTS, receipts),
        (PAYOUT_LINKS, links),
    ]);

    let standard = standard_services(proto::CLIENT_DESCRIPTORS, signals)?.prepare();
    let access = listener.access.clone();
    let public_url = listener.public_url.as_deref().map(|url| PublicUrl(url.into()));

    Ok(move |mut request: Request<Body>, remote: &Remote| {
        let method = methods::find(request.uri().path());
        let revocable = match access.authorize(&mut request, method, remote) {
            Ok(revocable) => revocable,
            Err(failure) => return denials.deny(failure, method, request),
        };

        let sharer =
            Sharer::new(request.extensions().get().and_then(Rights::caller), remote.address());
        request.extensions_mut().insert(sharer);

        let path = request.uri().path();
        let is_stream = path == SUBMIT_STREAM;
        let Some((&service, instances)) =
            service_of(path).and_then(|name| routes.get_key_value(name))
        else {
            let explain = stampede_net::server::explaining(Port::Client, path);
            return Ok(standard.clone().call(request).map_ok(explain).boxed());
        };

        if service == STAMPS
            && let Some(url) =
                public_url.clone().or_else(|| PublicUrl::of_local_trial(&request, remote))
        {
            request.extensions_mut().insert(url);
        }

        // A stream or a wait for events may last until after its credentials are revoked.
        let served = instances.for_request(&request).call(method, request)?;
        if is_stream {
            Ok(served.map_ok(|response| revocable.watch(response)).boxed())
        } else if service == EVENTS {
            Ok(served.map_ok(|response| revocable.recheck(response)).boxed())
        } else {
            Ok(served)
        }
    })
}

/// Returns the service's name in a path of the form `/SERVICE/METHOD`.
fn service_of(path: &str) -> Option<&str> {
    let (service, _method) = path.strip_prefix('/')?.split_once('/')?;
    Some(service)
}

/// The concurrency limiter that counts a service's calls.
#[derive(Clone, Copy)]
enum Limiter {
    /// The node's limiter, which also counts orders and payments.
    Shared,
    /// A separate limiter, so that calls which wait long cannot use up the capacity for orders.
    Own,
}

/// The ledger that a service works on, and the metrics that count its calls.
#[derive(Clone)]
struct Backend<N> {
    handler: Handler<N>,
    calls: Arc<CallMetrics>,
    stop: watch::Receiver<bool>,
}

impl<N: LedgerNode> Backend<N> {
    fn issuance(self) -> Issuance<N> {
        Issuance::new(self.handler, self.calls, self.stop)
    }

    /// Returns the instance of a service that works only on the real ledger.
    fn without_drills(&self, service: Serve) -> Instances {
        Instances { real: self.shedding(service, Limiter::Shared), drills: None }
    }

    /// Builds a service that also serves each drill, from that drill's own ledger.
    fn with_drills<S>(
        &self,
        limiter: Limiter,
        build: impl Fn(Self) -> S + Send + Sync + 'static,
    ) -> Instances
    where
        S: Service<Request<Body>, Future = Served> + Clone + Send + Sync + 'static,
    {
        let real = self.shedding(erased(build(self.clone())), limiter);

        let of_drills = Self { calls: self.calls.of_drills().clone(), ..self.clone() };
        let template = of_drills.clone();
        let per_drill = PerDrill::new(move |drill| {
            build(Self { handler: template.handler.for_ledger(Some(drill)), ..template.clone() })
        });

        Instances { real, drills: Some(of_drills.shedding(erased(per_drill), limiter)) }
    }

    fn shedding(&self, service: Serve, limiter: Limiter) -> LoadShed {
        let limiter = match limiter {
            Limiter::Shared => self.handler.limiter().clone(),
            Limiter::Own => Arc::default(),
        };
        let callbacks = NodeCallbacks::new(self.handler.node().clone());
        LoadShed::new(service, limiter, self.calls.clone(), callbacks)
    }
}

fn erased<S>(service: S) -> Serve
where
    S: Service<Request<Body>, Future = Served> + Clone + Send + Sync + 'static,
{
    Box::new(move |request| service.clone().call(request))
}

/// The instances of one gRPC service, each behind load shedding.
struct Instances {
    real: LoadShed,
    drills: Option<LoadShed>,
}

impl Instances {
    fn for_request(&self, request: &Request<Body>) -> &LoadShed {
        match &self.drills {
            Some(drills) if drill_ledger::drill_id(request).is_some() => drills,
            _ => &self.real,
        }
    }
}
