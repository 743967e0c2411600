//! Listeners of a node: one task for each port, and the order in which they close.
//!
//! The peer port opens first and closes last, so that the node stays in contact with the leader
//! until every client request has a response.

use std::num::NonZero;
use std::sync::Arc;

use futures_util::FutureExt as _;
use stampede_admin::Admin;
use stampede_admin::port::serve_admin;
use stampede_api::Handler;
use stampede_api::events::Feed;
use stampede_api::limits::SERIAL_KEY_INTERVAL;
use stampede_base::exit::{Code, Failure};
use stampede_config::{Config, LoadedConfig, Size};
use stampede_console::summary::node_summary;
use stampede_domain::Rupiah;
use stampede_domain::serial_keys::KeyRing;
use stampede_gateways::http::WebhookServer;
use stampede_gateways::{
    MidtransSettings, Polling, StatusClient, Unconfirmed, UnpaidOrders, WebhookMetrics,
};
use stampede_net::connection::readiness::Readiness;
use stampede_net::security::Port;
use stampede_net::{CallMetrics, Listener, Signals};
use stampede_peers::ClusterNode;
use stampede_peers::service::Peers;
use stampede_storage::{LedgerStore as _, StorageError};
use stampede_webhooks::Deliveries;
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout_at};

use super::protection::{Protection, SocketFile};
use super::{RunningNode, Secrets, observe};
use crate::free_space::FreeSpaceWatch;
use crate::http;
use crate::limits::STATS_REFRESH_INTERVAL;
use crate::metrics::Metrics;
use crate::peer_watch::{Fingerprinter, PeerWatch, SharedFindings};
use crate::readiness::Lifecycle;
use crate::status_watcher::StatusWatcher;
use crate::storage_stats::{StorageSample, StorageStatsCache};
use crate::support::NodeInternals;
use crate::telemetry::LogControl;

