//! Tests that the provider misbehaves as asked, and lets a careless node pay twice.
//!
//! The provider has no node, and no test awaits anything, so its delayed steps never run.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use hyper::http::request::Builder;
use hyper::{Request, StatusCode};
use serde_json::{Value, json};
use stampede_chaos_client::{Client, Gateway, GatewaySecrets};
use stampede_chaos_history::{HistoryWriter, PaymentName, RunClock};
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_scenario::{Scenario, Span};

use super::accounts::Stage;
use super::http::{Call, Ending};
use super::{RefundProvider, xendit};
use crate::Workload;
use crate::charge::Charge;
use crate::method::{DANA, QRIS, VIRTUAL_ACCOUNT};

/// A lag that is longer than any test.
const LAG: Duration = Duration::from_secs(60 * 60);
const NO_DISBURSEMENT: &str = "DIRECT_DISBURSEMENT_NOT_FOUND_ERROR";

/// A provider with some charges of 20,000, as a node sees it.
struct Gateways {
    provider: Arc<RefundProvider>,
    /// Calls arrive this far in the future.
    later: Duration,
}

impl Gateways {
    fn with(shares: &str) -> Self {
        let (mut scenario, _) = Scenario::load("refund-rush").unwrap();
        let terms = scenario.refunds.as_mut().unwrap();
        terms.shares = toml::from_str(shares).unwrap();
        terms.status_lag = Some(Span::from(LAG));
        let folder = tempfile::tempdir().unwrap();
        let history = folder.path().join("history.bin");
        let (_, recorder) = HistoryWriter::create(&history, RunClock::start()).unwrap();
        let client = Client::new(&[], &GatewaySecrets::default(), &recorder, &scenario.clients);
        let codes = SerialCodes::from_hex(&"0".repeat(64)).unwrap();
        let workload = Workload::new(client, &scenario, Arc::default(), codes);
        for (gateway, id, method) in [
            (Gateway::Midtrans, "m-1", &QRIS),
            (Gateway::Midtrans, "dana-2", &DANA),
            (Gateway::Xendit, "p-3", &DANA),
            (Gateway::Xendit, "p-4", &QRIS),
            (Gateway::Xendit, "p-5", &VIRTUAL_ACCOUNT),
        ] {
            let payment = PaymentName { gateway: gateway.name().into(), payment_id: id.into() };
            let mut charge = Charge::plain(payment, [1; 16], 20_000);
            charge.make_refundable(method);
            workload.provider.accounts.open(&charge);
        }
        let provider = RefundProvider::new(&workload, &scenario, &[], 1).unwrap();
        Self { provider, later: Duration::ZERO }
    }

    /// Returns the body of the response, or null if none comes.
    fn send(&self, request: Builder, body: Value) -> Value {
        let request = request.header("authorization", "Basic a2V5Og==");
        let (head, body) = request.body(body).unwrap().into_parts();
        let arrived = Instant::now() + self.later;
        match self.provider.route(&Call { head, body, arrived }) {
            Ending::Reply((status, body)) if status != StatusCode::GATEWAY_TIMEOUT => body,
            _ => Value::Null,
        }
    }

    fn get(&self, path: &str) -> Value {
        self.send(Request::get(path).header("api-version", "2024-11-11"), Value::Null)
    }

    fn post(&self, path: &str, body: Value) -> Value {
        self.send(Request::post(path).header("api-version", "2024-11-11"), body)
    }

    fn refund_half_at_midtrans(&self) -> Value {
        self.post("/v2/m-1/refund", json!({ "refund_key": "k-1", "amount": 10_000 }))
    }

    fn status_at_midtrans(&self) -> Value {
        self.get("/v2/m-1/status")["transaction_status"].clone()
    }

    fn refunded_at_midtrans_idr(&self) -> i64 {
        self.provider.accounts().find("m-1").unwrap().lock().refunded_idr()
    }

    fn refund_at_xendit(&self) -> Value {
        self.post("/v3/refunds", whole_refund("payment_id", "py-3"))
    }

