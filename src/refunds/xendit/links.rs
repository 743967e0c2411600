//! Xendit's payout links, and the disbursements that pay them.
//!
//! A claimed link is paid by a disbursement, which has an id of its own. Xendit finds a link only
//! by its id, but it finds a disbursement also by its `external_id`.

use std::time::UNIX_EPOCH;

use serde::Deserialize;
use serde_json::{Value, json};
use stampede_domain::refund::key::{link_key, link_of_key};
use stampede_domain::{PaymentName, Rupiah, SettlementReference};
use stampede_gateways::endpoint::escape;
use tokio::time::Instant;

use super::codes::{self, Read};
use super::{Post, Xendit};
use crate::statement::{
    Amount, GatewayError, Lenient, RefundRequest, Sent, Text, TransferState, is_usable_id,
    read_object,
};

/// A link or a disbursement, as Xendit states it.
#[derive(Default, Deserialize)]
#[serde(default)]
struct PayoutBody {
    id: Text,
    external_id: Text,
    amount: Amount,
    status: Lenient<Status>,
    claimed_timestamp: Text,
    disbursement_id: Text,
    payout_url: Text,
    expiration_timestamp: Text,
    email: Text,
}

/// Xendit's documents have several names for most statuses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Status {
    #[serde(alias = "ISSUED", alias = "ACTIVE")]
    Pending,
    #[serde(alias = "ACCEPTED", alias = "REQUESTED", alias = "PENDING_COMPLIANCE_ASSESSMENT")]
    Claimed,
    #[serde(alias = "SUCCEEDED")]
    Completed,
    #[serde(alias = "REVERSED", alias = "COMPLIANCE_REJECTED")]
    Failed,
    #[serde(alias = "VOID", alias = "CANCELLED", alias = "CANCELED")]
    Voided,
    Expired,
    #[serde(other)]
    Other,
}

/// One of our payout links.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Link {
    pub(crate) payment: PaymentName,
    pub(crate) number: u32,
    /// The id of the link, or of the disbursement from which it was read.
    pub(crate) reference: SettlementReference,
    pub(crate) amount: Rupiah,
    pub(crate) state: TransferState,
    /// The buyer has not entered an account yet, so the link can still be voided.
    pub(crate) is_unclaimed: bool,
    /// Empty if Xendit does not state it.
    pub(crate) url: String,
    /// 0 if Xendit does not state it.
    pub(crate) expires_at_ms: u64,
    /// The address to which it was sent, if Xendit states it. It is personal data.
    pub(crate) email: Option<String>,
}

impl Xendit {
    /// Sends one request for a link, which Xendit mails to `email`.
    pub(crate) async fn create_link(&self, request: RefundRequest<'_>, email: &str) -> Sent<Link> {
        let key = link_key(request.payment, request.number);
        let post = Post {
            path: "/payouts",
            body: json!({"external_id": key, "amount": request.amount.as_idr(), "email": email}),
            idempotency_key: None,
            class_of: codes::link_error,
            deadline: request.deadline,
        };
        self.post(post, |body| parse_link(body).filter(|_| body.external_id.is(key.as_str()))).await
    }

    pub(crate) async fn void_link(&self, link: &Link, deadline: Instant) -> Sent<Link> {
        let path = format!("/payouts/{}/void", escape(link.reference.as_str()));
        let post = Post {
            path: &path,
            body: json!({}),
            idempotency_key: None,
            class_of: codes::link_error,
            deadline,
        };
        self.post(post, |body| parse_link(body).filter(|voided| voided.reference == link.reference))
            .await
    }

    /// Reads a link by its own id, or else by its disbursement's. Returns `None` if Xendit has
    /// neither, or if it is not one of our links.
    pub(crate) async fn link(
        &self,
        id: &str,
        deadline: Instant,
    ) -> Result<Option<Link>, GatewayError> {
        if !is_usable_id(id) {
            return Ok(None);
        }
        let link_path = format!("/payouts/{}", escape(id));
        if let Some(body) = self.get_object(&link_path, deadline).await? {
            return parse_if_ours(&body, parse_link);
        }
        let disbursement_path = format!("/disbursements/{}", escape(id));
        match self.get_object(&disbursement_path, deadline).await? {
            Some(body) => parse_if_ours(&body, parse_disbursement),
            None => Ok(None),
        }
    }

