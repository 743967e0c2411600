//! What a node has taken of the machine, as the kernel counts it: the node itself is not asked.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::descriptors;
use crate::history::Footprint;

/// Of the process and its data directory. `None`: it has ended, or this system has no `/proc`. Blocks.
#[must_use]
pub fn of(pid: u32, data: &Path) -> Option<Footprint> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let bytes = |name| {
        let kib: u64 = status.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()?;
        Some(kib << 10)
    };
    let log_bytes = bytes_below(&data.join("log"));
    Some(Footprint {
        pid,
        resident_bytes: bytes("VmRSS:")?,
        resident_bytes_max: bytes("VmHWM:")?,
        descriptors: descriptors::numbers(pid).ok()?.len() as u64,
        log_bytes,
        ledger_bytes: bytes_below(data).saturating_sub(log_bytes),
    })
}

/// On the disk of `folder`: holes in files are none, a file with several names counts once, and what is mounted within is counted by the
/// file that it is in. Files that go while they are counted are not counted.
#[must_use]
pub fn bytes_below(folder: &Path) -> u64 {
    let Ok(device) = fs::metadata(folder).map(|metadata| metadata.dev()) else { return 0 };
    let (mut folders, mut blocks) = (vec![folder.to_owned()], BTreeMap::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() && metadata.dev() == device => folders.push(entry.path()),
                Ok(metadata) if metadata.is_file() => drop(blocks.insert(metadata.ino(), metadata.blocks())),
                _ => {}
            }
        }
    }
    // Blocks are of 512 bytes, whatever the file system's own are (stat(2)).
    blocks.values().sum::<u64>() * 512
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_is_counted_apart_and_what_a_snapshot_shares_with_the_ledger_once() {
        let data = tempfile::tempdir().unwrap();
        let at = |path: &str| data.path().join(path);
        for folder in ["log", "ledger/1", "snapshots/7"] {
            fs::create_dir_all(at(folder)).unwrap();
        }
        fs::write(at("log/a.sst"), vec![1; 1 << 20]).unwrap();
        fs::write(at("ledger/1/b.sst"), vec![1; 2 << 20]).unwrap();
        fs::hard_link(at("ledger/1/b.sst"), at("snapshots/7/b.sst")).unwrap();
        let taken = of(std::process::id(), data.path()).unwrap();
        assert_eq!((taken.log_bytes >> 20, taken.ledger_bytes >> 20), (1, 2));
        assert!(taken.resident_bytes > 1 << 20 && taken.descriptors >= 3, "{taken:?}");
    }
}
