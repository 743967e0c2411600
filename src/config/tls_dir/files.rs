//! Atomic writes of keys, certificates and other files that a running program may reload.

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use stampede_base::exit::{Code, Failure};

pub const PRIVATE: u32 = 0o600;
pub const PUBLIC: u32 = 0o644;

/// Writes a file atomically, so that a node never reloads a part of it.
pub fn write_file(path: &Path, text: &str, mode: u32, may_replace: bool) -> Result<(), Failure> {
    let folder =
        path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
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
        _ => Failure::new(
            Code::Failed,
            format!("cannot write {}: {error}", path.display()),
            "check the folder's permissions",
        ),
    })
}

pub fn exists(path: &Path, next: &str) -> Failure {
    Failure::new(Code::RefusedForSafety, format!("{} already exists", path.display()), next)
}
