//! Budget of the process's file descriptors.
//!
//! Sockets and files count against one limit, and a store that cannot open a file stops the node.
//! Each port and each store therefore gets a fixed share of that limit. The rest is a reserve for
//! snapshots, flushes, backups and the connections that the node opens itself.

use std::sync::LazyLock;

use rlimit::Resource;

/// Returns the limit on open files. The first call raises it as far as the system allows, because
/// the usual soft limit is only 1,024.
pub fn limit() -> usize {
    static LIMIT: LazyLock<usize> = LazyLock::new(|| {
        let raised = rlimit::increase_nofile_limit(u64::MAX);
        let limit = raised.or_else(|_| Resource::NOFILE.get_soft()).unwrap_or(u64::MAX);

        // A descriptor is an `i32`, even if there is no limit.
        i32::try_from(limit).unwrap_or(i32::MAX).unsigned_abs() as usize
    });
    *LIMIT
}

/// A part of [`limit`], in sixty-fourths. The shares leave a quarter as the reserve.
#[derive(Debug, Clone, Copy)]
pub struct Share(usize);

impl Share {
    pub const CLIENT_PORT: Self = Self(24);
    pub const PEER_PORT: Self = Self(4);
    pub const WEBHOOK_PORT: Self = Self(4);
    pub const ADMIN_PORT: Self = Self(4);
    pub const METRICS_PORT: Self = Self(2);
    pub const LEDGER: Self = Self(8);
    pub const LOG: Self = Self(2);

    /// The number of descriptors in this share.
    #[must_use]
    pub fn count(self) -> usize {
        limit().div_ceil(64) * self.0
    }
}
