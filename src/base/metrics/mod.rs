//! Metrics of a node or a sealer, on the `metrics` crate.
//!
//! Each crate declares its own metrics, in one of two ways:
//!
//! - An event is recorded through a `metrics` handle, registered once with a [`Registry`].
//! - A value that is kept elsewhere, such as a total of the ledger, is written to the
//!   [page](publish::Page) during each scrape. The same applies to [`Counter`], [`Gauge`],
//!   [`Histogram`] and [`Latencies`], which exist because a handle cannot be read.
//!
//! There is no global recorder, so several nodes in one process each keep their own metrics.

mod open_metrics;
pub mod publish;
mod quantile;
mod readable;
mod registry;
#[cfg(test)]
mod tests;

pub use quantile::quantile;
pub use readable::{Counter, Gauge, Histogram, Latencies};
pub use registry::Registry;
