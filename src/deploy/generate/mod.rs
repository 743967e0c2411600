//! A cluster's folder: its configuration, its secrets, and a folder for each machine.
//!
//! [`cluster`], [`machine`] and [`balancer`] are the commands that write it. Each other module owns
//! one part of the folder.

pub(crate) mod backup_host;
mod backups;
pub mod balancer;
pub mod cluster;
pub(crate) mod drill_file;
pub(crate) mod folder;
pub(crate) mod history;
pub(crate) mod hosts;
pub(crate) mod installer;
pub mod machine;
pub(crate) mod prometheus;
pub(crate) mod restore;
pub(crate) mod sealer;
pub(crate) mod secrets;
mod settings;

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use stampede_base::exit::{Code, Failure};

/// Creates a folder that only its owner can open. An existing folder keeps its permissions.
fn private_folder(path: &Path) -> Result<(), Failure> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(|error| {
        Failure::new(
            Code::Failed,
            format!("cannot create {}: {error}", path.display()),
            "choose another folder with --dir",
        )
    })
}

/// Whether a shell and a systemd unit both take `path` as it is.
pub(crate) fn is_plain_path(path: &str) -> bool {
    path.chars().all(|c| c.is_ascii_alphanumeric() || "/._-".contains(c))
}

/// Quotes a path or a target for a shell, if it needs that.
pub(crate) fn shell_word(text: &str) -> String {
    if !text.is_empty() && is_plain_path(text.trim_start_matches("s3:")) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

pub fn cannot_write(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(
        Code::Failed,
        format!("cannot write {}: {error}", path.display()),
        "pass an existing, writable folder to --dir",
    )
}
