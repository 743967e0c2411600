//! Mutations of the pages of an auditor's lists (V11).

use super::*;

#[test]
fn v11_list_omits_an_order() {
    flags_answer(&["V11"], 3, is_list_of_orders, |answer| {
        listed_orders(answer).remove(1);
    });
}

#[test]
fn v11_list_shows_an_outdated_order() {
    flags_answer(&["V11"], 3, is_list_of_orders, |answer| {
        listed_orders(answer)[1].settled_at_ms -= 1;
    });
}

#[test]
fn v11_pages_have_different_indexes() {
    flags(&["V11"], |run| {
        let is_second = |request: &Request| matches!(request, Request::ListOrders(list) if list.as_of.is_some_and(|index| index > 10));
        let second = invokes(run).find(|invoke| is_second(&invoke.request)).unwrap().op;
        let answer = answer_of(run, second);
        let read = read_of(answer);
        read.read_index = read.read_index.map(|index| index - 1);
        answer.op
    });
}

#[test]
fn v11_list_omits_a_payment() {
    flags_answer(&["V11"], 3, is_list_of_payments, |answer| {
        let ReadAnswer::Payments { payments, .. } = &mut read_of(answer).answer else {
            unreachable!()
        };
        payments.remove(0);
    });
}

fn is_list_of_orders(outcome: &Outcome) -> bool {
    matches!(shown(outcome), Some(ReadAnswer::Orders { orders, .. }) if orders.len() > 2)
}

fn is_list_of_payments(outcome: &Outcome) -> bool {
    matches!(shown(outcome), Some(ReadAnswer::Payments { payments, .. }) if payments.len() > 2)
}

fn listed_orders(answer: &mut Return) -> &mut Vec<OrderSeen> {
    match &mut read_of(answer).answer {
        ReadAnswer::Orders { orders, .. } => orders,
        other => panic!("{other:?}"),
    }
}
