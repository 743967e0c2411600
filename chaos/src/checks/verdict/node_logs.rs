//! Errors from the nodes' own logs, which an explanation quotes. No verdict depends on them.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::ops::Range;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::{Map, Value};
use stampede_chaos_history::{RunFacts, RunFolder};

use crate::Invariant;

/// Events that report a wrong ledger or history, which a node may notice long afterwards.
const DIAGNOSES: [&str; 5] =
    ["history_forked", "history_lost", "ledger_differs", "ledgers_disagree", "invariant_violated"];
/// Warnings that report damage.
const WARNINGS: [&str; 2] = ["repair_started", "derived_data_discarded"];
/// Fields that are not quoted after the message.
const OMITTED: [&str; 6] = ["timestamp", "level", "event", "message", "target", "next"];

pub(super) struct NodeError {
    pub(super) node: u16,
    /// Since the start of the run.
    pub(super) at_ms: f64,
    pub(super) text: String,
    is_diagnosis: bool,
}

/// Finds a logged error that may explain a violation of `check`. Prefers the first of the
/// `DIAGNOSES` since the start of `period_ms`, even after its end. Otherwise returns the first
/// relevant error within the period.
///
/// # Errors
/// A log exists, but cannot be read.
pub(super) fn first_error(
    folder: &RunFolder,
    facts: &RunFacts,
    period_ms: &Range<f64>,
    check: &str,
) -> io::Result<Option<NodeError>> {
    let is_related = |error: &NodeError| {
        period_ms.contains(&error.at_ms) || error.is_diagnosis && error.at_ms >= period_ms.start
    };
    let mut errors = Vec::new();
    for node in &facts.nodes {
        let log = match File::open(folder.nodes().join(format!("node-{node}/stderr.log"))) {
            // An external cluster keeps its own logs.
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => continue,
            opened => opened?,
        };
        for line in BufReader::new(log).split(b'\n') {
            errors.extend(parse(&line?, *node, facts.started_at_ms, check).filter(is_related));
        }
    }
    Ok(errors.into_iter().min_by(|one, other| {
        other.is_diagnosis.cmp(&one.is_diagnosis).then(one.at_ms.total_cmp(&other.at_ms))
    }))
}

/// Whether a node's `event` can explain a violation of the check with this id.
fn bears_on(event: &str, check: &str) -> bool {
    use Invariant::{
        AfterRestore, DiskFaults, Durability, Expiry, RaftSafety, Recovery, ReplicasAgree, Restore,
        SteadyState, UnknownsResolve,
    };
    let explained: &[Invariant] = match event {
        _ if DIAGNOSES.contains(&event) => return true,
        "export_not_recorded" => &[],
        "expiry_search_failed" => &[Expiry],
        "receipt_conflict" => &[AfterRestore],
        "cluster_halted" | "history_contradicted" => &[Restore, Recovery, UnknownsResolve],
        "fatal" | "wrong_disk" | "repair_restart" | "repair_started" | "derived_data_discarded" => {
            &[
                Durability,
                ReplicasAgree,
                RaftSafety,
                DiskFaults,
                Recovery,
                SteadyState,
                UnknownsResolve,
            ]
        }
        // Any other error can explain an outage, but not a wrong response.
        _ => &[Recovery, SteadyState, UnknownsResolve],
    };
    explained.iter().any(|invariant| invariant.id() == check)
}

/// Parses a log line. Returns `None` unless it is an error or a damage warning that can explain
/// `check`. A line that a kill cut short also gives `None`.
fn parse(line: &[u8], node: u16, started_at_ms: u64, check: &str) -> Option<NodeError> {
    let fields: Map<String, Value> = serde_json::from_slice(line).ok()?;
    // Lines from libraries have no `event`. They can be skipped, because the node logs its own
    // event for every library error that matters.
    let event = fields.get("event")?.as_str()?;
    if fields.get("level")?.as_str()? != "ERROR" && !WARNINGS.contains(&event) {
        return None;
    }
    if !bears_on(event, check) {
        return None;
    }
    let logged = humantime::parse_rfc3339(fields.get("timestamp")?.as_str()?).ok()?;
    let since_1970 = logged.duration_since(UNIX_EPOCH).ok()?;
    let since_start = since_1970.checked_sub(Duration::from_millis(started_at_ms))?;
    let details: Vec<String> = fields
        .iter()
        .filter(|(name, _)| !OMITTED.contains(&name.as_str()))
        .map(|(name, value)| format!("{} {value}", name.replace('_', " ")))
        .collect();
    let message = fields.get("message")?;
    let text = if details.is_empty() {
        message.to_string()
    } else {
        format!("{message} ({})", details.join(", "))
    };
    let at_ms = since_start.as_secs_f64() * 1_000.0;
    Some(NodeError { node, at_ms, text, is_diagnosis: DIAGNOSES.contains(&event) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_is_quoted_only_for_a_check_that_it_can_explain() {
        for (event, expected) in [
            ("export_not_recorded", [false, false, false]),
            ("disk_low", [false, false, true]),
            ("fatal", [true, false, true]),
            ("history_forked", [true, true, true]),
        ] {
            assert_eq!(
                ["V1", "V9", "V14"].map(|check| bears_on(event, check)),
                expected,
                "{event}"
            );
        }
    }
}
