//! Mutations that reproduce the five failures of September 2024. Each is reported by name, and so
//! is a failure whose situation the run never reached.

use stampede_chaos_checks::Finding;
use stampede_chaos_checks::State;
use stampede_chaos_proto::v1;
use stampede_chaos_scenario::FailureOf2024;
use strum::VariantArray;

use super::after_issue::{
    is_repeated_stamp, lose_a_refund, omit_the_oldest_refund, scanned_refund,
};
use super::ledger::drop_payment;
use super::recovery::resume_too_late;
use super::*;

/// A run whose scenario provokes all five.
fn provoking(alter: impl FnOnce(&mut Run)) -> Run {
    let mut run = mutated(alter);
    run.facts.provoked =
        FailureOf2024::VARIANTS.iter().map(|failure| failure.name().to_owned()).collect();
    run
}

fn failure(verdict: &Verdict, wanted: FailureOf2024) -> &Finding {
    verdict.failures_2024.iter().find(|failure| failure.id == wanted.name()).unwrap()
}

fn junit_case(run: &RunFolder, wanted: FailureOf2024) -> String {
    let junit = std::fs::read_to_string(run.junit()).unwrap();
    let name = format!("name=\"{} ", wanted.name());
    junit.split("<testcase ").find(|case| case.contains(&name)).unwrap().to_owned()
}

/// Expects the failure to be reported by name, in the verdict, the JUnit file and the report.
fn happens(wanted: FailureOf2024, alter: impl FnOnce(&mut Run)) {
    let (_root, run) = provoking(alter).write_temporary();
    let verdict = recheck(&run).unwrap();
    let found = failure(&verdict, wanted);
    assert!(found.violations > 0 && !found.shown.is_empty(), "{found:?}: {}", summary(&verdict));
    assert_eq!(verdict.exit(), Exit::Violated);
    let case = junit_case(&run, wanted);
    assert!(case.contains("<failure "), "{case}");
    let page = std::fs::read_to_string(run.report()).unwrap();
    assert!(
        page.contains(&format!("id=\"violations-{}\"", wanted.name())),
        "the page says what happened"
    );
}

#[test]
fn clean_run_provokes_every_failure_and_holds() {
    let verdict = verdict_of(&provoking(|_| {}));
    assert_exit(&verdict, Exit::Held);
    for &one in FailureOf2024::VARIANTS {
        let found = failure(&verdict, one);
        assert!(
            found.checked > 0 && found.violations == 0 && found.inconclusive.is_empty(),
            "{found:?}"
        );
    }
}

#[test]
fn paid_but_no_quota_refund_lost() {
    happens(FailureOf2024::PaidButNoQuota, lose_a_refund);
}

#[test]
fn paid_twice_partial_refund() {
    happens(FailureOf2024::PaidTwice, |run| {
        in_scans(run, |items| scanned_refund(items, v1::RefundReason::AlreadyPaid).amount_idr -= 1);
    });
}

#[test]
fn burned_stamp_retry_gets_another_serial() {
    happens(FailureOf2024::BurnedStamp, |run| drop(give_a_retry_the_next_serial(run)));
}

fn give_a_retry_the_next_serial(run: &mut Run) -> Request {
    let repeated = answer(run, 10, is_repeated_stamp);
    let op = repeated.op;
    let WriteAnswer::Stamped { number, .. } = &mut written(repeated).answer else { unreachable!() };
    *number += 1;
    let request = request_of(run, op);
    lose_the_first_answer(run, &request);
    request
}

/// Makes the outcome of the first call with this request unknown.
fn lose_the_first_answer(run: &mut Run, request: &Request) {
    let first = invokes(run).find(|invoke| invoke.request == *request).unwrap().op;
    answer_of(run, first).outcome = unknown();
}

#[test]
fn paid_but_no_quota_unacknowledged_payment_lost() {
    happens(FailureOf2024::PaidButNoQuota, |run| {
        let payments = invokes(run).filter_map(|invoke| match &invoke.request {
            Request::RecordPayment { payment, .. } => Some(payment.clone()),
            _ => None,
        });
        let reported: Vec<PaymentName> = payments.collect();
        let once = reported
            .iter()
            .filter(|name| reported.iter().filter(|other| other == name).count() == 1)
            .nth(300)
            .unwrap();
        let genuine = invokes(run).filter(|invoke| invoke.purpose != Purpose::Forged);
        let report = genuine.map(|invoke| invoke.request.clone()).find(
            |request| matches!(request, Request::RecordPayment { payment, .. } if payment == once),
        );
        lose_the_first_answer(run, &report.unwrap());
        drop_payment(run, once);
    });
}

#[test]
fn paid_twice_second_payment_lost() {
    happens(FailureOf2024::PaidTwice, |run| {
        in_scans(run, |items| {
            let name = scanned_refund(items, v1::RefundReason::AlreadyPaid).payment.clone();
            items.retain(|item| match &item.item {
                Some(Item::Refund(refund)) => refund.payment != name,
                Some(Item::Payment(payment)) => payment.name != name,
                _ => true,
            });
        });
    });
}

#[test]
fn burned_stamp_lost_call_used_a_serial() {
    happens(FailureOf2024::BurnedStamp, |run| {
        // The retry gets the next serial, and the replicas hold that one.
        let request = give_a_retry_the_next_serial(run);
        let Request::StampDocument { document, .. } = request else { unreachable!() };
        in_records(run, |item| {
            if let Item::Stamping(stamping) = item
                && stamping.document_sha256 == document
            {
                stamping.number += 1;
            }
        });
    });
}

#[test]
fn unreachable_no_write_within_the_bound() {
    happens(FailureOf2024::Unreachable, resume_too_late);
}

#[test]
fn unknown_refund_page_omits_the_oldest() {
    happens(FailureOf2024::Unknown, |run| {
        omit_the_oldest_refund(run);
    });
}

#[test]
fn provoked_but_unreached_failure_is_inconclusive() {
    let shape = Shape { capacity: 1_000_000, plain_percent: 100, ..Shape::mixed(600, 12) };
    let folder = tempfile::tempdir().unwrap();
    let run = write_clean(SEED, shape, &folder.path().join("run"));
    // The state, and whether the JUnit file reports an error.
    let burned = || {
        let state = failure(&recheck(&run).unwrap(), FailureOf2024::BurnedStamp).state();
        (state, junit_case(&run, FailureOf2024::BurnedStamp).contains("<error "))
    };
    assert_eq!(
        burned(),
        (State::NotProvoked, false),
        "the run has no stamps, and the scenario expects none"
    );
    let mut facts = RunFacts::read(&run).unwrap();
    facts.provoked.push(FailureOf2024::BurnedStamp.name().to_owned());
    facts.write(&run).unwrap();
    assert_eq!(burned(), (State::Inconclusive, true));
}