/// Name of a port, and how its task ended.
type Ended = (&'static str, Result<(), String>);

pub(super) struct Ports {
    /// The tasks of the client, webhook, admin and metrics ports.
    outer: JoinSet<Ended>,
    peers: JoinSet<Ended>,
    close_outer: watch::Sender<bool>,
    close_peers: watch::Sender<bool>,
    status_watcher: Arc<StatusWatcher>,
    pub(super) readiness: Readiness,
    _local_socket: Option<SocketFile>,
}

/// The bound sockets of the outer ports that every node has.
struct Listeners {
    client: Listener,
    admin: Listener,
    metrics: Listener,
    socket_file: Option<SocketFile>,
}

impl Listeners {
    fn bind(config: &Config, protection: &Protection, node: &ClusterNode) -> Result<Self, Failure> {
        let listen = &config.listen;
        let client = bind("client", listen.client)?;
        let admin = bind("admin", listen.admin)?;
        let (socket_file, local) = config.local_socket().map(SocketFile::bind).transpose()?.unzip();

        let public_url = Some(config.serials.public_url.clone()).filter(|url| !url.is_empty());
        let client = Listener { public_url, ..protection.grpc(client, Port::Grpc, config, node) };
        let admin = Listener { local, ..protection.grpc(admin, Port::Grpc, config, node) };

        let metrics = protection.metrics(bind("metrics", listen.metrics)?, config);
        Ok(Self { client, admin, metrics, socket_file })
    }
}

impl Ports {
    /// `clients` is the runtime for the ports whose load comes from outside: client and webhook.
    pub(super) async fn open(
        loaded: &LoadedConfig,
        log: &LogControl,
        running: &RunningNode,
        secrets: Secrets,
        features: String,
        clients: &Handle,
    ) -> Result<Self, Failure> {
        let config = &loaded.config;
        let listen = &loaded.config.listen;
        let protection = &secrets.protection;

        let calls = CallMetrics::new();
        let notices = Arc::<WebhookMetrics>::default();
        let metrics = observe::node_metrics(
            config,
            running,
            calls.clone(),
            notices.clone(),
            protection.stats.clone(),
            features,
            clients,
        );
        let metrics = Arc::new(metrics);

        let close_outer = watch::Sender::new(false);
        let close_peers = watch::Sender::new(false);
        let is_ready = super::readiness::watch(metrics.clone());
        let readiness = Readiness::new(is_ready.clone());
        let signals = |close: &watch::Sender<bool>| Signals {
            serving: is_ready.clone(),
            stop: close.subscribe(),
        };

        let internals = node_internals(running, loaded, log, metrics.clone());
        let peer = bind("peer", listen.peer)?;
        let peer = protection.grpc(peer, Port::Peer, config, &running.node);
        let digests = protection.secret_digests.clone();
        let fingerprinter = Fingerprinter::new(digests, &secrets.serial_keys);
        let peers =
            serve_peers(peer, running, &calls, &internals, fingerprinter.clone(), &close_peers);
        wait_for_ledger(running).await?;

        let apis = super::refunds::apis(&secrets);
        let edge = start_handler(running, secrets.serial_keys).await?;
        metrics.records_read.get_or_init(|| edge.records_read());
        start_watchers(config, running, &edge, &metrics, fingerprinter, clients, &close_outer);
        protection.lock_out_removed_nodes(running, wait_for(close_peers.subscribe()));
        super::routes::start(edge.clone(), &apis, wait_for(close_outer.subscribe()));
        let closed = wait_for(close_outer.subscribe());
        let refunder = super::refunds::start(config, running, edge.clone(), apis, clients, closed);

        let mut outer = JoinSet::new();
        let listeners = Listeners::bind(config, protection, &running.node)?;

        let feed = start_deliveries(&edge, running, clients, close_outer.subscribe());
        let served = stampede_api::port::serve_cluster(
            listeners.client,
            edge.clone(),
            stampede_refunds::payout_links(refunder.clone()),
            feed,
            calls.clone(),
            signals(&close_outer),
            readiness.clone(),
        );
        outer.spawn_on(served.map(ended("client")), clients);

        if config.gateways.has_webhooks() {
            let listener = protection.webhook(bind("webhook", listen.webhook)?, config);
            let server = WebhookServer {
                unconfirmed: Unconfirmed::default(),
                handler: edge.clone(),
                secrets: protection.gateway_secrets.clone(),
                snap_keys: protection.snap_keys.clone(),
                midtrans: midtrans_settings(config, running, secrets.midtrans_status),
                status_lag: config.refunds.status_lag,
                links: Some(refunder),
                metrics: notices,
            };
            let stop = close_outer.subscribe();
            let served =
                stampede_gateways::http::serve_cluster(listener, server, readiness.clone(), stop);
            outer.spawn_on(served.map(|()| ("webhook", Ok(()))), clients);
        }

        let admin = start_admin(config, running, edge, calls, &metrics, &close_outer)?;
        let served = serve_admin(listeners.admin, admin, internals, signals(&close_outer));
        outer.spawn(served.map(ended("admin")));

        let status_watcher = metrics.seen.clone();
        let closed = wait_for(close_outer.subscribe());
        let served = http::serve(listeners.metrics, metrics, config.metrics_token(), closed);
        outer.spawn(served.map(ended("metrics")));

        debug_assert_eq!(
            outer.len(),
            3 + usize::from(config.gateways.has_webhooks()),
            "each outer port has a task whose failure stops the node"
        );
        let _local_socket = listeners.socket_file;
        Ok(Self {
            outer,
            peers,
            close_outer,
            close_peers,
            status_watcher,
            readiness,
            _local_socket,
        })
    }

    pub(super) fn status_watcher(&self) -> Arc<StatusWatcher> {
        self.status_watcher.clone()
    }

    /// Completes only on a failure: no port closes by itself.
    pub(super) async fn failed(&mut self) -> Failure {
        let ended = tokio::select! {
            Some(ended) = self.outer.join_next() => ended,
            Some(ended) = self.peers.join_next() => ended,
        };
        let message = match ended {
            Ok((name, Ok(()))) => format!("the {name} port closed unexpectedly"),
            Ok((name, Err(error))) => format!("the {name} port failed: {error}"),
            Err(panic) => format!("a listener task failed: {panic}"),
        };
        Failure::new(Code::Failed, message, "restart the node, and report this as a bug")
    }

    /// Stops accepting requests and drains those in flight. Returns false if some had no response
    /// by `deadline`.
    pub(super) async fn close(&mut self, deadline: Instant) -> bool {
        self.close_outer.send_replace(true);
        let outer = drain(&mut self.outer, deadline).await;
        self.close_peers.send_replace(true);
        drain(&mut self.peers, deadline).await && outer
    }
}

/// Returns the function that labels the result of the port `name`.
fn ended<E: ToString>(name: &'static str) -> impl FnOnce(Result<(), E>) -> Ended {
    move |result| (name, result.map_err(|error| error.to_string()))
}

fn serve_peers(
    listener: Listener,
    running: &RunningNode,
    calls: &Arc<CallMetrics>,
    internals: &Arc<NodeInternals>,
    fingerprinter: Fingerprinter,
    close: &watch::Sender<bool>,
) -> JoinSet<Ended> {
    let node = running.node.clone();
    let identity = running.identity.clone();
    let secrets = Box::new(move || fingerprinter.current());
    let on_error = running.on_storage_error();
    let summary = Box::new({
        let node = node.clone();
        let calls = calls.clone();
        let internals = internals.clone();
        move || node_summary(&node, &calls, Some(&*internals))
    });
    let stop = close.subscribe();
    let service = Peers::new(node, identity, secrets, summary, on_error, stop);
    let served =
        stampede_peers::service::serve_peers(listener, service, calls.clone(), close.subscribe());
    JoinSet::from_iter([served.map(ended("peer"))])
}

/// Waits until the ledger is back at its state before the restart, as the outer ports require.
/// During the replay, the node already votes and appends through the peer port.
async fn wait_for_ledger(running: &RunningNode) -> Result<(), Failure> {
    if !running.node.replica().replayed().await {
        return Err(running.fatal(&running.node.status()));
    }

    if let Err(error) = running.node.ledger().warm_up().await {
        running.on_storage_error()(&error);
    }
    Ok(())
}

/// Builds the admin service, and starts the tasks for serial leases and backups.
fn start_admin(
    config: &Config,
    running: &RunningNode,
    edge: Handler<ClusterNode>,
    calls: Arc<CallMetrics>,
    metrics: &Metrics<ClusterNode>,
    close: &watch::Sender<bool>,
) -> Result<Admin, Failure> {
    let identity = running.identity.clone();
    let members = stampede_config::members(config);
    let figures = metrics.figures.clone();
    let admin = Admin::new(edge, identity, members, calls, running.started, close.subscribe())
        .with_peers(running.peers.clone())
        .with_refund_survey(move || figures.refunds.load_full())
        .encrypting_backups(!config.backup.recipients.is_empty())
        .completing_status(observe::complete_status(config, metrics.findings.clone(), running));

    let admin = super::leases::start(config, running, admin, close.subscribe())?;
    super::backups::start(config, running, admin, metrics.backups.clone(), close.subscribe())
}

async fn start_handler(
    running: &RunningNode,
    keys: KeyRing,
) -> Result<Handler<ClusterNode>, Failure> {
    let handler = Handler::start(running.node.clone(), keys, running.on_storage_error())
        .map_err(super::threads::start_failure)?;
    handler.set_identity(running.identity.clone());
    // Load the series before the first code is requested. A read error either stops the node
    // elsewhere or is retried.
    let _ = handler.meet_all_series().await;
    Ok(handler)
}

/// Delivers the portals' webhooks on the client runtime. Returns the event feed, which the
/// deliveries share with the client port.
fn start_deliveries(
    edge: &Handler<ClusterNode>,
    running: &RunningNode,
    clients: &Handle,
    closed: watch::Receiver<bool>,
) -> Arc<Feed> {
    let feed = Arc::<Feed>::default();
    let task = Deliveries {
        handler: edge.clone(),
        feed: feed.clone(),
        metrics: running.lifecycle.tasks.deliveries.clone(),
    }
    .run();
    clients.spawn(async {
        tokio::select! {
            () = task => {}
            () = wait_for(closed) => {}
        }
    });
    feed
}

fn midtrans_settings(
    config: &Config,
    running: &RunningNode,
    status: Option<StatusClient>,
) -> MidtransSettings {
    let node = running.node.clone();
    let is_leader = Box::new(move || node.status().role == stampede_consensus::Role::Leader);
    let node = running.node.clone();
    let unpaid: UnpaidOrders = Arc::new(move |visit| {
        let mut from = Some(Vec::new());
        // A read error stops the ledger, and the next apply reports it.
        while let Some(key) = from
            && let Ok(page) =
                node.ledger().view().unpaid_page(&key, crate::limits::UNPAID_PAGE_SIZE)
        {
            page.records.into_iter().for_each(&mut *visit);
            from = page.next;
        }
    });
    let polling = usize::try_from(config.gateways.midtrans_polls_per_second)
        .ok()
        .and_then(NonZero::new)
        .map(|per_second| Polling { per_second, is_leader, unpaid });
    MidtransSettings {
        status,
        unconfirmed_fee_max: Rupiah::from_idr(config.gateways.midtrans_fee_max_idr),
        polling,
    }
}

/// Starts the background tasks that run until the outer ports close.
fn start_watchers(
    config: &Config,
    running: &RunningNode,
    edge: &Handler<ClusterNode>,
    metrics: &Metrics<ClusterNode>,
    fingerprinter: Fingerprinter,
    clients: &Handle,
    close_outer: &watch::Sender<bool>,
) {
    tokio::spawn(watch_serial_key(
        edge.clone(),
        running.lifecycle.clone(),
        close_outer.subscribe(),
    ));
    tokio::spawn(watch_disk_space(config.node.disk_floor, running, close_outer.subscribe()));
    tokio::spawn(watch_storage_stats(
        metrics.figures.clone(),
        running.stats_reader(),
        close_outer.subscribe(),
    ));
    observe::start_refund_survey(
        running,
        metrics.figures.clone(),
        wait_for(close_outer.subscribe()),
    );
    let scrubber = running.node.ledger().scrubber();
    tokio::spawn(super::scrub::run(
        scrubber,
        running.on_storage_error(),
        wait_for(close_outer.subscribe()),
    ));
    let node = running.node.clone();
    let closed = wait_for(close_outer.subscribe());
    tokio::spawn(super::early_payments::run(node, running.on_storage_error(), closed));
    super::addresses::start(config, running, wait_for(close_outer.subscribe()));
    let findings = metrics.findings.clone();
    tokio::spawn(watch_peers(config, running, fingerprinter, findings, close_outer.subscribe()));
    tokio::spawn(super::readiness::time_ledger_reads(
        edge.clone(),
        clients.clone(),
        wait_for(close_outer.subscribe()),
    ));
}

/// Collects the state that the support service exposes.
fn node_internals(
    running: &RunningNode,
    loaded: &LoadedConfig,
    log: &LogControl,
    metrics: Arc<Metrics<ClusterNode>>,
) -> Arc<NodeInternals> {
    let node = running.node.clone();
    let log_store = running.log.clone();
    let data = running.data.clone();
    Arc::new(NodeInternals {
        node,
        log_store,
        data,
        metrics,
        loaded: loaded.clone(),
        log: log.clone(),
    })
}

async fn drain(tasks: &mut JoinSet<Ended>, deadline: Instant) -> bool {
    loop {
        match timeout_at(deadline, tasks.join_next()).await {
            Ok(Some(_)) => {}
            Ok(None) => return true,
            Err(_) => {
                tasks.abort_all();
                return false;
            }
        }
    }
}

pub(super) async fn wait_for(mut signal: watch::Receiver<bool>) {
    // An error means that the sender has gone, and the node with it.
    let _ = signal.wait_for(|is_set| *is_set).await;
}

pub(super) fn bind(
    name: &'static str,
    address: std::net::SocketAddr,
) -> Result<TcpListener, Failure> {
    let listen = || {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(crate::limits::LISTEN_BACKLOG)
    };
    listen().map_err(|error| {
        Failure::new(
            Code::Failed,
            format!("listen.{name}: cannot listen on {address}: {error}"),
            "find the process that uses the port, or configure a different one",
        )
    })
}

/// Marks the node not ready if it lacks one of the ledger's serial keys, because it can then
/// neither print nor verify that key's codes.
async fn watch_serial_key(
    edge: Handler<ClusterNode>,
    lifecycle: Arc<Lifecycle>,
    closed: watch::Receiver<bool>,
) {
    let watching = async {
        let mut ticks = interval(SERIAL_KEY_INTERVAL);
        loop {
            ticks.tick().await;
            // A read error either stops the node elsewhere or is retried on the next tick.
            let _ = edge.meet_all_series().await;
            let others: Vec<String> =
                edge.series_of_other_keys().iter().map(ToString::to_string).collect();
            let keys = stampede_config::serial_key::list(&edge.missing_keys());
            let series_changed = lifecycle.set_series_of_other_keys(others.clone());
            let keys_changed = lifecycle.set_missing_serial_keys(&keys);
            if series_changed || keys_changed {
                tracing::error!(
                    event = "serial_key_mismatch",
                    series = others.join(","),
                    keys,
                    "serials.key_file and serials.more_key_files lack keys of the ledger: cannot \
                     print or verify their codes"
                );
            }
        }
    };
    tokio::select! {
        () = watching => {}
        () = wait_for(closed) => {}
    }
}

/// Reports low disk space to consensus.
fn watch_disk_space(
    minimum_free: Size,
    running: &RunningNode,
    closed: watch::Receiver<bool>,
) -> impl Future<Output = ()> + Send + use<> {
    let node = running.node.clone();
    let data = running.data.clone();
    let watching = FreeSpaceWatch::new(minimum_free.bytes())
        .watch(move || data.disk_stats(), move |is_low| node.health().set_disk_low(is_low));
    async {
        tokio::select! {
            () = watching => {}
            () = wait_for(closed) => {}
        }
    }
}

/// Probes the other members.
fn watch_peers(
    config: &Config,
    running: &RunningNode,
    fingerprinter: Fingerprinter,
    findings: SharedFindings,
    closed: watch::Receiver<bool>,
) -> impl Future<Output = ()> + Send + use<> {
    let node = running.node.clone();
    let timing = config.raft.timing();
    let watching =
        PeerWatch::new(running.peers.clone(), timing, running.log.times(), fingerprinter)
            .run(move || node.status(), findings);
    async {
        tokio::select! {
            () = watching => {}
            () = wait_for(closed) => {}
        }
    }
}

/// Refreshes the storage statistics. A hung disk blocks only this task.
async fn watch_storage_stats(
    stats: Arc<StorageStatsCache>,
    ask: impl Fn() -> Result<StorageSample, StorageError> + Send + Sync + 'static,
    closed: watch::Receiver<bool>,
) {
    let ask = Arc::new(ask);
    let watching = async {
        let mut ticks = interval(STATS_REFRESH_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let ask = ask.clone();
            // The panic hook has already logged any panic.
            if let Ok(answer) = tokio::task::spawn_blocking(move || ask()).await {
                stats.take(answer);
            }
        }
    };
    tokio::select! {
        () = watching => {}
        () = wait_for(closed) => {}
    }
}
