//! The two ways in which a portal gets its events: a feed that it reads from a cursor, and webhooks
//! to an endpoint that the operator sets.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, ensure};
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use stampede_chaos_history::wire::portals::{PortalFeedPage, Progress, Secret, Seen, portal_name};
use stampede_chaos_proto::admin::change_endpoint_request::Change;
use stampede_chaos_proto::admin::endpoint_service_client::EndpointServiceClient;
use stampede_chaos_proto::admin::{
    ChangeEndpointRequest, EndpointState, EndpointTarget, FailureAction, GetEndpointSecretRequest,
    ListDeliveryFailuresRequest, ListEndpointsRequest, WebhookEndpoint,
};
use stampede_chaos_proto::v1::ListEventsRequest;
use stampede_chaos_proto::v1::event_service_client::EventServiceClient;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::{Instant, sleep, sleep_until};

use super::PortalTraffic;
use super::receiver::{DEAD, Receiver, chosen_types};
use crate::limits;

/// One portal's position in its feed.
pub(super) struct Feed {
    index: u32,
    portal: String,
    pub(super) cursor: Mutex<String>,
    /// The log index of the latest event that the portal's endpoint must receive.
    pub(super) latest: AtomicU64,
}

impl Feed {
    pub(super) fn new(index: u32) -> Self {
        Self {
            index,
            portal: portal_name(index),
            cursor: Mutex::default(),
            latest: AtomicU64::new(0),
        }
    }
}

/// Sends a request to the endpoint service until it is served.
macro_rules! call {
    ($traffic:expr, $method:ident, $request:expr) => {{
        let request = $request;
        let call = |node| {
            let request = request.clone();
            async move { EndpointServiceClient::new(node).$method(request).await }
        };
        $traffic.until_served(call).await
    }};
}

impl PortalTraffic {
    pub(super) async fn set_endpoints(self: &Arc<Self>) -> anyhow::Result<()> {
        for feed in &self.feeds {
            let url = Receiver::start(self, feed.index).await?;
            let allowed_networks = vec![std::net::Ipv4Addr::LOCALHOST.to_string()];
            let event_types = chosen_types(self.terms.webhooks, feed.index);
            let target =
                EndpointTarget { url, allowed_networks, event_types, ..EndpointTarget::default() };
            self.make_secret(feed, Change::Set(target), 0).await?;
        }
        Ok(())
    }

    /// Reads every feed until `end`, and rotates the first portal's secret at `rotate_at`.
    pub(super) async fn follow_events(
        &self,
        rotate_at: Instant,
        end: Instant,
    ) -> anyhow::Result<()> {
        let Some(first) = self.feeds.first() else { return Ok(()) };
        let rotate = async {
            sleep_until(rotate_at).await;
            let overlap_ms = limits::SECRET_OVERLAP_MS;
            self.make_secret(first, Change::RotateSecretOverlapMs(overlap_ms.into()), overlap_ms)
                .await?;
            self.changes_made.add_permits(1);
            anyhow::Ok(())
        };
        let follow = self.feeds.iter().map(|feed| async move {
            while Instant::now() < end {
                self.read_page(feed, limits::FEED_WAIT_MS).await?;
            }
            anyhow::Ok(())
        });
        tokio::try_join!(rotate, try_join_all(follow)).map(drop)
    }

    /// Heals the endpoints, reads the feeds to their ends, and waits for every webhook. It then
    /// disables the endpoints, so that the log stops growing, and records each endpoint's progress.
    pub(super) async fn finish_events(&self, log_index: u64) -> anyhow::Result<()> {
        if self.feeds.is_empty() {
            return Ok(());
        }
        self.is_healed.store(true, Ordering::Relaxed);
        for feed in &self.feeds {
            while self.read_page(feed, 0).await? {}
        }
        self.record(Seen::FeedsReadThrough(log_index));
        // Disabling and enabling the dead endpoint resets the leader's backoff, and cancels the
        // attempts that still hang.
        for state in [EndpointState::Disabled, EndpointState::Active] {
            self.change(&self.feeds[DEAD as usize], Change::State(state.into())).await?;
        }
        let delivered = try_join_all(self.feeds.iter().map(|feed| self.wait_delivered(feed))).await;
        for feed in &self.feeds {
            self.change(feed, Change::State(EndpointState::Disabled.into())).await?;
            // Read the endpoint's cursor first, and its failures second. A failed event is listed
            // before the cursor moves past it, so every failure behind this cursor is in the list.
            let next_log_index = self.endpoint(feed).await?.next_log_index;
            let portal = feed.portal.clone();
            let listed = call!(
                self,
                list_delivery_failures,
                ListDeliveryFailuresRequest { portal: portal.clone() }
            )?;
            // A failure with `further_events` stands for later events that it does not name. No
            // later event is then known to be delivered, so progress counts only up to the first
            // such failure.
            let ranges = listed.failures.iter().filter(|failure| failure.further_events > 0);
            let starts = ranges.filter_map(|failure| failure.event.as_ref()?.position);
            let next_log_index = starts.map(|start| start.log_index).fold(next_log_index, u64::min);
            let failures =
                listed.failures.into_iter().filter_map(|failure| Some(failure.event?.id)).collect();
            let event_types = chosen_types(self.terms.webhooks, feed.index);
            self.record(Seen::Progress(Progress { portal, next_log_index, failures, event_types }));
        }
        delivered.map(drop)
    }

