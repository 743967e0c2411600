//! Tests of the comparison of list pages with the model.

use stampede_chaos_history::{OrderId, OrderState, PaymentOutcome, RefundSeen, Request};
use stampede_chaos_model::LoggedCommand;

use super::*;
use crate::fixtures::{
    ORDER, OTHER_ORDER, SERIES, at, ledger, name, order, payment, refunded_payment, second_payment,
    second_payment_refund, voided_order,
};

fn fault(shown: &[u8], size: u32, has_more: bool) -> Option<String> {
    PageComparison::new([3, 1, 2].into_iter(), shown.to_vec(), size, has_more)
        .mismatch(|id| format!("#{id}"))
}

#[test]
fn page_has_the_next_records_and_signals_more() {
    for (shown, size, has_more) in
        [(&[1, 2, 3][..], 3, false), (&[1, 2], 2, true), (&[1], 2, true), (&[], 2, true)]
    {
        assert_eq!(fault(shown, size, has_more), None);
    }
    for (shown, size, has_more, mismatch) in [
        (&[1, 2, 3][..], 2, false, "a page of size 2 has 3"),
        (&[1, 3], 3, true, "#3 was listed where #2 is next"),
        (&[2, 1], 3, true, "#2 was listed where #1 is next"),
        (&[1, 2, 3, 4], 4, false, "#4 was listed, but does not belong"),
        (&[1, 2], 3, false, "#3 belongs to the list, but was not"),
        (&[], 3, false, "#1 belongs to the list"),
    ] {
        let fault = fault(shown, size, has_more).unwrap();
        assert!(fault.starts_with(mismatch), "{fault}");
    }
}

fn listed(list: &OrderList, shown: &[OrderSeen], has_more: bool) -> Option<String> {
    orders_mismatch(&ledger(), &OrderList { page_size: 10, ..list.clone() }, shown, has_more)
}

#[test]
fn page_must_include_a_late_order_with_an_early_id() {
    let mut ledger = ledger();
    let early = OrderId::default();
    for (log_index, order) in (10..).zip([[0xfd; 16], [0xfe; 16], [0xff; 16], early]) {
        let place =
            Request::PlaceOrder { order, account: "late".into(), series: SERIES, quantity: 1 };
        ledger.apply(at(log_index), 100, &LoggedCommand::Client(place));
    }
    let list = OrderList { page_size: 1, ..OrderList::default() };
    let mismatch = orders_mismatch(&ledger, &list, &[order(OrderState::Issued)], true).unwrap();
    assert!(
        mismatch.ends_with(&format!("where order {} is next", order_text(early))),
        "{mismatch}"
    );
}

#[test]
fn order_list_applies_its_filters() {
    let first = order(OrderState::Issued);
    let second = voided_order();
    let all = OrderList::default();
    let placed = |from_ms, until_ms| OrderList {
        placed: Period { from_ms, until_ms },
        ..OrderList::default()
    };
    for (list, first_is_wanted, second_is_wanted) in [
        (all.clone(), true, true),
        (OrderList { states: vec![OrderState::Issued], ..all.clone() }, true, false),
        (
            OrderList { states: vec![OrderState::Voided, OrderState::Cancelled], ..all.clone() },
            false,
            true,
        ),
        (OrderList { account: Some("buyer".into()), ..all.clone() }, true, false),
        (OrderList { account: Some("other".into()), ..all.clone() }, false, true),
        (OrderList { after: Some(ORDER), ..all.clone() }, false, true),
        (OrderList { after: Some(OTHER_ORDER), ..all }, false, false),
        (placed(20, 30), true, false),
        (placed(21, 0), false, true),
        (placed(0, 20), false, false),
        (placed(30, 31), false, true),
        (placed(31, 0), false, false),
        // A period that ends before it begins is empty.
        (placed(40, 10), false, false),
    ] {
        let wanted = [(&first, first_is_wanted), (&second, second_is_wanted)];
        let page: Vec<OrderSeen> = wanted
            .iter()
            .filter(|(_, is_wanted)| *is_wanted)
            .map(|(seen, _)| (*seen).clone())
            .collect();
        assert_eq!(listed(&list, &page, false), None, "{list:?}");
        for (seen, is_wanted) in wanted {
            let others: Vec<OrderSeen> =
                page.iter().filter(|there| there.order != seen.order).cloned().collect();
            let mismatch = listed(
                &list,
                &if is_wanted { others } else { [page.clone(), vec![seen.clone()]].concat() },
                false,
            );
            assert!(mismatch.is_some(), "{list:?} {:?}", seen.order);
        }
    }
}

