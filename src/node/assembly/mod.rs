//! Lifecycle of a node process, from opening its data directory to its exit code.
//!
//! - Startup: lock the data directory → resolve the identity → open the log and the ledger → start
//!   consensus → open the peer port → replay the log → open the client and admin ports → ready.
//! - Shutdown ([`stop`]): report not ready → transfer leadership → complete in-flight requests →
//!   close the ports → stop consensus → close the stores → exit.
//!
//! If the cluster is not initialised yet, the node starts fully and logs that it is waiting for
//! `init`. A node that cannot use its stores opens only its metrics and admin ports (`waiting`).
//!
//! If a port, consensus or the disk fails, the process exits with a specific code ([`fatal`]). A
//! supervisor restarts it, and a half-working node would be worse than a stopped one. A node that
//! has lost data restarts instead, to get it back from the others (`repair`).

pub mod addresses;
mod backups;
mod early_payments;
pub mod fatal;
mod join;
mod leases;
mod new_cluster;
mod observe;
mod ports;
mod protection;
mod readiness;
mod refunds;
pub mod reload;
mod repair;
mod routes;
mod run_marker;
mod scrub;
mod settings;
pub mod stop;
pub mod supervisor;
mod threads;
mod waiting;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures_util::StreamExt;
use sd_notify::NotifyState;
use stampede_base::exit::{Code, Failure};
use stampede_consensus::limits::{MEMBER_CONTACT_TIMEOUT, TRANSFER_ATTEMPT_TIMEOUT};
use stampede_consensus::{NodeStatus, TransferError};
use stampede_domain::invariants::contradictions;
use stampede_domain::serial_keys::KeyRing;
use stampede_domain::{KeyCheck, LedgerView as _};
use stampede_gateways as gateways;
use stampede_net::errors::OnStorageError;
use stampede_peers::{ClusterIdentity, ClusterNode, GrpcPeers, contact};
use stampede_storage::data_dir::NodeIdentity;
use stampede_storage::proto::AddressChange;
use stampede_storage::{DataDir, LedgerMeta, LedgerStore as _, RocksLog, StorageError};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout_at};

pub use self::join::prefer_stored_id;
use self::ports::Ports;
use self::protection::Protection;
pub use self::protection::{certificate_failure, check_certificates};
pub use self::refunds::check_gateway_files;
pub use self::repair::Ended;
use stampede_config::{Config, LoadedConfig, gateway_secrets, serial_key};

use self::repair::Repairer;
use self::settings::{configured_members, dial, log_budget, settings};
use self::stop::{LeadershipTransfer, StopRequests, hand_over};
use self::waiting::Waiting;
use super::storage_stats::StorageSample;
use super::telemetry::LogControl;
use crate::limits::{OPEN_FILES_WANTED, STATUS_POLL_INTERVAL};
use crate::readiness::Lifecycle;

/// Everything that lives as long as the node.
struct RunningNode {
    node: ClusterNode,
    log: RocksLog,
    data: Arc<DataDir>,
    repairer: Repairer,
    lifecycle: Arc<Lifecycle>,
    /// The first storage error that a request hit. Consensus records its own.
    storage_error: watch::Sender<Option<StorageError>>,
    /// Identity presented to peers. `init` or the join token binds it to a cluster.
    identity: ClusterIdentity,
    peers: GrpcPeers,
    started: std::time::Instant,
    /// The offline address change that is in force. It is `None` if there is no such change, or if
    /// the log had superseded it before this start.
    address_change: Option<AddressChange>,
    /// How long a member may be out of contact with the leader before it counts as unreachable.
    contact_timeout: Duration,
}