    /// Reads the next page of the feed. Returns whether another page is available now.
    async fn read_page(&self, feed: &Feed, wait_ms: u32) -> anyhow::Result<bool> {
        let cursor = feed.cursor.lock().clone();
        let call = |node| {
            let cursor = cursor.clone();
            let page_size = limits::FEED_PAGE_EVENTS;
            let request =
                ListEventsRequest { cursor, page_size, wait_ms, ..ListEventsRequest::default() };
            async move { EventServiceClient::new(node).list_events(request).await }
        };
        let nodes = self.workload.client.channels_of(&feed.portal);
        let page = match self.until_answered(&nodes, call).await? {
            Ok(page) => page,
            Err(refusal) => return self.resume_feed(feed, &refusal).map(|()| true),
        };
        ensure!(
            !page.has_more || page.next_cursor != cursor,
            "the feed of {} does not advance",
            feed.portal
        );
        *feed.cursor.lock() = page.next_cursor;
        let types = chosen_types(self.terms.webhooks, feed.index);
        let last =
            page.events.iter().rfind(|event| types.is_empty() || types.contains(&event.r#type));
        if let Some(last) = last {
            feed.latest.fetch_max(last.position.unwrap_or_default().log_index, Ordering::Relaxed);
        }
        if !page.events.is_empty() {
            self.record(Seen::Page(PortalFeedPage {
                portal: feed.portal.clone(),
                events: page.events,
            }));
        }
        Ok(page.has_more)
    }

    /// Waits until the endpoint has received all its events. The leader's own retries of a listed
    /// failure take hours, so the operator asks for a retry. The operator asks only once, because
    /// each change of an endpoint discards the progress that is not yet recorded.
    async fn wait_delivered(&self, feed: &Feed) -> anyhow::Result<()> {
        let end = Deadline::after(limits::DELIVERY_DEADLINE);
        let mut has_retried = false;
        loop {
            let WebhookEndpoint { next_log_index, failures, problem, .. } =
                self.endpoint(feed).await?;
            if next_log_index > feed.latest.load(Ordering::Relaxed) && failures == 0 {
                return Ok(());
            }
            ensure!(
                !end.has_passed(),
                "the endpoint of {} is still at log index {next_log_index}, with {failures} \
                 failures: {problem}",
                feed.portal
            );
            if failures > 0 && !has_retried {
                self.change(feed, Change::Failures(FailureAction::Retry.into())).await?;
                has_retried = true;
            }
            sleep(limits::DELIVERY_POLL_INTERVAL).await;
        }
    }

    /// Makes a change that gives the endpoint a new secret, and records the secret as evidence.
    async fn make_secret(
        &self,
        feed: &Feed,
        change: Change,
        overlap_ms: u32,
    ) -> anyhow::Result<()> {
        let log_index = self.change(feed, change).await?;
        let portal = feed.portal.clone();
        let secret =
            call!(self, get_endpoint_secret, GetEndpointSecretRequest { portal: portal.clone() })?
                .secret;
        self.record(Seen::Secret(Secret {
            portal,
            secret,
            log_index,
            overlap_ms: overlap_ms.into(),
        }));
        Ok(())
    }

    /// Returns the log index of the change.
    pub(super) async fn change(&self, feed: &Feed, change: Change) -> anyhow::Result<u64> {
        let portal = feed.portal.clone();
        let version = self.endpoint(feed).await?.version + 1;
        let changed = call!(
            self,
            change_endpoint,
            ChangeEndpointRequest { portal, version, change: Some(change), share_accounts: false }
        )?;
        Ok(changed
            .receipt
            .and_then(|receipt| receipt.position)
            .context("the response has no commit info")?
            .log_index)
    }

    async fn endpoint(&self, feed: &Feed) -> anyhow::Result<WebhookEndpoint> {
        let mut listed =
            call!(self, list_endpoints, ListEndpointsRequest { portal: feed.portal.clone() })?;
        listed
            .endpoints
            .pop()
            .with_context(|| format!("{} is missing from the list of endpoints", feed.portal))
    }
}
