//! Output file of a command: checked in advance, and then replaced in one step.

use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_client::limits::CLI_PDF_GROWTH_BYTES_MAX;

use crate::limits::CLI_PDF_SPARE_BYTES;

/// The mode of any new file, before the umask.
const NEW_FILE: u32 = 0o666;

pub(super) struct Destination {
    /// The path to write. If the file exists, symbolic links are resolved.
    path: PathBuf,
    /// The permissions of the file that will be replaced, or `None` for a new file.
    permissions: Option<Permissions>,
    /// A temporary file that reserves the disk space. It has no name, so an interrupted command
    /// leaves nothing behind.
    reserved: File,
}

impl Destination {
    /// Checks that `path` is writable and is not the file `input`, and reserves a little more than
    /// `bytes` of disk space. If the file exists, `check_existing` gets its first bytes and may
    /// refuse to replace it. `flag` names the option in error messages.
    pub(super) fn reserve(
        flag: &str,
        path: &Path,
        input: &Path,
        bytes: usize,
        check_existing: impl FnOnce(&[u8]) -> Result<(), Failure>,
    ) -> Result<Self, Failure> {
        let refused = |code, problem: &str| {
            Failure::new(
                code,
                format!("{flag} {} {problem}", path.display()),
                format!("give {flag} the name of a new file"),
            )
        };
        let unwritable = |error| unwritable(path, &error);
        let name =
            path.as_os_str().as_bytes().rsplit(|byte| *byte == b'/').next().unwrap_or_default();
        let existing = match fs::metadata(path) {
            _ if matches!(name, b"" | b"." | b".." | b"-") => {
                return Err(refused(Code::Usage, "is not the name of a file"));
            }
            Ok(found) if !found.is_file() => {
                return Err(refused(Code::Usage, "is a folder or a device"));
            }
            Ok(found) if fs::metadata(input).is_ok_and(|input| is_same(&input, &found)) => {
                return Err(refused(Code::RefusedForSafety, "is the input, which must be kept"));
            }
            Ok(found) => Some(found),
            Err(_) if path.is_symlink() => return Err(refused(Code::Usage, "is a broken link")),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(unwritable(error)),
        };
        let mut path = path.to_owned();
        if existing.is_some() {
            // Open the file for writing to check its permissions, because the final rename would
            // replace even a read-only file.
            let file = OpenOptions::new().read(true).write(true).open(&path).map_err(unwritable)?;
            let mut start = Vec::new();
            file.take((bytes + CLI_PDF_GROWTH_BYTES_MAX) as u64)
                .read_to_end(&mut start)
                .map_err(unwritable)?;
            check_existing(&start)?;
            path = fs::canonicalize(path).map_err(unwritable)?;
        }
        let mut reserved = tempfile::tempfile_in(folder_of(&path)).map_err(unwritable)?;
        io::copy(&mut io::repeat(0).take((bytes + CLI_PDF_SPARE_BYTES) as u64), &mut reserved)
            .map_err(unwritable)?;
        Ok(Self { path, permissions: existing.map(|existing| existing.permissions()), reserved })
    }

    pub(super) fn write(self, bytes: &[u8]) -> Result<(), Failure> {
        let Self { path, permissions, reserved } = self;
        drop(reserved);
        let write = || {
            let mut file = tempfile::Builder::new()
                .permissions(Permissions::from_mode(NEW_FILE))
                .tempfile_in(folder_of(&path))?;
            if let Some(permissions) = &permissions {
                file.as_file().set_permissions(permissions.clone())?;
            }
            file.write_all(bytes)?;
            file.as_file().sync_all()?;
            // Do not replace a file that has appeared since the check: another program made it.
            if permissions.is_some() {
                file.persist(&path)
            } else {
                file.persist_noclobber(&path)
            }?;
            Ok(())
        };
        write().map_err(|error| unwritable(&path, &error))
    }
}

fn is_same(one: &Metadata, other: &Metadata) -> bool {
    (one.dev(), one.ino()) == (other.dev(), other.ino())
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    let (cause, next) = match error.kind() {
        ErrorKind::NotFound if !folder_of(path).exists() => {
            ("its folder does not exist".to_owned(), "create the folder")
        }
        // Show only the kind of error, because the full message would name the temporary file.
        kind => (
            kind.to_string(),
            "check the permissions and the free disk space, or choose another file",
        ),
    };
    Failure::new(Code::Failed, format!("cannot write {}: {cause}", path.display()), next)
}
