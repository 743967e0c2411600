//! stampede sells and issues serial-numbered electronic stamps on a Raft-replicated ledger.
//!
//! This package is the program and its released Rust paths. The code is in a crate for each
//! concern, in the folders beside this file, and `docs/concepts/architecture.md` maps them. Those
//! crates are internal: import this one.
//!
//! Dependencies between the layers point one way:
//!
//! ```text
//! cli ─► operations ─► transport ─► consensus ─► storage ─► domain
//! ```
//!
//! Each concern is confined to one crate:
//! - Only `cli` knows the arguments of the program, and prints its results.
//! - `transport` parses requests, and `input` parses what people type and the files that they save.
//! - `reconciliation` decides which payments of a gateway's statement may be recorded.
//! - Only `pdf` parses a document, and no layer of a node uses it.
//! - Only `consensus` uses openraft, and only `storage` uses RocksDB.
//! - `domain` reads no clock, uses no randomness, iterates over no hash map and does no I/O.
//! - Only the module `clock` of `base` reads the wall clock.

mod program;
mod released;

pub use released::{
    clock, consensus, counters, domain, limits, operations, planted, proto, storage, transport,
};