    /// Finds a link through its disbursements. `None` does not prove that there is no link, because
    /// an unclaimed link has no disbursement.
    pub(crate) async fn link_by_key(
        &self,
        payment: &PaymentName,
        number: u32,
        deadline: Instant,
    ) -> Result<Option<Link>, GatewayError> {
        let key = link_key(payment, number);
        let path = format!("/disbursements?external_id={}", escape(&key));
        let disbursements = match self.get(&path, deadline).await? {
            Read::Found(Value::Array(disbursements)) => disbursements,
            Read::NotFound => return Ok(None),
            Read::Found(_) | Read::Invalid | Read::NotRefundable => {
                return Err(GatewayError::NotDisbursements);
            }
        };
        let mut links: Vec<Link> = Vec::new();
        for body in disbursements.iter().map(read_object::<PayoutBody>) {
            if key_of(&body)? == key {
                links.extend(parse_if_ours(&body, parse_disbursement)?);
            }
        }
        // The link has failed only if all of its disbursements have.
        Ok(links.into_iter().min_by_key(|link| match link.state {
            TransferState::Paid => 0,
            TransferState::Unrecognised => 1,
            TransferState::Pending => 2,
            TransferState::Failed => 3,
        }))
    }
}

fn key_of(body: &PayoutBody) -> Result<&str, GatewayError> {
    body.external_id.text().ok_or(GatewayError::missing("a payout", "external_id"))
}

/// A payout that has one of our keys but cannot be read is an error, because it may have paid.
fn parse_if_ours(
    body: &PayoutBody,
    parse: fn(&PayoutBody) -> Option<Link>,
) -> Result<Option<Link>, GatewayError> {
    if link_of_key(key_of(body)?).is_none() {
        return Ok(None);
    }

    body.claimed_timestamp.optional_text("claimed_timestamp")?;
    body.disbursement_id.optional_text("disbursement_id")?;
    let link = parse(body).ok_or(GatewayError::missing("a payout", "id, amount or status"))?;
    Ok(Some(link))
}

/// Reads the fields that a disbursement shares with its link.
fn parse_disbursement(body: &PayoutBody) -> Option<Link> {
    let (payment, number) = link_of_key(body.external_id.text()?)?;
    let payout_id = body.id.id()?;
    let state = match body.status.get()? {
        Status::Pending | Status::Claimed => TransferState::Pending,
        Status::Completed => TransferState::Paid,
        Status::Failed | Status::Voided | Status::Expired => TransferState::Failed,
        Status::Other => TransferState::Unrecognised,
    };
    Some(Link {
        payment,
        number,
        reference: SettlementReference::new(payout_id.as_str()).ok()?,
        amount: body.amount.rupiah().filter(|amount| *amount > Rupiah::ZERO)?,
        state,
        is_unclaimed: false,
        url: String::new(),
        expires_at_ms: 0,
        email: None,
    })
}

fn parse_link(body: &PayoutBody) -> Option<Link> {
    let shared = parse_disbursement(body)?;
    let is_open = body.status.is(Status::Pending);
    let claim = body.claimed_timestamp.text().or(body.disbursement_id.text());
    Some(Link {
        is_unclaimed: is_open && claim.is_none(),
        url: body.payout_url.text().unwrap_or_default().to_owned(),
        expires_at_ms: unix_ms(&body.expiration_timestamp).unwrap_or(0),
        email: body.email.text().map(str::to_owned),
        ..shared
    })
}

fn unix_ms(timestamp: &Text) -> Option<u64> {
    let time = humantime::parse_rfc3339(timestamp.text()?).ok()?;
    let since_epoch = time.duration_since(UNIX_EPOCH).ok()?;
    since_epoch.as_millis().try_into().ok()
}
