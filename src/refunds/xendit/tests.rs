//! Tests of the Xendit client against fixed responses.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use serde_json::{Value, json};
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::key::{link_key, refund_key};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{Payment, Rupiah};
use stampede_gateways::Secret;

use super::{Link, Route, Xendit};
use crate::statement::TransferState::{Failed, Paid, Pending, Unrecognised};
use crate::statement::stub::{
    AMOUNT, ORDER, Stub, deadline, first_request, found, meaning, payment, with,
};
use crate::statement::{GatewayError, LookUp, Statement};

const INVOICE: &str = "65aa11bb22cc33dd44ee55ff";
const UUID: &str = "11111111-2222-4333-8444-555555555555";
const V3_REFUNDS: &str = "GET /v3/refunds?payment_id=py-1";
const REQUEST_REFUNDS: &str = "GET /refunds?payment_request_id=pr-1";
const WALLET_REFUNDS: &str = "GET /ewallets/charges/ewc_1/refunds";

/// One payment in the ledger. Each `has_…` gives Xendit a paid record without refunds.
struct Case {
    stub: Stub,
    xendit: Xendit,
    payment: Payment,
}

impl Case {
    async fn new(ids: &[&str]) -> Self {
        let (stub, endpoint) = Stub::start().await;
        let key = Arc::new(ArcSwapOption::new(Some(Arc::new(Secret::new("key")))));
        let xendit = Xendit { endpoint, key, metrics: Arc::default() };
        Self { stub, xendit, payment: payment("xendit", ids) }
    }

    fn has_invoice(&self, changes: Value) {
        let body = json!({"id": INVOICE, "external_id": ORDER, "status": "PAID", "amount": 20_000});
        self.stub.answer(&format!("GET /v2/invoices/{INVOICE}"), with(body, changes));
        self.stub.answer(&format!("GET /refunds?invoice_id={INVOICE}"), json!({"data": []}));
    }

    fn has_v3_payment(&self, changes: Value) {
        let body = json!({
            "payment_id": "py-1", "reference_id": ORDER, "status": "SUCCEEDED",
            "request_amount": 20_000,
        });
        self.stub.answer("GET /v3/payments/py-1", with(body, changes));
        self.stub.answer(V3_REFUNDS, json!([]));
    }

    fn has_request(&self, id: &str, changes: Value) {
        let body = json!({
            "id": id, "reference_id": ORDER, "status": "SUCCEEDED", "amount": 20_000,
            "payment_method": {"type": "QR_CODE", "reusability": "ONE_TIME_USE"},
        });
        self.stub.answer(&format!("GET /payment_requests/{id}"), with(body, changes));
        self.stub.answer(&format!("GET /refunds?payment_request_id={id}"), json!({"data": []}));
    }

    fn has_wallet_charge(&self, changes: Value) {
        let body = json!({
            "id": "ewc_1", "reference_id": ORDER, "status": "SUCCEEDED", "capture_amount": 20_000,
        });
        self.stub.answer("GET /ewallets/charges/ewc_1", with(body, changes));
        self.stub.answer(WALLET_REFUNDS, json!({"data": []}));
    }

    /// Returns the list entry of one of our refunds, of Rp1 000.
    fn refund(&self, number: u32, status: &str) -> Value {
        let id = format!("rfd-{number}");
        let key = refund_key(&self.payment.name, number);
        json!({"id": id, "reference_id": key.as_str(), "amount": 1_000, "status": status})
    }

    /// Returns the first link, or one of its disbursements.
    fn payout(&self, id: &str, status: &str) -> Value {
        let key = link_key(&self.payment.name, 1);
        json!({"id": id, "external_id": key, "amount": 20_000, "status": status})
    }

    async fn inspect(&self) -> Result<LookUp<Route>, GatewayError> {
        self.xendit.inspect(&self.payment, deadline()).await
    }

    async fn statement(&self) -> Statement {
        found(self.inspect().await).0
    }

    async fn link(&self, id: &str) -> Result<Option<Link>, GatewayError> {
        self.xendit.link(id, deadline()).await
    }

    async fn assert_refunded_by(&self, call: &str, field: &str, id: &str) {
        let (statement, route) = found(self.inspect().await);
        assert_eq!(statement.received, Some(AMOUNT));
        assert_eq!(statement.merchant_id.as_deref(), Some(ORDER));
        assert_eq!(statement.obstacle, None);
        self.stub.answer(call, self.refund(1, "PENDING"));
        let sent = self.xendit.refund(&route, first_request(&self.payment)).await;
        assert_eq!(meaning(&sent), "accepted");
        let (_, body) = self.stub.take_post().unwrap();
        assert_eq!(body[field], id);
        assert_eq!(body["reference_id"], refund_key(&self.payment.name, 1).as_str());
    }

