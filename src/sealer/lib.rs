//! Sealer: a stateless HTTP service that stamps a PDF, draws the label and signs the result.
//!
//! It keeps documents away from the nodes, and the signing key away from the documents' parser:
//! - [`request`] reads the route, the query and the headers, and [`transfer`] the document, within
//!   a budget of memory.
//! - [`pool`] has the document planned by a [`worker`] process, which has no key.
//! - [`steps`] uses the stamp, signs and records the seal, with the calls of [`nodes`].
//! - [`layouts`] keeps the bytes of a repeat the same across releases and machines.
//!
//! Every refusal of a document comes before its stamp is used, and each later step gives the same
//! result when it is repeated. So there is nothing to store, and any sealer can take a retry.
//! Nothing of a document, and no reference or key, is logged.

mod keys;
mod layouts;
pub mod limits;
mod metrics;
mod nodes;
mod planted;
mod pool;
mod problems;
mod request;
mod settings;
mod state;
mod steps;
mod transfer;
pub mod worker;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use sd_notify::NotifyState;
use stampede_base::exit::{Code, Failure};
use stampede_net::connection::readiness::Readiness;
use stampede_net::security::{Acceptor, Remote};
use stampede_net::{ConnectionLimits, HTTP1_LIMITS, Http1Server, Listener};
use stampede_node::assembly::stop::StopRequests;
use stampede_node::assembly::supervisor;
use stampede_node::http::{self, Monitored as _};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

pub use self::settings::{PairFiles, Settings, public_url};
use self::state::Sealer;
use crate::limits::{SEALER_CHECK_INTERVAL, SEALER_DRAIN_TIMEOUT};

/// Runs a sealer until it is asked to stop. It does not need the cluster in order to start.
///
/// # Errors
/// It could not start, or a second signal ended its shutdown.
pub async fn run(settings: Settings, mut requests: StopRequests) -> Result<(), Failure> {
    tracing::info!(
        event = "sealer_starting",
        version = env!("CARGO_PKG_VERSION"),
        workers = settings.workers,
        "starting"
    );
    for warning in settings.check_exposure()? {
        tracing::warn!(event = "configuration", "{warning}");
    }
    worker::forbid_core_dumps().map_err(|error| {
        Failure::new(
            Code::Failed,
            format!("cannot turn off core dumps: {error}"),
            "allow the system calls prlimit and prctl",
        )
    })?;
    let sealer = Arc::new(Sealer::start(&settings).await?);
    let (tcp, listen) = bind("--listen", settings.listen).await?;
    let (metrics_tcp, metrics) = bind("--metrics-listen", settings.metrics_listen).await?;
    let acceptor = sealer
        .keys
        .https
        .clone()
        .map_or(Acceptor::Plaintext, |https| Acceptor::Https(https, Arc::default()));

    // The probes answer until the process ends, so that a supervisor sees the shutdown.
    let token = settings.metrics_token();
    tokio::spawn(http::serve(metrics_tcp.into(), sealer.clone(), token, std::future::pending()));
    let (ready, is_ready) = watch::channel(false);
    let readiness = Readiness::new(is_ready);
    tokio::spawn(watch_cluster(sealer.clone(), ready.clone()));

    let (stop, stopped) = watch::channel(false);
    let server = Http1Server::new(
        ConnectionLimits { response_timeout: SEALER_DRAIN_TIMEOUT, ..HTTP1_LIMITS },
        || (),
        stopped,
    );
    let respond = {
        let sealer = sealer.clone();
        let readiness = readiness.clone();
        move |request, remote: &Remote| {
            let seal = |request| steps::respond(sealer.clone(), request, remote.clone());
            readiness.probe_or(request, seal)
        }
    };
    let listener = Listener { acceptor, ..tcp.into() };
    let port = tokio::spawn(server.following(readiness.clone()).run(listener, respond));
    let signer = sealer.keys.signer.load().subject().to_owned();
    tracing::info!(event = "sealer_listening", %listen, %metrics, signer, "all ports are open");
    supervisor::notify(NotifyState::Ready);

    let reason = requests.next().await;
    tracing::info!(event = "stopping", reason, "shutting down gracefully");
    supervisor::notify(NotifyState::Stopping);
    sealer.is_stopping.store(true, Ordering::Relaxed);
    ready.send_replace(false);
    let drained = async {
        readiness.wait_for_balancer().await;
        stop.send_replace(true);

        // Wait for the requests as well as the connections, because a request keeps running after
        // its client has disconnected.
        let idle = async { (port.await, sealer.budget.until_idle().await) };
        timeout(SEALER_DRAIN_TIMEOUT, idle).await
    };
    tokio::select! {
        drained = drained => if drained.is_err() {
            tracing::warn!(event = "shutdown_timeout", "some requests did not complete in time: their clients must send them again");
        },
        second = requests.insisted() => {
            let message = format!("received {second} during shutdown: exiting immediately");
            return Err(Failure::new(Code::Failed, message, "no stamp is lost; clients send their requests again"));
        }
    }
    tracing::info!(event = "stopped", "stopped");
    Ok(())
}

/// Opens a listener, and returns it with its address. If port 0 was requested, the address has the
/// port that the system chose.
async fn bind(flag: &str, address: SocketAddr) -> Result<(TcpListener, SocketAddr), Failure> {
    let bound = TcpListener::bind(address)
        .await
        .and_then(|tcp| tcp.local_addr().map(|address| (tcp, address)));
    bound.map_err(|error| {
        let message = format!("{flag}: cannot listen on {address}: {error}");
        Failure::new(
            Code::Failed,
            message,
            "find the process that uses the port, or choose a different one",
        )
    })
}

async fn watch_cluster(sealer: Arc<Sealer>, ready: watch::Sender<bool>) {
    loop {
        sealer.check_cluster().await;
        ready.send_replace(sealer.checks().iter().all(|check| check.is_ok));
        sleep(SEALER_CHECK_INTERVAL).await;
    }
}
