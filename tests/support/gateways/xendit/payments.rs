//! Payments at the mock of Xendit, in the form that each product gives them.
//!
//! Assumption: a refund or a void changes the status of a wallet charge, and of nothing else.

use serde_json::{Value, json};

use super::super::books::{Books, Charge, Product, Status};
use super::super::http::Response;
use super::{BUSINESS_ID, NOT_FOUND, look_up, status_name};

/// Returns the type of a payment's method, which has a field in xendit-node's `PaymentMethod`.
pub(super) fn method_type(charge: &Charge) -> &'static str {
    match charge.method {
        "QRIS" => "QR_CODE",
        "DANA" | "OVO" | "SHOPEEPAY" => "EWALLET",
        "BRI_DIRECT_DEBIT" => "DIRECT_DEBIT",
        "BCA_VIRTUAL_ACCOUNT" => "VIRTUAL_ACCOUNT",
        "ALFAMART" => "OVER_THE_COUNTER",
        other => panic!("the mock of Xendit has no channel {other}"),
    }
}

/// The products before v3 name a bank's channel by the bank alone.
fn channel(charge: &Charge) -> &'static str {
    charge.method.split('_').next().unwrap()
}

pub(super) fn request_id(charge: &Charge) -> Option<String> {
    let has_request = matches!(charge.product, Product::Payment | Product::PaymentRequest);
    has_request.then(|| format!("pr-{}", charge.id))
}

pub(super) fn invoice_id(charge: &Charge) -> Option<&str> {
    let is_invoice = matches!(charge.product, Product::Invoice | Product::InvoiceOnV3);
    is_invoice.then_some(charge.id.as_str())
}

/// xendit-node's `InvoiceCallback` may name the payment behind an invoice.
///
/// Assumption: it does so for wallets and QRIS, and for a v3 payment, which then has the invoice's
/// `external_id` as its reference.
pub(super) fn payment_id(charge: &Charge) -> Option<String> {
    if charge.product == Product::InvoiceOnV3 {
        return Some(format!("py-{}", charge.id));
    }
    if charge.product != Product::Invoice {
        return Some(charge.id.clone());
    }
    match method_type(charge) {
        "EWALLET" => Some(format!("ewc_{}", charge.id)),
        "QR_CODE" => Some(format!("qrpy_{}", charge.id)),
        _ => None,
    }
}

/// Returns the payment with this id, if the id has the prefix of the API that is asked.
pub(super) fn find<'a>(books: &'a mut Books, prefix: &str, id: &str) -> Option<&'a mut Charge> {
    if !id.starts_with(prefix) {
        return None;
    }
    books.find(|charge| payment_id(charge).as_deref() == Some(id))
}

/// Returns the notification that a payment has succeeded.
///
/// Assumption: it has the fields that a look-up returns, and the payment's id.
pub fn notification(charge: &Charge) -> Value {
    let event =
        |name: &str, data: Value| json!({"event": name, "business_id": BUSINESS_ID, "data": data});
    match charge.product {
        Product::Payment => event("payment.capture", payment(charge)),
        Product::PaymentRequest => {
            let mut data = payment_request(charge);
            data["id"] = json!(charge.id);
            data["payment_request_id"] = json!(request_id(charge));
            event("payment.succeeded", data)
        }
        Product::Invoice | Product::InvoiceOnV3 => {
            let mut body = invoice(charge);
            if let Some(id) = payment_id(charge) {
                body["payment_id"] = json!(id);
            }
            body
        }
        Product::WalletCharge => event("ewallet.capture", wallet_charge(charge)),
        Product::FixedAccount => account_payment(charge),
        Product::Midtrans | Product::MidtransSnap => panic!("{} is not Xendit's", charge.id),
    }
}

pub(super) fn get_payment(books: &mut Books, id: &str) -> Response {
    let charge = find(books, "py-", id);
    look_up(charge, NOT_FOUND, |shown| Response::ok(payment(shown)))
}

/// The fields are those of apidocs/get-payment.
fn payment(charge: &Charge) -> Value {
    let capture = json!({"capture_id": "cap-1", "capture_amount": charge.amount});
    let captures = if charge.status.is_none() { vec![capture] } else { Vec::new() };
    json!({
        "payment_id": payment_id(charge),
        "payment_request_id": request_id(charge),
        "business_id": BUSINESS_ID,
        "reference_id": charge.order,
        "type": "PAY",
        "currency": "IDR",
        "request_amount": charge.amount,
        "channel_code": charge.method,
        "captures": captures,
        "status": charge.status.unwrap_or("SUCCEEDED"),
    })
}

