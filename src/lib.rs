//! stampede sells and issues serial-numbered electronic stamps on a Raft-replicated ledger.
//!
//! Dependencies between the layers point one way, which `tests/tidy.rs` enforces:
//!
//! ```text
//! transport, operations ─► consensus ─► storage ─► domain
//! ```
//!
//! Each concern is confined to one layer:
//! - `domain` reads no clock, uses no randomness, iterates over no hash map and does no I/O.
//! - Only `storage` uses RocksDB, and only `consensus` uses openraft.
//! - Only `transport` parses client input.
//! - Only `clock` reads the wall clock.

#[cfg(all(not(debug_assertions), any(feature = "drill-controls", feature = "planted-bugs")))]
compile_error!("planted bugs and drill controls are for drills; a release cannot contain them");

mod aliases;
pub mod clock;
pub mod consensus;
pub mod counters;
pub mod domain;
#[cfg(test)]
mod fuzz;
pub mod limits;
pub mod operations;
pub mod planted;
pub mod proto;
pub mod storage;
pub mod transport;
