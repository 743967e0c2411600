//! Limits of this crate, each with its unit and the reason for its value.

/// Largest line of an audit export, in bytes. A line holds its record twice: once in hexadecimal,
/// and once decoded.
pub const AUDIT_LINE_BYTES_MAX: u64 = 4 * 1024 * 1024;