#[test]
fn listed_order_must_match_the_model() {
    let changed = OrderSeen { stamped: 1, ..order(OrderState::Issued) };
    let mismatch = listed(&OrderList::default(), &[changed, voided_order()], false).unwrap();
    assert!(mismatch.contains("stamped"), "{mismatch}");
}

#[test]
fn payment_list_applies_its_filters() {
    let of_second =
        PaymentSeen { refund: Some(second_payment_refund().into()), ..second_payment() };
    let shown = [
        ("one", payment(PaymentOutcome::Applied)),
        ("three", refunded_payment()),
        ("two", of_second),
    ];
    let all = PaymentList { page_size: 10, ..PaymentList::default() };
    let of = |states: &[PaymentState]| PaymentList { states: states.to_vec(), ..all.clone() };
    let recorded =
        |from_ms, until_ms| PaymentList { recorded: Period { from_ms, until_ms }, ..all.clone() };
    let rows: [(PaymentList, &[&str]); 14] = [
        (all.clone(), &["one", "three", "two"]),
        (of(&[PaymentState::Applied]), &["one"]),
        (of(&[PaymentState::RefundDue]), &["two"]),
        (of(&[PaymentState::Refunded]), &["three"]),
        (of(&[PaymentState::RefundDue, PaymentState::Refunded]), &["three", "two"]),
        (of(&[PaymentState::Applied, PaymentState::RefundDue]), &["one", "two"]),
        (PaymentList { gateway: Some("midtrans".into()), ..all.clone() }, &["one", "three", "two"]),
        (PaymentList { gateway: Some("other".into()), ..all.clone() }, &[]),
        (PaymentList { after: Some(name("one")), ..all.clone() }, &["three", "two"]),
        (PaymentList { after: Some(name("two")), ..all.clone() }, &[]),
        (recorded(50, 60), &["one"]),
        (recorded(51, 0), &["three", "two"]),
        (recorded(71, 0), &[]),
        (PaymentList { states: vec![PaymentState::RefundDue], ..recorded(61, 0) }, &[]),
    ];
    for (list, wanted) in rows {
        let page = |is_there: &dyn Fn(&str) -> bool| -> Vec<PaymentSeen> {
            shown.iter().filter(|(id, _)| is_there(id)).map(|(_, seen)| seen.clone()).collect()
        };
        let mismatch = |page: &[PaymentSeen]| payments_mismatch(&ledger(), &list, page, false);
        assert_eq!(mismatch(&page(&|id| wanted.contains(&id))), None, "{list:?}");
        for (other, _) in &shown {
            let page = page(&|id| wanted.contains(&id) != (id == *other));
            assert!(mismatch(&page).is_some(), "{list:?} {other}");
        }
    }
}

#[test]
fn listed_payment_must_include_its_refund() {
    let of_second =
        PaymentSeen { refund: Some(second_payment_refund().into()), ..second_payment() };
    let list = PaymentList { page_size: 10, ..PaymentList::default() };
    let mismatch = |one: PaymentSeen, two: PaymentSeen| {
        payments_mismatch(&ledger(), &list, &[one, refunded_payment(), two], false)
    };
    let one = || payment(PaymentOutcome::Applied);
    assert_eq!(mismatch(one(), of_second.clone()), None);
    assert!(
        mismatch(PaymentSeen { recorded_at_ms: 51, ..one() }, of_second.clone())
            .unwrap()
            .contains("recorded_at_ms")
    );
    assert!(mismatch(one(), second_payment()).unwrap().contains("refund"), "a refund is left out");
    assert!(
        mismatch(PaymentSeen { refund: Some(second_payment_refund().into()), ..one() }, of_second)
            .unwrap()
            .contains("refund")
    );
    let other = PaymentSeen {
        refund: Some(RefundSeen { due_at_ms: 61, ..second_payment_refund() }.into()),
        ..second_payment()
    };
    assert!(mismatch(one(), other).unwrap().contains("due_at_ms"));
}
