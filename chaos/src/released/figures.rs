//! The released paths below `stampede_chaos::figures`.

pub use stampede_chaos_util::stats::{
    MS, Spread, duration, float, grouped, ms, percent, percentile, tenths, timestamp as moment,
    timestamp, wall_time,
};
