//! The ledger records of feature level 1: fees, payment aliases, reversals, corrections, voids for
//! the seller's fault, stamping from an account, and drill ledgers.

use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_proto::admin::{ListOrdersRequest, OpenSeriesRequest};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{OrderState, RecordPaymentRequest};
use stampede_test_support::sales::{order_request, payment_request};
use tonic::Request;

use super::{Client, order_id, secure};
use crate::harness::{Cluster, WAIT_TIMEOUT};

pub(crate) const ACCOUNT: &str = "shop.ani";
/// How many events one round of [`trade`] causes, at least.
pub(crate) const EVENTS_PER_ROUND: usize = 16;

/// Returns commands that are safe to repeat.
pub(crate) fn trade(client: &mut Client, round: u8) -> Vec<String> {
    let [corrected, faulty, aliased] = [11, 12, 13].map(|number| order_id(round, number));
    let series = format!("CC{round}");
    client.run(&client.open_series(&series, 0, "--capacity 100"));
    for order in [&corrected, &faulty, &aliased] {
        client.run(&format!(
            "order place --order-id {order} --series {series} --quantity 2 --account {ACCOUNT}"
        ));
    }
    let pay = |order: &str, id: &str, rest: &str| {
        format!("order pay {order} --gateway bank --payment-id {id}-{round} {rest}")
    };

    client.run(&pay(&corrected, "mistyped", "--amount-idr 2000"));
    client.run(&format!(
        "refund settle bank/mistyped-{round} --amount-idr 2000 --reference wrong-{round}"
    ));
    let wrong = client.run(&format!("payment get bank/mistyped-{round}"));
    let correct = |key| {
        format!(
            "payment correct bank/mistyped-{round} --reason typo --entry {} --yes",
            wrong[key].as_str().unwrap()
        )
    };

    let gateway = "bank".to_owned();
    let payment_id = format!("aliased-{round}");
    let order_id = aliased;
    let other_ids = vec![format!("alias-{round}")];
    let exclusive_id = format!("exclusive-{round}");
    let payment = RecordPaymentRequest {
        gateway,
        payment_id,
        order_id,
        amount_idr: 20_000,
        other_ids,
        exclusive_id,
        ..Default::default()
    };
    secure::call(&client.cluster, &client.cluster.client_address(1), async |channel| {
        IssuanceServiceClient::new(channel).record_payment(request(None, payment)).await
    });

    let repeatable = vec![
        correct("settlement_entry"),
        correct("entry"),
        pay(&corrected, "mistyped", "--amount-idr 20141 --fee-idr 141"),
        format!("stamp apply --account {ACCOUNT} --sha256 {}", format!("{round:02x}").repeat(32)),
        format!(
            "payment reverse bank/mistyped-{round} --kind chargeback --reference dispute-{round} \
             --amount-idr 15000 --yes"
        ),
        pay(&faulty, "faulty", "--amount-idr 20141 --fee-idr 141"),
        format!("order void {faulty} --seller-fault --yes"),
        format!(
            "payment reverse bank/faulty-{round} --kind refund --reference refund-{round} --yes"
        ),
        format!("payment get bank/alias-{round}"),
    ];
    for line in &repeatable {
        client.run(line);
    }
    trade_in_drill(&client.cluster, round);
    repeatable
}

fn request<T>(drill: Option<u8>, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(WAIT_TIMEOUT);
    if let Some(drill) = drill {
        request.metadata_mut().insert("stampede-drill", u32::from(drill).into());
    }
    request
}

/// Leaves one issued and one unpaid order in the ledger of the drill whose id is `round`.
fn trade_in_drill(cluster: &Cluster, round: u8) {
    let series = OpenSeriesRequest {
        series_code: "AAA".into(),
        capacity: 10,
        face_value_idr: 10_000,
        payment_window_ms: 3_600_000,
        ..OpenSeriesRequest::default()
    };
    secure::call(cluster, &cluster.admin_address(1), async |channel| {
        AdminServiceClient::new(channel).open_series(request(Some(round), series)).await
    });
    secure::call(cluster, &cluster.client_address(1), async |channel| {
        let mut client = IssuanceServiceClient::new(channel);
        for order_id in [1, 2].map(|number| order_id(round, number)) {
            let order = order_request(&order_id, "tester", "AAA", 1);
            client.place_order(request(Some(round), order)).await?;
        }
        let payment = payment_request("bank", "paid", &order_id(round, 1), 10_000);
        client.record_payment(request(Some(round), payment)).await
    });
}

/// Checks that each drill of [`trade`] still has its two orders. The unpaid one may have expired.
pub(crate) fn check_drill_ledgers(cluster: &Cluster, rounds: &[u8]) {
    for &round in rounds {
        let listed = secure::call(cluster, &cluster.admin_address(1), async |channel| {
            AdminServiceClient::new(channel)
                .list_orders(request(Some(round), ListOrdersRequest::default()))
                .await
        });
        let orders = listed
            .orders
            .iter()
            .map(|order| (order.order_id.clone(), order.state() == OrderState::Issued));
        assert_eq!(
            orders.collect::<Vec<_>>(),
            [(order_id(round, 1), true), (order_id(round, 2), false)]
        );
    }
}
