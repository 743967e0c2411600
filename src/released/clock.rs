//! The released paths below `stampede::clock`.

#[cfg(feature = "drill-controls")]
pub use stampede_base::clock::set_wrong;
pub use stampede_base::clock::unix_ms;
