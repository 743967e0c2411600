//! Scenario after scenario, seed after seed: what a release is held to.
//!
//! Runs go side by side where their scenarios leave room for that ([`Scenario::alone`]). Each has its own folder, undo journal,
//! watchdog, ports, disks and namespaces, and looks for leftovers of its own alone; what two of them share is the machine's time.

use std::ops::Range;
use std::thread;
use std::time::Instant;

use anyhow::ensure;
use parking_lot::Mutex;

use crate::checks::verdict::{Exit, FailOn, Objectives};
use crate::cluster::{Binaries, Nodes, remove_data};
use crate::commands::doctor;
use crate::limits;
use crate::run;
use crate::run::drill::drill_failing_on;
use crate::run::interrupt::Interrupt;
use crate::run::outcome::Judgement;
use crate::run::progress::Live;
use crate::say;
use crate::scenario::{BUILT_IN, Scenario};

pub struct Options {
    pub binaries: Binaries,
    /// So many for each scenario, from the first on.
    pub seeds: u64,
    pub first_seed: u64,
    /// Empty: all that are built in.
    pub scenarios: Vec<String>,
    /// Runs at once.
    pub jobs: u16,
}

impl Options {
    fn seeds(&self) -> Range<u64> {
        self.first_seed..self.first_seed.saturating_add(self.seeds)
    }
}

/// One for two cores: three nodes and the tool take two thirds of them. (Two drills at once on two cores broke V14 in one of six runs
/// of `power-cut`, and one at a time in none of nine.)
#[must_use]
pub fn jobs_here() -> u16 {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    u16::try_from(cores / 2).unwrap_or(limits::JOBS_MAX).clamp(1, limits::JOBS_MAX)
}

/// A scenario with a seed.
struct Planned<'a> {
    scenario: &'a Scenario,
    text: &'static str,
    seed: u64,
}

/// What came of it.
struct Done {
    what: String,
    exit: Exit,
    /// `None` if the run was not checked.
    objectives: Option<Objectives>,
}

/// Prints a line for each run; `Held` only if every one held. What this machine cannot run is *inconclusive*, and said.
///
/// # Errors
/// A scenario is not built in.
pub fn run(options: &Options, interrupt: &Interrupt) -> anyhow::Result<Exit> {
    run_failing_on(FailOn::Any, options, interrupt)
}

