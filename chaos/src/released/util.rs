//! The released paths below `stampede_chaos::util`.

pub mod hash {
    pub use stampede_chaos_util::hash::{Map, Set, Table};
}

pub mod stats {
    pub use stampede_chaos_util::stats::{
        MS, Spread, duration, float, grouped, ms, percent, percentile, tenths, timestamp, wall_time,
    };
}

pub mod task_group {
    pub use stampede_chaos_util::task_group::TaskGroup;
}
