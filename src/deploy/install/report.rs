//! The output of the steps `inspect` and `validate`, in which each line is a name and a value.

use std::collections::BTreeMap;

use super::bundle::Service;
use crate::generate::folder::{SHARED, variable};
use crate::generate::machine::JOIN_VARIABLE;

/// The files in a service's configuration folder whose text the decisions need.
pub(super) const TEXTS: [&str; 8] = [
    SHARED,
    "node.toml",
    "node.env",
    "tls/tls.crt",
    "cluster",
    "revision",
    "last-restore",
    "installed.sha256",
];

#[derive(Default)]
pub(super) struct Report(BTreeMap<String, String>);

impl Report {
    pub(super) fn parse(output: &str) -> Self {
        let mut values = BTreeMap::<_, String>::new();
        for (name, value) in output.lines().filter_map(|line| line.split_once(' ')) {
            values.entry(name.to_owned()).or_default().extend([value, "\n"]);
        }
        Self(values)
    }

    /// Returns the lines that were reported under `name`.
    pub(super) fn output(&self, name: &str) -> &str {
        self.0.get(name).map_or("", |lines| lines.trim_end())
    }

    pub(super) fn has_line(&self, name: &str, line: &str) -> bool {
        self.output(name).lines().any(|found| found == line)
    }

    /// Returns the exit code of the command `name`, if that was run.
    pub(super) fn code(&self, name: &str) -> Option<u8> {
        self.output(&format!("{name}:code")).parse().ok()
    }

    pub(super) fn passed(&self, name: &str) -> bool {
        self.code(name) == Some(0)
    }

    pub(super) fn failed(&self, name: &str) -> bool {
        self.code(name).is_some_and(|code| code != 0)
    }

    /// Returns the text of a file in the service's configuration folder.
    pub(super) fn text(&self, file: &str) -> Option<&str> {
        let name = format!("text:{file}");
        self.code(&name).map(|_| self.output(&name))
    }

    pub(super) fn checksum(&self, path: &str) -> Option<&str> {
        let mut files = self.output("checksum").lines().filter_map(|line| line.split_once("  "));
        files.find(|(_, found)| *found == path).map(|(checksum, _)| checksum)
    }

    /// Whether an installer has ever written this content. Any other is an operator's edit.
    pub(super) fn was_installed(&self, checksum: &str) -> bool {
        self.text("installed.sha256").is_some_and(|all| all.contains(checksum))
    }

    /// Returns the revision of the folder that installed this machine last.
    pub(super) fn revision(&self) -> Option<&str> {
        let shared = self.checksum(&format!("{}/{SHARED}", Service::Node.etc()));
        self.text("revision").or(shared.filter(|checksum| self.was_installed(checksum)))
    }

    pub(super) fn token(&self) -> Option<&str> {
        variable(self.text("node.env")?, JOIN_VARIABLE)
    }

    pub(super) fn has_node(&self) -> bool {
        self.has_line("data", "NODE") && !self.has_line("data", "RESTORING")
    }

    /// Only a running node can show that its directory is unused. A restored node is uninitialised
    /// too, but has applied entries.
    pub(super) fn may_hold_a_ledger(&self) -> bool {
        let role = self.output("status").lines().find(|line| line.starts_with("  role: "));
        let is_uninitialized = role.is_some_and(|line| line.contains("uninitialized"));
        self.has_node() && !(is_uninitialized && self.has_line("status", "  applied: 0"))
    }
}
