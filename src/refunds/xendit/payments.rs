//! A payment as each of Xendit's products shows it.

use serde::Deserialize;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::{OrderId, PaymentId, Rupiah};
use stampede_input::gateway::{parse_extended_order, parse_own_order, xendit_method};

use super::products::{Product, Resource};
use crate::statement::{Amount, GatewayError, Lenient, Text, is_rupiah};

/// The response to a read of a payment. Each product states only some of these fields.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct ChargeBody {
    id: Text,
    payment_id: Text,
    external_id: Text,
    reference_id: Text,
    #[serde(rename = "type")]
    kind: Text,
    status: Lenient<Status>,
    void_status: Lenient<Status>,

    currency: Text,
    amount: Amount,
    paid_amount: Amount,
    request_amount: Amount,
    capture_amount: Amount,
    refunded_amount: Amount,
    capture_method: Text,
    captures: Lenient<Vec<Lenient<Capture>>>,

    payment_method: Lenient<Method>,
    payment_channel: Text,
    channel_code: Text,
    ewallet_type: Text,
}

impl ChargeBody {
    /// Fails unless the fields that show returned money can be read, and also those that decide
    /// which other records are searched for it.
    fn check_readable(&self, product: Product) -> Result<(), GatewayError> {
        self.status.optional("status")?;
        self.void_status.optional("void_status")?;
        self.refunded_amount.rupiah_or_zero("refunded_amount")?;

        self.payment_id.optional_text("payment_id")?;
        if product == Product::PaymentRequest
            && let Some(Method::Object(method)) = self.payment_method.optional("payment_method")?
        {
            method.kind.optional("type")?;
            method.reusability.optional("reusability")?;
        }
        Ok(())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Status {
    Paid,
    Settled,
    Succeeded,
    Refunded,
    Voided,
    Failed,
    #[serde(other)]
    Other,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Capture {
    capture_amount: Amount,
}

/// A payment method is a word in an invoice, and an object in a payment request.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Method {
    Word(String),
    Object(MethodObject),
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct MethodObject {
    #[serde(rename = "type")]
    kind: Text,
    reusability: Text,
    reference_id: Text,
    ewallet: Lenient<Channel>,
    paylater: Lenient<Channel>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Channel {
    channel_code: Text,
}

/// One product's record of a payment.
#[derive(Debug)]
pub(super) struct Charge {
    pub(super) resource: Resource,
    body: ChargeBody,
}

impl Charge {
    pub(super) fn new(resource: Resource, body: ChargeBody) -> Result<Self, GatewayError> {
        let id = match resource.product {
            Product::Invoice | Product::PaymentRequest | Product::WalletCharge => &body.id,
            Product::Payment | Product::VirtualAccount => &body.payment_id,
        };
        if !id.is(resource.id.as_str()) {
            return Err(GatewayError::OtherPayment);
        }
        body.check_readable(resource.product)?;
        Ok(Self { resource, body })
    }

    pub(super) const fn product(&self) -> Product {
        self.resource.product
    }

    /// Returns the second id that the record gives for the same money.
    pub(super) fn other_id(&self) -> Option<PaymentId> {
        match self.product() {
            Product::Invoice => self.body.payment_id.id(),
            Product::VirtualAccount => self.body.id.id(),
            Product::Payment | Product::PaymentRequest | Product::WalletCharge => None,
        }
    }

    /// Whether it is a request that can be paid many times, or a v3 payment of such a request.
    pub(super) fn is_reusable(&self) -> bool {
        if self.product() != Product::PaymentRequest {
            return self.body.kind.is("REUSABLE_PAYMENT_CODE");
        }
        // A saved card, wallet or bank account does not make the request reusable, because each of
        // its payments has a new request.
        let kind = self.method_object().and_then(|method| method.kind.text());
        let is_charged_per_request = matches!(kind, Some("CARD" | "EWALLET" | "DIRECT_DEBIT"));
        !is_charged_per_request && !self.has_one_time_method()
    }

    fn has_one_time_method(&self) -> bool {
        self.method_object().is_some_and(|method| method.reusability.is("ONE_TIME_USE"))
    }

    fn method_object(&self) -> Option<&MethodObject> {
        match self.body.payment_method.get()? {
            Method::Object(method) => Some(method),
            Method::Word(_) => None,
        }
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
        self.amount().filter(|_| self.was_paid() && is_rupiah(&self.body.currency))
    }

    pub(super) fn was_paid(&self) -> bool {
        let status = self.body.status.get();
        match self.product() {
            Product::Invoice => matches!(status, Some(Status::Paid | Status::Settled)),
            Product::Payment | Product::PaymentRequest | Product::WalletCharge => {
                matches!(status, Some(Status::Succeeded | Status::Refunded | Status::Voided))
            }
            // The record exists only once the money has arrived.
            Product::VirtualAccount => true,
        }
    }

    fn amount(&self) -> Option<Rupiah> {
        let body = &self.body;
        let is_captured_in_full = !body.capture_method.is("MANUAL");
        match self.product() {
            Product::Invoice if body.paid_amount.is_missing() => body.amount.rupiah(),
            Product::Invoice => body.paid_amount.rupiah(),
            Product::Payment => match body.captures.get() {
                Some(captures) if !captures.is_empty() => sum_of(captures),
                _ => body.request_amount.rupiah().filter(|_| is_captured_in_full),
            },
            Product::PaymentRequest => body.amount.rupiah().filter(|_| is_captured_in_full),
            Product::WalletCharge => body.capture_amount.rupiah(),
            Product::VirtualAccount => body.amount.rupiah(),
        }
    }

    /// Returns how much of `whole` has gone back or is going back. `listed` is the sum of the
    /// payment's listed refunds, which need not include a void.
    pub(super) fn returned(&self, whole: Rupiah, listed: Rupiah) -> Rupiah {
        let stated = self.body.refunded_amount.rupiah().unwrap_or_default();
        let refunded = listed.max(stated);
        // Check `void_status` too, because `status` stays `SUCCEEDED` while a void is pending.
        let has_void = self.body.void_status.get().is_some_and(|void| *void != Status::Failed);
        let is_voided = has_void || self.body.status.is(Status::Voided);
        // If a refund has no stated amount, assume that the whole payment went back.
        let lacks_amount = self.body.status.is(Status::Refunded) && refunded == Rupiah::ZERO;
        if is_voided || lacks_amount { refunded.max(whole) } else { refunded }
    }

    /// Returns the merchant's id of the charge. A payment request and its one-time payment method
    /// each have such an id, and the payment may carry either. The method's id is preferred if it
    /// names `order`.
    pub(super) fn merchant_id(&self, order: OrderId) -> &str {
        let method_reference =
            self.method_object().and_then(|method| method.reference_id.text()).unwrap_or_default();
        let order_of_method =
            parse_own_order(method_reference).or(parse_extended_order(method_reference));
        if self.has_one_time_method() && order_of_method == Some(order) {
            return method_reference;
        }
        self.body.external_id.text().or(self.body.reference_id.text()).unwrap_or_default()
    }

    pub(super) fn method(&self) -> Option<PaymentMethod> {
        let body = &self.body;
        let mut words: Vec<&str> = Vec::new();
        match body.payment_method.get() {
            Some(Method::Word(word)) => words.push(word),
            Some(Method::Object(method)) => {
                words.extend(method.kind.text());
                let channels = [&method.ewallet, &method.paylater];
                words.extend(channels.into_iter().filter_map(|it| it.get()?.channel_code.text()));
            }
            None => {}
        }

        let channels = [&body.payment_channel, &body.channel_code, &body.ewallet_type];
        words.extend(channels.into_iter().filter_map(Text::text));
        xendit_method(&words)
    }
}

fn sum_of(captures: &[Lenient<Capture>]) -> Option<Rupiah> {
    let mut sum = Rupiah::ZERO;
    for capture in captures {
        sum = sum.plus(capture.get()?.capture_amount.rupiah()?);
    }
    Some(sum)
}
