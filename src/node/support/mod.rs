//! Diagnostics of a running node: its log level, its metrics and the files of a debug bundle.
//!
//! This is the back end of `SupportService` on the admin port. That service enforces the request
//! limits.

mod details;
mod files;
mod process;
mod redact;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use stampede_api::wire;
use stampede_config::LoadedConfig;
use stampede_console::Diagnostics;
use stampede_peers::ClusterNode;
use stampede_proto::admin;
use stampede_storage::{DataDir, RocksLog};

use self::redact::Redactor;
use super::metrics::Metrics;
use super::telemetry::LogControl;

/// The state of a running node that the support service exposes.
pub(crate) struct NodeInternals {
    pub node: ClusterNode,
    pub log_store: RocksLog,
    pub data: Arc<DataDir>,
    pub metrics: Arc<Metrics<ClusterNode>>,
    pub loaded: LoadedConfig,
    pub log: LogControl,
}

impl Diagnostics for NodeInternals {
    fn log_level(&self) -> admin::LogLevel {
        let state = self.log.state();
        let left_ms =
            state.left.map_or(0, |left| i64::try_from(left.as_millis()).unwrap_or(i64::MAX));
        admin::LogLevel {
            filter: state.filter.to_string(),
            configured_filter: state.configured.to_string(),
            left_ms,
        }
    }

    fn set_log_level(&self, filter: &str, within: Duration) -> Result<(), String> {
        if filter.is_empty() {
            self.log.reset();
            return Ok(());
        }
        self.log.set(filter.parse()?, within)
    }

    fn metrics_page(&self) -> Result<String, String> {
        self.metrics.render()
    }

    fn debug_files(&self, redacted: bool, metrics_apart: Duration) -> Vec<(String, Vec<u8>)> {
        let files = files::all(self, metrics_apart);
        let redactor = self.redactor(redacted);
        // RocksDB's own log is text, even if a bit flip has made it invalid UTF-8.
        let clean =
            |content: Vec<u8>| redactor.clean(&String::from_utf8_lossy(&content)).into_bytes();
        files.into_iter().map(|(name, content)| (name, clean(content))).collect()
    }

    fn details(&self) -> admin::NodeDetails {
        details::node_details(&self.metrics)
    }

    fn complete_report(&self, report: &mut admin::NodeReport) {
        let backups = &self.metrics.backups;
        report.revision = stampede_base::build_info::revision().to_owned();
        report.started_at_ms = wire::ms(self.metrics.started_at_ms);
        report.not_ready = self
            .metrics
            .readiness()
            .into_iter()
            .filter(|check| !check.is_ok)
            .map(|check| check.detail)
            .collect();
        report.backup = Some(admin::BackupStatus {
            interval_ms: i64::try_from(backups.interval.as_millis()).unwrap_or(i64::MAX),
            taken_at_ms: wire::ms(backups.backup_at_ms.load(Ordering::Relaxed)),
        });
    }
}

impl NodeInternals {
    fn redactor(&self, redact_locations: bool) -> Redactor {
        let config = &self.loaded.config;
        if !redact_locations {
            return Redactor::for_secrets(config);
        }
        let members = self.node.status().members;
        let members = members.iter().map(|member| {
            (member.node_id, member.client_address.as_str(), member.peer_address.as_str())
        });
        let files = self.loaded.files();
        Redactor::for_secrets_and_locations(config, members, files.iter().map(PathBuf::as_path))
    }
}
