//! The result of a run as metrics in a Pushgateway, for drills that nobody watches.

use std::fmt::Write as _;
use std::time::{Duration, UNIX_EPOCH};

use stampede_chaos_checks::verdict::Exit;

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
) -> anyhow::Result<()> {
    let now_s = wall_clock().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let mut page = String::new();
    for (name, help, value) in [
        ("exit_code", "Exit code of the last drill; 0 if it held", u64::from(exit as u8)),
        ("findings", "Checks that the last drill violated or missed", findings as u64),
        ("duration_seconds", "Duration of the last drill", took.as_secs()),
        ("timestamp_seconds", "Time at which the last drill ended", now_s),
    ] {
        let name = format!("stampede_drill_result_{name}");
        writeln!(page, "# HELP {name} {help}\n# TYPE {name} gauge\n{name} {value}")?;
    }
    let url =
        to.url(&["metrics", "job", "stampede-drill", "cluster", cluster, "scenario", scenario]);
    to.send(to.client()?.put(url).header("content-type", "text/plain; version=0.0.4").body(page))
        .await
        .map(drop)
}
