//! The problems that a node reports, and the condition of a cluster that follows from the reports
//! of all its nodes.
//!
//! Both sides are here, because the command line recognises a problem by the cause that the node
//! gave it. Nothing here makes a call.

pub mod assessment;
pub mod backups;
pub mod clocks;
pub mod diagnosis;
pub mod digests;
pub mod fitness;
pub mod gateways;
pub mod level;
pub mod limits;
pub mod repairs;
pub mod waiting;

/// The result of one readiness check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    pub name: &'static str,
    pub is_ok: bool,
    /// Reason for the failure; empty if the check passes.
    pub detail: String,
}

pub fn check(name: &'static str, is_ok: bool, detail: impl FnOnce() -> String) -> Check {
    Check { name, is_ok, detail: if is_ok { String::new() } else { detail() } }
}
