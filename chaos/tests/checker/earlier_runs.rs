//! The `show`, `list` and `diff` commands, tested through the binary.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;
use stampede_chaos_history::{FaultStage, Phase, Record, RunFolder};
use stampede_chaos_run::recheck::recheck;

use crate::TOOL;
use crate::fixtures::{Run, clean};
use crate::mutations::{faults, invokes, writes};

fn tool(arguments: &[&str]) -> Output {
    Command::new(TOOL).args(arguments).output().expect("the tool starts")
}

/// Runs the tool, asserts that it exits with 0, and returns its output.
fn stdout_of(arguments: &[&str]) -> String {
    let output = tool(arguments);
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn json_of(arguments: &[&str]) -> Value {
    serde_json::from_str(&stdout_of(&[arguments, &["--output", "json"]].concat())).unwrap()
}

fn write(run: &Run, root: &Path) -> RunFolder {
    let folder = run.write(root);
    recheck(&folder).unwrap();
    folder
}

fn path(folder: &RunFolder) -> &str {
    folder.root().to_str().unwrap()
}

#[test]
fn show_prints_the_results() {
    let drills = tempfile::tempdir().unwrap();
    let mut run = clean(7, 600, 12);
    run.facts.exit = Some(0);
    run.facts.command = "stampede-chaos run synthetic --seed 7".into();
    let folder = write(&run, &drills.path().join("one"));
    let text = stdout_of(&["show", path(&folder)]);
    for line in [
        "scenario  synthetic, seed 7",
        "started   2023-11-14T22:13:20.000Z",
        "verdict   held",
        "exit      0 (held)",
        "again     stampede-chaos run synthetic --seed 7",
    ] {
        assert!(text.lines().any(|said| said == line), "{line}\n{text}");
    }
    assert_eq!(
        text.lines()
            .filter(|line| line.contains("kill-leader") && line.contains("  yes  "))
            .count(),
        2,
        "{text}"
    );
    let json = json_of(&["show", path(&folder)]);
    assert_eq!((&json["verdict"]["verdict"], &json["exit"]), (&"held".into(), &0.into()));
    assert_eq!(json["fault_kinds"][0]["landed"], 2);
    assert!(
        json["verdict"]["fault_times"][0]["writes_after_ms"].as_f64().unwrap() >= 300.0,
        "{json:#}"
    );
}

#[test]
fn show_gives_the_margins_and_names_what_was_not_provoked() {
    let drills = tempfile::tempdir().unwrap();
    let folder = write(&clean(7, 600, 12), &drills.path().join("one"));
    let text = stdout_of(&["show", path(&folder)]);
    let all = json_of(&["show", path(&folder)])["verdict"]["invariants"].as_array().unwrap().len();
    let held =
        format!(" all {} invariants that were tested; not provoked: V15, V18, V19, V22\n", all - 4);
    for part in
        [held.as_str(), ", under kill-leader\n", " first_success: at most ", " p99_back: at most "]
    {
        assert!(text.contains(part), "{part}\n{text}");
    }
}

#[test]
fn headline_orders_leave_out_the_probe_and_match_their_rate() {
    let drills = tempfile::tempdir().unwrap();
    let mut run = clean(7, 600, 12);
    let whole = recheck(&run.write(&drills.path().join("whole"))).unwrap();
    // Everything before the first fault now comes before the warm-up, as a probe does.
    let first_fault_ns =
        faults(&mut run).find(|it| it.stage == FaultStage::Injected).unwrap().at_ns;
    for record in &mut run.records {
        if let Record::Phase { at_ns, phase: Phase::WarmUp | Phase::Faults } = record {
            *at_ns = first_fault_ns;
        }
    }
    let probed = recheck(&run.write(&drills.path().join("probed"))).unwrap();
    let orders = probed.stats.unwrap().orders_in_traffic;
    assert_eq!(probed.orders_issued, whole.orders_issued);
    assert!(orders < whole.stats.unwrap().orders_in_traffic);
    let seconds = orders as f64 / probed.orders_per_s;
    assert!((seconds - probed.traffic_s).abs() < 0.1, "{seconds} {}", probed.traffic_s);
}

#[test]
fn list_compares_a_run_with_the_previous_one_of_its_scenario() {
    let drills = tempfile::tempdir().unwrap();
    for (started_at_ms, scenario, pause_ms) in [(1, "a", 200.0), (2, "b", 900.0), (3, "a", 300.0)] {
        let mut run = clean(7, 600, 12);
        run.facts.started_at_ms = started_at_ms;
        run.facts.scenario = scenario.into();
        let folder = write(&run, &drills.path().join(started_at_ms.to_string()));
        let mut verdict: Value =
            serde_json::from_slice(&fs::read(folder.verdict()).unwrap()).unwrap();
        verdict["stats"]["longest_pause"]["took_ms"] = serde_json::json!(pause_ms);
        fs::write(folder.verdict(), verdict.to_string()).unwrap();
    }
    let list = ["list", drills.path().to_str().unwrap()];
    let text = stdout_of(&list);
    assert!(text.lines().nth(1).unwrap().contains("  300 ms ×1.50  "), "{text}");
    assert!(text.lines().skip(2).all(|line| !line.contains('×')), "{text}");
    assert_eq!(json_of(&list)[0]["longest_pause_ms"], 300.0);
}

#[test]
fn closed_pipe_does_not_change_the_exit_code() {
    let drills = tempfile::tempdir().unwrap();
    let folder = write(&clean(7, 600, 12), &drills.path().join("one"));
    for (arguments, code) in [
        (["recheck", path(&folder)], 0),
        (["plan", "smoke"], 0),
        (["plan", "no-such-scenario"], 64),
    ] {
        let (reader, closed_pipe) = std::io::pipe().unwrap();
        drop(reader);
        let ended = Command::new(TOOL)
            .args(arguments)
            .stdout(closed_pipe.try_clone().unwrap())
            .stderr(closed_pipe)
            .status()
            .unwrap();
        assert_eq!(ended.code(), Some(code), "{arguments:?}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn write_error_on_stdout_is_a_tool_failure() {
    let full = fs::File::options().write(true).open("/dev/full").unwrap();
    let ended = Command::new(TOOL).args(["plan", "smoke"]).stdout(full).output().unwrap();
    assert_eq!(ended.status.code(), Some(3));
    assert!(String::from_utf8_lossy(&ended.stderr).contains("failed to write the output"));
}

#[test]
fn show_reports_an_unchecked_run() {
    let drills = tempfile::tempdir().unwrap();
    let mut run = clean(7, 600, 12);
    run.facts.exit = Some(4);
    let folder = run.write(&drills.path().join("guarded"));
    let text = stdout_of(&["show", path(&folder)]);
    assert!(
        text.contains("verdict   not judged\nexit      4 (stopped by a guard, cleaned up)\n"),
        "{text}"
    );
    assert!(text.contains(&format!("stampede-chaos recheck {}", path(&folder))), "{text}");
}

#[test]
fn list_is_newest_first_and_skips_corrupt_runs() {
    let drills = tempfile::tempdir().unwrap();
    for (name, started_at_ms) in [("middle", 2_000), ("newest", 3_000), ("oldest", 1_000)] {
        let mut run = clean(7, 600, 12);
        run.facts.started_at_ms = started_at_ms;
        write(&run, &drills.path().join(name));
    }
    for damaged in ["no-facts", "no-verdict"] {
        clean(7, 600, 12).write(&drills.path().join(damaged));
    }
    fs::write(drills.path().join("no-facts/run.json"), "{").unwrap();
    fs::write(drills.path().join("no-verdict/verdict.json"), "torn").unwrap();
    fs::create_dir(drills.path().join("something-else")).unwrap();

    let list = ["list", drills.path().to_str().unwrap()];
    let output = tool(&list);
    assert_eq!(output.status.code(), Some(0));
    let text = String::from_utf8(output.stdout).unwrap();
    let names: Vec<&str> =
        text.lines().map(|line| line.split_whitespace().last().unwrap()).collect();
    assert_eq!(names, ["run", "newest", "middle", "oldest"], "{text}");
    let complaints = String::from_utf8(output.stderr).unwrap();
    assert_eq!(complaints.lines().count(), 2, "{complaints}");
    assert!(
        complaints.contains("no-facts/run.json") && complaints.contains("no-verdict/verdict.json"),
        "{complaints}"
    );

    let json = json_of(&list);
    let started: Vec<&Value> =
        json.as_array().unwrap().iter().map(|run| &run["started_at_ms"]).collect();
    assert_eq!(started, [3_000, 2_000, 1_000]);
    assert_eq!(json[0]["verdict"], "held");
}

#[test]
fn diff_ignores_reworded_titles() {
    let drills = tempfile::tempdir().unwrap();
    let [old, new] =
        ["old", "new"].map(|name| write(&clean(7, 600, 12), &drills.path().join(name)));
    let mut verdict: Value = serde_json::from_slice(&fs::read(new.verdict()).unwrap()).unwrap();
    verdict["invariants"][0]["name"] = "an earlier title".into();
    verdict["failures_2024"][0]["what"] = "an earlier description".into();
    fs::write(old.verdict(), verdict.to_string()).unwrap();

    assert_eq!(json_of(&["diff", path(&old), path(&new)])["differences"], serde_json::json!([]));
}

/// Lengthens every call of the run.
fn delay(run: &mut Run, by_ns: u64) {
    for invoke in invokes(run) {
        invoke.intended_ns = invoke.intended_ns.saturating_sub(by_ns);
    }
}

#[test]
fn diff_of_folders_fails_only_beyond_the_spread() {
    let drills = tempfile::tempdir().unwrap();
    let altered_side = |name: &str, delays_ms: &[u64], alter: fn(&mut Run)| {
        let folder = drills.path().join(name);
        fs::create_dir(&folder).unwrap();
        for delay_ms in delays_ms {
            let mut run = clean(7, 600, 12);
            delay(&mut run, delay_ms * 1_000_000);
            alter(&mut run);
            write(&run, &folder.join(delay_ms.to_string()));
        }
        folder.to_str().unwrap().to_owned()
    };
    let side = |name: &str, delays_ms: &[u64]| altered_side(name, delays_ms, |_| {});
    let old = side("old", &[0, 4, 8]);
    let diff = |new: String| {
        let output = tool(&["diff", &old, &new]);
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };

    let (exit, noisy) = diff(side("noisy", &[9, 12, 14]));
    assert_eq!(exit, 0, "{noisy}");
    assert!(noisy.contains("within the spread") && noisy.contains("b is no worse"), "{noisy}");

    let (exit, slow) = diff(side("slow", &[30, 33, 36]));
    assert_eq!(exit, 1, "{slow}");
    assert!(slow.contains("b is worse than a: latency p50, ms"), "{slow}");

    let (exit, few) = diff(side("few", &[30, 33]));
    assert_eq!(exit, 2, "{few}");
    assert!(few.contains("at least 3 runs each"), "{few}");

    let crash = |run: &mut Run| run.facts.problems.push("node 1 exited".into());
    assert_eq!(diff(altered_side("crashing", &[0, 4, 8], crash)).0, 2);

    let strict = |run: &mut Run| run.facts.bounds.first_success_ms = 1;
    let (_, missed) = diff(altered_side("missing", &[0, 4, 8], strict));
    assert!(missed.contains("b is worse than a: first_success beyond its bound"), "{missed}");

    let mixed = side("mixed", &[1, 2]);
    let mut other_build = clean(7, 600, 12);
    other_build.facts.versions.insert("stampede".into(), "version 2".into());
    write(&other_build, &Path::new(&mixed).join("other"));
    assert_eq!(diff(mixed).0, 64);
}

#[test]
fn diff_reports_differences_and_ratios() {
    let drills = tempfile::tempdir().unwrap();
    let one = write(&clean(7, 600, 12), &drills.path().join("one"));
    let mut other = clean(7, 600, 12);
    other.facts.versions.insert("stampede".into(), "version 2".into());
    // Make one response impossible.
    let written = writes(&mut other).find(|written| written.receipt.place.log_index > 50);
    written.unwrap().receipt.place.log_index += 1;
    // Double every latency.
    delay(&mut other, 4_500_000);
    let other = write(&other, &drills.path().join("other"));

    let json = json_of(&["diff", path(&one), path(&other)]);
    let difference = |what: &str| {
        let all = json["differences"].as_array().unwrap();
        all.iter()
            .find(|one| one["what"].as_str().unwrap().starts_with(what))
            .cloned()
            .unwrap_or_default()
    };
    assert_eq!(
        (&difference("verdict")["a"], &difference("verdict")["b"]),
        (&"held".into(), &"violated".into())
    );
    assert_eq!(difference("build of stampede")["b"], "version 2");
    assert!(difference("V11 ")["b"].as_str().unwrap().starts_with("violated"), "{json:#}");
    let ratio = difference("latency p50")["ratio"].as_f64().unwrap();
    assert!((1.5..2.5).contains(&ratio), "{ratio}");
    assert_eq!(difference("seed"), Value::Null, "the same");
    assert!(stdout_of(&["diff", path(&one), path(&other)]).contains(&format!("×{ratio}")));

    let same = stdout_of(&["diff", path(&one), path(&one)]);
    assert!(same.contains("nothing differs"), "{same}");
}

#[test]
fn folder_without_a_run_is_a_usage_error() {
    let folder = tempfile::tempdir().unwrap();
    let there = folder.path().to_str().unwrap();
    for (arguments, why) in [
        (vec!["show", there], "is not the folder of a run: it has no run.json"),
        (vec!["diff", there, there], "is not the folder of a run: it has no run.json"),
        (vec!["show", "no-such-run"], "neither no-such-run nor target/drills/no-such-run exists"),
        (vec!["list", "no-such-folder"], "no-such-folder"),
    ] {
        let output = tool(&arguments);
        let complaint = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(64), "{arguments:?}: {complaint}");
        assert!(complaint.contains(why), "{arguments:?}: {complaint}");
    }
}

#[test]
fn show_finds_a_run_by_name_and_defaults_to_the_newest() {
    let place = tempfile::tempdir().unwrap();
    let drills = place.path().join("target/drills");
    fs::create_dir_all(&drills).unwrap();
    for (name, started_at_ms) in [("first", 1_000), ("second", 2_000)] {
        let mut run = clean(7, 600, 12);
        run.facts.started_at_ms = started_at_ms;
        run.write(&drills.join(name));
    }
    let show = |arguments: &[&str]| {
        let mut tool = Command::new(TOOL);
        let output = tool.arg("show").args(arguments).current_dir(place.path()).output().unwrap();
        String::from_utf8(output.stdout).unwrap().lines().next().unwrap_or_default().to_owned()
    };
    assert_eq!(show(&["first"]), "run       target/drills/first");
    assert_eq!(show(&[]), "run       target/drills/second");
}
