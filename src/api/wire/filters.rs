//! Validated filters of the lists of orders, payments and refunds.

use stampede_domain::refund::status::RefundStatus;
use stampede_domain::{
    AccountId, Gateway, LedgerTime, LedgerView, Order, OrderId, Payment, Refund,
};
use stampede_proto::{admin, v1};

use crate::wire;

/// Selects the orders of a list. An empty field matches everything.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderFilter {
    pub states: Vec<v1::OrderState>,
    pub account: Option<AccountId>,
    pub placed: Period,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentFilter {
    pub states: Vec<admin::PaymentState>,
    pub gateway: Option<Gateway>,
    /// Account of the order that the payment is for.
    pub account: Option<AccountId>,
    pub order: Option<OrderId>,
    pub recorded: Period,
}

pub struct RefundFilter {
    pub(super) states: Vec<v1::RefundState>,
    pub(super) payers: Vec<v1::RefundPayer>,
}

impl RefundFilter {
    pub fn matches(&self, status: &RefundStatus) -> bool {
        matches_any(&self.states, wire::refund_state(status.state))
            && matches_any(&self.payers, wire::refund_payer(status.payer))
    }

    pub fn is_only_in_flight(&self) -> bool {
        self.states == [v1::RefundState::InFlight]
    }
}

/// Half-open range of ledger time, `from..until`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Period {
    pub from: LedgerTime,
    pub until: LedgerTime,
}

impl Period {
    fn holds(self, at: LedgerTime) -> bool {
        // An event at exactly `until` belongs to the next period.
        self.from <= at && at < self.until
    }
}

pub(crate) fn matches_any<T: PartialEq>(wanted: &[T], one: T) -> bool {
    wanted.is_empty() || wanted.contains(&one)
}

impl OrderFilter {
    pub fn matches(&self, order: &Order) -> bool {
        matches_any(&self.states, wire::order_state(&order.state))
            && self.account.as_ref().is_none_or(|account| *account == order.account)
            && self.placed.holds(order.placed_at)
    }
}

impl PaymentFilter {
    /// Returns the payment and its refund, if any, when the payment matches. Conditions that need
    /// no look-up are checked first.
    pub fn select<V: LedgerView>(
        &self,
        view: &V,
        payment: Payment,
    ) -> Result<Option<(Payment, Option<Refund>)>, V::Error> {
        let matches_gateway =
            self.gateway.as_ref().is_none_or(|gateway| *gateway == payment.name.gateway);
        if !matches_gateway
            || !self.recorded.holds(payment.recorded_at)
            || self.order.is_some_and(|order| order != payment.order)
            || !self.matches_account(view, &payment)?
        {
            return Ok(None);
        }
        let refund = view.get::<Refund>(&payment.name)?;
        Ok(matches_any(&self.states, wire::payment_state_of(&payment, refund.as_ref()))
            .then_some((payment, refund)))
    }

    fn matches_account<V: LedgerView>(
        &self,
        view: &V,
        payment: &Payment,
    ) -> Result<bool, V::Error> {
        let Some(account) = &self.account else { return Ok(true) };
        Ok(view.get::<Order>(&payment.order)?.is_some_and(|order| order.account == *account))
    }
}
