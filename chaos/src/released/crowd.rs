//! The released paths below `stampede_chaos::crowd`.

pub use stampede_chaos_util::task_group::{TaskGroup as Crowd, TaskGroup};
