//! Data directories without a running node: reading a stopped node's history, and writing the first
//! directory of a restored cluster.

mod restored;
mod stopped;

pub use restored::{RestoredDir, is_restore_vote};
pub use stopped::{Committed, StoppedNode};
