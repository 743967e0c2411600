//! `Search`: what a query finds, and the history of its order.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use stampede_console::limits::{SEARCH_GATEWAYS_MAX, SEARCH_PAYMENTS_MAX, SEARCH_QUERY_BYTES_MAX};
use stampede_proto::admin::order_event::Event;
use stampede_proto::admin::{OrderChange, SearchRequest, SearchResponse};
use stampede_proto::v1::command::Command;
use stampede_proto::v1::document_service_client::DocumentServiceClient;
use stampede_proto::v1::{self, SerialStatus};
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::{call, console, correct, order_id, pay, payment, place, submit};
use crate::harness::{Cluster, until};
use crate::support::steps::{Steps as _, one_node};

fn try_search(cluster: &Cluster, query: &str) -> Result<SearchResponse, Status> {
    console(cluster, 1, async |client| {
        client.search(SearchRequest { query: query.to_owned() }).await
    })
}

pub(super) fn search(cluster: &Cluster, query: &str) -> SearchResponse {
    try_search(cluster, query).unwrap()
}

fn order_found(cluster: &Cluster, query: &str) -> Option<String> {
    search(cluster, query).history.map(|history| history.order_id)
}

pub(super) fn story(cluster: &Cluster, order: u32) -> Vec<String> {
    let events = search(cluster, &order_id(order)).history.unwrap().events;
    assert!(events[0].at_ms > 0 && events.is_sorted_by_key(|event| event.at_ms), "{events:?}");
    let id = |name: Option<v1::PaymentName>| name.unwrap().payment_id;
    let tell = |event| match event {
        Event::Change(change) => format!("{:?}", OrderChange::try_from(change).unwrap()),
        Event::Payment(it) => format!("payment {} {}", id(it.name), it.amount_idr),
        Event::Stamping(it) => format!("stamping {} on {}", it.number, it.document_sha256[0]),
        Event::Seal(it) => format!("seal {}", it.sealed_sha256[0]),
        Event::RefundDue(it) => format!("due {} {}", id(it.payment), it.amount_idr),
        Event::RefundSettled(it) => format!("settled {} {}", id(it.payment), it.amount_idr),
        Event::RefundPartPaid(it) => format!("part {} {}", id(it.payment), it.amount_idr),
        Event::TransferFailed(it) => {
            format!("failed {} {}", id(it.payment), it.transfer.unwrap().amount_idr)
        }
        Event::DisputeWon(it) => {
            format!("won {} {}", id(it.payment), it.transfer.unwrap().amount_idr)
        }
        Event::Reversal(it) => {
            format!("reversal {} {}", id(it.payment), it.reversal.unwrap().amount_idr)
        }
        Event::Refused(it) => format!("refused {:?} {}", it.action(), it.reason),
        Event::WrongEntry(it) => format!("wrong {} {}", id(it.payment), it.amount_idr),
        Event::Correction(it) => format!("correction {} {}", id(it.payment), it.reason),
    };
    events.into_iter().map(|event| tell(event.event.unwrap())).collect()
}

pub(super) fn stamp(order: u32, document: u8) -> Command {
    Command::StampDocument(v1::StampDocumentRequest {
        order_id: order_id(order),
        document_sha256: vec![document; 32],
        ..Default::default()
    })
}

#[test]
fn history_has_every_event_in_the_order_of_the_log() {
    let cluster = one_node();
    submit(&cluster, [pay("bank/early", 1, 30_000), place(1, 3), pay("bank/typo", 1, 3_000)]);
    correct(&cluster, "bank/typo", "mistyped");
    submit(&cluster, [pay("bank/good", 1, 30_000), stamp(1, 9), stamp(1, 2)]);
    cluster.ok("refund settle bank/early --amount-idr 30000 --reference t-1");
    correct(&cluster, "bank/early", "bounced");
    cluster
        .ok("payment reverse bank/good --kind chargeback --reference d-1 --amount-idr 10000 --yes");
    cluster.ok("payment reverse bank/early --kind refund --reference r-1 --amount-idr 5000 --yes");
    cluster.ok("refund settle bank/early --amount-idr 25000 --reference t-2");
    let expected = [
        "payment early 30000",
        "due early 30000",
        "Placed",
        "wrong typo 3000",
        "correction typo mistyped",
        "payment good 30000",
        "Issued",
        "stamping 0 on 9",
        "stamping 1 on 2",
        "wrong early 30000",
        "correction early bounced",
        "reversal good 10000",
        "reversal early 5000",
        "settled early 25000",
    ];
    assert_eq!(story(&cluster, 1), expected);
}

#[test]
fn history_shows_how_an_order_ended() {
    let cluster = one_node();
    let cancel = Command::CancelOrder(v1::CancelOrderRequest { order_id: order_id(1) });
    submit(
        &cluster,
        [
            place(1, 1),
            cancel,
            pay("bank/late", 1, 10_000),
            place(2, 1),
            pay("bank/paid", 2, 10_000),
        ],
    );
    assert_eq!(story(&cluster, 1), ["Placed", "Cancelled", "payment late 10000", "due late 10000"]);

    cluster.ok(&format!("order void {} --seller-fault --yes", order_id(2)));
    cluster.ok("refund settle bank/paid --amount-idr 10000 --reference t-1");
    correct(&cluster, "bank/paid", "bounced");
    let voided =
        ["Placed", "payment paid 10000", "Issued", "Voided", "due paid 10000", "wrong paid 10000"];
    assert_eq!(story(&cluster, 2), [&voided[..], &["correction paid bounced"]].concat());

    cluster.ok("series open EXP --capacity 10 --payment-window 1s");
    cluster.ok(&format!("order place --series EXP --order-id {}", order_id(3)));
    until("the order has expired", || story(&cluster, 3) == ["Placed", "Expired"]);

    submit(&cluster, [pay("bank/stray", 4, 500)]);
    assert_eq!(story(&cluster, 4), ["payment stray 500", "due stray 500"]);
    assert_eq!(search(&cluster, "stray").history.unwrap().order, None);
}

