//! The mock gateways' books: the money that really moved, and the faults that a test has set.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::ServerConfig;

use super::http::Response;
use super::script::Script;

#[derive(Debug, Default)]
pub struct Books {
    pub charges: BTreeMap<String, Charge>,
    /// While set, Midtrans rejects the server key.
    pub is_server_key_revoked: bool,
    /// While set, a POST has its effect, and its response waits.
    pub holds_responses: bool,
    /// Every response waits this long.
    pub delay: Duration,
    /// While set, new connections use TLS.
    pub tls: Option<Arc<ServerConfig>>,
    /// While set, Midtrans answers from it, and not from `charges`.
    pub(super) script: Option<Script>,
    pub calls: usize,
}

impl Books {
    /// Counts the requests to pay, over all payments.
    pub fn requests(&self) -> usize {
        self.charges.values().map(|charge| charge.requests.len()).sum()
    }

    /// Returns the matching payment with the greatest id.
    pub(super) fn find(&mut self, matches: impl Fn(&Charge) -> bool) -> Option<&mut Charge> {
        self.charges.values_mut().rev().find(|charge| matches(charge))
    }
}

/// The API through which a payment was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Product {
    Midtrans,
    /// DANA, and the other methods that Midtrans runs on BI-SNAP.
    MidtransSnap,
    /// Xendit's `/v3/payments`. The products below are Xendit's too.
    Payment,
    /// `/payment_requests`, which the SDKs call.
    PaymentRequest,
    Invoice,
    /// An invoice whose payment was made by v3.
    InvoiceOnV3,
    WalletCharge,
    FixedAccount,
}

/// The status of a refund or a disbursement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    Pending,
    Succeeded,
    /// With Xendit's failure code. Midtrans documents no refund that fails after its approval.
    Failed(&'static str),
}

impl Status {
    pub(super) fn failure_code(self) -> Option<&'static str> {
        let Self::Failed(code) = self else { return None };
        Some(code)
    }
}

/// The fate of one request to pay.
#[derive(Debug, Clone, Copy)]
pub enum Fate {
    /// The gateway decides it by its rules. If that makes a refund, it has this status.
    Answered(Status),
    /// The same, but the node waits for the response until it gives up.
    Unanswered(Status),
    /// The same, but the response is a server error.
    Crashed(Status),
    /// It has no effect, and the node waits for a response until it gives up.
    Lost,
    /// It has no effect, and gets this HTTP status and the gateway's code.
    Error(u16, &'static str),
}

#[derive(Debug, Clone)]
pub struct Refund {
    pub id: String,
    pub key: String,
    pub amount: u64,
    pub status: Status,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkState {
    Unclaimed,
    Voided,
    Expired,
    /// The claim has started a disbursement, which has this status.
    Claimed(Status),
}

#[derive(Debug, Clone)]
pub struct Link {
    pub id: String,
    pub disbursement_id: String,
    pub key: String,
    pub amount: u64,
    pub email: String,
    pub state: LinkState,
}

impl Link {
    pub fn url(&self) -> String {
        format!("https://payout.example/web/{}", self.id)
    }

    fn may_pay(&self) -> bool {
        match self.state {
            LinkState::Unclaimed => true,
            LinkState::Voided | LinkState::Expired => false,
            LinkState::Claimed(status) => status.failure_code().is_none(),
        }
    }
}

/// A payment, with everything that has returned its money.
#[derive(Debug, Clone)]
pub struct Charge {
    pub product: Product,
    pub id: String,
    pub order: String,
    pub amount: u64,
    /// Midtrans' `payment_type`, or Xendit's `channel_code` as v3 spells it.
    pub method: &'static str,
    /// The gateway's word for its status, if it is not paid and settled.
    pub status: Option<&'static str>,
    /// The status of the void of its wallet charge.
    pub void: Option<Status>,
    pub refunds: Vec<Refund>,
    pub links: Vec<Link>,

