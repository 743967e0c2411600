//! `GetMoney`: refunds due by reason and by age, and stock.

use stampede_proto::admin::{DueSum, GetMoneyRequest, GetMoneyResponse};
use stampede_proto::v1::RefundReason;

use super::{console, correct, order_id, pay, place, submit};
use crate::harness::Cluster;
use crate::support::steps::{Steps as _, one_node};

pub(super) fn money(cluster: &Cluster) -> GetMoneyResponse {
    console(cluster, 1, async |client| client.get_money(GetMoneyRequest {}).await).unwrap()
}

pub(super) fn pair(sum: Option<DueSum>) -> (u64, i64) {
    sum.map(|sum| (sum.refunds, sum.amount_idr)).unwrap()
}

fn by_reason(money: &GetMoneyResponse) -> Vec<(RefundReason, (u64, i64))> {
    money
        .due_by_reason
        .iter()
        .map(|it| (it.reason(), pair(it.due)))
        .filter(|(_, (refunds, _))| *refunds > 0)
        .collect()
}

#[test]
fn refunds_due_are_summed_by_reason_and_age_without_the_settled_ones() {
    let cluster = one_node();
    submit(
        &cluster,
        [
            place(1, 2),
            place(2, 3),
            place(3, 1),
            pay("bank/short", 1, 2_000),
            pay("bank/stray", 9, 500),
        ],
    );
    submit(
        &cluster,
        [
            pay("bank/paid", 2, 30_000),
            pay("bank/twice", 2, 30_000),
            pay("bank/returned", 3, 10_000),
        ],
    );
    cluster.ok(&format!("order void {} --seller-fault --yes", order_id(3)));
    cluster.ok("refund settle bank/twice --amount-idr 30000 --reference t-1");
    // This one is due again, and keeps its age.
    cluster.ok("refund settle bank/short --amount-idr 2000 --reference t-2");
    correct(&cluster, "bank/short", "bounced");

    let money = money(&cluster);
    let stray = (1, 500);
    let short = (1, 2_000);
    let returned = (1, 10_000);
    assert_eq!(
        by_reason(&money),
        [
            (RefundReason::OrderUnknown, stray),
            (RefundReason::WrongAmount, short),
            (RefundReason::SellerFault, returned)
        ]
    );
    let by_age: Vec<_> = money
        .due_by_age
        .iter()
        .map(|group| (group.age_min_ms / 3_600_000, pair(group.due)))
        .collect();
    assert_eq!(by_age, [(720, (0, 0)), (168, (0, 0)), (24, (0, 0)), (1, (0, 0)), (0, (3, 12_500))]);
    assert_eq!(
        (money.due_not_aged, money.paid_not_issued, money.totals.unwrap().received_idr),
        (None, 0, 72_500)
    );
    assert_eq!(money.oldest_due.iter().map(|refund| refund.amount_idr).next_back(), Some(10_000));
    let series = money.stock[0].series.as_ref().unwrap();
    assert_eq!(
        (series.issued, series.voided, series.reserved, money.stock[0].free),
        (3, 1, 2, 999_994)
    );
}
