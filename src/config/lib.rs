//! Node configuration, read from files, then `STAMPEDE_*` variables, then flags. For each key, the
//! last source wins.
//!
//! `schema` defines each key once, with its type, default, bounds and the text that `config print`
//! shows. An unknown key or an out-of-bounds value is an error that names the key and its source.
//! All problems are reported, not only the first. A key in `removed` causes only a warning.
//!
//! Settings that must always be identical on all nodes are replicated, not configured.

mod check;
pub mod gateway_secrets;
mod gateways;
mod layers;
pub mod limits;
pub mod metrics_token;
mod print;
mod profile;
mod removed;
mod schema;
mod security;
pub mod serial_key;
mod size;
pub mod tls_dir;
mod value;

use std::collections::BTreeSet;
use std::path::PathBuf;

use stampede_storage::proto::MemberNode;

pub use gateways::GatewayApi;
pub use layers::Sources;
pub use print::{effective, reference};
pub use profile::{Profile, Timing};
pub use removed::removed_variables;
pub use schema::{
    Advertise, Backup, Cluster, Config, Gateways, Listen, Log, Node, Raft, Security, Serials,
    Traces,
};
pub use security::Roles;
pub use size::Size;
pub use value::MemberAddresses;
pub use value::{LogFormat, LogLevel, https_url};

/// All problems found in a configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", .problems.join("\n"))]
pub struct ConfigError {
    pub problems: Vec<String>,
}

impl From<String> for ConfigError {
    fn from(problem: String) -> Self {
        Self { problems: vec![problem] }
    }
}

/// A validated configuration, with the source of each value.
#[derive(Debug, Clone)]
pub struct LoadedConfig {
    pub config: Config,
    values: layers::Values,
    /// Settings that are allowed but should be logged as warnings.
    pub warnings: Vec<String>,
    /// The warnings that are almost certainly mistakes. `config validate` fails on them. A node
    /// still starts, because it may already have been running with these settings.
    pub mistakes: Vec<String>,
}

impl LoadedConfig {
    /// Returns the files that supply at least one effective value.
    #[must_use]
    pub fn files(&self) -> BTreeSet<PathBuf> {
        self.values.files()
    }
}

/// Reads, merges and validates the sources.
///
/// # Errors
/// Each problem names the key, the limit, and the file, variable or flag at fault.
pub fn load(sources: &Sources) -> Result<LoadedConfig, ConfigError> {
    let (mut values, mut warnings) = layers::merge(sources)?;
    warnings.extend(values.apply_profile());
    values.fill_defaults()?;
    let config = Config::from_values(&values);
    warnings.extend(check::check(&config)?);
    let mut mistakes = Vec::new();
    for mismatch in check::port_mismatches(&config) {
        mistakes.extend(mismatch.is_mistake.then(|| mismatch.message.clone()));
        warnings.push(mismatch.message);
    }
    Ok(LoadedConfig { config, values, warnings, mistakes })
}

/// Returns the initial members for `init`.
pub fn members(config: &Config) -> Vec<MemberNode> {
    let member = |member: &MemberAddresses| MemberNode {
        node_id: member.id,
        peer_address: member.peer.clone(),
        client_address: member.client.clone(),
    };
    config.cluster.members.iter().map(member).collect()
}

#[cfg(test)]
mod tests;
