//! Fault-injection drills for a stampede cluster: simulated traffic, faults, and a black-box
//! checker.
//!
//! ```text
//! scenario → cluster + traffic + faults → history → checks → verdict → report
//! ```
//!
//! Each folder is a crate, `stampede-chaos-<folder>`, with its own `limits`:
//!
//! | folder | contents |
//! |---|---|
//! | `cli` | The command line of the drill tool |
//! | `commands` | The commands that plan, repeat, compare and clean up drills |
//! | `run` | One drill: its phases, guards, progress display and exit code |
//! | `scenario` | Scenario files: cluster, load, faults, bounds and guards |
//! | `cluster` | The nodes under test, local or external |
//! | `collect` | Collection of the nodes' status, log, events and ledgers |
//! | `faults` | Fault planning and injection |
//! | `host` | Disks and resource limits on this machine, and the undo journal |
//! | `network` | The fault-injectable network between the nodes |
//! | `traffic` | Simulated buyers, payment provider, refund clerk, operator and auditor |
//! | `client` | The gRPC, REST and webhook client, which records every call |
//! | `history` | The record of a run, and the folder that holds it |
//! | `model` | The reference model of the ledger |
//! | `checks` | The checker: invariants, evidence and the verdict |
//! | `report` | A verdict in words, and its HTML and JUnit reports |
//! | `export` | A run's history as JSON lines, for other checkers |
//! | `proto` | The client that is generated from the proto files |
//! | `util` | Statistics, hash maps, task groups and printing |
//!
//! The `dev` profile optimises only the crates that work on every call or record. An `async fn` is
//! compiled in the crate that awaits it, so those crates return boxed futures to the others.
//!
//! Two things are deliberately absent:
//! - The stampede library. The client is generated from the proto files, the model is written from
//!   their comments, and the serial code from its specification. A defect of the system therefore
//!   cannot hide in shared code.
//! - Any check that needs a live cluster. `recheck` works from a run's folder alone.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILD_REVISION"), ")");

fn main() -> ExitCode {
    stampede_chaos_cli::main(VERSION, env!("BUILD_REVISION"))
}