    /// The fates of the next requests to pay.
    pub fates: VecDeque<Fate>,
    /// The fate of the requests after those.
    pub usual_fate: Fate,
    /// While set, Xendit takes a repeated key for a new refund.
    pub forgets_keys: bool,
    /// While set, Xendit takes no refund by `invoice_id`.
    pub refuses_invoice_id: bool,
    /// While set, its look-ups get a server error.
    pub fails_look_ups: bool,
    /// The past state that look-ups show while its status lags.
    held: Option<Box<Charge>>,

    /// The key and the time of each request to pay.
    pub requests: Vec<(String, Instant)>,
    pub look_ups: usize,
}

impl Charge {
    pub fn new(product: Product, id: &str, order: &str, amount: u64, method: &'static str) -> Self {
        Self {
            product,
            id: id.to_owned(),
            order: order.to_owned(),
            amount,
            method,
            status: None,
            void: None,
            refunds: Vec::new(),
            links: Vec::new(),
            fates: VecDeque::new(),
            usual_fate: Fate::Answered(Status::Succeeded),
            forgets_keys: false,
            refuses_invoice_id: false,
            fails_look_ups: false,
            held: None,
            requests: Vec::new(),
            look_ups: 0,
        }
    }

    /// Makes look-ups show the present state until [`Self::release_status`]. Requests to pay and
    /// notifications still go by the true state.
    ///
    /// Assumption: a status can lag. No reference promises that a look-up shows the latest write.
    pub fn hold_status(&mut self) {
        self.held = Some(Box::new(self.clone()));
    }

    pub fn release_status(&mut self) {
        self.held = None;
    }

    pub fn add_refund(&mut self, key: &str, amount: u64, status: Status) -> Refund {
        let id = format!("rfd-{}", uuid::Uuid::now_v7());
        let refund = Refund { id, key: key.to_owned(), amount, status };
        self.refunds.push(refund.clone());
        refund
    }

    /// Returns the amounts that went to the buyer or may still go.
    pub fn paid(&self) -> Vec<u64> {
        let mut amounts = self.refunded();
        let links = self.links.iter().filter(|link| link.may_pay());
        amounts.extend(links.map(|link| link.amount));
        amounts
    }

    /// The same without links, because a gateway does not know which payment a link refunds.
    fn refunded(&self) -> Vec<u64> {
        let void = self.void.map(|status| (status, self.amount));
        let refunds = self.refunds.iter().map(|refund| (refund.status, refund.amount));
        refunds
            .chain(void)
            .filter(|(status, _)| status.failure_code().is_none())
            .map(|(_, amount)| amount)
            .collect()
    }

    pub(super) fn refundable(&self) -> u64 {
        self.amount - self.refunded().iter().sum::<u64>()
    }

    pub(super) fn has_refund(&self, key: &str) -> bool {
        self.refunds.iter().any(|refund| refund.key == key)
    }

    /// Returns the state that a look-up shows, or `None` if the look-up fails.
    pub(super) fn look_up(&mut self) -> Option<&Self> {
        self.look_ups += 1;
        if self.fails_look_ups {
            return None;
        }
        Some(self.held.as_deref().unwrap_or(&*self))
    }

    /// Gives a request to pay its fate. `decide` applies the gateway's rules.
    pub(super) fn receive(
        &mut self,
        key: &str,
        error: fn(u16, &str) -> Response,
        decide: impl FnOnce(&mut Self, Status) -> Response,
    ) -> Option<Response> {
        self.requests.push((key.to_owned(), Instant::now()));
        match self.fates.pop_front().unwrap_or(self.usual_fate) {
            Fate::Answered(status) => Some(decide(self, status)),
            Fate::Unanswered(status) => {
                decide(self, status);
                None
            }
            Fate::Crashed(status) => {
                decide(self, status);
                Some(error(500, "500"))
            }
            Fate::Lost => None,
            Fate::Error(status, code) => Some(error(status, code)),
        }
    }
}
