//! Entry point of the checker: runs all its steps on a run's folder.

use std::io;
use std::path::Path;
use std::time::Instant;

use stampede_chaos_history::balancer::BalancerLog;
use stampede_chaos_history::capacity::Capacity;
use stampede_chaos_history::{RestoreFacts, RunFolder};
use stampede_chaos_model::serial_code::SerialCodes;

use crate::evidence::{Evidence, Exports, Parts, Scratch, join};
use crate::ledger::restore::{self, OldCluster};
use crate::ledger::{payouts, recovery, serials};
use crate::liveness::alerts::AlertHistory;
use crate::liveness::balancer::check_balancer;
use crate::liveness::fault_times::fault_times;
use crate::liveness::timeline::{self, Acknowledged};
use crate::verdict::{CheckDurations, Ruling, Verdict};
use crate::{Finding, Replay, ShardResults, check_all, documents, final_state, portals};

/// Adds the run's notes to a verdict, and writes its reports.
pub type WriteReports = fn(&RunFolder, &Evidence, &[Acknowledged], &mut Verdict) -> io::Result<()>;

/// Checks a run. `write_reports` only borrows the evidence. Dev builds do not optimise the report
/// crate, so dropping millions of values there would be slow.
///
/// # Errors
/// A file cannot be read at all, or the report of a run without a violation cannot be written.
pub fn check_folder(folder: &RunFolder, write_reports: WriteReports) -> io::Result<Verdict> {
    let lap = Lap::start();
    let old = RestoreFacts::read(folder)?
        .map(|restore| check_old_cluster(folder, &restore))
        .transpose()?;
    let scratch = Scratch::create(folder.scratch())?;
    let (evidence, parts) = Evidence::read(folder, &scratch)?;
    let events = Exports::find(folder, &evidence).events;
    let Checked { evidence, replay, writes, shard_results, mut findings, durations } =
        check((evidence, parts), &scratch, &events, lap)?;
    if let (Some(old), Some(loss)) = (&old, &evidence.loss) {
        restore::combine(&mut findings, old, loss.kept_through());
    }
    if evidence.history_is_cut && folder.old_log().exists() {
        serials::check_whole_history(folder, &mut findings);
    }
    final_state::check_final_state(folder, &evidence, &mut findings);
    check_balancer(folder, &evidence, &mut findings)?;
    findings.extend(recovery::clients_lose_nothing_twice(folder, &evidence));
    let (paid_once, refunds) = payouts::refunds_are_paid_once(folder, &evidence).unzip();
    findings.extend(paid_once);
    let (stamped_once, documents) =
        documents::documents_are_stamped_once(folder, &evidence).unzip();
    findings.extend(stamped_once);
    let portals = portals::check_portals(folder, &evidence, &mut findings);
    let alerts = evidence.unless_torn(AlertHistory::read(folder))?;
    findings
        .extend(alerts.as_ref().and_then(|alerts| alerts.check(&fault_times(&evidence, &writes))));
    let capacity = evidence.unless_torn(Capacity::read(folder))?;
    let mut verdict = Verdict::of(&evidence, &replay, &writes, shard_results, findings, durations);
    verdict.refunds = refunds.flatten();
    verdict.documents = documents.flatten();
    verdict.portals = portals;
    verdict.alerts = alerts.map(|alerts| alerts.spans);

    let stopped_by = evidence.facts.stopped_by.as_ref();
    verdict.notes.extend(stopped_by.map(|reason| format!("the run was stopped: {reason}")));
    if evidence.history_is_cut {
        let torn = [AlertHistory::read(folder).err(), BalancerLog::read(folder).err()];
        for cause in torn.into_iter().flatten() {
            verdict.notes.push(format!("a file of the stopped run was not checked: {cause}"));
        }
    }
    verdict.allow_for_slowdown(folder);
    if let Some(capacity) = capacity {
        verdict.add_capacity(capacity);
    }
    if stopped_by.is_some() {
        verdict.drop_doubts_due_to_stop();
    }
    if evidence.history_is_cut || stopped_by.is_some() {
        verdict.mark_unfinished();
    }
    verdict.explain(folder, &evidence);
    if let Err(cause) = write_reports(folder, &evidence, &writes, &mut verdict) {
        if verdict.safety != Some(Ruling::Violated) {
            return Err(cause);
        }
        verdict.notes.push(format!("the reports could not be written: {cause}"));
    }
    Ok(verdict)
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

/// Runs the replay and the checks. `lap` must have been started before the evidence was read, so
/// that it measures the reading too.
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
    // Deleting gigabytes of scratch files takes as long as these checks, so do both in parallel.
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
