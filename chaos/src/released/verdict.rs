//! The released paths below `stampede_chaos::verdict`.

pub use stampede_chaos_checks::verdict::{
    Availability, Calls, CheckDurations, CheckDurations as JudgingMs, Exit, FailOn, Latency,
    Objectives, Pause, Ruling, VERDICT_SCHEMA, Verdict, is_answered,
};
