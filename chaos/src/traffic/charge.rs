//! A charge at the payment provider, and the plan for delivering its notifications.

use std::time::Duration;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::{Gateway, Transport};
use stampede_chaos_history::wire::{RENAMED_SUFFIX, SECOND_ID_SUFFIX};
use stampede_chaos_history::{
    Consistency, OrderId, PaymentDetails, PaymentId, PaymentName, Purpose, Request,
};
use stampede_chaos_model::order_text;
use stampede_chaos_scenario::Scenario;
use stampede_chaos_scenario::arrivals::draw;
use strum::VariantArray;

use super::incidents::Reversal;
use super::method::{Method, QRIS};

/// How much a buyer overpays when paying the wrong amount.
pub(crate) const WRONG_BY_IDR: i64 = 500;
/// A forged charge's number is the real charge's number plus this offset. The sum must fit in two
/// digits.
const FORGED_FROM: u32 = 90;
/// The prefixes of Xendit's ids.
pub(crate) const V3_PAYMENT_PREFIX: &str = "py-";
pub(crate) const PAYMENT_REQUEST_PREFIX: &str = "pr-";
pub(crate) const QR_PAYMENT_PREFIX: &str = "qrpy_";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Charge {
    pub payment: PaymentName,
    pub order: OrderId,
    /// Includes the fee.
    pub amount_idr: i64,
    pub fee_idr: i64,
    pub has_second_id: bool,
    /// The payment method. It is set only for a charge that the nodes can refund.
    pub(crate) method: Option<&'static Method>,
    pub notice_delay_ms: u64,
    /// Whether the notification is sent twice at once, to two nodes.
    pub concurrent: bool,
    /// If set, the notification is sent again this long after it was acknowledged.
    pub repeat_after_ms: Option<u64>,
    pub first_node: usize,
    pub way: Transport,
    /// The notification goes through the real load balancer.
    pub(crate) through_balancer: bool,
    /// The notification is never sent again, whatever the response.
    pub(crate) is_sent_once: bool,
    /// The name of a forged payment, which was never made and which no gateway signed.
    pub forgery: Option<PaymentName>,
    /// How the notification may be lost. With `None`, it is retried until it is accepted.
    pub loss: Option<Loss>,
    /// A reversal whose notification arrives before the payment's.
    pub overtaken_by: Option<Box<Reversal>>,
}

/// How a notification may be lost for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    NeverSent,
    /// The provider gives up after this time.
    AfterRetrying(Duration),
}

/// The buyer, order and amount of a charge.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChargeDetails {
    pub(crate) buyer: u32,
    /// Number among the buyer's charges.
    pub(crate) nth: u32,
    pub(crate) order: OrderId,
    pub(crate) amount_idr: i64,
}

impl Charge {
    pub(crate) fn draw(scenario: &Scenario, rng: &mut ChaCha8Rng, details: ChargeDetails) -> Self {
        let traffic = &scenario.traffic;
        let shares = &scenario.traffic.shares;
        let ChargeDetails { buyer, nth, order, amount_idr } = details;
        let gateway = Gateway::VARIANTS[rng.random_range(0..Gateway::VARIANTS.len())];
        let notice_delay_ms = rng.random_range(0..=traffic.notice_delay_max.ms());
        let concurrent = draw(rng, shares.concurrent_notice);
        let repeat_after_ms = draw(rng, shares.repeated_notice)
            .then(|| rng.random_range(0..=traffic.repeat_delay_max.ms()));
        let first_node = rng.random_range(0..usize::from(scenario.cluster.nodes));
        let through_stream = draw(rng, shares.through_stream);
        // With automatic refunds, Midtrans payments do not use the webhook. The node would ask
        // Midtrans for the charge's present status, which may already include a refund, and record
        // that status. The history would then not show what the node was asked to record.
        let has_webhook = gateway == Gateway::Xendit || scenario.refunds.is_none();
        let webhook = (draw(rng, shares.through_webhook) && has_webhook).then_some(gateway);
        let is_forged = draw(rng, shares.forged_notice);
        let way = match webhook {
            Some(gateway) => Transport::Webhook(gateway),
            None if through_stream => Transport::Stream,
            None => Transport::Unary { deadline_on_wire: false },
        };
        let forgery = webhook
            .filter(|_| is_forged)
            .map(|gateway| payment_name(gateway, buyer, nth + FORGED_FROM, order));
        let payment = payment_name(gateway, buyer, nth, order);
        Self {
            notice_delay_ms,
            concurrent,
            repeat_after_ms,
            first_node,
            way,
            forgery,
            ..Self::plain(payment, order, amount_idr)
        }
    }

    /// A charge that is reported at once, in one unary call.
    pub(crate) const fn plain(payment: PaymentName, order: OrderId, amount_idr: i64) -> Self {
        Self {
            payment,
            order,
            amount_idr,
            fee_idr: 0,
            has_second_id: false,
            method: None,
            notice_delay_ms: 0,
            concurrent: false,
            repeat_after_ms: None,
            first_node: 0,
            way: Transport::Unary { deadline_on_wire: false },
            through_balancer: false,
            is_sent_once: false,
            forgery: None,
            loss: None,
            overtaken_by: None,
        }
    }

