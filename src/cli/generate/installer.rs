//! The installers: one in the folder of each machine, and the cluster's, which runs them over ssh.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use stampede_base::exit::{Code, Failure};
use stampede_operations::tls_dir::files::{PRIVATE, write_file};

use super::{SYSTEMD, is_plain_path, shell_word};
use crate::output::note;

const SCRIPT: &str = "install.sh";
const EXECUTABLE: u32 = 0o700;

/// The installer of one kind of machine.
pub(super) struct Installer {
    pub(super) script: &'static str,
    /// The names of the files in [`SYSTEMD`] that this kind of machine needs.
    pub(super) service_files: &'static [&'static str],
}

impl Installer {
    /// Completes the folder of `host`, whose service writes to `backup_target`.
    pub(super) fn write(
        &self,
        folder: &Path,
        host: &str,
        backup_target: &str,
        program: &Path,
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
        write("install-common.sh", carried!("systemd/install-common.sh"))?;
        copy_program(program, folder)?;
        write_file(&folder.join(SCRIPT), self.script, EXECUTABLE, true)?;
        note!("wrote {}", folder.display());
        Ok(())
    }
}

/// Writes the cluster's installer into its folder `dir`.
pub(super) fn write_for_cluster(dir: &Path, members: &[String]) -> Result<(), Failure> {
    write_file(&dir.join("members"), &format!("{}\n", members.join(" ")), PRIVATE, true)?;
    write_file(&dir.join(SCRIPT), carried!("systemd/install-cluster.sh"), EXECUTABLE, true)
}

/// Returns the command that runs the cluster's installer.
pub(super) fn command(dir: &Path) -> String {
    format!("sh {}", shell_word(&dir.join(SCRIPT).display().to_string()))
}

/// Copies the program into `folder`. The copy is renamed into place, because it may replace the
/// running program, whose file cannot be overwritten.
fn copy_program(program: &Path, folder: &Path) -> Result<(), Failure> {
    let copy = || -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        io::copy(&mut File::open(program)?, file.as_file_mut())?;
        fs::set_permissions(file.path(), Permissions::from_mode(EXECUTABLE))?;
        file.persist(folder.join("stampede"))?;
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
