//! The calls that a balancer repeats, counted at stand-ins for the nodes.

use std::collections::VecDeque;
use std::io::{BufRead as _, BufReader, Write as _};
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::routing::get;
use futures_util::FutureExt as _;
use hyper::body::Incoming;
use parking_lot::Mutex;
use stampede_base::descriptors::Share;
use stampede_net::balancer::may_be_repeat;
use stampede_net::connection::listener::connections;
use stampede_net::connection::readiness::Readiness;
use stampede_net::connection::{http2, protocols};
use stampede_net::security::Remote;
use stampede_net::{HTTP1_LIMITS, Http1Server};
use stampede_test_support::http::Request;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::Service as _;

use super::{Balancer, Ca, PROGRAMS, has_programs, status};
use crate::harness::{free_port, until};

/// In a script, a node that never responds.
const SILENCE: u16 = 0;
const READ: &str = "/v1/stock";
const BODY: &str = "the request";

#[derive(Default)]
struct Script {
    /// The status of each attempt. Any further attempt succeeds.
    statuses: VecDeque<u16>,
    /// Whether each attempt said that it may be a repeat.
    attempts: Vec<bool>,
}

type Shared = Arc<Mutex<Script>>;

async fn respond(
    State(script): State<Shared>,
    method: Method,
    headers: HeaderMap,
    body: String,
) -> StatusCode {
    assert_eq!(body, if method == Method::POST { BODY } else { "" });
    script.lock().attempts.push(may_be_repeat(&headers));

    let status = script.lock().statuses.pop_front();
    match status {
        Some(SILENCE) => std::future::pending().await,
        _ => StatusCode::from_u16(status.unwrap_or(200)).unwrap(),
    }
}

/// Starts a stand-in for a node, and returns its address.
fn stand_in(runtime: &Runtime, script: &Shared, readiness: StatusCode) -> String {
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let router = Router::new().route("/readyz", get(readiness)).fallback(respond);
    runtime.spawn(serve(listener, router.with_state(script.clone())));
    address
}

/// Serves both HTTP versions, as a node's client port does.
async fn serve(listener: TcpListener, router: Router) {
    let share = Share::CLIENT_PORT;
    let respond = move |request: hyper::Request<Incoming>, _: &Remote| {
        router.clone().call(request).map(|Ok(response)| response.map(Body::new))
    };
    let (_running, stop) = watch::channel(false);
    let http1 = Http1Server::new(HTTP1_LIMITS, || (), stop);
    let incoming = connections(listener, share.count(), || ());
    let incoming = protocols::split(incoming, (http1, respond.clone()), share, usize::MAX, || ());

    let in_http2 = move |request, remote: &Remote| Ok(respond(request, remote).map(Ok).boxed());
    http2::serve(incoming, in_http2, Readiness::default(), std::future::pending()).await;
}

/// Starts three stand-ins that follow one script, and returns the keys of `[servers]`.
fn stand_ins(runtime: &Runtime, script: &Shared, readiness: StatusCode) -> String {
    let nodes = [(); 3].map(|()| {
        let address = stand_in(runtime, script, readiness);
        format!("{{ client = '{address}', webhook = '{address}', admin = '{address}' }}")
    });
    format!("tls = false\nnodes = [{}]", nodes.join(", "))
}

fn assert_retry_rules(program: &str, readiness: StatusCode) {
    let runtime = Runtime::new().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let ca = Ca::new(folder.path().to_owned(), "test");
    let script = Shared::default();
    let balancer = Balancer::start(program, &ca, &stand_ins(&runtime, &script, readiness));
    let Balancer { public, portals, .. } = &balancer;

    // The nodes' statuses, the caller's status, and the attempts.
    let rows: [(_, _, &[u16], _, &[bool]); 12] = [
        (public, "/v1/webhooks/xendit", &[SILENCE], 200, &[true; 2]),
        (public, "/v1/webhooks/midtrans", &[503, 503], 200, &[true; 3]),
        (public, "/v1.0/debit/notify", &[503], 200, &[true; 2]),
        (public, "/v1/webhooks/xendit", &[429], 429, &[true]),
        (public, "/v1/orders", &[], 404, &[]),
        (portals, READ, &[503; 3], 503, &[true; 3]),
        // The ledger could refuse a repeat, and then execute the first attempt.
        (portals, "/v1/orders/one/void", &[SILENCE], 504, &[true]),
        (portals, "/v1/orders", &[429], 429, &[true]),
        (portals, "/v1/orders", &[504], 504, &[true]),
        (portals, "/v1/batches", &[503], 503, &[false]),
        (portals, "/v1/payments/xendit/one/payout-link", &[503], 503, &[false]),
        (portals, "/v1/route-of-a-later-release", &[503], 503, &[false]),
    ];
    for (address, path, statuses, expected, attempts) in rows {
        *script.lock() = Script { statuses: statuses.to_vec().into(), attempts: Vec::new() };

        let options: &[&str] = if path == READ { &[] } else { &["--data", BODY] };
        let status = status(&ca, address, path, options);
        assert_eq!(status, expected, "{program}: {path} after {statuses:?}");
        assert_eq!(script.lock().attempts, attempts, "{program}: {path} after {statuses:?}");
    }

    // In a surge, every balancer would otherwise become unready at once.
    script.lock().statuses = [429].into();
    assert_eq!(balancer.readiness(), 200, "{program} reaches a node that sheds load");
}