/// Runs a node until it is asked to stop or fails.
///
/// # Errors
/// The node could not start, or hit a fatal error. If it can repair itself, its next start does so.
pub async fn run(
    loaded: &LoadedConfig,
    log: &LogControl,
    join: Option<&str>,
    mut requests: StopRequests,
    clients: &Handle,
) -> Result<(), Ended> {
    let config = &loaded.config;
    let secrets = Secrets {
        protection: Protection::watch(config)?,
        serial_keys: serial_key::read_keys(config)?,
        midtrans_status: midtrans_status(config)?,
        xendit_api: refunds::xendit_api(config)?,
    };
    tracing::info!(
        event = "node_starting",
        node = config.node.id,
        version = env!("CARGO_PKG_VERSION"),
        "starting"
    );
    let features = stampede_base::build_info::features().join(",");
    for warning in &loaded.warnings {
        tracing::warn!(event = "configuration", "{warning}");
    }
    warn_of_few_descriptors();
    if !features.is_empty() {
        tracing::warn!(
            event = "defects_built_in",
            features,
            "this build is for drills: it contains deliberate defects"
        );
    }
    let (running, repairs_before) = tokio::select! {
        started = start(config, join, secrets.serial_keys.checks(), &secrets.protection) => started?,
        // Joining a cluster can take a long time, so a stop request interrupts it.
        _reason = requests.next() => return Ok(()),
    };
    let opened = tokio::select! {
        biased;
        opened = Ports::open(loaded, log, &running, secrets, features, clients) => opened,
        // Replaying the log can take a long time, so a stop request interrupts it.
        _reason = requests.next(), if running.node.replica().is_replaying() => {
            run_marker::remove(running.data.path());
            let within = config.node.shutdown_timeout;
            return tokio::time::timeout(within, running.node.shutdown()).await.map_err(|_| not_stopped(within).into());
        }
    };
    let served = match opened {
        Ok(ports) => {
            announce_ready(&running, config);
            serve_and_stop(&running, ports, &mut requests, config.node.shutdown_timeout).await
        }
        // The replay has failed, and the node may repair itself.
        Err(failure) if running.first_storage_error().is_some() => Err(failure),
        Err(failure) => return Err(failure.into()),
    };
    // If a volume was mounted over the data directory, closing the stores would delete files on
    // that volume. Turn this case into a failure, which exits without closing them.
    let served = match served {
        Ok(()) => running.repairer.check_in_place().await,
        failed => failed,
    };
    let Err(failure) = served else {
        run_marker::remove(running.data.path());
        return Ok(());
    };
    let repairer = running.repairer.clone();
    let error = running.first_storage_error();
    let was_stopping = running.lifecycle.is_stopping();
    // Closing a store on a hung disk would block the exit. Acknowledged writes are already durable.
    std::mem::forget(running);
    let ended = repairer.after_failure(failure, repairs_before, error).await;
    Err(Ended { restarts: ended.restarts && !was_stopping, ..ended })
}

fn warn_of_few_descriptors() {
    let limit = stampede_base::descriptors::limit();
    if limit < OPEN_FILES_WANTED {
        tracing::warn!(
            event = "configuration",
            "the limit on open files is {limit}, so this node accepts fewer connections: raise it \
             to at least {OPEN_FILES_WANTED}"
        );
    }
}

fn not_stopped(within: Duration) -> Failure {
    let message = format!(
        "consensus did not stop within node.shutdown_timeout ({})",
        humantime::format_duration(within)
    );
    Failure::new(Code::Failed, message, "no acknowledged write is lost; check the disk")
}

fn announce_ready(running: &RunningNode, config: &Config) {
    running.lifecycle.started();
    if !running.node.status().initialized {
        tracing::info!(
            event = "waiting_for_init",
            "this node is not initialised: `stampede health` gives the next step"
        );
    }
    tracing::info!(event = "node_ready", node = running.identity.data().identity().node_id, client = %config.listen.client, "all ports are open");
    supervisor::notify(NotifyState::Ready);
}

async fn serve_and_stop(
    running: &RunningNode,
    ports: Ports,
    requests: &mut StopRequests,
    within: Duration,
) -> Result<(), Failure> {
    let (reason, mut ports) = serve_until_stop(running, ports, requests).await?;
    tracing::info!(event = "stopping", reason, "shutting down gracefully");
    supervisor::notify(NotifyState::Stopping);
    let stopped = tokio::select! {
        stopped = running.stop(&mut ports, within) => stopped,
        second = requests.insisted() => Err(Failure::new(
            Code::Failed,
            format!("received {second} during shutdown: exiting immediately"),
            "no acknowledged write is lost; restart the node",
        )),
    };
    tracing::info!(event = "stopped", "stopped");
    stopped
}

/// Secrets read from files.
struct Secrets {
    serial_keys: KeyRing,
    protection: Protection,
    midtrans_status: Option<gateways::StatusClient>,
    xendit_api: Option<gateways::endpoint::Endpoint>,
}

/// # Errors
/// A file of secrets is unusable. The error names the file and its configuration key.
pub fn read_gateway_secrets(config: &Config) -> Result<gateways::Secrets, Failure> {
    gateway_secrets::read(&config.gateways).map_err(|problem| {
        Failure::new(
            Code::Configuration,
            problem,
            "correct that; a file has one secret per line, as shown in the gateway's dashboard",
        )
    })
}

/// # Errors
/// There is no usable CA for Midtrans' status API.
pub fn midtrans_status(config: &Config) -> Result<Option<gateways::StatusClient>, Failure> {
    gateway_secrets::midtrans_status(&config.gateways).map_err(|problem| {
        Failure::new(
            Code::Configuration,
            problem,
            "set gateways.midtrans_ca_file to a PEM file of CA certificates",
        )
    })
}

