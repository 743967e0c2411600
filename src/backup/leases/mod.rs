//! Serial leases: ceilings for the series, recorded in the backup target before the ledger issues
//! up to them, so that a restore can continue above every serial that was issued.
//!
//! `docs/reference/backup-format.md` has the format and the rules. A restore relies on one
//! invariant: while a target's newest record is *bounded*, the cluster that holds the lease issues
//! no serial at or above that record's ceilings.
//!
//! `log` and `record` are the stored form. A restore uses `chain` and `takeover`. A node runs the
//! `task`: the `keeper` with its `renewal`, the `withdrawal` of abandoned leases, the `heartbeat`,
//! and the `guard` that halts a cluster whose target knows another history.

mod address;
mod chain;
mod guard;
mod heartbeat;
mod keeper;
mod log;
pub mod metrics;
mod record;
mod renewal;
mod sizing;
mod stats;
mod takeover;
mod task;
mod withdrawal;

pub use chain::{Chain, Doubt, Search};
pub use heartbeat::Heartbeat;
pub use record::{RestoreRecord, terms_of};
pub use stats::{HISTORY_PENDING, LEASE_FAILING, LeaseStats};
pub use takeover::{Successor, SuccessorSeries, Takeover};
pub use task::{Settings, Task};
