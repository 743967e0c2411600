//! Operations layer: configuration, the node's lifecycle, metrics, health, backups, restores and
//! audit exports.
//!
//! This layer starts and stops those below it. The ledger's rules are in `domain`, and Raft is in
//! `consensus`. Nothing here parses arguments or prints a result: that is left to `cli`.

pub(crate) mod audit;
pub mod backup;
pub mod build;
pub mod config;
pub mod disk_floor;
pub mod exit;
pub mod gateway_secrets;
pub mod health;
pub mod http;
pub mod metrics;
pub mod node;
pub mod peer_watch;
pub mod restore;
pub mod serial_key;
pub mod status_watcher;
pub mod storage_stats;
pub mod support;
pub mod telemetry;
pub mod tls_dir;

#[doc(hidden)]
pub use crate::aliases::operations::*;
