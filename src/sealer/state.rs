//! State that the requests of a sealer share, and its readiness.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_health::Check;
use stampede_node::http::Monitored;
use stampede_pdf::Signer;

use super::keys::Keys;
use super::metrics::{self, Metrics};
use super::nodes::Nodes;
use super::pool::Pool;
use super::settings::Settings;
use super::transfer::Budget;
use crate::limits::SEALER_CERTIFICATE_MARGIN;

pub(super) struct Sealer {
    pub(super) public_url: String,
    pub(super) keys: Keys,
    pub(super) nodes: Nodes,
    pub(super) pool: Pool,
    pub(super) budget: Budget,
    pub(super) metrics: Metrics,
    pub(super) started_at_ms: u64,
    pub(super) is_stopping: AtomicBool,
    /// Result of the last check of the sealer's own credentials.
    cluster: Mutex<Result<(), String>>,
}

impl Sealer {
    /// Reads the keys, and starts the workers.
    pub(super) async fn start(settings: &Settings) -> Result<Self, Failure> {
        let keys = Keys::watch(settings)?;
        let pool = Pool::start(settings.workers, settings.file_size_max.bytes()).await.map_err(
            |error| {
                Failure::new(
                    Code::Failed,
                    format!("cannot start a worker process: {error}"),
                    "check the machine's resource limits",
                )
            },
        )?;
        Ok(Self {
            public_url: settings.public_url.clone(),
            nodes: Nodes::new(keys.connections.clone()),
            keys,
            pool,
            budget: Budget::new(settings.file_size_max),
            metrics: Metrics::new(),
            started_at_ms: clock::unix_ms(),
            is_stopping: AtomicBool::new(false),
            cluster: Mutex::new(Err("no node has been asked yet".to_owned())),
        })
    }

    /// Asks whether this sealer could record a seal, and logs a change.
    pub(super) async fn check_cluster(&self) -> bool {
        let checked = self.nodes.check_own_credentials().await;
        let before = std::mem::replace(&mut *self.cluster.lock(), checked.clone());
        match &checked {
            _ if checked == before => {}
            Ok(()) => {
                tracing::info!(event = "sealing_allowed", "the cluster accepts this sealer's seals")
            }
            Err(reason) => tracing::warn!(
                event = "sealing_stopped",
                reason,
                "no document is stamped until this is corrected"
            ),
        }
        checked.is_ok()
    }

    /// Whether the cluster is expected to record a seal. If the last check failed, this checks
    /// again, so that requests succeed as soon as the problem is fixed.
    pub(super) async fn may_record_seals(&self) -> bool {
        let was_allowed = self.cluster.lock().is_ok();
        was_allowed || self.check_cluster().await
    }
}

/// Checks that a signature made now, of a stamp dated now, is within the certificate's validity.
pub(super) fn check_signer(signer: &Signer) -> Result<(), String> {
    let valid = signer.valid_ms();
    let now = clock::unix_ms();
    let shown = |ms| humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(ms));
    if now < valid.start {
        return Err(format!(
            "it is valid only from {}: check this machine's clock",
            shown(valid.start)
        ));
    }
    if Duration::from_millis(valid.end.saturating_sub(now)) < SEALER_CERTIFICATE_MARGIN {
        return Err(format!("its validity ends at {}: renew it", shown(valid.end)));
    }
    Ok(())
}

impl Monitored for Sealer {
    fn page(self: Arc<Self>) -> Result<String, String> {
        Ok(metrics::render(&self))
    }

    fn checks(&self) -> Vec<Check> {
        let is_stopping = self.is_stopping.load(Ordering::Relaxed);
        let checks = [
            // The probes' port opens last, so a sealer that answers a probe has started.
            ("started", Ok(())),
            (
                "not_stopping",
                if is_stopping { Err("the sealer is shutting down".to_owned()) } else { Ok(()) },
            ),
            ("signing_certificate", check_signer(&self.keys.signer.load())),
            ("cluster", self.cluster.lock().clone()),
        ];
        checks
            .map(|(name, result)| Check {
                name,
                is_ok: result.is_ok(),
                detail: result.err().unwrap_or_default(),
            })
            .into()
    }
}
