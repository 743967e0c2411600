//! `ReportService`: the lists, an account, the search and the sales.

use stampede_proto::admin::report_service_client::ReportServiceClient;
use stampede_proto::admin::{
    FindRequest, FindResponse, GetAccountRequest, GetSalesRequest, GetSalesResponse,
    ListNewestRequest, ListNewestResponse, ListedRecord, MentionKind, Sales, SalesReport,
};
use stampede_proto::v1::command::Command;
use stampede_test_support::sales::order_request;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::search::stamp;
use super::{call, correct, order_id, pay, submit};
use crate::harness::{Cluster, until};
use crate::support::drill_controls::{jump_clocks, set_clock};
use crate::support::steps::{Steps as _, one_node, unhurried};

pub(super) fn reports<T>(
    cluster: &Cluster,
    send: impl AsyncFnOnce(&mut ReportServiceClient<Channel>) -> Result<Response<T>, Status>,
) -> Result<T, Status> {
    call(&cluster.admin_address(1), async |channel| {
        send(&mut ReportServiceClient::new(channel)).await
    })
}

fn place(order: u32, account: &str, series: &str, quantity: u32) -> Command {
    Command::PlaceOrder(order_request(&order_id(order), account, series, quantity))
}

/// `query` is the list's name, and then its filters as `NAME=VALUE`.
fn page(
    cluster: &Cluster,
    query: &str,
    page_size: u32,
    page_token: &str,
) -> Result<ListNewestResponse, Status> {
    let of = |name: &str| {
        query
            .split(' ')
            .find_map(|it| it.strip_prefix(name)?.strip_prefix('='))
            .unwrap_or("")
            .to_owned()
    };
    let request = unhurried(ListNewestRequest {
        first_day: of("from"),
        first_minute: of("from_minute"),
        last_day: of("to"),
        last_minute: of("to_minute"),
        states: of("states").split(',').map(str::to_owned).collect(),
        gateway: of("gateway"),
        portal: of("portal"),
        series_code: of("series"),
        account_id: of("account"),
        amount_idr: of("amount").parse().ok(),
        page_size,
        page_token: page_token.to_owned(),
    });
    reports(cluster, async |client| match query.split(' ').next().unwrap() {
        "orders" => client.list_newest_orders(request).await,
        "payments" => client.list_newest_payments(request).await,
        _ => client.list_newest_refunds(request).await,
    })
}

/// Reads all pages of two records, and returns the numbers of the orders or the ids of the
/// payments.
fn list(cluster: &Cluster, query: &str) -> String {
    let name = |record: ListedRecord| match query.starts_with("orders") {
        true => record.order.unwrap().order_id[24..].trim_start_matches('0').to_owned(),
        false => record.payment.unwrap().name.unwrap().payment_id,
    };
    let mut names = Vec::new();
    let mut token = String::new();
    loop {
        let page = page(cluster, query, 2, &token).unwrap();
        assert!(page.records.len() <= 2, "{page:?}");
        names.extend(page.records.into_iter().map(name));
        token = page.next_page_token;
        if token.is_empty() {
            return names.join(" ");
        }
    }
}

fn find(cluster: &Cluster, query: &str, page_token: &str) -> FindResponse {
    let request =
        unhurried(FindRequest { query: query.to_owned(), page_token: page_token.to_owned() });
    reports(cluster, async |client| client.find(request).await).unwrap()
}

fn sales(cluster: &Cluster, [first_day, last_day, portal]: [&str; 3]) -> GetSalesResponse {
    let request = GetSalesRequest {
        first_day: first_day.into(),
        last_day: last_day.into(),
        portal: portal.into(),
    };
    reports(cluster, async |client| client.get_sales(unhurried(request)).await).unwrap()
}

/// Returns all sales, and checks them against the ledger's totals.
fn counted(cluster: &Cluster) -> SalesReport {
    let response = sales(cluster, [""; 3]);
    assert_eq!((response.counting, response.orders_read), (false, response.orders));
    let report = response.report.unwrap();
    let all = report.all.unwrap();
    let totals = report.totals.unwrap();
    assert_eq!(
        (all.orders, all.stamps, all.value_idr, all.void_stamps),
        (
            totals.orders_issued + totals.orders_voided,
            totals.serials_issued,
            totals.issued_value_idr,
            totals.serials_voided
        )
    );
    let value = |sales: Option<Sales>| sales.unwrap().value_idr;
    assert_eq!(report.days.iter().map(|day| value(day.sales)).sum::<i64>(), all.value_idr);
    assert_eq!(report.portals.iter().map(|portal| value(portal.sales)).sum::<i64>(), all.value_idr);
    report
}