    pub(crate) fn is_of(&self, gateway: Gateway) -> bool {
        self.payment.gateway == gateway.name()
    }

    /// Gives the charge a method, and the ids that the refund APIs take. At Xendit, QRIS is paid
    /// through a payment request, and every other method through the v3 API.
    pub(crate) fn make_refundable(&mut self, method: &'static Method) {
        self.method = Some(method);
        self.has_second_id = self.is_of(Gateway::Midtrans) || *method == QRIS;
        if self.is_of(Gateway::Xendit) {
            let prefix = if *method == QRIS { QR_PAYMENT_PREFIX } else { V3_PAYMENT_PREFIX };
            self.payment.payment_id = self.payment.payment_id.replacen("p-", prefix, 1).into();
        }
    }

    /// The charge's other id: the transaction id at Midtrans, or the id of the payment request for
    /// a QR payment at Xendit.
    pub(crate) fn second_id(&self) -> String {
        second_id(&self.payment)
    }

    fn report(&self, payment: PaymentName, amount_idr: i64) -> Request {
        let other_ids =
            self.has_second_id.then(|| second_id(&payment).into()).into_iter().collect();
        let method = self.method.map(|method| method.name.into());
        let details =
            PaymentDetails { fee_idr: self.fee_idr, other_ids, exclusive_id: None, method }
                .stated();
        Request::RecordPayment { payment, order: self.order, amount_idr, details }
    }

    /// Requests that do not name the payment by its first id: a look-up, repeated notifications and
    /// a conflicting notification. The payment must already be recorded with both of its ids.
    pub(crate) fn calls_by_second_id(&self) -> [(Purpose, Request); 5] {
        let payment = PaymentName {
            gateway: self.payment.gateway.clone(),
            payment_id: self.second_id().into(),
        };
        let alone = Self { payment: payment.clone(), has_second_id: false, ..self.clone() };
        let get = Request::GetPayment { payment, consistency: Consistency::Linearizable };

        let first_id = self.payment.payment_id.clone();
        let exclusive_id = Some(first_id.clone());
        [
            (Purpose::Duplicate, self.renamed(Vec::new(), exclusive_id)),
            (Purpose::Duplicate, self.renamed(vec![first_id], None)),
            (Purpose::Traffic, get),
            (Purpose::Duplicate, alone.notice()),
            (Purpose::Conflict, alone.notice_with_other_body()),
        ]
    }

    /// A notification under an unknown id, so that only its further ids show it to be a repeat.
    fn renamed(&self, other_ids: Vec<PaymentId>, exclusive_id: Option<PaymentId>) -> Request {
        let payment = PaymentName {
            gateway: self.payment.gateway.clone(),
            payment_id: format!("{}{RENAMED_SUFFIX}", self.payment.payment_id).into(),
        };
        let method = self.method.map(|method| method.name.into());
        let details = PaymentDetails { fee_idr: self.fee_idr, other_ids, exclusive_id, method };
        let details = details.stated();
        Request::RecordPayment { payment, order: self.order, amount_idr: self.amount_idr, details }
    }

    /// A second charge with the same details.
    pub(crate) fn repeated(&self, buyer: u32, nth: u32) -> Self {
        let gateway =
            if let Transport::Webhook(gateway) = self.way { gateway } else { Gateway::Midtrans };
        Self {
            payment: payment_name(gateway, buyer, nth, self.order),
            forgery: None,
            ..self.clone()
        }
    }

    #[must_use]
    pub(crate) fn notice(&self) -> Request {
        self.report(self.payment.clone(), self.amount_idr)
    }

    /// The forged notification that tries to obtain this order's stamps.
    #[must_use]
    pub(crate) fn forged_notice(&self) -> Option<Request> {
        Some(self.report(self.forgery.clone()?, self.amount_idr))
    }

    /// A conflicting notification, which names the same payment with a different amount.
    #[must_use]
    pub(crate) fn notice_with_other_body(&self) -> Request {
        self.report(self.payment.clone(), self.amount_idr + WRONG_BY_IDR)
    }
}

fn second_id(payment: &PaymentName) -> String {
    match payment.payment_id.strip_prefix(QR_PAYMENT_PREFIX) {
        Some(number) => format!("{PAYMENT_REQUEST_PREFIX}{number}"),
        None => format!("{}{SECOND_ID_SUFFIX}", payment.payment_id),
    }
}

/// The gateway's name for a payment. Midtrans uses the merchant's id of the charge, here the order
/// id plus the charge number.
pub(crate) fn payment_name(gateway: Gateway, buyer: u32, nth: u32, order: OrderId) -> PaymentName {
    let payment_id = match gateway {
        Gateway::Midtrans => format!("{}-{nth}", order_text(order)),
        Gateway::Xendit => format!("p-{buyer}-{nth}"),
    };
    PaymentName { gateway: gateway.name().into(), payment_id: payment_id.into() }
}
