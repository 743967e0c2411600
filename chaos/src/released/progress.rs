//! The released paths below `stampede_chaos::progress`.

pub use stampede_chaos_run::progress::{Progress, ProgressMode as Live, ProgressMode};
