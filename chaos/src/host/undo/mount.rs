//! Unmounting of a run's file systems, including their copies in other mount namespaces.

use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};

use super::is_mounted;

/// Unmounts `at`. Returns whether it was mounted and this call unmounted it.
///
/// # Errors
/// The file system is still in use, or the mount point cannot be recreated.
pub(crate) fn unmount(at: &Path) -> anyhow::Result<bool> {
    if !is_mounted(at)? {
        return Ok(false);
    }
    let unmounted = command("umount", &[&at]);
    // The tool and the watchdog may unmount concurrently, and then one of them fails.
    if unmounted.is_err() && !is_mounted(at)? {
        return Ok(false);
    }
    unmounted?;
    unmount_copies(at).with_context(|| format!("recreating the mount point {}", at.display()))?;
    Ok(true)
}

/// Removes copies of the mount. A mount namespace created in the meantime (a container, or a
/// service with a private `/tmp`) has a copy, which keeps the file system and its loop device
/// alive. Removing the mount point removes all copies (`mount_namespaces(7)`).
fn unmount_copies(at: &Path) -> io::Result<()> {
    match std::fs::remove_dir(at) {
        // Leave a mount point that contains files, because they do not belong to the tool. If a
        // copy of the mount remains, the scan reports its loop device as a leftover.
        Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => Ok(()),
        removed => removed.and_then(|()| std::fs::create_dir(at)),
    }
}

/// Runs a file system tool. If it fails, the error includes its standard error.
pub(crate) fn command(
    program: &str,
    arguments: &[&dyn AsRef<std::ffi::OsStr>],
) -> anyhow::Result<()> {
    let output = Command::new(program)
        .args(arguments.iter().map(|argument| (*argument).as_ref()))
        .stdin(Stdio::null())
        .output()
        .with_context(|| format!("starting {program}"))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{program}: {} ({})", stderr.trim(), output.status);
    Ok(())
}