/// Has something of each kind happen, and compares the sales with the totals after each step.
fn trade(cluster: &Cluster) {
    cluster.ok("series open MAX --capacity 100 --face-value 50000 --yes");
    let first = [
        place(1, "shop.ani", "CPN", 3),
        place(2, "shop.ani-2", "MAX", 2),
        place(3, "kiosk.budi", "CPN", 1),
    ];
    submit(
        cluster,
        first.into_iter().chain([
            pay("bank/one", 1, 30_000),
            pay("card/two", 2, 100_000),
            stamp(1, 7),
        ]),
    );
    counted(cluster);
    // The first two are replays.
    submit(
        cluster,
        [place(1, "shop.ani", "CPN", 3), pay("bank/one", 1, 30_000), pay("bank/typo", 3, 10_000)],
    );
    submit(
        cluster,
        [
            place(4, "shop.ani", "CPN", 2),
            place(5, "plain", "CPN", 4),
            place(6, "shop.ani", "CPN", 5),
        ],
    );
    submit(
        cluster,
        [pay("bank/short", 4, 7), pay("card/five", 5, 40_000), pay("bank/stray", 99, 9)],
    );
    counted(cluster);
    correct(cluster, "bank/typo", "mistyped");
    for line in [
        "payment reverse bank/one --kind chargeback --reference cb-1 --amount-idr 10000 --yes"
            .to_owned(),
        "payment reverse card/five --kind refund --reference rf-5 --amount-idr 10000 --yes"
            .to_owned(),
        format!("order void {} --seller-fault --yes", order_id(5)),
        "payment reinstate bank/one --reference cb-1 --yes".to_owned(),
        "refund settle bank/short --amount-idr 7 --reference trf-4".to_owned(),
        "refund bounce bank/short --reference trf-4 --yes".to_owned(),
        "refund settle bank/stray --amount-idr 9 --reference trf-9".to_owned(),
        format!("order cancel {}", order_id(4)),
    ] {
        cluster.ok(&line);
        counted(cluster);
    }
}

/// A bounced refund keeps its position, and a corrected payment has none.
const LISTS: [(&str, &str); 13] = [
    ("orders portal=Shop", "6 4 2 1"),
    ("orders account=shop.ani", "6 4 1"),
    ("orders account=shop.ani states=cancelled,issued", "4 1"),
    ("orders portal=_none", "5"),
    ("orders gateway=card", "5 2"),
    ("orders series=max", "2"),
    ("orders states=voided", "5 3"),
    ("payments gateway=bank", "stray short one"),
    ("payments portal=shop states=refund_due", "short one"),
    ("refunds gateway=bank", "one stray short"),
    ("refunds gateway=bank states=due,bounced", "one short"),
    ("refunds gateway=card", "five"),
    ("refunds states=paid", "stray"),
];

fn assert_search_and_account(cluster: &Cluster) {
    let mentions = |query: &str| {
        let found = find(cluster, query, "");
        assert_eq!(found.next_page_token, "");
        found.mentions.iter().map(|it| (it.kind(), it.order_id.clone())).collect::<Vec<_>>()
    };
    assert_eq!(
        mentions("\"cb-1\""),
        [(MentionKind::Transfer, order_id(1)), (MentionKind::Reversal, order_id(1))]
    );
    assert_eq!(mentions("trf-9"), [(MentionKind::Settlement, order_id(99))]);
    assert_eq!(mentions(&"07".repeat(32)), [(MentionKind::Document, order_id(1))]);
    assert_eq!(mentions("cb"), []);
    assert_eq!(mentions("TRF-9"), mentions("trf-9"));
    let payments = |query: &str| find(cluster, query, "").payments.len();
    assert_eq!(["FIVE", "Card/Five", "bank/FIVE", "FIV"].map(payments), [1, 1, 0, 0]);
    assert_eq!(payments("TYPO"), 1, "a correction has removed this payment");
    assert_eq!(find(cluster, "shop.a", "").account_ids, ["shop.ani", "shop.ani-2"]);
    let orders = |query: &str| find(cluster, query, "").orders.len();
    assert_eq!(
        ["0192F0C1", "0192f0c1-234", "0192f0c", "0192f0c0", &order_id(6)].map(orders),
        [6, 6, 0, 0, 1]
    );

    cluster.ok("portal quota set --account-limit 50");
    let account = |id: &str| {
        let request = GetAccountRequest { account_id: id.to_owned() };
        let found = reports(cluster, async |client| client.get_account(request).await).unwrap();
        (found.portal, found.unused, found.unpaid_stamps, found.unpaid_stamps_max)
    };
    assert_eq!(account("shop.ani"), ("shop".to_owned(), 1, Some(5), Some(50)));
    assert_eq!(account("shop.an"), (String::new(), 0, None, None));
}