/// Opens the stores and starts consensus. Also returns the number of repairs that were recorded
/// before consensus started.
async fn start(
    config: &Config,
    join: Option<&str>,
    key_checks: Vec<KeyCheck>,
    protection: &Protection,
) -> Result<(RunningNode, u64), Ended> {
    let started = std::time::Instant::now();
    let dialer = protection.dialer();
    let (data, at) = join::resolve_identity(config, join, &key_checks, &dialer).await?;
    let identity =
        ClusterIdentity::new(data.clone(), config.cluster.members.iter().map(|member| member.id));
    let identity = identity.reached_at(&at.peer).with_serial_keys(&key_checks).with_dialer(dialer);
    let peers =
        GrpcPeers::new(identity.clone(), dial(config)).with_heartbeat(config.raft.heartbeat);
    let peers = peers.with_snapshot_rate(config.raft.snapshot_max_rate.bytes());
    let repairer = Repairer::new(config, data.clone())?;
    let named = configured_members(config);
    let check_disk = async |known: LedgerMeta| {
        let address_change =
            addresses::load(&identity, &known).map_err(|error| fatal::of_storage(&error))?;
        contact::check_disk(&identity, &at.peer, &known, &named).await.map_err(join::wrong_disk)?;
        Ok::<_, Failure>(address_change)
    };
    let checked = match repairer.members_during_rebuild() {
        Some(known) => Some(check_disk(known).await?),
        None => None,
    };
    let waiting = Waiting::new(config, &data);
    let opening = repairer.open_stores(config, &identity, &peers, &waiting);
    let (log, ledger) = waiting.show_during(config, protection, opening).await??;
    let repairs_before = repairer.count();
    let NodeIdentity { node_id, cluster_id, .. } = data.identity();
    crate::telemetry::set_node_id(node_id);
    tracing::info!(
        event = "stores_open",
        cluster_id,
        applied = ledger.meta().applied.map(|at| at.index),
        "log and ledger are open"
    );
    let address_change = match checked {
        Some(address_change) => address_change,
        None => {
            // If opening the stores began a rebuild, the ledger is now empty. The members then come
            // from the repair's record.
            let known = repairer.members_during_rebuild().unwrap_or_else(|| ledger.meta());
            check_disk(known).await?
        }
    };
    // Skip this watch for a node that joined with a token (`node.id` is 0). Such a node was checked
    // against its token, and the configured members do not know it.
    if config.node.id != 0 {
        tokio::spawn(named.watch_for_foreign_disk(identity.clone()));
    }
    let is_clean_start = run_marker::create(data.path());
    let budget = log_budget(config);
    let settings = settings(config, node_id);
    let node =
        stampede_peers::start_node(budget, settings, log.clone(), ledger, peers.clone()).await;
    let node = match node {
        Ok(node) => node,
        Err(error) => return Err(repairer.after_start_error(&error).await),
    };
    leases::hold(config, &node);
    let lifecycle = Arc::<Lifecycle>::default();
    lifecycle.tasks.is_unclean_start.store(!is_clean_start, Relaxed);
    let storage_error = watch::Sender::new(None);
    let answer_within = config.raft.election_timeout_max.max(MEMBER_CONTACT_TIMEOUT);
    let running = RunningNode {
        node,
        log,
        data,
        repairer,
        lifecycle,
        storage_error,
        identity,
        peers,
        started,
        address_change,
        contact_timeout: answer_within,
    };
    Ok((running, repairs_before))
}

