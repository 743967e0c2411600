//! The recorder behind the handles of the `metrics` crate.
//!
//! The Prometheus exporter's recorder does not fit: it can be read only as rendered text, and its
//! histograms keep every sample until a scrape.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use metrics::atomics::AtomicU64;
use metrics::{
    Counter, Gauge, Histogram, HistogramFn, Key, KeyName, Metadata, Recorder, SharedString, Unit,
};
use parking_lot::Mutex;

use super::Latencies;
use super::open_metrics::Family;
use super::publish::{Page, US_PER_SECOND};

/// The registered metrics of one component.
#[derive(Debug, Default)]
pub struct Registry {
    counters: Table<AtomicU64>,
    /// Each value is the bit pattern of a float.
    gauges: Table<AtomicU64>,
    histograms: Table<Seconds>,
}

impl Registry {
    /// Runs `register` with this registry as the recorder of the `metrics` macros. The macros
    /// allocate and take a lock, so keep the handles that they return.
    pub fn register<T>(&self, register: impl FnOnce() -> T) -> T {
        metrics::with_local_recorder(self, register)
    }

    /// Removes every series that has this label value. Their families stay on the page.
    pub fn remove(&self, label: &str, value: &str) {
        self.counters.remove(label, value);
        self.gauges.remove(label, value);
        self.histograms.remove(label, value);
    }

    pub fn publish(&self, page: &mut Page) {
        self.counters.publish(page, "counter", |family, labels, count| {
            family.set(labels, count.load(Relaxed));
        });
        self.gauges.publish(page, "gauge", |family, labels, bits| {
            family.set(labels, f64::from_bits(bits.load(Relaxed)));
        });
        self.histograms.publish(page, "histogram", |family, labels, Seconds(recorded)| {
            family.set_buckets(labels, recorded.buckets(), recorded.sum_us(), US_PER_SECOND);
        });
    }
}

impl Recorder for Registry {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.counters.describe(name.as_str(), &help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.gauges.describe(name.as_str(), &help);
    }

    fn describe_histogram(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.histograms.describe(name.as_str(), &help);
    }

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        self.counters.register(key).into()
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        self.gauges.register(key).into()
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        self.histograms.register(key).into()
    }
}

/// The metrics of one type, by name.
#[derive(Debug, Default)]
struct Table<T>(Mutex<BTreeMap<String, Metric<T>>>);

#[derive(Debug, Default)]
struct Metric<T> {
    help: String,
    series: BTreeMap<Key, Arc<T>>,
}

impl<T: Default> Table<T> {
    fn describe(&self, name: &str, help: &str) {
        self.0.lock().entry(name.to_owned()).or_default().help = help.to_owned();
    }

    fn register(&self, key: &Key) -> Arc<T> {
        let mut by_name = self.0.lock();
        let metric = by_name.entry(key.name().to_owned()).or_default();
        metric.series.entry(key.to_retained()).or_default().clone()
    }

    fn remove(&self, label: &str, value: &str) {
        for metric in self.0.lock().values_mut() {
            metric.series.retain(|key, _| !labels_of(key).contains(&(label, value)));
        }
    }

    fn publish(
        &self,
        page: &mut Page,
        kind: &'static str,
        set: impl Fn(&mut Family, &[(&str, &str)], &T),
    ) {
        for (name, metric) in self.0.lock().iter() {
            let family = page.family(name, kind, &metric.help);
            for (key, value) in &metric.series {
                set(family, &labels_of(key), value.as_ref());
            }
        }
    }
}

fn labels_of(key: &Key) -> Vec<(&str, &str)> {
    key.labels().map(|label| (label.key(), label.value())).collect()
}

/// The storage of a `histogram!`, which records seconds in the buckets of request latencies.
#[derive(Debug, Default)]
struct Seconds(Latencies);

impl HistogramFn for Seconds {
    fn record(&self, seconds: f64) {
        let duration = Duration::try_from_secs_f64(seconds.max(0.0));
        self.0.record(duration.unwrap_or(Duration::MAX));
    }
}
