//! Delivery task of one version of one endpoint: reads the feed, sends, and records its progress.

use std::sync::Arc;

use stampede_api::events::{EventPage, PortalEvent, Reader};
use stampede_api::handler::read_pool::Lane;
use stampede_api::ledger_node::LedgerNode as _;
use stampede_base::clock;
use stampede_base::planted::PortalBug;
use stampede_consensus::Consistency;
use stampede_consensus::health::fitness::Route;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_domain::portal::{
    DeliveryProblem, DeliveryProgress, DeliveryReport, Endpoint, EndpointState, EndpointTarget,
    FeedPosition, PortalCommand, PortalName,
};
use stampede_domain::{LedgerView as _, Outcome};
use stampede_net::errors::Failure;
use stampede_storage::{LedgerStore as _, RocksView, StorageError};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::Deliveries;
use super::outbox::{Deliverable, Outbox};
use super::sender::{Failed, Sender};
use crate::limits;

enum Attempt {
    /// The event's id, and the result of sending the event.
    Sent(String, Result<(), Failed>),
    /// The event is no longer for this endpoint: an admin changed the endpoint's accounts or event
    /// types after the event first failed.
    NoLongerWanted,
    NotRead,
}

struct Worker {
    node: Deliveries,
    /// The endpoint as the ledger last recorded it.
    endpoint: Endpoint,
    target: Arc<EndpointTarget>,
    sender: Arc<Result<Sender, String>>,
    outbox: Outbox<Arc<PortalEvent>>,
    /// The value of `outbox.delivered` when progress was last recorded in the ledger.
    recorded_deliveries: u64,
    /// The end of the log when the worker started, or a page of the feed last stopped short of it.
    catch_up_index: u64,
    last_cause: String,
    /// The monotonic time and the Unix time in milliseconds at which the worker started. `now` adds
    /// the elapsed time to the Unix time, so the outbox's clock never jumps.
    started: (Instant, u64),
}

/// Delivers events until this version of the endpoint is no longer active, or until the ledger
/// cannot be read.
pub(super) async fn run(node: Deliveries, portal: PortalName, version: u32) {
    let Some(endpoint) = node.active_endpoint(portal, version).await else { return };
    let mut worker = Worker {
        sender: Arc::new(Sender::new(&endpoint, node.handler.keys())),
        target: Arc::new(endpoint.target.clone()),
        outbox: Outbox::new(&endpoint.progress),
        recorded_deliveries: 0,
        catch_up_index: node.handler.node().applied_index().unwrap_or(0),
        last_cause: String::new(),
        started: (Instant::now(), clock::unix_ms()),
        node,
        endpoint,
    };
    worker.run().await;
}

fn account_prefix(target: &EndpointTarget) -> &str {
    if PortalBug::DeliverToEveryPortal.is_active() { "" } else { &target.account_prefix }
}

