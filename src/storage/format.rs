//! Version of the on-disk format, shared by data directories and snapshots.
//!
//! Each feature level has its own format, so a program refuses data of a level that it lacks. A
//! cluster at level 0 keeps format 4, which the first release reads.

use stampede_domain::FeatureLevel;

use super::StorageError;

/// The format of feature level 0.
///
/// Version 1 had no voids, refunds or stampings, and version 2 had no audit records. Neither was
/// released, so they are rejected rather than migrated. Version 3 had no cluster record in the
/// ledger's metadata. It is still read, and opening such a directory upgrades it, because an older
/// program would drop the record and forget which node ids are used.
const BASE_FORMAT_VERSION: u32 = 4;

/// The oldest version that this program reads.
pub(crate) const FORMAT_VERSION_READ_MIN: u32 = 3;

/// The format version of RocksDB's table files, fixed at the version that the first release writes.
/// A snapshot consists of table files, so older nodes could not read it if a newer RocksDB chose
/// its own default.
pub(super) const TABLE_FORMAT_VERSION: i32 = 7;

/// The first feature level at which the ledger's table files may be compressed. Earlier releases
/// cannot read LZ4. They never meet a compressed file, because they refuse this level's format
/// version first.
pub(super) const FIRST_COMPRESSED_LEVEL: FeatureLevel = FeatureLevel::THREE;

/// The format of a data directory or a snapshot at `level`.
#[must_use]
pub const fn format_of(level: FeatureLevel) -> u32 {
    BASE_FORMAT_VERSION.saturating_add(level.0)
}

/// The level that a program must support to read `format_version`.
pub(super) const fn level_of(format_version: u32) -> FeatureLevel {
    FeatureLevel(format_version.saturating_sub(BASE_FORMAT_VERSION))
}

/// The highest feature level that this process supports.
#[cfg(not(feature = "drill-controls"))]
#[must_use]
pub const fn supported_level() -> FeatureLevel {
    FeatureLevel::LATEST
}

/// The highest feature level that this process supports. `STAMPEDE_LEVEL_CAP` lowers it, so that
/// the process stands in for an older program.
///
/// # Panics
/// The variable is not a number.
#[cfg(feature = "drill-controls")]
#[must_use]
pub fn supported_level() -> FeatureLevel {
    static SUPPORTED: std::sync::LazyLock<FeatureLevel> = std::sync::LazyLock::new(|| {
        let Ok(cap) = std::env::var("STAMPEDE_LEVEL_CAP") else { return FeatureLevel::LATEST };
        FeatureLevel(cap.parse().expect("STAMPEDE_LEVEL_CAP must be a feature level, such as 0"))
            .min(FeatureLevel::LATEST)
    });
    *SUPPORTED
}

/// # Errors
/// [`StorageError::Unusable`] if this program does not support the format of `what`.
pub(super) fn check_format(what: &str, format_version: u32) -> Result<(), StorageError> {
    let newest = format_of(supported_level());
    if (FORMAT_VERSION_READ_MIN..=newest).contains(&format_version) {
        return Ok(());
    }
    let known = format!("{FORMAT_VERSION_READ_MIN} to {newest}");
    Err(StorageError::Unusable(format!(
        "{what} has format {format_version}, but this program supports only formats {known}"
    )))
}
