//! Limits of this crate, each with its unit and the reason for its value.

/// Hexadecimal digits of the digest that ends a rewritten reference. References are compared only
/// within one payment, so 64 bits rule out a collision.
pub(crate) const REFERENCE_DIGEST_DIGITS: usize = 16;
/// Maximum number of skipped rows that are reported individually for one file. A longer list would
/// bury the result.
pub(crate) const SKIPPED_ROWS_NAMED_MAX: u64 = 10;

/// Bytes of a file of settings, keys or certificates: about four times a system's whole CA bundle.
pub const TEXT_FILE_BYTES_MAX: u64 = 1 << 20;
/// Bytes of an error that quotes a file. It has room for a list of all the keys of a section.
pub(crate) const QUOTING_ERROR_BYTES_MAX: usize = 1_000;

/// Bytes of one saved notification: the largest body with every byte escaped, and its headers.
pub const REPLAY_NOTIFICATION_BYTES_MAX: usize = 1 << 20;
/// Maximum bytes in one row of a table. The header must also be within this many bytes of the
/// table's start.
pub(crate) const TABLE_ROW_BYTES_MAX: usize = 256 * 1024;
/// Size of an xlsx workbook, packed or unpacked. A full sheet of 25 columns unpacks to about 1 GiB.
pub(crate) const WORKBOOK_BYTES_MAX: u64 = 4 << 30;
/// Ratio of a workbook's unpacked size to its size. A zip bomb reaches 1,000.
pub(crate) const WORKBOOK_EXPANSION_MAX: u64 = 200;
/// Unpacked size of a workbook's shared strings, which are held in memory. It is enough for a
/// million rows with eight ids each.
pub(crate) const WORKBOOK_STRINGS_BYTES_MAX: u64 = 512 << 20;
/// Unpacked size of each other part that is held in memory, such as the styles.
pub(crate) const WORKBOOK_METADATA_BYTES_MAX: u64 = 32 << 20;
/// Files in a workbook's archive.
pub(crate) const WORKBOOK_PARTS_MAX: usize = 10_000;
/// Sheets in a workbook. Each sheet is searched for the header. The limit allows a sheet for every
/// day of a year.
pub(crate) const WORKBOOK_SHEETS_MAX: usize = 400;
