//! `GetOrder` and `GetPayment`. A record that the caller may not see is reported as unknown.

use stampede_domain::ledger::payment_ids;
use stampede_domain::recovery::LostSale;
use stampede_domain::refund::status::RefundContext;
use stampede_domain::{Caller, LedgerView, Order, Payment, PaymentName, Refund, Role, Series};
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_proto::v1;

use super::{Issuance, receipts};
use crate::handler::CodeBudget;
use crate::ledger_node::LedgerNode;
use crate::limits;
use crate::wire::{self, validate};

impl<N: LedgerNode> Issuance<N> {
    pub(super) async fn order(
        &self,
        request: &v1::GetOrderRequest,
        call: Call,
    ) -> Result<v1::GetOrderResponse, Failure> {
        let Call { rights, budget: within, deadline, .. } = call;
        let mut budget = CodeBudget::per_response(&rights);
        let id = validate::order_id(&request.order_id)?;
        let consistency = validate::consistency(request.consistency)?;
        // A caller that may see an order may see its payments, as in `visible_payment`.
        let look_up = move |view: &N::View| {
            let Some(order) =
                view.get::<Order>(&id)?.filter(|order| rights.sees_account(&order.account))
            else {
                return Ok(None);
            };
            let payments = N::indexed(view).map(|view| {
                view.payments_naming(id, Some(&order), limits::ORDER_PAYMENTS_SHOWN_MAX)
            });
            let payments = payments.transpose()?.unwrap_or_default();
            let paid = payments
                .payments
                .iter()
                .find(|(it, _)| order.issue().is_some_and(|issue| issue.place == it.recorded));
            let sale = match paid {
                Some((payment, _)) => LostSale::from_order(&order, Some(payment)),
                None => receipts::sale_of(view, &order)?,
            };
            // Give no recovery receipt if any stamp is void, because redeeming it after a restore
            // would make that stamp valid again.
            let sale = sale.filter(|_| order.valid_stamps() == order.quantity.get());
            let totals = view.totals()?;
            let recovery = &totals.recovery;
            let context = wire::refund_context(&totals);
            let series =
                if recovery.has_begun() { view.get::<Series>(&order.series)? } else { None };
            let unconfirmed = series.is_some_and(|series| recovery.is_unconfirmed(&order, &series));
            let shown: Vec<_> = payments
                .payments
                .iter()
                .map(|it| with_refund(view, it, &context, rights.caller()))
                .collect::<Result<_, _>>()?;
            Ok(Some((order, (shown, payments.has_more), sale, unconfirmed)))
        };
        let (mark, found) = self.handler.short_read(consistency, within, look_up).await?;
        let Some((order, (payments, has_more_payments), sale, unconfirmed)) = found else {
            let message = format!("no order {id} as of index {}", mark.read_index);
            return Err(Failure::new(Reason::OrderUnknown, message)
                .about("order", id.to_string())
                .with("read_index", mark.read_index));
        };
        let codes = match order.serials() {
            Some(range) => {
                self.handler.range_with_codes(&range, deadline, &mut budget).await?.codes
            }
            None => Vec::new(),
        };
        Ok(v1::GetOrderResponse {
            mark: Some(mark),
            recovery_receipt: self
                .receipt_of_sale(sale.filter(|_| !codes.is_empty()), deadline)
                .await?,
            unconfirmed,
            order: Some(wire::order(&order, codes)),
            payments,
            has_more_payments,
        })
    }

    pub(super) async fn payment(
        &self,
        request: &v1::GetPaymentRequest,
        call: &Call,
    ) -> Result<v1::GetPaymentResponse, Failure> {
        let caller = call.rights.caller();
        let name = validate::payment_name(&request.gateway, &request.payment_id)?;
        let asked = name.clone();
        let consistency = validate::consistency(request.consistency)?;
        let look_up = move |view: &N::View| {
            let Some(payment) = visible_payment(view, &asked, caller)? else {
                return Ok(None);
            };
            let refund = view.get::<Refund>(&payment.name)?;
            let context = wire::refund_context(&view.totals()?);
            with_refund(view, &(payment, refund), &context, caller).map(Some)
        };
        let (mark, found) = self.handler.short_read(consistency, call.budget, look_up).await?;
        let Some(found) = found else {
            let message = format!("no payment {name} as of index {}", mark.read_index);
            let failure =
                Failure::new(Reason::PaymentUnknown, message).about("payment", name.to_string());
            return Err(failure.with("read_index", mark.read_index));
        };
        Ok(v1::GetPaymentResponse { mark: Some(mark), payment: Some(found) })
    }
}

/// Converts a payment and its refund. Portals and gateways do not see the refund's claim, because
/// it names one of the seller's staff.
fn with_refund<V: LedgerView>(
    view: &V,
    found: &(Payment, Option<Refund>),
    context: &RefundContext,
    caller: Option<Caller>,
) -> Result<v1::Payment, V::Error> {
    let mut payment = wire::payment_with_refund(view, found, context)?;
    if let Some(refund) = &mut payment.refund
        && caller.is_some_and(|caller| matches!(caller.role, Role::Portal | Role::Gateway))
    {
        refund.claim = None;
    }
    Ok(payment)
}

/// Reads a payment if the caller may see it. A gateway sees only its own payments, and a portal
/// sees only the payments for its orders.
fn visible_payment<V: LedgerView>(
    view: &V,
    name: &PaymentName,
    caller: Option<Caller>,
) -> Result<Option<Payment>, V::Error> {
    let Some(payment) = payment_ids::find(view, name)? else { return Ok(None) };
    let is_visible = match caller {
        Some(caller) if caller.role == Role::Gateway => caller.name() == name.gateway.as_str(),
        Some(caller) if caller.role == Role::Portal => view
            .get::<Order>(&payment.order)?
            .is_some_and(|order| caller.sees_account(&order.account)),
        _ => true,
    };
    Ok(is_visible.then_some(payment))
}
