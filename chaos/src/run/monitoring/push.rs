//! The result of a run as metrics in a Pushgateway, for drills that nobody watches.

use std::time::{Duration, UNIX_EPOCH};

use stampede_chaos_checks::liveness::run_stats::RunStats;
use stampede_chaos_checks::verdict::{Exit, Verdict};
use stampede_chaos_util::stats::float;

use super::Endpoint;
use crate::wall_clock;

/// Replaces the metrics of the last run of this scenario on this cluster.
///
/// # Errors
/// The Pushgateway cannot be reached, or rejects them.
pub async fn push_result(
    to: &Endpoint,
    (cluster, scenario): (&str, &str),
    exit: Exit,
    findings: usize,
    took: Duration,
    verdict: Option<&Verdict>,
) -> anyhow::Result<()> {
    let now_s = wall_clock().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let mut page = String::new();
    for (name, help, value) in [
        ("exit_code", "Exit code of the last drill; 0 if it held", u64::from(exit as u8)),
        ("findings", "Checks that the last drill violated or missed", findings as u64),
        ("duration_seconds", "Duration of the last drill", took.as_secs()),
        ("timestamp_seconds", "Time at which the last drill ended", now_s),
    ] {
        page += &gauge(name, help, float(value));
    }
    page.extend(verdict.and_then(|verdict| verdict.stats.as_ref()).map(timing_gauges));
    if let Some(capacity) = verdict.and_then(|verdict| verdict.capacity.as_ref()) {
        let help = "Highest rate of purchases that met the goal";
        page += &gauge("capacity_per_second", help, capacity.per_s.into());
    }
    let url =
        to.url(&["metrics", "job", "stampede-drill", "cluster", cluster, "scenario", scenario]);
    to.send(to.client()?.put(url).header("content-type", "text/plain; version=0.0.4").body(page))
        .await
        .map(drop)
}

/// A time that was not measured has no gauge, because zero would read as a good result.
fn timing_gauges(stats: &RunStats) -> String {
    let mut page = String::new();
    for (name, help, took_ms) in [
        ("longest_pause_seconds", "Longest pause in service", stats.longest_pause_ms()),
        ("slowest_restart_seconds", "Slowest restart of a node", stats.slowest_restart_ms()),
    ] {
        page.extend(took_ms.map(|took_ms| gauge(name, help, took_ms / 1_000.0)));
    }
    page
}

fn gauge(name: &str, help: &str, value: f64) -> String {
    let name = format!("stampede_drill_result_{name}");
    format!("# HELP {name} {help}\n# TYPE {name} gauge\n{name} {value}\n")
}

#[cfg(test)]
mod tests {
    use stampede_chaos_checks::liveness::run_stats::WritePause;

    use super::*;

    #[test]
    fn only_measured_times_have_gauges() {
        let pause = WritePause {
            at_ms: 1.0,
            took_ms: 3_250.0,
            resumed: true,
            faults: Vec::new(),
            fault_names: None,
        };
        let stats = RunStats {
            orders_in_traffic: 1,
            longest_pause: Some(pause),
            slowest_restart: None,
            surge: None,
            outside_surge: None,
        };
        let page = timing_gauges(&stats);
        let samples: Vec<&str> = page.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(samples, ["stampede_drill_result_longest_pause_seconds 3.25"]);
    }
}
