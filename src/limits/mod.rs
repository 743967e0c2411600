//! Limits and timeouts of the whole system, each with its unit and the reason for its value.
//!
//! The constants are grouped by layer and all re-exported here. Those in `format` are part of the
//! on-disk format. No stored data depends on the others.

mod backup;
mod consensus;
mod console;
mod format;
mod leases;
mod memory;
mod operations;
mod recovery;
mod repair;
mod storage;
mod transport;

pub use backup::*;
pub use consensus::*;
pub use console::*;
pub use format::*;
pub(crate) use leases::*;
pub use memory::MemoryBudget;
pub use operations::*;
pub(crate) use recovery::*;
pub(crate) use repair::*;
pub use storage::*;
pub use transport::*;

#[doc(hidden)]
pub use crate::aliases::limits::*;
