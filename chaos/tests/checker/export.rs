//! The `export` command, tested through the binary.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use stampede_chaos_history::*;
use stampede_chaos_proto::admin::{ManualEntry, manual_entry, refund_command};
use stampede_chaos_proto::v1::{PresentOrder, PresentStamp, PresentState};

use crate::TOOL;
use crate::fixtures::{Rehearsal, Run, Shape, clean, restored};
use crate::mutations::answers;

const MANUAL: &str = include_str!("../../../docs/drills/export.md");
const END_RECORD: Record = Record::Phase { at_ns: 9_000, phase: Phase::End };

fn tool(run: &Path) -> Command {
    let mut tool = Command::new(TOOL);
    tool.arg("export").arg(run);
    tool
}

struct Export {
    code: i32,
    lines: Vec<Value>,
    stderr: String,
}

impl Export {
    fn from_tool(tool: &mut Command) -> Self {
        let output = tool.output().unwrap();
        let lines = String::from_utf8(output.stdout)
            .unwrap()
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect();
        Self {
            code: output.status.code().unwrap(),
            lines,
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }

    fn from_run(run: &Run) -> Self {
        Self::after(run, |_| {})
    }

    /// Exports the run after a change to its folder.
    fn after(run: &Run, change: impl FnOnce(&RunFolder)) -> Self {
        let (_root, folder) = run.write_temporary();
        change(&folder);
        Self::from_tool(&mut tool(folder.root()))
    }

    fn all(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.lines.iter().filter(move |line| line["type"] == kind)
    }

    fn assert_incomplete(&self, why: &str) {
        let end = self.lines.last().unwrap();
        assert_eq!(
            (self.code, &end["type"], &end["complete"]),
            (2, &json!("end"), &json!(false)),
            "{}",
            self.stderr
        );
        assert!(end["problems"][0].as_str().unwrap().contains(why), "{end}");
        assert!(self.stderr.contains(why), "{}", self.stderr);
    }
}

fn run_with(records: impl IntoIterator<Item = Record>) -> Run {
    let (log, scans, events) = Default::default();
    Run {
        facts: RunFacts::default(),
        records: records.into_iter().collect(),
        log,
        scans,
        events,
        old: None,
    }
}

fn payment() -> PaymentName {
    PaymentName { gateway: "xendit".into(), payment_id: "p-1".into() }
}

fn pay() -> Request {
    Request::RecordPayment { payment: payment(), order: [7; 16], amount_idr: 20_000, details: None }
}

fn paid() -> Outcome {
    let codes = CodesSeen {
        count: 2,
        fold: u64::from_le_bytes([0x01, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef]),
    };
    let serials = Some(SerialsSeen { series: *b"A24", first_number: 1_000, quantity: 2, codes });
    let receipt = Receipt { place: Place { log_index: 9, offset: 1 }, replayed: false, term: 2 };
    Outcome::Written(Written {
        receipt,
        answer: WriteAnswer::Recorded { outcome: PaymentOutcome::Applied, serials },
    })
}

fn invoke(op: u64, request: Request) -> Record {
    let op = OpId(op);
    let purpose = Purpose::Traffic;
    Record::Invoke(Invoke {
        intended_ns: 900,
        session: 3,
        node: 2,
        ..Invoke::unary(op, 1_000, purpose, request)
    })
}

fn answer(op: u64, outcome: Outcome) -> Record {
    Record::Return(Return { op: OpId(op), at_ns: 5_000, outcome })
}

#[test]
fn call_is_exported_as_the_manual_shows_it() {
    let example = MANUAL.split("```json").nth(1).unwrap().split("```").next().unwrap();
    let export = Export::from_run(&run_with([invoke(7, pay()), answer(7, paid()), END_RECORD]));
    let expected = [
        serde_json::from_str(example).unwrap(),
        json!({"type": "phase", "at_ns": 9_000, "phase": "end"}),
        json!({"type": "end", "complete": true, "calls": 1, "problems": []}),
    ];
    assert_eq!(export.lines[1..], expected);
    assert_eq!((export.code, export.stderr.as_str()), (0, ""));
}

#[test]
fn only_a_response_that_rules_out_an_effect_is_a_failure() {
    let outcomes = [
        Outcome::Read(Read { read_index: Some(4), ledger_time_ms: 8, answer: ReadAnswer::Absent }),
        Outcome::Refused { reason: "ORDER_UNKNOWN".into(), field: "".into(), place: None, term: 2 },
        Outcome::NotDone { reason: "NO_LEADER".into() },
        Outcome::Unknown { why: "deadline".into() },
    ];
    // All four calls overlap.
    let invokes = (1..=4).rev().map(|op| invoke(op, pay()));
    let answers = (1..).zip(outcomes).map(|(op, outcome)| answer(op, outcome));
    let late = Record::LateReturn(Return { op: OpId(4), at_ns: 7_000, outcome: paid() });
    let export = Export::from_run(&run_with(invokes.chain(answers).chain([late, END_RECORD])));

    let calls: Vec<Value> = export
        .all("call")
        .map(|call| json!([call["op"], call["outcome"], call["response"]]))
        .collect();
    let expected = [
        json!([1, "ok", {"type": "read", "read_index": 4, "ledger_time_ms": 8, "answer": {"type": "absent"}}]),
        json!([2, "failed", {"type": "refused", "reason": "ORDER_UNKNOWN", "field": "", "place": null, "term": 2}]),
        json!([3, "failed", {"type": "not_done", "reason": "NO_LEADER"}]),
        json!([4, "unknown", {"type": "unknown", "why": "deadline"}]),
    ];
    assert_eq!(calls, expected);
    let late = export.all("late_response").next().unwrap();
    assert_eq!(
        json!([late["op"], late["end_ns"], late["outcome"], late["response"]["type"]]),
        json!([4, 7_000, "ok", "written"])
    );
    assert_eq!(export.code, 0, "{}", export.stderr);
}

#[test]
fn digests_lists_and_protocol_messages_are_readable() {
    let reversal = manual_entry::Reversal { reference: "r-1".into(), kind: 2, amount: None };
    let approval = refund_command::Command::Approve(ManualEntry {
        entry: Some(manual_entry::Entry::Reversal(reversal)),
    });
    let requests = [
        Request::VerifySerial {
            code: "a\n\"b".into(),
            consistency: Consistency::Stale,
            document: Some([0x0a; 32]),
        },
        Request::ListOrders(Box::new(OrderList {
            states: vec![OrderState::AwaitingPayment],
            ..OrderList::default()
        })),
        Request::refund_step(&payment(), approval),
        Request::clerk_step(&payment(), 7, refund_command::Command::Claim("b-1".into())),
    ];
    let order = Some(PresentOrder { state: 2, unused: 1 });
    let stamp = Some(PresentStamp { status: 99, seals: 0 });
    let present = Record::Present {
        at_ns: 1,
        first: Place::default(),
        state: PresentState { order, stamp, ..Default::default() },
    };
    let calls =
        (1..).zip(requests).flat_map(|(op, request)| [invoke(op, request), answer(op, paid())]);
    let export = Export::from_run(&run_with(calls.chain([present, END_RECORD])));

    let [verify, list, approve, claim] = [1, 2, 3, 4].map(|line| &export.lines[line]["request"]);
    assert_eq!(
        *verify,
        json!({"type": "verify_serial", "code": "a\n\"b", "consistency": "stale", "document": "0a".repeat(32)})
    );
    assert_eq!(
        json!([export.lines[1]["is_write"], export.lines[1]["is_linearizable"]]),
        json!([false, false])
    );
    assert_eq!(json!([list["type"], list["states"]]), json!(["list_orders", ["awaiting_payment"]]));
    let entry =
        json!({"type": "reversal", "reference": "r-1", "kind": "chargeback", "amount": null});
    assert_eq!(approve["step"], json!({"type": "approve", "entry": entry}));
    assert_eq!(claim["step"], json!({"type": "claim", "batch": "b-1"}));
    let state = &export.all("present").next().unwrap()["state"];
    assert_eq!(json!([state["order"]["state"], state["stamp"]["status"]]), json!(["issued", 99]));
}

#[test]
fn every_record_is_exported_under_a_documented_type() {
    let run = clean(7, 600, 12);
    let export = Export::from_run(&run);
    let header = json!({
        "type": "run", "format": 1, "scenario": "synthetic", "seed": 7, "nodes": [1, 2, 3],
        "started_at_ms": 1_700_000_000_000_u64, "restore": null, "omitted": [],
    });
    assert_eq!(export.lines[0], header);
    let calls = run.records.iter().filter(|record| matches!(record, Record::Invoke(_))).count();
    assert_eq!(
        export.lines.last().unwrap(),
        &json!({"type": "end", "complete": true, "calls": calls, "problems": []})
    );
    // A call's two records make one line.
    assert_eq!(
        (export.all("call").count(), export.lines.len()),
        (calls, run.records.len() - calls + 2)
    );

    let mut fault = export.all("fault").next().unwrap().clone();
    assert!(fault["at_ns"].take().is_u64());
    let kill = json!({
        "type": "fault", "at_ns": null, "fault": 1, "stage": "injected", "kind": "kill-leader", "node": 1, "role": "leader", "term": 1,
    });
    assert_eq!(fault, kill);
    for kind in
        export.lines.iter().map(|line| line["type"].as_str().unwrap()).collect::<BTreeSet<_>>()
    {
        assert!(MANUAL.contains(&format!("`{kind}`")), "{kind}");
    }
}

/// An independent checker, which knows only the exported lines. It returns the broken rules.
fn violations(export: &Export) -> BTreeSet<&'static str> {
    let number = |value: &Value| value.as_u64().unwrap();
    let mut found = BTreeSet::new();
    let mut owners = BTreeMap::new();
    let mut placed_ns = BTreeMap::new();
    for call in export.all("call").filter(|call| call["outcome"] == "ok") {
        let order = call["request"]["order"].as_str();
        let answer = &call["response"]["answer"];
        let is_after_placing =
            placed_ns.get(&order).is_some_and(|end_ns| *end_ns < number(&call["start_ns"]));
        match answer["type"].as_str().unwrap() {
            "placed" => drop(placed_ns.entry(order).or_insert(number(&call["end_ns"]))),
            "absent"
                if is_after_placing
                    && call["request"]["type"] == "get_order"
                    && call["is_linearizable"] == true =>
            {
                found.insert("an acknowledged order was not found");
            }
            "recorded" if !answer["serials"].is_null() => {
                let series = answer["serials"]["series"].as_str();
                let first = number(&answer["serials"]["first_number"]);
                for serial in first..first + number(&answer["serials"]["quantity"]) {
                    if *owners.entry((series, serial)).or_insert(order) != order {
                        found.insert("a serial was issued twice");
                    }
                }
            }
            _ => {}
        }
    }
    found
}

