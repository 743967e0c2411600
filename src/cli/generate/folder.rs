//! The cluster's own folder: the names of its files, and functions that read them.

use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_domain::Role;
use stampede_input as input;
use stampede_operations::config::{self, Config, Sources};
use stampede_operations::{serial_key, tls_dir};
use stampede_transport::security::Certificate;

pub(crate) const SHARED: &str = "shared.toml";
/// The variables for a target in S3.
pub(crate) const CREDENTIALS: &str = "backup.env";
/// The private keys of the backups.
pub(crate) const IDENTITY: &str = "backup-identity.txt";

/// Loads a configuration without the environment's settings, and checks its serial keys.
pub(crate) fn load(file: PathBuf) -> Result<Config, Failure> {
    let sources = Sources { files: vec![file], ..Sources::default() };
    let loaded = config::load(&sources).map_err(|error| invalid_folder(error.to_string()))?;
    serial_key::read_all(&loaded.config.serials).map_err(invalid_folder)?;
    Ok(loaded.config)
}

pub(crate) fn read(file: &Path) -> Result<String, Failure> {
    input::read_file(file).map_err(|error| {
        let message = format!("cannot read {}: {error}", file.display());
        let next = "check the path; take a lost file from your saved copy of the cluster's folder";
        Failure::new(Code::Configuration, message, next)
    })
}

pub(crate) fn invalid_folder(problem: String) -> Failure {
    let next = "pass the folder from `stampede generate cluster` to --dir; restore a lost file \
                from your backup";
    Failure::new(Code::Configuration, problem, next)
}

/// Returns the sorted names of the folders in `dir`, which may be missing.
pub(crate) fn subfolders(dir: &Path) -> Vec<String> {
    let entries = dir.read_dir().into_iter().flatten().flatten();
    let folders = entries.filter(|entry| entry.path().is_dir());
    let mut names: Vec<_> = folders.flat_map(|entry| entry.file_name().into_string()).collect();
    names.sort();
    names
}

/// Returns the value that a unit's environment file gives to `name`.
pub(crate) fn variable<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let mut assignments = text.lines().filter_map(|line| line.split_once('='));
    let (_, value) = assignments.rfind(|(found, _)| found.trim() == name)?;
    Some(input::unquote(value)).filter(|value| !value.is_empty())
}

/// Returns the environment file `text` with a variable set or removed.
pub(crate) fn with_variable(text: &str, name: &str, value: Option<&str>) -> String {
    let others = text.lines().filter(|line| variable(line, name).is_none());
    let mut edited: String = others.flat_map(|line| [line, "\n"]).collect();
    if let Some(value) = value {
        edited.extend([name, "=", value, "\n"]);
    }
    edited
}

/// Returns the folder in `certs` of the fitting certificate with this role that expires last.
pub(crate) fn newest_client(
    certs: &Path,
    role: Role,
    fits: impl Fn(&Certificate) -> bool,
) -> Option<PathBuf> {
    let mut found = Vec::new();
    for name in subfolders(certs) {
        let folder = certs.join(name);
        let Ok(certificate) = tls_dir::key_pair(&folder).and_then(|pair| pair.certificate()) else {
            continue;
        };

        // An identity has the form spiffe://CLUSTER/ROLE/NAME.
        let has_role =
            certificate.uris.iter().any(|uri| uri.split('/').nth(3) == Some(role.name()));
        if has_role && fits(&certificate) {
            found.push((certificate.not_after, folder));
        }
    }
    found.into_iter().max().map(|(_, folder)| folder)
}
