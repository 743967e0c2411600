//! Part of what a release is held to, one scenario for each means by which nodes are hurt: real nodes, and the tool as it is shipped.
//!
//! What a run says of time is printed and decides nothing (`support::verdict`): this machine may do much else. All else must hold, and of
//! the leaders that are cut one way for two seconds, one must give way.
//!
//! It needs the `stampede` program beside the tool, as `make test` builds it. `make drills` runs them all, with seed after seed.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use stampede_chaos::history::{FaultEvent, FaultStage, HistoryReader, NodeRole, Record, RunFacts, RunFolder, StatusSample};

use crate::support::requires::skip;
use crate::support::{Killed, TOOL, exclusive, node_program, verdict};

/// Killed processes; an office that moves while its holder is killed; a leader that is not heard, or hears nobody; disks without power, of all
/// at once; a kernel that takes memory away.
const SCENARIOS: [&str; 5] = ["smoke", "kill-handover", "isolate-leader-one-way", "power-cut", "limit-memory"];
/// All of them, one after the other: four and a half minutes on two cores. What takes so long hangs.
const WITHIN: Duration = Duration::from_secs(20 * 60);
/// Between two looks whether they are done.
const LOOK_PAUSE: Duration = Duration::from_millis(100);

/// What `support::verdict` cannot see without V14. One cut of each kind is enough: a busy machine may not finish every election before the heal.
fn never_gave_way(run: &Path) -> Vec<String> {
    let folder = RunFolder::open(run).unwrap();
    if RunFacts::read(&folder).unwrap().scenario != "isolate-leader-one-way" {
        return Vec::new();
    }
    let history = || HistoryReader::open(&folder.history()).unwrap().map_while(Result::ok);
    let kinds = ["mute-leader", "deafen-leader"].into_iter().filter(|kind| !gave_way(kind, history()));
    kinds.map(|kind| format!("no leader gave way during any {kind}")).collect()
}

/// By the order of the records alone.
fn gave_way(kind: &str, history: impl Iterator<Item = Record>) -> bool {
    let mut cut = None;
    for record in history {
        match record {
            Record::Fault(event) if event.kind.as_str() == kind => {
                let is_on = matches!(event.stage, FaultStage::Injected | FaultStage::Effective);
                cut = is_on.then_some((event.node, event.term));
            }
            Record::Status(says)
                if says.role == NodeRole::Leader && cut.is_some_and(|(node, term)| says.node != node && says.term > term) =>
            {
                return true;
            }
            _ => {}
        }
    }
    false
}

#[test]
fn a_leader_gave_way_only_if_another_led_in_a_later_term_before_the_heal() {
    let (kind, role) = ("deafen-leader", NodeRole::Leader);
    let cut = |stage| Record::Fault(FaultEvent { at_ns: 0, fault: 1, stage, kind: kind.into(), node: 1, role, term: 2 });
    let leads = |node, term| Record::Status(Box::new(StatusSample { node, role, term, ..StatusSample::default() }));
    assert!(gave_way(kind, [cut(FaultStage::Injected), leads(2, 3)].into_iter()));
    let stays = [cut(FaultStage::Injected), leads(1, 3), leads(2, 1), cut(FaultStage::Healed), leads(2, 4)];
    assert!(!gave_way(kind, stays.into_iter()));
}

#[test]
fn a_scenario_of_each_kind_holds_whatever_the_machines_pace() {
    let _machine = exclusive();
    node_program();
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(TOOL);
    command
        .arg("suite")
        .args(SCENARIOS)
        .args(["--seeds", "1", "--jobs", "1"])
        .current_dir(folder.path())
        .stdout(Stdio::piped());
    let mut suite = Killed::spawn(&mut command);
    let end = Instant::now() + WITHIN;
    let ended = loop {
        match suite.try_wait().unwrap() {
            Some(ended) => break Some(ended),
            None if Instant::now() >= end => break None,
            None => std::thread::sleep(LOOK_PAUSE),
        }
    };
    let Some(ended) = ended else {
        // Its watchdogs take back what it did.
        drop(suite);
        panic!("not within {WITHIN:?}: see {}", folder.keep().display());
    };
    let mut said = String::new();
    suite.stdout.take().unwrap().read_to_string(&mut said).unwrap();
    let cannot_run = said.lines().filter(|line| line.contains(" cannot run here: no ")).count();
    let drills = std::fs::read_dir(folder.path().join("target/drills")).into_iter().flatten();
    let runs: Vec<PathBuf> = drills.map(|run| run.unwrap().path()).collect();
    let broken: Vec<String> = runs.iter().flat_map(|run| [verdict::broken(run), never_gave_way(run)].concat()).collect();
    if !broken.is_empty() || runs.len() + cannot_run != SCENARIOS.len() {
        panic!("{said}\n{ended}\n{broken:#?}: see {}", folder.keep().display());
    }
    if cannot_run > 0 {
        skip(&format!("what a scenario needs: {said}"));
    }
}
