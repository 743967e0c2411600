//! Entry point of the checker: runs all its steps on a run's folder.

use std::io;
use std::path::Path;
use std::time::Instant;

use stampede_chaos_history::balancer::BalancerLog;
use stampede_chaos_history::capacity::Capacity;
use stampede_chaos_history::{RestoreFacts, RunFolder};
use stampede_chaos_model::serial_code::SerialCodes;

use crate::evidence::{Evidence, Exports, Parts, Scratch, join};
use crate::ledger::restore::OldCluster;
use crate::liveness::alerts::AlertHistory;
use crate::liveness::timeline::{self, Acknowledged};
use crate::pipeline::{Cluster, check_cluster, check_run, check_shard};
use crate::replay::PortalModel;
use crate::verdict::{CheckDurations, Ruling, Verdict};
use crate::{Findings, Replay, ShardResults};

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
    let (mut cluster, findings, durations) =
        check(folder, (evidence, parts), &scratch, &events, lap)?;
    let results = check_run(folder, &mut cluster, old, findings)?;
    let mut verdict = Verdict::of(&cluster, results, durations);

    let Cluster { evidence, writes, .. } = cluster;
    let stopped_by = evidence.facts.stopped_by.as_ref();
    verdict.notes.extend(stopped_by.map(|reason| format!("the run was stopped: {reason}")));
    if evidence.history_is_cut {
        let torn = [AlertHistory::read(folder).err(), BalancerLog::read(folder).err()];
        for cause in torn.into_iter().flatten() {
            verdict.notes.push(format!("a file of the stopped run was not checked: {cause}"));
        }
    }
    verdict.allow_for_slowdown(folder);
    if let Some(capacity) = evidence.unless_torn(Capacity::read(folder))? {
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

/// Runs the replay and the checks of one cluster. `lap` must have been started before the evidence
/// was read, so that it measures the reading too.
fn check(
    folder: &RunFolder,
    (mut evidence, mut parts): (Evidence, Parts),
    scratch: &Scratch,
    events: &Path,
    mut lap: Lap,
) -> io::Result<(Cluster, Findings, CheckDurations)> {
    let codes = SerialCodes::from_hex(&evidence.facts.serial_key).ok_or_else(|| {
        io::Error::new(
            io::ErrorKind::InvalidData,
            "run.json: serial_key is not 64 hexadecimal digits",
        )
    })?;
    let has_portals = !evidence.facts.required_portals.is_empty();
    let portals = has_portals.then(|| PortalModel::for_run(folder));
    let reading = lap.ms();
    let replay = Replay::run(&evidence, &mut parts, &codes, scratch, events, portals)?;
    let sorted = parts.into_shards(&mut evidence)?;
    let replaying = lap.ms();
    let (shards, summaries) = ShardResults::check(&evidence, &sorted, &codes, check_shard)?;
    evidence.moments = summaries;
    if let Some(loss) = &evidence.loss {
        loss.count_as_served(&mut evidence.moments);
    }
    let shards_ms = lap.ms();
    let writes = timeline::acknowledged_writes(&evidence);
    let mut cluster = Cluster { evidence, replay, writes, shards };
    // Deleting gigabytes of scratch files takes as long as these checks, so do both in parallel.
    let (findings, ()) = join(|| check_cluster(&mut cluster), || drop(sorted));
    let durations = CheckDurations { reading, replaying, lots: shards_ms, whole: lap.ms() };
    Ok((cluster, findings, durations))
}

fn check_old_cluster(folder: &RunFolder, restore: &RestoreFacts) -> io::Result<OldCluster> {
    let scratch = Scratch::create(folder.scratch())?;
    let read = Evidence::read_old_cluster(folder, &scratch, restore)?;
    let (cluster, findings, _) = check(folder, read, &scratch, &folder.old_events(), Lap::start())?;
    Ok(OldCluster { findings, hole: cluster.evidence.log.hole, portals: cluster.replay.portals })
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
