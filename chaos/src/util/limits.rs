//! Limits of the helpers.

/// The maximum factor by which a timeout is stretched on a busy machine. It allows for seven other
/// busy threads on each core, and a node that hangs is still reported within minutes.
pub const SLOWDOWN_MAX: u32 = 8;
/// A slowdown below this value is ignored, because it may come from the kernel's work for the
/// nodes, or from rounding.
pub const SLOWDOWN_MIN: f64 = 1.5;
/// The slowdown from which a machine counts as busy. Other programs then take half of the CPU, and
/// even a light load can overwhelm the nodes for any length of time.
pub(crate) const BUSY_SLOWDOWN_MIN: f64 = 2.0;
/// Bytes of a text file that is read whole. A scenario with the longest curve has about half.
pub(crate) const TEXT_FILE_BYTES_MAX: u64 = 8 << 20;
/// Characters that are printed of each line of an error, which may quote a huge line of a file.
pub const ERROR_LINE_CHARS_MAX: usize = 4_000;
