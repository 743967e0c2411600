//! Storage without a running node: reading a stopped node's history, verifying a history, writing
//! the first directory of a restored cluster, and preparing a damaged directory for its repair.

mod kept_files;
mod restored;
mod scratch;
mod self_repair;
mod stopped;
mod verifier;

pub use restored::{RestoredDir, is_restore_vote};
pub use scratch::ScratchDir;
pub(crate) use self_repair::SelfRepair;
pub use stopped::{Committed, StoppedNode};
pub use verifier::{Replayed, Verifier, VerifyError, violations_on_disk};
