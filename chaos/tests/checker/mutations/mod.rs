//! Mutation tests of the checker. A clean run holds. After one record is altered, the right
//! invariant is violated and names the offending call.

mod after_issue;
mod books;
mod calls;
mod cluster;
mod failures_2024;
mod history;
mod incidents;
mod ledger;
mod lists;
mod live;
mod lost_disks;
mod notices;
mod objectives;
mod payouts;
mod recovery;
mod releases;
mod repairs;
mod restore;
mod stopped;

use stampede_chaos_checks::consistency::linearizability_search;
use stampede_chaos_checks::evidence::{Answered, Op};
use stampede_chaos_checks::verdict::{Exit, FailOn, Objectives, Ruling, Verdict};
use stampede_chaos_checks::{Finding, Violation};
use stampede_chaos_history::*;
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_proto::admin::ledger_event::Event;
use stampede_chaos_proto::admin::scan_ledger_response::Item;
use stampede_chaos_proto::admin::{ExportLogResponse, ScanHeader, ScanLedgerResponse};
use stampede_chaos_run::recheck::recheck;

use crate::fixtures::{KEY, Run, SERIES, Shape, clean, clean_of, write_clean};

const SEED: u64 = 7;
/// Small, because nearly every test checks such a run. It needs this many rounds, though: after a
/// shorter one V14 is inconclusive, which `clean_runs_are_held` would report.
const ORDERS: u32 = 1_000;
const PER_ROUND: usize = 8;

pub(crate) fn verdict_of(run: &Run) -> Verdict {
    let (_root, folder) = run.write_temporary();
    recheck(&folder).unwrap()
}

fn mutated(alter: impl FnOnce(&mut Run)) -> Run {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    alter(&mut run);
    run
}

fn summary(verdict: &Verdict) -> String {
    let broken = verdict
        .invariants
        .iter()
        .filter(|finding| finding.violations > 0 || !finding.inconclusive.is_empty());
    broken
        .map(|finding| format!("{} {:?} {:?}\n", finding.id, finding.shown, finding.inconclusive))
        .collect()
}

fn finding_of<'a>(verdict: &'a Verdict, id: &str) -> &'a Finding {
    verdict.invariants.iter().find(|finding| finding.id == id).unwrap()
}

#[track_caller]
fn assert_exit(verdict: &Verdict, exit: Exit) {
    assert_eq!(verdict.exit(), exit, "{}", summary(verdict));
}

/// Safety must be violated, and each invariant must have a violation with these words.
#[track_caller]
fn assert_violates(verdict: &Verdict, expected: &[(&str, &str)]) {
    assert_eq!(verdict.exit_on(FailOn::Safety), Exit::Violated, "{}", summary(verdict));
    for (id, words) in expected {
        let is_shown = finding_of(verdict, id).shown.iter().any(|it| it.text.contains(words));
        assert!(is_shown, "{id}, {words}: {}", summary(verdict));
    }
}

/// What a mutation returns: the call that a violation must name, or nothing.
trait Culprit {
    fn op(self) -> Option<OpId>;
}

impl Culprit for OpId {
    fn op(self) -> Option<OpId> {
        Some(self)
    }
}

impl Culprit for () {
    fn op(self) -> Option<OpId> {
        None
    }
}

/// Alters a clean run and expects each of `ids` to be violated. The first must name the call that
/// `alter` returns, if any, and must be a safety violation, so that `--fail-on safety` fails too.
fn flags<C: Culprit>(ids: &[&str], alter: impl FnOnce(&mut Run) -> C) -> Verdict {
    let verdict = violated(ids, alter);
    assert_eq!(verdict.exit_on(FailOn::Safety), Exit::Violated, "{}", summary(&verdict));
    let first = finding_of(&verdict, ids[0]);
    assert!(first.safety_violations() > 0, "{first:?}");
    verdict
}

