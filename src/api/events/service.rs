//! `stampede.v1.EventService`: pages of the event feed, with long polling.
//!
//! While a call reads the ledger, it holds a permit of the client port's concurrency limiter. It
//! holds none while it waits for events. A separate limit bounds each caller's calls in flight.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stampede_base::clock;
use stampede_base::descriptors::Share;
use stampede_consensus::Consistency;
use stampede_domain::portal::FeedPosition;
use stampede_domain::{LedgerTime, Role};
use stampede_net::connection::protocols::http1_limits;
use stampede_net::errors::{Failure, Reason};
use stampede_net::methods::CallKind;
use stampede_net::security::Rights;
use stampede_net::{Call, deadline};
use stampede_proto::v1;
use stampede_proto::v1::event_service_server::EventService;
use stampede_storage::StorageError;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tonic::{Request, Response, Status};

use super::cursor::Cursor;
use super::{FIRST_INDEX, Feed, PortalEvent, Reader};
use crate::admission::sharer::Sharer;
use crate::handler::Handler;
use crate::handler::read_pool::Lane;
use crate::ledger_node::LedgerNode;
use crate::limits;
use crate::wire::validate;

pub struct Events<N> {
    pub handler: Handler<N>,
    pub feed: Arc<Feed>,
    pub in_flight: Arc<InFlight>,
    pub stop: watch::Receiver<bool>,
}

/// The number of calls in flight for each caller. Callers without credentials share the key `None`.
#[derive(Default)]
pub struct InFlight(Mutex<BTreeMap<Option<String>, usize>>);

struct Slot<'a> {
    in_flight: &'a InFlight,
    caller: Option<String>,
}

impl InFlight {
    /// Waiting calls may hold half of the HTTP/1.1 connections.
    fn calls_max() -> usize {
        http1_limits(Share::CLIENT_PORT).connections_max / 2
    }

    fn enter(&self, caller: Option<String>) -> Result<Slot<'_>, Failure> {
        let mut calls = self.0.lock();
        let all = calls.values().sum::<usize>();
        let own = calls.get(&caller).copied().unwrap_or_default();
        let message = if caller.is_some() && own >= limits::EVENT_CALLS_PER_CALLER_MAX {
            format!(
                "you have {own} calls for events in flight at this node: read the feed with one"
            )
        } else if all >= InFlight::calls_max() {
            format!("{all} calls for events are in flight")
        } else {
            calls.insert(caller.clone(), own + 1);
            return Ok(Slot { in_flight: self, caller });
        };
        Err(overloaded(message))
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut calls = self.in_flight.0.lock();
        if let Some(own) = calls.remove(&self.caller).filter(|own| *own > 1) {
            calls.insert(self.caller.take(), own - 1);
        }
    }
}

fn overloaded(message: impl Into<String>) -> Failure {
    Failure::new(Reason::Overloaded, message)
        .with_retry_delay(stampede_net::limits::RETRY_DELAY_OVERLOADED)
}

#[derive(Clone, Copy)]
enum Start {
    Cursor(Cursor),
    Beginning,
    Now,
    UnixMs(i64),
}

/// Returns the feed position at which the events since `unix_ms` start. A time in the future is
/// rejected, because its position is not known yet.
pub fn position_since(
    reader: &Reader,
    field: &str,
    unix_ms: i64,
) -> Result<Result<FeedPosition, Failure>, StorageError> {
    let ledger_ms = match reader.view.index() {
        Some(applied) => reader.view.ledger_time_at(applied)?.0,
        None => 0,
    };
    // Take the later of the two times, because either may lag: the node's clock may be slow, and
    // ledger time does not advance without writes.
    let now_ms = clock::unix_ms().max(ledger_ms);
    let latest_ms = now_ms.saturating_add(limits::EVENT_START_AHEAD_MS_MAX);
    let Some(time_ms) = u64::try_from(unix_ms).ok().filter(|ms| *ms <= latest_ms) else {
        let why = "must be a time in Unix milliseconds that is not in the future";
        return Ok(Err(Failure::invalid(field, why)));
    };
    reader.position_at(LedgerTime(time_ms)).map(Ok)
}

fn start(request: &v1::ListEventsRequest) -> Result<Start, Failure> {
    if !request.cursor.is_empty() {
        return request.cursor.parse().map(Start::Cursor);
    }
    match (v1::EventStart::try_from(request.start), request.start_time_ms) {
        (Err(_), _) => Err(Failure::invalid("start", "must be beginning or now")),
        (Ok(v1::EventStart::Now), 0) => Ok(Start::Now),
        (Ok(_), 0) => Ok(Start::Beginning),
        (Ok(v1::EventStart::Unspecified), time) => Ok(Start::UnixMs(time)),
        (Ok(_), _) => {
            Err(Failure::invalid("start_time_ms", "must not be given together with start"))
        }
    }
}

/// Returns how long the call may wait for events.
fn wait_for_events(request: &v1::ListEventsRequest, call: &Call) -> Result<Duration, Failure> {
    let wait = Duration::from_millis(request.wait_ms.into());
    let max = limits::EVENT_WAIT_MAX;
    if wait > max {
        return Err(Failure::invalid(
            "wait_ms",
            format_args!("must be at most {}, is {}", max.as_millis(), wait.as_millis()),
        ));
    }
    // If the caller set a deadline, keep an eighth of it for the last read and the response.
    let has_deadline = deadline::requested(&call.metadata).is_some();
    Ok(if has_deadline { wait.min(call.budget - call.budget / 8) } else { wait })
}

