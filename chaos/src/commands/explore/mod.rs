//! The `explore` command: swarm testing on real processes.
//!
//! `generator` turns each seed into an ordinary scenario, which runs like any other. A run that
//! holds adds its `rare_paths` to the `summary`, and its folder is removed. Any other run keeps its
//! whole folder, and a violation is shrunk.
//!
//! Progress goes to standard error, so that standard output has only the summary.

mod busy_machine;
mod draft;
mod faults;
mod generator;
mod lasting;
mod rare_paths;
mod summary;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::Context;
use stampede_chaos_checks::verdict::{Exit, FailOn, Verdict};
use stampede_chaos_cluster::Binaries;
use stampede_chaos_history::RunFolder;
use stampede_chaos_run::drill::drill;
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_run::outcome::RunResult;
use stampede_chaos_run::{default_folder, wall_clock};
use stampede_chaos_scenario::{FaultKind, Scenario};
use stampede_chaos_util::say_aside;

use crate::doctor::Host;
use crate::runs::{Format, PastRun};
use crate::shrink::{self, FailedRun};
use crate::{limits, quiet};
use generator::Generator;
pub use summary::Summary;
use summary::{Run, Stop};

/// Only safety violations fail a run, because no bound on recovery time or latency fits every
/// combination of faults. An outage is such a violation.
const GATE: FailOn = FailOn::Safety;

pub struct Options {
    pub binaries: Binaries,
    /// `None` for a new seed.
    pub first_seed: Option<u64>,
    /// Maximum number of seeds to run. The first one always runs.
    pub seeds: Option<u64>,
    /// No further seed starts after this time.
    pub time_max: Option<Duration>,
    pub shrinks: bool,
    /// The folder for the runs and the summary.
    pub out: PathBuf,
}

/// Runs one seed after another, and keeps the summary's file up to date.
///
/// # Errors
/// The folder for the runs cannot be created. Later errors are part of the summary.
pub fn explore(
    options: &Options,
    interrupt: &Interrupt,
    revision: &str,
) -> anyhow::Result<Summary> {
    let start = Instant::now();
    fs::create_dir_all(&options.out)
        .with_context(|| format!("creating {}", options.out.display()))?;
    let first_seed = options.first_seed.unwrap_or_else(new_seed);
    let host = Host::probe(&options.binaries.node);
    for name in host.missing() {
        say_aside!("left out: {name}, which this machine lacks; see `stampede-chaos doctor`");
    }
    let generator = Generator::new(host)?;
    let file = with_suffix(&new_folder(options, first_seed), ".json");
    say_aside!("exploring from seed {first_seed}; the summary is kept in {}", file.display());

    let mut explorer = Explorer {
        options,
        interrupt,
        revision,
        summary: Summary::new(first_seed),
        shrunk: BTreeSet::new(),
    };
    loop {
        let outcome = explorer.run_next(&generator);
        explorer.stop_on_error(outcome);
        explorer.summary.elapsed_s = start.elapsed().as_secs();
        let saved = fs::write(&file, explorer.summary.render(Format::Json));
        explorer.stop_on_error(saved.with_context(|| format!("writing {}", file.display())));

        let runs = explorer.summary.runs.len() as u64;
        let has_all_seeds = options.seeds.is_some_and(|seeds| runs >= seeds);
        let is_out_of_time = options.time_max.is_some_and(|time| start.elapsed() >= time);
        if has_all_seeds || is_out_of_time || explorer.summary.stopped.is_some() {
            return Ok(explorer.summary);
        }
    }
}

struct Explorer<'a> {
    options: &'a Options,
    interrupt: &'a Interrupt,
    revision: &'a str,
    summary: Summary,
    /// The violations of each run that was shrunk. The same set is not shrunk again, so that a
    /// frequent bug does not use up the time.
    shrunk: BTreeSet<BTreeSet<String>>,
}

