//! Fault-injection drills for a stampede cluster: simulated traffic, faults, and a black-box
//! checker.
//!
//! ```text
//! scenario → cluster + traffic + faults → history → checks → verdict → report
//! ```
//!
//! | folder | contents |
//! |---|---|
//! | [`scenario`] | Scenario files: cluster, load, faults, bounds and guards |
//! | [`run`] | One drill: its phases, guards, progress display and exit code |
//! | [`cluster`] | The nodes, local or external, and the collection of their state |
//! | [`traffic`] | Simulated buyers, payment provider, refund clerk, operator and auditor |
//! | [`client`] | The gRPC, REST and webhook client, which records every call |
//! | [`faults`] | Fault planning and injection |
//! | [`host`] | Disks, networks and resource limits on this machine, and the undo journal |
//! | [`history`] | The record of a run, and the folder that holds it |
//! | [`model`] | The reference model of the ledger |
//! | [`checks`] | The checker: invariants, evidence and the verdict |
//! | [`report`] | `report.html` and `junit.xml` |
//! | [`commands`] | The commands other than `run` and `recheck` |
//! | [`util`] | Statistics, hash maps, task groups and printing |
//!
//! [`limits`] holds every bound, and [`proto`] the generated client. The command line is in `cli`,
//! a module of the binary.
//!
//! Two things are deliberately absent:
//! - The stampede library. The client is generated from the proto files, the model is written from
//!   their comments, and the serial code from its specification. A defect of the system therefore
//!   cannot hide in shared code.
//! - Any check that needs a live cluster. [`run::recheck`] works from a run's folder alone.

// The standard macros panic on a closed pipe; see `util::print`.
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod aliases;
pub mod checks;
pub mod client;
pub mod cluster;
pub mod commands;
pub mod faults;
pub mod history;
pub mod host;
pub mod limits;
pub mod model;
pub mod proto;
pub mod report;
pub mod run;
pub mod scenario;
#[doc(hidden)]
pub mod testing;
pub mod traffic;
pub mod util;

#[doc(hidden)]
pub use aliases::root::*;
