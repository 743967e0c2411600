//! The `suite` command: runs scenarios with several seeds each, as the gate for a release.
//!
//! Runs are concurrent unless their scenario needs the whole machine ([`Scenario::alone`]). Each
//! has its own folder, undo journal, watchdog, ports, disks and namespaces, and scans only for its
//! own leftovers. They share nothing but the machine's capacity.

use std::collections::BTreeSet;
use std::ops::Range;
use std::thread;
use std::time::Instant;

use parking_lot::Mutex;
use stampede_chaos_checks::verdict::{Exit, FailOn, Objectives};
use stampede_chaos_cluster::{Binaries, remove_data};
use stampede_chaos_report::summary::Summary;
use stampede_chaos_run::drill::drill;
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_run::outcome::RunResult;
use stampede_chaos_scenario::{BUILT_IN, Scenario};
use stampede_chaos_util::say;

use crate::{doctor, limits, quiet};

pub struct Options {
    pub binaries: Binaries,
    /// Number of seeds for each scenario, starting at `first_seed`.
    pub seeds: u64,
    pub first_seed: u64,
    /// Names or files. Empty for all built-in scenarios without a bulk load.
    pub scenarios: Vec<String>,
    /// Concurrent runs.
    pub jobs: u16,
}

impl Options {
    fn seeds(&self) -> Range<u64> {
        self.first_seed..self.first_seed.saturating_add(self.seeds)
    }
}

/// One job for every two cores. Three nodes and the tool use two thirds of two cores, so a second
/// drill on them can make V14 fail.
#[must_use]
pub fn default_jobs() -> u16 {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    u16::try_from(cores / 2).unwrap_or(limits::JOBS_MAX).clamp(1, limits::JOBS_MAX)
}

/// A scenario with a seed.
struct Planned<'a> {
    loaded: &'a Loaded,
    seed: u64,
}

struct Loaded {
    /// The scenario's name or file, as `stampede-chaos run` takes it.
    source: String,
    scenario: Scenario,
    text: String,
}

/// The named scenarios, each once, or the default ones.
fn load(named: &[String]) -> anyhow::Result<Vec<Loaded>> {
    let mut all = Vec::new();
    if named.is_empty() {
        for (name, text) in BUILT_IN {
            all.push(Loaded {
                source: name.to_owned(),
                scenario: Scenario::parse(text)?,
                text: text.to_owned(),
            });
        }
        all.retain(|one| runs_by_default(&one.scenario));
    }
    for source in named.iter().collect::<BTreeSet<_>>() {
        let (scenario, text) = Scenario::load(source)?;
        all.push(Loaded { source: source.clone(), scenario, text });
    }
    Ok(all)
}

/// The result of one run.
struct Done {
    what: String,
    exit: Exit,
    /// `None` if the run was not checked.
    objectives: Option<Objectives>,
}

/// Prints a line for each run, and returns `Held` only if all passed the verdicts that `fail_on`
/// selects. A scenario that this machine cannot run is reported as inconclusive.
///
/// # Errors
/// A scenario is unknown or invalid.
pub fn run(
    fail_on: FailOn,
    options: &Options,
    interrupt: &Interrupt,
    revision: &str,
) -> anyhow::Result<Exit> {
    let start = Instant::now();
    let mut can_run = Vec::new();
    let mut not_held = Vec::new();
    for loaded in load(&options.scenarios)? {
        match doctor::missing(&loaded.scenario, &options.binaries.node) {
            None => can_run.push(loaded),
            Some(missing) => {
                let name = &loaded.scenario.name;
                say!("{name:<26} cannot run here: this machine lacks {missing}");
                // As in `doctor`, a load balancer is optional, unless its scenario was named.
                if options.scenarios.is_empty() && loaded.scenario.balancer_program().is_some() {
                    continue;
                }
                not_held.push(Done {
                    what: format!("{name} cannot run here"),
                    exit: Exit::Inconclusive,
                    objectives: None,
                });
            }
        }
    }
    let all =
        can_run.iter().flat_map(|loaded| options.seeds().map(move |seed| Planned { loaded, seed }));
    let (alone, beside): (Vec<_>, Vec<_>) = all.partition(|one| one.loaded.scenario.alone);
    let one_run = |one: Planned<'_>| one_run(&one, fail_on, options, interrupt, revision);
    let mut done = run_concurrently(beside, options.jobs, one_run);
    done.extend(run_concurrently(alone, 1, one_run));
    if is_only_interrupted(&done) {
        return Ok(Exit::Interrupted);
    }
    let runs = done.len();
    print_objectives(&done);
    not_held.extend(done.into_iter().filter(|one| one.exit != Exit::Held));
    say!("{runs} runs in {} s, {} not held", start.elapsed().as_secs(), not_held.len());
    for Done { what, exit, .. } in &not_held {
        say!("  {what}: {}", exit.meaning());
    }
    Ok(worst(not_held.iter().map(|one| one.exit)))
}

