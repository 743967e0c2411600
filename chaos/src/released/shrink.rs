//! The released paths below `stampede_chaos::shrink`.

pub use crate::commands::shrink::search;
pub use crate::revision::shrink_run as shrink;
pub use stampede_chaos_commands::shrink::{
    FailedRun as Failed, FailedRun, Options, REPEATS, REPEATS_MAX, RUNS, RUNS_MAX,
};
