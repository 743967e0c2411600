//! Fault-injectable disk for one node: an ext4 image on a loop device that can stall, fail or lose
//! power.
//!
//! It needs root on Linux. A power cut shuts down the real file system under the node and mounts it
//! again, so synced data survives and unsynced data does not. Every mount and freeze is recorded in
//! the run's undo journal before it happens.
//!
//! A process that writes to a frozen file system cannot be killed, so the watchdog also thaws it,
//! even if this process dies.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use nix::errno::Errno;
use nix::fcntl::posix_fallocate;
use nix::sys::statvfs::statvfs;

use crate::ioctl::{self, Kept};
use crate::undo::mount::command;
use crate::undo::{Journal, Undo};
use crate::watchdog::Watchdog;
use crate::{limits, probe};

pub(crate) use crate::ioctl::thaw;
pub(crate) use crate::undo::mount::unmount;

pub struct Disk {
    image: PathBuf,
    at: PathBuf,
    is_mounted: AtomicBool,
    /// The file system was shut down: every access fails until it is mounted again.
    is_dead: AtomicBool,
    journal: Journal,
    watchdog: Watchdog,
}

impl Disk {
    /// Name of the image file in the node's directory.
    pub const IMAGE: &str = "disk.img";

    /// Creates an empty disk of `bytes` bytes and mounts it below `directory`.
    ///
    /// # Errors
    /// The process is not root, `mkfs.ext4` is missing, or there is no free loop device or disk
    /// space.
    pub fn make(
        directory: &Path,
        bytes: u64,
        journal: Journal,
        watchdog: Watchdog,
    ) -> anyhow::Result<Self> {
        let disk = Self {
            image: directory.join(Self::IMAGE),
            at: directory.join("disk"),
            is_mounted: AtomicBool::new(false),
            is_dead: AtomicBool::new(false),
            journal,
            watchdog,
        };
        File::create(&disk.image)
            .and_then(|file| file.set_len(bytes))
            .context("creating the disk image")?;
        std::fs::create_dir(&disk.at).context("creating the mount point")?;
        // Disable lazy initialisation, so that no kernel thread writes during a measured run.
        let eager_init = "lazy_itable_init=0,lazy_journal_init=0";
        command(
            "mkfs.ext4",
            &[&"-q", &"-F", &"-m", &"0", &"-N", &"16384", &"-E", &eager_init, &disk.image],
        )?;
        disk.mount()?;
        Ok(disk)
    }

    /// Returns the mount point.
    #[must_use]
    pub fn at(&self) -> &Path {
        &self.at
    }

    /// Mounts the disk. ext4 recovers from its journal after an unclean unmount.
    ///
    /// # Errors
    /// The mount fails, or a process has kept the shut-down file system open.
    pub fn mount(&self) -> anyhow::Result<()> {
        self.journal.will(&self.undo_mount()).context("writing the undo journal")?;
        command("mount", &[&"-t", &"ext4", &"-o", &"loop", &self.image, &self.at])?;
        self.is_mounted.store(true, Ordering::SeqCst);
        // If the old file system is still in use anywhere, the kernel mounts it again in its
        // shut-down state, and the node would be blamed for the errors.
        let synced = File::open(&self.at).and_then(|root| root.sync_all());
        synced.with_context(|| {
            format!(
                "{} is still dead (shut down): check which process keeps it in use",
                self.at.display()
            )
        })?;
        self.is_dead.store(false, Ordering::SeqCst);
        Ok(())
    }

    /// Unmounts the disk, if it is mounted, and frees its loop device.
    ///
    /// # Errors
    /// As [`unmount`].
    pub fn unmount(&self) -> anyhow::Result<()> {
        if self.is_mounted() {
            unmount(&self.at)?;
            self.is_mounted.store(false, Ordering::SeqCst);
            self.journal.done(&self.undo_mount()).context("writing the undo journal")?;
        }
        Ok(())
    }

    #[must_use]
    pub fn is_mounted(&self) -> bool {
        self.is_mounted.load(Ordering::SeqCst)
    }

    /// Returns whether the disk was shut down and has not been mounted again.
    #[must_use]
    pub fn is_dead(&self) -> bool {
        self.is_dead.load(Ordering::SeqCst)
    }

    /// Restores the disk after an interrupted fault: mounted, working and with its original free
    /// space. If the disk is shut down, its node must have exited.
    ///
    /// # Errors
    /// A system call fails, or a process still uses the shut-down file system.
    pub fn revive(&self) -> anyhow::Result<()> {
        if self.is_dead() {
            self.unmount()?;
        }
        if !self.is_mounted() {
            self.mount()?;
        }
        self.make_room()
    }

