//! Part of V11: a page of the event feed has the model's events from its start time on.
//!
//! Such a page has no read index, because the events at a position never change. A portal's role
//! hides the events that have no account, so those are not compared.
//!
//! Event types that are newer than release 0.3.0 come last within their log entry, so they are
//! compared as a separate page. A page may lack them only in a run that recorded such a release.

use std::cmp::Reverse;
use std::collections::VecDeque;

use stampede_chaos_history::{EventSeen, Place, wire};
use stampede_chaos_model::{Ledger, LoggedCommand, REFUNDS_RELEASED, Reply, is_newer_type};
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::plain::{differing, plain};

use crate::Finding;
use crate::case::CommitProgress;
use crate::evidence::reads::FeedPage;

struct PendingPage {
    op: u64,
    start_time_ms: i64,
    has_newer_types: bool,
    /// The page's events that the replay has not reached yet.
    events: VecDeque<EventSeen>,
    /// The page must have every event up to this log index.
    complete_through: u64,
}

fn is_compared(kind: &str, account: &str) -> bool {
    !account.is_empty() || kind == REFUNDS_RELEASED
}

#[derive(Default)]
pub(super) struct FeedCheck {
    /// The pages whose start time the replay has not reached, with the latest start first.
    waiting: Vec<PendingPage>,
    /// The pages whose start time the replay has reached.
    open: Vec<PendingPage>,
    finding: Finding,
}

impl FeedCheck {
    /// `shown` has the time at which each log index was first known to be committed.
    pub(super) fn new(
        pages: Vec<FeedPage>,
        shown: &Map<u64, u64>,
        may_lack_newer_types: bool,
    ) -> Self {
        if pages.is_empty() {
            return Self::default();
        }
        let progress = CommitProgress::of(shown);
        let mut waiting = Vec::new();
        for FeedPage { op, invoked_ns, start_time_ms, mut events, has_more } in pages {
            // A page may end within an entry. The last page also has all that was committed before
            // the call.
            let passed = events.last().map_or(0, |last| last.place.log_index.saturating_sub(1));
            let complete_through =
                if has_more { passed } else { passed.max(progress.before(invoked_ns)) };
            let page = |has_newer_types, events| PendingPage {
                op,
                start_time_ms,
                has_newer_types,
                events,
                complete_through,
            };
            events.retain(|event| is_compared(&event.kind, &event.account));
            let (newer, older): (VecDeque<_>, VecDeque<_>) =
                events.into_iter().partition(|event| is_newer_type(&event.kind));
            waiting.push(page(false, older));
            if !(newer.is_empty() && may_lack_newer_types) {
                waiting.push(page(true, newer));
            }
        }
        waiting.sort_by_key(|page| Reverse(page.start_time_ms));
        Self { waiting, ..Self::default() }
    }