#[test]
fn order_is_found_by_every_name_of_its_payments_and_stamps() {
    let cluster = one_node();
    let uuid = "7f3c2a10-9b1e-4c55-8a2f-0d6e4b7c9a11";
    let aliased = v1::RecordPaymentRequest {
        other_ids: vec!["trx-77".to_owned()],
        ..payment("midtrans/INV-1", 1, 20_000)
    };
    submit(
        &cluster,
        [
            place(1, 2),
            Command::RecordPayment(aliased),
            pay(&format!("xendit/ewc_{uuid}"), 1, 5),
            pay("bank/typo", 1, 7),
        ],
    );
    correct(&cluster, "bank/typo", "mistyped");
    let code = search(&cluster, &order_id(1))
        .history
        .unwrap()
        .order
        .unwrap()
        .serials
        .unwrap()
        .codes
        .remove(1);
    let typed = format!(" {}-{} {} ", &code[..3], code[3..12].replace('0', "O"), &code[12..])
        .to_lowercase();
    let address = format!("https://stamps.example/verify/{code}");
    for query in [
        "INV-1",
        "midtrans/INV-1",
        "Midtrans trx-77",
        "trx-77",
        uuid,
        "typo",
        "bank/typo",
        &code,
        &typed,
        &address,
    ] {
        assert_eq!(order_found(&cluster, query), Some(order_id(1)), "{query:?}");
    }
    let stamp = search(&cluster, &typed).stamp.unwrap();
    assert_eq!((stamp.status(), stamp.code), (SerialStatus::Issued, code.clone()));

    for query in ["xendit/INV-1", "INV", "<b>", &order_id(2), "?"] {
        assert_eq!(
            SearchResponse { mark: None, ..search(&cluster, query) },
            SearchResponse::default(),
            "{query:?}"
        );
    }
    let short = search(&cluster, &code[..21]);
    assert!(short.stamp.unwrap().mistyped && short.history.is_none());
    for query in ["", " \n", &"a".repeat(SEARCH_QUERY_BYTES_MAX + 1)] {
        let refusal = try_search(&cluster, query).unwrap_err();
        assert!(
            refusal.code() == Code::InvalidArgument && refusal.message().starts_with("query must"),
            "{refusal:?}"
        );
    }
}

#[test]
fn ambiguous_id_lists_every_payment_and_an_order_id_wins() {
    let cluster = one_node();
    // One gateway's name is a prefix of the next.
    submit(&cluster, [pay("bank/7", 1, 5), pay("bank-b/7", 2, 5), pay("bank2/7", 3, 5)]);
    let found = search(&cluster, "7");
    let mut orders: Vec<_> = found.payments.into_iter().map(|it| it.order_id).collect();
    assert_eq!(found.history.unwrap().order_id, orders[0]);
    orders.sort();
    assert_eq!(orders, [1, 2, 3].map(order_id));

    submit(&cluster, [place(4, 1), pay(&format!("bank/{}", order_id(4)), 5, 5)]);
    let found = search(&cluster, &order_id(4));
    assert_eq!(
        (&found.history.unwrap().order_id, &found.payments[0].order_id),
        (&order_id(4), &order_id(5))
    );
}

#[test]
fn result_that_reached_a_limit_says_so() {
    let cluster = one_node();
    let is_incomplete = |query: &str| search(&cluster, query).incomplete;
    submit(
        &cluster,
        (0..SEARCH_PAYMENTS_MAX)
            .map(|nth| pay(&format!("g{}/p-{nth}", nth % SEARCH_GATEWAYS_MAX), 1, 5)),
    );
    assert_eq!([is_incomplete("g0/p-0"), is_incomplete("none")], [false, false]);
    submit(&cluster, [pay("last/p", 1, 5)]);
    assert_eq!(
        [is_incomplete("g0/p-0"), is_incomplete("none"), is_incomplete("g0/none")],
        [true, true, false]
    );
}

#[test]
fn history_has_the_first_thousand_seals() {
    let cluster = one_node();
    submit(
        &cluster,
        [place(1, 126), pay("bank/p", 1, 1_260_000)]
            .into_iter()
            .chain((1..=126).map(|nth| stamp(1, nth))),
    );
    let codes =
        search(&cluster, &order_id(1)).history.unwrap().order.unwrap().serials.unwrap().codes;
    let mut seals = (1..=126).zip(codes).flat_map(|(document, code)| {
        (200..208).map(move |file| v1::RecordSealRequest {
            code: code.clone(),
            document_sha256: vec![document; 32],
            sealed_sha256: vec![file; 32],
        })
    });
    for (more, is_incomplete) in [(1_000, false), (1, true)] {
        let send = async |channel: Channel| {
            let record = |seal| {
                let mut client = DocumentServiceClient::new(channel.clone());
                async move { client.record_seal(seal).await.map(drop) }
            };
            stream::iter(seals.by_ref().take(more))
                .map(record)
                .buffered(20)
                .try_collect::<()>()
                .await
                .map(Response::new)
        };
        call(&cluster.client_address(1), send).unwrap();
        let found = search(&cluster, &order_id(1));
        let shown = found
            .history
            .unwrap()
            .events
            .into_iter()
            .filter(|it| matches!(it.event, Some(Event::Seal(_))));
        assert_eq!((shown.count(), found.incomplete), (1_000, is_incomplete));
    }
}
