//! Shorthands that describe a metric and set its current values through the `metrics` macros.
//!
//! Call them inside [`Registry::render`](super::Registry::render).

use super::{Histogram, Latencies};

/// Durations are recorded in microseconds, and published in seconds.
pub const US_PER_SECOND: f64 = 1e6;

/// Name and value.
pub type Label<'a> = (&'static str, &'a str);

/// The value of a gauge. The `metrics` crate converts neither 64-bit integers nor flags.
pub trait Value {
    fn into_f64(self) -> f64;
}

impl Value for f64 {
    fn into_f64(self) -> f64 {
        self
    }
}

impl Value for u64 {
    fn into_f64(self) -> f64 {
        as_f64(self)
    }
}

impl Value for usize {
    fn into_f64(self) -> f64 {
        as_f64(self as u64)
    }
}

impl Value for bool {
    fn into_f64(self) -> f64 {
        f64::from(self)
    }
}

/// Exact up to 2^53; above, a metric may be off by one in 10^16.
#[expect(clippy::cast_precision_loss, reason = "a metric is read by its leading digits")]
pub fn as_f64(value: u64) -> f64 {
    value as f64
}

pub fn gauge(name: &'static str, help: &'static str, value: impl Value) {
    metrics::gauge!(description: help, name).set(value.into_f64());
}

pub fn gauges<'a, const N: usize>(
    name: &'static str,
    help: &'static str,
    series: impl IntoIterator<Item = ([Label<'a>; N], impl Value)>,
) {
    metrics::describe_gauge!(name, help);
    for (labels, value) in series {
        set_gauge(name, &labels, value.into_f64());
    }
}

pub fn counter(name: &'static str, help: &'static str, count: u64) {
    metrics::counter!(description: help, name).absolute(count);
}

pub fn counters<'a, const N: usize>(
    name: &'static str,
    help: &'static str,
    series: impl IntoIterator<Item = ([Label<'a>; N], u64)>,
) {
    metrics::describe_counter!(name, help);
    for (labels, count) in series {
        set_counter(name, &labels, count);
    }
}

/// The recorder's counters are whole numbers, so a gauge carries each value.
pub fn fractional_counters<'a, const N: usize>(
    name: &'static str,
    help: &'static str,
    series: impl IntoIterator<Item = ([Label<'a>; N], f64)>,
) {
    metrics::describe_counter!(name, help);
    for (labels, value) in series {
        set_gauge(name, &labels, value);
    }
}

/// `per_unit` recorded units are one base unit: a million microseconds are a second.
pub fn histogram(name: &'static str, help: &'static str, of: &Histogram, per_unit: f64) {
    histogram_of(name, help, of.buckets(), of.sum(), per_unit);
}

/// Like [`histogram`], for buckets in the form of [`Histogram::buckets`].
pub fn histogram_of(
    name: &'static str,
    help: &'static str,
    mut buckets: impl Iterator<Item = (u64, u64)>,
    sum: u64,
    per_unit: f64,
) {
    metrics::describe_histogram!(name, help);
    set_buckets(name, &[], &mut buckets, sum, per_unit);
}

pub fn latencies(name: &'static str, help: &'static str, of: &Latencies) {
    latencies_of(name, help, [([], of)]);
}

pub fn latencies_of<'a, const N: usize>(
    name: &'static str,
    help: &'static str,
    series: impl IntoIterator<Item = ([Label<'a>; N], &'a Latencies)>,
) {
    metrics::describe_histogram!(name, help);
    for (labels, of) in series {
        set_buckets(name, &labels, &mut of.buckets(), of.sum_us(), US_PER_SECOND);
    }
}

/// The recorder's histograms take only single samples, so a counter carries each bucket.
fn set_buckets(
    name: &str,
    labels: &[Label<'_>],
    buckets: &mut dyn Iterator<Item = (u64, u64)>,
    sum: u64,
    per_unit: f64,
) {
    let bucket_name = format!("{name}_bucket");
    let mut digits = dtoa::Buffer::new();
    let mut total = 0;
    for (bound, count) in buckets {
        total += count;
        // Prometheus 2 compares `le` as text, so "5.0" must not become "5".
        let le = if bound == u64::MAX { "+Inf" } else { digits.format(as_f64(bound) / per_unit) };
        set_counter(&bucket_name, &[labels, &[("le", le)]].concat(), total);
    }
    set_counter(&format!("{name}_count"), labels, total);
    set_gauge(&format!("{name}_sum"), labels, as_f64(sum) / per_unit);
}

fn set_counter(name: &str, labels: &[Label<'_>], count: u64) {
    metrics::counter!(name.to_owned(), owned(labels)).absolute(count);
}

fn set_gauge(name: &str, labels: &[Label<'_>], value: f64) {
    metrics::gauge!(name.to_owned(), owned(labels)).set(value);
}

fn owned(labels: &[Label<'_>]) -> Vec<metrics::Label> {
    labels.iter().map(|&(name, value)| metrics::Label::new(name, value.to_owned())).collect()
}