fn is_for(target: &EndpointTarget, event: &PortalEvent) -> bool {
    let prefix = account_prefix(target);
    let is_own = event.account.as_ref().is_some_and(|account| account.as_str().starts_with(prefix));
    event.is_for_all() || (is_own && target.wants(&event.message.r#type))
}

impl Deliverable for Arc<PortalEvent> {
    fn event_type(&self) -> &str {
        &self.message.r#type
    }
}

impl Deliveries {
    /// Returns the portal's endpoint if this version is still active. The read is linearizable,
    /// because a new leader may not have applied the endpoint's removal yet.
    async fn active_endpoint(&self, portal: PortalName, version: u32) -> Option<Endpoint> {
        let look_up = move |view: &RocksView| view.get::<Endpoint>(&portal);
        let (_, endpoint) = self
            .handler
            .read(Consistency::Linearizable, CALL_DEADLINE_DEFAULT, look_up)
            .await
            .ok()?;
        endpoint.filter(|endpoint| {
            (endpoint.version, endpoint.state) == (version, EndpointState::Active)
        })
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Reader) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let reader = Reader {
            feed: Arc::clone(&self.feed),
            view: self.handler.node().ledger().view(),
            drill: None,
        };
        self.handler
            .look_up_in(Lane::Deliveries, Instant::now() + CALL_DEADLINE_DEFAULT, move || {
                read(&reader)
            })
            .await
    }
}

impl Worker {
    fn now(&self) -> u64 {
        let (started, started_unix_ms) = self.started;
        let elapsed_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
        started_unix_ms.saturating_add(elapsed_ms)
    }

    async fn run(&mut self) {
        let mut attempts = JoinSet::new();
        let mut is_behind = self.fill().await;
        let [mut polls, mut records] =
            [stampede_api::limits::EVENT_POLL_INTERVAL, limits::DELIVERY_RECORD_INTERVAL].map(
                |period| {
                    let mut ticks = interval(period);
                    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
                    ticks
                },
            );
        loop {
            let now = self.now();
            while let Some((position, event)) = self.outbox.start(now) {
                attempts.spawn(self.attempt(position, event));
            }
            let wants_page = is_behind && self.outbox.room() >= limits::DELIVERIES_PENDING_MAX / 2;
            tokio::select! {
                () = std::future::ready(()), if wants_page => is_behind = self.fill().await,
                _ = polls.tick() => {
                    is_behind = self.fill().await;
                    self.fill_overflow().await;
                    self.find_probe().await;
                    // Restart the interval, so that slow reads of old events leave time for
                    // deliveries.
                    polls.reset();
                }
                _ = records.tick() => if !self.record().await {
                    return;
                },
                Some(ended) = attempts.join_next() => match ended {
                    Ok((position, attempt)) => self.finish(position, attempt),
                    // The attempt panicked, which is already logged. This worker ends, and its
                    // replacement sends the event again.
                    Err(_) => return,
                },
            }
        }
    }

    /// Reads a page of the feed into the outbox. Returns whether the feed has more.
    async fn fill(&mut self) -> bool {
        let from = self.outbox.unread;
        let room = self.outbox.room();
        let has_unread = self.node.handler.node().applied_index() >= Some(from.log_index);
        if !has_unread || room == 0 {
            return has_unread;
        }
        let Some(page) = self.page(from, room, |_| true).await else { return false };
        self.outbox.add(page.events, page.next);
        if page.has_more {
            self.catch_up_index = self.node.handler.node().applied_index().unwrap_or(0);
        }
        page.has_more
    }

    /// Reads the events of the overflow that are due for a retry.
    async fn fill_overflow(&mut self) {
        let now = self.now();
        for (event_type, from) in self.outbox.advance_overflow(now) {
            let only_type = event_type.clone();
            let has_type = move |found: &str| found == only_type;
            if let Some(page) = self.page(from, limits::OVERFLOW_PAGE_EVENTS, has_type).await {
                self.outbox.fill_overflow(&event_type, page.events, page.next);
            }
        }
    }

    /// Looks beyond a full outbox for an event of a type that the endpoint may take.
    async fn find_probe(&mut self) {
        let Some((waiting, from)) = self.outbox.probe_search() else { return };
        let is_other = move |found: &str| !waiting.contains(found);
        if let Some(page) = self.page(from, 1, is_other).await {
            self.outbox.add_probe(page.events, page.next);
        }
    }

    async fn page(
        &self,
        from: FeedPosition,
        size: usize,
        has_type: impl Fn(&str) -> bool + Send + 'static,
    ) -> Option<EventPage> {
        let target = Arc::clone(&self.target);
        let portal = self.endpoint.portal;
        let version = self.endpoint.version;
        let page = self.node.read(move |reader| {
            // If the endpoint has changed, later events must not be sent with its old URL or
            // secret.
            let is_current = reader
                .view
                .get::<Endpoint>(&portal)?
                .is_some_and(|endpoint| endpoint.version == version);
            let is_wanted =
                |event: &PortalEvent| has_type(&event.message.r#type) && is_for(&target, event);
            is_current
                .then(|| reader.page(from, size, account_prefix(&target), is_wanted))
                .transpose()
        });
        // If the read was shed or failed, the next poll tries again.
        page.await.ok().flatten()
    }

    fn attempt(
        &self,
        position: FeedPosition,
        event: Option<Arc<PortalEvent>>,
    ) -> impl Future<Output = (FeedPosition, Attempt)> + use<> {
        let node = self.node.clone();
        let sender = Arc::clone(&self.sender);
        let target = Arc::clone(&self.target);
        async move {
            let event = match event {
                Some(event) => event,
                None => match node.read(move |reader| reader.event_at(position)).await {
                    Ok(Some(event)) if is_for(&target, &event) => event,
                    Ok(_) => return (position, Attempt::NoLongerWanted),
                    Err(_) => return (position, Attempt::NotRead),
                },
            };
            let result = match &*sender {
                Ok(sender) => sender.send(&event.message).await,
                Err(cause) => Err(Failed::new(DeliveryProblem::NotConfigured, cause.clone())),
            };
            (position, Attempt::Sent(event.message.id.clone(), result))
        }
    }

    fn finish(&mut self, position: FeedPosition, attempt: Attempt) {
        let portal = self.endpoint.portal;
        let now = self.now();
        let (event_id, result) = match attempt {
            Attempt::Sent(event_id, result) => (event_id, result),
            Attempt::NoLongerWanted => return self.outbox.forget(position),
            Attempt::NotRead => return self.outbox.postpone(position, now),
        };
        self.node.metrics.update(portal, |stats| {
            stats.count(result.as_ref().err().map(|failed| failed.problem))
        });
        let Err(Failed { problem, retry_after_ms, cause }) = result else {
            return self.outbox.succeed(position);
        };
        if matches!(problem, DeliveryProblem::Unreachable | DeliveryProblem::TimedOut) {
            let route = Route::Portal(portal.to_string());
            self.node.handler.node().health().fitness().suspect_route(route);
        }
        if self.outbox.fail(position, problem, retry_after_ms, now) {
            tracing::warn!(
                event = "portal_webhook_event_listed",
                %portal,
                event_id,
                %problem,
                cause,
                "the endpoint does not take an event, which is retried apart from the others"
            );
        }
        self.last_cause = cause;
    }

    /// Whether `progress` is worth a write to the ledger. A small move of the cursor without any
    /// delivery is not recorded. Recording it would add a log entry that moves the cursor again, so
    /// the writes would never end. The exception is a backlog, as in a replay: its progress is
    /// recorded, so that an admin sees it and a new leader does not start over.
    fn is_worth_recording(&self, progress: &DeliveryProgress) -> bool {
        let recorded = &self.endpoint.progress;
        let has_moved = progress.cursor != recorded.cursor;
        let has_delivered = self.outbox.delivered != self.recorded_deliveries;
        let was_behind = recorded.cursor.log_index <= self.catch_up_index;
        let is_far = progress.cursor.log_index.saturating_sub(recorded.cursor.log_index)
            >= limits::DELIVERY_CURSOR_ENTRIES_MAX;
        (has_moved && (has_delivered || was_behind))
            || is_far
            || progress.failures != recorded.failures
            || progress.overflow != recorded.overflow
            || progress.problem != recorded.problem
    }

    /// Records the progress, if there is any. Returns whether this worker goes on.
    async fn record(&mut self) -> bool {
        let progress = self.outbox.progress();
        let failed_events = progress.failed_events();
        let Endpoint { portal, version, revision, .. } = self.endpoint;
        let lag_ms = self.outbox.oldest().map_or(0, |event| {
            clock::unix_ms().saturating_sub(event.message.time_ms.unsigned_abs())
        });
        self.node.metrics.update(portal, |stats| stats.set_backlog(lag_ms, failed_events));
        if !self.is_worth_recording(&progress) {
            return true;
        }
        let failures = (progress.failures != self.endpoint.progress.failures)
            .then(|| progress.failures.clone());
        let report = DeliveryReport {
            cursor: progress.cursor,
            failures,
            overflow: progress.overflow.clone(),
            problem: progress.problem,
        };
        let command = PortalCommand::RecordDeliveries { portal, revision, report };
        if !matches!(
            self.node.handler.execute(command.into(), CALL_DEADLINE_DEFAULT).await,
            Ok((_, Outcome::PortalUpdated))
        ) {
            // The command may have taken effect despite the error, or an earlier leader's command
            // may have changed the revision. Read the endpoint again to find out.
            let Some(endpoint) = self.node.active_endpoint(portal, version).await else {
                return false;
            };
            self.endpoint = endpoint;
            return true;
        }
        if progress.problem != self.endpoint.progress.problem {
            self.log_change(progress.problem);
        }
        self.endpoint.revision = revision + 1;
        self.endpoint.progress = progress;
        self.recorded_deliveries = self.outbox.delivered;
        !self.outbox.is_gone()
    }

    fn log_change(&self, problem: Option<DeliveryProblem>) {
        let portal = self.endpoint.portal;
        let cause = &self.last_cause;
        match problem {
            Some(DeliveryProblem::GONE) => {
                tracing::warn!(event = "portal_webhook_gone", %portal, "the endpoint answered 410, and is disabled");
            }
            Some(problem) => {
                tracing::warn!(event = "portal_webhook_failing", %portal, %problem, cause, "the endpoint takes no events, which wait");
            }
            None => {
                tracing::info!(event = "portal_webhook_recovered", %portal, "the endpoint's events no longer wait")
            }
        }
    }
}
