//! Tests of the comparison of responses with the model.

use stampede_chaos_history::{PaymentOutcome, SerialsSeen};

use super::*;
use crate::fixtures::{SERIES, refused, serials, unknown, written};

fn is_same(expected: &Answer, outcome: &Outcome) -> bool {
    answer_difference(expected, outcome).is_none()
}

fn answered(answer: WriteAnswer) -> Outcome {
    written(5, answer)
}

#[test]
fn response_must_match_in_kind_and_content() {
    use PaymentOutcome::{AlreadyPaid, Applied};
    let placed = |amount_idr, expires_at_ms| WriteAnswer::Placed { amount_idr, expires_at_ms };
    let stamped = |series, number| WriteAnswer::Stamped { series, number, code: "".into() };
    let recorded = |outcome, serials| WriteAnswer::Recorded { outcome, serials };
    let other_numbers = SerialsSeen { first_number: 7, ..serials() };
    let range = Some((SERIES, serials().first_number, serials().quantity));
    let rows = [
        (Answer::SeriesOpened, vec![WriteAnswer::SeriesOpened], vec![]),
        (Answer::Cancelled, vec![WriteAnswer::Cancelled], vec![]),
        (Answer::RefundSettled, vec![WriteAnswer::RefundSettled], vec![]),
        (Answer::PolicySet, vec![WriteAnswer::PolicySet], vec![]),
        (
            Answer::Voided { refund_idr: 5 },
            vec![WriteAnswer::Voided { refund_idr: 5 }],
            vec![WriteAnswer::Voided { refund_idr: 6 }],
        ),
        (
            Answer::Stamped { series: SERIES, number: 5 },
            vec![stamped(SERIES, 5)],
            vec![stamped(SERIES, 6), stamped(*b"B24", 5)],
        ),
        (
            Answer::Placed { amount_idr: 5, expires_at_ms: 6 },
            vec![placed(5, 6)],
            vec![placed(6, 6), placed(5, 7)],
        ),
        (
            Answer::Recorded { outcome: Applied, serials: range },
            vec![recorded(Applied, Some(serials())), WriteAnswer::Noticed { outcome: Applied }],
            vec![
                recorded(AlreadyPaid, Some(serials())),
                recorded(Applied, None),
                recorded(Applied, Some(other_numbers)),
                WriteAnswer::Noticed { outcome: AlreadyPaid },
            ],
        ),
    ];
    for (at, (expected, same, other)) in rows.iter().enumerate() {
        assert!(
            same.iter().all(|answer| is_same(expected, &answered(answer.clone()))),
            "{expected:?}"
        );
        assert!(
            !other.iter().any(|answer| is_same(expected, &answered(answer.clone()))),
            "{expected:?}"
        );
        let of_other_kinds =
            rows.iter().enumerate().filter(|(other, _)| *other != at).flat_map(|(_, row)| &row.1);
        assert!(
            !of_other_kinds.into_iter().any(|answer| is_same(expected, &answered(answer.clone()))),
            "{expected:?}"
        );
        assert!(!is_same(expected, &refused("ORDER_EXPIRED")), "{expected:?}");
    }
}

#[test]
fn refusal_names_its_reason_and_a_differing_field() {
    let expected = |differs: &[&str]| Answer::Refused {
        reason: "ORDER_ID_REUSED".into(),
        differs: differs.iter().map(|field| (*field).into()).collect(),
    };
    let refusal = |reason: &str, field: &str| match refused(reason) {
        Outcome::Refused { reason, place, term, .. } => {
            Outcome::Refused { reason, field: field.into(), place, term }
        }
        other => other,
    };
    assert!(is_same(&expected(&[]), &refusal("ORDER_ID_REUSED", "")));
    assert!(is_same(
        &expected(&["quantity", "account_id"]),
        &refusal("ORDER_ID_REUSED", "account_id")
    ));
    assert!(!is_same(&expected(&["quantity"]), &refusal("ORDER_ID_REUSED", "account_id")));
    assert!(!is_same(&expected(&["quantity"]), &refusal("STOCK_EXHAUSTED", "quantity")));
    assert!(!is_same(&expected(&[]), &refusal("STOCK_EXHAUSTED", "")));
    assert!(!is_same(&expected(&[]), &unknown()));
}

#[test]
fn difference_describes_both_sides_alike() {
    let refusal = |expected, outcome| answer_difference(&expected, &outcome).unwrap();
    let paid = answered(WriteAnswer::Recorded {
        outcome: PaymentOutcome::Applied,
        serials: Some(serials()),
    });
    assert_eq!(
        refusal(
            Answer::Recorded { outcome: PaymentOutcome::Applied, serials: Some((SERIES, 7, 3)) },
            paid
        ),
        "the log gives: payment applied, 3 serials of A24 from 7; the response was: payment \
         applied, 3 serials of A24 from 1000 at 5.0 in term 1"
    );
    let reused = Answer::Refused {
        reason: "R".into(),
        differs: vec!["quantity".into(), "account_id".into()],
    };
    assert_eq!(
        refusal(reused, unknown()),
        "the log gives: refused: R (quantity or account_id); the response was: unknown: deadline"
    );
}