/// [`run()`], in which a run holds if the verdicts that `fail_on` selects do.
///
/// # Errors
/// A scenario is not built in.
pub fn run_failing_on(fail_on: FailOn, options: &Options, interrupt: &Interrupt) -> anyhow::Result<Exit> {
    for name in &options.scenarios {
        ensure!(BUILT_IN.iter().any(|(built_in, _)| built_in == name), "no scenario {name} is built in");
    }
    let is_wanted = |name: &str| options.scenarios.is_empty() || options.scenarios.iter().any(|wanted| wanted == name);
    let start = Instant::now();
    let (mut can_run, mut not_held) = (Vec::new(), Vec::new());
    for (name, text) in BUILT_IN.into_iter().filter(|(name, _)| is_wanted(name)) {
        let scenario = Scenario::parse(text)?;
        match doctor::missing(&scenario, &options.binaries.node) {
            None => can_run.push((scenario, text)),
            Some(missing) => {
                say!("{name:<26} cannot run here: no {missing}");
                not_held.push(Done { what: format!("{name} cannot run here"), exit: Exit::Inconclusive, objectives: None });
            }
        }
    }
    let planned = |(scenario, text)| options.seeds().map(move |seed| Planned { scenario, text, seed });
    let all = can_run.iter().map(|(scenario, text)| (scenario, *text)).flat_map(planned);
    let (alone, beside): (Vec<_>, Vec<_>) = all.partition(|one| one.scenario.alone);
    let one_run = |one: Planned<'_>| one_run(&one, fail_on, options, interrupt);
    let mut done = side_by_side(beside, options.jobs, one_run);
    done.extend(side_by_side(alone, 1, one_run));
    if done.iter().any(|one| one.exit == Exit::Interrupted) {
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

fn print_objectives(done: &[Done]) {
    let checked = || done.iter().filter_map(|one| Some((&one.what, one.objectives?)));
    let not_met: Vec<_> = checked().filter(|(_, objectives)| *objectives != Objectives::Met).collect();
    say!("objectives met in {} of {} runs", checked().count() - not_met.len(), checked().count());
    for (what, objectives) in not_met {
        say!("  {what}: objectives {}", objectives.word());
    }
}

/// One line on a run that passed, with the objectives that it did not meet.
fn passed(judgement: &Judgement) -> String {
    match (&judgement.verdict, &judgement.folder) {
        (Some(verdict), Some(folder)) if verdict.only_objectives_failed().is_some() => {
            format!("safety held, objectives {} ({})", verdict.objectives_text(), folder.display())
        }
        _ => "held".to_owned(),
    }
}

/// Of runs that did not hold. A broken invariant outranks all else, and what is left behind the rest.
fn worst(exits: impl Iterator<Item = Exit>) -> Exit {
    exits.min_by_key(|exit| (*exit != Exit::Violated, *exit != Exit::Residue, *exit as u8)).unwrap_or(Exit::Held)
}

/// So many at once, begun in their order; none is begun after one that was interrupted.
fn side_by_side<T: Send>(runs: Vec<T>, jobs: u16, one_run: impl Fn(T) -> Done + Sync) -> Vec<Done> {
    let (waiting, done) = (Mutex::new(runs.into_iter()), Mutex::new(Vec::new()));
    // The lock is let go before the run begins.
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
    // It joins them, and a panic of one is a panic here.
    thread::scope(|scope| (0..jobs).for_each(|_| drop(scope.spawn(work))));
    done.into_inner()
}

fn one_run(one: &Planned<'_>, fail_on: FailOn, options: &Options, interrupt: &Interrupt) -> Done {
    let (name, seed, begun) = (&one.scenario.name, one.seed, Instant::now());
    let command = format!("stampede-chaos run {name} --seed {seed}{}", fail_on.flag());
    let (scenario, text) = (one.scenario.clone(), one.text.to_owned());
    let nodes = Nodes::Started(options.binaries.clone());
    let options = run::Options { scenario, text, seed, out: None, nodes, live: Live::Nothing, metrics: None, command };
    let result = drill_failing_on(fail_on, &options, interrupt);
    let objectives = result.as_ref().ok().and_then(|(_, judgement)| judgement.verdict.as_ref()?.objectives);
    let (exit, told) = match result {
        Ok((folder, judgement)) if judgement.exit == Exit::Held => {
            // Dozens of runs: what the nodes stored would fill the disk.
            let kept = remove_data(&folder).err().map_or_else(String::new, |error| format!(" ({error})"));
            (judgement.exit, format!("{}{kept}", passed(&judgement)))
        }
        Ok((_, judgement)) => (judgement.exit, judgement.summary()),
        Err(error) => (Exit::ToolFailed, format!("{error:#}")),
    };
    if exit != Exit::Interrupted {
        say!("{name:<26} seed {seed:<3} {:>4} s  {told}", begun.elapsed().as_secs());
    }
    Done { what: format!("{name} seed {seed}"), exit, objectives }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use super::*;

    /// Beside the buyers' time: to start nodes, ask, drain, scan and judge. (Over a whole suite it was less than four seconds a run.)
    const BESIDE_BUYERS: Duration = Duration::from_secs(7);

    /// Two cores have one at a time.
    #[test]
    fn every_scenario_with_three_seeds_takes_ninety_minutes_on_two_cores() {
        let lengths = BUILT_IN.map(|(_, text)| {
            let scenario = Scenario::parse(text).unwrap();
            scenario.traffic_length() + scenario.stay_max() + BESIDE_BUYERS
        });
        let minutes = 3 * lengths.iter().sum::<Duration>().as_secs() / 60;
        assert!(minutes < 90, "{minutes} minutes");
    }

    #[test]
    fn a_sitting_goes_on_where_the_last_one_ended() {
        let binaries = Binaries::sound("stampede".into(), "stampede-chaos".into());
        let sitting = |first_seed| Options { binaries: binaries.clone(), seeds: 25, first_seed, scenarios: vec![], jobs: 1 };
        assert!((1..=50).eq([1, 26].into_iter().flat_map(|first_seed| sitting(first_seed).seeds())));
    }

    #[test]
    fn what_a_run_left_behind_is_hidden_by_a_broken_invariant_alone() {
        assert_eq!(worst([Exit::Inconclusive, Exit::Residue, Exit::ToolFailed].into_iter()), Exit::Residue);
        assert_eq!(worst([Exit::Residue, Exit::Violated].into_iter()), Exit::Violated);
    }

    fn done(number: usize, exit: Exit) -> Done {
        Done { what: number.to_string(), exit, objectives: None }
    }

    #[test]
    fn so_many_run_at_once_and_no_more() {
        let (at_work, most, meet) = (AtomicUsize::new(0), AtomicUsize::new(0), Barrier::new(3));
        let done = side_by_side((0..9).collect(), 3, |number| {
            most.fetch_max(at_work.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            // Nobody goes on before three are here.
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
    fn an_interrupt_keeps_what_waits_from_beginning() {
        let ended = side_by_side((0..9).collect(), 1, |number| {
            done(number, if number == 2 { Exit::Interrupted } else { Exit::Violated })
        });
        assert_eq!(ended.iter().map(|one| one.what.as_str()).collect::<Vec<_>>(), ["0", "1", "2"]);
    }

    #[test]
    fn what_takes_the_whole_machine_says_so() {
        let alone = |name: &str| Scenario::load(name).unwrap().0.alone;
        assert!(alone("casn2024-leader-kill") && alone("overload-3x"));
        assert!(!alone("power-cut") && !alone("isolate-leader-one-way") && !alone("lost-disk"));
    }
}