    async fn assert_confirmed_for_link(&self) {
        let (statement, route) = found(self.inspect().await);
        assert_eq!(statement.received, Some(AMOUNT));
        assert_eq!(statement.returned, Rupiah::ZERO);
        assert_eq!(statement.obstacle, Some(Obstacle::MethodNotRefundable));
        self.xendit.refund(&route, first_request(&self.payment)).await;
        assert_eq!(self.stub.take_post(), None);
    }
}

#[tokio::test]
async fn payments_of_the_sdk_are_refunded_by_their_request() {
    for id in ["qrpy_1", "pymt-1", "ddpy-1", "ewc_1"] {
        let case = Case::new(&[id, "pr-1"]).await;
        case.has_request("pr-1", json!({}));
        case.has_wallet_charge(json!({}));
        case.assert_refunded_by("POST /refunds", "payment_request_id", "pr-1").await;
        assert_eq!(case.statement().await.method, Some(PaymentMethod::Qris));
    }
    let prefixed = format!("pr-{UUID}");
    for (id, request) in [("ddpy-1", "ddpy-1"), (UUID, prefixed.as_str())] {
        let case = Case::new(&[id]).await;
        case.has_request(request, json!({}));
        case.assert_refunded_by("POST /refunds", "payment_request_id", request).await;
    }
}

#[tokio::test]
async fn request_confirms_only_a_single_payment_of_a_known_amount() {
    let case = Case::new(&["pymt-1", "pr-1"]).await;
    for changes in [
        json!({"payment_method": {"type": "QR_CODE", "reusability": "MULTIPLE_USE"}}),
        json!({"payment_method": {"type": "VIRTUAL_ACCOUNT"}}),
        json!({"capture_method": "MANUAL"}),
        json!({"amount": null}),
    ] {
        case.has_request("pr-1", changes);
        assert_eq!(case.inspect().await, Ok(LookUp::NotTraceable));
    }
    let saved_wallet = json!({"type": "EWALLET", "reusability": "MULTIPLE_USE"});
    case.has_request("pr-1", json!({"payment_method": saved_wallet}));
    case.assert_refunded_by("POST /refunds", "payment_request_id", "pr-1").await;
}

#[tokio::test]
async fn only_a_one_time_method_ties_its_request_to_an_order() {
    let case = Case::new(&["pymt-1", "pr-1"]).await;
    for (reusability, expected) in [("ONE_TIME_USE", ORDER), ("MULTIPLE_USE", "other")] {
        let method = json!({"type": "EWALLET", "reusability": reusability, "reference_id": ORDER});
        case.has_request("pr-1", json!({"reference_id": "other", "payment_method": method}));
        assert_eq!(case.statement().await.merchant_id.as_deref(), Some(expected));
    }
}

#[tokio::test]
async fn refunds_of_a_request_count_unless_it_has_many_payments() {
    let case = Case::new(&["py-1", "pr-1"]).await;
    case.stub.answer(REQUEST_REFUNDS, json!({"data": [{"id": "rfd-9", "amount": 5_000}]}));
    for (kind, returned) in [("PAY", 5_000), ("REUSABLE_PAYMENT_CODE", 0)] {
        case.has_v3_payment(json!({"type": kind}));
        assert_eq!(case.statement().await.returned.as_idr(), returned);
        case.assert_refunded_by("POST /v3/refunds", "payment_id", "py-1").await;
    }
}

#[tokio::test]
async fn invoice_is_refunded_by_its_payment_only_if_xendit_ties_them_together() {
    let case = Case::new(&[INVOICE, "py-1"]).await;
    case.has_invoice(json!({}));
    case.has_v3_payment(json!({"reference_id": "other"}));
    case.assert_refunded_by("POST /refunds", "invoice_id", INVOICE).await;
    case.has_invoice(json!({"payment_id": "py-1"}));
    case.assert_refunded_by("POST /v3/refunds", "payment_id", "py-1").await;
    assert_eq!(case.statement().await.other_id.unwrap().as_str(), "py-1");
}

