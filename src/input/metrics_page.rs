//! Parser of the samples in a node's metrics page, for `top` and for the tests.

/// Samples of one metrics page.
#[derive(Debug, Clone, Default)]
pub struct MetricsPage {
    /// Name, unparsed labels and value of each series.
    series: Vec<(String, String, f64)>,
}

impl MetricsPage {
    /// Parses a page. Lines without a value are skipped, because the node may run another version.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        let series = text.lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
            let (series, value) = line.rsplit_once(' ')?;
            let (name, labels) = split(series);
            Some((name.to_owned(), labels.to_owned(), value.parse().ok()?))
        });
        Self { series: series.collect() }
    }

    /// Returns the value of one series, written as on the page: `name` or `name{label="value"}`.
    #[must_use]
    pub fn value(&self, series: &str) -> Option<f64> {
        let wanted = split(series);
        self.series
            .iter()
            .find(|(name, labels, _)| (name.as_str(), labels.as_str()) == wanted)
            .map(|(_, _, value)| *value)
    }

    /// Sums all series of this name, or returns `None` if there is none.
    pub fn sum(&self, name: &str) -> Option<f64> {
        self.sum_with(name, &[])
    }

    /// Sums the series of this name that have all of `labels`, each written as `label="value"`.
    #[must_use]
    pub fn sum_with(&self, name: &str, labels: &[&str]) -> Option<f64> {
        let selected = self.series.iter().filter(|(metric, series_labels, _)| {
            metric == name && labels.iter().all(|label| series_labels.contains(label))
        });
        selected.map(|(_, _, value)| *value).reduce(|sum, value| sum + value)
    }

    /// Returns a histogram's buckets by upper bound, summed over the series that have all of
    /// `labels`.
    pub fn buckets(&self, name: &str, labels: &[&str]) -> Vec<(f64, f64)> {
        let name = format!("{name}_bucket");
        let mut buckets: Vec<(f64, f64)> = Vec::new();
        for (_, series_labels, count) in self.series.iter().filter(|(metric, _, _)| *metric == name)
        {
            let bound = series_labels
                .rsplit_once("le=\"")
                .and_then(|(_, rest)| rest.trim_end_matches('"').parse().ok());
            let Some(bound) =
                bound.filter(|_| labels.iter().all(|label| series_labels.contains(label)))
            else {
                continue;
            };
            match buckets.iter_mut().find(|(known, _)| *known == bound) {
                Some((_, sum)) => *sum += count,
                None => buckets.push((bound, *count)),
            }
        }
        buckets.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        buckets
    }
}

/// Returns the name and the labels of a series.
fn split(series: &str) -> (&str, &str) {
    series.trim_end_matches('}').split_once('{').unwrap_or((series, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "\
# TYPE stampede_orders gauge
stampede_orders{state=\"issued\"} 7
stampede_orders{state=\"expired\"} 2
stampede_raft_term 3
took_seconds_bucket{grpc_service=\"a\",le=\"0.1\"} 1
took_seconds_bucket{grpc_service=\"a\",le=\"+Inf\"} 2
took_seconds_bucket{grpc_service=\"b\",le=\"0.1\"} 10
took_seconds_bucket{grpc_service=\"b\",le=\"+Inf\"} 10
no value
# EOF
";

    #[test]
    fn sums_series_and_buckets() {
        let page = MetricsPage::parse(PAGE);
        assert_eq!(page.sum("stampede_orders"), Some(9.0));
        assert_eq!(page.sum("stampede_raft_term"), Some(3.0));
        assert_eq!(page.sum("stampede_order"), None);
        assert_eq!(page.sum_with("stampede_orders", &["state=\"issued\""]), Some(7.0));
        assert_eq!(page.value("stampede_orders{state=\"expired\"}"), Some(2.0));
        assert_eq!(page.value("stampede_raft_term"), Some(3.0));
        assert_eq!(page.value("stampede_orders"), None);
        assert_eq!(page.buckets("took_seconds", &[]), [(0.1, 11.0), (f64::INFINITY, 12.0)]);
        assert_eq!(
            page.buckets("took_seconds", &["grpc_service=\"a\""]),
            [(0.1, 1.0), (f64::INFINITY, 2.0)]
        );
    }
}
