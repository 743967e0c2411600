//! Entry point of the checker. It needs only a run's folder, so a newer version can check an old
//! run.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::Instant;

use crate::checks::evidence::{Citations, Evidence, Parts, Scratch, join};
use crate::checks::ledger::restore::{self, OldCluster};
use crate::checks::ledger::{payouts, recovery};
use crate::checks::liveness::alerts::AlertHistory;
use crate::checks::liveness::fault_times::fault_times;
use crate::checks::liveness::timeline::{self, Acknowledged};
use crate::checks::replication::corruption;
use crate::checks::verdict::{CheckDurations, Verdict};
use crate::checks::{Finding, Replay, ShardResults, check_all, documents, portals};
use crate::history::{RestoreFacts, RunFolder};
use crate::model::serial_code::SerialCodes;
use crate::report;

/// Reads and checks a run, and writes `verdict.json`, `junit.xml` and `report.html`.
///
/// # Errors
/// `run.json` or another file cannot be read at all, or a report cannot be written. That is a
/// failure of the tool, not a verdict. Missing or truncated evidence is not an error: it makes the
/// verdict inconclusive.
pub fn recheck(folder: &RunFolder) -> io::Result<Verdict> {
    panic_to_error(|| check_folder(folder))
}

/// Turns a panic of the checker into a failure of the tool.
fn panic_to_error<T>(checking: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    // This is unwind safe: only the folder's files are shared, and the next check reads them again.
    catch_unwind(AssertUnwindSafe(checking)).unwrap_or_else(|cause| {
        let text = cause
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| cause.downcast_ref::<&str>().copied());
        Err(io::Error::other(format!("the checker panicked: {}", text.unwrap_or("no message"))))
    })
}

/// The results of all checks on one body of evidence.
struct Checked {
    evidence: Evidence,
    replay: Replay,
    writes: Vec<Acknowledged>,
    shard_results: ShardResults,
    findings: Vec<Finding>,
    durations: CheckDurations,
}

/// `lap` has been running since the reading began.
fn check(
    (mut evidence, mut parts): (Evidence, Parts),
    scratch: &Scratch,
    events: &Path,
    mut lap: Lap,
) -> io::Result<Checked> {
    let codes = SerialCodes::from_hex(&evidence.facts.serial_key).ok_or_else(|| {
        io::Error::new(
            io::ErrorKind::InvalidData,
            "run.json: serial_key is not 64 hexadecimal digits",
        )
    })?;
    let reading = lap.ms();
    let (replay, watched) = Replay::run(&evidence, &mut parts, &codes, scratch, events)?;
    let sorted = parts.into_shards(&mut evidence)?;
    let replaying = lap.ms();
    let (mut shard_results, summaries) = ShardResults::check(&evidence, &sorted, &codes)?;
    evidence.moments = summaries;
    if let Some(loss) = &evidence.loss {
        loss.count_as_served(&mut evidence.moments);
    }
    let shards_ms = lap.ms();
    let writes = timeline::acknowledged_writes(&evidence);
    // Deleting gigabytes of scratch files takes as long as these checks.
    let (findings, ()) = join(
        || check_all(&evidence, &replay, watched, &writes, &mut shard_results),
        || drop(sorted),
    );
    let durations = CheckDurations { reading, replaying, lots: shards_ms, whole: lap.ms() };
    Ok(Checked { evidence, replay, writes, shard_results, findings, durations })
}

fn check_old_cluster(folder: &RunFolder, restore: &RestoreFacts) -> io::Result<OldCluster> {
    let scratch = Scratch::create(folder.scratch())?;
    let read = Evidence::read_old_cluster(folder, &scratch, restore)?;
    let Checked { evidence, findings, .. } =
        check(read, &scratch, &folder.old_events(), Lap::start())?;
    Ok(OldCluster { findings, hole: evidence.log.hole })
}

fn check_folder(folder: &RunFolder) -> io::Result<Verdict> {
    let lap = Lap::start();
    let old = RestoreFacts::read(folder)?
        .map(|restore| check_old_cluster(folder, &restore))
        .transpose()?;
    let scratch = Scratch::create(folder.scratch())?;
    let Checked { evidence, replay, writes, shard_results, mut findings, durations } =
        check(Evidence::read(folder, &scratch)?, &scratch, &folder.events(), lap)?;
    if let (Some(old), Some(loss)) = (&old, &evidence.loss) {
        restore::combine(&mut findings, old, loss.kept_through());
    }
    findings.extend(recovery::clients_lose_nothing_twice(folder, &evidence));
    let (paid_once, refunds) = payouts::refunds_are_paid_once(folder, &evidence).unzip();
    findings.extend(paid_once);
    let (stamped_once, documents) =
        documents::documents_are_stamped_once(folder, &evidence).unzip();
    findings.extend(stamped_once);
    let portals = portals::check_portals(folder, &evidence, &mut findings);
    let alerts = AlertHistory::read(folder)?;
    findings
        .extend(alerts.as_ref().and_then(|alerts| alerts.check(&fault_times(&evidence, &writes))));
    let mut verdict = Verdict::of(&evidence, &replay, &writes, shard_results, findings, durations);
    verdict.refunds = refunds.flatten();
    verdict.documents = documents.flatten();
    verdict.portals = portals;
    verdict.alerts = alerts.map(|alerts| alerts.spans);
    if let Some(guard) = &evidence.facts.stopped_by {
        let mut finding = corruption::proved_by_exits(&evidence);
        finding.mark_inconclusive(format!(
            "nothing else was checked because a guard stopped the run: {guard}"
        ));
        verdict.rest_on(finding);
    }
    std::fs::write(
        folder.verdict(),
        serde_json::to_string_pretty(&verdict).map_err(io::Error::other)?,
    )?;
    std::fs::write(folder.junit(), report::junit::render(&verdict)?)?;
    let pointed = Citations::read(folder, &evidence.log, &verdict.findings())?;
    std::fs::write(folder.report(), report::page::render(&evidence, &writes, &pointed, &verdict))?;
    Ok(verdict)
}

/// A stopwatch that measures the time since its last reading.
struct Lap(Instant);

impl Lap {
    fn start() -> Self {
        Self(Instant::now())
    }

    fn ms(&mut self) -> u64 {
        let since = std::mem::replace(&mut self.0, Instant::now());
        u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checker_panic_is_a_tool_failure() {
        let error = panic_to_error::<()>(|| panic!("overflow")).unwrap_err();
        assert!(error.to_string().contains("overflow"), "{error}");
    }
}
