//! The record of what a cluster's folder has installed.
//!
//! Each run that changes a machine makes a new *revision*, and writes it first here and then to the
//! machines. So a machine with a revision that is not here was installed from a newer copy of the
//! folder. A machine without a revision is known by the checksum of its `shared.toml`.
//!
//! The folder of secrets is copied separately, so it has its own record of the revisions.

use std::collections::BTreeSet;
use std::path::Path;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use stampede_base::exit::Failure;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_input::toml_file;

use super::folder::{invalid_folder, read};

const FILE: &str = "installed.toml";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct History {
    pub(crate) revisions: BTreeSet<String>,
    /// The latest revision that was installed with the secrets.
    pub(crate) with_secrets: Option<String>,
    /// Machines whose service must stop once `hosts.toml` no longer lists them.
    pub(crate) sealers: BTreeSet<String>,
    pub(crate) backup_hosts: BTreeSet<String>,
}

impl History {
    pub(crate) fn read(dir: &Path) -> Result<Self, Failure> {
        let file = dir.join(FILE);
        if !file.exists() {
            return Ok(Self::default());
        }
        toml_file::parse(&read(&file)?)
            .map_err(|why| invalid_folder(format!("{}: {why}", file.display())))
    }

    pub(crate) fn update<T>(dir: &Path, edit: impl FnOnce(&mut Self) -> T) -> Result<(), Failure> {
        let before = Self::read(dir)?;
        let mut after = before.clone();
        edit(&mut after);
        if after == before {
            return Ok(());
        }

        let lists = toml::to_string_pretty(&after).expect("lists of strings are TOML");
        let text = format!("# The installer's record. Keep it with the folder.\n{lists}");
        write_file(&dir.join(FILE), &text, PRIVATE, true)
    }
}

/// Returns the digits that `sha256sum` prints.
pub(crate) fn checksum(content: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(content))
}
