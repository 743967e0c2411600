//! The released paths below `stampede_chaos::judge`.

pub use crate::deprecated::recheck_and_print;
pub use stampede_chaos_run::outcome::{
    RunResult as Judgement, RunResult, check_run, check_run as judge, recheck_failing_on,
};
