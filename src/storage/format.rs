//! Version of the on-disk format, shared by data directories and snapshots.

use super::StorageError;

/// Of everything under the data directory, and of a snapshot. Raised when an older program could misread what a newer one writes.
///
/// Version 1 had no voids, refunds and stampings, version 2 no audit records. Neither was released, so they are refused, not
/// migrated. Version 3 had no cluster record in the ledger's meta: it is read, and a directory of it becomes one of this version
/// when it is opened, because the older program would forget the record, and with it which node ids are spent.
pub const FORMAT_VERSION: u32 = 4;

/// The oldest that is read.
pub const FORMAT_VERSION_READ_MIN: u32 = 3;

/// # Errors
/// [`StorageError::Unusable`]: `what` is of another format than this program's.
pub(super) fn check_format(what: &str, format_version: u32) -> Result<(), StorageError> {
    if (FORMAT_VERSION_READ_MIN..=FORMAT_VERSION).contains(&format_version) {
        return Ok(());
    }
    let known = format!("{FORMAT_VERSION_READ_MIN} to {FORMAT_VERSION}");
    Err(StorageError::Unusable(format!("{what} has format {format_version}, this program knows formats {known}")))
}
