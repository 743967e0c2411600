//! Metrics of a node or a sealer, on the `metrics` crate.
//!
//! Each crate counts its events in a [`Counter`], a [`Gauge`], a [`Histogram`] or [`Latencies`].
//! During a scrape it publishes them on the [page](publish::Page), together with the values that
//! are kept elsewhere, such as the totals of the ledger.
//!
//! There is no global recorder, so several nodes in one process each keep their own metrics.

mod open_metrics;
pub mod publish;
mod quantile;
mod readable;
mod scrape;
#[cfg(test)]
mod tests;

pub use quantile::quantile;
pub use readable::{Counter, Gauge, Histogram, Latencies};