/// A violation outranks an interrupt, whichever run found it.
fn is_only_interrupted(done: &[Done]) -> bool {
    let has = |exit| done.iter().any(|one| one.exit == exit);
    has(Exit::Interrupted) && !has(Exit::Violated)
}

/// A scenario with a bulk load runs only if it is named, because it takes minutes and many
/// gigabytes.
fn runs_by_default(scenario: &Scenario) -> bool {
    scenario.traffic.bulk.is_none()
}

fn print_objectives(done: &[Done]) {
    let checked = || done.iter().filter_map(|one| Some((&one.what, one.objectives?)));
    let not_met: Vec<_> =
        checked().filter(|(_, objectives)| *objectives != Objectives::Met).collect();
    say!("objectives met in {} of {} runs", checked().count() - not_met.len(), checked().count());
    for (what, objectives) in not_met {
        say!("  {what}: objectives {}", objectives.word());
    }
}

/// One line on a run that passed, with the objectives that it did not meet.
fn passed(checked: &RunResult) -> String {
    match (&checked.verdict, &checked.folder) {
        (Some(verdict), Some(folder)) if verdict.only_objectives_failed().is_some() => {
            let objectives = Summary::of(verdict).objectives;
            format!("safety held, objectives {objectives} ({})", folder.display())
        }
        _ => "held".to_owned(),
    }
}

/// The most severe exit code: a violation, then leftovers, then the lowest code.
pub(crate) fn worst(exits: impl Iterator<Item = Exit>) -> Exit {
    exits
        .min_by_key(|exit| (*exit != Exit::Violated, *exit != Exit::Residue, *exit as u8))
        .unwrap_or(Exit::Held)
}

/// Runs `jobs` at a time, starting them in order. A worker stops after an interrupted run.
fn run_concurrently<T: Send>(
    runs: Vec<T>,
    jobs: u16,
    one_run: impl Fn(T) -> Done + Sync,
) -> Vec<Done> {
    let waiting = Mutex::new(runs.into_iter());
    let done = Mutex::new(Vec::new());
    // The lock is released before the run starts.
    let next = || waiting.lock().next();
    let work = || {
        while let Some(run) = next() {
            let one = one_run(run);
            let is_over = one.exit == Exit::Interrupted;
            done.lock().push(one);
            if is_over {
                return;
            }
        }
    };
    // The scope joins the threads and propagates their panics.
    thread::scope(|scope| (0..jobs).for_each(|_| drop(scope.spawn(work))));
    done.into_inner()
}

