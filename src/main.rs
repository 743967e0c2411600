//! stampede sells and issues serial-numbered electronic stamps on a Raft-replicated ledger.
//!
//! This file is the entry point, and the only code that a new commit recompiles. The rest is in an
//! internal crate for each concern, in the folders beside it. `docs/concepts/architecture.md` maps
//! them.
//!
//! Dependencies between the layers point one way:
//!
//! ```text
//! cli ─► node ─► admin ─► api ─► peers ─► net ─► consensus ─► storage ─► domain
//! cli ─► deploy ─► client ─► api
//! ```
//!
//! Each concern is confined to one crate:
//! - Only `cli` knows the commands of the program, and formats their results. Besides it, only
//!   `deploy` and `client` declare arguments or write to the terminal.
//! - `api` parses requests, and `input` parses what people type and the files that they save.
//! - `reconciliation` decides which payments of a gateway's statement may be recorded.
//! - Only `pdf` parses a document, and no layer of a node uses it.
//! - Only `consensus` uses openraft, and only `storage` uses RocksDB.
//! - `domain` reads no clock, uses no randomness, iterates over no hash map and does no I/O.
//! - Only the module `clock` of `base` reads the wall clock.

use std::process::ExitCode;

/// mimalloc costs a leader less CPU than the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // `.cargo/revision.rs` finds the source revision of this build.
    stampede_base::build_info::set_revision(env!("BUILD_REVISION"));
    stampede_cli::run()
}