/// As [`flags`], for a change to the n-th answer that `wanted` picks. That call must be named.
fn flags_answer(
    ids: &[&str],
    n: usize,
    wanted: impl Fn(&Outcome) -> bool,
    alter: impl FnOnce(&mut Return),
) {
    flags(ids, |run| {
        let answer = answer(run, n, wanted);
        alter(answer);
        answer.op
    });
}

/// As [`flags`], for a missed objective: safety must hold.
fn misses<C: Culprit>(ids: &[&str], alter: impl FnOnce(&mut Run) -> C) {
    let verdict = violated(ids, alter);
    assert_eq!(
        (verdict.safety, verdict.objectives),
        (Some(Ruling::Held), Some(Objectives::Missed)),
        "{}",
        summary(&verdict)
    );
}

fn violated<C: Culprit>(ids: &[&str], alter: impl FnOnce(&mut Run) -> C) -> Verdict {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    let guilty = alter(&mut run).op();
    let verdict = verdict_of(&run);
    assert_exit(&verdict, Exit::Violated);
    for id in ids {
        let finding = finding_of(&verdict, id);
        assert!(finding.violations > 0, "{id} is silent: {}", summary(&verdict));
    }
    if let Some(guilty) = guilty {
        let first = finding_of(&verdict, ids[0]);
        assert!(
            first.shown.iter().any(|shown| shown.ops.contains(&guilty.0)),
            "{} is not named: {}",
            guilty.0,
            summary(&verdict)
        );
    }
    verdict
}

/// Alters a clean run and expects that check `id` cannot confirm safety.
fn cannot_confirm(id: &str, alter: impl FnOnce(&mut Run)) {
    let verdict = inconclusive(id, alter);
    assert_eq!(verdict.exit_on(FailOn::Safety), Exit::Inconclusive, "{}", summary(&verdict));
}

/// As [`cannot_confirm`], for an objective: safety must hold.
fn cannot_measure(id: &str, alter: impl FnOnce(&mut Run)) {
    let verdict = inconclusive(id, alter);
    let expected = (Some(Ruling::Held), Some(Objectives::Inconclusive));
    assert_eq!((verdict.safety, verdict.objectives), expected, "{}", summary(&verdict));
    assert_eq!(verdict.exit_on(FailOn::AnyUnlessBusy), Exit::Inconclusive);
}

fn inconclusive(id: &str, alter: impl FnOnce(&mut Run)) -> Verdict {
    let verdict = verdict_of(&mutated(alter));
    assert_exit(&verdict, Exit::Inconclusive);
    let finding = finding_of(&verdict, id);
    assert!(!finding.inconclusive.is_empty(), "{}", summary(&verdict));
    verdict
}

pub(crate) fn invokes(run: &mut Run) -> impl Iterator<Item = &mut Invoke> {
    run.records.iter_mut().filter_map(|record| match record {
        Record::Invoke(invoke) => Some(invoke),
        _ => None,
    })
}

pub(crate) fn answers(run: &mut Run) -> impl Iterator<Item = &mut Return> {
    run.records.iter_mut().filter_map(|record| match record {
        Record::Return(answer) => Some(answer),
        _ => None,
    })
}

pub(crate) fn writes(run: &mut Run) -> impl Iterator<Item = &mut Written> {
    answers(run).filter_map(|answer| match &mut answer.outcome {
        Outcome::Written(written) => Some(written),
        _ => None,
    })
}

pub(crate) fn faults(run: &mut Run) -> impl Iterator<Item = &mut FaultEvent> {
    run.records.iter_mut().filter_map(|record| match record {
        Record::Fault(event) => Some(event),
        _ => None,
    })
}

fn samples(run: &mut Run) -> impl Iterator<Item = &mut StatusSample> {
    run.records.iter_mut().filter_map(|record| match record {
        Record::Status(sample) => Some(&mut **sample),
        _ => None,
    })
}

fn samples_since(
    run: &mut Run,
    node: u16,
    from_ns: u64,
) -> impl Iterator<Item = &mut StatusSample> {
    samples(run).filter(move |sample| sample.node == node && sample.at_ns >= from_ns)
}

