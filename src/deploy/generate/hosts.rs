//! `hosts.toml`: the one list of a cluster's machines.

use std::collections::BTreeSet;
use std::path::Path;

use serde::Deserialize;
use stampede_base::exit::{Code, Failure};
use stampede_config::Config;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_consensus::limits::MEMBERS_MAX;
use stampede_input::toml_file;
use toml::Value;

use super::folder::{read, subfolders};
use super::machine::{JOIN, MACHINES, member_hosts, parse_machine};
use super::{backup_host, secrets, settings};

pub(crate) const TOO_FEW: &str =
    "a cluster of fewer than three machines stops when one of them fails";
pub(crate) const FILE: &str = "hosts.toml";
const SAMPLE: &str = carried!("systemd/hosts.toml");

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Hosts {
    pub(crate) nodes: Vec<String>,
    #[serde(default)]
    pub(crate) sealers: Vec<String>,
    pub(crate) backup: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    hosts: Hosts,
}

pub(crate) fn is_saved(dir: &Path) -> bool {
    dir.join(FILE).exists()
}

impl Hosts {
    /// Reads the list. In a folder without one, the nodes are all that have ever been members.
    pub(crate) fn read(dir: &Path, config: &Config) -> Result<Self, Failure> {
        if is_saved(dir) {
            let file = dir.join(FILE);
            return Self::parse(&read(&file)?).map_err(|problem| {
                let message = format!("{}: {problem}", file.display());
                Failure::new(Code::Configuration, message, "correct that file")
            });
        }

        let mut nodes = member_hosts(config);
        let machines = secrets::place(dir).join(MACHINES);
        for host in subfolders(&machines) {
            if machines.join(&host).join(JOIN).exists() && !nodes.contains(&host) {
                nodes.push(host);
            }
        }
        Ok(Self { nodes, sealers: Vec::new(), backup: backup_host::saved(dir) })
    }

    fn parse(text: &str) -> Result<Self, String> {
        let File { hosts } = toml_file::parse(text)?;

        if !(1..=MEMBERS_MAX).contains(&hosts.nodes.len()) {
            return Err(format!("nodes must list 1 to {MEMBERS_MAX} machines"));
        }
        let backup = hosts.backup.filter(|host| !host.is_empty());
        Ok(Self {
            nodes: parse_list("nodes", &hosts.nodes)?,
            sealers: parse_list("sealers", &hosts.sealers)?,
            backup: parse_list("backup", backup.as_slice())?.pop(),
        })
    }

    pub(crate) fn check_survivors(&self, survivors: &[String]) -> Result<(), Failure> {
        let Some(other) = survivors.iter().find(|host| !self.nodes.contains(host)) else {
            return Ok(());
        };
        let message = format!("the survivor {other} is not among the new cluster's nodes");
        let next = "list it in --hosts of `stampede generate cluster`; you can replace it later";
        Err(Failure::new(Code::Usage, message, next))
    }

    /// Saves the list, and keeps the operator's comments.
    pub(crate) fn save(&self, dir: &Path) -> Result<(), Failure> {
        let mut text = if is_saved(dir) { read(&dir.join(FILE))? } else { SAMPLE.to_owned() };
        if Self::parse(&text).is_ok_and(|saved| saved == *self) {
            return Ok(());
        }

        text = settings::set(&text, "hosts", "nodes", &Value::from(self.nodes.clone()).to_string());
        if let Some(host) = &self.backup {
            text = settings::set(&text, "hosts", "backup", &settings::quoted(host));
        }
        write_file(&dir.join(FILE), &text, PRIVATE, true)
    }
}

fn parse_list(key: &str, typed: &[String]) -> Result<Vec<String>, String> {
    let mut hosts = Vec::new();
    for text in typed {
        let host =
            parse_machine(text).map_err(|cause| format!("{key} has {text:?}: it {cause}"))?;
        if hosts.contains(&host) {
            return Err(format!("{key} lists {host} twice"));
        }
        hosts.push(host);
    }
    Ok(hosts)
}

/// Whether two lists have the same hosts, in any order.
pub(crate) fn are_same(one: &[String], other: &[String]) -> bool {
    BTreeSet::from_iter(one) == BTreeSet::from_iter(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_read_as_typed_or_refused() {
        let hosts = Hosts::parse("[hosts]\r\nnodes = [' A.Example. ', '[::1]']\r\nbackup = ''");
        let nodes = vec!["a.example".to_owned(), "::1".to_owned()];
        assert_eq!(hosts, Ok(Hosts { nodes, sealers: Vec::new(), backup: None }));

        for (keys, cause) in [
            ("nodes = []", "must list 1 to"),
            ("nodes = ['a', 'A']", "lists a twice"),
            ("nodes = ['a:7700']", "without a scheme or a port"),
            ("nodes = ['-oProxyCommand']", "must be a DNS name"),
            ("nodes = ['a']\nsealer = ['b']", "line 3: unknown field `sealer`"),
        ] {
            let problem = Hosts::parse(&format!("[hosts]\n{keys}")).unwrap_err();
            assert!(problem.contains(cause), "{problem}");
        }
    }
}
