//! Readers for the files in `cluster-config/monitoring/`.
//!
//! They parse only what the tests need and panic on any layout other than ours. promtool checks the
//! same files with its own parser.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::support::printed;

pub fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("cluster-config/monitoring")
}

pub fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns the sorted paths in `folder` that have this extension.
pub fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    paths.sort();
    assert!(!paths.is_empty(), "{} has no .{extension}", folder.display());
    paths
}

pub fn stem(path: &Path) -> String {
    path.file_stem().unwrap().to_str().unwrap().to_owned()
}

pub fn promtool(arguments: &[&str], files: &[PathBuf]) -> Output {
    // Fewer garbage collections: promtool's heap is small and short-lived.
    Command::new("promtool").env("GOGC", "400").args(arguments).args(files).output().unwrap()
}

/// Asserts that the command succeeded, and shows its output if it did not.
pub fn assert_success(output: &Output) {
    assert!(output.status.success(), "{}", printed(output));
}

/// A recording rule or an alert.
#[derive(Debug)]
pub struct Rule {
    pub name: String,
    pub is_alert: bool,
    /// Fields by key, including labels and annotations.
    pub fields: BTreeMap<String, String>,
}

impl Rule {
    pub fn field(&self, key: &str) -> &str {
        self.fields.get(key).unwrap_or_else(|| panic!("{} has no {key}", self.name))
    }
}

pub fn rules(file: &str) -> Vec<Rule> {
    let text = read(&folder().join(file));
    let mut rules: Vec<Rule> = Vec::new();
    // Key and indentation of the block scalar that is being read.
    let mut open: Option<(String, usize)> = None;
    for line in
        text.lines().filter(|line| !line.trim_start().starts_with('#') && !line.trim().is_empty())
    {
        let depth = line.len() - line.trim_start().len();
        if let Some((key, key_depth)) = &open {
            if depth > *key_depth {
                let value = rules.last_mut().unwrap().fields.get_mut(key).unwrap();
                value.push_str(line.trim());
                value.push(' ');
                continue;
            }
            open = None;
        }
        let Some((key, value)) = line.trim_start().trim_start_matches("- ").split_once(':') else {
            panic!("{file}: no key in {line:?}")
        };
        let value = value.trim().trim_matches('\'');
        match key {
            "alert" | "record" => {
                rules.push(Rule {
                    name: value.to_owned(),
                    is_alert: key == "alert",
                    fields: BTreeMap::new(),
                });
            }
            "groups" | "rules" | "name" => {}
            _ if value == "|" => {
                rules.last_mut().unwrap().fields.insert(key.to_owned(), String::new());
                open = Some((key.to_owned(), depth));
            }
            _ => drop(rules.last_mut().unwrap().fields.insert(key.to_owned(), value.to_owned())),
        }
    }
    assert!(!rules.is_empty(), "{file} has no rules");
    rules
}

pub fn groups(file: &str) -> Vec<String> {
    read(&folder().join(file))
        .lines()
        .filter_map(|line| line.strip_prefix("  - name: ").map(ToOwned::to_owned))
        .collect()
}

/// A row of `metrics.md`.
#[derive(Debug)]
pub struct Documented {
    pub kind: String,
    pub is_ledger: bool,
}

/// Returns the nodes' and the sealers' metrics by name: counters with `_total`, histograms without
/// a suffix.
pub fn documented() -> BTreeMap<String, Documented> {
    let text = ["metrics.md", "sealer-metrics.md"].map(|file| read(&folder().join(file))).concat();
    let rows = text.lines().filter_map(|line| line.strip_prefix("| `"));
    let metrics = rows.map(|row| {
        let (name, rest) = row.split_once('`').unwrap();
        let columns: Vec<&str> =
            rest.trim_start_matches(" |").split(" | ").map(str::trim).collect();
        let [kind, _unit, scope, ..] = columns[..] else {
            panic!("a row of metrics.md has too few columns: {row}")
        };
        (name.to_owned(), Documented { kind: kind.to_owned(), is_ledger: scope == "R" })
    });
    let metrics: BTreeMap<_, _> = metrics.collect();
    assert!(metrics.len() > 50, "metrics.md has {} metrics", metrics.len());
    metrics
}

/// Returns the metric that a series belongs to, ignoring the suffix of a histogram series.
pub fn metric_of<'a>(
    documented: &'a BTreeMap<String, Documented>,
    series: &str,
) -> Option<&'a Documented> {
    documented.get(series).filter(|metric| metric.kind != "histogram").or_else(|| {
        let suffixes = ["_bucket", "_sum", "_count"];
        let name = suffixes.iter().find_map(|suffix| series.strip_suffix(suffix))?;
        documented.get(name).filter(|metric| metric.kind == "histogram")
    })
}
