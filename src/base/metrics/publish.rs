//! The metrics page of one scrape.
//!
//! Each scrape starts with an empty page, so the series of a removed peer, for example, disappears.

use std::collections::BTreeMap;

use metrics::{counter, describe_counter, describe_gauge, gauge, with_local_recorder};

use super::open_metrics::Family;
pub use super::open_metrics::as_f64;
use super::scrape::Scrape;
use super::{Histogram, Latencies};

/// Durations are recorded in microseconds, and published in seconds.
pub const US_PER_SECOND: f64 = 1e6;

/// A label's name and its value.
pub type Label<'a> = (&'static str, &'a str);

/// A value that can be published as a gauge.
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

#[derive(Debug)]
pub struct Page {
    scrape: Scrape,
    /// The families that the `metrics` crate cannot express: buckets, and fractional counts.
    families: BTreeMap<String, Family>,
}

impl Page {
    /// Returns the metrics that `publish` writes as OpenMetrics, sorted by name and labels.
    pub fn render(publish: impl FnOnce(&mut Self)) -> String {
        let mut page = Self { scrape: Scrape::default(), families: BTreeMap::new() };
        publish(&mut page);

        let Self { scrape, mut families } = page;
        families.extend(scrape.into_families().map(|family| (family.name().to_owned(), family)));

        let mut text = String::new();
        for family in families.into_values() {
            family.write(&mut text);
        }
        text + "# EOF\n"
    }

    pub fn gauge(&mut self, name: &str, help: &str, value: impl Value) {
        self.gauges(name, help, [([], value)]);
    }

    pub fn gauges<'a, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = ([Label<'a>; N], impl Value)>,
    ) {
        with_local_recorder(&self.scrape, || {
            describe_gauge!(name.to_owned(), help.to_owned());
            for (labels, value) in series {
                gauge!(name.to_owned(), owned(&labels)).set(value.into_f64());
            }
        });
    }

    pub fn counter(&mut self, name: &str, help: &str, count: u64) {
        self.counters(name, help, [([], count)]);
    }

    pub fn counters<'a, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = ([Label<'a>; N], u64)>,
    ) {
        with_local_recorder(&self.scrape, || {
            describe_counter!(name.to_owned(), help.to_owned());
            for (labels, count) in series {
                counter!(name.to_owned(), owned(&labels)).absolute(count);
            }
        });
    }

    /// Like [`Self::counters`], for totals that are not whole numbers, such as seconds.
    pub fn fractional_counters<'a, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = ([Label<'a>; N], f64)>,
    ) {
        let family = self.family(name, "counter", help);
        for (labels, total) in series {
            family.set(&labels, total);
        }
    }

    /// Publishes a histogram, with its bounds and its sum divided by `per_unit`. For example,
    /// [`US_PER_SECOND`] turns microseconds into seconds.
    pub fn histogram(&mut self, name: &str, help: &str, recorded: &Histogram, per_unit: f64) {
        self.histogram_of(name, help, recorded.buckets(), recorded.sum(), per_unit);
    }

    /// Like [`Self::histogram`], for buckets in the form of [`Histogram::buckets`].
    pub fn histogram_of(
        &mut self,
        name: &str,
        help: &str,
        buckets: impl Iterator<Item = (u64, u64)>,
        sum: u64,
        per_unit: f64,
    ) {
        self.family(name, "histogram", help).set_buckets(&[], buckets, sum, per_unit);
    }

    pub fn latencies(&mut self, name: &str, help: &str, recorded: &Latencies) {
        self.latencies_of(name, help, [([], recorded)]);
    }

    pub fn latencies_of<'a, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = ([Label<'a>; N], &'a Latencies)>,
    ) {
        let family = self.family(name, "histogram", help);
        for (labels, recorded) in series {
            family.set_buckets(&labels, recorded.buckets(), recorded.sum_us(), US_PER_SECOND);
        }
    }

    fn family(&mut self, name: &str, kind: &'static str, help: &str) -> &mut Family {
        let family = Family::new(name, kind, help);
        self.families.entry(family.name().to_owned()).or_insert(family)
    }
}

fn owned(labels: &[Label<'_>]) -> Vec<metrics::Label> {
    labels.iter().map(|(name, value)| metrics::Label::new(*name, (*value).to_owned())).collect()
}