    /// Takes each command in log order, right after `ledger` has executed it.
    pub(super) fn command(
        &mut self,
        ledger: &Ledger,
        place: Place,
        command: &LoggedCommand,
        reply: &Reply,
    ) {
        while let Some(page) = self.waiting.pop_if(|page| page.start_time_ms <= ledger.now_ms) {
            self.open.push(page);
        }
        if self.open.is_empty() {
            return;
        }
        for event in ledger
            .portal_events(place, command, reply)
            .iter()
            .filter(|event| is_compared(&event.r#type, &event.account_id))
        {
            let expected = wire::accounts::event(event);
            self.open.retain_mut(|page| {
                if page.has_newer_types != is_newer_type(&event.r#type) {
                    return true;
                }
                let seen = page.events.pop_front();
                let is_due = seen.is_some() || place.log_index <= page.complete_through;
                self.finding.checked += 1;
                if is_due && seen != expected {
                    let text = || {
                        format!(
                            "the log gives the event {}; the feed had {}",
                            differing(&expected, &seen),
                            differing(&seen, &expected)
                        )
                    };
                    self.finding.violated(&[page.op], Some(place.log_index), text);
                }
                is_due && seen == expected
            });
        }
    }

    /// `last_index` is the last index of the exported log.
    pub(super) fn finish(mut self, last_index: u64) -> Finding {
        for PendingPage { op, events, .. } in self.open.into_iter().chain(self.waiting) {
            match events.front() {
                Some(event) if event.place.log_index > last_index => {
                    self.finding.doubt(1, "events are beyond the exported log")
                }
                Some(event) => self.finding.violated(&[op], None, || {
                    format!("the log lacks the feed's event {}", plain(&event))
                }),
                None => {}
            }
        }
        self.finding
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{PaymentName, Request};

    use super::*;

    fn replay(pages: Vec<FeedPage>) -> (Vec<EventSeen>, u64) {
        replay_with(None, false, pages)
    }

    /// Three orders are paid, at the times 10, 20 and 30, except that the order at `cancelled_ms`
    /// is cancelled. Returns their events, and the number of violations in `pages`.
    fn replay_with(
        cancelled_ms: Option<u8>,
        may_lack_newer_types: bool,
        pages: Vec<FeedPage>,
    ) -> (Vec<EventSeen>, u64) {
        // The second payment was acknowledged before any page was asked for.
        let shown = [(5, 0)].into_iter().collect();
        let series = *b"A24";
        let mut check = FeedCheck::new(pages, &shown, may_lack_newer_types);
        let mut ledger = Ledger::default();
        let mut events = Vec::new();
        let open = Request::OpenSeries {
            series,
            first_number: 1,
            capacity: 9,
            face_value_idr: 10,
            payment_window_ms: 50,
        };
        let sales = [10, 20, 30].into_iter().flat_map(|nth: u8| {
            let order = [nth; 16];
            let payment =
                PaymentName { gateway: "xendit".into(), payment_id: nth.to_string().into() };
            let pay = Request::RecordPayment { payment, order, amount_idr: 10, details: None };
            [
                (nth, Request::PlaceOrder { order, account: "a".into(), series, quantity: 1 }),
                (nth, if cancelled_ms == Some(nth) { Request::CancelOrder { order } } else { pay }),
            ]
        });
        for (log_index, (at_ms, request)) in (1..).zip([(0, open)].into_iter().chain(sales)) {
            let place = Place { log_index, offset: 0 };
            let command = LoggedCommand::Client(request);
            let reply = ledger.apply(place, at_ms.into(), &command);
            check.command(&ledger, place, &command, &reply);
            events.extend(
                ledger
                    .portal_events(place, &command, &reply)
                    .iter()
                    .filter_map(wire::accounts::event),
            );
        }
        (events, check.finish(7).violations)
    }

    #[test]
    fn invented_event_of_a_newer_type_is_a_violation() {
        let (mut events, _) = replay(Vec::new());
        events.push(EventSeen { kind: "stamps.voided".into(), ..events[2].clone() });
        let page = FeedPage { op: 1, invoked_ns: 1, start_time_ms: 5, events, has_more: false };
        assert_eq!(replay(vec![page]).1, 1);
    }

    #[test]
    fn page_may_lack_the_newer_types_only_in_a_run_of_an_old_release() {
        let (events, _) = replay_with(Some(20), false, Vec::new());
        assert!(is_newer_type(&events[1].kind));
        let violations = |is_old, shown: &[usize], has_more| {
            let events = shown.iter().map(|at| events[*at].clone()).collect();
            let page = FeedPage { op: 1, invoked_ns: 1, start_time_ms: 5, events, has_more };
            replay_with(Some(20), is_old, vec![page]).1
        };

        for has_more in [false, true] {
            assert_eq!(violations(false, &[0, 1, 2], has_more), 0);
            assert_eq!(violations(false, &[0, 2], has_more), 1);
            assert_eq!(violations(true, &[0, 2], has_more), 0);
        }
        assert_eq!(violations(false, &[0], true), 0, "the next page has the event");
        assert_eq!(violations(false, &[0], false), 1);
    }

    #[test]
    fn page_has_every_event_from_its_start_once() {
        let (events, _) = replay(Vec::new());
        let violations = |start_time_ms, shown: &[usize]| {
            let events = shown.iter().map(|at| events[*at].clone()).collect();
            replay(vec![FeedPage { op: 1, invoked_ns: 1, start_time_ms, events, has_more: false }])
                .1
        };
        assert_eq!(
            [violations(20, &[1, 2]), violations(5, &[0, 1]), violations(5, &[0])],
            [0, 0, 1]
        );
        for wrong in [&[0, 1][..], &[2], &[1, 1], &[1, 2, 2], &[]] {
            assert_eq!(violations(20, wrong), 1, "{wrong:?}");
        }
    }
}
