//! Whether a run held, its machine's pace left aside.
//!
//! How soon service is back after a fault says as much of a machine that does much else as of the system: benchmarks measure it, and
//! `make drills` demands it. Here it is printed, and decides nothing. Whatever else the judge says does: an invariant that is broken, a
//! fault that did not land where it must, an outcome that stayed unknown; and so does what is left behind.

#![allow(unreachable_pub, reason = "shared by test binaries")]

use std::path::Path;

use stampede_chaos::history::{RunFacts, RunFolder};
use stampede_chaos::undo::scan;
use stampede_chaos::verdict::{Exit, VERDICT_SCHEMA, Verdict};

/// What the judge holds against a clock, `unreachable` being V14 by another name. (V22 does only where there is a surge.)
const TIMED: [&str; 3] = ["V14", "V15", "unreachable"];
/// Of V14, and no matter of pace: service did not come back at all.
pub const NO_FRESH_WRITE: &str = "no fresh write succeeded after the heal";

pub fn decides(id: &str, text: &str) -> bool {
    !TIMED.contains(&id) || text.contains(NO_FRESH_WRITE)
}

/// Why it did not hold; nothing if it did.
pub fn broken(run: &Path) -> Vec<String> {
    let folder = RunFolder::open(run).unwrap();
    let exit = RunFacts::read(&folder).unwrap().exit.and_then(Exit::of);
    if !matches!(exit, Some(Exit::Held | Exit::Violated | Exit::Inconclusive)) {
        return vec![format!("{}: {}", run.display(), exit.map_or("it did not end", Exit::meaning))];
    }
    let verdict: Verdict = serde_json::from_slice(&std::fs::read(folder.verdict()).unwrap()).unwrap();
    assert_eq!(verdict.schema, VERDICT_SCHEMA);
    let mut broken = scan(run).unwrap();
    for finding in verdict.findings() {
        for text in finding.shown.iter().map(|violation| &violation.text).chain(&finding.inconclusive) {
            let told = format!("{} seed {}, {}: {text}", verdict.scenario, verdict.seed, finding.id);
            if decides(&finding.id, text) {
                broken.push(told);
            } else {
                eprintln!("on this machine: {told}");
            }
        }
    }
    broken
}
