//! Operations layer: configuration, the node's lifecycle, metrics, health probes and the CLI.
//!
//! This layer starts and stops the others. It contains no business rules and no Raft logic.

pub mod backup;
pub mod build;
pub mod cli;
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