fn one_run(
    one: &Planned<'_>,
    fail_on: FailOn,
    options: &Options,
    interrupt: &Interrupt,
    revision: &str,
) -> Done {
    let Loaded { source, scenario, text } = one.loaded;
    let name = &scenario.name;
    let seed = one.seed;
    let begun = Instant::now();
    let command = format!("stampede-chaos run {source} --seed {seed}{}", fail_on.flag());
    let options = quiet::options(scenario.clone(), text.clone(), seed, &options.binaries, command);
    let result = drill(None, fail_on, &options, interrupt, revision);
    let objectives =
        result.as_ref().ok().and_then(|(_, checked)| checked.verdict.as_ref()?.objectives);
    let (exit, summary) = match result {
        Ok((folder, checked)) if checked.exit == Exit::Held => {
            // The nodes' data from dozens of runs would fill the disk.
            let kept =
                remove_data(&folder).err().map_or_else(String::new, |error| format!(" ({error})"));
            (checked.exit, format!("{}{kept}", passed(&checked)))
        }
        Ok((_, checked)) => (checked.exit, checked.summary()),
        Err(error) => (Exit::ToolFailed, format!("{error:#}")),
    };
    say!("{name:<26} seed {seed:<3} {:>4} s  {summary}", begun.elapsed().as_secs());
    Done { what: format!("{name} seed {seed}"), exit, objectives }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use super::*;

    /// A generous allowance for each run to start nodes, resolve unknowns, drain, scan and check.
    const RUN_OVERHEAD: Duration = Duration::from_secs(7);

    /// The lengths of the runs add up, because a machine with two cores runs one drill at a time.
    #[test]
    fn full_suite_takes_under_three_hours_on_two_cores() {
        let scenarios =
            BUILT_IN.iter().map(|(_, text)| Scenario::parse(text).unwrap()).filter(runs_by_default);
        let lengths = scenarios
            .map(|scenario| scenario.traffic_length() + scenario.stay_max() + RUN_OVERHEAD);
        let minutes = 3 * lengths.sum::<Duration>().as_secs() / 60;
        assert!(minutes < 170, "{minutes} minutes");
    }

    #[test]
    fn named_scenarios_run_once_each_and_an_unknown_name_is_an_error() {
        let sources = |named: &[&str]| {
            let loaded = load(&named.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>());
            loaded.map(|all| all.into_iter().map(|one| one.source).collect::<Vec<_>>())
        };
        assert_eq!(
            sources(&["smoke", "casn2024-full", "smoke"]).unwrap(),
            ["casn2024-full", "smoke"]
        );
        assert_eq!(sources(&[]).unwrap().len(), BUILT_IN.len() - 1);
        assert!(
            sources(&["smoke", "smok"]).unwrap_err().to_string().starts_with("smok is neither")
        );
    }

    #[test]
    fn first_seed_splits_a_range_of_seeds() {
        let binaries = Binaries::sound("stampede".into(), "stampede-chaos".into());
        let sitting = |first_seed| Options {
            binaries: binaries.clone(),
            seeds: 25,
            first_seed,
            scenarios: vec![],
            jobs: 1,
        };
        assert!(
            (1..=50).eq([1, 26].into_iter().flat_map(|first_seed| sitting(first_seed).seeds()))
        );
    }

    #[test]
    fn only_a_violation_outranks_leftovers() {
        assert_eq!(
            worst([Exit::Inconclusive, Exit::Residue, Exit::ToolFailed].into_iter()),
            Exit::Residue
        );
        assert_eq!(worst([Exit::Residue, Exit::Violated].into_iter()), Exit::Violated);
    }

    fn done(number: usize, exit: Exit) -> Done {
        Done { what: number.to_string(), exit, objectives: None }
    }

    #[test]
    fn jobs_limits_concurrency() {
        let at_work = AtomicUsize::new(0);
        let most = AtomicUsize::new(0);
        let meet = Barrier::new(3);
        let done = run_concurrently((0..9).collect(), 3, |number| {
            most.fetch_max(at_work.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            // Each run waits until three are in progress.
            meet.wait();
            at_work.fetch_sub(1, Ordering::SeqCst);
            done(number, Exit::Held)
        });
        assert_eq!(most.into_inner(), 3);
        let mut all: Vec<_> = done.into_iter().map(|one| one.what).collect();
        all.sort();
        assert_eq!(all, ["0", "1", "2", "3", "4", "5", "6", "7", "8"]);
    }

    #[test]
    fn interrupt_skips_the_remaining_runs() {
        let ended = run_concurrently((0..9).collect(), 1, |number| {
            done(number, if number == 2 { Exit::Interrupted } else { Exit::Violated })
        });
        assert_eq!(ended.iter().map(|one| one.what.as_str()).collect::<Vec<_>>(), ["0", "1", "2"]);
        assert!(!is_only_interrupted(&ended), "the violations decide the exit code");
        assert!(is_only_interrupted(&ended[2..]));
    }

    #[test]
    fn only_heavy_scenarios_run_alone() {
        let alone = |name: &str| Scenario::load(name).unwrap().0.alone;
        assert!(alone("casn2024-leader-kill") && alone("overload-3x"));
        assert!(!alone("power-cut") && !alone("isolate-leader-one-way") && !alone("lost-disk"));
    }
}
