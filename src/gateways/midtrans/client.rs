//! Client for Midtrans' GET Status (docs.midtrans.com, "GET Status API Requests").
//!
//! It fetches a charge's current status from Midtrans before the payment is recorded. A
//! notification's signature covers neither its status nor when it was sent, whereas this response
//! is authoritative.
//!
//! DANA, BI-SNAP and some banks' virtual accounts need the header `transaction-source: SNAP_API`
//! (docs.midtrans.com, "API Operations for DANA"). Without the header, Midtrans finds nothing, or
//! hides the `order_id`. The header's effect on other charges is not documented, so the client
//! first asks without it.

use reqwest::{RequestBuilder, StatusCode};
use stampede_domain::PaymentId;
use tokio::time::{Instant, timeout_at};

use super::Charge;
use super::status::{
    AskedBy, ChargeStatus, Confirmed, is_not_found, is_of_another_attempt, parse_status,
    transaction_without_order,
};
use crate::Secret;
use crate::endpoint::{Endpoint, escape, exchange};
use crate::limits::MIDTRANS_STATUS_TIMEOUT;

/// Client of one GET Status endpoint.
pub struct StatusClient {
    pub endpoint: Endpoint,
}

impl StatusClient {
    /// Calls a proxy at `host:port` over plain HTTP.
    #[must_use]
    pub fn through_proxy(address: &str) -> Self {
        Self { endpoint: Endpoint::through_proxy(address) }
    }

    /// Calls `url` over HTTPS. Trusts only the CAs in `ca_pem` if given, and otherwise the
    /// system's.
    ///
    /// # Errors
    /// There is no CA, or one is invalid.
    pub fn over_https(url: &str, ca_pem: Option<&[u8]>) -> Result<Self, String> {
        Ok(Self { endpoint: Endpoint::over_https(url, ca_pem)? })
    }

    /// Returns the current status of a charge. It asks by the merchant's id first, and by the
    /// transaction's id if that finds nothing or finds another attempt. Midtrans finds DANA and
    /// BI-SNAP charges only by the transaction's id.
    ///
    /// # Errors
    /// The status is unknown: retry later.
    pub async fn query(
        &self,
        charge: &Charge,
        server_keys: &[Secret],
        deadline: Instant,
    ) -> Result<ChargeStatus, String> {
        let (by_order, is_other) =
            self.query_by(charge, &AskedBy::Order, server_keys, deadline).await?;
        let transaction = charge.transaction.clone().filter(is_path_segment);
        let Some(id) = transaction.filter(|_| is_other || by_order == ChargeStatus::NotFound)
        else {
            return Ok(by_order);
        };
        let (by_transaction, is_other) =
            self.query_by(charge, &AskedBy::Transaction(id), server_keys, deadline).await?;
        if !matches!(by_order, ChargeStatus::Paid(_)) {
            return Ok(by_transaction);
        }
        Ok(match by_transaction {
            _ if is_other => by_order,
            ChargeStatus::Paid(confirmed) => {
                ChargeStatus::Paid(Confirmed { has_twin: true, ..confirmed })
            }
            ChargeStatus::Ended(_, transaction) => ChargeStatus::Superseded(transaction),
            ChargeStatus::NotFound => by_order,
            not_paid => not_paid,
        })
    }

    /// Returns whether Midtrans knows `id` as a transaction of the charge's `order_id`.
    pub(crate) async fn has_transaction(
        &self,
        charge: &Charge,
        id: PaymentId,
        server_keys: &[Secret],
        deadline: Instant,
    ) -> Result<bool, String> {
        if !is_path_segment(&id) {
            return Ok(false);
        }
        let charge = Charge { transaction: Some(id.clone()), amount: None, ..charge.clone() };
        let (status, is_other) =
            self.query_by(&charge, &AskedBy::Transaction(id), server_keys, deadline).await?;
        Ok(status != ChargeStatus::NotFound && !is_other)
    }

    /// Tries each server key until Midtrans finds the charge. During a key rotation Midtrans may
    /// accept only one key, and the keys may belong to different merchant accounts. Also returns
    /// whether the response is about another attempt than the notification.
    async fn query_by(
        &self,
        charge: &Charge,
        asked: &AskedBy,
        server_keys: &[Secret],
        deadline: Instant,
    ) -> Result<(ChargeStatus, bool), String> {
        let unknown = |why: &str| format!("Midtrans GET Status at {}: {why}", self.endpoint);
        let mut result = Err(unknown("no server key was accepted"));
        for server_key in server_keys {
            let response = timeout_at(deadline, self.fetch(charge, asked, server_key)).await;
            let Ok(response) = response else {
                return Err(unknown(&format!("no response within {MIDTRANS_STATUS_TIMEOUT:?}")));
            };
            let (http, body) = response.map_err(|why| unknown(&why))?;
            match http {
                StatusCode::OK | StatusCode::NOT_FOUND => {}
                StatusCode::UNAUTHORIZED => continue,
                _ => return Err(unknown(&http.to_string())),
            }
            let is_other = is_of_another_attempt(charge, &body);
            match parse_status(charge, asked, &body).map_err(|why| unknown(&why))? {
                None => {}
                Some(ChargeStatus::NotFound) => result = Ok((ChargeStatus::NotFound, is_other)),
                Some(status) => return Ok((status, is_other)),
            }
        }
        result
    }

    /// Asks with one key, and again with BI-SNAP's header if the transaction may need that.
    async fn fetch(
        &self,
        charge: &Charge,
        asked: &AskedBy,
        server_key: &Secret,
    ) -> Result<(StatusCode, Vec<u8>), String> {
        let id = match asked {
            AskedBy::Order => charge.order_id.as_str(),
            AskedBy::Transaction(id) => id.as_str(),
        };
        let (http, body) = exchange(self.request(id, server_key)).await?;
        let snap_id = match asked {
            AskedBy::Transaction(id) if is_not_found(&body) => Some(id.clone()),
            _ => transaction_without_order(&body).filter(is_path_segment),
        };
        let Some(snap_id) = snap_id else { return Ok((http, body)) };
        let request = self.request(snap_id.as_str(), server_key);
        let request = request.header("transaction-source", "SNAP_API");
        let (snap_http, snap_body) = exchange(request).await?;
        Ok(if is_not_found(&snap_body) { (http, body) } else { (snap_http, snap_body) })
    }

    fn request(&self, id: &str, server_key: &Secret) -> RequestBuilder {
        self.endpoint.get(&format!("/v2/{}/status", escape(id)), server_key)
    }
}

/// Whether the id is safe in a URL. An id such as `..` would change the path.
fn is_path_segment(id: &PaymentId) -> bool {
    !id.as_str().starts_with('.')
}
