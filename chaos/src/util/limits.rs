//! Limits of the helpers.

/// The maximum factor by which a timeout is stretched on a busy machine. It allows for seven other
/// busy threads on each core, and a node that hangs is still reported within minutes.
pub const SLOWDOWN_MAX: u32 = 8;
