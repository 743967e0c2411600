//! The `shrink` command: reduces a failed run to the smallest scenario that still fails.
//!
//! `pieces` splits the run's resolved schedule into single faults, and `search` removes faults
//! while the failure persists. `trials` runs each candidate as a drill with the original seed.
//! Finally, `lighter` removes features, shortens the result and lowers its load.
//!
//! The seed fixes the buyers but not the interleaving. A candidate therefore passes only after
//! several runs, and one failed run is enough for it to fail.

mod lighter;
mod pieces;
pub(crate) mod search;
mod trials;

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use stampede_chaos_checks::Finding;
use stampede_chaos_checks::invariant::Invariant;
use stampede_chaos_checks::verdict::{Exit, FailOn};
use stampede_chaos_cluster::target::block_on;
use stampede_chaos_cluster::{Binaries, node_version};
use stampede_chaos_faults::plan::Plan;
use stampede_chaos_history::Release;
use stampede_chaos_run as run;
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_scenario::Scenario;
use stampede_chaos_scenario::optional::FEATURES;
use stampede_chaos_util::say;

use crate::doctor;
use crate::quiet::to_toml;
use crate::runs::PastRun;
use pieces::Pieces;
use search::{Found, Trial};
use trials::{Smallest, Stopped, Tally, Trials};

/// Runs that a candidate must pass to be discarded.
pub const REPEATS: u32 = 3;
pub const REPEATS_MAX: u32 = 20;
/// Default limit on the runs of one search.
pub const RUNS: u32 = 100;
pub const RUNS_MAX: u32 = 10_000;
/// Name of the smallest scenario's file.
pub(crate) const FILE: &str = "smallest.toml";

/// Prints one line of the search's progress.
pub type Print = fn(&str);
pub const STDOUT: Print = |line| say!("{line}");

pub struct Options {
    pub binaries: Binaries,
    pub repeats: u32,
    pub runs_max: u32,
    pub time_max: Duration,
    /// The search's folder; `None` for a new one in `target/drills`.
    pub out: Option<PathBuf>,
}

/// The failed run to shrink.
pub struct FailedRun {
    run: String,
    seed: u64,
    scenario: Scenario,
    plan: Plan,
    /// Ids of the checks that the run violated.
    violated: Vec<String>,
    /// The verdicts that make a trial fail.
    fail_on: FailOn,
    /// The version of the run's node program. `None` if an older tool did not record it.
    build: Option<String>,
}

impl FailedRun {
    /// # Errors
    /// The run violated no invariant, or its scenario or plan cannot be parsed.
    pub fn read(run: &PastRun) -> anyhow::Result<Self> {
        // V14 has objectives too, and a slow trial must not pass for the recurrence of an outage.
        let mut findings = run.verdict.iter().flat_map(|verdict| &verdict.invariants);
        let recovery = findings.find(|finding| finding.id == Invariant::Recovery.id());
        let had_outage = recovery.is_some_and(|finding| finding.safety_violations() > 0);

        Self::read_failing_on(if had_outage { FailOn::Safety } else { FailOn::Any }, run)
    }

    pub(crate) fn read_failing_on(fail_on: FailOn, run: &PastRun) -> anyhow::Result<Self> {
        let is_violated = run.facts.exit == Some(Exit::Violated as u8);
        let name = run.name();
        ensure!(
            is_violated,
            "{name} exited with {}; only a run that violated an invariant (1) can be shrunk",
            run.exit()
        );
        let Some(verdict) = &run.verdict else {
            bail!("{name} has no verdict.json; run `stampede-chaos recheck` on it first")
        };
        let broken = verdict.findings().into_iter().filter(|finding| is_failed(finding, fail_on));
        let violated: Vec<String> = broken.map(|finding| finding.id).collect();
        let scenario = scenario_of(run).context("reading the run's scenario.toml")?;
        let plan = serde_json::from_value(run.facts.plan.clone())
            .context("parsing the plan in run.json")?;
        Ok(Self {
            run: name,
            seed: run.facts.seed,
            scenario,
            plan,
            violated,
            fail_on,
            build: run.facts.versions.get("stampede").cloned(),
        })
    }

    pub(crate) fn to_reproduce(&self) -> BTreeSet<String> {
        violations_to_reproduce(&self.violated)
    }