type Listed = (v1::ListEventsResponse, Cursor);

fn list(
    reader: &Reader,
    start: Start,
    size: usize,
    rights: &Rights,
) -> Result<Result<Listed, Failure>, StorageError> {
    let from = match start {
        Start::Cursor(cursor) => match reader.check(cursor)? {
            Ok(()) => cursor.position,
            Err(failure) => return Ok(Err(failure)),
        },
        Start::Beginning => FeedPosition::start_of(FIRST_INDEX),
        Start::Now => FeedPosition::start_of(reader.end()),
        Start::UnixMs(time) => match position_since(reader, "start_time_ms", time)? {
            Ok(position) => position,
            Err(failure) => return Ok(Err(failure)),
        },
    };
    let role = rights.caller().map(|caller| caller.role);
    let is_visible = |event: &PortalEvent| {
        event.account.as_ref().map_or(role != Some(Role::Portal), |it| rights.sees_account(it))
    };
    let portal = rights.caller().filter(|caller| caller.role == Role::Portal);
    let prefix = portal.map(|caller| caller.account_prefix()).unwrap_or_default();
    let page = reader.page(from, size, &prefix, |event| event.is_for_all() || is_visible(event))?;
    let Some(next) = reader.cursor(page.next)? else {
        return Ok(Err(Failure::new(Reason::NoLeader, "the cluster is not initialised")));
    };
    let shown = |(_, event): (_, Arc<PortalEvent>)| {
        let mut message = event.message.clone();
        // As in the list of an account's stamps, a clerk gets no digests or references.
        if let Some(document) = message.document.as_mut().filter(|_| role == Some(Role::Clerk)) {
            (document.document_sha256, document.document_ref) = Default::default();
        }
        message
    };
    let events = page.events.into_iter().map(shown).collect();
    Ok(Ok((
        v1::ListEventsResponse { events, next_cursor: next.to_string(), has_more: page.has_more },
        next,
    )))
}

impl<N: LedgerNode> Events<N> {
    async fn read(
        &self,
        consistency: Consistency,
        (start, size): (Start, usize),
        call: &Call,
        deadline: Instant,
    ) -> Result<Listed, Failure> {
        let rights = call.rights.clone();
        let sharer = Sharer::from_extensions(&call.extensions);
        let permit = self.handler.limiter().try_acquire_for(sharer, CallKind::Read);
        let _permit = permit.ok_or_else(|| overloaded("too many reads are in flight"))?;
        let within = deadline.saturating_duration_since(Instant::now());
        let (_, view) =
            self.handler.read(consistency, within, |view| Ok(N::indexed(view).cloned())).await?;
        let view =
            view.ok_or_else(|| Failure::new(Reason::Unsupported, "this node has no audit trail"))?;
        let reader = Reader { feed: Arc::clone(&self.feed), view, drill: self.handler.drill() };
        self.handler
            .look_up_in(Lane::Feed, deadline, move || list(&reader, start, size, &rights))
            .await?
    }
}

#[tonic::async_trait]
impl<N: LedgerNode> EventService for Events<N> {
    async fn list_events(
        &self,
        request: Request<v1::ListEventsRequest>,
    ) -> Result<Response<v1::ListEventsResponse>, Status> {
        let (call, request) = Call::begin(request);
        let until = Instant::now() + wait_for_events(&request, &call)?;
        let start = start(&request)?;
        let size = validate::page_size(request.page_size)?;
        let _slot = self.in_flight.enter(call.rights.caller().map(|caller| caller.to_string()))?;
        let (mut response, mut next) = self
            .read(Consistency::Linearizable, (start, size), &call, call.deadline.into())
            .await?;
        while response.events.is_empty()
            && !response.has_more
            && Instant::now() < until
            && !*self.stop.borrow()
        {
            // Poll at intervals instead of waking up for each entry, because a surge has thousands
            // of entries a second.
            sleep_until(until.min(Instant::now() + limits::EVENT_POLL_INTERVAL)).await;
            if self.handler.node().applied_index() >= Some(next.position.log_index) {
                // If this read fails, return the empty page from before, which is still valid. If
                // the error persists, the next call reports it.
                let Ok(later) =
                    self.read(Consistency::Stale, (Start::Cursor(next), size), &call, until).await
                else {
                    break;
                };
                (response, next) = later;
            }
        }
        Ok(Response::new(response))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_caller_cannot_take_every_slot() {
        let in_flight = InFlight::default();
        let enter = |name: &str| in_flight.enter(Some(name.to_owned())).ok();
        let mut held: Vec<_> = std::iter::from_fn(|| enter("shop")).collect();
        assert_eq!(held.len(), limits::EVENT_CALLS_PER_CALLER_MAX);
        held.pop();
        held.extend([enter("shop").unwrap(), enter("rival").unwrap()]);
        held.extend(std::iter::from_fn(|| in_flight.enter(None).ok()));
        assert_eq!(held.len(), InFlight::calls_max());
        drop(held);
        assert!(in_flight.0.lock().is_empty());
    }
}
