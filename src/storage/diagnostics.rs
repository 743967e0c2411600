//! RocksDB diagnostics: its info log and its statistics as text. Neither contains ledger records.
//! The names in them are RocksDB's, and change with its version.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use rocksdb::{DB, properties};

use crate::limits::DEBUG_FILE_BYTES_MAX;

/// Diagnostics of the log store or the ledger store. A part that could not be read contains the
/// error message instead.
#[derive(Debug, Clone)]
pub struct StoreDiagnostics {
    /// The tail of RocksDB's `LOG` file.
    pub own_log: Vec<u8>,
    /// `rocksdb.stats`: levels, compactions and stalls since the store was opened.
    pub statistics: String,
}

impl StoreDiagnostics {
    pub(super) fn collect(db: &DB) -> Self {
        let own_log = read_file_tail(&db.path().join("LOG"), DEBUG_FILE_BYTES_MAX);
        let statistics = db.property_value(properties::STATS);
        Self {
            own_log: own_log.unwrap_or_else(|error| error.to_string().into_bytes()),
            statistics: statistics
                .map_or_else(|error| error.to_string(), Option::unwrap_or_default),
        }
    }
}

/// Reads the last `bytes_max` bytes of a file, or all of a shorter file.
///
/// # Errors
/// The file cannot be read.
pub fn read_file_tail(path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let bytes_max = u64::try_from(bytes_max).unwrap_or(u64::MAX);
    // Files under `/proc` report a length of 0.
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(bytes_max)))?;
    let mut end = Vec::new();
    // Limit the read too, because the file may grow meanwhile.
    file.take(bytes_max).read_to_end(&mut end)?;
    Ok(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_tail_of_long_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("LOG");
        std::fs::write(&path, "0123456789").unwrap();
        assert_eq!(read_file_tail(&path, 4).unwrap(), b"6789");
        assert_eq!(read_file_tail(&path, 100).unwrap(), b"0123456789");
        assert!(read_file_tail(&directory.path().join("none"), 4).is_err());
    }
}
