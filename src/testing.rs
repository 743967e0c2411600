//! What the integration tests and the benchmarks need of the crate's private parts. The
//! compatibility promise does not cover this module.

pub use crate::input::metrics_page::MetricsPage;
