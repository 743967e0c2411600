//! Fair shares and metrics by portal. All callers have one address, so only their API keys differ.

use std::fs;

use futures_util::{StreamExt as _, stream};
use stampede_api::limits;
use stampede_input::metrics_page::MetricsPage;
use stampede_proto::v1;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_test_support::sales::{order_id, order_request};
use tonic::codegen::Service as _;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};
use tonic_types::StatusExt as _;

use super::{connect_as, secure};
use crate::harness::until;
use crate::support::proxy::background_runtime;
use crate::support::steps::Steps as _;

/// Keeps one order in flight by withholding the end of its message.
async fn withhold_order(mut channel: Channel, key: String) {
    loop {
        let begun = hyper::body::Frame::data(bytes::Bytes::from_static(&[0, 0, 0, 0, 1]));
        let body = http_body_util::StreamBody::new(
            stream::iter([Ok::<_, Status>(begun)]).chain(stream::pending()),
        );
        let request = hyper::Request::post("/stampede.v1.IssuanceService/PlaceOrder")
            .header("authorization", &key);
        let request = request
            .header("content-type", "application/grpc")
            .body(tonic::body::Body::new(body))
            .unwrap();
        std::future::poll_fn(|context| channel.poll_ready(context)).await.unwrap();
        let _timed_out = channel.call(request).await;
    }
}

fn with_key<T>(key: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("authorization", key.parse().unwrap());
    request
}

fn order(account: &str, number: u32, quantity: u32) -> v1::PlaceOrderRequest {
    order_request(&order_id(number), account, "CPN", quantity)
}

#[test]
fn keys_of_one_name_have_one_share_and_one_label() {
    let (cluster, ca) = secure(1);
    let [noisy, second_key, modest] = [("noisy", "1.key"), ("noisy", "2.key"), ("modest", "3.key")]
        .map(|(name, file)| {
            cluster.json(
                None,
                &["key", "create", "portal", name, "--file", cluster.path(file).to_str().unwrap()],
            );
            format!("Bearer {}", fs::read_to_string(cluster.path(file)).unwrap().trim())
        });
    cluster.ok("portal quota set modest --portal-limit 5 --account-limit 3");
    let runtime = background_runtime();
    let endpoint = Endpoint::from_shared(format!("http://{}", cluster.client_address(1))).unwrap();
    let connect = || runtime.block_on(connect_as(&ca.anonymous(), &endpoint));
    let flooded = connect();
    let mut client = IssuanceServiceClient::new(connect());
    for _ in 0..limits::NEW_ORDER_CALLS_MAX {
        runtime.spawn(withhold_order(flooded.clone(), noisy.clone()));
    }
    let mut place = |key: &str, order| {
        let refused = runtime.block_on(client.place_order(with_key(key, order))).err()?;
        assert_eq!(refused.code(), Code::ResourceExhausted, "{refused:?}");
        Some(refused.get_details_error_info().unwrap().reason)
    };
    until("the second key is shed too", || {
        place(&second_key, order("noisy.a", 1, 1)).as_deref() == Some("OVERLOADED")
    });
    assert_eq!(place(&modest, order("modest.a", 2, 3)), None);
    assert_eq!(place(&modest, order("modest.a", 3, 1)).as_deref(), Some("ACCOUNT_QUOTA_EXCEEDED"));
    let command = |order| v1::Command { command: Some(v1::command::Command::PlaceOrder(order)) };
    let commands = [order("modest.b", 4, 1), order("modest.c", 5, 2), order("modest.d", 6, 2)]
        .map(command)
        .into();
    runtime
        .block_on(
            client
                .submit_batch(with_key(&modest, v1::SubmitBatchRequest { batch_id: 1, commands })),
        )
        .unwrap();

    let page = MetricsPage::parse(&cluster.http(1, "/metrics").unwrap().1);
    for (series, expected) in [
        (r#"stampede_portal_orders_admitted_total{portal="modest"}"#, Some(5.0)),
        (r#"stampede_portal_orders_shed_total{portal="modest"}"#, Some(0.0)),
        (r#"stampede_portal_quota_refusals_total{portal="modest",limit="account"}"#, Some(1.0)),
        (r#"stampede_portal_quota_refusals_total{portal="modest",limit="portal"}"#, Some(2.0)),
        (r#"stampede_portal_unpaid_stamps{portal="modest"}"#, Some(4.0)),
        (r#"stampede_portal_unpaid_stamps_limit{portal="modest"}"#, Some(5.0)),
        (r#"stampede_portal_unpaid_stamps_limit{portal="noisy"}"#, None),
        ("stampede_quota_exceeded_refusals_total", Some(1.0)),
    ] {
        assert_eq!(page.value(series), expected, "{series}");
    }
    assert!(page.value(r#"stampede_portal_orders_shed_total{portal="noisy"}"#) >= Some(1.0));
}
