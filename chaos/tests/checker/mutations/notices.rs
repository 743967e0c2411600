//! Mutations of genuine and forged webhook notifications (V9, V17).

use super::*;

#[test]
fn v17_notification_accepted_without_a_log_position() {
    let verdict = violated(&["V17", "V11"], |run| {
        let answer = answer(run, 50, is_noticed);
        let promised = WriteAnswer::Noticed { outcome: PaymentOutcome::Applied };
        *written(answer) = Written { receipt: Receipt::default(), answer: promised };
        Some(answer.op)
    });
    assert_eq!(verdict.exit_on(FailOn::Safety), Exit::Violated);
    let finding = verdict.invariants.iter().find(|finding| finding.id == "V17").unwrap();
    assert!(finding.safety_violations() > 0, "{finding:?}");
    let sentence = verdict.explanation.unwrap().sentence;
    assert!(sentence.starts_with("At "), "{sentence}");
    assert!(sentence.contains("was violated: a notification was acknowledged"), "{sentence}");
}

#[test]
fn v17_forged_notification_accepted() {
    flags(&["V17"], |run| {
        let genuine = answer(run, 5, is_noticed).outcome.clone();
        let answer = answer(run, 3, is_forged);
        answer.outcome = genuine;
        Some(answer.op)
    });
}

#[test]
fn v9_forged_notification_processed() {
    flags(&["V9"], |run| {
        let answer = answer(run, 3, is_forged);
        let place = Some(Place { log_index: 7, offset: 0 });
        answer.outcome = refused("PAYMENT_ID_REUSED", place);
        Some(answer.op)
    });
}

#[test]
fn v9_genuine_notification_refused_as_forged() {
    flags(&["V9"], |run| {
        let answer = answer(run, 50, is_noticed);
        answer.outcome =
            Outcome::Refused { reason: "FORGED".into(), field: "".into(), place: None, term: 0 };
        Some(answer.op)
    });
}

#[test]
fn v9_forged_notification_took_effect() {
    flags(&["V9"], |run| {
        let op = answer(run, 500, is_issue).op;
        let calls = run.records.iter_mut().filter_map(|record| match record {
            Record::Invoke(invoke) if invoke.op == op => Some(invoke),
            _ => None,
        });
        calls.for_each(|invoke| invoke.purpose = Purpose::Forged);
        Some(op)
    });
}

fn is_noticed(outcome: &Outcome) -> bool {
    let is_notice = |written: &Written| {
        !written.receipt.replayed
            && written.answer == WriteAnswer::Noticed { outcome: PaymentOutcome::Applied }
    };
    matches!(outcome, Outcome::Written(written) if is_notice(written))
}

fn is_forged(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Refused { reason, .. } if **reason == *"FORGED")
}