#[tokio::test]
async fn payment_without_a_list_of_our_keys_is_confirmed_for_a_link() {
    let wallet = Case::new(&["ewc_1"]).await;
    wallet.has_wallet_charge(json!({}));
    wallet.assert_confirmed_for_link().await;

    let account = Case::new(&["1476"]).await;
    let paid = json!({"payment_id": "1476", "external_id": ORDER, "amount": 20_000});
    account.stub.answer("GET /callback_virtual_account_payments/payment_id=1476", paid);
    account.assert_confirmed_for_link().await;

    let unsupported = Case::new(&["py-1"]).await;
    unsupported.has_v3_payment(json!({}));
    unsupported.stub.fail(V3_REFUNDS, 400, "REFUND_NOT_SUPPORTED");
    unsupported.assert_confirmed_for_link().await;
}

#[tokio::test]
async fn payment_is_not_found_only_if_an_api_could_have_found_it() {
    for id in ["py-1", "ewc_1", INVOICE, "1476"] {
        assert_eq!(Case::new(&[id]).await.inspect().await, Ok(LookUp::NotFound), "{id}");
    }
    assert_eq!(Case::new(&["qrpy_1", "pr-1"]).await.inspect().await, Ok(LookUp::NotFound));
    for id in ["qrpy_1", "pymt-1", "ddpy-1", "plc_1", "DANA-1", "foreign-1", "..", UUID] {
        assert_eq!(Case::new(&[id]).await.inspect().await, Ok(LookUp::NotTraceable), "{id}");
    }
    let mut old_wallet = Case::new(&["1476"]).await;
    old_wallet.payment.method = Some(PaymentMethod::Ovo);
    assert_eq!(old_wallet.inspect().await, Ok(LookUp::NotTraceable));
}

#[tokio::test]
async fn payment_is_confirmed_with_what_was_received() {
    let case = Case::new(&["py-1"]).await;
    for (changes, received) in [
        (json!({"captures": [{"capture_amount": 5_000}, {"capture_amount": 1_000}]}), Some(6_000)),
        (json!({"capture_method": "MANUAL"}), None),
        (json!({"status": "AUTHORIZED"}), None),
        (json!({"currency": "PHP"}), None),
    ] {
        case.has_v3_payment(changes);
        assert_eq!(case.statement().await.received.map(Rupiah::as_idr), received);
    }
    case.has_v3_payment(json!({"payment_id": "py-2"}));
    assert!(case.inspect().await.is_err());

    let case = Case::new(&[INVOICE, "py-1"]).await;
    case.has_invoice(json!({"paid_amount": 10_000}));
    assert_eq!(case.statement().await.received, Some(Rupiah::from_idr(10_000)));
    case.has_v3_payment(json!({"status": "CANCELED"}));
    assert_eq!(case.statement().await.received, None);
}

#[tokio::test]
async fn void_of_an_invoices_charge_counts_as_returned() {
    let named_by_ledger = Case::new(&[INVOICE, "ewc_1"]).await;
    named_by_ledger.has_invoice(json!({}));
    let named_by_invoice = Case::new(&[INVOICE]).await;
    named_by_invoice.has_invoice(json!({"payment_id": "ewc_1"}));
    for case in [named_by_ledger, named_by_invoice] {
        for (changes, returned) in [
            (json!({"status": "VOIDED"}), 20_000),
            (json!({"void_status": "PENDING"}), 20_000),
            (json!({"void_status": "FAILED"}), 0),
            (json!({"status": "REFUNDED"}), 20_000),
            (json!({"status": "REFUNDED", "refunded_amount": 5_000}), 5_000),
        ] {
            case.has_wallet_charge(changes);
            let statement = case.statement().await;
            assert_eq!(statement.received, Some(AMOUNT));
            assert_eq!(statement.returned.as_idr(), returned);
        }
    }
}

#[tokio::test]
async fn second_id_blocks_a_refund_only_if_it_cannot_be_read() {
    let case = Case::new(&[INVOICE, "ewc_1", "pr-1"]).await;
    case.has_invoice(json!({}));
    case.assert_refunded_by("POST /refunds", "invoice_id", INVOICE).await;
    for (http, code) in [(403, "REQUEST_FORBIDDEN_ERROR"), (404, "NOT_FOUND"), (500, "")] {
        case.stub.fail("GET /ewallets/charges/ewc_1", http, code);
        assert!(case.inspect().await.is_err(), "{http}");
    }
    case.has_wallet_charge(json!({}));
    case.stub.fail(WALLET_REFUNDS, 404, "DATA_NOT_FOUND");
    assert!(case.inspect().await.is_err());
}

