//! File system ioctls: freeze, thaw and shutdown.
//!
//! Each call is memory-safe whatever its outcome: the request numbers are the kernel's
//! (`include/uapi/linux/fs.h`, `fs/ext4/ext4.h`), and the only memory passed is one integer.
#![expect(unsafe_code, reason = "the kernel offers these only as ioctls")]

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;

use nix::errno::Errno;

mod call {
    nix::ioctl_readwrite!(freeze, b'X', 119, i32);
    nix::ioctl_readwrite!(thaw, b'X', 120, i32);
    nix::ioctl_read!(shut_down, b'X', 125, u32);
}

/// The data that survives a shutdown (`EXT4_GOING_FLAGS_*`).
#[derive(Debug, Clone, Copy)]
pub(crate) enum Kept {
    /// All data: the file system is frozen briefly, so that in-flight writes complete.
    All = 0,
    /// Only synced data: nothing more is written, not even the file system's own journal.
    Synced = 2,
}

/// # Errors
/// `at` is not a mount point, or the ioctl fails.
pub(crate) fn freeze(at: &Path) -> io::Result<()> {
    let mount = File::open(at)?;
    let mut level = 0;
    // SAFETY: the descriptor is open, and the kernel takes a pointer to an integer.
    unsafe { call::freeze(mount.as_raw_fd(), &raw mut level) }?;
    Ok(())
}

/// Thaws a file system. Does nothing if it is not frozen.
///
/// # Errors
/// `at` is not a mount point, or the ioctl fails.
pub(crate) fn thaw(at: &Path) -> io::Result<()> {
    let mount = File::open(at)?;
    let mut level = 0;
    // SAFETY: the descriptor is open, and the kernel takes a pointer to an integer.
    match unsafe { call::thaw(mount.as_raw_fd(), &raw mut level) } {
        Ok(_) | Err(Errno::EINVAL) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// # Errors
/// `at` is not an ext4 file system, or the ioctl fails.
pub(crate) fn shut_down(at: &Path, kept: Kept) -> io::Result<()> {
    let mount = File::open(at)?;
    let mut flags = kept as u32;
    // SAFETY: the descriptor is open, and the kernel takes a pointer to an integer.
    unsafe { call::shut_down(mount.as_raw_fd(), &raw mut flags) }?;
    Ok(())
}
