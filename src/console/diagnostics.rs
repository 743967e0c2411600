//! Diagnostics of the process that runs the node, for the console and debug bundles.

use std::time::Duration;

use stampede_proto::admin;

/// Diagnostics supplied by the process that runs the node. Every method reports the current state.
pub trait Diagnostics: Send + Sync + 'static {
    fn log_level(&self) -> admin::LogLevel;

    /// Sets the log filter for the duration `within`. An empty filter restores the configured one
    /// and needs no duration. Must be called inside a runtime.
    ///
    /// # Errors
    /// Describes why the filter is invalid.
    fn set_log_level(&self, filter: &str, within: Duration) -> Result<(), String>;

    /// Renders the page that the metrics port serves. Blocks.
    ///
    /// # Errors
    /// The ledger could not be read.
    fn metrics_page(&self) -> Result<String, String>;

    /// Returns file names and contents, each at most
    /// [`stampede_storage::limits::DEBUG_FILE_BYTES_MAX`] long, with sensitive values redacted.
    /// Blocks, and waits `metrics_apart` between two metrics samples.
    fn debug_files(&self, redacted: bool, metrics_apart: Duration) -> Vec<(String, Vec<u8>)>;

    /// Completes the node's report for the console with facts that only the process knows. Must not
    /// block.
    fn complete_report(&self, report: &mut admin::NodeReport);

    /// Returns the node's details that only the process knows. Must not block.
    fn details(&self) -> admin::NodeDetails;
}
