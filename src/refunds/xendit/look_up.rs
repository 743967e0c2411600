//! Look-up of a payment at Xendit, by every id that the ledger has for it.
//!
//! One payment can have records in several products, such as an invoice and its wallet charge, and
//! money can go back through any of them. One record confirms the payment. All of them count
//! towards what has been returned, so a record that cannot be read fails the look-up. An id that
//! Xendit does not know adds nothing.

use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{OrderId, Payment, PaymentId, Rupiah};
use tokio::time::Instant;

use super::Xendit;
use super::payments::Charge;
use super::products::{self, Product, Resource};
use super::refunds::{List, RefundSet, Route};
use crate::statement::{GatewayError, LookUp, Statement};

/// The refunds of all of a payment's records.
#[derive(Default)]
struct Refunds {
    /// The refunds from `/refunds` and `/v3/refunds`. A refund has the same id in both lists.
    from_refund_api: RefundSet,
    /// A wallet charge's list, which shows the same refunds under ids of its own.
    from_wallet: RefundSet,
    /// The resources whose product or channel supports no refunds, and so has no list of refunds.
    unlisted: Vec<Resource>,
}

impl Xendit {
    /// Looks up the payment and its refunds in every product that may have it.
    ///
    /// # Errors
    /// An error leaves it unknown whether Xendit has the payment, or which refunds the payment has.
    pub(crate) async fn inspect(
        &self,
        payment: &Payment,
        deadline: Instant,
    ) -> Result<LookUp<Route>, GatewayError> {
        let ids = products::ids_of(payment);
        let mut charges = self.find_charges(&ids, deadline).await?;
        if charges.is_empty() && products::is_traceable(payment) {
            return Ok(LookUp::NotFound);
        }

        // Ignore a reusable payment request, because its status and refunds may belong to another
        // buyer.
        let is_reusable = charges.iter().any(Charge::is_reusable);
        let request = products::request_among(&ids).filter(|_| !is_reusable);
        charges.retain(Charge::shows_one_payment);
        let Some(primary) = charges.iter().min_by_key(|charge| charge.product()) else {
            return Ok(LookUp::NotTraceable);
        };

        let refunds = self.find_refunds(&charges, request, deadline).await?;
        Ok(merge(payment, primary, &charges, &refunds))
    }

    async fn find_charges(
        &self,
        ids: &[PaymentId],
        deadline: Instant,
    ) -> Result<Vec<Charge>, GatewayError> {
        let mut charges: Vec<Charge> = Vec::new();
        for id in ids {
            let charge = self.find_charge(id, &charges, deadline).await?;
            charges.extend(charge);
        }
        // An invoice names the charge that paid it, which the ledger may lack.
        let invoice = charges.iter().find(|charge| charge.product() == Product::Invoice);
        let paid_by = invoice.and_then(Charge::other_id).filter(|id| !ids.contains(id));
        if let Some(id) = paid_by {
            let charge = self.find_charge(&id, &charges, deadline).await?;
            charges.extend(charge);
        }
        Ok(charges)
    }

    async fn find_charge(
        &self,
        id: &PaymentId,
        known: &[Charge],
        deadline: Instant,
    ) -> Result<Option<Charge>, GatewayError> {
        for resource in products::resources_of(id) {
            if known.iter().any(|charge| makes_redundant(charge, &resource)) {
                continue;
            }
            let path = resource.path();
            if let Some(body) = self.get_object(&path, deadline).await? {
                return Charge::new(resource, body).map(Some);
            }
        }
        Ok(None)
    }

    async fn find_refunds(
        &self,
        charges: &[Charge],
        request: Option<Resource>,
        deadline: Instant,
    ) -> Result<Refunds, GatewayError> {
        let mut refunds = Refunds::default();
        for charge in charges {
            let is_wallet = charge.product() == Product::WalletCharge;
            match self.list_refunds(&charge.resource, deadline).await? {
                List::Refunds(list) if is_wallet => refunds.from_wallet.add_all(list),
                List::Refunds(list) => refunds.from_refund_api.add_all(list),
                List::NotRefundable => refunds.unlisted.push(charge.resource.clone()),
                List::NotFound => return Err(GatewayError::ListNotFound),
            }
        }
        // A v3 payment can also be refunded through its payment request. So list the request's
        // refunds, even though the request itself was not read.
        let unread = request.filter(|request| charges.iter().all(|it| it.resource != *request));
        let Some(request) = unread else { return Ok(refunds) };
        if let List::Refunds(list) = self.list_refunds(&request, deadline).await? {
            refunds.from_refund_api.add_all(list);
        }
        Ok(refunds)
    }
}

/// Whether reading `resource` would add nothing to the record `known`.
fn makes_redundant(known: &Charge, resource: &Resource) -> bool {
    match (known.product(), resource.product) {
        // The request of a v3 payment belongs to the v3 API, and only repeats the payment.
        (Product::Payment, Product::PaymentRequest) => true,
        // A virtual account has no refunds. Its record could only confirm the payment, and `known`
        // already does that.
        (_, Product::VirtualAccount) => true,
        (Product::VirtualAccount, _) => known.other_id().as_ref() == Some(&resource.id),
        _ => known.resource == *resource,
    }
}

/// Merges a payment's records into one statement. `primary` is the record in `charges` that
/// confirms the payment.
fn merge(
    payment: &Payment,
    primary: &Charge,
    charges: &[Charge],
    refunds: &Refunds,
) -> LookUp<Route> {
    // Every record and list describes the same money, so their totals are never added up.
    let listed = refunds.from_refund_api.total().max(refunds.from_wallet.total());
    let returned_by_charge = charges.iter().map(|charge| charge.returned(payment.amount, listed));
    let returned = returned_by_charge.fold(listed, Rupiah::max);
    let is_paid = charges.iter().all(Charge::was_paid);

    let inner = charges.iter().find(|charge| is_refunded_for(primary, charge, payment.order));
    let refunded = &inner.unwrap_or(primary).resource;
    let route = if refunds.unlisted.contains(refunded) {
        Route::NoApi
    } else {
        Route::for_resource(refunded)
    };

    let statement = Statement {
        id: primary.resource.id.clone(),
        // The engine checks that no other payment has `id` or `other_id`. So the id to which the
        // refund is sent must be one of the two.
        other_id: inner.map(|charge| charge.resource.id.clone()).or(primary.other_id()),
        merchant_id: Some(primary.merchant_id(payment.order).to_owned()),
        received: primary.received().filter(|_| is_paid),
        method: primary.method(),
        obstacle: (route == Route::NoApi).then_some(Obstacle::MethodNotRefundable),
        returned,
        transfers: refunds.from_refund_api.transfers(&payment.name),
    };
    LookUp::Found(statement, route)
}

/// Whether an invoice is refunded through `charge`, which avoids the deprecated `invoice_id`.
/// Xendit's own records have to tie the two together, because an alias in the ledger may be false.
fn is_refunded_for(invoice: &Charge, charge: &Charge, order: OrderId) -> bool {
    let has_api = matches!(charge.product(), Product::Payment | Product::PaymentRequest);
    if invoice.product() != Product::Invoice || !has_api {
        return false;
    }
    let is_named = invoice.other_id().as_ref() == Some(&charge.resource.id);
    let is_of_same_order = charge.merchant_id(order) == invoice.merchant_id(order);
    (is_named || is_of_same_order) && charge.received() == invoice.received()
}
