//! Limits of the helpers.

/// The most by which a busy machine stretches a timeout. It covers seven busy threads on each core,
/// and a node that hangs is still reported within minutes.
pub const SLOWDOWN_MAX: u32 = 8;
