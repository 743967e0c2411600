//! Conversion of the recorder's Prometheus text to OpenMetrics, which is the released format.
//!
//! The lines of samples are the same in both. OpenMetrics names a counter's family without
//! `_total`, keeps the lines of each histogram together and in order, and ends with `# EOF`.

use std::collections::BTreeMap;

use metrics::{KeyName, SharedString};
use metrics_exporter_prometheus::formatting::{write_help_line, write_type_line};

#[derive(Debug, Clone)]
pub(super) struct Description {
    pub(super) name: KeyName,
    pub(super) kind: &'static str,
    pub(super) help: SharedString,
}

/// One line of the metrics page. The derived ordering sorts the lines of a family, so the order of
/// the fields matters.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Sample<'a> {
    /// The sample's labels, without the bucket label `le`.
    labels: &'a str,
    name: &'a str,
    /// The bit pattern of a bucket's upper bound. Floats are not `Ord`, but the bit patterns of
    /// positive floats sort in numeric order.
    bound: Option<u64>,
    line: &'a str,
}

impl<'a> Sample<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (series, _value) = line.rsplit_once(' ')?;
        let (name, labels) = series.trim_end_matches('}').split_once('{').unwrap_or((series, ""));
        if !name.ends_with("_bucket") {
            return Some(Self { labels, name, bound: None, line });
        }
        let (labels, bound) = labels.rsplit_once("le=")?;
        let bound: f64 = bound.trim_matches('"').parse().ok()?;
        Some(Self {
            labels: labels.trim_end_matches(','),
            name,
            bound: Some(bound.to_bits()),
            line,
        })
    }
}

/// Returns the page, sorted by name and labels.
pub(super) fn convert(text: &str, descriptions: &[Description]) -> String {
    let mut families: BTreeMap<&str, (Option<&Description>, Vec<Sample<'_>>)> = BTreeMap::new();
    for description in descriptions {
        let name = description.name.as_str();
        let family = if description.kind == "counter" { family_of(name) } else { name };
        families.insert(family, (Some(description), Vec::new()));
    }
    for sample in text.lines().filter(|line| !line.starts_with('#')).filter_map(Sample::parse) {
        let is_family = families.contains_key(sample.name);
        let family = if is_family { sample.name } else { family_of(sample.name) };
        let (_, samples) = families.entry(family).or_default();
        samples.push(sample);
    }

    let mut page = String::new();
    for (family, (description, mut samples)) in families {
        if let Some(Description { kind, help, .. }) = description {
            write_help_line(&mut page, family, None, None, help);
            write_type_line(&mut page, family, None, None, kind);
        }
        samples.sort_unstable();
        page.extend(samples.iter().flat_map(|sample| [sample.line, "\n"]));
    }
    page + "# EOF\n"
}

/// Strips a suffix that OpenMetrics reserves for counters and histograms.
fn family_of(name: &str) -> &str {
    let suffixes = ["_total", "_bucket", "_count", "_sum"];
    suffixes.into_iter().find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name)
}