/// The first node that was started again, and the time of its restart.
fn first_restart(run: &Run) -> (u16, u64) {
    let restart = run.records.iter().find_map(|record| match record {
        Record::Process(ProcessEvent { at_ns, node, step: ProcessStep::Started { pid: 9 } }) => {
            Some((*node, *at_ns))
        }
        _ => None,
    });
    restart.expect("a node was killed")
}

fn last_totals(run: &mut Run) -> &mut LedgerTotals {
    samples(run).filter_map(|sample| sample.totals.as_mut()).last().unwrap()
}

fn bookings(run: &mut Run) -> impl Iterator<Item = &mut ProviderEvent> {
    run.records.iter_mut().filter_map(|record| match record {
        Record::Provider(event) => Some(event),
        _ => None,
    })
}

fn drop_bookings(run: &mut Run, is_it: impl Fn(&ProviderEvent) -> bool) {
    run.records.retain(|record| !matches!(record, Record::Provider(event) if is_it(event)));
}

fn drop_calls(run: &mut Run, ops: &[OpId]) {
    run.records.retain(|record| match record {
        Record::Invoke(Invoke { op, .. }) | Record::Return(Return { op, .. }) => !ops.contains(op),
        _ => true,
    });
}

fn in_scans(run: &mut Run, alter: impl Fn(&mut Vec<ScanLedgerResponse>)) {
    run.scans.values_mut().for_each(alter);
}

/// Alters every record of every scan.
fn in_records(run: &mut Run, alter: impl Fn(&mut Item)) {
    run.scans.values_mut().flatten().filter_map(|item| item.item.as_mut()).for_each(alter);
}

/// Removes the matching records from every scan.
fn drop_scanned(run: &mut Run, is_it: impl Fn(&Item) -> bool) {
    in_scans(run, |items| items.retain(|item| !item.item.as_ref().is_some_and(&is_it)));
}

pub(crate) fn delete_order(run: &mut Run, first_number: u64) {
    drop_scanned(run, |item| {
        let Item::Order(order) = item else { return false };
        order.serials.as_ref().is_some_and(|serials| serials.first_number == first_number)
    });
}

fn drop_events(run: &mut Run, is_it: impl Fn(&Event) -> bool) {
    for entry in run.events.iter_mut().filter_map(|response| response.entry.as_mut()) {
        entry.events.retain(|event| !event.event.as_ref().is_some_and(&is_it));
    }
}

/// Appends an entry without commands to the log.
fn append_entry(run: &mut Run) -> &mut ExportLogResponse {
    let last = run.log.iter().max_by_key(|entry| entry.log_index).unwrap().clone();
    run.log.push(ExportLogResponse { log_index: last.log_index + 1, commands: Vec::new(), ..last });
    run.log.last_mut().unwrap()
}

pub(crate) fn header_of(scan: &mut [ScanLedgerResponse]) -> &mut ScanHeader {
    let Some(Item::Header(header)) = &mut scan[0].item else { panic!("a scan has a header") };
    header
}

/// The n-th answer that `wanted` picks.
pub(crate) fn answer(run: &mut Run, n: usize, wanted: impl Fn(&Outcome) -> bool) -> &mut Return {
    answers(run).filter(|answer| wanted(&answer.outcome)).nth(n).unwrap()
}

fn answer_of(run: &mut Run, op: OpId) -> &mut Return {
    answers(run).find(|answer| answer.op == op).unwrap()
}

fn invoke_of(run: &mut Run, op: OpId) -> &mut Invoke {
    invokes(run).find(|invoke| invoke.op == op).unwrap()
}

fn refused(reason: &str, place: Option<Place>) -> Outcome {
    Outcome::Refused { reason: reason.into(), field: "".into(), place, term: 1 }
}

/// A refusal that never reached the log.
fn refused_unlogged(reason: &str) -> Outcome {
    Outcome::Refused { reason: reason.into(), field: "".into(), place: None, term: 0 }
}

fn is_refused_for(wanted: &str) -> impl Fn(&Outcome) -> bool {
    move |outcome| matches!(outcome, Outcome::Refused { reason, .. } if **reason == *wanted)
}