/// The code of the 404 is in xendit-node's `payment_request/models/ModelError.ts`.
///
/// Assumption: this API does not find a request of v3.
pub(super) fn get_payment_request(books: &mut Books, id: &str) -> Response {
    let charge = books.find(|charge| request_id(charge).as_deref() == Some(id));
    let charge = charge.filter(|charge| charge.product == Product::PaymentRequest);
    look_up(charge, NOT_FOUND, |shown| Response::ok(payment_request(shown)))
}

/// The fields are those of xendit-node's `PaymentRequest`, which does not name its payment.
fn payment_request(charge: &Charge) -> Value {
    let kind = method_type(charge);
    // The channel of a QR code is its acquirer, as in xendit-go/issues/140.
    let channel = if kind == "QR_CODE" { "DANA" } else { channel(charge) };
    let mut method = json!({"id": "pm-1", "type": kind, "reusability": "ONE_TIME_USE"});
    method[kind.to_lowercase()] = json!({"channel_code": channel});
    json!({
        "id": request_id(charge),
        "business_id": BUSINESS_ID,
        "reference_id": charge.order,
        "amount": charge.amount,
        "currency": "IDR",
        "payment_method": method,
        "status": charge.status.unwrap_or("SUCCEEDED"),
    })
}

/// Assumption: the code of the 404, which other integrators' code has.
pub(super) fn get_invoice(books: &mut Books, id: &str) -> Response {
    let charge = books.find(|charge| invoice_id(charge) == Some(id));
    look_up(charge, "INVOICE_NOT_FOUND_ERROR", |shown| Response::ok(invoice(shown)))
}

/// The fields are those of xendit-go's `Invoice`. Unlike the notification, it has no `payment_id`.
fn invoice(charge: &Charge) -> Value {
    json!({
        "id": charge.id,
        "user_id": BUSINESS_ID,
        "external_id": charge.order,
        "merchant_name": "Toko Meterai",
        "amount": charge.amount,
        "paid_amount": charge.amount,
        "currency": "IDR",
        "payment_method": method_type(charge),
        "payment_channel": channel(charge),
        "status": charge.status.unwrap_or("PAID"),
    })
}

/// By "How to refund/void an eWallet transaction using API" at <https://help.xendit.co>, this API
/// has the charges of invoices too.
///
/// Assumption: the code of the 404.
pub(super) fn get_wallet_charge(books: &mut Books, id: &str) -> Response {
    let charge = find(books, "ewc_", id);
    look_up(charge, NOT_FOUND, |shown| Response::ok(wallet_charge(shown)))
}

/// The fields and statuses are those of xendit-go's `EWalletCharge`. In the help centre's sample, a
/// charge is still `SUCCEEDED` when its void has been requested.
///
/// Assumption: a void has the statuses of a refund, and an invoice's charge has its own reference.
fn wallet_charge(charge: &Charge) -> Value {
    let succeeded = charge.refunds.iter().filter(|refund| refund.status == Status::Succeeded);
    let refunded: u64 = succeeded.map(|refund| refund.amount).sum();
    let status = match charge.void {
        Some(Status::Succeeded) => "VOIDED",
        _ if refunded > 0 => "REFUNDED",
        _ => "SUCCEEDED",
    };
    json!({
        "id": payment_id(charge),
        "business_id": BUSINESS_ID,
        "reference_id": invoice_id(charge).unwrap_or(&charge.order),
        "currency": "IDR",
        "charge_amount": charge.amount,
        "capture_amount": charge.amount,
        "refunded_amount": (refunded > 0).then_some(refunded),
        "checkout_method": "ONE_TIME_PAYMENT",
        "channel_code": format!("ID_{}", charge.method),
        "void_status": charge.void.map(status_name),
        "status": charge.status.unwrap_or(status),
    })
}

/// The path is that of xendit-go's `GetPayment` for virtual accounts.
///
/// Assumption: the code of the 404, which is formed like those of the other old products.
pub(super) fn get_account_payment(books: &mut Books, selector: &str) -> Response {
    let id = selector.strip_prefix("payment_id=").unwrap_or_default();
    let charge = books.find(|charge| charge.product == Product::FixedAccount && charge.id == id);
    let not_found = "CALLBACK_VIRTUAL_ACCOUNT_PAYMENT_NOT_FOUND_ERROR";
    look_up(charge, not_found, |shown| Response::ok(account_payment(shown)))
}

/// The fields are those of xendit-go's `VirtualAccountPayment`, which has no status.
fn account_payment(charge: &Charge) -> Value {
    json!({
        "id": "65bb00000000000000000001",
        "payment_id": charge.id,
        "callback_virtual_account_id": "65bb00000000000000000002",
        "external_id": charge.order,
        "account_number": "9999000001",
        "bank_code": channel(charge),
        "amount": charge.amount,
        "currency": "IDR",
    })
}
