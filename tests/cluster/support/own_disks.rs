//! Small private disk for a node: a tmpfs that only its process sees, and that disappears with the
//! process.
//!
//! Needs permission to mount, as root or in a user namespace.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;

use rustix::fs::{FallocateFlags, fallocate, statvfs};

use crate::harness::Cluster;
use crate::support::skip;

/// `unshare` options for a private mount table: as root, or as root in a user namespace.
const UNSHARE_OPTIONS: [&[&str]; 2] = [&["--mount"], &["--map-root-user", "--mount"]];
/// Unmounts the copies of concurrent drills' disks, which this process would otherwise keep busy.
/// Then mounts a tmpfs of `$0` MiB on `$1`, and runs the remaining arguments.
const SCRIPT: &str = r#"
    awk '$1 ~ "^/dev/loop" { print $2 }' /proc/self/mounts | xargs -r umount -l
    mount -t tmpfs -o size="$0"m node "$1" && shift && exec "$@""#;

pub(crate) fn with_disk(way: &[&str], mib: u32, at: &str) -> Command {
    let mut command = Command::new("unshare");
    command.args(way).args(["sh", "-c", SCRIPT]).arg(mib.to_string()).arg(at);
    command
}

/// Returns `unshare` options that work here. If none do, the test is skipped, or fails with
/// `CI=true`.
pub(crate) fn unshare_options() -> Option<&'static [&'static str]> {
    let folder = tempfile::tempdir().unwrap();
    let works = |way: &&&[&str]| {
        let output = with_disk(way, 1, folder.path().to_str().unwrap()).arg("true").output();
        output.is_ok_and(|output| output.status.success())
    };
    let way = UNSHARE_OPTIONS.iter().find(works).copied();
    if way.is_none() {
        skip("the right to mount a file system");
    }
    way
}

/// Disk size in MiB: a node's initial usage plus a margin.
const DISK_MIB: u32 = 512;

/// The data directory of a running node, as its process sees it.
pub(crate) struct OwnDisk {
    at: PathBuf,
}

impl OwnDisk {
    pub(crate) fn start(cluster: &mut Cluster, node: u64, way: &[&str]) -> Self {
        let data = cluster.data_dir(node);
        fs::create_dir_all(&data).unwrap();
        let data = data.to_str().unwrap().to_owned();
        let process = cluster.start_within(node, with_disk(way, DISK_MIB, &data));
        Self { at: PathBuf::from(format!("/proc/{process}/root{data}")) }
    }

    /// Allocates space until `mib` MiB are free.
    pub(crate) fn fill_until_free(&self, mib: u64) {
        let stat = statvfs(&self.at).unwrap();
        let taken = (stat.f_bavail * stat.f_frsize)
            .checked_sub(mib << 20)
            .expect("there is more than that");
        let filler = File::create(self.filler()).unwrap();
        fallocate(&filler, FallocateFlags::empty(), 0, taken).unwrap();
    }

    pub(crate) fn free_space(&self) {
        fs::remove_file(self.filler()).unwrap();
    }

    fn filler(&self) -> PathBuf {
        self.at.join("filler")
    }
}