#[test]
fn another_checker_finds_violations_in_the_lines_alone() {
    assert_eq!(violations(&Export::from_run(&clean(7, 600, 12))), BTreeSet::new());

    let with_outcomes = |change: fn(&mut Outcome)| {
        let mut run = clean(7, 600, 12);
        for answer in answers(&mut run) {
            change(&mut answer.outcome);
        }
        Vec::from_iter(violations(&Export::from_run(&run)))
    };
    let repeat_serials = |outcome: &mut Outcome| {
        if let Outcome::Written(Written {
            answer: WriteAnswer::Recorded { serials: Some(serials), .. },
            ..
        }) = outcome
        {
            serials.first_number %= 100;
        }
    };
    assert_eq!(with_outcomes(repeat_serials), ["a serial was issued twice"]);
    let forget_orders = |outcome: &mut Outcome| {
        if let Outcome::Read(Read { answer: answer @ ReadAnswer::Order(_), .. }) = outcome {
            *answer = ReadAnswer::Absent;
        }
    };
    assert_eq!(with_outcomes(forget_orders), ["an acknowledged order was not found"]);
}

#[test]
fn header_names_a_restore_and_the_calls_that_are_left_out() {
    let run = restored(7, Shape::mixed(600, 12), Rehearsal::FLOOR);
    let export =
        Export::after(&run, |folder| fs::write(folder.root().join("uploads.bin"), "").unwrap());
    let RestoreFacts { restored_ns, announced, .. } = run.old.unwrap().restore;
    let restore = json!({"restored_ns": restored_ns, "kept_through": announced.kept_through, "gaps": announced.gaps});
    assert_eq!(
        json!([export.lines[0]["restore"], export.lines[0]["omitted"]]),
        json!([restore, ["uploads.bin"]])
    );
    assert!(
        export.stderr.contains("the calls in uploads.bin are not part of the export"),
        "{}",
        export.stderr
    );
}

