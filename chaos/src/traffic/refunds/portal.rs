//! The portal, which asks for payout links, and the operator, who sets the refund policy.
//!
//! The portal's calls are not in the history. What they commit is the leader's own steps, which V30
//! compares with the provider's books.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::bail;
use futures_util::StreamExt;
use stampede_chaos_client::limits::{FORM_DEADLINE, STATUS_INTERVAL};
use stampede_chaos_client::{Channel, NodeAddress, Renewing, Transport, channel};
use stampede_chaos_history::{HistoryClosed, Outcome, Purpose, Request};
use stampede_chaos_network::Role;
use stampede_chaos_proto::admin::refund_service_client::RefundServiceClient;
use stampede_chaos_proto::admin::{ListRefundsRequest, RefundPolicy};
use stampede_chaos_proto::v1::payout_link_service_client::PayoutLinkServiceClient;
use stampede_chaos_proto::v1::{Refund, RefundPayer, RefundState, RequestPayoutLinkRequest};
use stampede_chaos_scenario::Mishap;
use tokio::time::{Instant, sleep, timeout};

use super::RefundProvider;
use crate::limits;
use crate::retry::RetryableCall;

type Clients = (RefundServiceClient<Channel>, PayoutLinkServiceClient<Channel>);

pub(super) struct Portal {
    nodes: Vec<Renewing<Clients>>,
    calls: AtomicUsize,
}

impl Portal {
    pub(super) fn new(nodes: &[NodeAddress]) -> Self {
        let connect = |NodeAddress { client, admin, door: dialer, .. }: &NodeAddress| {
            let links =
                PayoutLinkServiceClient::new(channel(client, &dialer.in_role(Role::Portal)));
            (RefundServiceClient::new(channel(admin, dialer)), links)
        };
        Self {
            nodes: nodes.iter().map(|address| Renewing::new(address, connect)).collect(),
            calls: AtomicUsize::new(0),
        }
    }

    fn next_node(&self) -> Clients {
        self.nodes[self.calls.fetch_add(1, Ordering::Relaxed) % self.nodes.len()].get()
    }

    /// The refunds that are not paid, or `None` if a call fails.
    async fn unpaid(&self) -> Option<Vec<Refund>> {
        let (mut lists, _) = self.next_node();
        let mut refunds = Vec::new();
        let mut page_token = String::new();
        loop {
            let request = ListRefundsRequest {
                page_size: limits::UNPAID_REFUNDS_PAGE,
                page_token,
                ..Default::default()
            };
            let page = timeout(limits::SERVER_DEADLINE, lists.list_refunds(request))
                .await
                .ok()?
                .ok()?
                .into_inner();
            refunds.extend(page.refunds);
            page_token = page.next_page_token;
            if page_token.is_empty() {
                return Some(refunds);
            }
        }
    }

    /// Whether only a clerk could pay more. The run has none, and V30 checks what is left to one.
    pub(super) async fn shows_all_paid(&self) -> bool {
        self.unpaid()
            .await
            .is_some_and(|unpaid| unpaid.iter().all(|refund| refund.payer() == RefundPayer::Clerk))
    }

    /// A failure needs no handling, because the next list shows that the link is still wanted.
    async fn request_link(&self, refund: Refund) {
        let Some(name) = refund.payment else { return };
        let email = format!("{}@buyer.example", name.payment_id);
        let request =
            RequestPayoutLinkRequest { gateway: name.gateway, payment_id: name.payment_id, email };
        drop(
            timeout(limits::SERVER_DEADLINE, self.next_node().1.request_payout_link(request)).await,
        );
    }
}

/// Only the portal has the buyer's address, so it repeats a request that Xendit has not answered.
fn wants_link(refund: &Refund) -> bool {
    let is_unanswered = refund
        .attempt
        .as_ref()
        .is_some_and(|it| it.link > 0 && it.state == "open" && it.reference.is_empty());
    refund.state() == RefundState::NeedsDestination || is_unanswered
}

impl RefundProvider {
    /// Retries, because a new cluster refuses the policy until it has raised its feature level.
    pub(super) async fn turn_refunds_on(&self) -> anyhow::Result<()> {
        let cap_idr = self.terms.daily_cap_idr.map_or(limits::LIFTED_CAP_IDR, i64::from);
        let deadline = Instant::now() + FORM_DEADLINE;
        loop {
            match self.set_policy(1, cap_idr).await? {
                Some(Outcome::Written(_)) => return Ok(()),
                other if Instant::now() >= deadline => {
                    bail!("the refund policy could not be set: {other:?}")
                }
                _ => sleep(STATUS_INTERVAL).await,
            }
        }
    }

    async fn set_policy(
        &self,
        version: u32,
        daily_cap_idr: i64,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let policy = RefundPolicy {
            version,
            midtrans: true,
            xendit: true,
            payout_links: true,
            daily_cap_idr,
            ..Default::default()
        };
        let session = self.market.provider.session();
        let intended_ns = self.market.client.recorder().now_ns();
        let request = Request::SetRefundPolicy(policy);
        let way = Transport::Unary { deadline_on_wire: false };
        self.market
            .until_known(RetryableCall {
                session,
                intended_ns,
                purpose: Purpose::Traffic,
                request,
                first_node: 0,
                way,
            })
            .await
    }

    pub(super) async fn run_portal(self: Arc<Self>) {
        loop {
            sleep(limits::REFUND_INTERVAL).await;
            let Some(unpaid) = self.portal.unpaid().await else { continue };
            let held = unpaid.iter().find(|refund| refund.obstacle == "daily_cap_reached");
            if let Some(account) =
                held.and_then(|refund| self.accounts().find(&refund.payment.as_ref()?.payment_id))
            {
                self.note(&account.lock(), Mishap::DailyCap);
                sleep(limits::CAP_LIFTED_AFTER).await;
                self.market.note_closed(self.set_policy(2, limits::LIFTED_CAP_IDR).await.map(drop));
            }
            futures_util::stream::iter(unpaid.into_iter().filter(wants_link))
                .for_each_concurrent(limits::LINK_REQUESTS_IN_FLIGHT_MAX, |refund| {
                    self.portal.request_link(refund)
                })
                .await;
        }
    }
}
