//! Look-up of a payment at Midtrans, by every id that the ledger has for it.
//!
//! A payment is usually named by its `order_id`, and has its transaction's id as an alias. An
//! `order_id` may lead to another payment's transaction, so the aliases come first.

use reqwest::StatusCode;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::{Payment, PaymentId};
use stampede_gateways::Secret;
use stampede_input::gateway::parse_own_order;
use tokio::time::Instant;

use super::status::{self, Transaction};
use super::{Midtrans, Route};
use crate::metrics::RequestResult;
use crate::statement::{GatewayError, LookUp, Statement, call, is_usable_id, read_object};

impl Midtrans {
    /// Looks up the payment and its refunds, trying each server key.
    ///
    /// # Errors
    /// An error leaves it unknown whether Midtrans has the payment, or which refunds the payment
    /// has.
    pub(crate) async fn inspect(
        &self,
        payment: &Payment,
        deadline: Instant,
    ) -> Result<LookUp<Route>, GatewayError> {
        let secrets = self.secrets.load_full();
        if secrets.midtrans.is_empty() {
            return Err(GatewayError::NoKey("server key"));
        }
        let mut is_key_rejected = false;
        for key in &secrets.midtrans {
            match self.find_payment(payment, key, deadline).await {
                Ok(Some((statement, route))) => return Ok(LookUp::Found(statement, route)),
                Ok(None) => {}
                Err(GatewayError::KeyRejected) => is_key_rejected = true,
                Err(error) => return Err(error),
            }
        }
        if is_key_rejected {
            return Err(GatewayError::KeyRejected);
        }
        Ok(if is_traceable(payment) { LookUp::NotFound } else { LookUp::NotTraceable })
    }

    /// Returns the statement of the first transaction that belongs to the payment. The refunds of
    /// any further transactions are added to that statement.
    async fn find_payment(
        &self,
        payment: &Payment,
        key: &Secret,
        deadline: Instant,
    ) -> Result<Option<(Statement, Route)>, GatewayError> {
        let mut found: Vec<(Statement, Route)> = Vec::new();
        for id in ids_of(payment) {
            if found.iter().any(|(known, _)| has_id(known, &id)) {
                continue;
            }
            let Some((body, route)) = self.find_status(id, key, deadline).await? else { continue };
            let statement = status::parse(payment, &body)?;
            let is_new = found.iter().all(|(known, _)| known.id != statement.id);
            // The alias of a BI-SNAP virtual account is only presumed to be its transaction's id.
            // Aliases are tried first. So if nothing was found before, Midtrans knows none of the
            // earlier ids, and this transaction is accepted even if it matches no alias.
            let has_presumed_alias =
                found.is_empty() && payment.method == Some(PaymentMethod::VirtualAccount);
            if is_new && (has_presumed_alias || is_transaction_of(payment, &statement.id)) {
                let route = Route { id: statement.id.clone(), ..route };
                found.push((statement, route));
            }
        }
        let mut found = found.into_iter();
        let Some((mut statement, route)) = found.next() else { return Ok(None) };
        for (other, _) in found {
            statement.returned = statement.returned.plus(other.returned);
            statement.transfers.extend(other.transfers);
        }
        Ok(Some((statement, route)))
    }

    /// Reads a status, and finds out whether its transaction needs the SNAP header.
    async fn find_status(
        &self,
        id: PaymentId,
        key: &Secret,
        deadline: Instant,
    ) -> Result<Option<(Transaction, Route)>, GatewayError> {
        let mut route = Route { id, key: key.clone(), is_snap: false };
        let mut body = self.get_status(&route, deadline).await?;
        if body.as_ref().is_none_or(status::is_snap) {
            // Only the call with the header is documented, so its answer takes precedence.
            route.is_snap = true;
            body = self.get_status(&route, deadline).await?.or(body);
        }
        Ok(body.map(|body| (body, route)))
    }

    async fn get_status(
        &self,
        route: &Route,
        deadline: Instant,
    ) -> Result<Option<Transaction>, GatewayError> {
        let get = self.endpoint.get(&route.path("status"), &route.key);
        let response = call(route.add_header(get), deadline).await;
        let body = response.and_then(|(http, body)| status_in(http, read_object(&body)));
        self.count(if body.is_ok() { RequestResult::Ok } else { RequestResult::Failed });
        body
    }
}

/// Returns the body if it is a status, and `None` if it says that there is no such transaction.
fn status_in(http: StatusCode, body: Transaction) -> Result<Option<Transaction>, GatewayError> {
    let status_code = body.status_code.code().unwrap_or("missing");
    match (http.as_u16(), status_code) {
        // The transaction is paid, pending, denied or expired.
        (200, "200" | "201" | "202" | "407") => Ok(Some(body)),
        (200 | 404, "404") => Ok(None),
        (401, _) | (_, "401") => Err(GatewayError::KeyRejected),
        _ => {
            Err(GatewayError::Refused { http, field: "status_code", code: status_code.to_owned() })
        }
    }
}

fn ids_of(payment: &Payment) -> Vec<PaymentId> {
    let mut ids = payment.aliases.clone();
    ids.push(payment.name.payment_id.clone());
    ids.retain(|id| is_usable_id(id.as_str()));
    ids
}

fn has_id(statement: &Statement, id: &PaymentId) -> bool {
    statement.id == *id || statement.merchant_id.as_deref() == Some(id.as_str())
}

/// Whether `transaction` may be the transaction that paid `payment`. A payment without aliases
/// matches any transaction of its `order_id`.
fn is_transaction_of(payment: &Payment, transaction: &PaymentId) -> bool {
    payment.aliases.is_empty()
        || payment.aliases.contains(transaction)
        || payment.name.payment_id == *transaction
}

/// Whether the ledger has an id by which Midtrans can find the payment. Midtrans finds a DANA
/// payment only by the id of its transaction.
fn is_traceable(payment: &Payment) -> bool {
    let is_named_by_order =
        parse_own_order(payment.name.payment_id.as_str()) == Some(payment.order);
    let lacks_transaction = is_named_by_order && payment.aliases.is_empty();
    if lacks_transaction && payment.method == Some(PaymentMethod::Dana) {
        return false;
    }
    !ids_of(payment).is_empty()
}
