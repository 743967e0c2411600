//! Limits of the commands.

/// Concurrent drills in a suite. The port blocks would allow far more.
pub const JOBS_MAX: u16 = 32;
