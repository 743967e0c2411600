//! The recorder of one node or sealer.

use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusRecorder};
use parking_lot::Mutex;

use super::open_metrics::{self, Description};

/// A Prometheus recorder that renders OpenMetrics. Register handles with it inside
/// [`metrics::with_local_recorder`], and give each metric a description.
#[derive(Debug)]
pub struct Registry {
    recorder: PrometheusRecorder,
    /// The recorder cannot keep the descriptions for us: it ignores the type that a description
    /// declares, and omits a metric that has no series.
    descriptions: Mutex<Vec<Description>>,
}

impl Default for Registry {
    fn default() -> Self {
        Self { recorder: PrometheusBuilder::new().build_recorder(), descriptions: Mutex::default() }
    }
}

impl Registry {
    /// Renders the registered metrics, together with the metrics that `publish` records. Published
    /// metrics are discarded after each scrape, so the series of a removed peer, for example,
    /// disappears.
    pub fn render(&self, publish: impl FnOnce()) -> String {
        let scrape = Self::default();
        metrics::with_local_recorder(&scrape, publish);
        let text = scrape.recorder.handle().render() + &self.recorder.handle().render();
        let mut descriptions = scrape.descriptions.into_inner();
        descriptions.extend_from_slice(&self.descriptions.lock());
        open_metrics::convert(&text, &descriptions)
    }

    fn describe(&self, name: KeyName, kind: &'static str, help: SharedString) {
        let mut descriptions = self.descriptions.lock();
        if descriptions.iter().all(|known| known.name != name) {
            descriptions.push(Description { name, kind, help });
        }
    }
}

impl Recorder for Registry {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.describe(name, "counter", help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.describe(name, "gauge", help);
    }

    fn describe_histogram(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.describe(name, "histogram", help);
    }

    fn register_counter(&self, key: &Key, metadata: &Metadata<'_>) -> Counter {
        self.recorder.register_counter(key, metadata)
    }

    fn register_gauge(&self, key: &Key, metadata: &Metadata<'_>) -> Gauge {
        self.recorder.register_gauge(key, metadata)
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        panic!("{key} would buffer every sample until a scrape: use `publish::histogram`")
    }
}
