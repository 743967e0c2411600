//! Helpers that only the cluster tests need.

pub(crate) mod drill_controls;
pub(crate) mod notifications;
pub(crate) mod output;
#[cfg(target_os = "linux")]
pub(crate) mod own_disks;
pub(crate) mod programs;
pub(crate) mod proxy;
pub(crate) mod steps;

pub(crate) use stampede_test_support::skip;
