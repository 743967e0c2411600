//! Mutations of genuine and forged webhook notifications (V9, V17).

use super::*;

#[test]
fn v17_notification_accepted_without_a_log_position() {
    let verdict = flags(&["V17", "V11"], |run| {
        let answer = answer(run, 50, is_noticed);
        let promised = WriteAnswer::Noticed { outcome: PaymentOutcome::Applied };
        *written(answer) = Written { receipt: Receipt::default(), answer: promised };
        answer.op
    });
    let sentence = verdict.explanation.unwrap().sentence;
    assert!(sentence.starts_with("At "), "{sentence}");
    assert!(sentence.contains("was violated: a notification was acknowledged"), "{sentence}");
}

#[test]
fn v17_forged_notification_accepted() {
    flags(&["V17"], |run| {
        let genuine = answer(run, 5, is_noticed).outcome.clone();
        let answer = answer(run, 3, is_refused_for("FORGED"));
        answer.outcome = genuine;
        answer.op
    });
}

#[test]
fn v9_forged_notification_processed() {
    flags_answer(&["V9"], 3, is_refused_for("FORGED"), |answer| {
        let place = Some(Place { log_index: 7, offset: 0 });
        answer.outcome = refused("PAYMENT_ID_REUSED", place);
    });
}

#[test]
fn v9_genuine_notification_refused_as_forged() {
    flags_answer(&["V9"], 50, is_noticed, |answer| {
        answer.outcome = refused_unlogged("FORGED");
    });
}

#[test]
fn v9_forged_notification_took_effect() {
    flags(&["V9"], |run| {
        let op = answer(run, 500, is_issue).op;
        invoke_of(run, op).purpose = Purpose::Forged;
        op
    });
}

fn is_noticed(outcome: &Outcome) -> bool {
    executed(outcome) == Some(&WriteAnswer::Noticed { outcome: PaymentOutcome::Applied })
}