#[test]
fn damaged_history_is_exported_up_to_the_damage() {
    let run = run_with([invoke(1, pay()), answer(1, paid()), invoke(2, pay()), answer(2, paid())]);
    let after = |damage: fn(&mut Vec<u8>)| {
        Export::after(&run, |folder| {
            let mut bytes = fs::read(folder.history()).unwrap();
            damage(&mut bytes);
            fs::write(folder.history(), bytes).unwrap();
        })
    };
    let torn = (after(|bytes| bytes.truncate(bytes.len() - 1)), "torn after record 3");
    let corrupt =
        (after(|bytes| *bytes.last_mut().unwrap() ^= 1), "record 4 of the history is corrupt");
    for (export, why) in [torn, corrupt] {
        export.assert_incomplete(why);
        let calls: Vec<Value> = export
            .all("call")
            .map(|call| json!([call["op"], call["outcome"], call["end_ns"]]))
            .collect();
        assert_eq!(calls, [json!([1, "ok", 5_000]), json!([2, "unknown", null])]);
    }
}

#[test]
fn history_that_lacks_a_record_is_incomplete() {
    for (records, why) in [
        (vec![invoke(1, pay()), answer(1, paid())], "no end record"),
        (vec![invoke(1, pay()), END_RECORD], "lack their counterpart in the history: 1"),
        (vec![answer(1, paid()), END_RECORD], "lack their counterpart in the history: 1"),
        (
            vec![invoke(1, pay()), invoke(1, pay()), answer(1, paid()), END_RECORD],
            "lack their counterpart in the history: 1",
        ),
    ] {
        Export::from_run(&run_with(records)).assert_incomplete(why);
    }
}

