//! Refunds at Xendit: the lists of a payment's refunds, and the request for a new one.
//!
//! The v3 API documents no idempotency, so the list of refunds is the only sure guard against
//! paying twice. A refund is therefore sent only to an API whose list shows our key. The list of a
//! wallet charge does not show it.

use serde::Deserialize;
use serde_json::{Value, json};
use stampede_domain::refund::key::{attempt_of_key, refund_key};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{PaymentId, PaymentName, Rupiah, SettlementReference};
use stampede_gateways::endpoint::escape;
use tokio::time::Instant;

use super::codes::{self, Read};
use super::products::{Product, Resource};
use super::{Post, Xendit};
use crate::limits;
use crate::statement::{
    Amount, GatewayError, Lenient, RefundRequest, Sent, Text, Transfer, TransferState, read_object,
};

/// A refund, as a list or the response to its request states it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct RefundBody {
    id: Text,
    refund_id: Text,
    reference_id: Text,
    invoice_id: Text,
    payment_id: Text,
    payment_request_id: Text,
    amount: Amount,
    refund_amount: Amount,
    status: Lenient<Status>,
    failure_code: Text,
}

impl RefundBody {
    /// Fails unless the fields that say which refund this is, and what it returns, can be read.
    fn check_readable(&self) -> Result<(), GatewayError> {
        self.id.optional_text("id")?;
        self.refund_id.optional_text("refund_id")?;
        self.reference_id.optional_text("reference_id")?;
        self.invoice_id.optional_text("invoice_id")?;
        self.payment_id.optional_text("payment_id")?;
        self.payment_request_id.optional_text("payment_request_id")?;
        self.amount.rupiah_or_zero("amount")?;
        self.refund_amount.rupiah_or_zero("refund_amount")?;
        self.status.optional("status")?;
        Ok(())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Status {
    Pending,
    Succeeded,
    Failed,
    #[serde(alias = "CANCELED")]
    Cancelled,
    #[serde(other)]
    Other,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Page {
    data: Lenient<Vec<Lenient<RefundBody>>>,
    has_more: Lenient<bool>,
}

impl Page {
    fn read(body: &Value) -> Self {
        // The v3 API returns a bare array.
        if body.is_array() {
            let data = Lenient::deserialize(body).unwrap_or_default();
            return Self { data, has_more: Lenient::Missing };
        }
        read_object(body)
    }
}

/// The way in which Xendit refunds a payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Route {
    /// A POST to `path`, which names the payment by `id` in `field`.
    Api { path: &'static str, field: &'static str, id: PaymentId },
    /// Only a payout link or a clerk can pay.
    NoApi,
}

impl Route {
    pub(super) fn for_resource(resource: &Resource) -> Self {
        let id = resource.id.clone();
        match resource.product {
            Product::Invoice => Self::Api { path: "/refunds", field: "invoice_id", id },
            Product::Payment => Self::Api { path: "/v3/refunds", field: "payment_id", id },
            Product::PaymentRequest => {
                Self::Api { path: "/refunds", field: "payment_request_id", id }
            }
            Product::WalletCharge | Product::VirtualAccount => Self::NoApi,
        }
    }
}

/// One refund, at anyone's request.
#[derive(Debug)]
pub(super) struct Refund {
    id: SettlementReference,
    /// The merchant's reference. It is empty if the refund has none.
    key: String,
    amount: Rupiah,
    state: TransferState,
    cause: Obstacle,
}

impl Refund {
    fn parse(body: &RefundBody) -> Option<Self> {
        let id = body.refund_id.text().or(body.id.text())?;
        let amount = body.amount.rupiah().or(body.refund_amount.rupiah());
        let state = match body.status.get() {
            Some(Status::Pending) => TransferState::Pending,
            Some(Status::Succeeded) => TransferState::Paid,
            Some(Status::Failed | Status::Cancelled) => TransferState::Failed,
            Some(Status::Other) | None => TransferState::Unrecognised,
        };
        Some(Self {
            id: SettlementReference::new(id).ok()?,
            key: body.reference_id.text().unwrap_or_default().to_owned(),
            amount: amount.filter(|amount| *amount > Rupiah::ZERO)?,
            state,
            cause: codes::failure_cause(body.failure_code.text().unwrap_or_default()),
        })
    }

    fn to_transfer(&self, number: u32) -> Transfer {
        Transfer {
            number,
            reference: self.id.clone(),
            amount: self.amount,
            total: None,
            state: self.state,
            cause: self.cause,
        }
    }
}

/// The union of several lists, in which each refund appears once.
#[derive(Debug, Default)]
pub(super) struct RefundSet(Vec<Refund>);

impl RefundSet {
    pub(super) fn add_all(&mut self, list: Vec<Refund>) {
        for refund in list {
            match self.0.iter_mut().find(|known| known.id == refund.id) {
                None => self.0.push(refund),
                Some(known)
                    if [known.state, refund.state].contains(&TransferState::Unrecognised) =>
                {
                    known.state = TransferState::Unrecognised;
                }
                // The lists disagree, so one of them lags. Treat the refund as pending until they
                // agree.
                Some(known) if known.state != refund.state => known.state = TransferState::Pending,
                Some(_) => {}
            }
        }
    }

    /// Returns the sum of the refunds that have not failed.
    pub(super) fn total(&self) -> Rupiah {
        let counted = self.0.iter().filter(|refund| refund.state != TransferState::Failed);
        counted.fold(Rupiah::ZERO, |sum, refund| sum.plus(refund.amount))
    }

    /// Returns the refunds that have one of the payment's keys.
    pub(super) fn transfers(&self, payment: &PaymentName) -> Vec<Transfer> {
        let transfer = |refund: &Refund| {
            let number = attempt_of_key(payment, &refund.key)?;
            Some(refund.to_transfer(number))
        };
        self.0.iter().filter_map(transfer).collect()
    }
}

/// The answer to a request for a resource's refunds.
pub(super) enum List {
    Refunds(Vec<Refund>),
    /// The product or the channel has no refunds.
    NotRefundable,
    /// The API does not know the id.
    NotFound,
}

impl Xendit {
    /// Sends one request for a refund.
    pub(crate) async fn refund(&self, route: &Route, request: RefundRequest<'_>) -> Sent<Transfer> {
        let Route::Api { path, field, id } = route.clone() else {
            // Use `NotReceived`, because Xendit was not asked. This rejection says nothing about an
            // earlier request.
            return Sent::Rejected(Obstacle::NotReceived, "no API refunds this payment".to_owned());
        };
        let key = refund_key(request.payment, request.number);
        let post = Post {
            path,
            body: json!({
                field: id.as_str(),
                "reference_id": key.as_str(),
                "amount": request.amount.as_idr(),
                "reason": "CANCELLATION",
            }),
            idempotency_key: Some(key.as_str()),
            class_of: codes::refund_error,
            deadline: request.deadline,
        };
        self.post(post, |body| Some(Refund::parse(body)?.to_transfer(request.number))).await
    }

    /// Reads every page of a resource's refunds.
    pub(super) async fn list_refunds(
        &self,
        resource: &Resource,
        deadline: Instant,
    ) -> Result<List, GatewayError> {
        let Some(first_page) = resource.refunds_path() else { return Ok(List::NotRefundable) };
        let separator = if first_page.contains('?') { '&' } else { '?' };
        let mut path = first_page.clone();
        let mut refunds: Vec<Refund> = Vec::new();
        for _ in 0..limits::XENDIT_REFUND_PAGES_MAX {
            let page = match self.get(&path, deadline).await? {
                Read::Found(body) => Page::read(&body),
                _ if !refunds.is_empty() => return Err(GatewayError::ListBreaksOff),
                Read::NotRefundable => return Ok(List::NotRefundable),
                Read::NotFound | Read::Invalid => return Ok(List::NotFound),
            };
            let count_before = refunds.len();
            add_page(&mut refunds, resource, &page)?;
            if page.has_more.optional("has_more")? != Some(&true) {
                return Ok(List::Refunds(refunds));
            }
            let last = refunds[count_before..].last().ok_or(GatewayError::ListBreaksOff)?;
            path = format!("{first_page}{separator}after_id={}", escape(last.id.as_str()));
        }
        Err(GatewayError::ListTooLong)
    }
}

fn add_page(
    refunds: &mut Vec<Refund>,
    resource: &Resource,
    page: &Page,
) -> Result<(), GatewayError> {
    let entries = page.data.get().ok_or(GatewayError::missing("the list of refunds", "data"))?;
    let unreadable = || GatewayError::missing("a refund", "id or amount");
    for entry in entries {
        let entry = entry.get().ok_or_else(unreadable)?;
        entry.check_readable()?;
        if is_of_another_payment(entry, resource) {
            return Err(GatewayError::OtherPayment);
        }
        let refund = Refund::parse(entry).ok_or_else(unreadable)?;
        if refunds.iter().any(|known| known.id == refund.id) {
            return Err(GatewayError::ListRepeats);
        }
        refunds.push(refund);
    }
    Ok(())
}

/// Whether the API has ignored the filter in the query.
fn is_of_another_payment(entry: &RefundBody, resource: &Resource) -> bool {
    let named = match resource.product {
        Product::Invoice => &entry.invoice_id,
        Product::Payment => &entry.payment_id,
        Product::PaymentRequest => &entry.payment_request_id,
        Product::WalletCharge | Product::VirtualAccount => return false,
    };
    named.text().is_some_and(|named| named != resource.id.as_str())
}
