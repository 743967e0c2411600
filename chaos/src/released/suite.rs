//! The released paths below `stampede_chaos::suite`.

pub use crate::deprecated::run_suite as run;
pub use crate::revision::run_failing_on;
pub use stampede_chaos_commands::suite::{Options, default_jobs, default_jobs as jobs_here};
