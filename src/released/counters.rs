//! The released paths below `stampede::counters`.

pub use stampede_base::counters::{Counter, Gauge, Histogram, Latencies};
