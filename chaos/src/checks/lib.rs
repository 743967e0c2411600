//! The checker: evaluates every [`Invariant`] against the evidence of a run.
//!
//! The committed log fixes the order of all writes, so the checker confirms that order instead of
//! searching for one. `pipeline` lists every check, and [`folder`] runs the five steps:
//!
//! 1. [`evidence`] reads the run's files and sorts the calls into shards, so that everything about
//!    one order is in one shard. It also puts each fault together from its events.
//! 2. [`replay`] runs the checker's own model over the log, once. It compares reads, final scans
//!    and the watch stream with the model, and adds each command's expected response to its shard.
//! 3. [`sharded`] runs the per-order checks on the shards in parallel. A [`case`] is one shard with
//!    the indexes that those checks share.
//! 4. The checks that need the whole run follow. All results are merged into one [`Finding`] per
//!    invariant, in which each names its [`Rule`]. [`failures_2024`] restates some of them from a
//!    buyer's view.
//! 5. [`verdict`] turns the findings into the verdict and the exit code.
//!
//! The checks of steps 3 and 4 are grouped by subject:
//!
//! | module | subject | invariants |
//! |---|---|---|
//! | [`ledger`] | serials, money, expiry, restores, refunds | V1 to V7, V18, V24, V25, V29, V30 |
//! | [`consistency`] | idempotence, effects, linearizability | V8 to V12, V17 |
//! | [`replication`] | replica agreement, Raft safety, disk faults | V13, V16, V19 |
//! | [`liveness`] | recovery, overload, resource use, bulk loads | V14, V15, V22, V23, V28 |
//! | [`coverage`] | whether the faults took effect | V20 |
//! | [`live`] | the real ledger and earlier drills of a live cluster | V26, V27 |
//! | `documents` | stamped PDFs, their references and their seals | V31 |
//! | `portals` | events and webhooks, quotas, shares of the capacity | V32, V33 |
//! | `final_state` | read-back, lasting outages, rebuilt indexes | V1, V13, V14, V19 |

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod case;
pub mod consistency;
pub mod coverage;
mod documents;
pub mod evidence;
pub mod failures_2024;
mod final_state;
mod finding;
mod findings;
pub mod folder;
pub mod invariant;
pub mod ledger;
pub mod limits;
pub mod live;
pub mod liveness;
pub mod measurement;
mod pipeline;
pub mod portals;
mod provoked;
mod replay;
pub mod replication;
mod rule;
mod sharded;
pub mod slices;
pub mod verdict;

pub use case::Case;
pub use evidence::Evidence;
pub use finding::{Doubt, Finding, OrderCount, State, Violation};
pub use invariant::Invariant;
pub use replay::Replay;
pub use rule::{Class, Rule};

use findings::Findings;
use sharded::ShardResults;

#[cfg(test)]
mod fixtures;