#[tokio::test]
async fn refund_in_several_lists_counts_once_and_ends_when_they_agree() {
    let case = Case::new(&["py-1", "pr-1", "ewc_1"]).await;
    case.has_v3_payment(json!({}));
    case.has_wallet_charge(json!({"refunded_amount": 1_000}));
    case.stub.answer(WALLET_REFUNDS, json!({"data": [{"id": "ewr_1", "refund_amount": 1_000}]}));
    case.stub.answer(REQUEST_REFUNDS, json!({"data": [case.refund(1, "SUCCEEDED")]}));
    for (status, state) in [("SUCCEEDED", Paid), ("FAILED", Pending)] {
        case.stub.answer(V3_REFUNDS, json!([case.refund(1, status)]));
        let statement = case.statement().await;
        assert_eq!(statement.returned.as_idr(), 1_000);
        assert_eq!(statement.transfers.len(), 1);
        assert_eq!(statement.transfers[0].state, state);
    }
}

#[tokio::test]
async fn every_page_is_read_and_every_refund_that_has_not_failed_counts() {
    let case = Case::new(&["qrpy_1", "pr-1"]).await;
    case.has_request("pr-1", json!({}));
    let failed = with(case.refund(1, "FAILED"), json!({"failure_code": "INSUFFICIENT_BALANCE"}));
    case.stub.answer(REQUEST_REFUNDS, json!({"data": [failed], "has_more": true}));
    assert!(case.inspect().await.is_err(), "the second page is missing");

    let second_page = format!("{REQUEST_REFUNDS}&after_id=rfd-1");
    let by_hand = json!({"id": "rfd-9", "amount": 4_000, "status": "SUCCEEDED"});
    case.stub.answer(&second_page, json!({"data": [case.refund(2, "NEW_STATUS"), by_hand]}));
    let statement = case.statement().await;
    let seen: Vec<_> = statement.transfers.iter().map(|it| (it.number, it.state)).collect();
    assert_eq!(seen, [(1, Failed), (2, Unrecognised)]);
    assert_eq!(statement.transfers[0].cause, Obstacle::LowBalance);
    assert_eq!(statement.returned.as_idr(), 5_000);

    let for_another_payment = with(by_hand, json!({"payment_request_id": "pr-2"}));
    for wrong in [failed, for_another_payment] {
        case.stub.answer(&second_page, json!({"data": [wrong]}));
        assert!(case.inspect().await.is_err(), "{wrong}");
    }
}

#[tokio::test]
async fn unreadable_list_of_refunds_fails_the_look_up() {
    let case = Case::new(&["qrpy_1", "pr-1"]).await;
    case.has_request("pr-1", json!({}));
    let failed = case.refund(1, "FAILED");
    for has_more in [json!("true"), json!(1), json!("")] {
        case.stub.answer(REQUEST_REFUNDS, json!({"data": [failed], "has_more": has_more}));
        assert_eq!(case.inspect().await, Err(GatewayError::Unreadable("has_more")));
    }

    let fields = ["refund_id", "reference_id", "payment_request_id", "refund_amount", "status"];
    for field in fields {
        let entry = with(failed.clone(), json!({field: [1]}));
        case.stub.answer(REQUEST_REFUNDS, json!({"data": [entry]}));
        assert_eq!(case.inspect().await, Err(GatewayError::Unreadable(field)));
    }

    let by_hand = json!({"id": "rfd-9", "reference_id": "", "amount": 4_000});
    case.stub.answer(REQUEST_REFUNDS, json!({"data": [by_hand], "has_more": null}));
    assert_eq!(case.statement().await.returned.as_idr(), 4_000);
}

#[tokio::test]
async fn charge_that_may_hide_returned_money_fails_the_look_up() {
    let wallet = Case::new(&["ewc_1"]).await;
    for (field, value) in [
        ("refunded_amount", json!("5.000,00")),
        ("refunded_amount", json!({"value": 5_000})),
        ("void_status", json!(true)),
        ("status", json!(["VOIDED"])),
    ] {
        wallet.has_wallet_charge(json!({field: value}));
        assert_eq!(wallet.inspect().await, Err(GatewayError::Unreadable(field)));
    }

    let invoice = Case::new(&[INVOICE, "pr-1"]).await;
    invoice.has_invoice(json!({"payment_id": ["ewc_1"]}));
    assert_eq!(invoice.inspect().await, Err(GatewayError::Unreadable("payment_id")));
    invoice.has_invoice(json!({}));
    for (field, method) in [
        ("payment_method", json!(1)),
        ("type", json!({"type": 1})),
        ("reusability", json!({"type": "QR_CODE", "reusability": false})),
    ] {
        invoice.has_request("pr-1", json!({"payment_method": method}));
        assert_eq!(invoice.inspect().await, Err(GatewayError::Unreadable(field)));
    }
}