/// Turns a refusal into a first execution at the same position.
fn accept(refusal: &mut Return, answer: WriteAnswer) {
    let Outcome::Refused { place: Some(place), term, .. } = refusal.outcome else { unreachable!() };
    let receipt = Receipt { place, replayed: false, term };
    refusal.outcome = Outcome::Written(Written { receipt, answer });
}

/// Turns a replay into a first execution at the next log index.
fn execute_again(replay: &mut Return) {
    let receipt = &mut written(replay).receipt;
    receipt.replayed = false;
    receipt.place.log_index += 1;
}

/// The answer to a write's first execution.
fn executed(outcome: &Outcome) -> Option<&WriteAnswer> {
    let Outcome::Written(written) = outcome else { return None };
    (!written.receipt.replayed).then_some(&written.answer)
}

fn replayed(outcome: &Outcome) -> Option<&WriteAnswer> {
    let Outcome::Written(written) = outcome else { return None };
    written.receipt.replayed.then_some(&written.answer)
}

fn shown(outcome: &Outcome) -> Option<&ReadAnswer> {
    if let Outcome::Read(read) = outcome { Some(&read.answer) } else { None }
}

pub(crate) fn is_issue(outcome: &Outcome) -> bool {
    matches!(executed(outcome), Some(WriteAnswer::Recorded { serials: Some(_), .. }))
}

fn is_repeated_issue(outcome: &Outcome) -> bool {
    matches!(replayed(outcome), Some(WriteAnswer::Recorded { serials: Some(_), .. }))
}

fn is_placed(outcome: &Outcome) -> bool {
    matches!(executed(outcome), Some(WriteAnswer::Placed { .. }))
}

fn is_issued_order(outcome: &Outcome) -> bool {
    matches!(shown(outcome), Some(ReadAnswer::Order(order)) if order.state == OrderState::Issued)
}

fn written(answer: &mut Return) -> &mut Written {
    match &mut answer.outcome {
        Outcome::Written(written) => written,
        other => panic!("{other:?}"),
    }
}

