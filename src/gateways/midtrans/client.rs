//! Client for Midtrans' GET Status (docs.midtrans.com, "GET Status API Requests").
//!
//! It fetches a charge's current status from Midtrans before the payment is recorded. A
//! notification's signature covers neither its status nor when it was sent, whereas this response
//! is authoritative and current.

use reqwest::StatusCode;
use stampede_domain::PaymentId;
use tokio::time::{Instant, timeout_at};

use super::Charge;
use super::status::{AskedBy, ChargeStatus, Confirmed, is_of_another_attempt, parse_status};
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

    /// Asks by the merchant's id, and then by the transaction's: Midtrans finds DANA and BI-SNAP
    /// charges only by that, and by the merchant's id may find another attempt instead.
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
        let id = match asked {
            AskedBy::Order => &charge.order_id,
            AskedBy::Transaction(id) => id.as_str(),
        };
        let unknown = |why: &dyn std::fmt::Display| {
            format!("Midtrans GET Status at {}: {why}", self.endpoint)
        };
        let mut result = Err(unknown(&"no server key was accepted"));
        for server_key in server_keys {
            let now = match timeout_at(deadline, self.get(id, server_key)).await {
                Ok(Ok((StatusCode::UNAUTHORIZED, _))) => None,
                Ok(Ok((StatusCode::OK | StatusCode::NOT_FOUND, body))) => {
                    parse_status(charge, asked, &body)
                        .map_err(|why| unknown(&why))?
                        .map(|status| (status, is_of_another_attempt(charge, &body)))
                }
                Ok(Ok((status, _))) => return Err(unknown(&status)),
                Ok(Err(error)) => return Err(unknown(&error)),
                Err(_) => {
                    return Err(unknown(&format_args!(
                        "no response within {MIDTRANS_STATUS_TIMEOUT:?}"
                    )));
                }
            };
            match now {
                None => {}
                Some(not_found @ (ChargeStatus::NotFound, _)) => result = Ok(not_found),
                Some(now) => return Ok(now),
            }
        }
        result
    }

    async fn get(&self, id: &str, server_key: &Secret) -> Result<(StatusCode, Vec<u8>), String> {
        exchange(self.endpoint.get(&format!("/v2/{}/status", escape(id)), server_key)).await
    }
}

/// An id of dots would change the path of the URL.
fn is_path_segment(id: &PaymentId) -> bool {
    !id.as_str().starts_with('.')
}
