//! Safety and objectives as a user sees them: exit code, summary, `verdict.json`, report and
//! `show`.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use stampede_chaos_report::summary::Summary;

use super::recovery::{answer_late_after_the_last_kill, last_kill_ns};
use super::*;
use crate::TOOL;

/// The exit code and standard output.
fn tool(command: &str, run: &Path, flags: &[&str]) -> (i32, String) {
    let output = Command::new(TOOL).arg(command).arg(run).args(flags).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}

fn verdict_json(run: &Path) -> Value {
    serde_json::from_slice(&fs::read(run.join("verdict.json")).unwrap()).unwrap()
}

fn verdicts(run: &Path) -> Value {
    let verdict = verdict_json(run);
    json!([verdict["verdict"], verdict["safety"], verdict["objectives"]])
}

fn written_run(alter: impl FnOnce(&mut Run)) -> (tempfile::TempDir, std::path::PathBuf) {
    let (root, folder) = mutated(alter).write_temporary();
    (root, folder.root().to_owned())
}

#[test]
fn slow_recovery_fails_by_default_and_passes_with_fail_on_safety() {
    let (_folder, run) = written_run(answer_late_after_the_last_kill);
    assert_eq!(tool("recheck", &run, &[]).0, 1);
    assert_eq!(tool("recheck", &run, &["--fail-on", "any"]).0, 1);
    let (code, printed) = tool("recheck", &run, &["--fail-on", "safety"]);
    assert_eq!(code, 0, "{printed}");
    for line in [
        "\nsafety      held",
        "\nobjectives  missed: V14.",
        "\nverdict safety held, objectives missed",
    ] {
        assert!(printed.contains(line), "{printed}");
    }
    assert!(!printed.contains("VIOLATED"), "{printed}");
    assert_eq!(verdicts(&run), json!(["violated", "held", "missed"]));
    let page = fs::read_to_string(run.join("report.html")).unwrap();
    assert!(
        page.contains(">safety held, objectives missed</h1>")
            && !page.contains("<header class=\"violated\"")
    );
    let (_, shown) = tool("show", &run, &[]);
    assert!(shown.contains("objectives missed: V14.") && !shown.contains(": violated"), "{shown}");
}

fn be_slow_and_wrong(run: &mut Run) {
    answer_late_after_the_last_kill(run);
    written(answer(run, 100, is_issue)).receipt.place.log_index += 1;
}

#[test]
fn safety_violation_in_a_slow_run_fails_with_fail_on_safety() {
    let (_folder, run) = written_run(be_slow_and_wrong);
    let (code, printed) = tool("recheck", &run, &["--fail-on", "safety"]);
    assert_eq!(code, 1, "{printed}");
    assert!(
        printed.contains("\nsafety      violated: V")
            && printed.contains("\nobjectives  missed: V14."),
        "{printed}"
    );
    assert_eq!(verdicts(&run), json!(["violated", "violated", "missed"]));
    assert!(
        fs::read_to_string(run.join("report.html")).unwrap().contains("<header class=\"violated\"")
    );
}

#[test]
fn missing_evidence_in_a_slow_run_is_inconclusive_with_fail_on_safety() {
    let (_folder, run) = written_run(|run| {
        answer_late_after_the_last_kill(run);
        run.facts.problems.push("node 2 ended by itself".into());
    });
    assert_eq!(tool("recheck", &run, &["--fail-on", "safety"]).0, 2);
    assert_eq!(verdicts(&run), json!(["violated", "inconclusive", "missed"]));
}

fn record_slowdown(run: &Path, mean: f64) {
    let slowdown = json!({ "mean": mean, "peak": 8.0 });
    fs::write(run.join("slowdown.json"), slowdown.to_string()).unwrap();
}

