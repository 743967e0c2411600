//! The files for Prometheus: its configuration, rules and targets, and the tokens of `/metrics`.
//!
//! `prometheus.yml` is written once, and then belongs to the operator. The other files follow the
//! cluster's folder and this program.

use std::path::Path;

use serde_json::json;
use stampede_base::exit::Failure;
use stampede_config::Config;
use stampede_config::tls_dir::AUTHORITIES;
use stampede_config::tls_dir::files::{PRIVATE, PUBLIC, write_file};

use super::folder::{SHARED, read};
use super::hosts::Hosts;
use super::machine::{CERTS, at_port};
use super::{sealer, secrets, settings};
use crate::carried::{ALERTS, RULES};

pub(crate) const FOLDER: &str = "prometheus";
pub(super) const NODE_TOKEN: &str = "metrics.token";
/// A sealer's metrics port has no TLS, so the sealers do not get the nodes' token.
pub(super) const SEALER_TOKEN: &str = "sealer-metrics.token";
const SETTINGS: &str = "prometheus.yml";
const TEMPLATE: &str = carried!("systemd/prometheus.yml");

/// Creates the tokens that are missing, and names the nodes' token in `shared.toml`.
pub(super) fn create_tokens(dir: &Path, config: &Config) -> Result<(), Failure> {
    for name in [NODE_TOKEN, SEALER_TOKEN] {
        secrets::create_random(&secrets::place(dir).join(name))?;
    }
    if config.security.metrics_token_file.is_some() || !config.security.enforces_roles() {
        return Ok(());
    }

    let file = dir.join(SHARED);
    let name = settings::quoted(NODE_TOKEN);
    let shared = settings::set(&read(&file)?, "security", "metrics_token_file", &name);
    write_file(&file, &shared, PRIVATE, true)
}

/// Writes the files that are missing or out of date, and returns true if there were any.
pub(crate) fn write(dir: &Path, config: &Config, hosts: &Hosts) -> Result<bool, Failure> {
    let folder = dir.join(FOLDER);
    let mut files = vec![
        ("nodes.json", targets(&hosts.nodes, config.listen.metrics.port())),
        ("sealers.json", targets(&hosts.sealers, sealer::metrics_port(dir))),
        ("rules.yml", RULES.to_owned()),
        ("alerts.yml", ALERTS.to_owned()),
    ];
    files.extend(read(&dir.join(CERTS).join(AUTHORITIES)).map(|text| (AUTHORITIES, text)));
    if !folder.join(SETTINGS).exists() {
        let has_tls = config.security.tls_dir.is_some() && config.security.metrics_tls;
        let text = TEMPLATE.replace("SCHEME", if has_tls { "https" } else { "http" });
        files.push((SETTINGS, text.replace("CLUSTER", &settings::quoted(&config.cluster.name))));
    }

    files.retain(|(name, text)| read(&folder.join(name)).ok().as_ref() != Some(text));
    for (name, text) in &files {
        write_file(&folder.join(name), text, PUBLIC, true)?;
    }
    Ok(!files.is_empty())
}

/// Returns the text of a file for `file_sd_configs`.
fn targets(hosts: &[String], port: u16) -> String {
    let addresses: Vec<_> = hosts.iter().map(|host| at_port(host, port)).collect();
    format!("{:#}\n", json!([{ "targets": addresses }]))
}
