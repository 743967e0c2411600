//! Storage without a running node: reading a stopped node's history, verifying a history, writing
//! the first directory of a restored cluster, and repairing a damaged one.

mod index_repair;
mod kept_files;
mod listing;
mod restored;
mod scratch;
mod self_repair;
mod stopped;
mod verifier;

pub use index_repair::IndexRepair;
pub use listing::Listing;
pub use restored::{RestoredDir, is_restore_vote};
pub use scratch::ScratchDir;
pub use self_repair::{SelfRepair, Stores};
pub use stopped::{Committed, LogCondition, StoppedNode};
pub use verifier::{Replayed, Verifier, VerifyError, violations_on_disk};
