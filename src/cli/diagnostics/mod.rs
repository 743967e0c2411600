//! Commands that inspect running nodes: `top`, `log-level` and `debug bundle`.

pub(super) mod bundle;
pub(super) mod log_level;
pub(super) mod top;
