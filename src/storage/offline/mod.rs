//! Storage without a running node: reading a stopped node's history, repairing its indexes,
//! verifying a history, and writing the first directory of a restored cluster.

mod index_repair;
mod restored;
mod scratch;
mod stopped;
mod verifier;

pub(crate) use index_repair::IndexRepair;
pub use restored::{RestoredDir, is_restore_vote};
pub use scratch::ScratchDir;
pub use stopped::{Committed, StoppedNode};
pub use verifier::{Replayed, Verifier, VerifyError, violations_on_disk};