#[test]
fn run_is_found_by_name_and_nothing_is_written_without_a_history() {
    let place = tempfile::tempdir().unwrap();
    let folder = run_with([END_RECORD]).write(&place.path().join("target/drills/monday"));
    let export = |name: &str| Export::from_tool(tool(Path::new(name)).current_dir(place.path()));
    assert_eq!(export("monday").code, 0);

    fs::write(folder.history(), "something else").unwrap();
    for (name, code, why) in
        [("monday", 3, "history.bin: not a history file"), ("tuesday", 64, "run not found")]
    {
        let export = export(name);
        assert_eq!((export.code, export.lines.len()), (code, 0), "{name}");
        assert!(export.stderr.contains(why), "{}", export.stderr);
    }
}

#[test]
fn closed_pipe_ends_the_export_quietly_and_a_full_disk_fails_it() {
    let drills = tempfile::tempdir().unwrap();
    // The first export fails within a line, and the second only when it is flushed.
    for (name, run) in [("long", clean(7, 600, 12)), ("short", run_with([END_RECORD]))] {
        let folder = run.write(&drills.path().join(name));
        let (reader, closed_pipe) = std::io::pipe().unwrap();
        drop(reader);
        let export = Export::from_tool(tool(folder.root()).stdout(closed_pipe));
        assert_eq!((export.code, export.stderr.as_str()), (0, ""), "{name}");
        if cfg!(target_os = "linux") {
            let full = fs::File::options().write(true).open("/dev/full").unwrap();
            let export = Export::from_tool(tool(folder.root()).stdout(full));
            assert_eq!(export.code, 3, "{name}");
            assert!(export.stderr.contains("failed to write the output"), "{}", export.stderr);
        }
    }
}