    fn create_link(&self) -> Value {
        let body = json!({ "external_id": "l-1", "email": "py-3@buyer.example", "amount": 20_000 });
        self.post("/payouts", body)
    }

    fn claim_or_expire(&self, is_ignored: bool) {
        let account = self.provider.accounts().find("py-3").unwrap();
        self.provider.claim_or_expire(&account, 0, is_ignored);
    }
}

fn whole_refund(id_field: &str, id: &str) -> Value {
    let mut body = json!({ "reference_id": "k-1", "amount": 20_000, "reason": "OTHERS" });
    body[id_field] = id.into();
    body
}

fn id_of(body: &Value) -> String {
    body["id"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn repeat_is_refused_only_while_its_key_is_remembered() {
    for (shares, codes, total_idr) in [
        ("", ["200", "406", "406"], 10_000),
        ("forgotten_key = '100%'", ["200", "200", "412"], 20_000),
    ] {
        let gateways = Gateways::with(shares);
        for code in codes {
            assert_eq!(gateways.refund_half_at_midtrans()["status_code"], code);
        }
        assert_eq!(gateways.refunded_at_midtrans_idr(), total_idr);
    }
}

#[tokio::test]
async fn unanswered_request_may_or_may_not_have_paid() {
    for (mishap, total_idr, is_unfinished) in
        [("lost_request", 0, false), ("slow_request", 0, true), ("lost_response", 10_000, true)]
    {
        let gateways = Gateways::with(&format!("{mishap} = '100%'"));
        assert!(gateways.refund_half_at_midtrans().is_null(), "{mishap}");
        assert_eq!(gateways.refunded_at_midtrans_idr(), total_idr, "{mishap}");
        let unfinished = gateways.provider.unfinished.load(Ordering::SeqCst);
        assert_eq!(unfinished > 0, is_unfinished, "{mishap}");
    }
}

#[tokio::test]
async fn lagging_status_shows_a_refund_within_the_nodes_setting() {
    let mut gateways = Gateways::with("lagging_status = '100%'");
    gateways.refund_half_at_midtrans();
    let refund = gateways.refund_at_xendit();
    assert_eq!(gateways.status_at_midtrans(), "settlement");
    assert_eq!(gateways.get("/v3/refunds?payment_id=py-3"), json!([]));

    gateways.later = gateways.provider.times.status_lag;
    assert_eq!(gateways.status_at_midtrans(), "partial_refund");
    assert_eq!(gateways.get("/v3/refunds?payment_id=py-3"), json!([refund]));
}

#[tokio::test]
async fn stalled_status_outlasts_the_nodes_wait_but_keeps_the_key() {
    let mut gateways = Gateways::with("stalled_status = '100%'\nforgotten_key = '100%'");
    assert!(gateways.refund_half_at_midtrans().is_null());
    assert!(gateways.refund_at_xendit().is_null());

    gateways.later = gateways.provider.times.repeat_after();
    assert_eq!(gateways.status_at_midtrans(), "settlement");
    assert_eq!(gateways.refund_half_at_midtrans()["status_code"], "406");
    assert_eq!(gateways.refund_at_xendit()["error_code"], "DUPLICATE_ERROR");

    gateways.later = gateways.provider.times.stalled_lag();
    assert_eq!(gateways.status_at_midtrans(), "partial_refund");
}

#[tokio::test]
async fn temporary_refusal_pays_nothing() {
    let gateways = Gateways::with("temporary_refusal = '100%'");
    assert_eq!(gateways.refund_half_at_midtrans()["status_code"], "418");
    assert_eq!(gateways.refund_at_xendit()["error_code"], "REFUND_TEMPORARILY_UNAVAILABLE");
    assert_eq!(gateways.refunded_at_midtrans_idr(), 0);
}

#[tokio::test]
async fn dana_is_refunded_only_by_its_transaction_and_with_the_header() {
    let gateways = Gateways::with("");
    assert_eq!(gateways.get("/v2/dana-2/status")["status_code"], "404");
    assert_eq!(gateways.get("/v2/dana-2-second-id/status")["order_id"], "dana-2-second-id");

    let path = "/v2/dana-2-second-id/refund";
    let body = json!({ "refund_key": "k-1", "amount": 20_000 });
    assert_eq!(gateways.post(path, body.clone())["status_code"], "404");
    let with_header = Request::post(path).header("transaction-source", "SNAP_API");
    assert_eq!(gateways.send(with_header, body)["status_code"], "200");
}

#[tokio::test]
async fn each_list_of_refunds_takes_only_its_own_kind_of_payment() {
    let gateways = Gateways::with("");
    assert_eq!(gateways.get("/payment_requests/pr-4")["amount"], 20_000);
    let refund = gateways.post("/refunds", whole_refund("payment_request_id", "pr-4"));
    assert_eq!(gateways.get("/refunds?payment_request_id=pr-4")["data"], json!([refund]));
    assert_eq!(gateways.get("/v3/refunds?payment_id=qrpy_4")["error_code"], "API_VALIDATION_ERROR");
    assert_eq!(gateways.get("/v3/refunds?payment_id=py-5")["error_code"], "REFUND_NOT_SUPPORTED");
}

#[tokio::test]
async fn link_is_made_after_a_whole_refund_but_its_key_is_never_forgotten() {
    let gateways = Gateways::with("forgotten_key = '100%'");
    let refund = gateways.refund_at_xendit();
    assert_eq!(gateways.create_link()["status"], "PENDING");
    assert_eq!(gateways.create_link()["error_code"], "DUPLICATE_PAYOUT_ERROR");
    assert_eq!(gateways.get("/v3/refunds?payment_id=py-3"), json!([refund]));
}

#[tokio::test]
async fn link_whose_response_was_lost_is_found_only_as_a_disbursement() {
    let gateways = Gateways::with("lost_response = '100%'");
    assert!(gateways.create_link().is_null());
    assert_eq!(gateways.get("/disbursements?external_id=l-1")["error_code"], NO_DISBURSEMENT);

    gateways.claim_or_expire(false);
    let shared = gateways.provider.accounts().find("py-3").unwrap();
    let mut account = shared.lock();
    gateways.provider.advance(&shared, &mut account, 0, Stage::Paid);
    let notice = xendit::notification(&account, &account.transfers[0]);
    drop(account);

    let id = id_of(&notice);
    assert_eq!(notice["status"], "COMPLETED");
    assert_eq!(gateways.get(&format!("/payouts/{id}"))["error_code"], "DATA_NOT_FOUND");
    assert_eq!(gateways.get(&format!("/disbursements/{id}")), notice);
    assert_eq!(gateways.get("/disbursements?external_id=l-1"), json!([notice]));
}

#[tokio::test]
async fn void_and_claim_exclude_each_other() {
    let voided = Gateways::with("");
    let id = id_of(&voided.create_link());
    assert_eq!(voided.post(&format!("/payouts/{id}/void"), Value::Null)["status"], "VOIDED");
    voided.claim_or_expire(false);
    assert_eq!(voided.get(&format!("/payouts/{id}"))["status"], "VOIDED");

    let claimed = Gateways::with("");
    let id = id_of(&claimed.create_link());
    claimed.claim_or_expire(false);
    assert!(claimed.post(&format!("/payouts/{id}/void"), Value::Null)["error_code"].is_string());
    assert_eq!(claimed.get(&format!("/payouts/{id}"))["status"], "CLAIMED");
}

#[tokio::test]
async fn link_expires_only_if_the_ledger_has_its_id() {
    for (is_in_ledger, status) in [(true, "EXPIRED"), (false, "CLAIMED")] {
        let gateways = Gateways::with("");
        let id = id_of(&gateways.create_link());
        if is_in_ledger {
            gateways.provider.accounts().find(&id).unwrap().lock().note_link_in_ledger(&id);
        }
        gateways.claim_or_expire(true);
        assert_eq!(gateways.get(&format!("/payouts/{id}"))["status"], status);
    }
}