#[test]
fn lists_search_and_sales_are_the_same_on_a_small_and_a_large_ledger() {
    let mut cluster = one_node();
    trade(&cluster);
    assert_eq!(
        [list(&cluster, "orders"), list(&cluster, "refunds")],
        ["6 5 4 3 2 1", "one five stray short"]
    );
    LISTS
        .iter()
        .for_each(|(query, expected)| assert_eq!(list(&cluster, query), *expected, "{query}"));
    assert_search_and_account(&cluster);
    let by_amount = ["orders amount=20000", "payments amount=30000", "refunds amount=9"];
    assert_eq!(by_amount.map(|query| list(&cluster, query)), ["4", "one", "stray"]);
    for query in [
        "orders states=paid",
        "orders states=disputed",
        "payments amount=-1",
        "refunds from=2024-02-30",
        "payments portal=a.b",
        "orders from=2025-01-02 to=2025-01-01",
    ] {
        assert_eq!(
            page(&cluster, query, 0, "").unwrap_err().code(),
            Code::InvalidArgument,
            "{query}"
        );
    }
    let small = counted(&cluster);
    let portals: Vec<_> =
        small.portals.iter().map(|it| (it.portal.as_str(), it.sales.unwrap().value_idr)).collect();
    assert_eq!(portals, [("_none", 0), ("kiosk", 0), ("shop", 120_000)]);
    assert_eq!(
        small.all,
        Some(Sales {
            orders: 4,
            stamps: 4,
            value_idr: 120_000,
            void_stamps: 6,
            void_value_idr: 60_000
        })
    );

    // More orders and refunds than one call examines or sorts.
    submit(&cluster, (100..10_200).map(|order| place(order, &format!("bulk.{order}"), "CPN", 1)));
    submit(&cluster, (0..3_100).map(|nth| pay(&format!("bulk/p-{nth}"), 98, 1)));
    cluster.kill(1);
    cluster.start_and_wait(1);
    until("the node serves reads", || page(&cluster, "orders", 1, "").is_ok());
    let large = counted(&cluster);
    assert_eq!((large.days, large.portals), (small.days, small.portals));

    let searched = page(&cluster, "orders portal=shop", 0, "").unwrap();
    assert!(
        searched.records.is_empty()
            && !searched.next_page_token.is_empty()
            && searched.next_at_ms > 0,
        "{searched:?}"
    );
    for (query, expected) in [LISTS[0], LISTS[7]].iter().chain(&LISTS[9..]) {
        assert_eq!(list(&cluster, query), *expected, "{query}");
    }
    assert_eq!(find(&cluster, "rf-5", "").mentions[0].order_id, order_id(5));
    let mut found = find(&cluster, "FIVE", "");
    assert_eq!(found.payments.len(), 1);
    // The walk through the audit trail follows, and meets that payment again.
    found.payments.clear();
    while found.payments.is_empty() && !found.next_page_token.is_empty() {
        found = find(&cluster, "FIVE", &found.next_page_token);
    }
    assert_eq!(found.payments.len(), 1);
    // These accounts are beyond the first part of the trail, so only the index has them.
    let similar = |query: &str| find(&cluster, query, "").similar_account_ids.join(" ");
    assert_eq!(
        ["ANI", "budi", "Kiosk.B", "PLAIN", "shop.ani", "udi"].map(similar),
        ["shop.ani shop.ani-2", "kiosk.budi", "kiosk.budi", "plain", "", ""]
    );
    let many = find(&cluster, "bulk.", "");
    let whole = find(&cluster, "bulk.100", "");
    assert_eq!(
        (many.account_ids.len(), many.has_more_ids, whole.account_ids[0].as_str()),
        (20, true, "bulk.100")
    );
}

