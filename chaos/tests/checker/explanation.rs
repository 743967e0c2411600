//! The opening sentence of a failed run, in the terminal, in `show` and in the report.

use std::fs;
use std::process::Command;

use serde_json::json;
use stampede_chaos_checks::verdict::Ruling;
use stampede_chaos_history::{Outcome, Record, RunFolder};
use stampede_chaos_proto::admin::ScanHeader;
use stampede_chaos_proto::admin::scan_ledger_response::Item;
use stampede_chaos_report::summary::Summary;
use stampede_chaos_run::recheck::recheck;
use stampede_chaos_util::stats::{MS, ms, wall_time};

use crate::TOOL;
use crate::fixtures::{Run, clean};
use crate::mutations::{answers, faults, header_of, verdict_of};

fn printed(command: &str, run: &RunFolder) -> String {
    let output = Command::new(TOOL).arg(command).arg(run.root()).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

/// Gives every response beyond entry 50 a wrong position, and returns the time of the first.
fn fork(run: &mut Run) -> u64 {
    let mut first_ns = u64::MAX;
    for answer in answers(run) {
        if let Outcome::Written(written) = &mut answer.outcome
            && written.receipt.place.log_index > 50
        {
            written.receipt.place.log_index += 1;
            first_ns = first_ns.min(answer.at_ns);
        }
    }
    first_ns
}

#[test]
fn many_violations_open_with_one_sentence_and_fit_on_a_screen() {
    let mut run = clean(7, 600, 12);
    let forked_ns = fork(&mut run);
    let (_root, folder) = run.write_temporary();
    let error = |after_ms: u64, event: &str, message: &str| {
        let timestamp = wall_time(run.facts.started_at_ms + forked_ns / MS + after_ms);
        json!({
            "timestamp": timestamp, "level": "ERROR", "event": event, "message": message,
            "log_index": 51,
        })
    };
    let noise = error(0, "disk_low", "the disk is low");
    let diagnosis = error(60_000, "history_forked", "two nodes differ");
    let node = folder.nodes().join("node-2");
    fs::create_dir_all(&node).unwrap();
    fs::write(node.join("stderr.log"), format!("{noise}\n{{\"torn\n{diagnosis}\n")).unwrap();

    let explanation = recheck(&folder).unwrap().explanation.unwrap();
    let sentence = explanation.sentence.as_str();
    let at_ms = explanation.checks[0].at_ms.unwrap();
    assert!((at_ms - ms(forked_ns)).abs() < 2_000.0, "{sentence}");
    assert!(sentence.starts_with("At ") && sentence.contains(") was violated: "), "{sentence}");
    assert!(sentence.ends_with("node 2 logged \"two nodes differ\" (log index 51)."), "{sentence}");

    let summary = printed("recheck", &folder);
    assert!(summary.lines().count() <= 24 && summary.contains("\nthen    "), "{summary}");
    for part in ["\nverdict violated\norders  ", "\nV1          violated", "\nV2          held"] {
        assert!(summary.contains(part), "{summary}");
    }
    for text in [summary, printed("show", &folder)] {
        assert!(text.lines().any(|line| line == sentence), "{text}");
        assert!(!text.contains("Some(") && !text.contains(" { "), "{text}");
    }
    let page = fs::read_to_string(folder.report()).unwrap();
    assert!(page.contains("<p id=\"explanation\" data-at-ms=\""));
}

#[test]
fn divergence_is_dated_when_it_was_seen_and_not_when_its_entry_was_committed() {
    let mut run = clean(7, 600, 12);
    let end = run.records.pop().unwrap();
    let Record::Phase { at_ns, .. } = end else { panic!("a history ends with a phase") };
    for (node, digest) in [(1, "one"), (2, "another")] {
        run.records.push(Record::Digest { at_ns, node, log_index: 5, digest: digest.into() });
    }
    run.records.push(end);

    let verdict = verdict_of(&run);
    let cause = &verdict.explanation.unwrap().checks[0];
    assert!(cause.text.ends_with("different ledgers after log entry 5"), "{cause:?}");
    assert_eq!(cause.at_ms, Some(ms(at_ns)));
}

/// Removes the orders of three stamps from node 3's scan, and lets `alter` change its header.
fn sentence_for_missing_orders(alter: impl FnOnce(&mut ScanHeader)) -> String {
    let mut run = clean(7, 600, 12);
    let scan = run.scans.get_mut(&3).unwrap();
    scan.retain(|item| !matches!(&item.item, Some(Item::Order(order)) if order.quantity == 3));
    alter(header_of(scan));

    let verdict = verdict_of(&run);
    assert_eq!(verdict.safety, Some(Ruling::Violated));
    verdict.explanation.unwrap().sentence
}

#[test]
fn incomplete_scan_is_the_cause_only_if_the_ledger_is_intact() {
    let skipped = sentence_for_missing_orders(|_| {});
    assert!(skipped.contains("the scan of node 3 is incomplete: it lacks "), "{skipped}");

    for lost in [
        sentence_for_missing_orders(|header| header.scanned_digest = "00ff".into()),
        sentence_for_missing_orders(|header| header.totals.as_mut().unwrap().orders_issued -= 1),
    ] {
        assert!(!lost.contains("incomplete"), "{lost}");
    }
}

#[test]
fn fault_of_an_earlier_release_gets_its_true_name_and_still_counts() {
    let mut run = clean(7, 600, 12);
    let mut number = 0;
    for event in faults(&mut run) {
        event.kind = "isolate-leader".into();
        number = event.fault;
    }
    let last =
        json!({ "number": number, "kind": "isolate-leader", "parameters": { "point": "machine" } });
    let first = json!({ "number": number - 1, "kind": "isolate-leader", "parameters": {} });
    run.facts.plan = json!({ "faults": [first], "when": [{ "rounds": [[last]] }] });
    run.facts.required_faults[0].kind = "isolate-leader".into();
    run.facts.required_faults[0].at_least = 2;
    let (_root, folder) = run.write_temporary();

    let verdict = recheck(&folder).unwrap();
    assert_eq!(json!(verdict.faults), json!({ "dead-machine": 1, "isolate-leader": 1 }));
    assert_eq!(json!(verdict.verdict), "held");

    let page = fs::read_to_string(folder.report()).unwrap();
    for text in [printed("recheck", &folder), printed("show", &folder), page] {
        assert!(text.contains("dead-machine"), "{text}");
    }
}

#[test]
fn inconclusive_run_opens_with_its_problem_even_if_it_missed_an_objective() {
    let mut run = clean(7, 600, 12);
    assert_eq!(verdict_of(&run).explanation, None);

    run.facts.problems.push("node 2 ended by itself".into());
    run.facts.bounds.first_success_ms = 1;
    let verdict = verdict_of(&run);
    assert_eq!(Summary::of(&verdict).headline, "safety inconclusive, objectives missed");
    assert_eq!(
        verdict.explanation.unwrap().sentence,
        "A check was inconclusive: V20: node 2 ended by itself."
    );
}
