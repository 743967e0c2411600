//! Commands for certificates, API keys and contexts.

pub(super) mod cert;
pub(super) mod context;
mod issue;
pub(super) mod key;

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::domain::{Caller, Credential, Role};
use crate::operations::config::input;
use crate::operations::exit::{Code, Failure};

const PRIVATE: u32 = 0o600;
const PUBLIC: u32 = 0o644;

/// Writes a file atomically, so that a node never reloads a part of it.
fn write_file(path: &Path, text: &str, mode: u32, may_replace: bool) -> Result<(), Failure> {
    let folder = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let write = || {
        std::fs::create_dir_all(folder)?;
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        file.write_all(text.as_bytes())?;
        file.as_file().set_permissions(std::fs::Permissions::from_mode(mode))?;
        file.as_file().sync_all()?;
        if may_replace {
            file.persist(path)?
        } else {
            file.persist_noclobber(path)?
        };
        std::fs::File::open(folder)?.sync_all()
    };
    write().map_err(|error| match error.kind() {
        std::io::ErrorKind::AlreadyExists => exists(path, "choose another name, or remove it"),
        _ => Failure::new(Code::Failed, format!("cannot write {}: {error}", path.display()), "check the folder's permissions"),
    })
}

fn exists(path: &Path, next: &str) -> Failure {
    Failure::new(Code::RefusedForSafety, format!("{} already exists", path.display()), next)
}

fn parse_role(text: &str) -> Result<Role, String> {
    Role::named(&input::unquote(text).to_ascii_lowercase())
}

fn parse_name(text: &str) -> Result<String, String> {
    let name = input::unquote(text).to_ascii_lowercase();
    Caller::new(Role::Admin, &name, Credential::Certificate).map(|_| name).map_err(|limit| limit.to_string())
}

/// Accepts a DNS name, which may start with `*.`, or an IP address.
fn parse_host(text: &str) -> Result<String, String> {
    let host = input::unquote(text).trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    match rustls::pki_types::ServerName::try_from(host.strip_prefix("*.").unwrap_or(&host)) {
        Ok(_) => Ok(host),
        Err(_) => Err("must be a DNS name or an IP address, without a scheme or a port".to_owned()),
    }
}
