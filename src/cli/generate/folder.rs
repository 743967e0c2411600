//! The cluster's own folder: the names of its files, and functions that read them.

use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_input as input;
use stampede_operations::config::{self, Config, Sources};
use stampede_operations::serial_key;

pub(super) const SHARED: &str = "shared.toml";
/// The variables for a target in S3.
pub(super) const CREDENTIALS: &str = "backup.env";
/// The private keys of the backups.
pub(super) const IDENTITY: &str = "backup-identity.txt";

/// Loads a configuration without the environment's settings, and checks its serial keys.
pub(super) fn load(file: PathBuf) -> Result<Config, Failure> {
    let sources = Sources { files: vec![file], ..Sources::default() };
    let loaded = config::load(&sources).map_err(|error| invalid_folder(error.to_string()))?;
    serial_key::read_all(&loaded.config.serials).map_err(invalid_folder)?;
    Ok(loaded.config)
}

pub(super) fn read(file: &Path) -> Result<String, Failure> {
    input::read_file(file).map_err(|error| {
        let message = format!("cannot read {}: {error}", file.display());
        let next = "check the path; take a lost file from your saved copy of the cluster's folder";
        Failure::new(Code::Configuration, message, next)
    })
}

pub(super) fn invalid_folder(problem: String) -> Failure {
    let next = "pass the folder from `stampede generate cluster` to --dir; restore a lost file \
                from your backup";
    Failure::new(Code::Configuration, problem, next)
}
