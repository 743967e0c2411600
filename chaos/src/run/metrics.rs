//! The tool's optional `/metrics` endpoint, which lets dashboards and alerts show a drill's faults.
//!
//! The metrics are served rather than written to a node exporter's text file. Serving needs nothing
//! else on the machine, and the series vanish when the tool exits. A file would keep showing a
//! fault after the tool was killed.
//!
//! The server is not axum's, which has neither a header timeout nor a connection limit, and whose
//! connections would outlive the run.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::net::SocketAddr;

use anyhow::Context;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use stampede_chaos_history::ActiveFaults;
use stampede_chaos_scenario::FaultKind;
use stampede_chaos_traffic::limits::SCRAPE_ACCEPT_PAUSE;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::limits;

const TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The data behind the metrics page.
#[derive(Debug, Clone)]
pub(crate) struct MetricsSource {
    pub(crate) scenario: String,
    pub(crate) seed: u64,
    pub(crate) faults: ActiveFaults,
}

/// # Errors
/// The address cannot be bound.
pub(crate) async fn listen(address: Option<SocketAddr>) -> anyhow::Result<Option<TcpListener>> {
    let Some(address) = address else { return Ok(None) };
    Ok(Some(
        TcpListener::bind(address)
            .await
            .with_context(|| format!("listening on {address} for --metrics"))?,
    ))
}

/// Serves scrapes until the future is dropped. Does nothing without a listener.
pub(crate) async fn serve(listener: Option<TcpListener>, source: MetricsSource) -> Infallible {
    let Some(listener) = listener else { return std::future::pending().await };
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = connections.join_next() => {}
            accepted = listener.accept(), if connections.len() < limits::CONCURRENT_SCRAPES_MAX => match accepted {
                Ok((stream, _)) => drop(connections.spawn(serve_connection(stream, source.clone()))),
                // Pause, because an error such as too many open files would recur at once.
                Err(_) => tokio::time::sleep(SCRAPE_ACCEPT_PAUSE).await,
            },
        }
    }
}

async fn serve_connection(stream: TcpStream, source: MetricsSource) {
    let service = service_fn(move |request: Request<Incoming>| {
        let response = respond(request.uri().path(), &source);
        async { response }
    });
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(limits::SCRAPE_DEADLINE);
    // An error means that the scraper disconnected.
    let _gone = server.serve_connection(TokioIo::new(stream), service).await;
}

fn respond(path: &str, source: &MetricsSource) -> hyper::http::Result<Response<Full<Bytes>>> {
    if path != "/metrics" {
        return Response::builder()
            .status(StatusCode::NOT_FOUND)
            .body(Full::from("see /metrics\n"));
    }
    Response::builder()
        .header(CONTENT_TYPE, TEXT)
        .header(CACHE_CONTROL, "no-store")
        .body(Full::from(page(source)))
}

/// Renders the page. Every kind of fault has a series, which is 0 while it is inactive.
fn page(source: &MetricsSource) -> String {
    let MetricsSource { scenario, seed, faults } = source;
    let by_kind = |name: &str, count: &dyn Fn(&str) -> usize| {
        let sample = |kind: &str| format!("{name}{{fault=\"{kind}\"}} {}", count(kind));
        Vec::from_iter(FaultKind::all().map(FaultKind::name).map(sample)).join("\n")
    };

    let events = faults.now();
    let active = by_kind("stampede_drill_active", &|kind| {
        let of_kind = events.iter().filter(|event| *event.kind == *kind);
        of_kind.map(|event| event.fault).collect::<BTreeSet<_>>().len()
    });
    // A counter is needed too, because a fault that is shorter than the scrape interval may never
    // appear in the gauge.
    let fired = by_kind("stampede_drill_faults_total", &|kind| faults.fired(kind));
    let landed = faults.effective_count();

    format!(
        r#"# HELP stampede_drill_info Scenario and seed of the current run. Always 1.
# TYPE stampede_drill_info gauge
stampede_drill_info{{scenario="{scenario}",seed="{seed}"}} 1
# HELP stampede_drill_active Faults that have been injected and not yet undone, by kind.
# TYPE stampede_drill_active gauge
{active}
# HELP stampede_drill_faults_total Faults injected, by kind.
# TYPE stampede_drill_faults_total counter
{fired}
# HELP stampede_drill_faults_landed_total Faults that took effect.
# TYPE stampede_drill_faults_landed_total counter
stampede_drill_faults_landed_total {landed}
"#
    )
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{FaultEvent, FaultStage, NodeRole};
    use stampede_chaos_util::metrics_text::samples;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    fn source(faults: ActiveFaults) -> MetricsSource {
        MetricsSource { scenario: "smoke".to_owned(), seed: 7, faults }
    }

    fn step(fault: u32, node: u16, kind: FaultKind, stage: FaultStage) -> FaultEvent {
        FaultEvent {
            at_ns: 1,
            fault,
            stage,
            kind: kind.name().into(),
            node,
            role: NodeRole::Unknown,
            term: 0,
        }
    }

    fn active(page: &str) -> Vec<(&str, u64)> {
        let active = samples(page)
            .filter(|sample| sample.name == "stampede_drill_active" && sample.value > 0);
        active.map(|sample| (sample.label("fault").unwrap(), sample.value)).collect()
    }

    #[test]
    fn active_fault_counts_once_until_undone() {
        let faults = ActiveFaults::default();
        let all = page(&source(faults.clone()));
        assert_eq!(
            samples(&all).filter(|sample| sample.name == "stampede_drill_active").count(),
            FaultKind::all().count()
        );
        assert_eq!(active(&all), []);
        let kind = FaultKind::named("dead-machine").unwrap();
        for node in [1, 2] {
            faults.note(&step(4, node, kind, FaultStage::Injected));
            faults.note(&step(4, node, kind, FaultStage::Effective));
        }
        let now = page(&source(faults.clone()));
        assert_eq!(active(&now), [(kind.name(), 1)]);
        assert!(now.contains("stampede_drill_faults_landed_total 1\n"), "{now}");
        for node in [1, 2] {
            faults.note(&step(4, node, kind, FaultStage::Healed));
        }
        let after = page(&source(faults));
        assert_eq!(active(&after), []);
        assert!(
            after
                .contains(&format!("stampede_drill_faults_total{{fault=\"{}\"}} 1\n", kind.name())),
            "{after}"
        );
    }

    async fn get(address: SocketAddr, path: &str) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream
            .write_all(
                format!("GET {path} HTTP/1.1\r\nHost: drill\r\nConnection: close\r\n\r\n")
                    .as_bytes(),
            )
            .await
            .unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    }

    #[tokio::test]
    async fn metrics_are_served_only_during_the_run() {
        let listener = listen(Some("127.0.0.1:0".parse().unwrap())).await.unwrap();
        let address = listener.as_ref().unwrap().local_addr().unwrap();
        tokio::select! {
            never = serve(listener, source(ActiveFaults::default())) => match never {},
            (page, other) = async { (get(address, "/metrics").await, get(address, "/").await) } => {
                assert!(page.starts_with("HTTP/1.1 200") && page.contains("stampede_drill_info{scenario=\"smoke\",seed=\"7\"} 1"), "{page}");
                assert!(other.starts_with("HTTP/1.1 404"), "{other}");
            }
        }
        assert!(TcpStream::connect(address).await.is_err(), "with the run it has gone");
    }

    #[tokio::test]
    async fn bind_error_names_the_address() {
        let taken = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = taken.local_addr().unwrap();
        let error = listen(Some(address)).await.unwrap_err();
        assert!(format!("{error:#}").contains(&address.to_string()), "{error:#}");
    }
}
