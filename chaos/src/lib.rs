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
//! | `report` | The HTML and JUnit reports of a verdict |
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
//! - Any check that needs a live cluster. [`run::recheck`] works from a run's folder alone.
//!
//! This crate is the facade. `released/` lists its paths, and the compatibility promise covers only
//! those. The hidden ones are old names.
#![allow(deprecated, reason = "the facade re-exports the deprecated functions")]

mod deprecated;
mod released;
mod revision;

pub use released::{
    checks, client, cluster, collect, commands, crowd, damage, evidence, faults, figures, history,
    host, judge, limits, model, network, progress, proto, provider, report, resources, run,
    scenario, shrink, suite, traffic, undo, util, verdict, view,
};
pub use stampede_chaos_util::{say, say_aside};

#[doc(hidden)]
pub use crate::commands::{doctor, heal, plan as plan_text, planted, runs};
#[doc(hidden)]
pub use crate::host::{disk, probe};
#[doc(hidden)]
pub use crate::model::serial_code;
#[doc(hidden)]
pub use crate::run::{drill, interrupt, recheck};
#[doc(hidden)]
pub use crate::traffic::{auditor, clerk, operator};
#[doc(hidden)]
pub use crate::util::hash;