    /// A warning if the node program differs from the one that the run used.
    fn build_mismatch(&self, now: &str) -> Option<String> {
        let then = self.build.as_deref().filter(|then| *then != now)?;
        Some(format!("the node program differs from the run's: it was `{then}`, and is `{now}`"))
    }
}

fn is_failed(finding: &Finding, fail_on: FailOn) -> bool {
    match fail_on {
        FailOn::Any | FailOn::AnyUnlessBusy => finding.violations > 0,
        FailOn::Safety => finding.safety_violations() > 0,
    }
}

/// The scenario as it ran. Its rates are fixed, so that every trial has the same load, and halving
/// the rate has an effect.
fn scenario_of(run: &PastRun) -> anyhow::Result<Scenario> {
    let text = std::fs::read_to_string(run.folder.scenario())?;
    let tool = run.facts.versions.get("stampede-chaos").and_then(|text| Release::parse(text));
    let is_former = tool.is_none_or(|tool| tool <= Release::new(0, 6));
    let scenario = if is_former { Scenario::parse_former(&text) } else { Scenario::parse(&text) }?;

    Ok(match run.facts.sizing {
        Some(sizing) => scenario.where_served(sizing.capacity_per_s),
        None => scenario,
    })
}

/// Prints each candidate, then prints and saves the smallest scenario. Returns `Held` if it found a
/// failing scenario, and `Inconclusive` if the failure did not recur or this machine cannot run the
/// scenario.
///
/// # Errors
/// The tool or its environment failed.
pub fn shrink(
    print: Print,
    failed: &FailedRun,
    options: &Options,
    interrupt: &Interrupt,
    revision: &str,
) -> anyhow::Result<Exit> {
    if let Some(missing) = doctor::missing(&failed.scenario, &options.binaries.node) {
        print(&format!("this machine cannot run the scenario: it lacks {missing}"));
        return Ok(Exit::Inconclusive);
    }
    let folder = options.out.clone().unwrap_or_else(|| default_folder(failed));
    std::fs::create_dir_all(folder.parent().unwrap_or(Path::new(".")))
        .context("creating the parent of the output folder")?;
    std::fs::create_dir(&folder).with_context(|| format!("creating {}", folder.display()))?;
    let pieces = Pieces::from_plan(&failed.scenario, &failed.plan);
    let count = pieces.len();
    let violated = failed.violated.join(" ");
    print(&format!(
        "shrinking {}, seed {}: {count} faults, violated: {violated}",
        failed.run, failed.seed
    ));
    print(&format!("nodes     {}", options.binaries.node.display()));
    let version =
        block_on(node_version(&options.binaries)).context("starting the tool's runtime")?;
    if let Some(note) = failed.build_mismatch(&version) {
        print(&format!("note      {note}"));
    }
    let mut trials = Trials {
        print,
        fail_on: failed.fail_on,
        binaries: &options.binaries,
        interrupt,
        revision,
        seed: failed.seed,
        to_reproduce: failed.to_reproduce(),
        folder: folder.clone(),
        repeats: options.repeats,
        runs_max: options.runs_max,
        until: Instant::now() + options.time_max,
        tally: Tally::default(),
    };
    let found = search::smallest(count, |kept| {
        let what = format!("{} of {count} faults: {}", kept.len(), pieces.names(kept));
        trials.test(&pieces.keep(kept), &what)
    });
    remove_features(&mut trials);
    lighten(&mut trials);
    report_result(print, failed, &found, trials.tally, &options.binaries, &folder.join(FILE))
}

/// The violations that a smaller run must reproduce. Noise alone can violate a timing check, so
/// timing checks count only if nothing else was violated.
fn violations_to_reproduce(violated: &[String]) -> BTreeSet<String> {
    const TIMING_CHECKS: [&str; 6] = [
        Invariant::UnknownsResolve.id(),
        Invariant::Recovery.id(),
        Invariant::SteadyState.id(),
        Invariant::Overload.id(),
        "unknown",
        "unreachable",
    ];
    let (times, others): (Vec<_>, Vec<_>) =
        violated.iter().cloned().partition(|id| TIMING_CHECKS.contains(&id.as_str()));
    (if others.is_empty() { times } else { others }).into_iter().collect()
}