impl Explorer<'_> {
    fn run_next(&mut self, generator: &Generator) -> anyhow::Result<()> {
        let seed = self.summary.next_seed;
        let mut draft = generator.draw(seed);
        busy_machine::adapt(&mut draft, busy_machine::current_slowdown()?);
        let nodes = draft.scenario.cluster.nodes;
        let faults: Vec<_> = draft.scenario.faults.kinds().map(FaultKind::name).collect();
        say_aside!(
            "seed {seed}: {nodes} nodes; {}; {}",
            draft.features.join(" "),
            faults.join(" ")
        );

        let start = Instant::now();
        let folder = new_folder(self.options, seed);
        let file = folder.join("scenario.toml");
        let again = self.options.binaries.run_command(file.display(), seed) + GATE.flag();
        let result = self
            .drill(&draft.scenario, seed, &folder, &again)
            .unwrap_or_else(|error| RunResult::of_failure(&error));
        if result.exit == Exit::Interrupted {
            self.stop(result.exit, "interrupted".to_owned());
            return Ok(());
        }

        let is_kept = result.exit != Exit::Held;
        let line = if is_kept { result.summary() } else { describe_held(&result) };
        say_aside!("  {line} ({} s)", start.elapsed().as_secs());
        self.summary.next_seed = seed.wrapping_add(1);
        self.summary.runs.push(Run {
            seed,
            nodes,
            features: draft.features,
            faults,
            exit: result.exit,
            result: line,
            violated: result.violated.clone(),
            folder: is_kept.then(|| folder.display().to_string()),
            again: is_kept.then_some(again),
            smallest: None,
        });
        self.summary.stopped = self.summary.reason_to_stop();
        self.follow_up(&folder, &result)
    }

    /// Removes the folder of a run that held, or shrinks a run that violated an invariant. If the
    /// run left something behind, the exploration stops, because leftovers would invalidate later
    /// runs.
    fn follow_up(&mut self, folder: &Path, result: &RunResult) -> anyhow::Result<()> {
        if result.has_leftovers() {
            let reason =
                "clean-up left something behind; run `stampede-chaos heal` on the last run";
            self.stop(Exit::Residue, reason.to_owned());
            return Ok(());
        }
        let Some(verdict) = &result.verdict else { return Ok(()) };
        if result.exit == Exit::Held {
            self.count_and_remove(folder, verdict)?;
        } else if result.exit == Exit::Violated && self.options.shrinks {
            self.shrink_last(folder).with_context(|| format!("shrinking {}", folder.display()))?;
        }
        Ok(())
    }

    fn drill(
        &self,
        scenario: &Scenario,
        seed: u64,
        folder: &Path,
        command: &str,
    ) -> anyhow::Result<RunResult> {
        let binaries = &self.options.binaries;
        let options =
            quiet::generated_options(scenario, folder, seed, binaries, command.to_owned())?;
        let (_, result) = drill(None, GATE, &options, self.interrupt, self.revision)?;
        Ok(result)
    }

    /// Adds a run to the coverage, and removes its folder. Call this only for a run that held: any
    /// other run may have reached paths without checking them.
    fn count_and_remove(&mut self, folder: &Path, verdict: &Verdict) -> anyhow::Result<()> {
        let paths = rare_paths::count(&RunFolder::open(folder)?, verdict)
            .with_context(|| format!("counting the rare paths of {}", folder.display()))?;
        self.summary.add_coverage(&paths, &verdict.faults);
        fs::remove_dir_all(folder).with_context(|| format!("removing {}", folder.display()))
    }

    fn shrink_last(&mut self, folder: &Path) -> anyhow::Result<()> {
        let past = PastRun::read(RunFolder::open(folder)?)?;
        let failed = FailedRun::read_failing_on(GATE, &past)?;
        if self.shrunk.contains(&failed.to_reproduce()) {
            say_aside!("  not shrunk, because an earlier run violated the same invariants");
            return Ok(());
        }
        let out = with_suffix(folder, "-shrink");
        let smallest = out.join(shrink::FILE);
        let options = shrink::Options {
            binaries: self.options.binaries.clone(),
            repeats: shrink::REPEATS,
            runs_max: shrink::RUNS,
            time_max: limits::SHRINK_TIME_MAX,
            out: Some(out),
        };
        let print: shrink::Print = |line| say_aside!("  {line}");
        let exit = shrink::shrink(print, &failed, &options, self.interrupt, self.revision)?;
        // Count these violations as shrunk only if the shrink reproduced them. Otherwise a later
        // seed gets another try, and may provoke them more reliably.
        if smallest.is_file() {
            self.shrunk.insert(failed.to_reproduce());
        }
        if let Some(run) = self.summary.runs.last_mut() {
            run.smallest = smallest.is_file().then(|| smallest.display().to_string());
        }
        if matches!(exit, Exit::Interrupted | Exit::Residue) {
            self.stop(exit, format!("while shrinking: {}", exit.meaning()));
        }
        Ok(())
    }

    fn stop(&mut self, exit: Exit, reason: String) {
        self.summary.stopped = Some(Stop { exit, reason });
    }

    /// Ends the exploration on an error. The error goes into the summary, so that the results so
    /// far are not lost.
    fn stop_on_error(&mut self, outcome: anyhow::Result<()>) {
        if let Err(error) = outcome {
            say_aside!("error: {error:#}");
            self.stop(Exit::ToolFailed, format!("{error:#}"));
        }
    }
}

/// Mentions an outage that the machine may have caused, because the seed deserves another run.
fn describe_held(result: &RunResult) -> String {
    match result.verdict.as_ref().and_then(|verdict| verdict.possible_outage()) {
        Some(outage) => format!("safety held; {outage}"),
        None => "safety held".to_owned(),
    }
}

/// Picks a first seed from the time and the process id, so that even explorers that start together
/// get different seeds.
fn new_seed() -> u64 {
    let now = wall_clock().duration_since(UNIX_EPOCH).unwrap_or_default();
    let hash = blake3::hash(format!("{} {}", now.as_nanos(), std::process::id()).as_bytes());
    let bytes = hash.as_bytes().first_chunk::<4>().expect("a hash has 32 bytes");
    u32::from_le_bytes(*bytes).into()
}

/// `<out>/<time>-explore-<seed>`, where `list`, `show` and `heal` find it like any other run.
fn new_folder(options: &Options, seed: u64) -> PathBuf {
    let usual = default_folder("explore", seed, wall_clock());
    options.out.join(usual.file_name().unwrap_or_default())
}

/// Appends `suffix` to the path. `with_extension` would cut the name at the dot in its timestamp.
fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
