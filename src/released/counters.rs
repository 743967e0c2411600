//! The released paths below `stampede::counters`.

pub use stampede_base::metrics::{Counter, Gauge, Histogram, Latencies};