/// Removes each feature that the failure does not need.
fn remove_features(trials: &mut Trials<'_>) {
    for (name, remove) in FEATURES {
        if trials.tally.stopped.is_none()
            && let Some(smallest) = &trials.tally.smallest
            && let Some(candidate) = lighter::without(&smallest.scenario, remove)
        {
            trials.test(&candidate, &format!("without {name}"));
        }
    }
}

/// Shortens the fault phase and lowers the load for as long as the scenario still fails.
fn lighten(trials: &mut Trials<'_>) {
    for (what, step) in [
        ("a shorter phase", lighter::shorter as fn(&Scenario) -> _),
        ("fewer buyers", lighter::fewer_buyers),
    ] {
        while trials.tally.stopped.is_none()
            && let Some(candidate) =
                trials.tally.smallest.as_ref().and_then(|smallest| step(&smallest.scenario))
        {
            let phase = candidate.phases.faults;
            let orders = candidate.traffic.orders;
            if trials.test(&candidate, &format!("{what}: {phase} of faults, {orders}"))
                != Trial::Fails
            {
                break;
            }
        }
    }
}

fn report_result(
    print: Print,
    failed: &FailedRun,
    found: &Found,
    tally: Tally,
    binaries: &Binaries,
    file: &Path,
) -> anyhow::Result<Exit> {
    let exit = match tally.stopped {
        Some(Stopped::Interrupted) => Exit::Interrupted,
        Some(Stopped::Residue) => Exit::Residue,
        Some(Stopped::Budget) | None => Exit::Held,
    };
    let Some(smallest) = tally.smallest else {
        // If no run could be checked, the tool failed, and nothing is known about the system.
        if let (0, Some(failure)) = (tally.checked, tally.failure) {
            return Err(failure);
        }
        print(&format!(
            "nothing to shrink: none of {} runs violated {} again",
            tally.runs,
            failed.violated.join(" or ")
        ));
        if tally.unchecked > 0 {
            print(&format!("{} of them could not be checked", tally.unchecked));
        }
        return Ok(if exit == Exit::Held { Exit::Inconclusive } else { exit });
    };
    let is_minimal = matches!(found, Found::Smallest { is_minimal: true, .. });
    let again = binaries.run_command(file.display(), failed.seed) + failed.fail_on.flag();
    let text = smallest_file(failed, &smallest, is_minimal, tally.unchecked, &again)?;
    std::fs::write(file, &text).with_context(|| format!("writing {}", file.display()))?;
    print(&format!("\n{text}"));
    print(&format!("runs    {}, over {} candidates", tally.runs, tally.candidates));
    print(&format!("kept    {}", file.display()));
    Ok(exit)
}

fn smallest_file(
    failed: &FailedRun,
    smallest: &Smallest,
    is_minimal: bool,
    unjudged: u32,
    again: &str,
) -> anyhow::Result<String> {
    let run = &failed.run;
    let seed = failed.seed;
    let broken = failed.violated.join(" ");
    let runs = smallest.runs;
    let violated = smallest.violated.join(" ");
    let mut text = String::new();
    writeln!(text, "# Shrunk from {run} (seed {seed}), which violated {broken}.")?;
    writeln!(text, "# Failed in 1 of {runs} runs: {violated}.")?;
    if !is_minimal {
        writeln!(text, "# The search was cut short: some faults may be unnecessary.")?;
    }
    if unjudged > 0 {
        writeln!(
            text,
            "# {unjudged} of the search's runs could not be checked: some faults may be \
             unnecessary."
        )?;
    }
    writeln!(text, "# Again: {again}")?;
    Ok(text + &to_toml(&smallest.scenario)?)
}