fn read_of(answer: &mut Return) -> &mut Read {
    match &mut answer.outcome {
        Outcome::Read(read) => read,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn serials(answer: &mut Return) -> &mut SerialsSeen {
    match &mut written(answer).answer {
        WriteAnswer::Recorded { serials: Some(serials), .. } => serials,
        other => panic!("{other:?}"),
    }
}

fn shown_order(answer: &mut Return) -> &mut OrderSeen {
    match &mut read_of(answer).answer {
        ReadAnswer::Order(order) => order,
        other => panic!("{other:?}"),
    }
}

#[test]
fn clean_runs_are_held() {
    for seed in 1..=5 {
        let verdict = verdict_of(&clean(seed, ORDERS, PER_ROUND));
        assert_eq!(verdict.verdict, Ruling::Held, "seed {seed}: {}", summary(&verdict));
        assert_eq!(verdict.leader_kills, 2);
        assert!(verdict.orders_issued > u64::from(ORDERS) * 2 / 3);
        assert!(
            verdict.write_pause_ms.max.is_some_and(|max| (300.0..400.0).contains(&max)),
            "{:?}",
            verdict.write_pause_ms
        );
        // V15 needs a bound, and has tests of its own.
        assert!(
            verdict.invariants.iter().all(|finding| finding.checked > 0 || finding.id == "V15"),
            "{:?}",
            verdict.invariants
        );
    }
}

/// The number of items that each check examines in one clean run, as it was when every mutation was
/// found. A check that came to examine less would otherwise go unnoticed.
const CHECKED: [(&str, u64); 22] = [
    ("V1", 5_494),
    ("V2", 6_997),
    ("V3", 8_325),
    ("V4", 1),
    ("V5", 9_239),
    ("V6", 45),
    ("V7", 2_501),
    ("V8", 529),
    ("V9", 3_726),
    ("V10", 12_414),
    ("V11", 13_982),
    ("V12", 8),
    ("V13", 249),
    ("V14", 2),
    ("V15", 0),
    ("V16", 3_027),
    ("V17", 1_456),
    ("V18", 1_001),
    ("V19", 5),
    ("V20", 2),
    ("V21", 203),
    ("V22", 2_292),
];
/// The same for the failures of 2024, in order.
const FAILURES_CHECKED: [u64; 5] = [1_030, 89, 0, 1, 40];

#[test]
fn each_check_examines_the_whole_clean_run() {
    let verdict = verdict_of(&clean(SEED, 1_000, 24));
    assert!(
        verdict.invariants.iter().all(|finding| finding.violations == 0),
        "{}",
        summary(&verdict)
    );
    let checked: Vec<(&str, u64)> =
        verdict.invariants.iter().map(|finding| (finding.id.as_str(), finding.checked)).collect();
    let failures: Vec<u64> = verdict.failures_2024.iter().map(|failure| failure.checked).collect();
    assert_eq!((checked.as_slice(), failures.as_slice()), (&CHECKED[..], &FAILURES_CHECKED[..]));
}

#[test]
fn reports_match_the_verdict() {
    let mut made = clean(SEED, ORDERS, PER_ROUND);
    shown_order(answer(&mut made, 77, is_issued_order)).serials.as_mut().unwrap().codes.fold ^= 1;
    let (_root, run) = made.write_temporary();
    let verdict = recheck(&run).unwrap();

    let read: Verdict = serde_json::from_slice(&std::fs::read(run.verdict()).unwrap()).unwrap();
    assert_eq!(read, verdict);
    let json: serde_json::Value =
        serde_json::from_slice(&std::fs::read(run.verdict()).unwrap()).unwrap();
    assert_eq!(
        (&json["schema"], &json["verdict"], &json["leader_kills"]),
        (&1.into(), &"violated".into(), &2.into())
    );
    assert_eq!(json["faults"]["kill-leader"], 2);
    assert!(
        json["judged_in_ms"].as_u64().unwrap() > 0
            && json["calls"]["total"].as_u64().unwrap() > 3 * u64::from(ORDERS),
        "{json:#}"
    );
    let junit = std::fs::read_to_string(run.junit()).unwrap();
    assert!(junit.contains("tests=\"27\"") && junit.contains("failures=\"1\""), "{junit}");
    let page = std::fs::read_to_string(run.report()).unwrap();
    assert!(
        page.contains("<h1 class=\"violated\">violated</h1>")
            && page.contains("the printed codes do not match")
    );
    assert!(!page.contains("http"), "the page needs no network");
}

/// Appends a call after all others, before the end record.
fn append(
    run: &mut Run,
    at_ns: u64,
    purpose: Purpose,
    request: Request,
    ended_ns: u64,
    outcome: Outcome,
) -> OpId {
    let op = OpId(
        run.records.iter().filter(|record| matches!(record, Record::Invoke(_))).count() as u64 + 1,
    );
    let invoke = Invoke { session: 5_000, ..Invoke::unary(op, at_ns, purpose, request) };
    let end = run.records.len() - 1;
    run.records.insert(end, Record::Invoke(invoke));
    run.records.insert(end + 1, Record::Return(Return { op, at_ns: ended_ns, outcome }));
    op
}

fn heal_ns(run: &Run) -> u64 {
    let heal = run.records.iter().find_map(|record| match record {
        Record::Phase { at_ns, phase: Phase::Heal } => Some(*at_ns),
        _ => None,
    });
    heal.unwrap()
}

fn last_index(run: &Run) -> u64 {
    run.log.iter().map(|entry| entry.log_index).max().unwrap()
}

fn unknown() -> Outcome {
    Outcome::Unknown { why: "deadline".into() }
}

fn request_of(run: &mut Run, op: OpId) -> Request {
    invoke_of(run, op).request.clone()
}

fn holds(alter: impl FnOnce(&mut Run)) -> Verdict {
    let verdict = verdict_of(&mutated(alter));
    assert_exit(&verdict, Exit::Held);
    verdict
}
