//! Ports of a node that waits without stores: it is live but not ready, and says what it waits for.
//!
//! Only the metrics and admin ports open. The peer port stays closed, because the node cannot vouch
//! for its log. The other members therefore see the node as down, which lets an operator run
//! `stampede member give-up` for it.

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;

use futures_util::TryFutureExt as _;
use futures_util::future::try_join;
use stampede_admin::waiting_port;
use stampede_api::wire::waiting::WaitingNode;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_config::Config;
use stampede_health::Check;
use stampede_net::Listener;
use stampede_net::security::{AccessWithoutLedger, Port};
use stampede_storage::DataDir;
use stampede_storage::proto::RepairCause;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::observe;
use super::ports::{bind, wait_for};
use super::protection::{Protection, SocketFile};
use crate::http::{self, Monitored};
use crate::limits::{WAIT_DETAIL_CHARS_MAX, WAITING_PORTS_CLOSE_TIMEOUT};
use crate::metrics::{NodeLabels, SecurityStats, waits};

/// The reason why a node cannot use its stores.
pub(super) struct Wait {
    pub(super) cause: RepairCause,
    /// The storage error, with its path.
    pub(super) detail: String,
    /// The node starts by itself when its files are whole again.
    pub(super) resumes_if_whole: bool,
}

/// The channel through which the code that opens the stores tells the admin and metrics ports why
/// the node is waiting.
pub(super) struct Waiting {
    data_dir: PathBuf,
    labels: NodeLabels,
    started_at_ms: u64,
    node: watch::Sender<WaitingNode>,
    reported: Notify,
}

impl Waiting {
    pub(super) fn new(config: &Config, data: &DataDir) -> Self {
        let node = WaitingNode {
            node_id: data.identity().node_id,
            cause: String::new(),
            detail: String::new(),
            resumes_if_whole: false,
        };
        Self {
            data_dir: config.node.data_dir.clone(),
            labels: observe::node_labels(&config.node.name, data),
            started_at_ms: clock::unix_ms(),
            node: watch::Sender::new(node),
            reported: Notify::new(),
        }
    }

    /// Shows `wait` in place of the previous one. The first report opens the ports.
    pub(super) fn report(&self, wait: Wait) {
        // Add the data directory, because some errors give only a relative path.
        let detail = format!("{} (in {})", wait.detail, self.data_dir.display());
        self.node.send_modify(|node| {
            node.cause = wait.cause.name().to_owned();
            node.detail = detail.chars().take(WAIT_DETAIL_CHARS_MAX).collect();
            node.resumes_if_whole = wait.resumes_if_whole;
        });
        self.reported.notify_one();
    }

    /// Runs `opening`, and serves the admin and metrics ports from the first [`Self::report`] on.
    /// The ports are free again when this function returns.
    ///
    /// # Errors
    /// A port could not be opened, or failed.
    pub(super) async fn show_during<T>(
        &self,
        config: &Config,
        protection: &Protection,
        opening: impl Future<Output = T>,
    ) -> Result<T, Failure> {
        let mut opening = pin!(opening);
        tokio::select! {
            opened = &mut opening => return Ok(opened),
            () = self.reported.notified() => {}
        }
        let close = watch::Sender::new(false);
        let mut serving = pin!(self.serve(config, protection, &close));
        let opened = tokio::select! {
            opened = opening => opened,
            served = &mut serving => {
                served?;
                return Err(port_failure("admin", "it closed unexpectedly"));
            }
        };
        close.send_replace(true);
        // A slow client must not hold up the start. Dropping the servers frees their ports too.
        if let Ok(served) = timeout(WAITING_PORTS_CLOSE_TIMEOUT, serving).await {
            served?;
        }
        Ok(opened)
    }

    async fn serve(
        &self,
        config: &Config,
        protection: &Protection,
        close: &watch::Sender<bool>,
    ) -> Result<(), Failure> {
        let tcp = bind("admin", config.listen.admin)?;
        let socket = config.local_socket().map(SocketFile::bind).transpose()?;
        let (_socket_file, local) = socket.unzip();
        let listener = Listener { acceptor: protection.acceptor(Port::Grpc), local, ..tcp.into() };
        let access = AccessWithoutLedger {
            enforces_roles: config.security.enforces_roles(),
            tls: protection.stats.node.clone(),
            denials: protection.stats.denials.clone(),
        };
        let admin = waiting_port::serve(listener, access, self.node.subscribe(), close.subscribe())
            .map_err(|error| port_failure("admin", error));

        let listener = protection.metrics(bind("metrics", config.listen.metrics)?, config);
        let process = Arc::new(WaitingProcess {
            node: self.node.subscribe(),
            labels: self.labels.clone(),
            security: protection.stats.clone(),
            started_at_ms: self.started_at_ms,
        });
        let closed = wait_for(close.subscribe());
        let metrics = http::serve(listener, process, config.metrics_token(), closed)
            .map_err(|error| port_failure("metrics", error));
        try_join(admin, metrics).await?;
        Ok(())
    }
}

fn port_failure(name: &str, error: impl std::fmt::Display) -> Failure {
    let message = format!("the {name} port failed: {error}");
    Failure::new(Code::Failed, message, "restart the node, and report this as a bug")
}

struct WaitingProcess {
    node: watch::Receiver<WaitingNode>,
    labels: NodeLabels,
    security: Arc<SecurityStats>,
    started_at_ms: u64,
}

impl Monitored for WaitingProcess {
    fn page(self: Arc<Self>) -> Result<String, String> {
        let checks = self.checks();
        Ok(waits::page_without_stores(&self.labels, &checks, &self.security, self.started_at_ms))
    }

    fn checks(&self) -> Vec<Check> {
        stampede_health::waiting::readiness(&self.node.borrow())
    }
}