#[test]
fn only_repeatable_calls_are_repeated_and_never_after_shedding() {
    if has_programs() {
        PROGRAMS.into_iter().for_each(|program| assert_retry_rules(program, StatusCode::OK));
    }
}

#[test]
fn calls_still_reach_the_nodes_when_none_is_ready() {
    if has_programs() {
        assert_retry_rules("haproxy", StatusCode::SERVICE_UNAVAILABLE);
    }
}

#[test]
fn server_without_a_readiness_route_fails_its_check() {
    if !has_programs() {
        return;
    }
    let runtime = Runtime::new().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let ca = Ca::new(folder.path().to_owned(), "test");
    let servers = stand_ins(&runtime, &Shared::default(), StatusCode::NOT_FOUND);
    let balancer = Balancer::start("haproxy", &ca, &servers);

    let metrics = || Request::get(&balancer.status, "/metrics").send().unwrap().text();
    until("a check fails on its status", || metrics().contains(r#"state="L7STS"} 1"#));
    assert!(!metrics().contains(r#"state="L7OK"} 1"#));
}

/// A frozen node would hold a call on an old connection for a minute. From 1.29.7 on, nginx keeps
/// connections by default.
#[test]
fn long_call_never_reuses_a_connection() {
    if !has_programs() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let ca = Ca::new(folder.path().to_owned(), "test");

    // This stand-in keeps every connection open, and fails a second request on it.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let respond = |stream: std::net::TcpStream| {
        let ends = BufReader::new(&stream).lines().map_while(Result::ok).filter(String::is_empty);
        for (_, status) in ends.zip([200, 500]) {
            let _closed = write!(&stream, "HTTP/1.1 {status} X\r\nContent-Length: 0\r\n\r\n");
        }
    };
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || respond(stream));
        }
    });

    let node = format!("{{ client = '{address}', webhook = '{address}', admin = '{address}' }}");
    for program in PROGRAMS {
        let balancer = Balancer::start(program, &ca, &format!("tls = false\nnodes = [{node}]"));
        for _ in 0..8 {
            assert_eq!(status(&ca, &balancer.portals, "/v1/events", &[]), 200, "{program}");
        }
    }
}

/// The webhook port stays ready, so only the check of the machine can explain where calls go.
#[test]
fn machine_that_accepts_no_connections_gets_no_calls_although_it_is_still_ready() {
    if !has_programs() {
        return;
    }
    let runtime = Runtime::new().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let ca = Ca::new(folder.path().to_owned(), "test");
    let scripts = [(); 3].map(|()| Shared::default());
    let nodes = scripts.iter().enumerate().map(|(nth, script)| {
        let webhook = stand_in(&runtime, script, StatusCode::OK);
        let client = if nth == 1 { format!("127.0.0.1:{}", free_port()) } else { webhook.clone() };
        format!("{{ client = '{client}', webhook = '{webhook}', admin = '{client}' }}")
    });
    let servers = format!("tls = false\nnodes = [{}]", nodes.collect::<Vec<_>>().join(", "));
    let balancer = Balancer::start("haproxy", &ca, &servers);
    until("the check fails", || balancer.log().contains("machines/node2 is DOWN"));

    for _ in 0..30 {
        assert_eq!(status(&ca, &balancer.public, "/v1/webhooks/xendit", &["--data", BODY]), 200);
    }
    assert_eq!(scripts.map(|script| script.lock().attempts.is_empty()), [false, true, false]);
}
