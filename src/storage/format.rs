//! Version of the on-disk format, shared by data directories and snapshots.

use super::StorageError;

/// The format version of the data directory and of snapshots. Raise it when an older program could
/// misread what a newer one writes.
///
/// Version 1 had no voids, refunds or stampings, and version 2 had no audit records. Neither was
/// released, so they are rejected rather than migrated. Version 3 had no cluster record in the
/// ledger's metadata. It is still read, and opening such a directory upgrades it, because an older
/// program would drop the record and forget which node ids are used.
pub const FORMAT_VERSION: u32 = 4;

/// The oldest version that this program reads.
pub const FORMAT_VERSION_READ_MIN: u32 = 3;

/// # Errors
/// [`StorageError::Unusable`] if this program does not support the format of `what`.
pub(super) fn check_format(what: &str, format_version: u32) -> Result<(), StorageError> {
    if (FORMAT_VERSION_READ_MIN..=FORMAT_VERSION).contains(&format_version) {
        return Ok(());
    }
    let known = format!("{FORMAT_VERSION_READ_MIN} to {FORMAT_VERSION}");
    Err(StorageError::Unusable(format!("{what} has format {format_version}, but this program supports only formats {known}")))
}
