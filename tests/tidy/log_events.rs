//! Log events: every log line has an event name, and the reference lists exactly those names.

use std::collections::BTreeSet;

use super::source::{assert_clean, files_under, read, without_tests};

/// Returns the event of each logging call, or for a call without one its first line.
fn logged_events(text: &str) -> Vec<String> {
    let levels =
        ["error", "warn", "info", "debug", "trace"].map(|level| format!("tracing::{level}!("));
    let begins = levels
        .iter()
        .flat_map(|begin| text.match_indices(begin).map(|(at, begin)| &text[at + begin.len()..]));
    let event = |rest: &str| match rest.trim_start().strip_prefix("event = \"") {
        Some(named) => named.split('"').next().unwrap_or_default().to_owned(),
        None => format!("no event: {}", rest.trim_start().lines().next().unwrap_or_default()),
    };
    begins.map(event).collect()
}

#[test]
fn log_reference_lists_every_event() {
    let sources = files_under(&["src"], "rs").into_iter().map(|path| without_tests(&read(&path)));
    let logged: BTreeSet<String> = sources.flat_map(|text| logged_events(&text)).collect();
    let listed = read("cluster-config/monitoring/log.md");
    let listed: BTreeSet<String> = listed
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split_once('`'))
        .map(|(event, _)| event.to_owned())
        .collect();
    let missing = logged.difference(&listed).map(|event| format!("log.md does not have {event}"));
    let gone =
        listed.difference(&logged).map(|event| format!("nothing logs {event}, which log.md has"));
    assert_clean(&missing.chain(gone).collect::<Vec<_>>());
}
