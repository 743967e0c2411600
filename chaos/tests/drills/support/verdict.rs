//! Safety check of a finished run. Objectives depend on the machine's speed, so they are only
//! printed.

use std::path::Path;

use serde::de::DeserializeOwned;
use stampede_chaos_checks::verdict::{Exit, Ruling, VERDICT_SCHEMA, Verdict};
use stampede_chaos_host::undo::scan;
use stampede_chaos_report::summary::Summary;

use super::run_folder::run_facts;

/// A run's `verdict.json`, as a [`Verdict`] or as plain JSON.
pub fn read<T: DeserializeOwned>(run: &Path) -> T {
    serde_json::from_slice(&std::fs::read(run.join("verdict.json")).unwrap()).unwrap()
}

/// Asserts that safety held, and that the run left nothing behind. `said` is the tool's output.
#[track_caller]
pub fn assert_safe(run: &Path, said: &str) {
    assert_eq!(broken(run), Vec::<String>::new(), "{said}");
}

/// The reasons why safety did not hold, and the run's leftovers; empty if all is well.
fn broken(run: &Path) -> Vec<String> {
    let exit = run_facts(run).exit.and_then(Exit::of);
    if !matches!(exit, Some(Exit::Held | Exit::Violated | Exit::Inconclusive)) {
        let ending = exit.map_or("it did not end", Exit::meaning);
        return vec![format!("{}: {ending}", run.display())];
    }
    let verdict: Verdict = read(run);
    assert_eq!(verdict.schema, VERDICT_SCHEMA);
    let mut broken = scan(run).unwrap();
    let name = format!("{} seed {}", verdict.scenario, verdict.seed);
    let summary = Summary::of(&verdict);
    eprintln!("{name}: objectives {}", summary.objectives);
    if verdict.safety != Some(Ruling::Held) {
        broken.push(format!("{name}: safety {}", summary.safety));
        for finding in verdict.findings() {
            let doubts = finding.inconclusive.iter().map(|doubt| &doubt.text);
            let texts = finding.shown.iter().map(|violation| &violation.text).chain(doubts);
            broken.extend(texts.map(|text| format!("{}: {text}", finding.id)));
        }
    }
    broken
}
