//! Parser of the Prometheus text format, for the counts that the tool reads from nodes.

use std::str::FromStr;

/// One line of a metrics page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sample<'a, T = u64> {
    pub name: &'a str,
    /// The text between the braces.
    labels: &'a str,
    pub value: T,
}

impl<'a, T> Sample<'a, T> {
    /// The value of a label, with its escape sequences as written.
    pub fn label(&self, wanted: &str) -> Option<&'a str> {
        let mut rest = self.labels;
        loop {
            let (name, quoted) = rest.split_once("=\"")?;
            let mut is_escaped = false;
            let (value, after) = quoted.split_once(|c| {
                let is_end = c == '"' && !is_escaped;
                is_escaped = c == '\\' && !is_escaped;
                is_end
            })?;
            if name == wanted {
                return Some(value);
            }
            rest = after.strip_prefix(',')?;
        }
    }
}

/// The samples of a page whose values are whole numbers. Other lines are skipped.
pub fn samples(page: &str) -> impl Iterator<Item = Sample<'_>> {
    samples_as(page)
}

/// The samples of a page whose values parse as `T`.
pub fn samples_as<T: FromStr>(page: &str) -> impl Iterator<Item = Sample<'_, T>> {
    page.lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
        let (series, value) = line.rsplit_once(' ')?;
        let (name, labels) =
            series.strip_suffix('}').and_then(|open| open.split_once('{')).unwrap_or((series, ""));
        Some(Sample { name, labels, value: value.parse().ok()? })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_fractions_are_skipped() {
        let page =
            "# HELP up Always 1\nup 1\ntook_seconds_sum 0.5\n\ncalls_total{code=\"OK\"} 7\n# EOF\n";
        let found: Vec<_> =
            samples(page).map(|sample| (sample.name, sample.label("code"), sample.value)).collect();
        assert_eq!(found, [("up", None, 1), ("calls_total", Some("OK"), 7)]);
    }

    #[test]
    fn label_is_found_by_its_whole_name_whatever_the_values_hold() {
        let sample = samples(r#"calls_total{grpc_code="a, b}",note="\",code=\"\\",code="OK"} 1"#)
            .next()
            .unwrap();
        let labels = ["grpc_code", "note", "code", "other"].map(|name| sample.label(name));
        assert_eq!(labels, [Some("a, b}"), Some(r#"\",code=\"\\"#), Some("OK"), None]);
    }
}
