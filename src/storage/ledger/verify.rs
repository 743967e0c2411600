//! Verification of a closed ledger.

use std::path::Path;

use rocksdb::IteratorMode;

use super::generation::Generation;
use super::scan::{digest_of_database, open_checkpoint};
use super::view;
use crate::codec::corrupt;
use crate::files::rocks;
use crate::{LedgerMeta, StorageError};

/// Reads every row of a closed ledger, checks its digest, and changes nothing.
pub(crate) fn verify_closed(ledger_dir: &Path) -> Result<LedgerMeta, StorageError> {
    let db = open_checkpoint(&Generation::current_path(ledger_dir)?)?;
    let meta = view::stored_meta(&db)?;
    let scanned = digest_of_database(&db)?;
    if scanned != meta.digest {
        let cause = format!("it has digest {}, but its records hash to {scanned}", meta.digest);
        return Err(corrupt("the ledger", cause));
    }
    // The digest does not cover the derived tables. Reading every row makes RocksDB verify their
    // block checksums too.
    for row in db.iterator(IteratorMode::Start) {
        row.map_err(rocks("scan the ledger"))?;
    }
    Ok(meta)
}
