//! Helpers that only the cluster tests need.

pub(crate) mod drill_controls;
#[cfg(target_os = "linux")]
pub(crate) mod own_disks;
pub(crate) mod proxy;

pub(crate) use stampede_test_support::skip;
