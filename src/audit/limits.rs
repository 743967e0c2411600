//! Limits of this crate, each with its unit and the reason for its value.

/// Bytes in one line of an audit export, which has the record both in hexadecimal and decoded.
pub const AUDIT_LINE_BYTES_MAX: u64 = 4 * 1024 * 1024;