#[test]
fn disputes_and_chargebacks_are_counted_and_listed_until_they_are_won() {
    let cluster = one_node();
    submit(
        &cluster,
        [
            place(1, "shop.ani", "CPN", 3),
            pay("card/lost", 1, 30_000),
            pay("card/won", 1, 5),
            pay("card/open", 1, 7),
        ],
    );
    let sums = || {
        let disputes = counted(&cluster).disputes.unwrap();
        assert_eq!(disputes.oldest_open.len() as u64, disputes.open_payments);
        [
            (disputes.open_payments, disputes.open_idr),
            (disputes.charged_back_payments, disputes.charged_back_idr),
        ]
    };
    let listed = || {
        ["payments states=disputed", "payments states=charged_back"].map(|it| list(&cluster, it))
    };

    cluster.ok("payment dispute card/lost --reference d-1");
    cluster.ok("payment dispute card/won --reference d-2");
    assert_eq!(sums(), [(2, 30_005), (0, 0)]);
    assert_eq!(listed(), ["won lost", ""]);

    cluster.ok("payment dispute card/open --reference d-3");
    cluster
        .ok("payment reverse card/lost --kind chargeback --reference d-1 --amount-idr 10000 --yes");
    cluster.ok("payment reinstate card/won --reference d-2 --yes");
    correct(&cluster, "card/won", "mistyped");
    assert_eq!(sums(), [(1, 7), (1, 10_000)]);
    assert_eq!(listed(), ["open", "lost"]);

    cluster.ok("payment reinstate card/lost --reference d-1 --yes");
    assert_eq!(sums(), [(1, 7), (0, 0)]);
    assert_eq!(listed(), ["open", ""]);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn period_has_whole_jakarta_days_and_a_void_lowers_the_day_of_the_sale() {
    let cluster = one_node();
    // 00:30 and 23:30 on 2 January in Jakarta, which are different days in UTC, and then later
    // days.
    let times = [
        "2035-01-01T17:30:00Z",
        "2035-01-02T16:30:00Z",
        "2035-01-02T17:30:00Z",
        "2035-01-05T03:00:00Z",
    ];
    let now_ms = set_clock(&cluster, 1, 0).cast_signed();
    for (order, time) in (1..).zip(times) {
        let since_epoch =
            humantime::parse_rfc3339(time).unwrap().duration_since(std::time::UNIX_EPOCH).unwrap();
        jump_clocks(&cluster, i64::try_from(since_epoch.as_millis()).unwrap() - now_ms);
        submit(
            &cluster,
            [
                place(order, "shop.ani", "CPN", order),
                pay(&format!("bank/{order}"), order, i64::from(order) * 10_000),
            ],
        );
    }
    cluster.ok(&format!("order void {} --seller-fault --yes", order_id(1)));
    for kind in ["orders", "orders account=shop.ani", "payments"] {
        let periods = [
            "to=2035-01-01",
            "from=2035-01-02 to=2035-01-02",
            "from=2035-01-03 to=2035-01-04",
            "from=2035-01-03",
        ];
        assert_eq!(
            periods.map(|period| list(&cluster, &format!("{kind} {period}"))),
            ["", "2 1", "3", "4 3"],
            "{kind}"
        );

        for (minutes, expected) in [
            ("from=2035-01-02 from_minute=00:30 to=2035-01-02 to_minute=23:29", "1"),
            ("from=2035-01-02 from_minute=23:30 to=2035-01-03 to_minute=00:40", "3 2"),
            ("from=2035-01-03 from_minute=00:40", "4"),
            ("to=2035-01-02 to_minute=00:29", ""),
        ] {
            assert_eq!(list(&cluster, &format!("{kind} {minutes}")), expected, "{kind} {minutes}");
        }
    }
    assert_eq!(
        ["refunds to=2035-01-04", "refunds from=2035-01-05"].map(|query| list(&cluster, query)),
        ["", "1"]
    );

    let report = counted(&cluster);
    let days: Vec<_> =
        report.days.iter().map(|it| (it.day.as_str(), it.sales.unwrap().value_idr)).collect();
    assert_eq!(days, [("2035-01-02", 20_000), ("2035-01-03", 30_000), ("2035-01-05", 40_000)]);
    assert_eq!(report.today.as_ref(), report.days.last());
    let value = |filters| sales(&cluster, filters).report.unwrap().period.unwrap().value_idr;
    assert_eq!([["2035-01-02", "2035-01-03", "shop"], ["", "", "kiosk"]].map(value), [50_000, 0]);
}
