//! Listing of a data directory, by which a waiting node notices that its files were put back.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::identity_file::NODE;
use crate::log::integrity::INTEGRITY;
use crate::log::mark::MARK;

/// The files and folders that a node needs in order to start. The number says how many levels of a
/// folder are listed.
const PARTS: [(&str, usize); 5] = [(NODE, 0), (INTEGRITY, 0), (MARK, 0), ("log", 1), ("ledger", 2)];

/// Two listings differ if a file was added, removed, written or given other permissions.
#[derive(Debug, PartialEq, Eq)]
pub struct Listing(BTreeMap<PathBuf, Result<Version, io::ErrorKind>>);

#[derive(Debug, PartialEq, Eq)]
struct Version {
    inode: u64,
    size_bytes: u64,
    /// Seconds and nanoseconds.
    changed_at: (i64, i64),
}

impl Listing {
    pub(super) fn read(data_dir: &Path) -> Self {
        let mut listing = Self(BTreeMap::new());
        for (part, levels) in PARTS {
            listing.add(data_dir.join(part), levels);
        }
        listing
    }

    fn add(&mut self, path: PathBuf, levels: usize) {
        let version = self.visit(&path, levels).map_err(|error| error.kind());
        self.0.insert(path, version);
    }

    fn visit(&mut self, path: &Path, levels: usize) -> io::Result<Version> {
        let found = fs::metadata(path)?;
        if found.is_dir() && levels > 0 {
            for entry in fs::read_dir(path)? {
                self.add(entry?.path(), levels - 1);
            }
        }
        let changed_at = (found.ctime(), found.ctime_nsec());
        Ok(Version { inode: found.ino(), size_bytes: found.len(), changed_at })
    }
}