#[tokio::test]
async fn payout_that_may_have_paid_fails_the_look_up_if_it_is_unreadable() {
    let case = Case::new(&["py-1"]).await;
    for field in ["claimed_timestamp", "disbursement_id"] {
        let link = with(case.payout("link-1", "PENDING"), json!({field: 1}));
        case.stub.answer("GET /payouts/link-1", link);
        assert_eq!(case.link("link-1").await, Err(GatewayError::Unreadable(field)));
    }

    let name = &case.payment.name;
    let call = format!("GET /disbursements?external_id={}", link_key(name, 1));
    let paid = with(case.payout("d2", "COMPLETED"), json!({"external_id": 1}));
    case.stub.answer(&call, json!([case.payout("d1", "FAILED"), paid]));
    assert!(case.xendit.link_by_key(name, 1, deadline()).await.is_err());
}

#[tokio::test]
async fn link_is_read_by_its_own_id_or_by_its_disbursements() {
    let case = Case::new(&["py-1"]).await;
    let open = with(case.payout("link-1", "PENDING"), json!({"email": "buyer@example.com"}));
    case.stub.answer("GET /payouts/link-1", open.clone());
    let link = case.link("link-1").await.unwrap().unwrap();
    assert!(link.is_unclaimed);
    assert_eq!(link.email.as_deref(), Some("buyer@example.com"));
    case.stub.answer("GET /payouts/link-1", with(open, json!({"disbursement_id": "d1"})));
    assert!(!case.link("link-1").await.unwrap().unwrap().is_unclaimed);

    case.stub.fail("GET /payouts/d1", 400, "API_VALIDATION_ERROR");
    case.stub.answer("GET /disbursements/d1", case.payout("d1", "PENDING"));
    let link = case.link("d1").await.unwrap().unwrap();
    assert_eq!(link.reference.as_str(), "d1");
    assert!(!link.is_unclaimed);

    case.stub.answer("GET /disbursements/d2", json!({"id": "d2", "external_id": "payroll"}));
    for id in ["d2", "unknown", "..", ""] {
        assert_eq!(case.link(id).await, Ok(None), "{id}");
    }
    case.stub.answer("GET /disbursements/d1", case.payout("d1", ""));
    assert!(case.link("d1").await.is_err());
}

#[tokio::test]
async fn link_has_failed_only_if_all_disbursements_of_its_key_have() {
    let case = Case::new(&["py-1"]).await;
    let name = &case.payment.name;
    assert_eq!(case.xendit.link_by_key(name, 1, deadline()).await, Ok(None));
    let call = format!("GET /disbursements?external_id={}", link_key(name, 1));
    let mut disbursements = Vec::new();
    for (status, state) in [("FAILED", Failed), ("PENDING", Pending), ("COMPLETED", Paid)] {
        disbursements.push(case.payout(status, status));
        case.stub.answer(&call, json!(disbursements));
        let link = case.xendit.link_by_key(name, 1, deadline()).await.unwrap().unwrap();
        assert_eq!(link.state, state);
    }
}

#[tokio::test]
async fn new_link_is_accepted_only_with_its_own_key() {
    let case = Case::new(&["py-1"]).await;
    for (number, expected) in [(1, "accepted"), (2, "unknown")] {
        let key = json!({"external_id": link_key(&case.payment.name, number)});
        case.stub.answer("POST /payouts", with(case.payout("link-1", "PENDING"), key));
        let sent = case.xendit.create_link(first_request(&case.payment), "buyer@example.com").await;
        assert_eq!(meaning(&sent), expected);
    }
}

#[tokio::test]
async fn link_status_is_read_in_each_spelling() {
    let case = Case::new(&["py-1"]).await;
    for (status, state, is_unclaimed) in [
        ("PENDING", Pending, true),
        ("ACTIVE", Pending, true),
        ("REQUESTED", Pending, false),
        ("VOIDED", Failed, false),
        ("CANCELED", Failed, false),
        ("CANCELLED", Failed, false),
        ("NEW_STATUS", Unrecognised, false),
    ] {
        case.stub.answer("GET /payouts/link-1", case.payout("link-1", status));
        let link = case.link("link-1").await.unwrap().unwrap();
        assert_eq!((link.state, link.is_unclaimed), (state, is_unclaimed), "{status}");
    }
}