    /// Simulates a power cut: unsynced data is lost, and every access fails until the next mount.
    ///
    /// All writers must have exited first, as in a real power cut. Otherwise Linux can report
    /// success for an in-flight `fdatasync` and still lose its data (20 of 150 tries on ext4 in
    /// Linux 6.18).
    ///
    /// # Errors
    /// The system call fails.
    pub fn cut_power(&self) -> anyhow::Result<()> {
        self.shut_down(Kept::Synced)
    }

    /// Fails the disk: every access fails until the next mount. Data that was reported as synced is
    /// kept, even if the sync was in flight.
    ///
    /// # Errors
    /// The system refuses.
    pub fn fail(&self) -> anyhow::Result<()> {
        self.shut_down(Kept::All)
    }

    fn shut_down(&self, kept: Kept) -> anyhow::Result<()> {
        self.is_dead.store(true, Ordering::SeqCst);
        ioctl::shut_down(&self.at, kept)
            .with_context(|| format!("shutting down {}", self.at.display()))
    }

    /// Allocates space until at most `bytes` bytes are free.
    ///
    /// # Errors
    /// The system refuses.
    pub fn leave(&self, bytes: u64) -> anyhow::Result<()> {
        let stat = statvfs(&self.at).context("reading free disk space")?;
        let taken = (stat.blocks_available() * stat.fragment_size()).saturating_sub(bytes);
        let filler = File::create(self.filler()).context("allocating disk space")?;
        if taken > 0 {
            posix_fallocate(&filler, 0, i64::try_from(taken)?).context("allocating disk space")?;
        }
        Ok(())
    }

    /// Allocates all free space, so that writes fail with `ENOSPC`.
    ///
    /// # Errors
    /// The system refuses.
    pub fn fill(&self) -> anyhow::Result<()> {
        // Append to the filler file, so that a repeated call takes any space that was freed since.
        let filler = File::options()
            .create(true)
            .append(true)
            .open(self.filler())
            .context("filling a disk")?;
        let mut filled = filler.metadata()?.len().try_into()?;
        // The last chunk size is the file system's block size.
        for chunk in [64 << 20, 1 << 20, 4 << 10] {
            loop {
                match posix_fallocate(&filler, filled, chunk) {
                    Ok(()) => filled += chunk,
                    Err(Errno::ENOSPC) => break,
                    Err(error) => return Err(error).context("filling a disk"),
                }
            }
        }
        Ok(())
    }

    /// Removes the filler file, if there is one.
    ///
    /// # Errors
    /// The system refuses.
    pub fn make_room(&self) -> anyhow::Result<()> {
        match std::fs::remove_file(self.filler()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(error).context("freeing disk space")
            }
            _ => Ok(()),
        }
    }

    /// Remounts the disk. No file may be open for writing when it becomes read-only.
    ///
    /// # Errors
    /// The system refuses.
    pub fn set_read_only(&self, is_read_only: bool) -> anyhow::Result<()> {
        let options = if is_read_only { "remount,ro" } else { "remount,rw" };
        command("mount", &[&"-o", &options, &self.at])
    }

    fn filler(&self) -> PathBuf {
        self.at.join("filler")
    }

    /// Freezes the file system: writers block until [`Self::thaw`], or until shortly after `lasts`.
    ///
    /// # Errors
    /// The system call fails, or the watchdog has exited.
    pub fn freeze(&self, lasts: Duration) -> anyhow::Result<()> {
        self.journal.will(&self.undo_freeze()).context("writing the undo journal")?;
        self.watchdog
            .will_freeze(&self.at, lasts + limits::FREEZE_SLACK)
            .context("notifying the watchdog")?;
        ioctl::freeze(&self.at).with_context(|| format!("freezing {}", self.at.display()))
    }

    /// # Errors
    /// The system call fails. A disk that is not frozen is not an error.
    pub fn thaw(&self) -> anyhow::Result<()> {
        thaw(&self.at).with_context(|| format!("thawing {}", self.at.display()))?;
        self.watchdog.thawed(&self.at).context("notifying the watchdog")?;
        self.journal.done(&self.undo_freeze()).context("writing the undo journal")
    }

    fn undo_mount(&self) -> Undo {
        Undo::Unmount { at: self.at.clone() }
    }

    fn undo_freeze(&self) -> Undo {
        Undo::Thaw { at: self.at.clone() }
    }
}

/// Checks that this machine supports such disks by creating one in a temporary run folder below
/// `runs`. `tool` is this program, for the watchdog.
///
/// # Errors
/// The machine does not support them; the error says why.
pub fn probe(runs: &Path, tool: &Path) -> anyhow::Result<()> {
    ensure!(nix::unistd::geteuid().is_root(), "needs root");
    probe::within(runs, tool, |folder, journal, watchdog| {
        let disk = Disk::make(folder, limits::PROBE_DISK_BYTES, journal.clone(), watchdog.clone())?;
        disk.freeze(Duration::ZERO)?;
        disk.thaw()?;
        disk.cut_power()
    })
}
