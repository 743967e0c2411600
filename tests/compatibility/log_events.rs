//! Log events, and the keys that every log line has.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::harness::Cluster;
use crate::support::contract::{self, Facts};
use crate::support::json;

/// Most events need a failure to appear, so their names are read from the source.
fn event_names(path: &Path) -> Facts {
    if path.is_dir() {
        return fs::read_dir(path)
            .unwrap()
            .flat_map(|entry| event_names(&entry.unwrap().path()))
            .collect();
    }
    let source = fs::read_to_string(path).unwrap_or_default();
    let without_tests = source.split("#[cfg(test)]\nmod ").next().unwrap();
    let calls = without_tests
        .split("!(")
        .filter_map(|arguments| arguments.trim_start().strip_prefix("event = \""));
    calls.map(|rest| rest.split('"').next().unwrap().to_owned()).collect()
}

#[test]
fn released_events_are_still_logged() {
    contract::check(
        "log-events.txt",
        &event_names(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src")),
    );
}

#[test]
fn a_log_line_keeps_its_keys() {
    let mut cluster = Cluster::new(1);
    cluster.start(1);
    cluster.until_started(1);
    let log = cluster.log(1);
    let mut lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let line = lines.find(|line| line["event"] == "node_starting").unwrap_or_default();
    json::check_keys("log-keys.txt", &json::keys("node_starting", &line));
}
