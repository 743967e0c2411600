//! The portal, which asks for payout links at the addresses that buyers type.
//!
//! The portal's calls are not in the history. They cause the leader to commit refund steps, which
//! V30 compares with the provider's books. Each acknowledged correction of an address is entered in
//! those books too.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use stampede_chaos_client::{Channel, NodeAddress, Renewing, channel};
use stampede_chaos_history::ProviderStep;
use stampede_chaos_network::Role;
use stampede_chaos_proto::admin::ListRefundsRequest;
use stampede_chaos_proto::admin::refund_service_client::RefundServiceClient;
use stampede_chaos_proto::v1::payout_link_service_client::PayoutLinkServiceClient;
use stampede_chaos_proto::v1::{Refund, RefundPayer, RefundState, RequestPayoutLinkRequest};
use stampede_chaos_scenario::Mishap;
use tokio::time::{sleep, timeout};

use super::RefundProvider;
use super::accounts::{AddressEntry, SharedAccount, Transfer};
use crate::limits;
use crate::refundable::BANK;

type Clients = (RefundServiceClient<Channel>, PayoutLinkServiceClient<Channel>);

pub(super) struct Portal {
    nodes: Vec<Renewing<Clients>>,
    calls: AtomicUsize,
    /// A corrected address has made a node void a link.
    pub(super) has_voided_link: AtomicBool,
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
            has_voided_link: AtomicBool::new(false),
        }
    }

    fn next_node(&self) -> Clients {
        self.nodes[self.calls.fetch_add(1, Ordering::Relaxed) % self.nodes.len()].get()
    }

    /// The unpaid refunds except the bank's, or `None` if a call fails.
    pub(super) async fn unpaid(&self) -> Option<Vec<Refund>> {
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
            refunds.extend(page.refunds.into_iter().filter(|refund| !is_at_bank(refund)));
            page_token = page.next_page_token;
            if page_token.is_empty() {
                return Some(refunds);
            }
        }
    }

    /// Whether every unpaid refund is left to a clerk. V30 checks that this was justified.
    pub(super) async fn shows_all_paid(&self) -> bool {
        self.unpaid()
            .await
            .is_some_and(|unpaid| unpaid.iter().all(|refund| refund.payer() == RefundPayer::Clerk))
    }

    /// Returns whether a node acknowledged the request.
    async fn request_link(&self, account: &SharedAccount, email: String) -> bool {
        let payment = account.lock().charge.payment.clone();
        let gateway = payment.gateway.to_string();
        let payment_id = payment.payment_id.to_string();
        let request = RequestPayoutLinkRequest { gateway, payment_id, email };
        let (_, mut links) = self.next_node();
        let result = timeout(limits::SERVER_DEADLINE, links.request_payout_link(request)).await;
        let Ok(Ok(response)) = result else { return false };
        if let Some(attempt) = response.into_inner().refund.and_then(|refund| refund.attempt) {
            account.lock().note_link_in_ledger(&attempt.reference);
        }
        true
    }
}

fn is_at_bank(refund: &Refund) -> bool {
    refund.payment.as_ref().is_some_and(|payment| payment.gateway == BANK)
}

/// Whether the portal should request a link for this refund. The portal also repeats a request that
/// Xendit has not answered, because the nodes do not keep the buyer's address.
fn wants_link(refund: &Refund) -> bool {
    let is_unanswered = refund
        .attempt
        .as_ref()
        .is_some_and(|it| it.link > 0 && it.state == "open" && it.reference.is_empty());
    refund.state() == RefundState::NeedsDestination || is_unanswered
}

impl RefundProvider {
    /// Each round ends before the next begins, so a buyer has one call at a time. A failed call
    /// needs no handling, because the next list still has its refund.
    pub(super) async fn run_portal(self: Arc<Self>) {
        loop {
            sleep(limits::REFUND_INTERVAL).await;
            let Some(unpaid) = self.portal.unpaid().await else { continue };
            self.lift_cap_if_reached(&unpaid).await;
            futures_util::stream::iter(unpaid)
                .for_each_concurrent(limits::LINK_REQUESTS_IN_FLIGHT_MAX, |refund| {
                    self.serve_buyer(refund)
                })
                .await;
        }
    }

    pub(super) fn account_of(&self, refund: &Refund) -> Option<SharedAccount> {
        self.accounts().find(&refund.payment.as_ref()?.payment_id)
    }

    async fn serve_buyer(&self, refund: Refund) {
        let Some(account) = self.account_of(&refund) else { return };
        let entry = account.lock().address_entry;
        if let AddressEntry::Mistyped(corrected_from) = entry {
            if Instant::now() >= corrected_from {
                self.correct_address(&account).await;
            }
            return;
        }
        if !wants_link(&refund) {
            return;
        }
        if entry == AddressEntry::NotAsked && self.draw_typo(&account) {
            self.mistype_address(&account).await;
            return;
        }
        account.lock().address_entry = AddressEntry::Right;
        let address = account.lock().buyer_address();
        self.portal.request_link(&account, address).await;
    }

    fn draw_typo(&self, shared: &SharedAccount) -> bool {
        let mut account = shared.lock();
        let mut random = account.next_random(self.seed);
        self.befalls(&account, Mishap::MistypedAddress, &mut random)
    }

    async fn mistype_address(&self, shared: &SharedAccount) {
        let address = shared.lock().mistyped_address();
        self.portal.request_link(shared, address).await;
        let mut account = shared.lock();
        // If no link exists yet, the request with the mistyped address may still be queued in a
        // node. If the node served it after the correction, the wrong address would win. So the
        // correction waits until that request's deadline has passed.
        let has_taken_effect = account.transfers.iter().any(Transfer::is_link);
        let lifetime = self.workload.retry_budget.attempt_lifetime;
        let pause = if has_taken_effect { Duration::ZERO } else { lifetime };
        account.address_entry = AddressEntry::Mistyped(Instant::now() + pause);
    }

    async fn correct_address(&self, shared: &SharedAccount) {
        let address = shared.lock().buyer_address();
        if self.portal.request_link(shared, address.clone()).await {
            let mut account = shared.lock();
            account.address_entry = AddressEntry::Right;
            self.book(&account, 0, ProviderStep::AddressCorrected { address: address.into() });
        }
    }
}
