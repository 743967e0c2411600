//! Resource usage of a node, as measured by the kernel and not reported by the node.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use stampede_chaos_history::Footprint;

use super::descriptors;

/// Measures a process and its data directory. Returns `None` if the process has exited or there is
/// no `/proc`. Blocks.
#[must_use]
pub fn of(pid: u32, data: &Path) -> Option<Footprint> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let bytes = |name| {
        let kib: u64 = status
            .lines()
            .find_map(|line| line.strip_prefix(name))?
            .split_whitespace()
            .next()?
            .parse()
            .ok()?;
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

/// Returns the disk space used below `folder`. Holes do not count, hard-linked files count once,
/// and a nested mount counts only through its image file. Files deleted during the scan are
/// skipped.
#[must_use]
pub fn bytes_below(folder: &Path) -> u64 {
    let Ok(device) = fs::metadata(folder).map(|metadata| metadata.dev()) else { return 0 };
    let mut folders = vec![folder.to_owned()];
    let mut blocks = BTreeMap::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() && metadata.dev() == device => {
                    folders.push(entry.path())
                }
                Ok(metadata) if metadata.is_file() => {
                    blocks.insert(metadata.ino(), metadata.blocks());
                }
                _ => {}
            }
        }
    }
    // `stat` counts blocks of 512 bytes, whatever the block size of the file system (stat(2)).
    blocks.values().sum::<u64>() * 512
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_is_counted_separately_and_hard_links_once() {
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
