//! The `metrics` recorder of one scrape, which collects its counters and gauges.
//!
//! The Prometheus exporter's recorder does not fit, because it can be read only as rendered text.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use metrics::atomics::AtomicU64;
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use parking_lot::Mutex;

use super::open_metrics::{Family, as_f64};

#[derive(Debug, Default)]
pub(super) struct Scrape {
    counters: Table,
    /// Each value is the bit pattern of a float.
    gauges: Table,
}

impl Scrape {
    pub(super) fn into_families(self) -> impl Iterator<Item = Family> {
        let counters = self.counters.into_families("counter", as_f64);
        counters.chain(self.gauges.into_families("gauge", f64::from_bits))
    }
}

impl Recorder for Scrape {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.counters.describe(name.as_str(), &help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.gauges.describe(name.as_str(), &help);
    }

    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        self.counters.register(key).into()
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        self.gauges.register(key).into()
    }

    /// A handle takes single samples, but a scrape has only buckets. So the page writes histograms
    /// itself, and registers none.
    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}

/// The metrics of one type, by name.
#[derive(Debug, Default)]
struct Table(Mutex<BTreeMap<String, Metric>>);

#[derive(Debug, Default)]
struct Metric {
    help: String,
    series: BTreeMap<Key, Arc<AtomicU64>>,
}

impl Table {
    fn describe(&self, name: &str, help: &str) {
        self.0.lock().entry(name.to_owned()).or_default().help = help.to_owned();
    }

    fn register(&self, key: &Key) -> Arc<AtomicU64> {
        let mut by_name = self.0.lock();
        let metric = by_name.entry(key.name().to_owned()).or_default();
        metric.series.entry(key.to_retained()).or_default().clone()
    }

    fn into_families(
        self,
        kind: &'static str,
        read: fn(u64) -> f64,
    ) -> impl Iterator<Item = Family> {
        self.0.into_inner().into_iter().map(move |(name, metric)| {
            let mut family = Family::new(&name, kind, &metric.help);
            for (key, value) in metric.series {
                let labels: Vec<_> = key.labels().map(|it| (it.key(), it.value())).collect();
                family.set(&labels, read(value.load(Relaxed)));
            }
            family
        })
    }
}
