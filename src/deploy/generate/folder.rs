//! The cluster's own folder: the names of its files, and functions that read them.

use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_client::connection::known_clusters;
use stampede_config::{Config, Sources, serial_key, tls_dir};
use stampede_domain::Role;
use stampede_input as input;
use stampede_net::security::Certificate;

use super::{is_plain_path, secrets};

pub(crate) const SHARED: &str = "shared.toml";
pub(super) const SERIAL_KEY: &str = "serial.key";
/// The variables for a target in S3.
pub(crate) const CREDENTIALS: &str = "backup.env";
/// The private keys of the backups.
pub(crate) const IDENTITY: &str = "backup-identity.txt";

/// Reads a configuration without the environment's settings.
pub(super) fn parse(file: &Path) -> Result<Config, Failure> {
    let sources = Sources { files: vec![file.to_owned()], ..Sources::default() };
    let loaded =
        stampede_config::load(&sources).map_err(|error| invalid_folder(error.to_string()))?;
    Ok(loaded.config)
}

/// Like [`parse`], but finds the serial keys and the webhook port's certificate in the folder of
/// secrets. It checks the keys, if that folder is present.
pub(crate) fn load(file: PathBuf) -> Result<Config, Failure> {
    let mut config = parse(&file)?;
    let dir = file.parent().unwrap_or(Path::new("."));
    let place = secrets::place(dir);

    let Config { serials, gateways, .. } = &mut config;
    let keys = std::iter::once(&mut serials.key_file).chain(&mut serials.more_key_files);
    for path in keys.chain(&mut gateways.tls_dir) {
        if let Ok(name) = path.strip_prefix(dir) {
            *path = place.join(name);
        }
    }

    if !secrets::are_absent(dir) {
        serial_key::read_all(&config.serials).map_err(invalid_folder)?;
    }
    Ok(config)
}

/// Whether the cluster was initialised. `init` records that beside its certificate.
pub(crate) fn was_initialized(dir: &Path) -> bool {
    known_clusters::was_initialized(dir) || known_clusters::was_initialized(&secrets::place(dir))
}

/// A key of `shared.toml` that names files.
pub(super) struct FileSetting {
    pub(super) section: String,
    pub(super) key: String,
    pub(super) names: Vec<String>,
}

impl FileSetting {
    /// Skips absolute paths, because they name files that the machines already have.
    pub(super) fn own_names(&self) -> impl Iterator<Item = &String> {
        self.names.iter().filter(|name| !name.starts_with('/'))
    }
}

pub(super) fn file_settings(shared: &str) -> Result<Vec<FileSetting>, Failure> {
    let sections: toml::Table = input::toml_file::parse(shared).map_err(invalid_folder)?;
    let is_plain =
        |name: &str| is_plain_path(name) && !name.starts_with('.') && !name.contains('/');

    let mut settings = Vec::new();
    for (section, keys) in &sections {
        let keys = keys.as_table().into_iter().flatten();
        for (key, value) in
            keys.filter(|(key, _)| key.ends_with("_file") || key.ends_with("_files"))
        {
            let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            let texts = values.iter().filter_map(toml::Value::as_str);
            let names = texts.flat_map(|text| text.split(',')).map(str::trim);
            let names = names.filter(|name| !name.is_empty()).map(str::to_owned).collect();

            let setting = FileSetting { section: section.clone(), key: key.clone(), names };
            if let Some(name) = setting.own_names().find(|name| !is_plain(name.as_str())) {
                return Err(invalid_folder(format!(
                    "{section}.{key} is {name:?}, but must be absolute, or a plain name in the \
                     folder of secrets"
                )));
            }
            settings.push(setting);
        }
    }
    Ok(settings)
}

/// Returns the name of `gateways.tls_dir`, if that is a folder in `dir`.
pub(super) fn own_webhook_certificate(dir: &Path, config: &Config) -> Option<String> {
    let folder = config.gateways.tls_dir.as_ref()?;
    let is_in_dir = folder.parent()?.canonicalize().ok()? == dir.canonicalize().ok()?;
    Some(folder.file_name()?.to_str()?.to_owned()).filter(|_| is_in_dir)
}

pub(crate) fn read(file: &Path) -> Result<String, Failure> {
    input::read_file(file).map_err(|error| {
        let message = format!("cannot read {}: {error}", file.display());
        let next = "check the path; take a lost file from your saved copy";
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
