//! A payment as each of Xendit's products shows it.

use serde_json::Value;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::{OrderId, PaymentId, Rupiah};
use stampede_input::gateway::{parse_extended_order, parse_own_order, xendit_method};

use super::products::{Product, Resource};
use crate::statement::{id, is_in_rupiah, rupiah, text};

/// One product's record of a payment.
#[derive(Debug)]
pub(super) struct Charge {
    pub(super) resource: Resource,
    body: Value,
}

impl Charge {
    pub(super) fn new(resource: Resource, body: Value) -> Result<Self, String> {
        let id_field = match resource.product {
            Product::Invoice | Product::PaymentRequest | Product::WalletCharge => "id",
            Product::Payment | Product::VirtualAccount => "payment_id",
        };
        if body[id_field] != resource.id.as_str() {
            return Err("the response describes a different payment".to_owned());
        }
        Ok(Self { resource, body })
    }

    pub(super) const fn product(&self) -> Product {
        self.resource.product
    }

    /// Returns the second id that the record gives for the same money.
    pub(super) fn other_id(&self) -> Option<PaymentId> {
        match self.product() {
            Product::Invoice => id(&self.body["payment_id"]),
            Product::VirtualAccount => id(&self.body["id"]),
            Product::Payment | Product::PaymentRequest | Product::WalletCharge => None,
        }
    }

    /// Whether it is a request that can be paid many times, or a v3 payment of such a request.
    pub(super) fn is_reusable(&self) -> bool {
        if self.product() != Product::PaymentRequest {
            return self.body["type"] == "REUSABLE_PAYMENT_CODE";
        }
        // A saved card, wallet or bank account does not make the request reusable, because each of
        // its payments has a new request.
        let kind = text(&self.body["payment_method"]["type"]);
        let is_charged_per_request = matches!(kind, Some("CARD" | "EWALLET" | "DIRECT_DEBIT"));
        !is_charged_per_request && !self.has_one_time_method()
    }

    fn has_one_time_method(&self) -> bool {
        self.body["payment_method"]["reusability"] == "ONE_TIME_USE"
    }

    /// Whether the record shows a single payment and its amount. A payment request may not, because
    /// it shows only the amount that was asked for.
    pub(super) fn shows_one_payment(&self) -> bool {
        if self.product() != Product::PaymentRequest {
            return true;
        }
        !self.is_reusable() && self.amount().is_some()
    }

    /// Returns the rupiah that Xendit received, also if they have gone back since.
    pub(super) fn received(&self) -> Option<Rupiah> {
        self.amount().filter(|_| self.was_paid() && is_in_rupiah(&self.body))
    }

    pub(super) fn was_paid(&self) -> bool {
        let status = text(&self.body["status"]).unwrap_or_default();
        match self.product() {
            Product::Invoice => matches!(status, "PAID" | "SETTLED"),
            Product::Payment | Product::PaymentRequest | Product::WalletCharge => {
                matches!(status, "SUCCEEDED" | "REFUNDED" | "VOIDED")
            }
            // The record exists only once the money has arrived.
            Product::VirtualAccount => true,
        }
    }

    fn amount(&self) -> Option<Rupiah> {
        let body = &self.body;
        let is_captured_in_full = body["capture_method"] != "MANUAL";
        match self.product() {
            Product::Invoice if body["paid_amount"].is_null() => rupiah(&body["amount"]),
            Product::Invoice => rupiah(&body["paid_amount"]),
            Product::Payment => match body["captures"].as_array() {
                Some(captures) if !captures.is_empty() => sum_of(captures),
                _ => rupiah(&body["request_amount"]).filter(|_| is_captured_in_full),
            },
            Product::PaymentRequest => rupiah(&body["amount"]).filter(|_| is_captured_in_full),
            Product::WalletCharge => rupiah(&body["capture_amount"]),
            Product::VirtualAccount => rupiah(&body["amount"]),
        }
    }

    /// Returns how much of `whole` has gone back or is going back. `listed` is the sum of the
    /// payment's listed refunds, which need not include a void.
    pub(super) fn returned(&self, whole: Rupiah, listed: Rupiah) -> Rupiah {
        let stated = rupiah(&self.body["refunded_amount"]).unwrap_or_default();
        let refunded = listed.max(stated);
        // Check `void_status` too, because `status` stays `SUCCEEDED` while a void is pending.
        let has_void = text(&self.body["void_status"]).is_some_and(|void| void != "FAILED");
        let is_voided = has_void || self.body["status"] == "VOIDED";
        // If a refund has no stated amount, assume that the whole payment went back.
        let lacks_amount = self.body["status"] == "REFUNDED" && refunded == Rupiah::ZERO;
        if is_voided || lacks_amount { refunded.max(whole) } else { refunded }
    }

    /// Returns the merchant's id of the charge. A payment request and its one-time payment method
    /// each have such an id, and the payment may carry either. The method's id is preferred if it
    /// names `order`.
    pub(super) fn merchant_id(&self, order: OrderId) -> &str {
        let method_reference =
            text(&self.body["payment_method"]["reference_id"]).unwrap_or_default();
        let order_of_method =
            parse_own_order(method_reference).or(parse_extended_order(method_reference));
        if self.has_one_time_method() && order_of_method == Some(order) {
            return method_reference;
        }
        text(&self.body["external_id"]).or(text(&self.body["reference_id"])).unwrap_or_default()
    }

    pub(super) fn method(&self) -> Option<PaymentMethod> {
        // This field is a word in an invoice, and an object in a request.
        let method = &self.body["payment_method"];
        let fields = [
            method,
            &method["type"],
            &method["ewallet"]["channel_code"],
            &method["paylater"]["channel_code"],
            &self.body["payment_channel"],
            &self.body["channel_code"],
            &self.body["ewallet_type"],
        ];
        let words: Vec<&str> = fields.into_iter().filter_map(text).collect();
        xendit_method(&words)
    }
}

fn sum_of(captures: &[Value]) -> Option<Rupiah> {
    let mut sum = Rupiah::ZERO;
    for capture in captures {
        sum = sum.plus(rupiah(&capture["capture_amount"])?);
    }
    Some(sum)
}
