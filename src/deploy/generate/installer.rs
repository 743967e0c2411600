//! The files that every machine's folder has: its units, its installer and the program.
//!
//! The cluster's folder holds the program once, and the machines' folders link to it. Git ignores
//! it, so a clone has none until `--program` names one.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_config::tls_dir::files::{PRIVATE, write_file};

use super::folder::{CREDENTIALS, subfolders};
use super::machine::MACHINES;
use super::{is_plain_path, secrets, shell_word};
use crate::carried::SYSTEMD;

const SCRIPT: &str = "install.sh";
pub(crate) const PROGRAM: &str = "stampede";
/// Marks the folder of a machine that got another program from `generate machine --program`.
const OWN_PROGRAM: &str = "own-program";
const EXECUTABLE: u32 = 0o700;

/// The installer of one kind of machine.
pub(super) struct Installer {
    /// The names of the files in [`SYSTEMD`] that this kind of machine needs.
    pub(super) service_files: &'static [&'static str],
}

impl Installer {
    /// Completes the folder of `host`, whose service writes to `backup_target`. `dir` is the
    /// cluster's folder.
    pub(super) fn write(
        &self,
        folder: &Path,
        host: &str,
        backup_target: &str,
        dir: &Path,
    ) -> Result<(), Failure> {
        let write = |name: &str, text: &str| write_file(&folder.join(name), text, PRIVATE, true);
        for (name, text) in SYSTEMD.iter().filter(|(name, _)| self.service_files.contains(name)) {
            write(name, text)?;
        }
        if backup_target.starts_with('/') && is_plain_path(backup_target) {
            // The dash before the path lets the service start even if the volume is not mounted.
            let drop_in = format!(
                "[Unit]\nAfter=remote-fs.target\n\n[Service]\nReadWritePaths=-{backup_target}\n"
            );
            write("backup-target.conf", &drop_in)?;
        }
        write("host", &format!("{host}\n"))?;
        let copy = folder.join("etc").join(CREDENTIALS);
        if copy.exists() && !secrets::place(dir).join(CREDENTIALS).exists() {
            fs::remove_file(&copy).map_err(|error| super::cannot_write(&copy, &error))?;
        }

        // The cluster's script of an earlier release could not run this folder's.
        write_script(dir)?;
        if !folder.join(OWN_PROGRAM).exists() && dir.join(PROGRAM).exists() {
            link_program(&dir.join(PROGRAM), folder)?;
        }
        write_script(folder)
    }
}

fn write_script(folder: &Path) -> Result<(), Failure> {
    write_file(&folder.join(SCRIPT), carried!("systemd/install.sh"), EXECUTABLE, true)
}

/// Returns the command that runs the cluster's installer.
pub(crate) fn command(dir: &Path) -> String {
    format!("sh {}", shell_word(&dir.join(SCRIPT).display().to_string()))
}

/// Makes `program` that of the cluster's folder, and says so if that changes it.
pub(super) fn set_program(program: &Path, dir: &Path) -> Result<(), Failure> {
    let saved = fs::read(dir.join(PROGRAM)).ok();
    if saved.is_some() && saved != fs::read(program).ok() {
        note!("warning: the installer will now put {} on the machines", program.display());
    }
    copy_program(program, dir)
}

/// Gives the machine in `folder` a program of its own, or else makes it follow the cluster's.
pub(crate) fn set_own_program(folder: &Path, program: Option<&Path>) -> Result<(), Failure> {
    let mark = folder.join(OWN_PROGRAM);
    match program {
        Some(program) => {
            write_file(&mark, "", PRIVATE, true)?;
            copy_program(program, folder)
        }
        None if mark.exists() => {
            fs::remove_file(&mark).map_err(|error| super::cannot_write(&mark, &error))
        }
        None => Ok(()),
    }
}

/// Gives a cluster's folder without a program the newest one among its machines' folders.
pub(super) fn adopt_program(dir: &Path) -> Result<(), Failure> {
    if dir.join(PROGRAM).exists() {
        return Ok(());
    }

    let machines = secrets::place(dir).join(MACHINES);
    let modified = |file: &PathBuf| file.metadata().and_then(|stat| stat.modified()).ok();
    let copies = subfolders(&machines).into_iter().map(|host| machines.join(host).join(PROGRAM));
    let newest = copies.filter(|file| file.exists()).max_by_key(modified);
    newest.map_or(Ok(()), |newest| link_program(&newest, dir))
}

/// Makes a hard link, or a copy on a file system without those.
fn link_program(program: &Path, folder: &Path) -> Result<(), Failure> {
    let link = folder.join(PROGRAM);
    let _ = fs::remove_file(&link);
    let linked = program.canonicalize().and_then(|program| fs::hard_link(program, link));
    linked.or_else(|_| copy_program(program, folder))
}

/// Copies the program into `folder`. The copy is renamed into place, because it may replace the
/// running program, whose file cannot be overwritten.
pub(crate) fn copy_program(program: &Path, folder: &Path) -> Result<(), Failure> {
    let copy = || -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        io::copy(&mut File::open(program)?, file.as_file_mut())?;
        fs::set_permissions(file.path(), Permissions::from_mode(EXECUTABLE))?;
        file.persist(folder.join(PROGRAM))?;
        Ok(())
    };
    copy().map_err(|error| {
        let message = format!("cannot copy {} to {}: {error}", program.display(), folder.display());
        Failure::new(
            Code::Failed,
            message,
            "check the permissions and the free disk space, and repeat the command",
        )
    })
}
