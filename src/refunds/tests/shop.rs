//! Fixture: the real engine and its clients, between an in-memory node and the gateways' model.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use stampede_api::handler::Handler;
use stampede_consensus::Consistency;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::refund::status::{Payer, RefundStatus};
use stampede_domain::serial_code::SerialKey;
use stampede_domain::serial_keys::KeyRing;
use stampede_domain::series::SeriesTerms;
use stampede_domain::{
    AccountId, Action, Command, OrderId, Outcome, PaymentDetails, PaymentName, PaymentReport,
    Quantity, Rupiah, SeriesCode, StampNumber,
};
use stampede_gateways::{Secret, Secrets};
use stampede_net::errors::Reason;
use stampede_net::security::Rights;

use super::gateways::{Gateways, PAYMENT_ID};
use super::node::{MemoryNode, State};
use crate::progress::Progress;
use crate::records::Records;
use crate::statement::stub::{AMOUNT, ORDER, listen, payment};
use crate::{Apis, Refunder, Settings};

pub(super) const EMAIL: &str = "buyer@example.com";
pub(super) const OTHER_EMAIL: &str = "other@example.com";
/// The simulated length of a round, which exceeds the default timeouts and the status lag.
pub(super) const ROUND_MS: u64 = 15 * 60 * 1_000;

pub(super) struct Shop {
    pub(super) refunder: Arc<Refunder<MemoryNode>>,
    gateways: Arc<Mutex<Gateways>>,
    pub(super) payment: PaymentName,
    progress: Progress,
}

impl Shop {
    pub(super) async fn start() -> Self {
        let gateways = Arc::new(Mutex::new(Gateways::default()));
        let server = gateways.clone();
        let endpoint = listen(move |call, body| server.lock().unwrap().respond(call, &body)).await;
        let secrets = Secrets { midtrans: vec![Secret::new("key")], xendit: Vec::new() };
        let apis = Apis {
            midtrans: Some((endpoint.clone(), Arc::new(ArcSwap::from_pointee(secrets)))),
            xendit: Some((endpoint, Arc::new(ArcSwapOption::from_pointee(Secret::new("key"))))),
        };

        let node = MemoryNode(Arc::new(Mutex::new(State::new())));
        let keys = KeyRing::new(SerialKey::from_bytes([7; 32]));
        let handler = Handler::start(node, keys, Arc::new(|_| ())).unwrap();
        Self {
            refunder: Refunder::new(handler, apis, Settings::default(), Arc::default()),
            gateways,
            payment: payment("xendit", &[PAYMENT_ID]).name,
            progress: Progress::default(),
        }
    }

    /// Starts afresh with one payment, which is due in full because it is not its order's price.
    pub(super) fn owe(&mut self, gateway: &str, method: PaymentMethod) {
        self.sell(1, gateway, method);
    }

    /// Starts afresh with one order and its payment, which is the price of two stamps.
    pub(super) fn sell(&mut self, stamps: u32, gateway: &str, method: PaymentMethod) {
        *self.state() = State::new();
        *self.gateways() = Gateways::default();
        self.payment = payment(gateway, &[PAYMENT_ID]).name;
        self.progress = Progress::default();

        let series = SeriesCode::new("AAA").unwrap();
        let first = StampNumber::new(1).unwrap();
        let key_check = self.refunder.handler.key_check();
        let terms = SeriesTerms::new(series, first, 10, 10_000, 60_000, key_check).unwrap();
        self.apply(&Command::new(Action::OpenSeries(terms)));

        let policy = RefundPolicy {
            version: 1,
            midtrans: true,
            xendit: true,
            payout_links: true,
            daily_cap: Rupiah::from_idr(1_000_000),
            ..RefundPolicy::default()
        };
        self.apply(&Action::SetRefundPolicy(policy).into());

        let order = OrderId::parse(ORDER).unwrap();
        let account = AccountId::new("shop.buyer").unwrap();
        let quantity = Quantity::new(stamps).unwrap();
        self.apply(&Command::new(Action::PlaceOrder { order, account, series, quantity }));

        let payment = self.payment.clone();
        let details = PaymentDetails { method: Some(method), ..PaymentDetails::default() };
        self.apply(&Command::from(PaymentReport { name: payment, order, amount: AMOUNT, details }));
    }

    pub(super) fn apply(&self, command: &Command) {
        let outcome = self.state().apply(command).outcome;
        assert!(!matches!(outcome, Outcome::Refused(_)), "{command:?}: {outcome:?}");
    }

    /// Lets time pass. Then the leader examines the refund, and the portal acts if it has to.
    pub(super) async fn round(&mut self) {
        self.state().now.0 += ROUND_MS;
        self.progress.age(Duration::from_millis(ROUND_MS));

        if let Some(source) = self.records().await.gateway_to_ask() {
            self.refunder.examine(source, &self.payment, &mut self.progress).await;
        }
        if self.status().await.payer == Payer::Portal {
            self.request_link(EMAIL).await;
        }
    }

    /// Returns the reason of the error, if there is one.
    pub(super) async fn request_link(&self, email: &str) -> Option<Reason> {
        let result = self.refunder.request_link(&self.payment, email, &Rights::default()).await;
        result.err().map(|failure| failure.reason)
    }

    /// Returns the status that the lists and the metrics show.
    pub(super) async fn status(&self) -> RefundStatus {
        let records = self.records().await;
        records.status()
    }

    pub(super) fn gateways(&self) -> MutexGuard<'_, Gateways> {
        self.gateways.lock().unwrap()
    }

    pub(super) async fn records(&self) -> Records {
        self.refunder.records(&self.payment, Consistency::Stale).await.unwrap().unwrap()
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.refunder.handler.node().0.lock().unwrap()
    }
}
