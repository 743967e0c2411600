//! Shorthands that describe a metric and set its current values through the `metrics` macros.
//!
//! Call them inside [`Registry::render`](super::Registry::render).

use super::{Histogram, Latencies};

/// Durations are recorded in microseconds, and published in seconds.
pub const US_PER_SECOND: f64 = 1e6;

/// A label's name and its value.
pub type Label<'a> = (&'static str, &'a str);

/// A value that can be published as a gauge. This trait exists because the `metrics` crate does not
/// convert 64-bit integers or booleans to floats.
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

/// Converts a count to a float. The result is exact up to 2^53, and a larger value is rounded by
/// about one part in 10^16.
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

/// Publishes counters that have fractional values. The recorder's counters hold only whole numbers,
/// so each value is recorded as a gauge and described as a counter.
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

/// Publishes a histogram, with its bounds and its sum divided by `per_unit`. For example,
/// [`US_PER_SECOND`] turns microseconds into seconds.
pub fn histogram(name: &'static str, help: &'static str, recorded: &Histogram, per_unit: f64) {
    histogram_of(name, help, recorded.buckets(), recorded.sum(), per_unit);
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

pub fn latencies(name: &'static str, help: &'static str, recorded: &Latencies) {
    latencies_of(name, help, [([], recorded)]);
}

pub fn latencies_of<'a, const N: usize>(
    name: &'static str,
    help: &'static str,
    series: impl IntoIterator<Item = ([Label<'a>; N], &'a Latencies)>,
) {
    metrics::describe_histogram!(name, help);
    for (labels, recorded) in series {
        set_buckets(name, &labels, &mut recorded.buckets(), recorded.sum_us(), US_PER_SECOND);
    }
}

/// Publishes each bucket as a counter, because the recorder's histograms accept only single samples
/// and cannot be given a bucket's count.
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