#[test]
fn missed_objective_is_inconclusive_only_on_a_busy_machine() {
    let (_folder, run) = written_run(answer_late_after_the_last_kill);
    for (mean, has_note) in [(1.4, false), (1.5, true), (1.9, true)] {
        record_slowdown(&run, mean);
        let (code, printed) = tool("recheck", &run, &[]);
        assert_eq!((code, printed.contains("other programs")), (1, has_note), "{printed}");
        assert!(!printed.contains("busy"), "{printed}");
        assert_eq!(tool("recheck", &run, &["--fail-on", "any-unless-busy"]).0, 1);
    }

    record_slowdown(&run, 2.0);
    let (code, printed) = tool("recheck", &run, &[]);
    assert_eq!(code, 2, "{printed}");
    assert_eq!(verdicts(&run), json!(["inconclusive", "held", "inconclusive"]));
    assert!(
        printed.contains("\nThe machine was busy, and a check was inconclusive: V14: "),
        "{printed}"
    );
    for fail_on in ["safety", "any-unless-busy"] {
        assert_eq!(tool("recheck", &run, &["--fail-on", fail_on]).0, 0);
    }
}

#[test]
fn run_that_held_on_a_busy_machine_says_so_first_and_once() {
    let (_folder, run) = written_run(|_| ());
    record_slowdown(&run, 7.2);
    let (code, printed) = tool("recheck", &run, &[]);
    assert_eq!(code, 0, "{printed}");
    assert!(printed.contains("verdict held\nnote    the machine was busy"), "{printed}");

    let page = fs::read_to_string(run.join("report.html")).unwrap();
    assert!(page.contains("</h1><p id=\"busy\">"));
    for text in [printed, page] {
        assert_eq!(text.matches("by a factor of 7.2").count(), 1);
    }
}

#[test]
fn busy_machine_excuses_no_safety_violation() {
    let (_folder, run) = written_run(be_slow_and_wrong);
    record_slowdown(&run, 8.0);
    let (code, printed) = tool("recheck", &run, &["--fail-on", "safety"]);
    assert_eq!(code, 1, "{printed}");
    assert_eq!(verdicts(&run), json!(["violated", "violated", "inconclusive"]));
    assert!(printed.contains("; the machine was busy, which is no excuse.\n"), "{printed}");
}

#[test]
fn older_verdict_without_the_two_parts_counts_as_a_whole() {
    let (_folder, run) = written_run(answer_late_after_the_last_kill);
    tool("recheck", &run, &[]);
    let mut older = verdict_json(&run);
    older
        .as_object_mut()
        .unwrap()
        .retain(|key, _| !matches!(key.as_str(), "safety" | "objectives"));
    let older: Verdict = serde_json::from_value(older).unwrap();
    assert_eq!(
        (older.exit_on(FailOn::Safety), Summary::of(&older).headline.as_str()),
        (Exit::Violated, "violated")
    );
    assert!(Summary::of(&older).safety.contains("recheck"));
}

/// After the last kill, all but a few calls wait for 15 s.
fn serve_only_a_few(run: &mut Run) {
    const WAIT_NS: u64 = 15_000_000_000;
    let killed_ns = last_kill_ns(run);
    let late = answers(run).filter(|answer| {
        answer.at_ns > killed_ns && !matches!(answer.outcome, Outcome::Unknown { .. })
    });
    late.filter(|answer| answer.op.0 % 50 != 0).for_each(|answer| answer.at_ns += WAIT_NS);

    for record in &mut run.records {
        match record {
            Record::Phase { at_ns, phase } if *phase >= Phase::Ask => *at_ns += WAIT_NS,
            Record::Process(ProcessEvent {
                at_ns,
                step: ProcessStep::Exited { code: Some(0), .. },
                ..
            }) => *at_ns += WAIT_NS,
            _ => {}
        }
    }
}

#[test]
fn collapse_opens_the_summary_and_fails_safety_unless_the_machine_was_busy() {
    let (_folder, run) = written_run(serve_only_a_few);
    let (code, printed) = tool("recheck", &run, &["--fail-on", "safety"]);
    let opening = printed.split("\n\n").nth(1).and_then(|part| part.lines().next()).unwrap();
    assert!(code == 1 && opening.contains("violated: service stayed down"), "{printed}");

    record_slowdown(&run, 2.0);
    let (code, printed) = tool("recheck", &run, &["--fail-on", "safety"]);
    assert!(code == 0 && printed.contains("but service may not have come back"), "{printed}");
}
