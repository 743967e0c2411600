//! Text of one metric family in OpenMetrics, which is the released format.
//!
//! The Prometheus exporter cannot render it. OpenMetrics names a counter's family without `_total`,
//! and the released page is sorted and also describes a family that has no series.

use std::collections::BTreeMap;
use std::fmt::Display;

use metrics_exporter_prometheus::formatting::{
    sanitize_label_value, write_help_line, write_type_line,
};

#[derive(Debug)]
pub(super) struct Family {
    /// The name of the samples, which for a counter ends in `_total`.
    name: String,
    kind: &'static str,
    help: String,
    /// The lines of each series, by the text of its labels.
    series: BTreeMap<String, String>,
}

impl Family {
    pub(super) fn new(name: &str, kind: &'static str, help: &str) -> Self {
        Self { name: name.to_owned(), kind, help: help.to_owned(), series: BTreeMap::new() }
    }

    pub(super) fn name(&self) -> &str {
        let without_suffix = self.name.strip_suffix("_total");
        without_suffix.filter(|_| self.kind == "counter").unwrap_or(&self.name)
    }

    pub(super) fn set(&mut self, labels: &[(&str, &str)], value: impl Display) {
        let labels = label_text(labels);
        let line = self.line("", &labels, value);
        self.series.insert(labels, line);
    }

    /// Sets a histogram's series, with its bounds and its sum divided by `per_unit`.
    pub(super) fn set_buckets(
        &mut self,
        labels: &[(&str, &str)],
        buckets: impl Iterator<Item = (u64, u64)>,
        sum: u64,
        per_unit: f64,
    ) {
        let mut lines = String::new();
        let mut digits = dtoa::Buffer::new();
        let mut total = 0;
        for (bound, count) in buckets {
            total += count;
            // Prometheus 2 compares `le` as text, so "5.0" must not become "5".
            let le =
                if bound == u64::MAX { "+Inf" } else { digits.format(as_f64(bound) / per_unit) };
            let with_bound = [labels, &[("le", le)]].concat();
            lines += &self.line("_bucket", &label_text(&with_bound), total);
        }

        let labels = label_text(labels);
        lines += &self.line("_count", &labels, total);
        lines += &self.line("_sum", &labels, as_f64(sum) / per_unit);
        self.series.insert(labels, lines);
    }

    pub(super) fn write(self, text: &mut String) {
        write_help_line(text, self.name(), None, None, &self.help);
        write_type_line(text, self.name(), None, None, self.kind);
        text.extend(self.series.into_values());
    }

    fn line(&self, suffix: &str, labels: &str, value: impl Display) -> String {
        let name = &self.name;
        if labels.is_empty() {
            format!("{name}{suffix} {value}\n")
        } else {
            format!("{name}{suffix}{{{labels}}} {value}\n")
        }
    }
}

fn label_text(labels: &[(&str, &str)]) -> String {
    let pairs =
        labels.iter().map(|(name, value)| format!("{name}=\"{}\"", sanitize_label_value(value)));
    pairs.collect::<Vec<_>>().join(",")
}

/// Converts a count to a float. The result is exact up to 2^53, and a larger value is rounded by
/// about one part in 10^16.
#[expect(clippy::cast_precision_loss, reason = "a metric is read by its leading digits")]
pub fn as_f64(value: u64) -> f64 {
    value as f64
}
