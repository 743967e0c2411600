//! Restore records in the data directories that a restore has read. A later restore from the same
//! directories learns of the earlier restore from them, even if there is no backup target.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

use stampede_backup::leases::RestoreRecord;

const RECOVERED: &str = "RECOVERED";

/// Returns the restores that have read `dir`, oldest first.
pub(super) fn read(dir: &Path) -> Result<Vec<RestoreRecord>, String> {
    let path = dir.join(RECOVERED);
    let restores = match fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        bytes => bytes.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
    };
    restores.map_err(|error| {
        format!("{}, which lists earlier restores, is unreadable: {error}", path.display())
    })
}

/// Durably adds a restore record. An unreadable file is not overwritten, because it still warns
/// later restores that an unknown restore took place.
pub(super) fn add(dir: &Path, restore: &RestoreRecord) -> Result<(), String> {
    let mut restores = read(dir)?;
    restores.push(restore.clone());
    let write = || -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(dir)?;
        file.write_all(&serde_json::to_vec_pretty(&restores)?)?;
        file.as_file().sync_all()?;
        file.persist(dir.join(RECOVERED))?;
        File::open(dir)?.sync_all()
    };
    write().map_err(|error| {
        format!("the restore record was not written to {}: {error}", dir.display())
    })
}