/// `target/drills/<time>-shrink-<scenario>-<seed>`
fn default_folder(failed: &FailedRun) -> PathBuf {
    let name = format!("shrink-{}", failed.scenario.name);
    run::default_folder(&name, failed.seed, run::wall_clock())
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;
    use stampede_chaos_faults::plan;

    use super::*;

    fn failed() -> FailedRun {
        let (scenario, _) = Scenario::load("smoke").unwrap();
        let plan = plan::plan(&scenario, 7);
        FailedRun {
            run: "a-run".into(),
            seed: 7,
            scenario,
            plan,
            violated: vec!["V1".into(), "V11".into()],
            fail_on: FailOn::Any,
            build: Some("version 1".into()),
        }
    }

    /// Reports the search for a planted bug. Returns the exit code, and any text of its file.
    fn report(found: &Found, tally: Tally) -> (anyhow::Result<Exit>, Option<String>) {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join(FILE);
        let planted =
            Binaries { planted_bug: Some(5), ..Binaries::sound("node".into(), "tool".into()) };
        let exit = report_result(STDOUT, &failed(), found, tally, &planted, &file);
        (exit, std::fs::read_to_string(file).ok())
    }

    fn file_of(tally: Tally) -> String {
        let (exit, text) = report(&Found::Smallest { kept: vec![1], is_minimal: true }, tally);
        assert_eq!(exit.unwrap(), Exit::Held);
        text.unwrap()
    }

    fn seen_to_fail(stopped: Option<Stopped>) -> Tally {
        let failed = failed();
        let scenario = Pieces::from_plan(&failed.scenario, &failed.plan).keep(&[1]);
        let smallest = Smallest { scenario, runs: 2, violated: vec!["V11".into()] };
        Tally {
            candidates: 4,
            runs: 9,
            checked: 9,
            smallest: Some(smallest),
            stopped,
            ..Tally::default()
        }
    }

    #[test]
    fn smallest_scenario_records_its_origin() {
        let text = file_of(seen_to_fail(None));
        let scenario = Scenario::parse(&text).unwrap();
        assert_eq!((scenario.name.as_str(), scenario.faults.at.len()), ("smoke-smallest", 1));
        assert!(text.contains("# Shrunk from a-run (seed 7), which violated V1 V11."), "{text}");
        assert!(
            text.contains("# Failed in 1 of 2 runs: V11.") && !text.contains("cut short"),
            "{text}"
        );
        assert!(text.contains("--seed 7 --node-binary node"), "{text}");
    }

    #[test]
    fn stopped_search_keeps_its_best_result() {
        let found = Found::Smallest { kept: vec![1], is_minimal: false };
        for (stopped, exit) in [
            (Stopped::Budget, Exit::Held),
            (Stopped::Interrupted, Exit::Interrupted),
            (Stopped::Residue, Exit::Residue),
        ] {
            let (reported, text) = report(&found, seen_to_fail(Some(stopped)));
            assert_eq!(reported.unwrap(), exit);
            assert!(text.unwrap().contains("cut short"));
        }
    }

    #[test]
    fn no_recurrence_is_inconclusive_and_no_checked_run_is_an_error() {
        let of = |tally| {
            let (exit, text) = report(&Found::Nothing, tally);
            assert_eq!(text, None);
            exit
        };
        let failure = || Some(anyhow!("no node program"));
        let tally = |checked, failure, stopped| Tally {
            runs: 3,
            checked,
            failure,
            stopped,
            ..Tally::default()
        };
        assert_eq!(of(tally(3, None, None)).unwrap(), Exit::Inconclusive);
        assert_eq!(of(tally(1, failure(), None)).unwrap(), Exit::Inconclusive);
        assert_eq!(of(tally(1, None, Some(Stopped::Interrupted))).unwrap(), Exit::Interrupted);
        assert!(of(tally(0, failure(), None)).is_err());
    }

    #[test]
    fn repeat_command_names_the_planted_bug() {
        assert!(
            file_of(seen_to_fail(None))
                .contains("# Again: STAMPEDE_PLANTED_BUG=5 stampede-chaos run ")
        );
    }

    #[test]
    fn different_node_build_is_reported() {
        assert_eq!(failed().build_mismatch("version 1"), None);
        assert!(
            failed()
                .build_mismatch("version 2")
                .unwrap()
                .contains("was `version 1`, and is `version 2`")
        );
    }

    #[test]
    fn unchecked_runs_add_a_caveat() {
        assert!(
            file_of(Tally { unchecked: 2, ..seen_to_fail(None) })
                .contains("2 of the search's runs could not be checked")
        );
        assert!(!file_of(seen_to_fail(None)).contains("faults may be unnecessary"));
    }

    #[test]
    fn timing_violations_count_only_without_others() {
        let violated = ["V1", "V12", "unknown"].map(str::to_owned);
        assert_eq!(violations_to_reproduce(&violated), BTreeSet::from(["V1".to_owned()]));
        assert_eq!(violations_to_reproduce(&violated[1..]).len(), 2);
    }
}
