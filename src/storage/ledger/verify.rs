//! Verification of a ledger's digest and checksums.

use std::path::Path;

use rocksdb::{DB, IteratorMode};

use super::generation::Generation;
use super::scan::{digest_of, open_checkpoint};
use super::view;
use crate::codec::corrupt;
use crate::files::rocks;
use crate::{LedgerMeta, StorageError};

/// Reads every row of a closed ledger, checks its digest, and changes nothing.
pub(crate) fn verify_closed(ledger_dir: &Path) -> Result<LedgerMeta, StorageError> {
    let db = open_checkpoint(&Generation::current_path(ledger_dir)?)?;
    let meta = verify_digest(&db)?;
    // The digest does not cover the derived tables. Reading every row makes RocksDB verify their
    // block checksums too.
    for row in db.iterator(IteratorMode::Start) {
        row.map_err(rocks("scan the ledger"))?;
    }
    Ok(meta)
}

/// Checks that the records hash to the stored digest, and returns the stored metadata.
pub(super) fn verify_digest(db: &DB) -> Result<LedgerMeta, StorageError> {
    let meta = view::stored_meta(db)?;
    let scanned = digest_of(db)?;
    if scanned != meta.digest {
        let cause = format!("it has digest {}, but its records hash to {scanned}", meta.digest);
        return Err(corrupt("the ledger", cause));
    }
    Ok(meta)
}
