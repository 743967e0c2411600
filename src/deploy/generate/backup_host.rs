//! The folder that installs the backup host, which verifies and prunes the backups.
//!
//! Both tasks decrypt, so this machine keeps the backups' private key. It gets neither a serial key
//! nor a certificate.

use std::path::{Path, PathBuf};

use stampede_base::exit::Failure;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_input as input;

use super::folder::{IDENTITY, read};
use super::installer::Installer;
use super::machine::Machines;
use super::{backups, private_folder, secrets};

pub(crate) const FOLDER: &str = "backup-host";
const INSTALLER: Installer = Installer {
    service_files: &["stampede-verify.service", "stampede-verify.timer", "stampede.sysusers.conf"],
};

/// Returns the backup host of the cluster's folder `dir`, if it has one.
pub(crate) fn saved(dir: &Path) -> Option<String> {
    let text = input::read_file(&secrets::place(dir).join(FOLDER).join("host")).ok()?;
    Some(text.trim().to_owned())
}

/// Checks that a new backup host would get all that it needs to read the backups.
pub(crate) fn check_secrets(machines: &Machines<'_>) -> Result<(), Failure> {
    let backup = &machines.config.backup;
    backups::check_secrets(machines.dir, &backup.target, backup)
}

pub(crate) fn write(machines: &Machines<'_>, host: &str) -> Result<PathBuf, Failure> {
    let Machines { dir, config, place, .. } = machines;
    let folder = place.join(FOLDER);
    private_folder(&folder)?;
    let write = |name: &str, text: &str| write_file(&folder.join(name), text, PRIVATE, true);
    for (name, text) in backups::credential_files(dir, "/etc/stampede-verify")? {
        write(&format!("etc/{name}"), &text)?;
    }
    if place.join(IDENTITY).exists() {
        write(&format!("etc/{IDENTITY}"), &read(&place.join(IDENTITY))?)?;
    }

    let mut variables = format!("TARGET='{}'\n", config.backup.target);
    if !config.backup.recipients.is_empty() {
        variables.push_str(&format!("IDENTITY=--identity=/etc/stampede-verify/{IDENTITY}\n"));
    }
    write("etc/verify.env", &variables)?;
    write("cluster", &format!("{}\n", config.cluster.name))?;
    INSTALLER.write(&folder, host, &config.backup.target, dir)?;
    Ok(folder)
}
