//! Notifications of transfers. A notification describes the transfer at the time of a change, and
//! is sent after a random delay. It goes to one node after another until it gets a 2xx.
//!
//! Xendit retries six times within a day (webhook-behavior). A drill cannot wait that long, so the
//! provider retries quickly and without a limit. The exception is a payout link after a restore:
//! the ledger may have lost the link's refund, and the nodes are then right to refuse the
//! notification.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::StatusCode;
use hyper::body::Bytes;
use hyper_util::client::legacy;
use hyper_util::rt::TokioExecutor;
use rand::RngExt;
use stampede_chaos_client::limits::{
    WEBHOOK_IDLE_TIMEOUT, WEBHOOK_RESPONSE_BYTES_MAX, WEBHOOK_TIMEOUT,
};
use stampede_chaos_client::{Gateway, NodeAddress, Renewing};
use stampede_chaos_history::{ProviderStep, Request};
use stampede_chaos_network::Connector;
use stampede_chaos_scenario::Mishap;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::accounts::{Account, SharedAccount, Stage};
use super::transfers::up_to;
use super::{RefundProvider, midtrans, xendit};
use crate::limits;

type HttpClient = legacy::Client<Connector, Full<Bytes>>;

/// The webhook address and the client of each node.
pub(super) struct Notifier {
    nodes: Vec<(String, Renewing<HttpClient>)>,
    slots: Semaphore,
}

#[derive(Clone)]
struct Notice {
    account: SharedAccount,
    /// The transfer's place in the account.
    index: usize,
    stage: Stage,
    is_of_link: bool,
    gateway: Gateway,
    body: Bytes,
    /// The payment that a node may record from this notification, if its ledger lacks the payment.
    report: Option<Request>,
}

impl Notifier {
    pub(super) fn new(nodes: &[NodeAddress]) -> Self {
        let connect = |address: &NodeAddress| {
            legacy::Client::builder(TokioExecutor::new())
                .pool_idle_timeout(WEBHOOK_IDLE_TIMEOUT)
                .build(Connector(address.door.for_webhooks()))
        };
        let nodes = nodes
            .iter()
            .map(|address| (address.webhook.clone(), Renewing::new(address, connect)))
            .collect();
        Self { nodes, slots: Semaphore::new(limits::REFUND_NOTICES_IN_FLIGHT_MAX) }
    }

    /// Posts the notification to the node that `turn` selects. Returns the response's status, if
    /// any.
    async fn post(&self, turn: usize, notice: &Notice, token: &str) -> Option<StatusCode> {
        let (address, client) = &self.nodes[turn % self.nodes.len()];
        let request =
            hyper::Request::post(format!("http://{address}/v1/webhooks/{}", notice.gateway.name()))
                .header("content-type", "application/json")
                .header("x-callback-token", token)
                .body(Full::new(notice.body.clone()))
                .expect("the tool creates valid addresses");
        let exchange = async {
            let (head, body) = client.get().request(request).await.ok()?.into_parts();
            Limited::new(body, WEBHOOK_RESPONSE_BYTES_MAX).collect().await.ok().map(|_| head.status)
        };
        let _slot = self.slots.acquire().await;
        timeout(WEBHOOK_TIMEOUT, exchange).await.ok().flatten()
    }
}

impl RefundProvider {
    /// Reports the present stage of the account's transfer at `index`.
    pub(super) fn notify(
        self: &Arc<Self>,
        shared: &SharedAccount,
        account: &mut Account,
        index: usize,
    ) {
        let mut random = account.next_random(self.seed);
        let transfer = &account.transfers[index];
        let charge = &account.charge;
        let is_from_midtrans = charge.is_of(Gateway::Midtrans) && !transfer.is_link();
        let gateway = if is_from_midtrans { Gateway::Midtrans } else { Gateway::Xendit };
        let body = match gateway {
            Gateway::Midtrans => midtrans::notification(account, &self.secrets.midtrans_server_key),
            Gateway::Xendit => xendit::notification(account, transfer),
        };
        // The ledger can lack a refunded payment only after a restore.
        let may_record_payment = is_from_midtrans && self.workload.records.is_some();
        let report = may_record_payment.then(|| charge.notice());
        let notice = Notice {
            account: shared.clone(),
            index,
            stage: transfer.stage,
            is_of_link: transfer.is_link(),
            gateway,
            body: body.to_string().into(),
            report,
        };
        let withheld =
            if transfer.quirks.is_stalled { transfer.quirks.lag } else { Duration::ZERO };
        let is_repeated = self.befalls(account, Mishap::RepeatedNotice, &mut random);
        let copies = if is_repeated { 2 } else { 1 };
        for _ in 0..copies {
            let delay = withheld + up_to(self.terms.notice_delay_max, &mut random);
            let first_node = random.random::<u8>().into();
            self.begin(Arc::clone(self).deliver(notice.clone(), delay, first_node));
        }
    }

    async fn deliver(self: Arc<Self>, notice: Notice, delay: Duration, first_node: usize) {
        sleep(delay).await;
        let workload = &self.workload;
        let mut pause = limits::REFUND_NOTICE_PAUSE_MIN;
        let mut recorded_by_node = None;
        let mut refusals = 0;
        for turn in first_node.. {
            if let Some(report) = &notice.report
                && workload.is_after_disaster()
                && recorded_by_node.is_none()
            {
                workload.left_unknown.lock().push(report.clone());
                recorded_by_node = workload
                    .client
                    .expect_indirect(workload.provider.session(), report.clone())
                    .ok();
            }
            let status =
                self.notifier.post(turn, &notice, &self.secrets.xendit_callback_token).await;
            if status.is_some_and(|status| status.is_success()) {
                break;
            }
            if status == Some(StatusCode::UNPROCESSABLE_ENTITY) {
                refusals += 1;
            }
            let may_lack_refund = notice.is_of_link && workload.is_after_disaster();
            if may_lack_refund && refusals > limits::LINK_NOTICE_RETRIES_MAX {
                return;
            }
            sleep(pause).await;
            pause = (pause * 2).min(limits::REFUND_NOTICE_PAUSE_MAX);
        }
        let mut account = notice.account.lock();
        let transfer = &mut account.transfers[notice.index];
        let is_overtaken = notice.stage < transfer.notified;
        let reference = transfer.reference.clone();
        transfer.notified = transfer.notified.max(notice.stage);
        self.book(&account, 0, ProviderStep::TransferNotified { reference });
        if is_overtaken {
            self.note(&account, Mishap::OvertakenNotice);
        }
    }
}