/// Serves until asked to stop. Logs status changes, and returns an error if one is fatal.
async fn serve_until_stop(
    running: &RunningNode,
    mut ports: Ports,
    requests: &mut StopRequests,
) -> Result<(&'static str, Ports), Failure> {
    let seen = ports.status_watcher();
    let mut changes = std::pin::pin!(running.node.health().role_changes());
    let mut storage_errors = running.storage_error.subscribe();
    let mut before = running.node.status();
    // Other changes are polled, because waking this thread for each log entry is expensive.
    let mut ticks = interval(STATUS_POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    running.fail_if_removed(&before)?;
    let mut displaced = std::pin::pin!(running.repairer.displaced());
    loop {
        let is_alive = tokio::select! {
            // A storage error is fatal, whichever request hit it.
            Ok(()) = storage_errors.changed() => false,
            reason = requests.next() => return Ok((reason, ports)),
            ban = running.identity.banned() => return Err(join::banned_at(ban, running.node.replica().restored_members().is_some())),
            failure = ports.failed() => return Err(failure),
            failure = &mut displaced => return Err(failure),
            changed = changes.next() => changed.is_some(),
            _ = ticks.tick() => true,
        };
        let now = running.node.status();
        seen.note(&before, &now, running.contact_timeout);
        // Read the storage error directly too. `storage_errors.changed()` misses an error that
        // occurred while the ports were opening.
        if now.fatal.is_some() || !is_alive || running.first_storage_error().is_some() {
            return Err(running.fatal(&now));
        }
        running.fail_if_removed(&now)?;
        before = now;
    }
}

impl RunningNode {
    /// Shuts down gracefully. Half of `within` is for the leadership transfer and the load
    /// balancer, a quarter for in-flight requests, and the rest for consensus and the stores.
    async fn stop(&self, ports: &mut Ports, within: Duration) -> Result<(), Failure> {
        let begun = Instant::now();
        self.lifecycle.stopping();
        self.node.leadership().begin_stop();

        let half_time = begun + within / 2;
        let traffic_moved = timeout_at(half_time, ports.readiness.wait_for_balancer());
        let (is_follower, _) = tokio::join!(hand_over(self, half_time), traffic_moved);
        if !is_follower {
            tracing::warn!(
                event = "leadership_kept",
                "no node took over leadership: the others will elect a leader after this node \
                 exits"
            );
        }
        let all_answered = ports.close(begun + within * 3 / 4).await;
        if !all_answered {
            tracing::warn!(
                event = "shutdown_timeout",
                "some requests did not complete in time: their outcome is unknown to their clients"
            );
        }
        // Read the status both before and after consensus shuts down, so that a graceful shutdown
        // cannot hide a fatal error.
        let before = self.node.status();
        let is_down = timeout_at(begun + within, self.node.shutdown()).await.is_ok();
        let after = self.node.status();
        if let Some(status) = [&before, &after].into_iter().find(|status| status.fatal.is_some()) {
            return Err(self.fatal(status));
        }
        if self.first_storage_error().is_some() {
            return Err(self.fatal(&after));
        }
        if !is_down {
            return Err(not_stopped(within));
        }
        let late = |_| {
            let message = format!(
                "the ledger was not flushed within node.shutdown_timeout ({})",
                humantime::format_duration(within)
            );
            Failure::new(Code::Failed, message, "no acknowledged write is lost; check the disk")
        };
        timeout_at(begun + within, self.node.ledger().flush())
            .await
            .map_err(late)?
            .map_err(|error| fatal::of_storage(&error))
    }

    /// Fails if this node has applied its own removal. A node that never received that entry learns
    /// of its removal from its peers instead.
    fn fail_if_removed(&self, status: &NodeStatus) -> Result<(), Failure> {
        if !status.removed {
            return Ok(());
        }
        let NodeIdentity { node_id, cluster_id, cluster_name, .. } = self.data.identity();
        let message = format!(
            "node {node_id} was removed from cluster {cluster_id} ({cluster_name}), and its id \
             cannot be reused"
        );
        Err(join::removed(message))
    }

    fn on_storage_error(&self) -> OnStorageError {
        let seen = self.storage_error.clone();
        let rebuilds = self.node.ledger().rebuild_requests();
        Arc::new(move |error: &StorageError| {
            if rebuilds.absorb(error) {
                return;
            }
            seen.send_if_modified(|first| {
                let is_first = first.is_none();
                first.get_or_insert_with(|| error.clone());
                is_first
            });
        })
    }

    /// Returns a blocking function that reads the storage statistics.
    fn stats_reader(
        &self,
    ) -> impl Fn() -> Result<StorageSample, StorageError> + Send + Sync + use<> {
        let node = self.node.clone();
        let data = self.data.clone();
        let log = self.log.clone();
        let on_storage_error = self.on_storage_error();
        move || {
            let ledger = node.ledger();
            let view = ledger.view();
            let sums = view.totals().and_then(|totals| Ok((totals, view.all_series()?)));
            let (totals, series) = sums.inspect_err(|error| on_storage_error(error))?;
            Ok(StorageSample {
                disk: data.disk_stats()?,
                log: log.stats()?,
                ledger: ledger.stats()?,
                contradictions: contradictions(&totals, &series),
                ..StorageSample::default()
            })
        }
    }

    fn first_storage_error(&self) -> Option<StorageError> {
        self.storage_error.borrow().clone().or_else(|| self.node.storage_failure())
    }

    fn fatal(&self, status: &NodeStatus) -> Failure {
        let reason = status.fatal.as_deref().unwrap_or("consensus stopped without giving a reason");
        fatal::of_consensus(reason, self.first_storage_error().as_ref())
    }
}

impl LeadershipTransfer for RunningNode {
    fn status(&self) -> NodeStatus {
        self.node.status()
    }

    fn hears_a_majority(&self) -> bool {
        self.node.health().hears_a_majority()
    }

    fn attempt_timeout(&self) -> Duration {
        self.node.settings().scaled(TRANSFER_ATTEMPT_TIMEOUT)
    }

    async fn transfer_leader(&self, within: Duration) -> Result<u64, TransferError> {
        self.node.leadership().transfer_leader(None, within).await
    }
}
