//! The subject of a request: its portal, order and payment, for log lines, spans and metrics.
//!
//! Each layer learns a part of it, and adds that part to the request's [`Notes`]. A subject holds
//! only validated ids, so all of it can be logged. Of an account, it holds only a digest.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, LazyLock};

use hyper::header::HeaderValue;
use parking_lot::{Mutex, MutexGuard};
use stampede_base::trace::{self, Spans};
use stampede_domain::portal::PortalName;
use stampede_domain::{Caller, Command, Gateway, OrderId, PaymentId, PaymentName, Role};

/// Stands for an account id within this process. Its key is random, so that no caller can make two
/// accounts collide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct AccountDigest(u64);

impl AccountDigest {
    #[must_use]
    pub fn of(account: &str) -> Self {
        static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
        Self(KEY.hash_one(account))
    }
}

#[derive(Debug, Clone, Default)]
pub struct Subject {
    /// The role in the caller's credentials, even if they are revoked or expired.
    pub role: Option<Role>,
    pub portal: Option<PortalName>,
    pub is_drill: bool,

    pub order: Option<OrderId>,
    pub payment: Option<PaymentName>,
    pub account: Option<AccountDigest>,
    /// The ids were read before the request was authenticated and admitted, so anyone may have
    /// chosen them.
    pub is_unverified: bool,

    /// The ledger had executed the command before.
    pub is_replayed: bool,
    /// Why the request failed or a refund fell due, if the response's status does not say so.
    pub reason: Option<&'static str>,

    pub traceparent: Option<HeaderValue>,
    pub spans: Spans,
}

impl Subject {
    pub(crate) fn set_caller(&mut self, caller: &Caller) {
        self.role = Some(caller.role);
        match caller.role {
            Role::Portal => {
                self.portal = PortalName::new(caller.name()).ok();
                self.is_drill = false;
            }
            Role::Drill => self.is_drill = true,
            _ => {}
        }
    }

    /// Sets the order, if `text` is a valid id.
    pub fn set_order(&mut self, text: &str) {
        self.order = OrderId::parse(text).ok();
    }

    /// Sets the payment, if its name is valid.
    pub fn set_payment(&mut self, gateway: &str, payment_id: &str) {
        let gateway = Gateway::new(gateway).ok();
        let payment_id = PaymentId::new(payment_id).ok();
        let name = gateway.zip(payment_id);
        self.payment = name.map(|(gateway, payment_id)| PaymentName { gateway, payment_id });
    }

    /// A missing account is not one buyer's: a portal's bug may leave it out of every order.
    pub fn set_account(&mut self, text: &str) {
        self.account = (!text.is_empty()).then(|| AccountDigest::of(text));
    }

    pub fn set_command(&mut self, command: &Command) {
        let description = command.action.describe();
        self.order = description.order;
        self.payment = description.payment.cloned();
        self.account = description.account.map(|account| AccountDigest::of(account.as_str()));
    }

    /// Returns the payment, unless a caller may have put its API key in place of the id.
    pub(crate) fn loggable_payment(&self) -> Option<String> {
        self.payment.as_ref().map(ToString::to_string).filter(|name| !may_hold_key(name))
    }

    pub fn trace_id(&self) -> Option<String> {
        self.spans.trace_id().or_else(|| trace::id_in(self.traceparent.as_ref()?.as_bytes()))
    }
}

pub(crate) fn may_hold_key(text: &str) -> bool {
    text.contains("stampede_")
}

/// Extension of a request, through which every layer shares its [`Subject`].
#[derive(Debug, Clone, Default)]
pub struct Notes(Arc<Mutex<Subject>>);

impl Notes {
    /// Returns a request's notes. If it has none, returns notes that nothing reads.
    #[must_use]
    pub fn of(extensions: &tonic::Extensions) -> Self {
        extensions.get().cloned().unwrap_or_default()
    }

    pub fn subject(&self) -> MutexGuard<'_, Subject> {
        self.0.lock()
    }
}
