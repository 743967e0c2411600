//! In-memory list of the log's notable events, for the console.
//!
//! Clerks and operators both read the list, and operators are not allowed to see orders. So only an
//! event's name and the fields that describe the cluster are kept, never its message.

use std::collections::VecDeque;
use std::fmt;

use parking_lot::Mutex;
use stampede_admin::limits::{CONSOLE_EVENT_FIELD_CHARS_MAX, CONSOLE_EVENTS_MAX};
use stampede_base::clock;
use stampede_proto::admin::NodeEvent;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

/// The events at level info that are kept. Warnings and errors are always kept.
const NOTABLE: [&str; 22] = [
    "admitted",
    "archive_repaired",
    "backup_created",
    "disk_has_room",
    "drain_set",
    "leader_changed",
    "leader_heard",
    "leadership_handed_over",
    "ledger_agrees",
    "level_raised",
    "membership_changes",
    "new_orders_taken",
    "node_fit",
    "node_ready",
    "peer_back",
    "peer_problem_ended",
    "portal_webhook_recovered",
    "recovery_finished",
    "reloaded",
    "repair_finished",
    "snapshot_sending",
    "traffic_resumed",
];
const KEPT_FIELDS: [&str; 13] = [
    "away_seconds",
    "cause",
    "changes",
    "drained",
    "feature_level",
    "files",
    "gateway",
    "invariant",
    "leader",
    "member",
    "peer",
    "term",
    "to",
];
/// Fields that are kept only for events about a portal's webhook endpoint. In other events,
/// `problem` could name an order.
const ENDPOINT_FIELDS: [&str; 2] = ["portal", "problem"];

/// A process has one log, so it has one list.
static EVENTS: Mutex<VecDeque<NodeEvent>> = Mutex::new(VecDeque::new());

/// Oldest first.
pub(crate) fn notable_events() -> Vec<NodeEvent> {
    EVENTS.lock().iter().cloned().collect()
}

pub(super) struct NotableEvents;

impl<S: Subscriber> Layer<S> for NotableEvents {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let level = *event.metadata().level();
        // In `tracing`, less severe levels compare as greater.
        if level > Level::INFO {
            return;
        }
        let mut seen = Seen::default();
        event.record(&mut seen);
        if NOTABLE.contains(&seen.name.as_str()) || (level < Level::INFO && !seen.name.is_empty()) {
            let level = level.as_str().to_ascii_lowercase();
            let at_ms = i64::try_from(clock::unix_ms()).unwrap_or(i64::MAX);
            keep(
                &mut EVENTS.lock(),
                NodeEvent { name: seen.name, level, fields: seen.fields, at_ms, times: 1 },
            );
        }
    }
}

/// Adds an event. It replaces an identical earlier event, so that one frequent warning cannot evict
/// all other events.
fn keep(events: &mut VecDeque<NodeEvent>, mut event: NodeEvent) {
    let earlier = events.iter().position(|it| it.name == event.name && it.fields == event.fields);
    event.times +=
        earlier.and_then(|index| events.remove(index)).map_or(0, |earlier| earlier.times);
    if events.len() == CONSOLE_EVENTS_MAX {
        events.pop_front();
    }
    events.push_back(event);
}

#[derive(Default)]
struct Seen {
    name: String,
    fields: Vec<String>,
}

impl Visit for Seen {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "event" {
            value.clone_into(&mut self.name);
        } else if !value.is_empty() {
            self.record_debug(field, &format_args!("{value}"));
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let describes_endpoint =
            self.name.starts_with("portal_webhook_") && ENDPOINT_FIELDS.contains(&field.name());
        if describes_endpoint || KEPT_FIELDS.contains(&field.name()) {
            self.fields.push(
                format!("{field}={value:?}").chars().take(CONSOLE_EVENT_FIELD_CHARS_MAX).collect(),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;

    #[test]
    fn warning_keeps_no_order_and_its_repeats_are_counted() {
        tracing::subscriber::with_default(
            tracing_subscriber::registry().with(NotableEvents),
            || {
                for order in ["first", "second"] {
                    tracing::warn!(
                        event = "webhook_notice",
                        gateway = "bank",
                        order,
                        problem = order,
                        "order {order} is unknown"
                    );
                }
                tracing::info!(event = "snapshot", index = 7);
                tracing::warn!(
                    event = "portal_webhook_failing",
                    portal = "shop",
                    problem = "400",
                    cause = ""
                );
            },
        );
        let kept: Vec<_> = notable_events()
            .into_iter()
            .map(|it| format!("{} {} {} x{}", it.level, it.name, it.fields.join(" "), it.times))
            .collect();
        assert_eq!(
            kept,
            [
                "warn webhook_notice gateway=bank x2",
                "warn portal_webhook_failing portal=shop problem=400 x1"
            ]
        );
    }

    #[test]
    fn full_list_evicts_the_oldest_event() {
        let mut events = VecDeque::new();
        for nth in 0..=CONSOLE_EVENTS_MAX {
            keep(&mut events, NodeEvent { name: nth.to_string(), ..NodeEvent::default() });
        }
        assert_eq!((events.len(), events[0].name.as_str()), (CONSOLE_EVENTS_MAX, "1"));
    }
}
