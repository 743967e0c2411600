//! Tests that the provider misbehaves as asked, and lets a careless node pay twice.

use hyper::{Method as HttpMethod, StatusCode};
use serde_json::{Value, json};
use stampede_chaos_client::{Client, Gateway};
use stampede_chaos_history::{HistoryWriter, PaymentName, RunClock};
use stampede_chaos_model::serial_code::SerialCodes;

use super::http::Ending;
use super::*;
use crate::charge::Charge;
use crate::method::QRIS;

/// A provider with a charge of 20,000 at each gateway. It has no node, so nothing may be awaited.
fn provider(shares: &str) -> Arc<RefundProvider> {
    let (mut scenario, _) = Scenario::load("refund-rush").unwrap();
    scenario.refunds =
        scenario.refunds.map(|it| Refunds { shares: toml::from_str(shares).unwrap(), ..it });
    let folder = tempfile::tempdir().unwrap();
    let (_, recorder) =
        HistoryWriter::create(&folder.path().join("history.bin"), RunClock::start()).unwrap();
    let client = Client::new(&[], &GatewaySecrets::default(), &recorder, &scenario.clients);
    let market = Workload::new(
        client,
        &scenario,
        Arc::default(),
        SerialCodes::from_hex(&"0".repeat(64)).unwrap(),
    );
    for (gateway, id) in [(Gateway::Midtrans, "m-1"), (Gateway::Xendit, "py-2")] {
        let payment = PaymentName { gateway: gateway.name().into(), payment_id: id.into() };
        market
            .provider
            .accounts
            .open(&Charge { method: Some(&QRIS), ..Charge::plain(payment, [1; 16], 20_000) });
    }
    RefundProvider::new(&market, &scenario, &[], 1).unwrap()
}

fn reply(ending: Ending) -> Option<Value> {
    match ending {
        Ending::Reply((status, body)) if status != StatusCode::GATEWAY_TIMEOUT => Some(body),
        _ => None,
    }
}

fn refund_half(provider: &Arc<RefundProvider>) -> Option<Value> {
    reply(provider.route(
        &HttpMethod::POST,
        "/v2/m-1-second-id/refund",
        "",
        &json!({ "refund_key": "k-1", "amount": 10_000 }),
    ))
}

fn refunded_idr(provider: &RefundProvider) -> i64 {
    provider.accounts().find("m-1").unwrap().lock().refunded_idr()
}

#[tokio::test]
async fn repeat_is_refused_only_while_its_key_is_remembered() {
    for (shares, codes, total_idr) in [
        ("", ["200", "406", "406"], 10_000),
        ("forgotten_key = '100%'", ["200", "200", "414"], 20_000),
    ] {
        let provider = provider(shares);
        assert_eq!([(); 3].map(|()| refund_half(&provider).unwrap()["status_code"].clone()), codes);
        assert_eq!(refunded_idr(&provider), total_idr);
    }
}

#[tokio::test]
async fn unanswered_request_may_or_may_not_have_paid() {
    for (shares, total_idr, unfinished) in
        [("lost_request", 0, false), ("slow_request", 0, true), ("lost_response", 10_000, true)]
    {
        let provider = provider(&format!("{shares} = '100%'"));
        assert_eq!(refund_half(&provider), None, "{shares}");
        assert_eq!(
            (refunded_idr(&provider), provider.unfinished.load(Ordering::SeqCst) > 0),
            (total_idr, unfinished),
            "{shares}"
        );
    }
}

#[tokio::test]
async fn link_is_made_after_a_whole_refund_but_its_key_is_never_forgotten() {
    let provider = provider("forgotten_key = '100%'");
    let post =
        |path, body: Value| reply(provider.route(&HttpMethod::POST, path, "", &body)).unwrap();
    let refund = post(
        "/v3/refunds",
        json!({ "reference_id": "k-1", "payment_id": "py-2", "amount": 20_000 }),
    );
    let link = || {
        post(
            "/payouts",
            json!({ "external_id": "link-1", "email": "py-2@buyer.example", "amount": 20_000 }),
        )
    };
    assert_eq!([&link()["status"], &link()["error_code"]], ["PENDING", "DUPLICATE_PAYOUT_ERROR"]);
    let listed =
        reply(provider.route(&HttpMethod::GET, "/v3/refunds", "payment_id=py-2", &Value::Null))
            .unwrap();
    assert_eq!(listed["data"], json!([refund]));
}
